package raft

import "slices"

// electionTimeout runs when no leader was heard from, or when an election had no result.
func (c *Core) electionTimeout() {
	c.becomeFollower() // counts a lost election and chooses a new timeout (§5.2)
	c.elapsedTicks = 0
	c.setLeader("")
	switch {
	case c.mayCampaign():
		c.preCampaign()
	case !c.excluded():
		// This node cannot win, but the replies may tell it that it was removed.
		c.requestVotes(Message{Type: MsgPreVote, Term: c.term + 1})
	}
}

// mayCampaign reports whether this node may start an election. It looks at all configurations
// from the committed one on: a voter that leaves may be needed as leader until its removal is
// committed, because it may be the only one that has the entry (thesis §4.2.2).
func (c *Core) mayCampaign() bool {
	if c.lacksState {
		return false
	}
	return !c.excluded() && slices.ContainsFunc(c.configs.from(c.log.commit), func(p placedConfig) bool {
		me, _ := p.config.member(c.cfg.ID)
		return me.votes()
	})
}

// preCampaign asks the voters whether they would vote for this node, without changing the term
// (thesis §9.6).
func (c *Core) preCampaign() {
	c.role = PreCandidate
	c.votes = map[NodeID]bool{c.cfg.ID: true}
	c.requestVotes(Message{Type: MsgPreVote, Term: c.term + 1})
	c.decideElection()
}

// campaign starts an election (§5.2). The requests are sent, and the node's own vote counts,
// only after term and vote are durable. A node that forgot them in a crash could be elected
// twice in one term.
func (c *Core) campaign(force bool) {
	c.setTerm(c.term+1, c.cfg.ID)
	c.role = Candidate
	c.graceTicks = c.extraTicks
	c.votes = map[NodeID]bool{}
	c.elapsedTicks = 0
	c.redrawTimeout()
	c.requestVotes(Message{Type: MsgVote, Term: c.term, Force: force})
}

// requestVotes sends m to all voters. The nonce identifies this process. A vote that was granted
// to an earlier process does not count, because that process may have used another disk.
//
// A pre-vote also goes to members that do not vote. If this node was removed without noticing,
// any member can tell it so, and perhaps none of the voters that it knows still exists.
func (c *Core) requestVotes(m Message) {
	m.LogIndex, m.LogTerm = c.log.last(), c.log.lastTerm()
	m.Nonce = c.nonce
	for _, member := range c.config().Members {
		if member.ID != c.cfg.ID && (member.votes() || m.Type == MsgPreVote) {
			m.To = member.ID
			c.send(m)
		}
	}
}

// countOwnVote counts this node's own vote if it is durable.
func (c *Core) countOwnVote() {
	if c.hardSeq <= c.persistedSeq {
		c.votes[c.cfg.ID] = true
		c.decideElection()
	}
}

func (c *Core) decideElection() {
	switch c.config().election(c.votes) {
	case won:
		if c.role == PreCandidate {
			c.campaign(false)
		} else if c.votes[c.cfg.ID] {
			c.becomeLeader()
		}
	case lost:
		c.becomeFollower()
	}
}

// upToDate reports whether the candidate's log is at least as up-to-date as ours (§5.4.1): the
// later last term wins, then the longer log.
func (c *Core) upToDate(m *Message) bool {
	last := c.log.lastTerm()
	return m.LogTerm > last || m.LogTerm == last && m.LogIndex >= c.log.last()
}

// handlePreVote says how this node would vote. It changes neither term nor vote. A refusal carries our term,
// so that a candidate with an old term learns the new one and can win later.
func (c *Core) handlePreVote(m *Message) {
	if m.From == c.leader && m.Term > c.term { // it has stepped down, so the wait for it is useless
		c.setLeader("")
	}
	if m.Term > c.term && !c.hearsLeader() && c.upToDate(m) {
		c.send(Message{Type: MsgPreVoteReply, To: m.From, Term: m.Term, Nonce: m.Nonce})
		return
	}
	c.send(Message{Type: MsgPreVoteReply, To: m.From, Nonce: m.Nonce, Reject: true})
}

func (c *Core) handlePreVoteReply(m *Message) {
	if c.role != PreCandidate || m.Nonce != c.nonce || !m.Reject && m.Term != c.term+1 {
		return
	}
	c.votes[m.From] = !m.Reject
	c.decideElection()
}

// handleVote implements RequestVote (Figure 2). Only a granted vote restarts the election
// timeout. A forced vote breaks no promise, because the leader has given up its lease.
func (c *Core) handleVote(m *Message) {
	free := c.vote == m.From || c.vote == "" && c.leader == ""
	if !free || !c.upToDate(m) || c.promised() && !m.Force {
		c.send(Message{Type: MsgVoteReply, To: m.From, Nonce: m.Nonce, Reject: true})
		return
	}
	if c.role != Follower {
		c.becomeFollower()
	}
	c.graceTicks = c.extraTicks
	c.setVote(m.From)
	c.elapsedTicks = 0
	c.send(Message{Type: MsgVoteReply, To: m.From, Nonce: m.Nonce})
}

func (c *Core) handleVoteReply(m *Message) {
	if c.role != Candidate || m.Nonce != c.nonce {
		return
	}
	if m.Reject {
		c.graceTicks = 0 // the votes may be split
	}
	c.votes[m.From] = !m.Reject
	c.decideElection()
}
