package sim

import (
	"math/rand/v2"

	"redoubt/fsm"
	"redoubt/replica/machine"
)

const yearMs = 365 * 24 * 3_600_000

// misconfigure adds wrong clocks and other memory limits of one node to the plan.
func (p *Plan) misconfigure(rng *rand.Rand) {
	node := rng.IntN(p.Nodes)
	for range 1 + rng.IntN(4) {
		f := Fault{
			Kind:  FaultClockWrong,
			Node:  node,
			AtMs:  rng.Int64N(p.DurationMs),
			ForMs: pick[int64](rng, 300, 2000, 10_000),
		}
		f.Arg = pick[int64](rng, yearMs, yearMs, 7_200_000, -yearMs)
		switch rng.IntN(6) {
		case 0:
			f.Kind = FaultClocksWrong
		case 1, 2:
			f.Kind, f.Arg = FaultMemoryLimit, pick[int64](rng, 0, 100, 3000, 1<<30)
		}
		p.add(f)
	}
}

// enlargeJoiningNodes restarts each joining member without its memory limit, if the leader shows the problem. An
// operator would do the same. The member gets no vote until then, and its promotion may be committed after the healing.
func (w *World) enlargeJoiningNodes() {
	showsProblem := func(o *node) bool {
		return o.up() && o.machine.Leads() && o.machine.Problems().Has(machine.ProblemMemory)
	}
	for _, n := range w.nodes {
		if n.up() && n.hasMemoryLimit && w.isJoining(n.id) && w.count(showsProblem) > 0 {
			n.kill()
			n.start()
		}
	}
}

// shiftClocks moves wall clocks, and returns the function that moves them back.
func shiftClocks(ms int64, nodes ...*node) func() {
	for _, n := range nodes {
		n.faults.clockMs += ms
	}
	return func() { shiftClocks(-ms, nodes...) }
}

// clockOracle knows whether the cluster can tell the right time.
type clockOracle struct {
	wrong  *node // the first node with a wrong clock
	unsure bool  // there was a second one, or the first one was the only voter
}

func (c *clockOracle) turned(n *node) {
	if n.faults.clockMs == 0 || c.unsure {
		return
	}
	config := n.machine.Core.Config()
	c.wrong, c.unsure = n, c.wrong != nil && c.wrong != n || voters(&config) == 1
}

// rightTime checks that one wrong clock does not get into the log. Late messages make clocks seem
// to be behind, so a small error is allowed. A log without a time cannot decide between two clocks.
func (o *oracle) rightTime(n *node, ms int64) {
	const slackMs = 120_000
	switch off := ms - epochMs - o.w.nowUs/1000; {
	case o.clocks.unsure:
	case off < -slackMs && n.applier.Store().Date() == 0:
		o.clocks.unsure = true
	case off > slackMs || off < -slackMs:
		o.w.fail("one wrong clock", "%s writes a time that is wrong by %d ms", n.id, off)
	}
}

// limited checks that an entry does not lower the members' memory limit to less than the data.
func (o *oracle) limited(n *node, store *fsm.Store, before int64) {
	limit := store.MaxMemoryOfNodes()
	if limit > 0 && (before == 0 || limit < before) && limit < store.MemoryBytes() {
		o.w.fail("one small node", "%s lowers the limit to %d bytes, but the data takes %d",
			n.id, limit, store.MemoryBytes())
	}
}
