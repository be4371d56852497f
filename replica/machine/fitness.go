package machine

import (
	"math"

	"redoubt/raft"
)

// A member can answer all messages and still be of no use: its applier hangs in a read, or its disk takes no entries.
// The others must not depend on it. They see it by comparison, because a slow entry or a full cluster delays all alike.

// fitness has what a node needs for these comparisons.
type fitness struct {
	appliers   byMember[applierProgress]
	transferMs int64 // when this node became the leader, or last tried a transfer

	writingBytes    int64 // of the snapshot that is being written
	snapshotMovedMs int64 // when writingBytes last changed, or no write waited for a snapshot
}

type applierProgress struct {
	applied uint64
	movedMs int64 // when applied last changed, or no other member was ahead
}

// noteApplied records the newest entry that a member has applied.
func (m *Machine) noteApplied(id raft.NodeID, applied uint64) {
	if p, isKnown := m.fitness.appliers.find(id); !isKnown || p.applied != applied {
		m.fitness.appliers.set(id, applierProgress{applied, m.upMs()})
	}
}

// standsStill reports whether a member has applied nothing for stuckMs, although another one is ahead.
func (m *Machine) standsStill(id raft.NodeID) bool {
	p, isKnown := m.fitness.appliers.find(id)
	return isKnown && m.upMs()-p.movedMs >= stuckMs
}

func (m *Machine) tickFitness() {
	f := &m.fitness
	m.noteSnapshotProgress()
	m.noteApplied(m.Core.ID(), m.applied)
	if m.Leads() && m.Core.WritesLongEntry() { // the applier waits for the disk, and the core judges that
		f.appliers.set(m.Core.ID(), applierProgress{m.applied, m.upMs()})
	}
	var newest uint64
	for _, p := range f.appliers {
		newest = max(newest, p.value.applied)
	}
	for i := range f.appliers {
		if p := &f.appliers[i].value; p.applied == newest || m.isExecuting() && f.appliers[i].id == m.Core.ID() {
			p.movedMs = m.upMs()
		}
	}
	switch {
	case !m.Leads():
		f.transferMs = m.upMs()
	case m.upMs()-f.transferMs < stuckMs:
	case m.standsStill(m.Core.ID()):
		isAhead := func(id raft.NodeID) bool { return f.appliers.get(id).applied > m.applied }
		m.transferToFitMember("it applies no entries, although others do", isAhead)
	case m.snapshotDelaysWrites():
		m.transferToFitMember("writes wait for its snapshot, which makes no progress", m.hasRoomInLog)
	case m.hasLeastRoom():
		m.transferToFitMember("its volume is much shorter than those of a majority", m.hasMoreRoom)
	}
}

// hasLeastRoom reports whether the volume of this leader is so short that it refuses long writes which a majority
// would take.
func (m *Machine) hasLeastRoom() bool {
	const shortFactor = 4
	if m.disk.limit.bytes == 0 {
		return false
	}
	a := m.measuredAccount()
	if a.spareBytes() >= shortFactor*a.MinFreeBytes {
		return false
	}
	ofMajority := m.limitOfActiveMajority(m.limitOfDisk)
	return ofMajority < math.MaxInt64 && ofMajority/2 >= m.disk.limit.bytes
}

// hasMoreRoom compares the limits of the volumes. Unlike the free space, they do not swing with each snapshot.
func (m *Machine) hasMoreRoom(id raft.NodeID) bool {
	return m.memoryOf(id).disk/2 >= m.disk.limit.bytes
}

// snapshotDelaysWrites reports whether writes wait for a snapshot that has written nothing for stuckMs. They reach no
// log, so nothing else shows that the disk hangs.
func (m *Machine) snapshotDelaysWrites() bool { return m.upMs()-m.fitness.snapshotMovedMs >= stuckMs }

func (m *Machine) noteSnapshotProgress() {
	f, writingBytes := &m.fitness, m.disk.report.WritingBytes
	hasBegun := m.snapshot.running && m.applied >= m.snapshot.askedIndex
	if !hasBegun || !m.disk.hasDelayed || writingBytes != f.writingBytes {
		f.writingBytes, f.snapshotMovedMs = writingBytes, m.upMs()
	}
}

// transferToFitMember tries to transfer the leadership to a better member that would keep it.
func (m *Machine) transferToFitMember(why string, isBetter func(raft.NodeID) bool) {
	m.fitness.transferMs = m.upMs()
	m.transferLeadership(why, func(id raft.NodeID) bool {
		delay := m.timing.reported.get(id)
		isQuick := m.electionExtra(delay) == 0 || delay <= m.majorityDelay()
		return m.MemberReady(id) && isQuick && isBetter(id)
	})
}

// transferLeadership begins a transfer to the first suitable voter that follows the log, if there is one.
func (m *Machine) transferLeadership(why string, isSuitable func(raft.NodeID) bool) bool {
	for _, p := range m.Core.Status().Peers {
		follows := p.Active && p.State == raft.StateReplicate
		if follows && isSuitable(p.ID) && m.Core.TransferLeadership(p.ID) == nil {
			m.fx.Transfer = Transfer{p.ID, why}
			return true
		}
	}
	return false
}

// Transfer is a transfer of the leadership that no operator has asked for.
type Transfer struct {
	To  raft.NodeID
	Why string // what is wrong with this leader
}
