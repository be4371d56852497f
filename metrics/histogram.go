package metrics

import (
	"maps"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
)

// Histogram counts values in classic and in native buckets. It is safe for concurrent use.
//
// The histogram of Prometheus's library needs a search, a map and five atomic operations for each
// value. This one needs two atomic operations for any number of equal values, such as the
// latencies of a pipeline. The scrape does the rest.
type Histogram struct {
	sum     atomic.Uint64 // the bits of a float64
	buckets [nativeBuckets]bucket
	created time.Time
	classic []float64 // upper bounds

	mu    sync.Mutex
	parts []*Histogram
}

// bucket is a native bucket. It has two counts, because a classic bucket may end within it. So both
// kinds of buckets come from the same counts, and always have the same total.
type bucket struct {
	cut          float64 // the upper bound of that classic bucket; infinite if there is none
	below, above atomic.Uint64
}

const (
	// Native bucket number n ends at 2^(n/perDouble). So each is 9 % wider than the one before.
	schema    = 3
	perDouble = 1 << schema
	// The first bucket has everything up to 60 ns. The last one has everything from 17 hours on.
	firstNumber   = -24 * perDouble
	lastNumber    = 16 * perDouble
	nativeBuckets = lastNumber - firstNumber + 1
)

// fractions are the upper bounds of the native buckets from 0.5 to 1.
var fractions = func() (bounds [perDouble]float64) {
	for i := range bounds {
		bounds[i] = math.Exp2(float64(i)/perDouble - 1)
	}
	return bounds
}()

// position returns the position of the bucket for a value.
func position(value float64) int {
	fraction, exponent := math.Frexp(value)
	if fraction <= 0 {
		return 0
	}
	number := (exponent - 1) * perDouble
	for _, bound := range &fractions {
		if fraction > bound {
			number++
		}
	}
	return min(max(number, firstNumber), lastNumber) - firstNumber
}

func newHistogram(classic []float64) *Histogram {
	h := &Histogram{created: time.Now(), classic: classic}
	for i := range h.buckets {
		h.buckets[i].cut = math.Inf(1)
	}
	for _, bound := range classic {
		b := &h.buckets[position(bound)]
		if !math.IsInf(b.cut, 1) {
			panic("metrics: two classic buckets end within one native bucket")
		}
		b.cut = bound
	}
	return h
}

// NewPart returns a histogram whose values also count for h. The scrape adds them.
func (h *Histogram) NewPart() *Histogram {
	part := newHistogram(h.classic)
	h.mu.Lock()
	defer h.mu.Unlock()
	h.parts = append(h.parts, part)
	return part
}

func (h *Histogram) withParts() []*Histogram {
	h.mu.Lock()
	defer h.mu.Unlock()
	return append([]*Histogram{h}, h.parts...)
}

// Observe counts a value.
func (h *Histogram) Observe(value float64) { h.ObserveMany(value, 1) }

// ObserveMany counts a value several times.
func (h *Histogram) ObserveMany(value float64, times int) {
	if b := &h.buckets[position(value)]; value <= b.cut {
		b.below.Add(uint64(times))
	} else {
		b.above.Add(uint64(times))
	}
	for {
		old := h.sum.Load()
		if h.sum.CompareAndSwap(old, math.Float64bits(math.Float64frombits(old)+value*float64(times))) {
			return
		}
	}
}

// scrape returns the current counts.
func (h *Histogram) scrape(desc *prometheus.Desc, labels ...string) prometheus.Metric {
	all := h.withParts()
	var total, zero uint64
	var classic []*dto.Bucket
	native := map[int]int64{}
	for i := range h.buckets {
		b := &h.buckets[i]
		var below, above uint64
		for _, part := range all {
			below += part.buckets[i].below.Load()
			above += part.buckets[i].above.Load()
		}
		if !math.IsInf(b.cut, 1) {
			classic = append(classic, &dto.Bucket{UpperBound: new(b.cut), CumulativeCount: new(total + below)})
		}
		total += below + above
		if i == 0 {
			zero = total
		} else if below+above > 0 {
			native[firstNumber+i] = int64(below + above)
		}
	}
	sum := 0.0
	for _, part := range all {
		sum += math.Float64frombits(part.sum.Load())
	}
	metric := prometheus.MustNewConstNativeHistogram(desc, total, sum, native, nil, zero, schema, upperBound(0),
		h.created, labels...)
	return withClassic{metric, classic}
}

func upperBound(position int) float64 { return math.Exp2(float64(firstNumber+position) / perDouble) }

// Counts is a copy of the native buckets of a histogram, or the sum or the difference of such copies.
type Counts [nativeBuckets]uint64

// Counts returns the values that h itself has counted, without those of its parts.
func (h *Histogram) Counts() (c Counts) {
	for i := range c {
		c[i] = h.buckets[i].below.Load() + h.buckets[i].above.Load()
	}
	return c
}

// Add adds other counts.
func (c *Counts) Add(other *Counts) {
	for i, n := range other {
		c[i] += n
	}
}

// Subtract removes earlier counts of the same histograms.
func (c *Counts) Subtract(earlier *Counts) {
	for i, n := range earlier {
		c[i] -= n
	}
}

// UpTo returns the number of values up to the end of the bucket that has value.
func (c *Counts) UpTo(value float64) (total uint64) {
	for _, n := range c[:position(value)+1] {
		total += n
	}
	return total
}

// Total returns the number of all values.
func (c *Counts) Total() uint64 { return c.UpTo(upperBound(nativeBuckets)) }

// Quantile returns the value that a share q of the values does not exceed, or 0 without values. It is the
// upper bound of a bucket, so it may be 9 % too high.
func (c *Counts) Quantile(q float64) float64 {
	rank := q * float64(c.Total())
	for i, n := range c {
		if n > 0 && float64(n) >= rank {
			return upperBound(i)
		}
		rank -= float64(n)
	}
	return 0
}

// withClassic adds classic buckets to a native histogram.
type withClassic struct {
	prometheus.Metric
	buckets []*dto.Bucket
}

func (m withClassic) Write(out *dto.Metric) error {
	err := m.Metric.Write(out)
	if err == nil {
		out.Histogram.Bucket = m.buckets
	}
	return err
}

// histograms is a family of histograms with at most one label.
type histograms struct {
	desc    *prometheus.Desc
	labels  int
	classic []float64 // upper bounds

	mu      sync.Mutex
	byLabel map[string]*Histogram // "": the family has no label
}

// with returns the histogram for a value of the label, and creates it if necessary.
func (f *histograms) with(label string) *Histogram {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.byLabel[label] == nil {
		f.byLabel[label] = newHistogram(f.classic)
	}
	return f.byLabel[label]
}

func (f *histograms) delete(label string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.byLabel, label)
}

func (f *histograms) Describe(ch chan<- *prometheus.Desc) { ch <- f.desc }

func (f *histograms) Collect(ch chan<- prometheus.Metric) {
	f.mu.Lock()
	all := maps.Clone(f.byLabel) // a turn calls with, and must not wait for a scrape
	f.mu.Unlock()
	for label, h := range all {
		ch <- h.scrape(f.desc, []string{label}[:f.labels]...)
	}
}
