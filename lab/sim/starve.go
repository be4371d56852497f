package sim

import (
	"math/rand/v2"
	"slices"

	"redoubt/replica/machine"
)

// starve lets a process run only for moments, with pauses of up to Arg ms between them.
func (w *World) starve(f Fault, n *node) func() {
	w.starved = append(w.starved, n)
	over := false
	var again func()
	again = func() {
		if over || w.healed {
			return
		}
		resume := w.pause(f, n)
		w.after(f.Arg*500+n.rng.Int64N(f.Arg*500), func() {
			if !w.healed {
				resume()
				w.after(pick[int64](n.rng, 30, 30, 30, 30, 30, 30, 30, 350)*1000, again)
			}
		})
	}
	again()
	return func() { over = true }
}

// adaptMs is the time in which a cluster must adapt to a lack of CPU.
const adaptMs = 15_000

// starve makes a plan with the default timeouts whose only fault is a lack of CPU: of one node, of
// the leader, or of all nodes.
func (p *Plan) starve(rng *rand.Rand) {
	*p = Plan{Seed: p.Seed, Nodes: p.Nodes, DurationMs: 2 * adaptMs, Registers: true, Knobs: plainKnobs()}
	k := &p.Knobs
	k.TickMs, k.ElectionTicks, k.HeartbeatTicks, k.MaxElectionMs, k.ThinkUs = 10, 15, 3, 4000, 1_000_000
	for i := range 5 {
		p.Clients = append(p.Clients, ClientPlan{Index: i, Operations: 40, Pipeline: 1})
	}
	f := Fault{Kind: FaultStarve, AtMs: 1000, ForMs: p.DurationMs, Arg: pick[int64](rng, 110, 400, 1200)}
	count := pick(rng, 1, p.Nodes)
	for f.Node = range count {
		f.Leader = count == 1 && rng.IntN(3) > 0
		p.add(f)
	}
	p.Starved = true
}

// watchStarved checks a plan of Plan.starve. When the cluster has adapted, it elects no leader and
// fails no command. Only starved nodes show the problem. If they are a minority, none of them
// leads, and the others keep their timeouts.
func (w *World) watchStarved() {
	var elections, failed int
	w.after(adaptMs*1000, func() { elections, failed = w.Stats.Elections, w.oracle.failed })
	w.after(2*adaptMs*1000-1, func() {
		if w.healed {
			return
		}
		if w.Stats.Elections > elections || w.oracle.failed > failed {
			w.fail("lack of CPU", "after %d ms there were %d more elections and %d more failed batches", adaptMs,
				w.Stats.Elections-elections, w.oracle.failed-failed)
		}
		k := &w.plan.Knobs
		for _, n := range w.nodes {
			starved, minority := slices.Contains(w.starved, n), 2*len(w.starved) < len(w.nodes)
			switch shows := n.machine.Problems().Has(machine.ProblemSlow); {
			case starved && !shows, minority && shows && !starved:
				w.fail("lack of CPU", "%s is starved: %v, but has the problems %v", n.id, starved, n.machine.Problems())
			case minority && starved && n == w.leader():
				w.fail("lack of CPU", "%s is starved and still leads", n.id)
			case minority && !starved && n.machine.Timeouts().Election.Milliseconds() > int64(k.ElectionTicks*k.TickMs):
				w.fail("lack of CPU", "%s has the timeouts %+v because of a minority", n.id, n.machine.Timeouts())
			}
		}
	})
}
