package machine

import (
	"redoubt/raft"
)

// entryOverheadBytes is the size of an entry in the log besides its data.
const entryOverheadBytes = 64

// The log is kept for a follower that is behind, but only up to a limit. Otherwise a dead follower
// would fill the disk. The limit is higher while a follower receives a snapshot. Otherwise it would
// need the next snapshot immediately afterwards.
const (
	laggingKeepFactor   = 2 // × dueBytes
	receivingKeepFactor = 8 // × Limits.SnapshotBytes, or half of the data, if that is more
)

// snapshotState has what the machine knows about snapshots.
type snapshotState struct {
	meta        raft.SnapshotMeta // the newest durable snapshot
	madeMs      int64             // upMs of the newest attempt; negative if it was before this process began
	run         uint64            // number of the newest attempt
	askedIndex  uint64            // for which it was begun; a paused applier takes an earlier state
	running     bool
	wanted      bool  // a snapshot was requested
	failed      bool  // the newest attempt failed
	bytesSince  int   // bytes of the entries applied since the last snapshot began
	writes      int   // applied entries with writes that no snapshot has
	covered     int   // how many of them the running snapshot has
	graceEndsMs int64 // see snapshotGraceMs
	// receiving has the index of the snapshot that a follower receives or has received, until the
	// follower has caught up.
	receiving map[raft.NodeID]uint64
	sends     uint64                 // number of the newest transfer
	sending   map[raft.NodeID]uint64 // the newest transfer to each member
}

// dueBytes is the growth of the log after which a snapshot is due. It grows with the data, so snapshots never write
// more than the log. A thin snapshot is much smaller than its data, and writes less, as long as a restart replays no
// more than a sixth of the data, and what came during the last snapshot.
func (m *Machine) dueBytes() int {
	file := m.SnapshotFileBytes
	return max(m.limits.SnapshotBytes, int(max(file, min(4*file, int64(m.memory.data.used/6)))))
}

// RequestSnapshot makes a snapshot due.
func (m *Machine) RequestSnapshot() { m.snapshot.wanted = true }

// snapshotIfDue asks the applier for a snapshot of everything that it got so far.
func (m *Machine) snapshotIfDue() {
	s := &m.snapshot
	if s.running || m.handed <= s.meta.Index {
		return
	}
	old := m.limits.SnapshotAgeMs > 0 && m.upMs()-s.madeMs >= m.limits.SnapshotAgeMs
	if !s.wanted && !old && s.bytesSince <= m.dueBytes() && !m.diskNeedsSnapshot() {
		return
	}
	s.running, s.wanted, s.bytesSince, s.covered = true, false, 0, s.writes
	m.beginCycle()
	s.run++
	s.askedIndex = m.handed
	meta := raft.SnapshotMeta{Index: m.handed, Term: m.handedTerm, Config: m.Core.ConfigAt(m.handed)}
	m.fx.Apply = append(m.fx.Apply, BeginSnapshot{meta, s.run})
}

// maxSnapshotGraceMs bounds the wait of a client if the snapshot hangs.
const maxSnapshotGraceMs = 30_000

// snapshotGraceMs returns how much longer than their timeout batches may wait now. While memory is short, the applier
// waits for the running snapshot. Committed entries queue up then, and their clients must not be told -UNCERTAIN.
func (m *Machine) snapshotGraceMs() int64 {
	s := &m.snapshot
	if leader, _ := m.Core.Leader(); leader == "" || m.diskHangs() || m.problems.Has(ProblemNoRoomForValues) {
		return 0
	}
	if s.running && m.Core.AwaitsApplier() {
		s.graceEndsMs = m.upMs() + m.limits.TimeoutMs // the queue needs some time after the snapshot
	}
	if m.upMs() >= s.graceEndsMs {
		return 0
	}
	return maxSnapshotGraceMs
}

// sendSnapshots starts to send the newest snapshot to followers.
func (m *Machine) sendSnapshots(to []raft.NodeID) {
	for _, id := range to {
		m.snapshot.receiving[id] = m.snapshot.meta.Index
		if m.unconfirmed() {
			m.Core.SnapshotSent(id, false) // the core asks again
			continue
		}
		m.snapshot.sends++
		m.snapshot.sending[id] = m.snapshot.sends
		m.fx.SnapshotTo = append(m.fx.SnapshotTo, SnapshotSend{To: id, Run: m.snapshot.sends})
	}
}

// SnapshotSent reports the end of transfer run. Only the newest transfer counts. If the end of an
// older one reached the core, the core would start another transfer, and so on without end.
func (m *Machine) SnapshotSent(to raft.NodeID, run uint64, ok bool) {
	if m.snapshot.sending[to] == run {
		m.Core.SnapshotSent(to, ok)
	}
}

// SnapshotDone reports the end of attempt run. If ok, its file is durable.
func (m *Machine) SnapshotDone(run uint64, meta raft.SnapshotMeta, ok bool) {
	s := &m.snapshot
	if run != s.run {
		return // a snapshot of the leader has replaced the state
	}
	s.running, s.failed = false, !ok
	s.madeMs = m.upMs()
	if !ok {
		return
	}
	if meta.Index < s.askedIndex {
		s.wanted, s.covered = true, 0
	}
	s.writes -= s.covered
	s.meta = meta
	m.compactLog()
}

// compactLog deletes the log up to the newest snapshot, except what active followers still need.
func (m *Machine) compactLog() {
	snap := m.snapshot.meta
	if snap.Index == 0 {
		return
	}
	upTo := snap.Index
	logBytes := m.Core.LogBytes()
	lagging := laggingKeepFactor * m.dueBytes()
	receiving := max(lagging, receivingKeepFactor*m.limits.SnapshotBytes, int(m.memory.data.used/2))
	for _, p := range m.Core.Status().Peers {
		if p.State == raft.StateReplicate && p.Match >= snap.Index {
			delete(m.snapshot.receiving, p.ID)
		}
		received := m.snapshot.receiving[p.ID] // until the follower has what was written during the transfer
		switch {
		case (p.State == raft.StateSnapshot || received > 0 && p.Active) && logBytes < receiving:
			upTo = min(upTo, max(p.Match, received))
		case p.State != raft.StateSnapshot && p.Active && logBytes < lagging:
			upTo = min(upTo, p.Match)
		}
	}
	if cut := m.Core.Compact(snap, upTo); cut > m.fx.Compact {
		m.fx.Compact = cut
	}
}

// dropKeptLog deletes what compactLog has kept for followers, because the disk is short. It reports whether there
// was anything. These followers get a snapshot.
func (m *Machine) dropKeptLog() bool {
	snap := m.snapshot.meta
	first := m.Core.Status().FirstIndex
	if first > snap.Index || snap.Index == 0 {
		return false
	}
	m.fx.Compact = max(m.fx.Compact, m.Core.Compact(snap, snap.Index))
	return m.Core.Status().FirstIndex > first
}

// install replaces the state by a snapshot of the leader. The snapshot may contain entries of this
// node's clients. Nobody can tell, so these clients get -UNCERTAIN.
func (m *Machine) install(meta raft.SnapshotMeta) {
	for _, seq := range sortedKeys(m.pending) {
		m.pending[seq].uncertain("the node was brought up to date by a snapshot")
	}
	clear(m.pending)
	m.handed, m.handedTerm = meta.Index, meta.Term
	m.beginCycle()
	s := &m.snapshot
	s.run++
	s.running, s.meta, s.madeMs, s.bytesSince, s.writes = false, meta, m.upMs(), 0, 0
	m.fx.Apply = append(m.fx.Apply, InstallSnapshot{meta})
}
