package stats

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

func TestHistogram(t *testing.T) {
	var h histogram
	if got := h.quantile(0.5); got != 0 {
		t.Errorf("the median of nothing is %v", got)
	}
	rng := rand.New(rand.NewPCG(1, 2))
	var all []time.Duration
	for range 10000 {
		took := time.Microsecond << rng.IntN(26)
		took += time.Duration(rng.Int64N(int64(took)))
		all = append(all, took)
		h.add(took, 1)
	}
	slices.Sort(all)
	for _, q := range []float64{0.001, 0.1, 0.5, 0.99, 0.999, 1} {
		want := all[int(q*float64(len(all)))-1]
		if got := h.quantile(q); got < want || got > want*5/4 {
			t.Errorf("quantile %v is %v, want %v or up to a quarter more", q, got, want)
		}
	}
	h.reset()
	h.add(0, 1)
	h.add(time.Hour, 1)
	if low, high := h.quantile(0.5), h.quantile(1); low > time.Microsecond || high < time.Minute {
		t.Errorf("durations outside the buckets count as %v and %v", low, high)
	}
}
