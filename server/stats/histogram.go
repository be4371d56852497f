package stats

import (
	"math/bits"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"redoubt/resp"
)

// histogram counts the durations of commands. Each power of two has four buckets. A quantile is the
// upper end of its bucket, so it may be a quarter too high.
type histogram [histogramBuckets]atomic.Uint64

const (
	histogramBuckets = 4 * 28
	// firstBits is the number of bits of the nanoseconds in the first four buckets. These also
	// count everything below a microsecond.
	firstBits = 10
)

func (h *histogram) add(took time.Duration, times int) {
	ns := uint64(max(took, 1<<(firstBits-1)))
	length := bits.Len64(ns)
	quarter := int(ns>>(length-3)) & 3
	h[min(4*(length-firstBits)+quarter, histogramBuckets-1)].Add(uint64(times))
}

// upper returns the upper end of bucket i.
func upper(i int) time.Duration { return time.Duration(4+i%4+1) << (i/4 + firstBits - 3) }

// distribution is a copy of a histogram, or the sum of several.
type distribution [histogramBuckets]uint64

// addTo adds h to sum, and returns sum.
func (h *histogram) addTo(sum *distribution) *distribution {
	for i := range h {
		sum[i] += h[i].Load()
	}
	return sum
}

func (h *histogram) quantile(q float64) time.Duration { return h.addTo(new(distribution)).quantile(q) }

// quantile returns the time within which a share q of the commands finished, or 0 without commands.
func (d *distribution) quantile(q float64) time.Duration {
	total := uint64(0)
	for _, n := range d {
		total += n
	}
	rank := q * float64(total)
	for i, n := range d {
		if n > 0 && float64(n) >= rank {
			return upper(i)
		}
		rank -= float64(n)
	}
	return 0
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

// reply has one bucket for each power of two.
func (h *histogram) reply() resp.Map {
	var buckets resp.Map // microseconds, and the number of commands within them
	total, before := uint64(0), uint64(0)
	for i := range h {
		total += h[i].Load()
		if i%4 == 3 && total > before {
			buckets = append(buckets, upper(i).Microseconds(), total)
			before = total
		}
	}
	return resp.Map{"calls", total, "histogram_usec", buckets}
}

func (h *histogram) reset() {
	for i := range h {
		h[i].Store(0)
	}
}
