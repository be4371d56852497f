package timeseries

import "math"

// aggregation makes one value of the samples in a bucket. The numbers are those of the RDB form.
type aggregation uint8

const (
	noAggregation aggregation = iota
	ofMin
	ofMax
	ofSum
	ofAverage
	ofCount
	ofFirst
	ofLast
	ofRange
	ofDeviation
	ofSampleDeviation
	ofVariance
	ofSampleVariance
	ofTimeWeighted
	ofCountNaN
	ofCountAll
)

var aggregationNames = []string{
	"", "min", "max", "sum", "avg", "count", "first", "last", "range", "std.p", "std.s", "var.p", "var.s", "twa",
	"countnan", "countall",
}

func (a aggregation) takes(value float64) bool {
	return a == ofCountAll || math.IsNaN(value) == (a == ofCountNaN)
}

func (a aggregation) counts() bool { return a == ofCount || a >= ofCountNaN }

// buckets divides the time.
type buckets struct{ durationMs, alignMs int64 }

// of returns the bucket of a time. The first and the last one are cut short.
func (b buckets) of(ms int64) span {
	passedMs := (ms - b.alignMs) % b.durationMs
	if passedMs < 0 {
		passedMs += b.durationMs
	}
	return span{max(ms-passedMs, 0), plus(ms, b.durationMs-1-passedMs)}
}

// plus adds a duration to a time, up to maxMs.
func plus(ms, durationMs int64) int64 { return ms + min(durationMs, maxMs-ms) }

// end is the first time after the span.
func (p span) end() int64 { return plus(p.to, 1) }

// accumulator has the samples of one bucket. It holds what the module does, so it can move in the middle of a bucket.
type accumulator struct {
	kind  aggregation
	count uint64 // of the samples that the kind takes; RESTORE makes it 1 if only "not 0" matters
	// main is the sum, the count, the greatest, the first or the last value, or the area below the line.
	// other is the least value, or the sum of squares.
	main, other float64
	spread      float64 // the sum of the squared distances from the mean, after Welford
	isMean      bool    // the sum was too large for a double, so main has the average

	// For ofTimeWeighted. The area reaches from firstMs to lastMs. If the neighbours of the bucket are known, these are
	// its edges.
	previous        sample
	hasPrevious     bool // from before the bucket
	firstMs, lastMs int64
}

// add takes the samples in the order of a walk, which enters the bucket at edgeMs.
func (a *accumulator) add(x sample, edgeMs int64) {
	if !a.kind.takes(x.value) {
		return
	}
	a.count++
	switch v, isFirst := x.value, a.count == 1; a.kind {
	case ofMin, ofMax, ofRange:
		if isFirst || v > a.main {
			a.main = v
		}
		if isFirst || v < a.other {
			a.other = v
		}
	case ofCount, ofCountNaN, ofCountAll:
		a.main++
	case ofFirst, ofLast:
		if isFirst || a.kind == ofLast {
			a.main = v
		}
	case ofSum:
		a.main += v
	case ofAverage:
		a.addToAverage(v)
	case ofTimeWeighted:
		a.addArea(x, edgeMs)
	default:
		if n := float64(a.count); !isFirst {
			a.spread += float64((v - a.main/(n-1)) * (v - (a.main+v)/n))
		}
		a.main += v
		a.other += float64(v * v)
	}
}

func (a *accumulator) addToAverage(v float64) {
	switch n := float64(a.count); {
	case a.isMean:
		a.main += v/n - a.main/n
	case math.IsInf(a.main+v, 0) && !math.IsInf(a.main, 0) && !math.IsInf(v, 0):
		a.main, a.isMean = a.main/n+v/n, true
	default:
		a.main += v
	}
}

func (a *accumulator) addArea(x sample, edgeMs int64) {
	switch {
	case a.count > 1:
		a.main += area(a.previous, x)
	case a.hasPrevious:
		a.firstMs = edgeMs
		a.main += area(between(a.previous, x, edgeMs), x)
	default:
		a.firstMs = x.ms
	}
	a.previous, a.lastMs = x, x.ms
}

// leave takes the first sample after the bucket, which the walk leaves at edgeMs.
func (a *accumulator) leave(next sample, edgeMs int64) {
	if a.kind == ofTimeWeighted && a.count > 0 && !math.IsNaN(next.value) {
		a.main += area(a.previous, between(a.previous, next, edgeMs))
		a.lastMs = edgeMs
	}
}

// following returns the accumulator for the next bucket.
func (a *accumulator) following() accumulator {
	if a.kind != ofTimeWeighted || a.count == 0 {
		return accumulator{kind: a.kind}
	}
	return accumulator{kind: a.kind, previous: a.previous, hasPrevious: true}
}

// between returns the point at a time on the line through two samples.
func between(a, b sample, ms int64) sample {
	if a.ms > b.ms {
		a, b = b, a
	}
	return sample{ms, a.value + float64(float64(ms-a.ms)*(b.value-a.value))/float64(b.ms-a.ms)}
}

func area(a, b sample) float64 { return float64((a.value+b.value)*math.Abs(float64(b.ms-a.ms))) / 2 }

// value needs a sample.
func (a *accumulator) value() float64 {
	switch a.kind {
	case ofMin:
		return a.other
	case ofRange:
		return a.main - a.other
	case ofAverage:
		if !a.isMean {
			return a.main / float64(a.count)
		}
	case ofTimeWeighted:
		if a.firstMs == a.lastMs {
			return a.previous.value
		}
		return a.main / math.Abs(float64(a.lastMs-a.firstMs))
	case ofVariance, ofSampleVariance:
		return a.variance(a.kind == ofSampleVariance)
	case ofDeviation, ofSampleDeviation:
		return math.Sqrt(a.variance(a.kind == ofSampleDeviation))
	default:
	}
	return a.main
}

// varianceOfSums rounds as the module does. It loses all digits if the values are large and close to each other.
func (a *accumulator) varianceOfSums() float64 {
	n := float64(a.count)
	mean := a.main / n
	return max((a.other-2*a.main*a.main/n+float64(mean*mean*n))/n, 0)
}

// variance has the last digits of the module wherever its first six are right. So both sides of a move stay equal.
func (a *accumulator) variance(isOfSample bool) float64 {
	n := float64(a.count)
	variance := max(a.spread/n, 0)
	if ofSums := a.varianceOfSums(); math.Abs(ofSums-variance) <= variance/1e6 {
		variance = ofSums
	}
	switch {
	case !isOfSample:
		return variance
	case a.count == 1:
		return 0
	}
	return variance * n / (n - 1)
}
