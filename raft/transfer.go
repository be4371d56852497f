package raft

// TransferLeadership transfers leadership to a voter (thesis §3.10); "": the active voter with
// the longest log. Proposals are refused until the new leader sends a message or an election
// timeout has passed. After the timeout, this leader continues.
func (c *Core) TransferLeadership(to NodeID) error {
	if c.role != Leader {
		return ErrNotLeader
	}
	ld := c.lead
	if to == "" {
		to = c.bestTransferee(0)
	}
	switch {
	case ld.transferee != "" && ld.transferee != to:
		return ErrTransferring
	case ld.transferee != "":
		return nil
	}
	if m, _ := c.config().member(to); m.Role != Voter || to == c.cfg.ID {
		return ErrNoTransferee
	}
	ld.transferee, ld.transferTicks, ld.timeoutSent = to, 0, false
	c.continueTransfer(to)
	return nil
}

// bestTransferee returns the active voter with the longest log, which must reach at least atLeast;
// "": none. Voters with free disk space are preferred.
func (c *Core) bestTransferee(atLeast uint64) NodeID {
	var best NodeID
	for _, m := range c.config().Members {
		p := c.lead.progress[m.ID]
		if p == nil || m.Role != Voter || p.match < atLeast || !p.up(c.ticks, c.ElectionTicks()) {
			continue
		}
		q := c.lead.progress[best]
		if q == nil || q.lowDisk && !p.lowDisk || q.lowDisk == p.lowDisk && p.match > q.match {
			best = m.ID
		}
	}
	return best
}

// continueTransfer tells the transferee to start an election when it has the complete log.
func (c *Core) continueTransfer(id NodeID) {
	ld := c.lead
	if ld.transferee != id || ld.timeoutSent || ld.progress[id].match < c.log.last() {
		return
	}
	c.sendTimeoutNow()
}

func (c *Core) sendTimeoutNow() {
	ld := c.lead
	ld.timeoutSent, ld.handedOver = true, true
	c.send(Message{Type: MsgTimeoutNow, To: ld.transferee})
}

func (c *Core) tickTransfer() {
	ld := c.lead
	if ld.transferee != "" {
		ld.transferTicks++
		if ld.transferTicks >= c.ElectionTicks() {
			ld.transferee = ""
		}
		return
	}
	c.transferIfDiskStalls()
	c.transferIfDiskLow()
}

// diskStallBytes is how much a healthy disk writes at least within Config.DiskStallTicks.
const diskStallBytes = 16 << 20

// transferIfDiskStalls transfers leadership if the oldest write of this leader takes too long.
// Without this, reads of entries that only the others have on disk would wait for our disk.
//
// The transferee must have acknowledged that write, and the cluster must be able to elect it and
// commit without our disk. If all disks are slow there is no such transferee, and this leader
// continues to serve reads.
func (c *Core) transferIfDiskStalls() {
	if c.cfg.DiskStallTicks == 0 || len(c.log.writes) == 0 || c.ticks < c.lead.stallTick {
		return
	}
	oldest := c.log.writes[0]
	bytes := sizeOf(c.log.between(max(c.log.durable, c.log.evicted), oldest.last))
	// The runtime may report a short write only together with a long one after it. The sum of all writes would not
	// do: under load it grows faster than the time that it allows.
	bytes = max(bytes, c.log.longestEntryBytes(c.log.durable, c.log.written))
	if c.ticks-oldest.tick <= uint64(c.cfg.DiskStallTicks*(1+bytes/diskStallBytes)+c.extraTicks) {
		return
	}
	there := c.config().quorumValue(func(id NodeID) uint64 {
		if id == c.cfg.ID {
			return 0 // our disk does not have it
		}
		return c.lead.progress[id].match
	})
	if to := c.bestTransferee(oldest.last); to != "" && there >= oldest.last {
		c.transferForDisk(to, c.cfg.DiskStallTicks+c.ElectionTicks())
	}
}

// WritesLongEntry reports whether this node is writing an entry for which a healthy disk may need more than
// Config.DiskStallTicks.
func (c *Core) WritesLongEntry() bool {
	return c.log.longestEntryBytes(c.log.durable, c.log.written) >= diskStallBytes
}

// excuseQueuedWrites restarts the time of the pending writes if they have waited behind a long entry. The entries after
// wasDurable have just become durable.
func (c *Core) excuseQueuedWrites(wasDurable uint64) {
	if len(c.log.writes) == 0 || c.log.longestEntryBytes(wasDurable, c.log.durable) < diskStallBytes {
		return
	}
	for i := range c.log.writes {
		c.log.writes[i].tick = c.ticks
	}
}

// handleTimeoutNow starts an election immediately, without a pre-vote: followers that still hear
// the old leader would refuse it. Only a follower obeys, and only its own leader.
func (c *Core) handleTimeoutNow(m *Message) {
	if c.role != Follower || c.leader != m.From || !c.mayCampaign() {
		return
	}
	c.campaign(true)
}
