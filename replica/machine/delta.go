package machine

import "redoubt/raft"

// A full snapshot of a large state takes long, so it must be rare. In between, a node writes deltas, which have only
// the changed keys. So a crash replays little. A delta cuts the log, but frees no values.

const (
	// deltasPerSnapshot is how much more often than a full snapshot a delta is due.
	deltasPerSnapshot = 8
	// earlyDeltaFraction of its log must precede any delta, because few changes fill the set of a state with few keys.
	// So MaxDeltas of them take as much log as a full snapshot.
	earlyDeltaFraction = MaxDeltas / deltasPerSnapshot
	// MaxDeltas bounds the files that a load reads at once. A stop may add as many again.
	MaxDeltas = 32
)

// Deltas describes the deltas after the newest full snapshot.
type Deltas struct {
	Count       int
	Bytes       int64
	NewestBytes int64 // it stays after a full snapshot, as a guess for the next delta
}

type deltaState struct {
	deltas       Deltas
	fullIndex    uint64 // of the newest full snapshot
	hasDirtySet  bool   // the store tracks the changes for a delta
	isSetFilling bool   // it will soon drop them, because they are too many
	isAnyWanted  bool
	// Of the newest attempt.
	isDelta      bool
	coveredBytes int
}

// LoadedDeltas says which files the state at the start comes from. Call it before the first event.
func (m *Machine) LoadedDeltas(fullIndex uint64, deltas Deltas) {
	m.snapshot.fullIndex, m.snapshot.deltas = fullIndex, deltas
}

// RequestQuickSnapshot makes a delta due, or a full snapshot if no delta is possible.
func (m *Machine) RequestQuickSnapshot() { m.snapshot.isAnyWanted = true }

// paysForDeltas reports whether the state is so large that it should collect its changes.
func (m *Machine) paysForDeltas() bool {
	return m.DiskAccount().NextSnapshotBytes > int64(m.limits.SnapshotBytes)
}

// canWriteDelta is false on a short disk, because only a full snapshot has reserved room.
func (m *Machine) canWriteDelta() bool {
	s := &m.snapshot
	if !s.hasDirtySet || s.failed || s.deltas.Count >= 2*MaxDeltas || !m.paysForDeltas() {
		return false
	}
	a := m.DiskAccount()
	return !m.disk.isMeasured || a.RoomBytes() > 2*a.NextSnapshotBytes
}

// deltaDueBytes follows the newest delta, too. One that has a large collection is as costly as a full snapshot, and
// must not write more than the log.
func (m *Machine) deltaDueBytes() int {
	nextBytes := min(m.snapshot.deltas.NewestBytes, m.SnapshotFileBytes)
	return max(m.dueBytes()/deltasPerSnapshot, m.dueBytesAfter(nextBytes)/2, int(nextBytes), m.limits.SnapshotBytes)
}

// isDeltaDue is true earlier if the set of changed keys is about to be lost, because the log would then grow until the
// next full snapshot.
func (m *Machine) isDeltaDue() bool {
	s, dueBytes := &m.snapshot, m.deltaDueBytes()
	isLastChance := s.isSetFilling && s.replayBytes() > dueBytes/earlyDeltaFraction
	return isLastChance && !m.isLogCheap(m.dueBytes()) || m.hasOutgrown(dueBytes)
}

// hasEnoughDeltas reports whether one more would make them larger than their base, or too many.
func (m *Machine) hasEnoughDeltas() bool {
	d := m.snapshot.deltas
	return d.Count >= MaxDeltas || d.Count > 0 && d.Bytes+d.NewestBytes > m.SnapshotFileBytes
}

// DeltaDone is SnapshotDone for a durable delta of some size.
func (m *Machine) DeltaDone(run uint64, meta raft.SnapshotMeta, bytes int64) {
	s := &m.snapshot
	if run != s.run {
		return
	}
	s.running, s.previousIndex, s.meta = false, s.meta.Index, meta
	s.writes -= s.covered
	s.deltas = Deltas{Count: s.deltas.Count + 1, Bytes: s.deltas.Bytes + bytes, NewestBytes: bytes}
	// The next cycle frees the delta, and not its log.
	m.disk.handedBytes += bytes - int64(s.coveredBytes)
	m.compactLog()
}
