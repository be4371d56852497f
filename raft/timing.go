package raft

// SetExtraTicks lengthens the times for which this node waits for a leader, for votes and for
// followers. The runtime calls it when machines or messages are late. Safety does not depend on it.
//
// A node does not wait longer if it knows that waiting is useless: the connection to the leader has
// broken, or a voter has refused its vote.
func (c *Core) SetExtraTicks(ticks int) {
	c.extraTicks, c.graceTicks = ticks, min(c.graceTicks, ticks)
}

// ElectionTicks returns the shortest election timeout, including the extra ticks.
func (c *Core) ElectionTicks() int { return c.cfg.ElectionTicks + c.extraTicks }

// ConfiguredElectionTicks returns the shortest election timeout without extra ticks.
func (c *Core) ConfiguredElectionTicks() int { return c.cfg.ElectionTicks }

// OverdueTicks returns how late the replies of a majority are that this node waits for. It is 0 on
// a follower.
func (c *Core) OverdueTicks() int {
	switch c.role {
	case Candidate:
		if c.config().HasQuorum(func(m Member) bool { _, replied := c.votes[m.ID]; return replied }) {
			return 0 // the votes are split, and only a minority is late
		}
		return c.elapsedTicks
	case Leader:
		heard := c.config().quorumValue(func(id NodeID) uint64 {
			if id == c.cfg.ID {
				return c.ticks
			}
			return c.lead.progress[id].heardTick
		})
		return max(0, int(c.ticks-heard)-c.cfg.HeartbeatTicks)
	}
	return 0
}

// tickElectionTimer uses up the extra ticks before the election timeout begins to run.
func (c *Core) tickElectionTimer() {
	if c.graceTicks > 0 {
		c.graceTicks--
	} else {
		c.elapsedTicks++
	}
}
