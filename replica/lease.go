package replica

import (
	"time"

	"redoubt/replica/machine"
)

// promise returns raft.Config.PromiseMicros.
func (c *Config) promise() machine.Micros {
	if c.LeaseClock == nil {
		return 0
	}
	return machine.Promise(machine.Micros((time.Duration(c.ElectionTicks) * c.Tick).Microseconds()))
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
func (r *raftLoop) leaseMicros() uint64 {
	if r.config.LeaseClock == nil {
		return uint64(r.machine.UpMicros)
	}
	return uint64((r.config.LeaseClock() - r.leaseBegan).Microseconds())
}
