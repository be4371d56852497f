package sim

import (
	"runtime"
	"runtime/debug"
	"testing"
)

// BenchmarkSeed measures the run for which docs/dev/TESTING.md gives figures: 5 nodes, 60 simulated
// seconds, 300 operations, 12 faults and all oracles. The garbage collector has the same setting
// as in redoubt sim. GOMAXPROCS=1 limits the run to one core.
func BenchmarkSeed(b *testing.B) {
	defer runtime.KeepAlive(make([]byte, 64<<20))
	defer debug.SetGCPercent(debug.SetGCPercent(300))
	r := &Runner{}
	seed := uint64(0)
	for b.Loop() {
		seed++
		p := NewPlan(seed)
		p.Nodes, p.DurationMs, p.Registers, p.Starved = 5, 60_000, false, false
		p.Clients = nil
		for i := range 5 {
			p.Clients = append(p.Clients, ClientPlan{Index: i, Operations: 60, Pipeline: 3})
		}
		p.Knobs.ThinkUs = 500_000
		p.Faults = nil
		rng := p.stream(streamPlan, 1, 0)
		for range 12 {
			k := FaultKind(rng.IntN(int(faultKinds)))
			if k < FaultRot || k.changesMembers() { // the others need plans of their own
				p.Faults = append(p.Faults, newFault(rng, p, k))
			}
		}
		if res := r.Run(p); res.Violation != nil {
			b.Fatalf("seed %d: %v", seed, res.Violation)
		}
	}
	b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "seeds/s")
}
