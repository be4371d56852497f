package server

import (
	"cmp"
	"crypto/sha1"
	"encoding/hex"
	"fmt"
	"slices"
	"time"

	"redoubt/raft"
	"redoubt/replica"
	"redoubt/replica/batch"
	"redoubt/server/stats"
	"redoubt/server/status"
)

// StatusPage returns the current status of the node.
func (s *Server) StatusPage() *status.Page {
	st, counts, now := s.node.Status(), s.Stats(), time.Now()
	recent := s.stats.Recent(now)
	page := &status.Page{
		Version:          s.version,
		ClusterID:        st.ClusterID,
		HistoryID:        st.History,
		Node:             st.ID,
		Incarnation:      fmt.Sprintf("%016x", st.Incarnation),
		RunID:            s.runID,
		StartedAt:        s.started.UTC(),
		UptimeSeconds:    int64(now.Sub(s.started).Seconds()),
		Role:             stats.RaftRole(&st),
		Leader:           st.Leader,
		Term:             st.Term,
		Commit:           st.Commit,
		Applied:          st.Applied,
		First:            st.FirstIndex,
		Last:             st.LastIndex,
		Persisted:        st.Persisted,
		StateHash:        fmt.Sprintf("%016x", st.StateHash),
		StateHashAt:      st.StateHashIndex,
		CommandLevel:     st.Level,
		Pending:          max(st.Pending, s.writesInProgress()), // most batches are in both numbers
		Snapshot:         st.SnapshotIndex,
		SnapshotBytes:    st.SnapshotBytes,
		SnapshotRunning:  st.SnapshotRunning,
		Tasks:            st.Tasks,
		WALBytes:         st.WAL.Bytes,
		WALSegments:      st.WAL.Segments,
		DiskUsedBytes:    st.WAL.Bytes + st.SnapshotBytes + st.Values.FileBytes,
		DiskFreeBytes:    st.DiskFree,
		Keys:             st.Store.Keys,
		MemoryUsedBytes:  st.Store.MemoryBytes,
		MemoryColdBytes:  st.Store.ColdBytes,
		MemoryMaxBytes:   st.Store.Fullness.LimitBytes,
		ImportMode:       st.Store.Import.IsOn,
		ConnectedClients: counts.Connected,
		CommandsTotal:    counts.Commands(),
		OpsPerSecond:     recent.OpsPerSecond,
		LatencyP50Us:     recent.P50.Microseconds(),
		LatencyP99Us:     recent.P99.Microseconds(),
	}
	if !st.LastSnapshot.IsZero() {
		at := st.LastSnapshot.UTC()
		page.SnapshotAt = &at
	}
	if !st.Opened() {
		page.Role = "loading"
		if st.Loading.New {
			page.Role = status.RoleNew
		}
	}
	page.NotReady, page.Problems = s.failingChecks(), st.Problems
	page.Ready = len(page.NotReady) == 0
	page.Members, page.Removed = members(&st), st.Config.Removed
	return page
}

// members returns all members, as this node sees them.
func members(st *replica.Status) []status.Member {
	up := map[raft.NodeID]bool{st.ID: true}
	for _, l := range st.Links {
		up[l.ID] = l.Up
	}
	match := map[raft.NodeID]uint64{}
	for _, p := range st.Peers {
		match[p.ID] = p.Match
	}
	var list []status.Member
	for _, m := range st.Config.Members {
		s := status.Member{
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

// failingChecks returns why the node is not ready.
func (s *Server) failingChecks() (reasons []string) {
	for _, c := range s.Checks() {
		if !c.OK {
			reasons = append(reasons, c.Name+": "+c.Detail)
		}
	}
	return reasons
}

// Checks returns the conditions of machine.Machine.Ready, and those of the start and the end of the
// process.
func (s *Server) Checks() []status.Check {
	st := s.node.Recent()
	if st.Loading != nil {
		return []status.Check{{Name: "loading", Detail: st.Loading.String()}}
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
	checks := []status.Check{
		{Name: "leader", OK: st.Leader != "", Detail: fmt.Sprintf("%s in term %d", leader, st.Term)},
		{Name: "caught_up", OK: st.CaughtUp, Detail: applied},
		{Name: "disk", OK: !st.DiskFull, Detail: free},
	}
	for _, p := range st.Problems {
		if p.Unready {
			checks = append(checks, status.Check{Name: p.Name, Detail: p.Text})
		}
	}
	if s.AwaitsUsers() {
		checks = append(checks, status.Check{Name: "users", Detail: "the users of aclfile are not in force yet"})
	}
	if s.isHeld.Load() {
		checks = append(checks, status.Check{Name: "settings", Detail: "the settings of the start are not in force yet"})
	}
	if s.stopping.Load() {
		return append(checks, status.Check{Name: "running", Detail: "stopping"})
	}
	return append(checks, status.Check{Name: "running", OK: true})
}

// Stopping records that the process will end soon. The node still serves clients, but it is not ready.
func (s *Server) Stopping() { s.stopping.Store(true) }

// Some clients have several addresses of a cluster and search for its leader. They use the commands
// of Redis Sentinel on the main port (cmd_sentinel.go), or those of Redis Cluster on a separate port
// (cmd_cluster.go). Other clients need neither, because every node accepts every command.

// settled returns the status after a linearizable read, which needs a current leader. So it never
// sends a client to a leader that has failed. During an election it waits for the new leader, as a
// write does. Leader is "" if there is still none after the command timeout.
func (c *conn) settled() replica.Status {
	b := batch.New() // without commands, it only waits for the leader
	b.Reads, b.IsAbandoned = batch.ReadsLinearizable, c.isDead
	_ = c.server.node.Execute(b) // after an error the status has no leader
	return c.server.node.Status()
}

// description returns a reply about the cluster, for resp.AppendAny.
type description func(st *replica.Status, args [][]byte) any

// ofSettled makes a handler of a description that names the leader.
func ofSettled(describe description) handler {
	return replying(func(c *conn, args [][]byte) any { return describe(new(c.settled()), args) })
}

// ofStatus makes a handler of a description that must not wait for a leader.
func ofStatus(describe description) handler {
	return replying(func(c *conn, args [][]byte) any { return describe(new(c.server.node.Status()), args) })
}

// nodeName returns a member's id in the format of Redis: 40 hexadecimal digits. It never changes.
func nodeName(st *replica.Status, id raft.NodeID) string {
	sum := sha1.Sum([]byte(st.ClusterID + " " + string(id)))
	return hex.EncodeToString(sum[:])
}
