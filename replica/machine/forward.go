package machine

import (
	"errors"

	"redoubt/fsm"
	"redoubt/raft"
	"redoubt/replica/batch"
	"redoubt/replica/peer"
	"redoubt/resp"
)

// A follower sends the writes of its clients to the leader in MsgForward, together with the leader's
// term. The outcome of a write is known when one of these happens:
//   - Its entry is committed.
//   - An entry of a later term is committed, and this one is not. Then it never will be.
//   - A later proposal of this process is committed, and this one is not. Then it never will be,
//     because a leader appends the proposals of a process only in the order of their numbers.
//   - It was certainly not sent, or certainly not appended.

// seen has the newest sequence number that the leader has received in its term, for each process of
// a follower (its boot number). So a proposal that arrives twice is not appended twice, and not
// refused after it was appended.
type seen struct {
	term  uint64
	seq   map[uint64]uint64
	asked map[uint64]uint64 // the same for requests to change the members
}

// in clears the numbers when a new term begins.
func (s *seen) in(term uint64) {
	if s.term != term {
		s.term = term
		clear(s.seq)
		clear(s.asked)
	}
}

// losses is what a follower needs to find proposals and refusals that a broken connection has lost.
type losses struct {
	committed uint64 // number of the newest committed proposal of this process
	sentTick  uint64 // when the newest proposal was forwarded
}

// skipped is called when proposal seq is committed. It proposes the open batches with lower numbers
// again.
func (m *Machine) skipped(seq uint64) {
	for l := &m.losses; l.committed < min(seq, m.seq); {
		l.committed++
		if lost := m.pending[l.committed]; lost != nil {
			delete(m.pending, lost.Proposal.Seq)
			m.waiting = append(m.waiting, lost)
		}
	}
}

// probeForwards proposes an empty entry if proposals are open and none has followed them for an
// election timeout. Its commit shows which of them were lost. A second copy of a proposal would not
// do: it may be large, and the leader ignores it if it has refused the first.
func (m *Machine) probeForwards() {
	quiet := len(m.forwards) == 0 && m.ticks-m.losses.sentTick >= uint64(m.Core.ConfiguredElectionTicks())
	if quiet && len(m.pending) > 0 && m.canPropose() && !m.Leads() {
		_ = m.proposeEntry(fsm.AppendEntry(nil, nil)) // only a leader can fail
	}
	if len(m.forwards) > 0 {
		m.losses.sentTick = m.ticks
	}
}

// wantedTiming says what the leader must measure for the SLOWLOG and the MONITOR of a follower, as in peer.Message.
type wantedTiming struct{ slowFromNs, marks uint64 }

func (t *wantedTiming) add(w *fsm.Stopwatch) {
	if w == nil {
		return
	}
	t.slowFromNs = lower(t.slowFromNs, uint64(w.LeastNs)+1)
	if w.Scripts != nil {
		t.marks = peer.IsMonitored
	}
}

func (m *Machine) sendForwards() {
	leader, term := m.Core.Leader()
	for rest := m.forwards; len(rest) > 0; {
		n, size := 1, len(rest[0])
		for n < len(rest) && size+len(rest[n]) <= maxForwardBytes {
			size += len(rest[n])
			n++
		}
		m.send(&peer.Message{
			Message: raft.Message{From: m.Core.ID(), To: leader, Term: term},
			Replica: peer.ReplicaMessage{Type: peer.MsgForward, Data: rest[:n:n]},
			Marks:   m.forwardsTiming.marks, SlowFromNs: m.forwardsTiming.slowFromNs,
		}, m.Core.TermSeq())
		rest = rest[n:]
	}
	m.forwards, m.forwardsTiming = nil, wantedTiming{}
}

// takeBack returns the batches of entries that were certainly not sent.
func (m *Machine) takeBack(entries [][]byte) (batches []*batch.Batch) {
	for _, entry := range entries {
		o, _ := fsm.EntryOrigin(entry)
		if b := m.pending[o.Seq]; b != nil {
			delete(m.pending, o.Seq)
			b.Proposal.IsSent = false
			batches = append(batches, b)
		}
	}
	return batches
}

// The leader's reason for a refusal, in the Result of a MsgForwardReply.
const (
	refusedForNow   = 0 // not the leader any more, or not able to take more
	refusedDiskFull = 1
	refusedDiverged = 2

	refusedAwaitsRoom = 4 // its effects have no room yet, and it takes too long to be repeated
)

// refusalFor returns the reason for an error of appendWrite.
func refusalFor(err error) uint64 {
	if errors.Is(err, raft.ErrNoRoom) {
		return refusedDiskFull
	}
	return refusedForNow
}

func forwardRefusal(o fsm.Origin, why uint64) peer.ReplicaMessage {
	return peer.ReplicaMessage{Type: peer.MsgForwardReply, Boot: o.Boot, ID: o.Seq, Reject: true, Result: why}
}

// refuse tells the node of a client that its proposal was not appended. That may be this node.
func (m *Machine) refuse(to raft.NodeID, refusal peer.ReplicaMessage) {
	if to == m.Core.ID() {
		m.forwardRefused(&refusal)
		return
	}
	m.sendRefusal(to, refusal)
}

func (m *Machine) sendRefusal(to raft.NodeID, refusal peer.ReplicaMessage) {
	m.fx.Sends = append(m.fx.Sends, peer.Message{Message: raft.Message{From: m.Core.ID(), To: to}, Replica: refusal})
}

// forwardRefused handles a proposal that was certainly not appended. The node proposes it again
// with the next tick. An immediate attempt would probably be refused again.
func (m *Machine) forwardRefused(msg *peer.ReplicaMessage) {
	b := m.pending[msg.ID] // each attempt has its own number, unique together with boot
	if b == nil || msg.Boot != m.boot {
		return
	}
	delete(m.pending, msg.ID)
	switch why := msg.Result; {
	case b.IsBundle(): // the reason may not hold for each of its batches
		m.waiting = append(m.waiting, b)
	case why == refusedDiskFull:
		b.Fail(resp.ErrMisconf)
	case why == refusedDiverged:
		b.Fail(resp.ErrDiverged)
	case why == refusedAwaitsRoom:
		b.Fail(resp.ErrAwaitsRoom)
	default:
		b.Proposal.WasRefused = true
		m.refused = append(m.refused, b)
	}
}

// Unsent reports that a message was not sent: the connection is down, or its queue is full. Raft
// repeats its own messages, but nobody repeats a proposal. So the machine proposes it again with
// the next tick.
func (m *Machine) Unsent(msg *peer.Message) {
	switch r := &msg.Replica; r.Type {
	case peer.MsgForward:
		m.refused = append(m.refused, m.takeBack(r.Data)...)
	case peer.MsgChange:
		if request := m.requestOf(r.ID); request != nil {
			request.answered(r.ID)
		}
	}
}

// forwarded stages the writes of a follower's clients, or replies that they were certainly not
// appended. It does not reply if it cannot know. This is so for a term that began before this
// process: the process before it may have appended the entries. The follower then learns the
// outcome from the entries of a later term.
func (m *Machine) forwarded(msg *peer.Message) {
	leader, term := m.Core.Leader()
	if msg.Term != term || msg.Term <= m.bootTerm {
		return
	}
	m.seen.in(term)
	for _, entry := range msg.Replica.Data {
		o, ok := fsm.EntryOrigin(entry)
		if !ok || o.Seq <= m.seen.seq[o.Boot] {
			continue
		}
		m.seen.seq[o.Boot] = o.Seq
		_, isMember := m.Core.Member(msg.From) // a removed node cannot answer its client
		why := uint64(refusedForNow)
		if m.Disputed() {
			why = refusedDiverged
		}
		isOpen := leader == m.Core.ID() && !m.unconfirmed()
		if isOpen && isMember && fsm.CheckEntry(entry, m.limits.Databases) == nil {
			err := m.appendWrite(entry, msg.From)
			if err == nil {
				x := m.staging.entries[len(m.staging.entries)-1]
				x.SlowFromNs, x.IsMonitored = msg.SlowFromNs, msg.Marks&peer.IsMonitored != 0
				continue
			}
			why = refusalFor(err)
		}
		m.sendRefusal(msg.From, forwardRefusal(o, why))
	}
}
