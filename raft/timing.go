package raft

// ElectionTicks returns the shortest election timeout.
func (c *Core) ElectionTicks() int { return c.cfg.ElectionTicks }
