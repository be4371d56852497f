package raft

import "slices"

// read is a read that waits at the leader. from is the follower that forwarded it; "": a local
// one.
type read struct {
	id    uint64
	nonce uint64 // of the process that asked
	from  NodeID
	index uint64
	round uint64 // the read round that confirms it
	// announced is the highest index that followers could commit by themselves when the read arrived.
	announced uint64
}

// readQueue confirms reads (§8). Every append and heartbeat carries the number of the newest
// round, and followers repeat it in their replies. When a majority has repeated a number, no
// other leader was elected before that round began.
//
// Invariant: round numbers only grow within a term, so an old reply never confirms a newer
// read.
type readQueue struct {
	round   uint64 // number of the newest round
	ticked  bool   // a tick has passed since the newest round began
	open    []read // wait for the next round
	asked   []read // wait for the confirmation of their round, oldest first
	waiting []read // confirmed reads of followers, answered when index is committed
}

// maxWaitingReads limits readQueue.waiting. While nothing is committed, followers give their reads
// up and send new ones without end.
const maxWaitingReads = 4096

// await keeps a confirmed read of a follower. It may drop the oldest one, as if the network had lost
// it.
func (q *readQueue) await(r read) {
	if len(q.waiting) == maxWaitingReads {
		q.waiting = q.waiting[1:]
	}
	q.waiting = append(q.waiting, r)
}

// forwardedRead is a read that this follower has sent to the leader.
type forwardedRead struct {
	id     uint64
	tick   uint64
	commit uint64 // at that time; see Contradiction
	index  uint64 // the leader's answer, which was not committed then; 0: none
}

// Read asks for the index at which a linearizable read may be served, which is at least
// minIndex. The answer is in Output.Reads or Output.FailedReads of a later Flush. The caller
// chooses id and must not use it twice.
func (c *Core) Read(id, minIndex uint64) error {
	switch {
	case c.HasLease():
		c.reads = append(c.reads, ReadState{ID: id, Index: c.readIndex(minIndex)})
		return nil
	case c.role == Leader:
		r := read{id: id, index: c.readIndex(minIndex), announced: c.lead.announced}
		c.lead.reads.open = append(c.lead.reads.open, r)
		return nil
	case c.leader == "":
		return ErrNoLeader
	}
	c.forwarded = append(c.forwarded, forwardedRead{id: id, tick: c.ticks, commit: c.log.commit})
	c.send(Message{Type: MsgReadIndex, To: c.leader, ID: id, Index: minIndex, Nonce: c.nonce})
	return nil
}

// readIndex returns the lowest index at which a read that begins now may be served. A new
// leader does not know which entries of earlier terms are committed, but they are all before
// its no-op (§8).
func (c *Core) readIndex(minIndex uint64) uint64 {
	return max(c.log.commit, c.lead.noOp, minIndex)
}

// SetFar tells the core whether a round trip to a majority takes long. Read rounds then overlap.
func (c *Core) SetFar(isFar bool) { c.isFar = isFar }

// maxOverlappingReads limits the rounds that are in progress while followers do not answer.
const maxOverlappingReads = 256

// startRound begins a round for the open reads or for the lease. While a round is in progress, the next one for reads
// begins only after a tick, which saves messages. But if the followers are far away, a read must not wait for that.
func (c *Core) startRound() {
	q := &c.lead.reads
	mayBegin := len(q.asked) == 0 || q.ticked || c.isFar && len(q.asked) < maxOverlappingReads
	if (len(q.open) == 0 || !mayBegin) && !c.leaseNeedsRound() {
		return
	}
	q.round = c.nextRound()
	q.ticked = false
	for _, r := range q.open {
		r.round = q.round
		q.asked = append(q.asked, r)
	}
	q.open = q.open[:0]
	c.confirmReads()
}

// confirmReads answers the reads whose round a quorum has confirmed.
func (c *Core) confirmReads() {
	q := &c.lead.reads
	if len(q.asked) == 0 {
		return
	}
	echoed := c.config().quorumValue(func(id NodeID) uint64 {
		if id == c.cfg.ID {
			return q.round
		}
		return c.lead.progress[id].round
	})
	n := 0
	for ; n < len(q.asked) && q.asked[n].round <= echoed; n++ {
		r := q.asked[n]
		possible := c.possibleCommit(&r)
		if possible > c.log.commit {
			break
		}
		r.index = max(r.index, possible)
		if r.from == "" {
			c.reads = append(c.reads, ReadState{ID: r.id, Index: r.index})
		} else {
			q.await(r)
		}
	}
	if n == 0 {
		return
	}
	q.asked = slices.Delete(q.asked, 0, n)
	c.answerForwarded()
}

// answerForwarded answers reads of followers that are confirmed and whose index is committed.
// It also sends those followers the commit index.
func (c *Core) answerForwarded() {
	q := &c.lead.reads
	q.waiting = slices.DeleteFunc(q.waiting, func(r read) bool {
		if r.index > c.log.commit {
			return false
		}
		c.answerRead(&r)
		return true
	})
}

func (c *Core) answerRead(r *read) {
	c.send(Message{Type: MsgReadIndexReply, To: r.from, ID: r.id, Index: r.index, Nonce: r.nonce, Commit: c.log.commit})
	if p := c.lead.progress[r.from]; p != nil && p.commitSent < r.index { // nil: the member has left
		p.notify = max(p.notify, r.index)
	}
}

func (c *Core) handleReadIndex(m *Message) {
	if c.role != Leader || m.Index > c.log.last() {
		c.refuseRead(m.From, m.ID, m.Nonce)
		return
	}
	q := &c.lead.reads
	r := read{id: m.ID, nonce: m.Nonce, from: m.From, index: c.readIndex(m.Index), announced: c.lead.announced}
	switch index := max(r.index, r.announced); {
	case !c.isQuorumWith(m.From) && !c.HasLease():
		q.open = append(q.open, r)
	case index > c.log.commit && c.commitsSoon(m.From, index):
		r.index = index
		c.answerRead(&r)
	case r.announced > c.log.commit: // the round shows whether a follower has used the announcement
		q.open = append(q.open, r)
	default:
		q.await(r)
		c.answerForwarded()
	}
}

// isQuorumWith reports whether this leader and one other member are a quorum. Then a read of that
// member needs no round. Its request was sent after the read began, and has the term of this leader.
// So the request proves as much as a reply to a round. A late or repeated request does too, because
// the answer counts only for the read that it names.
func (c *Core) isQuorumWith(other NodeID) bool {
	return c.config().quorumValue(func(id NodeID) uint64 { return uint64(count(id == c.cfg.ID || id == other)) }) == 1
}

func (c *Core) handleReadIndexReply(m *Message) {
	i := slices.IndexFunc(c.forwarded, func(a forwardedRead) bool { return a.id == m.ID })
	if i < 0 || m.Nonce != c.nonce || m.From != c.leader {
		return
	}
	if m.Commit < m.Index {
		c.forwarded[i].index = m.Index
		return
	}
	c.forwarded = slices.Delete(c.forwarded, i, i+1)
	if m.Reject {
		c.failed = append(c.failed, m.ID)
		return
	}
	c.reads = append(c.reads, ReadState{ID: m.ID, Index: m.Index})
}

// releaseForwarded answers the reads whose index this follower has committed meanwhile. They have waited here and not
// in the runtime, because they must fail if the log never reaches their index.
func (c *Core) releaseForwarded() {
	c.forwarded = slices.DeleteFunc(c.forwarded, func(r forwardedRead) bool {
		if r.index == 0 || r.index > c.log.commit {
			return false
		}
		c.reads = append(c.reads, ReadState{ID: r.id, Index: r.index})
		return true
	})
}

// expireForwarded fails the reads whose request or reply was lost.
func (c *Core) expireForwarded() {
	for len(c.forwarded) > 0 && c.ticks-c.forwarded[0].tick >= uint64(c.ElectionTicks()) {
		c.failed = append(c.failed, c.forwarded[0].id)
		c.forwarded = c.forwarded[1:]
	}
}

// failReads fails all reads of this node and, on a leader, also refuses those of followers. It
// is no longer known whether the leader still leads.
func (c *Core) failReads() {
	for _, a := range c.forwarded {
		c.failed = append(c.failed, a.id)
	}
	c.forwarded = nil
	if c.lead == nil {
		return
	}
	q := &c.lead.reads
	for _, r := range slices.Concat(q.waiting, q.asked, q.open) {
		if r.from == "" {
			c.failed = append(c.failed, r.id)
		} else {
			c.refuseRead(r.from, r.id, r.nonce)
		}
	}
	*q = readQueue{round: q.round}
}

func (c *Core) refuseRead(to NodeID, id, nonce uint64) {
	c.send(Message{Type: MsgReadIndexReply, To: to, ID: id, Nonce: nonce, Reject: true})
}
