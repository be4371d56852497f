package stats

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"redoubt/metrics"

	"github.com/prometheus/client_golang/prometheus"
)

func TestHistogram(t *testing.T) {
	h := latencies{class: metrics.New(prometheus.NewRegistry()).Server.ReadSeconds}
	if got := quantile(h.sinceReset(), 0.5); got != 0 {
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
		if got := quantile(h.sinceReset(), q); got < want || got > want*11/10 {
			t.Errorf("quantile %v is %v, want %v or up to a tenth more", q, got, want)
		}
	}
	h.reset()
	h.add(0, 1)
	h.add(time.Hour, 1)
	if low, high := quantile(h.sinceReset(), 0.5), quantile(h.sinceReset(), 1); low > time.Microsecond || high < time.Minute {
		t.Errorf("durations outside the buckets count as %v and %v", low, high)
	}
}

func TestLatenciesOfCommandsAreThoseOfTheSeries(t *testing.T) {
	registry := prometheus.NewRegistry()
	class := metrics.New(registry).Server.ReadSeconds
	get, ttl := latencies{class: class}, latencies{class: class}
	get.add(time.Second, 1)
	get.reset()
	get.add(500*time.Nanosecond, 1)
	get.add(65*time.Microsecond, 2)
	get.add(68*time.Microsecond, 3)
	ttl.add(time.Second, 1)
	if got, want := fmt.Sprint(get.reply()), "[calls 6 histogram_usec [1 1 65 3 131 6]]"; got != want {
		t.Errorf("LATENCY HISTOGRAM has %s, want %s", got, want)
	}
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	count, seconds := uint64(0), 0.0
	for _, family := range families {
		for _, m := range family.Metric {
			count += m.GetHistogram().GetSampleCount()
			seconds += m.GetHistogram().GetSampleSum()
		}
	}
	if count != 8 || seconds < 2 || seconds > 2.001 {
		t.Errorf("the series has %d values and %g seconds, want all 8, also those before the reset", count, seconds)
	}
}
