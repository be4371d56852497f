package machine

import (
	"redoubt/raft"
	"redoubt/replica/applier"
)

// entryOverheadBytes is the size of an entry in the log besides its data.
const entryOverheadBytes = 64

// snapshotState has what the machine knows about snapshots.
type snapshotState struct {
	meta               raft.SnapshotMeta // the newest durable snapshot
	previousIndex      uint64            // of the one before it
	madeMs             int64             // upMs of the newest full attempt; negative: before this process began
	run                uint64            // number of the newest attempt
	askedIndex         uint64            // for which it was begun; a paused applier takes an earlier state
	headIndex          uint64            // of the newest attempt without keys, see discard.go
	running            bool
	wanted             bool  // a full snapshot was requested
	failed             bool  // the newest attempt failed
	bytesSince         int   // of the entries applied since the last snapshot began
	steps, stepsBefore int64 // Applied.WorkSteps now, and at that time
	busyMsBefore       int64 // Machine.ApplierBusyMs at that time
	writes             int   // applied entries with writes that no snapshot has
	covered            int   // how many of them the running snapshot has
	deltaState
	holds       []logHold
	graceEndsMs int64 // until then, batches may wait beyond their timeout
	// receiving has the index of the snapshot that a follower receives or has received, until the
	// follower has caught up.
	receiving map[raft.NodeID]uint64
	sends     uint64                 // number of the newest transfer
	sending   map[raft.NodeID]uint64 // the running transfer to each member
}

// dueBytes is the growth of the log after which a snapshot is due. It grows with the data, so snapshots never write
// more than the log. A thin snapshot is much smaller than its data, and writes less, as long as a restart replays no
// more than a sixth of the data, and what came during the last snapshot.
func (m *Machine) dueBytes() int { return m.dueBytesAfter(m.SnapshotFileBytes) }

func (m *Machine) dueBytesAfter(file int64) int {
	return max(m.limits.SnapshotBytes, int(max(file, min(4*file, int64(m.memory.data.used/6)))))
}

// bytesPerStep converts the work of commands into bytes of plain SET whose replay takes about as long.
const bytesPerStep = 2

// replayBytes says how long the replay of the log after the newest snapshot takes. Short entries can be much work.
func (s *snapshotState) replayBytes() int {
	return max(s.bytesSince, bytesPerStep*int(s.steps-s.stepsBefore))
}

// A snapshot shortens the next start, and frees room. With Limits.StretchesLog it waits while neither is worth much.
const (
	quickReplayMs = 2000
	// maxStretch × Limits.SnapshotBytes bounds what a start reads from a slow disk. No running node measures that.
	maxStretch = 8
	// stretchFraction of the room may be taken for this. Other programs may count on the same room.
	stretchFraction = 16
)

// isLogCheap reports whether the log after the newest snapshot would take little time and room if it grew to so many
// bytes. A replay repeats only a part of what the applier has done since that snapshot, so it takes no longer.
func (m *Machine) isLogCheap(bytes int) bool {
	if !m.limits.StretchesLog || !m.disk.isMeasured || bytes > maxStretch*m.limits.SnapshotBytes {
		return false
	}
	s, a := &m.snapshot, m.DiskAccount()
	replayMs := (m.ApplierBusyMs - s.busyMsBefore) * int64(bytes) / int64(s.replayBytes())
	return replayMs < quickReplayMs && int64(bytes) < a.RoomBytes()/stretchFraction
}

// hasOutgrown reports whether the log is longer than dueBytes, and no longer cheap.
func (m *Machine) hasOutgrown(dueBytes int) bool {
	bytes := m.snapshot.replayBytes()
	return bytes > dueBytes && !m.isLogCheap(bytes)
}

// RequestSnapshot makes a full snapshot due.
func (m *Machine) RequestSnapshot() { m.snapshot.wanted = true }

// snapshotIfDue asks the applier for a snapshot of everything that it got so far.
func (m *Machine) snapshotIfDue() {
	s := &m.snapshot
	if m.LacksState() {
		m.snapshotWithoutState()
		return
	}
	if s.running || m.handed <= s.fullIndex {
		return
	}
	old := m.limits.SnapshotAgeMs > 0 && m.upMs()-s.madeMs >= m.limits.SnapshotAgeMs
	switch {
	case s.wanted || old || m.diskNeedsSnapshot():
		m.beginSnapshot(false)
	case m.handed == s.meta.Index:
	case s.isAnyWanted, m.hasManyConfigs():
		m.beginSnapshot(m.canWriteDelta())
	case m.isDeltaDue() && len(s.receiving) == 0 && m.canWriteDelta():
		m.beginSnapshot(!m.hasEnoughDeltas())
	case m.hasOutgrown(m.dueBytes()):
		m.beginSnapshot(false)
	}
}

func (m *Machine) beginSnapshot(isDelta bool) {
	s := &m.snapshot
	s.running, s.isDelta, s.wanted, s.isAnyWanted = true, isDelta, false, false
	s.coveredBytes, s.bytesSince, s.stepsBefore, s.covered = s.bytesSince, 0, s.steps, s.writes
	s.busyMsBefore, s.isSetFilling = m.ApplierBusyMs, false
	if !isDelta {
		m.beginCycle()
		m.memory.peakNeededBytes = m.memory.neededBytes
	}
	s.run++
	s.askedIndex = m.handed
	meta := raft.SnapshotMeta{Index: m.handed, Term: m.handedTerm, Config: m.Core.ConfigAt(m.handed)}
	begin := applier.BeginSnapshot{Meta: meta, Run: s.run, IsDelta: isDelta, IsBase: m.paysForDeltas()}
	m.fx.Apply = append(m.fx.Apply, begin)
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
		if m.withholdsSnapshot(id) {
			m.Core.SnapshotSent(id, false) // the core asks again
			continue
		}
		m.snapshot.receiving[id] = m.snapshot.meta.Index
		needsNewer := m.snapshot.deltas.Count > 0 || m.isSnapshotOversized() // deltas never travel
		if needsNewer {
			m.requestSnapshotToSend()
		}
		if m.unconfirmed() || needsNewer {
			m.Core.SnapshotSent(id, false) // the core asks again
			continue
		}
		m.snapshot.sends++
		m.snapshot.sending[id] = m.snapshot.sends
		m.fx.SnapshotTo = append(m.fx.SnapshotTo, SnapshotSend{To: id, Run: m.snapshot.sends})
	}
}

// isSnapshotOversized reports whether a new snapshot would be much smaller. Perhaps somebody has deleted data because
// the member that waits has no room for them.
func (m *Machine) isSnapshotOversized() bool {
	const slackBytes = 4 << 20
	canTakeNewer := m.handed > m.snapshot.fullIndex && !m.snapshot.failed
	return canTakeNewer && m.SnapshotFileBytes/4*3 > m.DiskAccount().NextSnapshotBytes+slackBytes
}

// hasShrunk reports whether a start would need much more memory than the present state.
func (m *Machine) hasShrunk() bool {
	const slackBytes = 8 << 20
	return m.memory.peakNeededBytes/4*3 > m.memory.neededBytes+slackBytes
}

// requestSnapshotToSend is called again and again while a member waits.
func (m *Machine) requestSnapshotToSend() {
	if s := &m.snapshot; !s.running && (!s.failed || m.upMs()-s.madeMs >= retrySnapshotMs) {
		m.RequestSnapshot()
	}
}

// SnapshotSent reports the end of transfer run. Only the newest transfer counts. If the end of an
// older one reached the core, the core would start another transfer, and so on without end.
func (m *Machine) SnapshotSent(to raft.NodeID, run uint64, ok bool) {
	if m.snapshot.sending[to] != run {
		return
	}
	delete(m.snapshot.sending, to)
	m.Core.SnapshotSent(to, ok)
	if ok {
		m.beginCatchUp(to)
	} else if m.hasGarbageToClean() { // the garbage is sent too, and the member may have no room for it
		m.requestSnapshotToSend()
	}
}

// hasGarbageToClean reports whether the value files have more garbage than the cleaning after a snapshot may leave.
func (m *Machine) hasGarbageToClean() bool {
	const slackBytes = 8 << 20
	a := m.DiskAccount()
	return !m.disk.isInCycle && m.handed > m.snapshot.fullIndex && a.garbageBytes() > a.ColdBytes+slackBytes
}

// SnapshotDone reports the end of attempt run. If ok, its file is durable, and a full snapshot.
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
	s.previousIndex = s.meta.Index
	s.meta, s.fullIndex, s.deltas = meta, meta.Index, Deltas{NewestBytes: s.deltas.NewestBytes}
	m.compactLog()
}

// install replaces the state by a snapshot of the leader. The snapshot may contain entries of this
// node's clients. Nobody can tell, so these clients get -UNCERTAIN.
func (m *Machine) install(meta raft.SnapshotMeta) {
	for _, seq := range sortedKeys(m.pending) {
		m.answerUncertain(m.pending[seq], "the node was brought up to date by a snapshot")
	}
	clear(m.pending)
	m.handed, m.handedTerm, m.discardedUpTo = meta.Index, meta.Term, 0
	m.disk.refusedBytes = 0
	m.Resolve(ProblemNoState)
	m.beginCycle()
	s := &m.snapshot
	s.run++
	s.running, s.meta, s.madeMs, s.bytesSince, s.writes = false, meta, m.upMs(), 0, 0
	s.deltaState = deltaState{fullIndex: meta.Index}
	m.fx.Apply = append(m.fx.Apply, applier.InstallSnapshot{Meta: meta})
}
