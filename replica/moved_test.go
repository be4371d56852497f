package replica

import (
	"slices"
	"testing"

	"redoubt/internal/await"
)

func TestNodesThatHaveReplacedLostDataCanMove(t *testing.T) {
	g := newGroupWith(t, 0, 2, nil)
	listed, old := g.config, slices.Clone(g.config.Members)
	listed.Members = slices.Clone(old)
	for i := range old {
		g.config.Members[i].ID += ".2"
		old[i].ID, old[i].PeerAddr = g.config.Members[i].ID, []string{"127.0.0.1:2", "127.0.0.1:3"}[i]
		listed.Members[i].Addr = []string{"127.0.0.1:4", "127.0.0.1:5"}[i]
	}
	g.options = func(c *Config) { c.Identity.Bootstrap.Members, c.Listed = old, listed }
	g.open(0)
	g.open(1)
	for i, m := range listed.Members {
		await.Until(t, "the log has the new address", func() bool { return g.nodes[0].Members().Members[i].PeerAddr == m.PeerAddr })
	}
}

func TestPeriodEndsHoweverTicksAreCounted(t *testing.T) {
	const period = 75
	for step := 1; step <= 6; step++ {
		for start := range uint64(step) {
			n, ends := &Node{machine: &Machine{}}, 0
			for n.machine.ticks = start; n.machine.ticks < 10*period; {
				n.machine.ticks += uint64(step)
				if n.passed(step, period) {
					ends++
				}
			}
			if ends != 10 {
				t.Errorf("%d ticks at once from %d on: %d of 10 periods have ended", step, start, ends)
			}
		}
	}
}
