package raft

// Leases are optional (Config.PromiseMicros). They are the only rule whose safety depends on
// clocks; see "Leases" in doc.go.

const (
	// leasePercent is the part of a promise that the leader relies on. Its clock may be 10 % slow and
	// the follower's 10 % fast, and 90/110 is a little more than this.
	leasePercent = 80
	// roundsPerPromise is how often a leader renews its lease. So one late reply does not end it.
	roundsPerPromise = 4
)

// SetClock tells the core how much time has passed since New. The runtime must read the clock after
// the messages and reads of the turn have arrived, and call SetClock before it passes them on. The
// clock must also count while the process does not run.
func (c *Core) SetClock(micros uint64) { c.nowMicros = micros }

// HasLease reports whether this node answers reads without a round, because no other leader can be
// elected now. It uses the configuration in force, so a lease never outlives the quorum that gave it.
func (c *Core) HasLease() bool {
	if !c.wantsLease() {
		return false
	}
	return c.nowMicros < c.config().quorumValue(func(id NodeID) uint64 {
		if id == c.cfg.ID {
			return c.nowMicros + 1 // it steps down before it votes
		}
		return c.lead.progress[id].leaseEndMicros
	})
}

func (c *Core) wantsLease() bool {
	return c.cfg.PromiseMicros > 0 && c.role == Leader && !c.lead.handedOver
}

// leaseNeedsRound reports whether it is time to renew the lease.
func (c *Core) leaseNeedsRound() bool {
	return c.wantsLease() && c.nowMicros >= c.lead.reads.round+c.cfg.PromiseMicros/roundsPerPromise
}

// nextRound returns the number of a round that begins now. With leases this number is the time, so a
// reply says by itself from when its promise counts.
func (c *Core) nextRound() uint64 {
	if c.cfg.PromiseMicros == 0 {
		return c.lead.reads.round + 1
	}
	return max(c.lead.reads.round+1, c.nowMicros)
}

// heardPromise records the promise in a reply. The follower made it after the round had begun.
func (c *Core) heardPromise(p *progress, m *Message) {
	if promise := min(m.PromiseMicros, c.cfg.PromiseMicros); promise > 0 {
		p.leaseEndMicros = max(p.leaseEndMicros, m.Round+promise*leasePercent/100)
	}
}

// promise begins the promise for a new round.
func (c *Core) promise() {
	c.promiseEndMicros = max(c.promiseEndMicros, c.nowMicros+c.cfg.PromiseMicros)
}

// promised reports whether a leader may rely on this node not to vote, not even for itself.
func (c *Core) promised() bool { return c.nowMicros < c.promiseEndMicros }

// postponeElection lets the election timer end again soon. The promises of all followers end at the
// same time, so without a random delay they would split the votes.
func (c *Core) postponeElection() {
	c.elapsedTicks = max(0, c.timeoutTicks-c.shortDelayTicks())
}
