package raft

// LoseState reports that the state machine of this follower is gone. Until a snapshot beyond the end of its log comes,
// it takes no entries, returns none as committed, and starts no election. It still votes, because it has its log.
func (c *Core) LoseState() { c.lacksState = true }

// SkipCommitted lets such a follower count all committed entries as applied, so that Compact may remove them. It
// returns the place of the last one.
func (c *Core) SkipCommitted() SnapshotMeta {
	l := &c.log
	if !c.lacksState {
		c.broken("entries are skipped, although there is a state")
	}
	l.delivered, l.applied = l.commit, l.commit
	term, _ := l.term(l.commit)
	return SnapshotMeta{Index: l.commit, Term: term, Config: c.configs.at(l.commit)}
}

// admitWithoutState reports whether such a follower handles a message as usual.
func (c *Core) admitWithoutState(m *Message) bool {
	switch {
	case m.Type == MsgAppend:
		return len(m.Entries) == 0 // treat it as lost
	case m.Type != MsgSnapshot:
		return true
	case m.Snapshot.Index <= c.log.last():
		return false
	case m.Term < c.term: // it is committed, whoever leads now, and the disk has no room for another one
		c.restore(*m.Snapshot)
	}
	return true
}

// LearnCommitted tells a leader that a leader of its term or of an earlier one has committed an index. So it has that
// entry too (§5.4), and may apply it without a majority.
func (c *Core) LearnCommitted(index uint64) {
	if c.role == Leader && index <= c.log.last() {
		c.log.commitTo(index)
	}
}
