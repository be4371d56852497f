package hll

import (
	"fmt"
	"math"
	"testing"
)

// TestHyperLogLogEstimates: the error is about 1.04/√16384, both with sparse and with dense
// Registers.
func TestHyperLogLogEstimates(t *testing.T) {
	h := New()
	next := 1
	for n := range 200_001 {
		if n == next {
			var r Registers
			if !r.Merge(h) {
				t.Fatalf("damaged after %d elements", n)
			}
			if got := float64(r.Estimate()); math.Abs(got-float64(n)) > max(1, 0.03*float64(n)) {
				t.Errorf("%v elements were estimated, there are %d", got, n)
			}
			next *= 3
		}
		h, _, _ = h.Add(fmt.Appendf(nil, "element %d", n), 3000)
	}
	if !h.IsDense() {
		t.Error("the registers are still sparse")
	}
}
