package raft

// A follower can know of a commit before its leader does, if the two are a quorum. See "Commits on followers" in
// doc.go for the rules and their proof.

// mayAnnounce reports whether the leader may tell a member how much of its log is durable.
func (c *Core) mayAnnounce(id NodeID) bool {
	return c.cfg.PromiseMicros == 0 && c.settled() && c.isQuorumWith(id)
}

// announce raises the durable index that appends and heartbeats tell a member. It covers only entries that the
// member waits for, because all later reads must wait for them too.
func (c *Core) announce(id NodeID, p *progress) {
	index := min(p.notify, c.log.durable)
	if index > max(p.announced, c.log.commit) && c.mayAnnounce(id) {
		p.announced = index
		c.lead.announced = max(c.lead.announced, index)
	}
}

// commitAnnounced commits the entries that both this follower and its leader have on their disks. Only the leader
// makes entries of its term. So the two logs agree up to such an entry.
func (c *Core) commitAnnounced() {
	index := min(c.leaderDurable, c.log.durable)
	if index > c.log.commit && c.log.matches(index, c.term) && !c.replaced() {
		c.log.commitTo(index)
	}
}

// possibleCommit returns the highest index that a follower can have committed before a read began. A follower that
// has answered the round of the read had no more than it reports on its disk.
func (c *Core) possibleCommit(r *read) (index uint64) {
	if r.announced <= c.log.commit {
		return r.announced
	}
	for _, p := range c.lead.progress { // the order does not matter for a maximum
		possible := min(r.announced, p.announced)
		if p.round >= r.round {
			possible = min(possible, p.durable)
		}
		index = max(index, possible)
	}
	return index
}

// commitsSoon reports whether a member will soon commit an index by itself. It does not if its disk hangs, or if it is
// far behind.
func (c *Core) commitsSoon(id NodeID, index uint64) bool {
	p := c.lead.progress[id]
	isPrompt := len(p.window) == 0 || c.ticks-p.window[0].tick < uint64(c.ElectionTicks()/2)
	return c.mayAnnounce(id) && p.state == StateReplicate && p.next > index && isPrompt
}
