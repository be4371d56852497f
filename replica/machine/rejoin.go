package machine

import (
	"math"

	"redoubt/raft"
	"redoubt/replica/peer"
	"redoubt/wal"
)

// Snapshots of volumes are from different moments, so all but the newest are stale, also if nobody has written.
// A stale node rejoins if it lacks no entry and no vote:
//
//  1. It saves that it is stale. So it takes no part after a restart either.
//  2. It watches what the members remember. If that changes, the original still runs, and the stale node stops.
//  3. It asks all members. Any of them may be the only one that has an entry or a vote of the original.
//  4. A member agrees when it has saved this run in place of the original's. It never returns to an earlier
//     run. So when all have agreed, nobody listens to the original or to an earlier copy.

const (
	// settleMs is the time after which a member has reported all that it knows of an original that has stopped.
	settleMs = 2 * saveRunsMs
	// watchMs is how long a stale node watches each member before it asks.
	watchMs = 2 * settleMs
)

// rejoin is the state of a stale node that may still rejoin.
type rejoin struct {
	id      uint64 // of its request; answers to earlier ones do not count
	members map[raft.NodeID]watched
}

// watched is what a stale node has heard from one member.
type watched struct {
	run     uint64      // of the member
	seen    wal.Version // what it remembers of this node
	firstMs int64
	quiet   bool // for watchMs
	agreed  bool
}

func (r *rejoin) restart() { *r = rejoin{id: r.id + 1, members: map[raft.NodeID]watched{}} }

// noteLastEntry is called at the start. A copy may get entries before it knows that it is stale, even from a
// leader that only its own vote has elected. They prove nothing, so it asks with the last entry before them.
func (m *Machine) noteLastEntry() {
	runs := &m.stale.runs
	index, term := m.Core.LastEntryUpTo(math.MaxUint64)
	if n := len(runs.Ended); n > 0 && (index != runs.LastEntry.Index || term != runs.LastEntry.Term) {
		runs.LastEntry = wal.LastEntry{Index: index, Term: term, Run: runs.Ended[n-1].Run}
	}
}

// watch applies rule 2 to a message for a stale node. ours: this directory has the version that it names.
func (m *Machine) watch(msg *peer.Message, ours bool) {
	r, v := &m.stale.rejoin, &msg.Versions
	w, known := r.members[msg.From]
	if v.Own.Run > w.run {
		if known {
			r.restart() // a crash may have taken entries from it that only the others have now
		}
		w = watched{run: v.Own.Run, seen: v.Seen, firstMs: m.upMs()}
	}
	if !ours && m.stale.runs.LastEntry.Run > v.Seen.Run {
		m.beginStop(msg.From) // an earlier process of this copy has taken part
	}
	watchedMs := m.upMs() - w.firstMs
	if !ours && !w.seen.Includes(v.Seen) {
		w.seen = v.Seen
		if watchedMs >= settleMs {
			m.beginStop(msg.From)
		}
	}
	w.quiet = watchedMs >= watchMs
	r.members[msg.From] = w
}

// missing returns the other members for which has is false.
func (m *Machine) missing(has func(watched) bool) (ids []raft.NodeID) {
	for _, member := range m.Core.Members() {
		if member.ID != m.Core.ID() && !has(m.stale.rejoin.members[member.ID]) {
			ids = append(ids, member.ID)
		}
	}
	return ids
}

// askToRejoin sends the request to all members. Until rule 2 holds, it has no ID, and can only be refused.
func (m *Machine) askToRejoin() {
	c, last := &m.stale, m.stale.runs.LastEntry
	request := peer.ReplicaMessage{Type: peer.MsgRejoin, Boot: c.runs.Current}
	if len(m.missing(func(w watched) bool { return w.quiet })) == 0 {
		request.ID = c.rejoin.id
	}
	for _, member := range m.Core.Members() {
		if member.ID == m.Core.ID() {
			continue
		}
		msg := raft.Message{From: m.Core.ID(), To: member.ID, LogIndex: last.Index, LogTerm: last.Term}
		m.fx.Sends = append(m.fx.Sends, peer.Message{Message: msg, Replica: request})
	}
}

// rejoinAsked applies rule 4. The stale node repeats its request until it has an answer.
func (m *Machine) rejoinAsked(msg *peer.Message) {
	c, own := &m.stale, msg.Versions.Own
	reply := peer.ReplicaMessage{Type: peer.MsgRejoinReply, Boot: msg.Replica.Boot, ID: msg.Replica.ID}
	reply.Reject = !m.lacksNothing(msg)
	if !reply.Reject {
		if msg.Replica.ID == 0 {
			return
		}
		if c.runs.Seen[msg.Incarnation].Run != own.Run {
			c.runs.Seen[msg.Incarnation], c.saveMs = own, 0
			c.agreedRuns.set(msg.From, own.Run)
		}
		if c.saved.Seen[msg.Incarnation].Run != own.Run {
			return
		}
	}
	back := raft.Message{From: m.Core.ID(), To: msg.From}
	m.fx.Sends = append(m.fx.Sends, peer.Message{Message: back, Replica: reply})
}

// lacksNothing reports whether this node knows of no entry and no vote that the sender of a MsgRejoin lacks.
//
// Let T be the term of the copy's last entry. T had a leader before the copy was made, so no vote in T matters.
// An entry of T that is committed is in the log of another member. A vote or an acknowledgement in a later
// term was heard by a member, in this process or in one that had reached this term. If the copy has
// helped to elect a leader, that leader may have truncated the entries that the copy lacks.
func (m *Machine) lacksNothing(msg *peer.Message) bool {
	c, v := &m.stale, &msg.Versions
	seen := c.runs.Seen[msg.Incarnation]
	index, term := m.Core.LastEntryUpTo(msg.LogTerm)
	if v.Own.Run < seen.Run || term >= msg.LogTerm && index > msg.LogIndex {
		return false
	}
	if isAdmitted(v, seen) {
		return true
	}
	if term != msg.LogTerm || term < max(m.bootTerm, c.heardTerms.get(msg.From)) {
		return false
	}
	return m.Core.TruncatedTerm() < term && !m.Core.AddedMemberAfter(index)
}

// rejoinAnswered counts the answer of a member. admitted: the member is no stale copy itself, as far as this
// node knows.
func (m *Machine) rejoinAnswered(msg *peer.Message, admitted bool) {
	c, reply := &m.stale, &msg.Replica
	if reply.Boot != c.runs.Current {
		return
	}
	if reply.Reject {
		m.beginStop(msg.From)
		return
	}
	w := c.rejoin.members[msg.From]
	w.agreed = w.agreed || admitted && reply.ID == c.rejoin.id
	c.rejoin.members[msg.From] = w
	if len(m.missing(func(w watched) bool { return w.agreed })) == 0 {
		c.runs.Stale, c.runs.Rejoined, c.saveMs = "", c.runs.Current, 0
	}
}

// showRejoin names the members for which a stale node waits.
func (m *Machine) showRejoin() {
	text := staleText + "; it rejoins if all members agree that it lacks nothing"
	for _, id := range m.missing(func(w watched) bool { return w.run != 0 }) {
		text += "; it has not heard from " + string(id)
	}
	m.Raise(Problem{Name: ProblemStaleCopy, Text: text, Unready: true})
}
