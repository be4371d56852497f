package machine

import (
	"slices"

	"redoubt/raft"
)

// Status describes a machine at one moment.
type Status struct {
	raft.Status
	SnapshotIndex     uint64
	FullSnapshotIndex uint64      // SnapshotIndex may be that of a delta
	ThrottledFor      raft.NodeID // the member for which this leader throttles writes, or ""
	SnapshotRunning   bool
	SnapshotRun       uint64 // number of the newest attempt
	SnapshotFailed    bool   // the newest attempt failed
	HasShrunk         bool   // the keys take much less memory than those in the snapshot or the log
	UnsavedWrites     int    // log entries with writes that the newest snapshot does not cover
	Level             uint64 // the valid command level
	LogAheadMs        int64  // how far log time is ahead of this node's clock
	ClockOffsetMs     int64  // how far this node's clock is ahead of the cluster's
	Timeouts          Timeouts
	DiskFull          bool // no room for writes: this node should not be the leader
	Disk              DiskAccount
	MaxDataBytes      int64         // that this node can hold now; 0 = no limit
	Pending           int           // batches with writes that have no answer yet
	Ready             bool          // answers clients now, see Machine.Ready
	CaughtUp          bool          // linearizable reads end in time
	Wanted            uint64        // the newest entry that reads are known to need
	Unready           []raft.NodeID // the members that are known not to be ready
	Problems          Problems
	InDoubt           bool // the state may be wrong, so commands wait or are refused
	ImportMode        bool
	IsFar             bool // a round trip to a majority takes long
}

// Status returns the current status. Later events do not change it.
func (m *Machine) Status() Status {
	s := Status{
		Status:            m.Core.Status(),
		SnapshotIndex:     m.snapshot.meta.Index,
		FullSnapshotIndex: m.snapshot.fullIndex,
		ThrottledFor:      m.ThrottledFor(),
		SnapshotRunning:   m.snapshot.running,
		SnapshotRun:       m.snapshot.run,
		SnapshotFailed:    m.snapshot.failed,
		HasShrunk:         m.hasShrunk(),
		UnsavedWrites:     m.snapshot.writes,
		Level:             m.levels.inForce,
		LogAheadMs:        m.logAheadMs(),
		ClockOffsetMs:     m.clockOffsetMs(),
		Timeouts:          m.Timeouts(),
		DiskFull:          m.diskFull,
		Disk:              m.DiskAccount(),
		MaxDataBytes:      int64(m.maxDataBytes()),
		Pending:           m.pendingWrites(),
		Ready:             m.Ready(),
		CaughtUp:          m.caughtUp(),
		Problems:          m.problems,
		InDoubt:           m.InDoubt(),
		ImportMode:        m.imports.IsOn,
		IsFar:             m.IsFar(),
	}
	s.Wanted = max(s.Commit, m.readSample.index)
	for _, member := range s.Config.Members {
		if !m.MemberReady(member.ID) {
			s.Unready = append(s.Unready, member.ID)
		}
	}
	return s
}

// Ticks returns the number of ticks since the start.
func (m *Machine) Ticks() uint64 { return m.ticks }

// ContactTicks returns the time since the last message from the leader or, on the leader, from a
// majority.
func (m *Machine) ContactTicks() uint64 {
	leader, _ := m.Core.Leader()
	if leader != m.Core.ID() {
		return m.ticks - m.heard.get(leader) // without a leader: since the start
	}
	config := m.Core.Config()
	age := func(id raft.NodeID) uint64 {
		if id == leader {
			return 0
		}
		return m.ticks - m.heard.get(id)
	}
	var ages []uint64
	for _, member := range config.Members {
		ages = append(ages, age(member.ID))
	}
	slices.Sort(ages)
	for _, limit := range ages {
		if config.HasQuorum(func(m raft.Member) bool { return age(m.ID) <= limit }) {
			return limit
		}
	}
	return m.ticks
}
