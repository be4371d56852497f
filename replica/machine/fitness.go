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
	m.noteApplied(m.Core.ID(), m.applied)
	var newest uint64
	for _, p := range f.appliers {
		newest = max(newest, p.value.applied)
	}
	for i := range f.appliers {
		if p := &f.appliers[i].value; p.applied == newest {
			p.movedMs = m.upMs()
		}
	}
	switch {
	case !m.Leads():
		f.transferMs = m.upMs()
	case m.upMs()-f.transferMs < stuckMs:
	case m.standsStill(m.Core.ID()):
		m.transferToFitMember(func(id raft.NodeID) bool { return f.appliers.get(id).applied > m.applied })
	case m.hasLeastRoom():
		m.transferToFitMember(m.hasMoreRoom)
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

// transferToFitMember tries to transfer the leadership to a better member that would keep it.
func (m *Machine) transferToFitMember(isBetter func(raft.NodeID) bool) {
	m.fitness.transferMs = m.upMs()
	for _, p := range m.Core.Status().Peers {
		delay := m.timing.reported.get(p.ID)
		isQuick := m.electionExtra(delay) == 0 || delay <= m.majorityDelay()
		isFit := p.Active && p.State == raft.StateReplicate && m.MemberReady(p.ID) && isQuick
		if isFit && isBetter(p.ID) && m.Core.TransferLeadership(p.ID) == nil {
			return
		}
	}
}
