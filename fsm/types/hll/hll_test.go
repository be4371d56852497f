package hll

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
)

// TestHyperLogLogEstimates: the error is about 1.04/√16384, both with sparse and with dense
// registers.
func TestHyperLogLogEstimates(t *testing.T) {
	h := New()
	next := 1
	for n := range 200_001 {
		if n == next {
			estimate, ok := h.Estimate()
			if !ok {
				t.Fatalf("damaged after %d elements", n)
			}
			if got := float64(estimate); math.Abs(got-float64(n)) > max(1, 0.03*float64(n)) {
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

// Dense registers are merged and counted eight at a time. With SET, a client can store any six bits in each.
func TestMergeKeepsTheMaximumOfEachRegister(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for _, raises := range []int{0, 100, 10 * registerCount} {
		both, want := []Sketch{New().newDense(), New().newDense()}, make([]byte, registerCount)
		for i := range raises {
			index, value := random.IntN(registerCount), uint8(random.IntN(64))
			both[i%2].Raise(index, value, 0)
			want[index] = max(want[index], value)
		}
		var wantCount [64]int
		for _, value := range want {
			wantCount[value]++
		}
		both[0].Merge(both[1])
		if got, ok := RegistersOf(both[0]); !ok || !slices.Equal(got, want) {
			t.Errorf("after %d raises, the merged registers are not the maxima", raises)
		}
		if got, ok := both[0].countByValue(); !ok || got != wantCount {
			t.Errorf("after %d raises, the counts are %v, want %v", raises, got, wantCount)
		}
	}
}
