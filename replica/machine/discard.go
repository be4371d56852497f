package machine

import (
	"slices"

	"redoubt/fsm"
	"redoubt/raft"
	"redoubt/replica/peer"
)

// The old state of a follower may fill its volume, so that the snapshot of the leader has no room. Then it discards
// that state. No acknowledged write gets fewer copies than a majority:
//
//  1. The snapshot must be beyond the end of its log. So a majority without this node has all that it has.
//  2. It takes no entries until it has a state again. So later writes are on such a majority, too.
//
// It keeps its log and its vote, and goes on voting. It cannot lead, and serves no client. A later leader may think
// that entries are enough for it. So its replies ask for a snapshot.

// ProblemNoState means that the node has discarded its state, and waits for a snapshot.
const ProblemNoState = "no_state"

// DiscardState deletes the keys and their value files. UpTo is the last entry of the log.
type DiscardState struct{ UpTo uint64 }

func (DiscardState) isApplyItem() {}

// LacksRoomFor is called for the message of a snapshot that does not fit on the disk. The log that readers hold goes
// first. The state goes at a later offer, if that helps.
func (m *Machine) LacksRoomFor(offer raft.Message, fitsWithoutState bool) {
	hasFreed := m.dropKeptLog()
	if hasFreed || !fitsWithoutState {
		return
	}
	leader, term := m.Core.Leader()
	last := m.Core.Status().LastIndex
	switch {
	case m.applied < m.snapshot.meta.Index || m.Core.Status().FirstIndex > m.handed+1: // a state is being replaced
	case m.LacksState() || offer.From != leader || offer.Term != term || offer.Snapshot.Index <= last:
	case m.Core.TermSeq() > m.persisted: // after a crash, it must not tell an older leader what is committed
	case m.snapshot.meta.Index == 0: // a start would apply the whole log, and not look at the value files
	case m.levels.inForce < fsm.LevelNewSnapshots: // a leader with 0.2.0 would not see the request
	case m.Stale() || m.unconfirmed(): // its log or its state may be all that is left of something
	default:
		m.Discarded(last)
		m.fx.Apply = append(m.fx.Apply, DiscardState{last})
	}
}

// Discarded is for a node that has discarded its state before this start. Call it after Restarted.
func (m *Machine) Discarded(upTo uint64) {
	m.discardedUpTo, m.hashes.now = upTo, Checkpoint{}
	m.snapshot.run++
	m.snapshot.running = false
	m.Core.LoseState()
	m.Raise(Problem{Name: ProblemNoState, Unready: true,
		Text: "this node has deleted its old data to make room for a snapshot of the leader, and waits for that"})
}

// LacksState reports whether the node has discarded its state, and has not got another one.
func (m *Machine) LacksState() bool { return m.discardedUpTo > 0 }

// heardDiscarded sends a snapshot to a follower that asks for one.
func (m *Machine) heardDiscarded(msg *peer.Message) {
	s := &m.snapshot
	if msg.DiscardedUpTo == 0 {
		return
	}
	status := m.Core.Status()
	isWaiting := func(p raft.PeerStatus) bool { return p.ID == msg.From && p.Match <= msg.DiscardedUpTo }
	switch {
	case !m.Leads() || msg.Term != status.Term || !slices.ContainsFunc(status.Peers, isWaiting):
	case s.meta.Index > msg.DiscardedUpTo:
		if s.sending[msg.From] == 0 {
			m.sendSnapshots([]raft.NodeID{msg.From})
		}
	case m.handed > msg.DiscardedUpTo:
		m.requestSnapshotToSend()
	default: // the follower was offered a later state, and this leader may have no majority without it
		m.Core.LearnCommitted(msg.DiscardedUpTo + 1)
	}
}

func (a *Applier) discard(upTo uint64) error {
	a.DropSnapshot()
	a.store.DropKeys()
	return a.hooks.Discard(upTo)
}
