package raft

// pendingAck is the single reply to all appends of one turn. Acknowledging the highest index
// also acknowledges all lower ones.
type pendingAck struct {
	to    NodeID
	index uint64
}

// hearsLeader reports whether the leader was heard from within the shortest election timeout.
// If so, this node does not vote for another candidate, because the election would only disturb
// (thesis §4.2.3, §9.6). A leader always hears itself. A promise counts as hearing the leader.
func (c *Core) hearsLeader() bool {
	return c.role == Leader || c.leader != "" && c.elapsedTicks < c.cfg.ElectionTicks || c.promised()
}

// handleLeader processes messages of the leader of the current term. There is only one such
// leader, so a message from a second one is forged and ignored.
func (c *Core) handleLeader(m *Message) {
	if c.role == Leader || c.leader != "" && c.leader != m.From {
		return
	}
	if c.role != Follower {
		c.becomeFollower() // §5.2: a candidate returns to follower when the term has a leader
	}
	c.setLeader(m.From)
	c.elapsedTicks = 0
	c.graceTicks = c.extraTicks
	fresh := m.Round > c.seenRound
	if fresh {
		c.seenRound = m.Round
		c.promise()
	}
	switch m.Type {
	case MsgAppend:
		c.handleAppend(m, fresh)
	case MsgHeartbeat:
		c.handleHeartbeat(m)
	case MsgSnapshot:
		c.handleSnapshot(m)
	}
	c.leaderDurable = max(c.leaderDurable, m.Durable)
	c.commitAnnounced()
}

// handleAppend implements AppendEntries (Figure 2).
func (c *Core) handleAppend(m *Message, freshRound bool) {
	prev, prevTerm, entries := m.LogIndex, m.LogTerm, m.Entries
	if commit := c.log.commit; prev < commit {
		// Committed entries are equal on all nodes, and here they may be compacted already.
		// Skip them.
		entries = entries[min(uint64(len(entries)), commit-prev):]
		prev = commit
		prevTerm, _ = c.log.term(commit)
		if len(entries) > 0 && entries[0].Term < prevTerm {
			return // the sender's log lacks a committed entry: the message is forged
		}
	}
	if !c.log.matches(prev, prevTerm) {
		c.refuseAppend(m)
		return
	}
	for i := range entries {
		e := &entries[i]
		if c.log.matches(e.Index, e.Term) {
			continue
		}
		if e.Index <= c.log.last() {
			c.truncate(e.Index) // only on a conflict: an old, short append must not truncate the log
		}
		c.appendEntries(entries[i:])
		break
	}
	if c.replaced() {
		return
	}
	last := prev + uint64(len(entries))
	c.log.commitTo(min(m.Commit, last))
	c.acknowledge(m.From, last)
	if freshRound && c.writeOf(last) != 0 {
		// The acknowledgement waits for the disk. The read round need not wait.
		c.send(Message{Type: MsgHeartbeatReply, To: m.From, Round: c.seenRound})
	}
}

// Contradiction returns the index of a committed entry that the leader lacks, if its message m shows
// one; otherwise 0. Raft excludes this (§5.4.3) unless a voter has lost entries or votes unnoticed.
func (c *Core) Contradiction(m *Message) uint64 {
	index := max(c.replacedByAppend(m), c.missedByRead(m))
	if index == 0 {
		return 0
	}
	if sender, _ := c.Member(m.From); sender.Incarnation != m.Incarnation || !m.check() {
		return 0
	}
	return index
}

// missedByRead finds an entry that was committed before a read began, and is above its read index.
// After a lost vote, one term can have two leaders. Then the terms of the entries show no difference.
func (c *Core) missedByRead(m *Message) uint64 {
	if m.Type != MsgReadIndexReply || m.Reject || m.Nonce != c.nonce {
		return 0
	}
	for _, r := range c.forwarded {
		if r.id == m.ID && r.commit > m.Index {
			return r.commit
		}
	}
	return 0
}

// replacedByAppend finds a committed entry that has another term in an append.
func (c *Core) replacedByAppend(m *Message) uint64 {
	// A crash can leave a received snapshot without the term of its sender. Then an old leader may seem
	// to be the current one. So the commit index must come from the log.
	if m.Type != MsgAppend || m.Term < c.term || m.LogIndex > c.log.commit || c.log.commit == c.log.base() {
		return 0
	}
	index, term := m.LogIndex, m.LogTerm
	if n := min(uint64(len(m.Entries)), c.log.commit-index); n > 0 {
		index, term = index+n, m.Entries[n-1].Term
	}
	if own, known := c.log.term(index); !known || own == term {
		return 0
	}
	return index
}

func (c *Core) truncate(index uint64) {
	c.log.truncate(index)
	c.configs = c.configs.truncate(index)
}

func (c *Core) acknowledge(to NodeID, index uint64) {
	if c.ack == nil {
		c.ack = &pendingAck{to: to}
	}
	c.ack.index = max(c.ack.index, index)
}

// flushAck sends the collected acknowledgement as soon as its entries are durable.
func (c *Core) flushAck() {
	if a := c.ack; a != nil {
		c.ack = nil
		c.sendAfter(Message{Type: MsgAppendReply, To: a.to, Index: a.index, Round: c.seenRound}, c.writeOf(a.index))
	}
}

// refuseAppend reports that the log lacks the entry before the new ones. The reply names the
// last entry at which the two logs may still agree (§5.3, last part).
func (c *Core) refuseAppend(m *Message) {
	c.flushAck()
	hint, hintTerm := c.log.lastNotAfter(m.LogIndex, m.LogTerm)
	c.send(Message{
		Type: MsgAppendReply, To: m.From, Reject: true,
		Index: m.LogIndex, LogIndex: hint, LogTerm: hintTerm, Round: c.seenRound,
	})
}

// handleHeartbeat learns the commit index, which this node has acknowledged before. The check
// protects a node that has lost its disk: its log may lack that entry or have another one.
func (c *Core) handleHeartbeat(m *Message) {
	if c.log.matches(m.Commit, m.LogTerm) {
		c.log.commitTo(m.Commit)
	}
	c.send(Message{Type: MsgHeartbeatReply, To: m.From, Round: c.seenRound})
}

// handleSnapshot installs a snapshot (Figure 13). Its file is durable already.
//
// If the log contains the snapshot's last entry, the log stays as it is (§7), and only the
// commit index moves. Replacing the log would write the entries after the snapshot a second
// time. A crash during that write would lose entries that this node has acknowledged.
func (c *Core) handleSnapshot(m *Message) {
	snap := *m.Snapshot
	switch {
	case c.log.matches(snap.Index, snap.Term):
		c.log.commitTo(snap.Index)
	case snap.Index > c.log.commit:
		c.restore(snap)
	}
	if !c.replaced() {
		c.acknowledge(m.From, c.log.commit)
	}
}

// restore replaces the log and the state by a snapshot.
func (c *Core) restore(snap SnapshotMeta) {
	snap.Config = snap.Config.clone()
	c.log.restart(snap.Index, snap.Term)
	c.configs = configHistory{{index: snap.Index, config: snap.Config}}
	c.snapshot, c.lacksState = &snap, false
}
