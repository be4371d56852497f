package sim

import "testing"

// TestLackOfCPU runs plans in which one node or all nodes get little CPU.
func TestLackOfCPU(t *testing.T) {
	r := &Runner{}
	for seed := range uint64(*seedsFlag / 5) {
		p := NewPlan(seed)
		p.starve(newRand(seed))
		if res := r.Run(p); res.Violation != nil {
			t.Errorf("seed %d, %d times %+v: %v", seed, len(p.Faults), p.Faults[0], res.Violation)
		}
	}
}
