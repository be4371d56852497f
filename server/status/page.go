package status

import (
	"slices"
	"time"

	"redoubt/internal/progress"
	"redoubt/raft"
	"redoubt/replica/machine"
)

// Page is the JSON of REDOUBT STATUS and /status. It describes one node. New fields may be
// added. Existing fields never change their meaning.
type Page struct {
	Version   string `json:"version"`
	ClusterID string `json:"cluster_id"`
	// HistoryID: new after a restore or recovery; "" while the cluster is new and empty.
	HistoryID     string      `json:"history_id"`
	Node          raft.NodeID `json:"node"`
	Incarnation   string      `json:"incarnation"`
	RunID         string      `json:"run_id"`     // changes with each start
	StartedAt     time.Time   `json:"started_at"` // by the node's clock
	UptimeSeconds int64       `json:"uptime_seconds"`

	Role        string      `json:"role"` // leader, follower, candidate or learner; before that new or loading
	Leader      raft.NodeID `json:"leader"`
	Term        uint64      `json:"term"`
	Commit      uint64      `json:"commit_index"`
	Applied     uint64      `json:"applied_index"`
	First       uint64      `json:"first_index"`
	Last        uint64      `json:"last_index"`
	Persisted   uint64      `json:"persisted_index"`
	StateHash   string      `json:"state_hash"`
	StateHashAt uint64      `json:"state_hash_index"`
	Pending     int         `json:"pending"` // batches with writes that have no answer yet
	// CommandLevel is the valid command level, which all members support.
	CommandLevel uint64   `json:"command_level"`
	Ready        bool     `json:"ready"`               // as /readyz
	NotReady     []string `json:"not_ready,omitempty"` // descriptions of the failed checks
	// Problems are the states of this node that need a person.
	Problems machine.Problems `json:"problems,omitempty"`

	Snapshot        uint64            `json:"snapshot_index"`
	SnapshotBytes   int64             `json:"snapshot_bytes"`
	SnapshotAt      *time.Time        `json:"snapshot_at,omitempty"` // when it was made or received, if ever
	SnapshotRunning bool              `json:"snapshot_running"`
	Tasks           []progress.Report `json:"tasks,omitempty"` // a load, a replay, transfers and backups
	WALBytes        int64             `json:"wal_bytes"`
	WALSegments     int               `json:"wal_segments"`
	DiskUsedBytes   int64             `json:"disk_used_bytes"` // log, newest snapshot and value files
	DiskFreeBytes   uint64            `json:"disk_free_bytes"`

	Keys            int   `json:"keys"`
	MemoryUsedBytes int64 `json:"memory_used_bytes"`
	MemoryColdBytes int64 `json:"memory_cold_bytes"` // the part of the data that this node has on its disk
	MemoryMaxBytes  int64 `json:"memory_max_bytes"`  // the limit that binds; 0 = none
	// ImportMode: no key expires or is evicted.
	ImportMode bool `json:"import_mode,omitempty"`

	ConnectedClients int     `json:"connected_clients"`
	CommandsTotal    uint64  `json:"commands_total"`
	OpsPerSecond     float64 `json:"ops_per_second"`
	// Of the reads and writes since the last request, over at least one second; 0 without any.
	LatencyP50Us int64 `json:"latency_p50_us"`
	LatencyP99Us int64 `json:"latency_p99_us"`

	Members []Member      `json:"members,omitempty"`
	Removed []raft.NodeID `json:"removed,omitempty"` // names of removed members, which are never used again
}

// RoleNew is the role of a node without data.
const RoleNew = "new"

// Member describes a member, as another member sees it.
type Member struct {
	ID       raft.NodeID `json:"id"`
	Role     string      `json:"role"` // voter, learner, joining, leaving
	Addr     string      `json:"addr"`
	PeerAddr string      `json:"peer_addr"`
	Up       bool        `json:"up"`                  // connected
	NotReady bool        `json:"not_ready,omitempty"` // as the member or the leader has reported
	Match    uint64      `json:"match,omitempty"`     // only known to the leader
	// Incarnation identifies the data directory. It is "" until the member was seen.
	Incarnation string      `json:"incarnation,omitempty"`
	Replaces    raft.NodeID `json:"replaces,omitempty"` // the member that leaves when this one has a vote
	// Outgoing: the member is one of the old voters during a change of voters. A majority of these
	// must agree as well.
	Outgoing bool `json:"outgoing,omitempty"`
}

// Check is one condition for readiness.
type Check struct {
	Name   string // leader, caught_up, disk, …; only loading while the node loads
	OK     bool
	Detail string // the reason for a failure, or a value
}

// Member returns the member with this id, or nil.
func (p *Page) Member(id raft.NodeID) *Member {
	if i := slices.IndexFunc(p.Members, func(m Member) bool { return m.ID == id }); i >= 0 {
		return &p.Members[i]
	}
	return nil
}

// WithoutIncarnations removes what only users who have logged in may see.
func (p *Page) WithoutIncarnations() {
	p.Incarnation = ""
	for i := range p.Members {
		p.Members[i].Incarnation = ""
	}
}
