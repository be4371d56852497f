package server

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"redoubt/raft"
	"redoubt/replica"
	"redoubt/replica/machine"
	"redoubt/server/stats"
)

// StatusPage is the JSON of REDOUBT STATUS and /status. It describes one node. New fields may be
// added. Existing fields never change their meaning.
type StatusPage struct {
	Version       string      `json:"version"`
	ClusterID     string      `json:"cluster_id"`
	HistoryID     string      `json:"history_id"` // new after a restore or recovery; "" while the cluster is new and empty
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

	Snapshot        uint64     `json:"snapshot_index"`
	SnapshotBytes   int64      `json:"snapshot_bytes"`
	SnapshotAt      *time.Time `json:"snapshot_at,omitempty"` // when it was made or received; absent without a snapshot
	SnapshotRunning bool       `json:"snapshot_running"`
	WALBytes        int64      `json:"wal_bytes"`
	WALSegments     int        `json:"wal_segments"`
	DiskUsedBytes   int64      `json:"disk_used_bytes"` // log and newest snapshot
	DiskFreeBytes   uint64     `json:"disk_free_bytes"`

	Keys            int   `json:"keys"`
	MemoryUsedBytes int64 `json:"memory_used_bytes"`
	MemoryMaxBytes  int64 `json:"memory_max_bytes"` // 0 = no limit
	// ImportMode: no key expires or is evicted.
	ImportMode bool `json:"import_mode,omitempty"`

	ConnectedClients int     `json:"connected_clients"`
	CommandsTotal    uint64  `json:"commands_total"`
	OpsPerSecond     float64 `json:"ops_per_second"`
	// Of the reads and writes since the last request, over at least one second; 0 without any.
	LatencyP50Us int64 `json:"latency_p50_us"`
	LatencyP99Us int64 `json:"latency_p99_us"`

	Members []MemberStatus `json:"members,omitempty"`
	Removed []raft.NodeID  `json:"removed,omitempty"` // names of removed members, which are never used again
}

// RoleNew is the role of a node without data.
const RoleNew = "new"

// MemberStatus describes a member, as another member sees it.
type MemberStatus struct {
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

// StatusPage returns the current status of the node.
func (s *Server) StatusPage() *StatusPage {
	st, counts, now := s.node.Status(), s.Stats(), time.Now()
	recent := s.stats.Recent(now)
	page := &StatusPage{
		Version: s.version, ClusterID: st.ClusterID, HistoryID: st.History, Node: st.ID, Incarnation: fmt.Sprintf("%016x", st.Incarnation),
		RunID: s.runID, StartedAt: s.started.UTC(), UptimeSeconds: int64(now.Sub(s.started).Seconds()),
		Role: stats.RaftRole(&st), Leader: st.Leader, Term: st.Term, Commit: st.Commit, Applied: st.Applied,
		First: st.FirstIndex, Last: st.LastIndex, Persisted: st.Persisted,
		StateHash: fmt.Sprintf("%016x", st.StateHash), StateHashAt: st.StateHashIndex, CommandLevel: st.Level,
		Pending:  max(st.Pending, s.writesInProgress()), // most batches are in both numbers
		Snapshot: st.SnapshotIndex, SnapshotBytes: st.SnapshotBytes, SnapshotRunning: st.SnapshotRunning,
		WALBytes: st.WAL.Bytes, WALSegments: st.WAL.Segments,
		DiskUsedBytes: st.WAL.Bytes + st.SnapshotBytes, DiskFreeBytes: st.DiskFree,
		Keys: st.Store.Keys, MemoryUsedBytes: st.Store.MemoryBytes, MemoryMaxBytes: st.Store.Settings.MaxMemoryBytes(),
		ImportMode:       st.Store.Import.IsOn,
		ConnectedClients: counts.Connected, CommandsTotal: counts.Commands(),
		OpsPerSecond: recent.OpsPerSecond,
		LatencyP50Us: recent.P50.Microseconds(), LatencyP99Us: recent.P99.Microseconds(),
	}
	if !st.LastSnapshot.IsZero() {
		at := st.LastSnapshot.UTC()
		page.SnapshotAt = &at
	}
	if !st.Opened() {
		page.Role = "loading"
		if st.Loading.New {
			page.Role = RoleNew
		}
	}
	page.NotReady, page.Problems = s.failingChecks(), st.Problems
	page.Ready = len(page.NotReady) == 0
	page.Members, page.Removed = members(&st), st.Config.Removed
	return page
}

// members returns all members, as this node sees them.
func members(st *replica.Status) []MemberStatus {
	up := map[raft.NodeID]bool{st.ID: true}
	for _, l := range st.Links {
		up[l.ID] = l.Up
	}
	match := map[raft.NodeID]uint64{}
	for _, p := range st.Peers {
		match[p.ID] = p.Match
	}
	var list []MemberStatus
	for _, m := range st.Config.Members {
		s := MemberStatus{
			ID: m.ID, Role: m.Role.String(), Addr: m.Addr, PeerAddr: m.PeerAddr, Up: up[m.ID], Match: match[m.ID],
			Replaces: m.Replaces, Outgoing: m.Outgoing, NotReady: slices.Contains(st.Unready, m.ID),
		}
		if m.Incarnation != 0 {
			s.Incarnation = fmt.Sprintf("%016x", m.Incarnation)
		}
		list = append(list, s)
	}
	return list
}

// Check is one condition for readiness.
type Check struct {
	Name   string // leader, caught_up, disk, …; only loading while the node loads
	OK     bool
	Detail string // the reason for a failure, or a value
}

// failingChecks returns why the node is not ready.
func (s *Server) failingChecks() (reasons []string) {
	for _, c := range s.Checks() {
		if !c.OK {
			reasons = append(reasons, c.Name+": "+c.Detail)
		}
	}
	return reasons
}

// Checks returns the conditions of replica.Machine.Ready, and those of the start and the end of the
// process.
func (s *Server) Checks() []Check {
	st := s.node.Recent()
	if st.Loading != nil {
		return []Check{{Name: "loading", Detail: st.Loading.String()}}
	}
	leader := cmp.Or(string(st.Leader), "none known")
	applied := fmt.Sprintf("applied %d of %d", st.Applied, st.Wanted)
	if st.Leader == "" {
		applied = "unknown without a leader" // only the leader knows the commit index
	} else if !st.CaughtUp && st.Applied >= st.Wanted {
		applied = "waits for the confirmation of a read"
	}
	free := fmt.Sprintf("%d bytes free", st.DiskFree)
	if st.DiskFull && st.DiskFree == 0 {
		free += ", or no inodes or quota left"
	}
	checks := []Check{
		{Name: "leader", OK: st.Leader != "", Detail: fmt.Sprintf("%s in term %d", leader, st.Term)},
		{Name: "caught_up", OK: st.CaughtUp, Detail: applied},
		{Name: "disk", OK: !st.DiskFull, Detail: free},
	}
	for _, p := range st.Problems {
		if p.Unready {
			checks = append(checks, Check{Name: p.Name, Detail: p.Text})
		}
	}
	if s.awaitsUsers() {
		checks = append(checks, Check{Name: "users", Detail: "the users of aclfile are not in force yet"})
	}
	if s.stopping.Load() {
		return append(checks, Check{Name: "running", Detail: "stopping"})
	}
	return append(checks, Check{Name: "running", OK: true})
}

// Stopping records that the process will end soon. The node still serves clients, but it is not ready.
func (s *Server) Stopping() { s.stopping.Store(true) }

// Member returns the member with this id, or nil.
func (p *StatusPage) Member(id raft.NodeID) *MemberStatus {
	if i := slices.IndexFunc(p.Members, func(m MemberStatus) bool { return m.ID == id }); i >= 0 {
		return &p.Members[i]
	}
	return nil
}

// WithoutIncarnations removes what only users who have logged in may see.
func (p *StatusPage) WithoutIncarnations() {
	p.Incarnation = ""
	for i := range p.Members {
		p.Members[i].Incarnation = ""
	}
}
