package replica

import "time"

// MaxPromise is the longest time for which a follower promises not to vote. Every node waits this
// long after a start before it votes, because it may have had other settings before. No later version
// may promise more: an operator may go back to this one.
const MaxPromise = 150 * millisecond

// Promise returns how long a follower with leases promises not to vote. This is less than the election
// timeout, so it does not delay the election after a leader has become silent.
func Promise(electionTimeout Micros) Micros { return min(electionTimeout*2/3, MaxPromise) }

// promise returns raft.Config.PromiseMicros.
func (c *Config) promise() Micros {
	if c.LeaseClock == nil {
		return 0
	}
	return Promise(Micros((time.Duration(c.ElectionTicks) * c.Tick).Microseconds()))
}

func (c *Config) leaseTime() time.Duration {
	if c.LeaseClock == nil {
		return 0
	}
	return c.LeaseClock()
}

// leaseMicros returns the time for raft.Core.SetClock. It counts from when this process had the lock of
// the data directory, so the process before it made no later promise. Without leases only the wait after
// the start needs the time, and a clock that stops makes this wait longer.
func (n *Node) leaseMicros() uint64 {
	if n.config.LeaseClock == nil {
		return uint64(n.machine.UpMicros)
	}
	return uint64((n.config.LeaseClock() - n.leaseBegan).Microseconds())
}
