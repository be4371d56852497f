package sim

import (
	"math/rand/v2"

	"redoubt/replica/machine"
)

// useLeases turns leases on. Broken connections make elections early, so they are likelier now.
func (p *Plan) useLeases(rng *rand.Rand) {
	p.Leases, p.MixedLeases = true, rng.IntN(2) == 0
	for i := range p.Faults {
		f := &p.Faults[i]
		f.Resets = f.Resets || f.Kind <= FaultChain && rng.IntN(2) == 0
	}
}

// promise returns the promise of a new process.
func (n *node) promise() machine.Micros {
	p := n.w.plan
	full := machine.Promise(machine.Micros(int64(p.Knobs.ElectionTicks) * p.Knobs.tickUs()))
	switch {
	case !p.Leases:
		return 0
	case p.MixedLeases:
		return pick(n.rng, full, full, full/4, 0, 0)
	}
	return full
}

// leaseClock is the clock of a process for leases and promises. It also runs during a pause. Its speed
// changes every second, and is often at the limit of what leases allow.
type leaseClock struct {
	rng             *rand.Rand
	fromUs, shownUs int64 // when the present second began, and what the clock showed then
	percent         int64
}

const clockErrorPercent = 10

func (n *node) newLeaseClock() leaseClock {
	c := leaseClock{rng: n.w.plan.stream(streamClock, n.index, int(n.processNo)), fromUs: n.w.nowUs}
	c.changeSpeed()
	return c
}

func (c *leaseClock) changeSpeed() {
	const e = clockErrorPercent
	c.percent = 100 + pick(c.rng, -e, -e, e, e, c.rng.Int64N(2*e+1)-e)
}

func (c *leaseClock) at(nowUs int64) uint64 {
	const second = 1_000_000
	for ; nowUs >= c.fromUs+second; c.fromUs += second {
		c.shownUs += second * c.percent / 100
		c.changeSpeed()
	}
	return uint64(c.shownUs + (nowUs-c.fromUs)*c.percent/100)
}

// leased checks that a leader has no lease once a later one is elected. It does not wait for a read
// that would use the lease, because few reads arrive in these milliseconds.
func (o *oracle) leased(n *node) {
	leads, term := n.leads()
	if !leads || !o.w.plan.Leases {
		return
	}
	n.machine.Core.SetClock(n.clock.at(o.w.nowUs))
	has := n.machine.Core.HasLease()
	o.w.Marks.Lease.reachIf(has)
	o.w.Marks.LeaseEndedInTime.reachIf(!has && term < o.newestLed)
	if has && term < o.newestLed {
		o.w.fail("linearizable", "%s has a lease in term %d, though term %d has a leader", n.id, term, o.newestLed)
	}
}
