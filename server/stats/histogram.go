package stats

import (
	"math"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"redoubt/metrics"
	"redoubt/resp"
)

// latencies counts how long the clients of one command have waited. Its histogram is a part of the series
// of the command's class, so INFO and Prometheus show the same counts.
type latencies struct {
	class *metrics.Histogram
	own   atomic.Pointer[metrics.Histogram] // nil until the first call: most commands have none

	mu      sync.Mutex
	atReset *metrics.Counts // nil without a reset
}

func (l *latencies) add(took time.Duration, times int) {
	own := l.own.Load()
	if own == nil {
		own = l.begin()
	}
	own.ObserveMany(took.Seconds(), times)
}

func (l *latencies) begin() *metrics.Histogram {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.own.Load() == nil {
		l.own.Store(l.class.NewPart())
	}
	return l.own.Load()
}

// reset does not change the series, because a counter of Prometheus only grows.
func (l *latencies) reset() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if own := l.own.Load(); own != nil {
		l.atReset = new(own.Counts())
	}
}

// addTo adds the counts since the last reset to sum, and returns sum.
func (l *latencies) addTo(sum *metrics.Counts) *metrics.Counts {
	l.mu.Lock()
	defer l.mu.Unlock()
	if own := l.own.Load(); own != nil {
		sum.Add(new(own.Counts()))
	}
	if l.atReset != nil {
		sum.Subtract(l.atReset)
	}
	return sum
}

func (l *latencies) sinceReset() *metrics.Counts { return l.addTo(new(metrics.Counts)) }

func quantile(counts *metrics.Counts, q float64) time.Duration {
	return time.Duration(math.Ceil(counts.Quantile(q) * float64(time.Second)))
}

// Histograms is LATENCY HISTOGRAM for the commands or containers with these names; none: for all.
func (c *Counters) Histograms(names [][]byte) (reply resp.Map) {
	for _, cmd := range c.commands {
		container, _, _ := strings.Cut(cmd.spec.Name, "|")
		if cmd.calls.SinceReset() > 0 &&
			(len(names) == 0 || isAmong(names, cmd.spec.Name) || isAmong(names, container)) {
			reply = append(reply, cmd.spec.Name, cmd.latencies.reply())
		}
	}
	return reply
}

// isAmong ignores the case.
func isAmong(names [][]byte, name string) bool {
	return slices.ContainsFunc(names, func(n []byte) bool {
		return len(n) == len(name) && strings.EqualFold(string(n), name)
	})
}

// reply has Redis's buckets, which end at powers of two of nanoseconds. A bucket of the histogram ends 1.6 %
// after each of them.
func (l *latencies) reply() resp.Map {
	var buckets resp.Map // microseconds, and the number of commands within them
	counts := l.sinceReset()
	total, before := counts.Total(), uint64(0)
	for end := 1024 * time.Nanosecond; before < total; end *= 2 {
		if within := counts.UpTo(end.Seconds()); within > before {
			buckets = append(buckets, end.Microseconds(), within)
			before = within
		}
	}
	return resp.Map{"calls", total, "histogram_usec", buckets}
}
