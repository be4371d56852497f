package machine

import (
	"slices"

	"redoubt/raft"
	"redoubt/replica/applier"
	"redoubt/replica/peer"
)

// The old state of a follower may fill its volume, so that the snapshot of the leader has no room. Then it discards
// that state. No acknowledged write gets fewer copies than a majority:
//
//  1. The snapshot must be beyond the end of its log. So a majority without this node has all that it has.
//  2. It takes no entries until it has a state again. So later writes are on such a majority, too.
//
// It keeps its vote and the end of its log, and goes on voting. It cannot lead, and serves no client. A later leader
// may think that entries are enough for it. So its replies ask for a snapshot.
//
// The value files go first. Then a snapshot without keys replaces the own one, and the committed part of the log.

// ProblemNoState means that the node has discarded its state, and waits for a snapshot.
const ProblemNoState = "no_state"

// LacksRoomFor is called for the message of a snapshot that does not fit on the disk. The log that readers hold goes
// first. The state goes at a later offer, if that helps. loading is the index of the snapshot that the applier loads,
// or 0.
func (m *Machine) LacksRoomFor(offer raft.Message, fitsWithoutState bool, loading uint64) {
	hasFreed := m.dropKeptLog()
	if hasFreed || !fitsWithoutState {
		return
	}
	leader, term := m.Core.Leader()
	last := m.Core.LastIndex()
	isLoadStuck := loading > 0 && loading == m.snapshot.meta.Index && m.problems.Has(ProblemNoRoomForValues)
	switch {
	case last == 0: // a new member has nothing to discard
	case m.applied < m.snapshot.meta.Index && !isLoadStuck: // a state is being replaced
	case m.Core.Status().FirstIndex > m.handed+1: // a state will soon be replaced
	case m.LacksState() || offer.From != leader || offer.Term != term || offer.Snapshot.Index <= last:
	case m.Core.TermSeq() > m.persisted: // after a crash, it must not tell an older leader what is committed
	case m.Stale() || m.unconfirmed(): // its log or its state may be all that is left of something
	default:
		m.Discarded(last)
		m.fx.Apply = append(m.fx.Apply, applier.DiscardState{UpTo: last})
	}
}

// Discarded is for a node that has discarded its state before this start. Call it after Restarted.
func (m *Machine) Discarded(upTo uint64) {
	m.discardedUpTo, m.hashes.now = upTo, applier.Checkpoint{}
	m.snapshot.run++
	m.snapshot.running, m.snapshot.failed, m.snapshot.headIndex = false, false, 0
	m.Core.LoseState()
	m.Raise(Problem{Name: ProblemNoState, Unready: true,
		Text: "this node has deleted its old data to make room for a snapshot of the leader, and waits for that"})
}

// snapshotWithoutState is snapshotIfDue for a node without a state.
func (m *Machine) snapshotWithoutState() {
	s := &m.snapshot
	switch {
	case s.running, s.failed && m.upMs()-s.madeMs < retrySnapshotMs:
		return
	case !s.failed && m.Core.Status().Commit <= s.headIndex:
		return
	}
	meta := m.Core.SkipCommitted()
	s.run++
	s.running, s.isDelta, s.covered = true, false, 0
	s.askedIndex, s.headIndex = meta.Index, meta.Index
	m.fx.Apply = append(m.fx.Apply, applier.BeginSnapshot{Meta: meta, Run: s.run, IsHead: true})
}

// LacksState reports whether the node has discarded its state, and has not got another one.
func (m *Machine) LacksState() bool { return m.discardedUpTo > 0 }

// heardDiscarded sends a snapshot to a follower that asks for one.
func (m *Machine) heardDiscarded(msg *peer.Message) {
	upTo := msg.DiscardedUpTo
	if upTo > 0 && m.leadsUpTo(msg, upTo) && !m.sendSnapshotAfter(msg.From, upTo) {
		// The follower was offered a later state, and this leader may have no majority without it.
		m.Core.LearnCommitted(upTo + 1)
	}
}

// leadsUpTo reports whether this node is the leader of the sender, and the sender has confirmed no entry after index.
func (m *Machine) leadsUpTo(msg *peer.Message, index uint64) bool {
	status := m.Core.Status()
	isWaiting := func(p raft.PeerStatus) bool { return p.ID == msg.From && p.Match <= index }
	return m.Leads() && msg.Term == status.Term && slices.ContainsFunc(status.Peers, isWaiting)
}

// sendSnapshotAfter takes the next step to send a snapshot beyond an index. It returns false if no later entry is
// committed yet.
func (m *Machine) sendSnapshotAfter(to raft.NodeID, index uint64) bool {
	switch s := &m.snapshot; {
	case s.meta.Index > index:
		if s.sending[to] == 0 {
			m.sendSnapshots([]raft.NodeID{to})
		}
	case m.handed > index:
		m.requestSnapshotToSend()
	default:
		return false
	}
	return true
}
