package timeseries

import (
	"iter"
	"math"
	"slices"

	"redoubt/fsm/datatype"
	"redoubt/resp"
)

// query is a range of samples with its options.
type query struct {
	span
	isReverse bool
	isLatest  bool
	count     int64

	times              []int64 // sorted; nil: all
	hasValues          bool
	minValue, maxValue float64

	kind aggregation
	buckets
	withEmpty bool
	shownMs   int64 // the time of a bucket in the reply, from its start
}

// parseQuery reads the span and the options. other reads an option that is not one of a range, or returns false.
func parseQuery(a *arguments, isReverse bool, other func() bool) *query {
	const errAlign, errBucket = "ERR TSDB: unknown ALIGN parameter", "ERR TSDB: unknown BUCKETTIMESTAMP parameter"
	isFromStart, isToEnd := string(a.rest[0]) == "-", string(a.rest[1]) == "+"
	q := &query{span: a.span(), isReverse: isReverse, count: math.MaxInt64}
	isAligned, halves := false, 0
	for len(a.rest) > 0 {
		switch {
		case a.option("latest"):
			q.isLatest = true
		case a.option("count"):
			a.RefuseIf(len(a.rest) == 0, "ERR TSDB: COUNT argument is missing")
			q.count = a.integer("ERR TSDB: Couldn't parse COUNT")
			a.RefuseIf(q.count < 1, "ERR TSDB: Invalid COUNT value")
		case a.option("filter_by_ts"):
			q.times = a.times()
		case a.option("filter_by_value"):
			a.RefuseIf(len(a.rest) < 2, "ERR TSDB: FILTER_BY_VALUE one or more arguments are missing")
			q.minValue, q.maxValue = a.float("ERR TSDB: Couldn't parse MIN"), a.float("ERR TSDB: Couldn't parse MAX")
			q.hasValues = true
		case a.option("aggregation"):
			q.kind, q.durationMs = a.aggregation()
		case a.option("align"):
			a.refuseArityIf(len(a.rest) == 0)
			isAligned = true
			switch {
			case a.option("start") || a.option("-"):
				a.RefuseIf(isFromStart, "ERR TSDB: start alignment can only be used with explicit start timestamp")
				q.alignMs = q.from
			case a.option("end") || a.option("+"):
				a.RefuseIf(isToEnd, "ERR TSDB: end alignment can only be used with explicit end timestamp")
				q.alignMs = q.to
			default:
				q.alignMs = a.time(errAlign)
			}
		case a.option("empty"):
			q.withEmpty = true
		case a.option("buckettimestamp"):
			a.refuseArityIf(len(a.rest) == 0)
			halves = a.oneOf(errBucket, "start", "-", "mid", "~", "end", "+") / 2
		case !other():
			a.refuseNext()
		}
	}
	a.RefuseIf(isAligned && q.kind == noAggregation, "ERR TSDB: ALIGN parameter can only be used with AGGREGATION")
	q.shownMs = [...]int64{0, q.durationMs / 2, q.durationMs}[halves]
	return q
}

func (a *arguments) times() []int64 {
	var times []int64
	for ; len(a.rest) > 0; a.rest = a.rest[1:] {
		ms, ok := resp.ParseInt(a.rest[0])
		if !ok || ms < 0 {
			break
		}
		a.Count(2)
		times = append(datatype.Grow(a, times, 1, 8), ms)
	}
	a.RefuseIf(times == nil, "ERR TSDB: FILTER_BY_TS one or more arguments are missing")
	slices.Sort(times)
	return slices.Compact(times)
}

// result returns the samples of the reply.
func (q *query) result(c datatype.Call, key []byte, s *series) iter.Seq[sample] {
	samples := q.filtered(c, key, s)
	if q.kind != noAggregation {
		unbucketed := samples
		samples = func(yield func(sample) bool) { (&bucketWalk{query: q, series: s, yield: yield}).run(unbucketed) }
	}
	return func(yield func(sample) bool) {
		left := q.count
		for x := range samples {
			left--
			if !yield(x) || left == 0 {
				return
			}
		}
	}
}

// filtered returns the samples that pass the filters, with the open bucket of LATEST.
func (q *query) filtered(c datatype.Call, key []byte, s *series) iter.Seq[sample] {
	var latest sample
	hasLatest := false
	if q.isLatest {
		latest, hasLatest = s.latest(c, key)
		hasLatest = hasLatest && q.has(latest.ms) && (latest.ms > s.last.ms || s.isEmpty()) && q.passes(latest)
	}
	return func(yield func(sample) bool) {
		if hasLatest && q.isReverse && !yield(latest) {
			return
		}
		for p := range q.spans() {
			for x := range s.between(p, q.isReverse) {
				if q.passes(x) && !yield(x) {
					return
				}
			}
		}
		if hasLatest && !q.isReverse {
			yield(latest)
		}
	}
}

// spans lets FILTER_BY_TS read only the chunks of its times.
func (q *query) spans() iter.Seq[span] {
	return func(yield func(span) bool) {
		if q.times == nil {
			yield(q.span)
		}
		for i := range q.times {
			if q.isReverse {
				i = len(q.times) - 1 - i
			}
			if ms := q.times[i]; q.has(ms) && !yield(span{ms, ms}) {
				return
			}
		}
	}
}

func (q *query) passes(x sample) bool {
	_, isListed := slices.BinarySearch(q.times, x.ms)
	return (isListed || q.times == nil) && (!q.hasValues || q.minValue <= x.value && x.value <= q.maxValue)
}

// bucketWalk aggregates samples in the direction of a query. Methods with a result return false after the last wanted
// bucket.
type bucketWalk struct {
	*query
	series  *series
	yield   func(sample) bool
	earlier sample // the last number before the empty buckets that the walk has reached
}

func (w *bucketWalk) run(samples iter.Seq[sample]) {
	a, bucket := accumulator{kind: w.kind}, nothing
	isWeighted := w.kind == ofTimeWeighted
	w.earlier = sample{maxMs, nan()}
	switch { // first and last go by the time
	case w.isReverse && w.kind == ofFirst:
		a.kind = ofLast
	case w.isReverse && w.kind == ofLast:
		a.kind = ofFirst
	}
	var entryMs, exitMs int64
	for x := range samples {
		if !bucket.has(x.ms) {
			next := w.of(x.ms)
			if bucket != nothing {
				a.leave(x, exitMs)
				if !w.end(&a, bucket) {
					return
				}
				a = a.following()
			} else if isWeighted {
				a.previous, a.hasPrevious = w.neighbour(x.ms, !w.isReverse)
			}
			if (bucket != nothing || isWeighted) && !w.fill(bucket, next) {
				return
			}
			bucket = next
			entryMs, exitMs = w.edges(bucket)
			if w.isReverse {
				entryMs, exitMs = exitMs, entryMs
			}
		}
		a.add(x, entryMs)
	}
	if isWeighted && a.count > 0 {
		if next, found := w.neighbour(a.previous.ms, w.isReverse); found {
			a.leave(next, exitMs)
		}
	}
	if (bucket == nothing || w.end(&a, bucket)) && isWeighted {
		w.fill(bucket, nothing)
	}
}

func (w *bucketWalk) neighbour(ms int64, isEarlier bool) (_ sample, found bool) {
	if isEarlier {
		return w.series.before(ms)
	}
	return w.series.after(ms)
}

// edges returns the part of a bucket that a time-weighted average covers.
func (w *bucketWalk) edges(bucket span) (fromMs, toMs int64) {
	return max(bucket.from, w.from), min(bucket.end(), w.to)
}

func (w *bucketWalk) end(a *accumulator, bucket span) bool {
	switch {
	case a.count > 0:
		if !w.isReverse {
			w.earlier.value = a.value()
		}
		return w.emit(bucket, a.value())
	case w.withEmpty:
		value, _ := w.emptyValues(bucket)
		return w.emit(bucket, value(bucket))
	}
	return true
}

func (w *bucketWalk) emit(bucket span, value float64) bool {
	w.series.Count(1)
	return w.yield(sample{plus(bucket.from, w.shownMs), value})
}

// fill emits the empty buckets that the walk passes between two others. nothing stands for an end of the query.
func (w *bucketWalk) fill(earlier, later span) bool {
	if w.isReverse {
		earlier, later = later, earlier
	}
	gap := w.span
	if earlier != nothing {
		gap.from = earlier.end()
	}
	if later != nothing {
		gap.to = later.from - 1
	}
	if !w.withEmpty || gap.from > gap.to || earlier.to == maxMs {
		return true
	}
	bucket := w.of(gap.from)
	if w.isReverse {
		bucket = w.of(gap.to)
	}
	value, isKnown := w.emptyValues(bucket)
	for isKnown {
		switch {
		case !w.emit(bucket, value(bucket)):
			return false
		case w.isReverse && bucket.from > gap.from:
			bucket = w.of(bucket.from - 1)
		case !w.isReverse && bucket.to < gap.to:
			bucket = w.of(bucket.to + 1)
		default:
			return true
		}
	}
	return true
}

// emptyValues returns the values of the empty buckets around one. A time-weighted average needs a sample on each side.
func (w *bucketWalk) emptyValues(around span) (_ func(bucket span) float64, isKnown bool) {
	value := nan()
	switch {
	case w.kind == ofSum || w.kind.counts():
		value = 0
	case w.kind == ofLast:
		if w.isReverse && w.earlier.ms >= around.from {
			w.lookAhead(around.from - 1)
		}
		value = w.earlier.value
	case w.kind == ofTimeWeighted:
		ms, _ := w.edges(around)
		before, hasBefore := w.series.before(ms)
		if after, hasAfter := w.series.after(ms - 1); hasBefore && hasAfter {
			return func(bucket span) float64 {
				fromMs, toMs := w.edges(bucket)
				return (between(before, after, fromMs).value + between(before, after, toMs).value) / 2
			}, true
		}
	}
	return func(span) float64 { return value }, w.kind != ofTimeWeighted
}

// lookAhead finds the last number of the query up to a time, which a reverse walk has not reached.
func (w *bucketWalk) lookAhead(toMs int64) {
	rest := *w.query
	rest.to, rest.isLatest, w.earlier = toMs, false, sample{-1, nan()}
	for x := range rest.filtered(nil, nil, w.series) {
		if !math.IsNaN(x.value) {
			w.earlier = x
			return
		}
	}
}
