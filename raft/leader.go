package raft

import "cmp"

// leadership is the state that only a leader has. It ends with the term.
type leadership struct {
	progress map[NodeID]*progress // every other member
	noOp     uint64               // index of this term's first entry

	beatTicks int  // since the last heartbeat
	beatDue   bool // send heartbeats at the next Flush

	reads     readQueue
	announced uint64 // highest progress.announced

	transferee    NodeID // who gets the leadership; "": none
	transferTicks int
	timeoutSent   bool
	handedOver    bool   // a MsgTimeoutNow of this term may still arrive, so there is no lease
	stallTick     uint64 // no transfer because of the disk before this tick
	transferTried bool   // a leaving leader has tried to transfer leadership

	snapshotTo []NodeID
}

// becomeLeader begins the leadership with a no-op, which also commits the entries of earlier
// terms (§5.2, §5.4.2, §8).
func (c *Core) becomeLeader() {
	if c.role != Candidate || c.hardSeq > c.persistedSeq {
		c.broken("cannot become leader")
	}
	c.elections.Won++
	c.role = Leader
	c.votes = nil
	c.elapsedTicks = 0
	c.setLeader(c.cfg.ID)
	c.lead = &leadership{}
	c.trackMembers()
	c.lead.noOp = c.appendOwn(EntryNoOp, nil)
	c.recordIncarnations()
	c.advanceCommit()
}

// TermStart returns the index of the first entry of this leader's term, or 0 if the node does not lead.
func (c *Core) TermStart() uint64 {
	if c.role != Leader {
		return 0
	}
	return c.lead.noOp
}

// trackMembers makes lead.progress match the members of the configuration in force.
func (c *Core) trackMembers() {
	known := c.lead.progress
	c.lead.progress = map[NodeID]*progress{}
	for _, m := range c.config().Members {
		switch p := known[m.ID]; {
		case m.ID == c.cfg.ID:
		case p != nil:
			c.lead.progress[m.ID] = p
		default:
			c.lead.progress[m.ID] = newProgress(c.log.last()+1, c.ticks)
		}
	}
}

// LastIndex returns the index of the newest entry.
func (c *Core) LastIndex() uint64 { return c.log.last() }

// Propose appends a command and returns its index (leader only). The core owns data from then
// on. The next Flush sends and writes the entry.
func (c *Core) Propose(data []byte) (uint64, error) {
	switch {
	case c.role != Leader:
		return 0, ErrNotLeader
	case c.lead.transferee != "" || c.losesVote():
		return 0, ErrTransferring
	case c.log.uncommitted > 0 && c.log.uncommitted+len(data)+entryOverheadBytes > c.cfg.MaxUncommittedBytes:
		return 0, ErrBusy
	}
	return c.appendOwn(EntryCommand, data), nil
}

// NotifyCommit asks the leader to send the commit index to a member as soon as all present
// entries are committed. Otherwise the member learns it with the next append or heartbeat.
func (c *Core) NotifyCommit(to NodeID) {
	if c.role == Leader {
		if p := c.lead.progress[to]; p != nil {
			p.notify = c.log.last()
		}
	}
}

// SetEager records on the leader whether a member waits for entries that other members propose. An
// eager member gets each new commit index at once. This costs a heartbeat if no append follows.
func (c *Core) SetEager(id NodeID, eager bool) {
	if c.role == Leader && c.lead.progress[id] != nil {
		c.lead.progress[id].eager = eager
	}
}

// SetWindow lowers Config.MaxInflightBytes on the leader for a member with little memory; 0 = no lower limit.
func (c *Core) SetWindow(id NodeID, maxBytes int) {
	if c.role == Leader && c.lead.progress[id] != nil {
		c.lead.progress[id].maxWindowBytes = maxBytes
	}
}

// SnapshotSent reports the end of a snapshot transfer that SnapshotTo requested. ok: the member
// has installed the snapshot.
func (c *Core) SnapshotSent(to NodeID, ok bool) {
	if c.role != Leader {
		return
	}
	p := c.lead.progress[to]
	if p == nil || p.state != StateSnapshot {
		return
	}
	next := p.match + 1
	if ok {
		next = c.log.base() + 1
	}
	p.probe(next)
	p.waitForContact(c.ticks) // its acknowledgement may arrive after this report
}

func (c *Core) tickLeader() {
	ld := c.lead
	ld.reads.ticked = true
	if !c.quorumActive() {
		c.becomeFollower() // thesis §6.2: a leader without a majority steps down
		return
	}
	ld.beatTicks++
	if ld.beatTicks >= c.cfg.HeartbeatTicks {
		ld.beatTicks = 0
		ld.beatDue = true
	}
	c.tickTransfer()
}

func (c *Core) quorumActive() bool {
	return c.config().HasQuorum(func(m Member) bool {
		return m.ID == c.cfg.ID || c.lead.progress[m.ID].active(c.ticks, c.ElectionTicks())
	})
}

// handleFollower processes replies of followers.
func (c *Core) handleFollower(m *Message) {
	if c.role != Leader {
		return
	}
	p := c.lead.progress[m.From]
	if m.Round > c.lead.reads.round {
		return
	}
	p.heard(c.ticks, m)
	c.heardPromise(p, m)
	p.lowDisk = m.LowDisk
	switch {
	case m.Type == MsgHeartbeatReply:
		p.heartbeat(c.ticks, c.cfg.HeartbeatTicks)
	case m.Reject:
		hint, _ := c.log.lastNotAfter(m.LogIndex, m.LogTerm)
		p.refused(m.Index, hint+1)
	case m.Index <= c.log.last():
		p.acked(m.Index, c.log.base())
		c.advanceCommit()
		c.continueTransfer(m.From)
	}
	c.confirmReads()
}

// advanceCommit commits what a majority of the voters has on disk. Invariant: only an entry of
// the current term is committed by counting replicas; earlier entries are committed with it
// (§5.4.2).
func (c *Core) advanceCommit() {
	index := c.config().quorumValue(func(id NodeID) uint64 {
		if id == c.cfg.ID {
			return c.log.durable
		}
		return c.lead.progress[id].match
	})
	if index > c.log.commit && c.log.matches(index, c.term) {
		c.log.commitTo(index)
		c.answerForwarded()
	}
}

// flushLeader sends the members everything that the turn has produced for them.
func (c *Core) flushLeader() {
	ld := c.lead
	c.continueChange()
	done := c.mustStepDown()
	ld.beatDue = ld.beatDue || done
	c.startRound()
	for _, m := range c.config().Members {
		p := ld.progress[m.ID]
		if p == nil {
			continue
		}
		c.announce(m.ID, p)
		if ld.beatDue {
			c.sendHeartbeat(m.ID, p)
		}
		c.replicate(m.ID, p)
		if p.roundSent < ld.reads.round && m.votes() || p.announcedSent < p.announced {
			c.sendHeartbeat(m.ID, p)
		}
		c.sendNotifiedCommit(m.ID, p)
		if p.eager && max(p.commitSent, c.log.base()) < min(p.match, c.log.commit) {
			c.sendHeartbeat(m.ID, p)
		}
	}
	ld.beatDue = false
	if done {
		c.becomeFollower()
	}
}

// maxProbeBytes limits the entry in a probe. A probe is repeated with each heartbeat until the member
// answers, and a large entry takes longer than that.
const maxProbeBytes = 1 << 20

// replicate sends a member the entries that it lacks, as far as its window allows.
func (c *Core) replicate(id NodeID, p *progress) {
	if p.state == StateSnapshot || p.state == StateProbe && (p.probing || p.match == c.log.last()) {
		return
	}
	if p.next-1 < c.log.base() {
		if p.active(c.ticks, c.ElectionTicks()) {
			p.beginSnapshot()
			c.lead.snapshotTo = append(c.lead.snapshotTo, id)
		}
		return
	}
	if p.state == StateProbe {
		var entries []Entry // never fetched from disk: the member may need other entries
		if p.next > c.log.evicted {
			entries, _ = chunk(c.log.between(p.next-1, c.log.last()), c.cfg.MaxAppendBytes)
		}
		if len(entries) == 1 && len(entries[0].Data) > maxProbeBytes {
			entries = nil
		}
		c.sendAppend(id, p, entries)
		p.waitForContact(c.ticks)
		return
	}
	limitBytes := min(cmp.Or(p.maxWindowBytes, c.cfg.MaxInflightBytes), c.cfg.MaxInflightBytes)
	for p.next <= c.log.last() {
		maxBytes := min(c.cfg.MaxAppendBytes, limitBytes-p.windowBytes)
		entries, bytes := chunk(c.entriesAfter(p.next-1, id, &p.fetchBuffer), maxBytes)
		if len(entries) == 0 || !p.fits(bytes, limitBytes) {
			break // the entries are being fetched, or the window is full
		}
		c.sendAppend(id, p, entries)
		p.sent(entries[len(entries)-1].Index, bytes, c.ticks)
		p.verify = false
	}
	if p.verify {
		c.sendAppend(id, p, nil)
		p.verify = false
	}
}

func (c *Core) sendAppend(id NodeID, p *progress, entries []Entry) {
	prev := p.next - 1
	prevTerm, ok := c.log.term(prev)
	if !ok {
		c.broken("append to %s behind %d, which the log does not have", id, prev)
	}
	p.commitSent = max(p.commitSent, min(c.log.commit, prev+uint64(len(entries))))
	p.roundSent, p.announcedSent = c.lead.reads.round, p.announced
	c.send(Message{
		Type: MsgAppend, To: id, LogIndex: prev, LogTerm: prevTerm, Entries: entries,
		Commit: c.log.commit, Round: p.roundSent, Durable: p.announced,
	})
}

// sendHeartbeat sends the commit index, but not more than the member has acknowledged. With
// LogTerm the member can check that it has that entry.
func (c *Core) sendHeartbeat(id NodeID, p *progress) {
	commit := min(p.match, c.log.commit)
	term, ok := c.log.term(commit)
	if !ok {
		commit = 0
	}
	p.commitSent = max(p.commitSent, commit)
	p.roundSent, p.announcedSent = c.lead.reads.round, p.announced
	c.send(Message{Type: MsgHeartbeat, To: id, Commit: commit, LogTerm: term, Round: p.roundSent, Durable: p.announced})
}

// sendNotifiedCommit sends the commit index that NotifyCommit or a forwarded read asked for.
func (c *Core) sendNotifiedCommit(id NodeID, p *progress) {
	switch {
	case p.notify == 0 || c.log.commit < p.notify:
		return
	case max(p.commitSent, p.announced) >= p.notify:
	case p.match >= p.notify:
		c.sendHeartbeat(id, p)
	case p.state == StateReplicate && p.next > p.notify && p.next > c.log.base():
		c.sendAppend(id, p, nil) // follows the appends that are not acknowledged yet
	default:
		return
	}
	p.notify = 0
}
