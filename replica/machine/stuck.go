package machine

import (
	"redoubt/fsm"
	"redoubt/fsm/command"
	"redoubt/raft"
	"redoubt/replica/peer"
)

// The log may lead through more data than the volume of a follower holds, although the present data fit. The follower
// then waits for ever, and no deletion reaches it. So the leader lets it skip that log:
//
//  1. The follower reports that it is stuck.
//  2. The leader sends it no more entries, if the others can commit a later one, or have done so.
//  3. The leader offers a snapshot beyond the follower's log. That does not fit, so the follower discards its state.
//
// Followers that are stuck together take turns. A stuck leader becomes a follower first.

// stuckMs is how long a follower waits for room before it reports that. A cleaning or an operator may bring the room.
const stuckMs = 5000

type stuckState struct {
	hadRoomMs int64

	// Only used by the leader.
	skipsLog    byMember[bool]
	handed      uint64
	committedMs int64 // when handed last grew, or a majority last had room for the uncommitted entries
}

// hasNoRoom reports whether this node cannot apply a write, or cannot add one to its log.
func (m *Machine) hasNoRoom() bool { return m.isLogFull() || m.problems.Has(ProblemNoRoomForValues) }

func (m *Machine) tickStuck() {
	m.abandonStuckEntries()
	switch {
	case !m.hasNoRoom():
		m.stuck.hadRoomMs = m.upMs()
	case m.Leads() && m.upMs()-m.stuck.hadRoomMs >= stuckMs && m.transferIfOtherHasRoom():
		m.stuck.hadRoomMs = m.upMs() // if the transfer fails, deletions get their time
	}
}

// abandonStuckEntries gives up the uncommitted entries if no majority has had room for them for stuckMs.
func (m *Machine) abandonStuckEntries() {
	s := &m.stuck
	switch {
	case !m.Leads(), s.handed != m.handed, m.roomInWindows(0, command.AtOnce) == nil:
	case m.upMs()-s.committedMs < stuckMs:
		return
	default:
		m.Core.AbandonUncommitted()
	}
	s.handed, s.committedMs = m.handed, m.upMs()
}

// transferIfOtherHasRoom is for a stuck leader. The core keeps the leadership while no majority has room.
func (m *Machine) transferIfOtherHasRoom() bool {
	return m.transferLeadership("its disk has no room", m.hasRoomInLog)
}

func (m *Machine) hasRoomInLog(id raft.NodeID) bool { return !m.windowOf(id).isDiskFull }

// reportStuck completes the reply of a follower.
func (m *Machine) reportStuck(msg *peer.Message) {
	if m.upMs()-m.stuck.hadRoomMs < stuckMs || m.LacksState() || !m.hasNoRoom() {
		return
	}
	a := m.measuredAccount()
	msg.StuckAt, msg.MaxAfterDiscard = m.Core.LastIndex(), uint64(a.dataLimit(a.ownBytes()))
}

// heardStuck is called for each message.
func (m *Machine) heardStuck(msg *peer.Message) {
	if !isFollowerReply(msg.Type) {
		return
	}
	skipsLog := msg.StuckAt > 0 && m.leadsUpTo(msg, msg.StuckAt) && m.maySkipLog(msg)
	m.stuck.skipsLog.set(msg.From, skipsLog)
	endsThere := m.Core.LastIndex() <= msg.StuckAt && len(m.staging.entries) == 0
	if skipsLog && !m.sendSnapshotAfter(msg.From, msg.StuckAt) && endsThere {
		_, _ = m.append(fsm.AppendEntry(nil, nil)) // the next reply tries again
	}
}

// maySkipLog reports whether a snapshot would help a follower, and the others have committed its index or can do so.
func (m *Machine) maySkipLog(msg *peer.Message) bool {
	status := m.Core.Status()
	commitsWithoutIt := func(p raft.PeerStatus) bool { // it may be stuck too, and have its turn afterwards
		takesLog := p.Match >= status.Commit && m.windowOf(p.ID).deletionBytes >= int64(status.Uncommitted)
		return p.ID != msg.From && !m.stuck.skipsLog.get(p.ID) && (takesLog || m.MemberReady(p.ID))
	}
	helps := m.memory.data.used <= msg.MaxAfterDiscard
	isCommitted := status.Commit > msg.StuckAt
	return helps && !m.hasNoRoom() && (isCommitted || hasActiveQuorum(&status, commitsWithoutIt))
}

// isForSkippedLog reports whether a message would make the log of a stuck follower longer.
func (m *Machine) isForSkippedLog(msg *peer.Message) bool {
	return msg.Type == raft.MsgAppend && len(msg.Entries) > 0 && m.stuck.skipsLog.get(msg.To)
}
