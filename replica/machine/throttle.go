package machine

import "redoubt/raft"

// After a transfer, a member must apply what was written meanwhile, and all that is still being written. If it is
// hardly faster than the writers, that takes without end. Then the leader throttles them: it begins no round during a
// part of each period. That costs only the clients that write as fast as they can.

const (
	// A member must apply minGainPercent more entries than the leader, measured over gainWindowMs.
	minGainPercent, gainWindowMs = 50, 3000

	throttlePeriodMs, throttlePauseMs = 100, 30
	// maxThrottleMs ends the help for a member that is too slow for this cluster.
	maxThrottleMs = 10 * 60 * 1000
)

// catchUp follows the member that has got the newest transfer.
type catchUp struct {
	member raft.NodeID // "": none
	term   uint64
	// The beginning of the window. applied is that of the member; 0: it has not loaded the snapshot yet.
	beganMs      int64
	applied, own uint64

	snapshotIndex  uint64
	throttleEndsMs int64 // 0: it has not begun
}

func (m *Machine) beginCatchUp(id raft.NodeID) {
	_, term := m.Core.Leader()
	m.catchUp = catchUp{member: id, term: term, snapshotIndex: m.snapshot.receiving[id]}
}

// heardApplied takes the newest entry that a member has applied. Members report it every second.
func (m *Machine) heardApplied(id raft.NodeID, applied uint64) {
	c := &m.catchUp
	switch {
	case id != c.member || applied < c.snapshotIndex:
		return
	case m.MemberReady(id) || c.applied > 0 && applied >= m.applied:
		*c = catchUp{}
		return
	case c.applied == 0:
	case applied <= c.applied || m.upMs()-c.beganMs < gainWindowMs:
		return
	case c.throttleEndsMs == 0 && 100*(applied-c.applied) < (100+minGainPercent)*(m.applied-c.own):
		c.throttleEndsMs = m.upMs() + maxThrottleMs
	}
	c.beganMs, c.applied, c.own = m.upMs(), applied, m.applied
}

// ThrottledFor returns the member for which this leader throttles writes, or "". A member that stands still gets no
// help.
func (m *Machine) ThrottledFor() raft.NodeID {
	c := &m.catchUp
	if _, term := m.Core.Leader(); term != c.term || m.upMs() >= min(c.throttleEndsMs, c.beganMs+2*gainWindowMs) {
		return ""
	}
	return c.member
}

func (m *Machine) pausesWrites() bool {
	return m.upMs()%throttlePeriodMs < throttlePauseMs && m.ThrottledFor() != ""
}
