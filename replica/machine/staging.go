package machine

import (
	"cmp"
	"math"
	"slices"

	"redoubt/fsm"
	"redoubt/raft"
	"redoubt/replica/applier"
	"redoubt/replica/batch"
	"redoubt/replica/peer"
)

// The leader executes an entry of commands first, and appends its effects in its place.
//
//  1. The entry is staged: it gets the index that it will probably have in the log.
//  2. The applier executes it, after all entries of earlier terms (applier/ahead.go).
//  3. The effects are appended with the next round. So the applier works while the disks do.
//
// Invariant: effects fit only the state that they were computed on. So they are appended only in order, at their index
// and in their term. Otherwise the applier undoes them and all later ones. A leader that is still in office then lets
// it execute these again. After a change of the term, their batches are proposed again like any that a leader has lost.

// staging has the entries that wait for their effects or for the log.
type staging struct {
	term    uint64 // in which this node has staged entries; 0: it has undone those of its last term
	entries []*staged
	bytes   int64 // what their commands would take in the log
	handed  int   // how many of entries the applier has got
	// lent are those that the applier has not returned, also of earlier terms. Their batches have no timeout.
	lent []*staged
	// isUndoing: the entries get new indexes and are executed again, as soon as the applier has returned them.
	isUndoing bool
	next      staged // it only collects the reads that wait for nextStaged
}

// nextStaged stands for the index of the entry that will be staged next.
const nextStaged = math.MaxUint64

// staged is an entry of staging.
type staged struct {
	applier.Execution
	from     raft.NodeID // has the client; "": there is none
	noRoom   error       // why the disks do not take its effects
	wasLong  bool        // the applier has had it for long
	isDone   bool        // the applier has returned it
	ownReads []uint64    // requests that wait for its index
	reads    []raft.Message
}

// stage returns the index that an entry will have, unless a change of the members or of the level comes first.
func (m *Machine) stage(data []byte) (uint64, error) {
	m.undoFormerTerm()
	if !m.Leads() {
		return 0, raft.ErrNotLeader
	}
	s := &m.staging
	index := m.Core.LastIndex() + 1
	if n := len(s.entries); n > 0 {
		index = s.entries[n-1].Entry.Index + 1
	}
	_, s.term = m.Core.Leader()
	entry := raft.Entry{Type: raft.EntryCommand, Index: index, Term: s.term, Data: data}
	s.entries = append(s.entries, &staged{Entry: entry, ownReads: s.next.ownReads, reads: s.next.reads})
	s.bytes, s.next.ownReads, s.next.reads = s.bytes+loggedBytes(data), nil, nil
	return index, nil
}

// at returns the entry that is staged with an index, or nil.
func (s *staging) at(index uint64) *staged {
	if index == nextStaged {
		return &s.next
	}
	if len(s.entries) == 0 || index < s.entries[0].Entry.Index || index > s.entries[len(s.entries)-1].Entry.Index {
		return nil
	}
	return s.entries[index-s.entries[0].Entry.Index]
}

// awaitsApplier reports whether new writes should wait, and then go to the applier together. They do not wait for an
// entry that has only the time. A late applier gets those all the time, so each write would take two of its rounds.
func (s *staging) awaitsApplier() bool {
	hasWrites := func(x *staged) bool { return fsm.HasCommands(x.Entry.Data) }
	return s.handed < len(s.entries) || slices.ContainsFunc(s.lent, hasWrites)
}

// hasBatch reports whether the applier has borrowed a batch.
func (s *staging) hasBatch(b *batch.Batch) bool {
	return slices.ContainsFunc(s.lent, func(x *staged) bool { return x.Batch == b })
}

// handOverStaged is called at the end of a turn, so that commits and reads find as few open rounds as possible.
func (m *Machine) handOverStaged() {
	s := &m.staging
	if s.isUndoing || s.handed == len(s.entries) || m.awaitsEarlierEntries() {
		return
	}
	for ; s.handed < len(s.entries); s.handed++ {
		x := s.entries[s.handed]
		x.Batch, x.HasCommands, x.HandedMs = m.lend(x.Entry.Data), m.logsCommands(), m.upMs()
		x.SpareBytes = cmp.Or(m.memory.spareBytes, math.MaxInt64)
		if x.Batch != nil {
			x.DeadlineMs = x.Batch.DeadlineMs
		}
		s.lent, m.fx.Apply = append(s.lent, x), append(m.fx.Apply, &x.Execution)
	}
}

// lend returns the batch of an entry, if its client still waits at this node.
func (m *Machine) lend(entry []byte) *batch.Batch {
	origin, _ := fsm.EntryOrigin(entry)
	b := m.pending[origin.Seq]
	if b == nil || origin.Boot != m.boot {
		return nil
	}
	delete(m.pending, origin.Seq)
	if m.expiredMs() >= b.DeadlineMs { // or an applier without room would get it again and again
		_, unknown := m.timeoutTexts()
		m.answerUncertain(b, unknown)
		return nil
	}
	return b
}

// Executed takes the results of applier.Hooks.Executed.
func (m *Machine) Executed(executions []*applier.Execution) {
	s := &m.staging
	done := s.lent[:len(executions)] // they come back in order
	if i := slices.IndexFunc(done, func(x *staged) bool { return x.IsLate }); i >= 0 {
		m.round.isOwnFirst = done[i].from == m.Core.ID()
	}
	for _, x := range done {
		b := x.Batch
		x.Batch, x.isDone, x.wasLong = nil, true, m.upMs()-x.HandedMs > longBacklogMs
		switch {
		case b == nil:
		case b.Proposal.Term < m.handedTerm:
			m.retryAfterLostLeader(b)
		case x.Effects == nil || !x.wasLong:
			m.pending[b.Proposal.Seq] = b
		default: // the time of its execution does not count
			m.pending[b.Proposal.Seq], b.DeadlineMs = b, max(b.DeadlineMs, m.upMs()+m.limits.TimeoutMs)
		}
	}
	s.lent = slices.Delete(s.lent, 0, len(done))
}

// appendStaged is called in each turn, before the core is flushed.
func (m *Machine) appendStaged() {
	s := &m.staging
	m.undoFormerTerm()
	isRoundOver := len(s.entries) > 0 && m.roundOver()
	for len(s.entries) > 0 && !s.isUndoing {
		x := s.entries[0]
		if x.Entry.Index != m.Core.LastIndex()+1 || x.isDone && (x.Effects == nil || !m.disksTakeEffects(x)) {
			s.isUndoing, m.fx.Apply = true, append(m.fx.Apply, applier.Undo{From: x.Entry.Index, Term: s.term})
		} else if !x.isDone || !isRoundOver || !m.appendEffects(x) {
			return
		}
	}
	if s.isUndoing && len(s.lent) == 0 {
		m.stageAgain()
	}
}

// disksTakeEffects looks at the disks again if effects are much longer than their commands. They cannot wait for room,
// because no snapshot begins while their round is open.
func (m *Machine) disksTakeEffects(x *staged) bool {
	const slackBytes = 4 << 10
	if x.from != "" && len(x.Effects) > len(x.Entry.Data)+slackBytes {
		_, x.noRoom = m.roomOnDisks(x.Entry.Data, loggedBytes(x.Effects))
	}
	return x.noRoom == nil
}

// appendEffects appends those of the first staged entry. It returns false if the core takes no entry now.
func (m *Machine) appendEffects(x *staged) bool {
	s := &m.staging
	if _, err := m.Core.Propose(x.Effects); err != nil {
		return false
	}
	s.entries, s.handed, s.bytes = withoutFirst(s.entries), s.handed-1, s.bytes-loggedBytes(x.Entry.Data)
	m.disk.appendedBytes += loggedBytes(x.Effects)
	if x.from != "" {
		m.Core.NotifyCommit(x.from)
	}
	m.continueReads(x)
	return true
}

// stageAgain follows an Undo within a term. An entry whose effects have no room gives way to an empty one, because
// reads may wait for its time.
func (m *Machine) stageAgain() {
	s := &m.staging
	shift := m.Core.LastIndex() + 1 - s.entries[0].Entry.Index
	if s.at(m.stamp.index) != nil {
		m.stamp.index += shift
		m.logged = m.stamp
	}
	for _, x := range s.entries {
		if x.noRoom != nil {
			m.refuseStaged(x)
		}
		x.Entry.Index += shift
		x.Effects, x.isDone, x.noRoom, x.IsLate = nil, false, nil, false
	}
	s.handed, s.isUndoing = 0, false
}

func (m *Machine) refuseStaged(x *staged) {
	origin, _ := fsm.EntryOrigin(x.Entry.Data)
	why := refusalFor(x.noRoom)
	if why == refusedForNow && x.wasLong { // each attempt would extend the timeout
		why = refusedAwaitsRoom
	}
	m.refuse(x.from, forwardRefusal(origin, why))
	timeMs, _ := fsm.EntryTime(x.Entry.Data)
	empty := fsm.AppendEntry(nil, nil)
	fsm.Stamp(empty, timeMs, m.rng.Uint64())
	m.staging.bytes += loggedBytes(empty) - loggedBytes(x.Entry.Data)
	x.Entry.Data, x.from = empty, ""
}

// undoFormerTerm takes back all that is not committed, if this node no longer leads the term in which it has staged.
func (m *Machine) undoFormerTerm() {
	s := &m.staging
	if _, term := m.Core.Leader(); s.term == 0 || m.Leads() && term == s.term {
		return
	}
	m.fx.Apply = append(m.fx.Apply, applier.Undo{MayBeCommitted: true})
	for _, x := range s.entries {
		m.dropReads(x)
	}
	m.dropReads(&s.next)
	*s = staging{lent: s.lent}
}

// dropReads lets the requests begin again. Followers repeat theirs by themselves.
func (m *Machine) dropReads(x *staged) {
	for _, id := range x.ownReads {
		m.askAgain(id)
	}
	x.ownReads, x.reads = nil, nil
}

// A read that needs the time of a staged entry goes to the core only with the final index of that entry.

// deferRead reports whether the request of a follower waits for a staged entry.
func (s *staging) deferRead(msg *peer.Message, index uint64) bool {
	x := s.at(index)
	if x != nil {
		x.reads = append(x.reads, msg.Message)
	}
	return x != nil
}

func (m *Machine) continueReads(x *staged) {
	for _, id := range x.ownReads {
		if err := m.Core.Read(id, x.Entry.Index); err != nil {
			m.askAgain(id)
		}
	}
	for _, msg := range x.reads {
		msg.Index = max(msg.Index, x.Entry.Index)
		m.Core.Receive(msg)
	}
}

// expireHeldReads is called when timeouts are checked. The applier has no timer of its own.
func (m *Machine) expireHeldReads(notExecuted string) {
	if m.staging.term != 0 && (len(m.staging.entries) > 0 || m.handed < m.Core.LastIndex()) {
		m.fx.Apply = append(m.fx.Apply, applier.ExpireHeldReads{ErrText: notExecuted})
	}
}
