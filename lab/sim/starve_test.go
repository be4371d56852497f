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

// In this seed the two fast nodes split the votes twice, and wait for the starved one. They are not slow.
func TestSplitVotesAreNoDelay(t *testing.T) {
	p := NewPlan(97811)
	if res := (&Runner{}).Run(p); !p.Starved || res.Violation != nil {
		t.Errorf("the plan starves a node: %t; violation: %v", p.Starved, res.Violation)
	}
}
