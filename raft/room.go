package raft

import "errors"

// ErrNoRoom: fewer than a majority of the voters have enough free disk space.
var ErrNoRoom = errors.New("raft: too few voters have free disk space")

// SetLowDisk records whether this node has too little free disk space. Its messages report this
// to the other nodes.
func (c *Core) SetLowDisk(low bool) { c.lowDisk = low }

// Room reports whether this leader may append entries that take disk space. ErrTransferring
// means: not now, because a voter with more free space is about to lead. Propose does not check
// this, because some entries are needed even on a full disk.
func (c *Core) Room() error {
	switch {
	case c.role != Leader:
		return ErrNotLeader
	case !c.majorityHasRoom():
		return ErrNoRoom
	case !c.lowDisk:
		return nil
	case c.lead.transferee != "" || c.voterWithRoom() != "":
		return ErrTransferring
	case c.log.commit < c.lead.noOp:
		return ErrTransferring // the voters have not reported their disk space yet
	}
	return ErrNoRoom
}

// majorityHasRoom reports whether a quorum has free disk space. Voters that have not reported
// count as having it.
func (c *Core) majorityHasRoom() bool {
	return c.config().HasQuorum(func(m Member) bool {
		if m.ID == c.cfg.ID {
			return !c.lowDisk
		}
		return !c.lead.progress[m.ID].lowDisk
	})
}

// voterWithRoom returns the voter to which a leader with a low disk transfers leadership; "":
// none. That voter has acknowledged the no-op, so it has reported its disk space in this term.
func (c *Core) voterWithRoom() NodeID {
	to := c.bestTransferee(c.lead.noOp)
	if to == "" || c.lead.progress[to].lowDisk {
		return ""
	}
	return to
}

// transferIfDiskLow transfers leadership to a voter with free disk space, so that writes can
// continue. If that fails, it waits before the next attempt. During this pause the leader
// accepts entries that are needed on a full disk.
func (c *Core) transferIfDiskLow() {
	if !c.lowDisk || c.lead.transferee != "" || c.ticks < c.lead.stallTick || !c.majorityHasRoom() {
		return
	}
	if to := c.voterWithRoom(); to != "" {
		c.transferForDisk(to, 2*c.cfg.ElectionTicks)
	}
}

// AbandonUncommitted is for a leader whose last entries no majority can store. It may not delete them, but the next
// leader does. So it lets a follower without them start an election, if such followers are a majority.
//
// This is as safe as a MsgTimeoutNow that arrives late: the follower wins only if it has all committed entries.
func (c *Core) AbandonUncommitted() {
	if c.role != Leader || c.lead.transferee != "" {
		return
	}
	lacksEntries := func(m Member) bool {
		p := c.lead.progress[m.ID]
		return p != nil && p.up(c.ticks, c.ElectionTicks()) && p.match < c.log.last()
	}
	if !c.config().HasQuorum(lacksEntries) {
		return
	}
	var best NodeID
	for _, m := range c.config().Members {
		if m.Role != Voter || !lacksEntries(m) {
			continue
		}
		if best == "" || c.lead.progress[m.ID].match > c.lead.progress[best].match {
			best = m.ID
		}
	}
	if best != "" && c.TransferLeadership(best) == nil {
		c.sendTimeoutNow()
	}
}

// transferForDisk starts a transfer. The next one because of the disk may start after
// pauseTicks.
func (c *Core) transferForDisk(to NodeID, pauseTicks int) {
	c.lead.stallTick = c.ticks + uint64(pauseTicks)
	_ = c.TransferLeadership(to) // cannot fail: to is a voter and no transfer is in progress
}
