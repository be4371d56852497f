package raft

import "math"

// maxNumber is the largest term or index that is accepted. Real ones never get near it, and
// sums of accepted numbers cannot overflow.
const maxNumber = math.MaxUint64 / 4

func (m *Message) fromLeader() bool {
	return m.Type == MsgAppend || m.Type == MsgHeartbeat || m.Type == MsgSnapshot
}

// check reports whether a correct node could have sent m. Messages are untrusted input. A
// message that passes cannot damage the log.
func (m *Message) check() bool {
	if m.From == "" || m.Incarnation == 0 || m.LogTerm > m.Term || m.Term > maxNumber || m.LogIndex > maxNumber {
		return false
	}
	if m.Term == 0 && m.Type != MsgPreVoteReply {
		return false
	}
	switch m.Type {
	case MsgAppend:
		return m.checkEntries()
	case MsgPreVote, MsgVote:
		return (m.LogIndex == 0) == (m.LogTerm == 0)
	case MsgSnapshot:
		s := m.Snapshot
		return s != nil && s.Index > 0 && s.Index <= maxNumber && s.Term > 0 && s.Term <= m.Term &&
			len(s.Config.Members) > 0 && s.Config.check() == nil
	case MsgPreVoteReply, MsgVoteReply, MsgAppendReply, MsgHeartbeat, MsgHeartbeatReply,
		MsgTimeoutNow, MsgReadIndex, MsgReadIndexReply, MsgRemoved:
		return true
	}
	return false
}

// checkEntries reports whether the entries follow LogIndex without a gap and their terms never
// decrease and never exceed the sender's term.
func (m *Message) checkEntries() bool {
	if (m.LogIndex == 0) != (m.LogTerm == 0) {
		return false
	}
	index, term := m.LogIndex, max(m.LogTerm, 1)
	for i := range m.Entries {
		e := &m.Entries[i]
		index++
		if e.Index != index || e.Term < term || e.Term > m.Term {
			return false
		}
		term = e.Term
		switch e.Type {
		case EntryCommand, EntryNoOp:
		case EntryConfig:
			if config, err := DecodeConfiguration(e.Data); err != nil || len(config.Members) == 0 {
				return false
			}
		default:
			return false
		}
	}
	return true
}

// Receive processes a message from another node. It ignores messages that are malformed, come
// from a node that is not admitted, or belong to an old term.
func (c *Core) Receive(m Message) {
	if m.From == c.cfg.ID || m.To != "" && m.To != c.cfg.ID || !m.check() || c.excluded() || !c.admitSender(&m) {
		return
	}
	if m.Type == MsgRemoved {
		c.handleRemoved() // in any term: removed ids are never used again
		return
	}
	if c.lacksState && !c.admitWithoutState(&m) {
		return
	}
	if m.Term > c.term && !c.adoptTerm(&m) {
		return
	}
	if m.Term < c.term {
		c.receiveOld(&m)
		return
	}
	switch m.Type {
	case MsgPreVote:
		c.handlePreVote(&m)
	case MsgPreVoteReply:
		c.handlePreVoteReply(&m)
	case MsgVote:
		c.handleVote(&m)
	case MsgVoteReply:
		c.handleVoteReply(&m)
	case MsgAppend, MsgHeartbeat, MsgSnapshot:
		c.handleLeader(&m)
	case MsgAppendReply, MsgHeartbeatReply:
		c.handleFollower(&m)
	case MsgTimeoutNow:
		c.handleTimeoutNow(&m)
	case MsgReadIndex:
		c.handleReadIndex(&m)
	case MsgReadIndexReply:
		c.handleReadIndexReply(&m)
	}
}

// ProposesTerm reports whether Term is one that nobody has begun yet (thesis §9.6).
func (m *Message) ProposesTerm() bool {
	return m.Type == MsgPreVote || m.Type == MsgPreVoteReply && !m.Reject
}

// adoptTerm moves to the later term of m (§5.1). It returns false if m must be ignored instead.
func (c *Core) adoptTerm(m *Message) bool {
	switch {
	case m.ProposesTerm():
		return true
	case m.Type == MsgVote && !m.Force && c.hearsLeader():
		return false // thesis §4.2.3
	}
	c.setTerm(m.Term, "")
	c.becomeFollower()
	return true
}

// receiveOld answers a sender with an old term, so that it learns the current one and steps
// down (§5.1). Old replies need no answer.
func (c *Core) receiveOld(m *Message) {
	switch m.Type {
	case MsgPreVote:
		c.send(Message{Type: MsgPreVoteReply, To: m.From, Nonce: m.Nonce, Reject: true})
	case MsgVote:
		c.send(Message{Type: MsgVoteReply, To: m.From, Nonce: m.Nonce, Reject: true})
	case MsgAppend, MsgSnapshot:
		c.send(Message{Type: MsgAppendReply, To: m.From, Index: m.LogIndex, Reject: true})
	case MsgHeartbeat:
		c.send(Message{Type: MsgHeartbeatReply, To: m.From, Reject: true})
	}
}
