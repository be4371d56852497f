package expr

import (
	"math"
	"math/bits"
	"slices"
)

// accumulatorBytes is the size of the largest accumulator of an empty group.
const accumulatorBytes = 160

// itemsOf returns the items of the first property if it is a List, and else this property alone.
func itemsOf(properties []Value) []Value {
	if properties[0].Kind == List {
		return properties[0].List
	}
	return properties[:1]
}

// rowCount is COUNT.
type rowCount struct {
	counter Counter
	rows    int
}

func (a *rowCount) Add([]Value) {
	a.counter.Count(1)
	a.rows++
}

func (a *rowCount) Result() Value { return NumberOf(float64(a.rows)) }

// sum is SUM or AVG. Without any number, both are NaN.
type sum struct {
	counter   Counter
	isAverage bool
	n, total  float64
}

func (a *sum) Add(properties []Value) {
	a.counter.Count(1)
	if f, ok := properties[0].countedFloat(a.counter); ok {
		a.n++
		a.total += f
	}
}

func (a *sum) Result() Value {
	switch {
	case a.n == 0:
		return NumberOf(math.NaN())
	case a.isAverage:
		return NumberOf(a.total / a.n)
	}
	return NumberOf(a.total)
}

// extreme is MIN or MAX.
type extreme struct {
	counter Counter
	isMax   bool
	best    float64
}

func (a *extreme) Add(properties []Value) {
	a.counter.Count(1)
	f := floatOrNaN(a.counter, properties[0])
	if a.isMax && f > a.best || !a.isMax && f < a.best {
		a.best = f
	}
}

func (a *extreme) Result() Value { return NumberOf(a.best) }

// deviation is STDDEV, the standard deviation of a sample, by Welford's method.
type deviation struct {
	counter Counter
	n, mean float64
	squares float64 // the sum of the squared distances from the mean
}

func (a *deviation) Add(properties []Value) {
	for _, item := range itemsOf(properties) {
		a.counter.Count(1)
		if f, ok := item.countedFloat(a.counter); ok {
			a.n++
			distance := f - a.mean
			a.mean += distance / a.n
			a.squares += float64(distance * (f - a.mean))
		}
	}
}

func (a *deviation) Result() Value {
	if a.n < 2 {
		return NumberOf(0)
	}
	return NumberOf(math.Sqrt(a.squares / (a.n - 1)))
}

// quantile is QUANTILE, by the nearest rank.
type quantile struct {
	counter  Counter
	fraction float64
	numbers  []float64
}

func (a *quantile) Add(properties []Value) {
	for _, item := range itemsOf(properties) {
		a.counter.Count(1)
		if f := floatOrNaN(a.counter, item); !math.IsNaN(f) {
			a.numbers = appendCounted(a.counter, a.numbers, representative(f), 8)
		}
	}
}

func (a *quantile) Result() Value {
	const comparisonsPerStep = 8
	n := len(a.numbers)
	if n == 0 {
		return NumberOf(math.NaN())
	}
	a.counter.Count(n * bits.Len(uint(n)) / comparisonsPerStep)
	slices.Sort(a.numbers)
	rank := int(math.Ceil(a.fraction * float64(n)))
	return NumberOf(a.numbers[max(rank, 1)-1])
}

// valueSet knows which values have occurred.
type valueSet struct {
	counter Counter
	keys    map[string]struct{}
}

// add reports whether the value is new.
func (s *valueSet) add(v Value) bool {
	const shortKeyBytes = 128
	var buffer [shortKeyBytes]byte
	key := buffer[:0]
	if size := measure(s.counter, v); size > shortKeyBytes+valueBytes {
		key = newText(s.counter, size)
	}
	key = AppendKey(key, v)
	if _, isKnown := s.keys[string(key)]; isKnown {
		return false
	}
	s.counter.Count(2)
	s.counter.Allocate(nodeBytes + len(key))
	if s.keys == nil {
		s.counter.Allocate(nodeBytes)
		s.keys = map[string]struct{}{}
	}
	s.keys[string(key)] = struct{}{}
	return true
}

// distinctCount is COUNT_DISTINCT and COUNT_DISTINCTISH. Both are exact.
type distinctCount struct{ seen valueSet }

func (a *distinctCount) Add(properties []Value) {
	a.seen.counter.Count(1)
	if !properties[0].isNull() {
		a.seen.add(properties[0])
	}
}

func (a *distinctCount) Result() Value { return NumberOf(float64(len(a.seen.keys))) }

// distinctList is TOLIST. The items are in the order of their first appearance.
type distinctList struct {
	seen  valueSet
	items []Value
}

func (a *distinctList) Add(properties []Value) {
	a.seen.counter.Count(1)
	for _, item := range itemsOf(properties) {
		if item.Kind != Missing && a.seen.add(item) {
			a.seen.counter.Allocate(len(item.Text))
			a.items = appendCounted(a.seen.counter, a.items, item, valueBytes)
		}
	}
}

func (a *distinctList) Result() Value { return Value{Kind: List, List: a.items} }

// firstValue is FIRST_VALUE. If there is a second property, rows are ordered by it, and those without it are last.
type firstValue struct {
	counter      Counter
	isDescending bool
	hasRow       bool
	value, rank  Value
	keptBytes    int // the most that these two have had
}

func (a *firstValue) Add(properties []Value) {
	var rank Value
	if len(properties) > 1 {
		rank = properties[1]
	}
	measure(a.counter, rank)
	if !a.hasRow || a.isBetter(rank) {
		a.hasRow, a.value, a.rank = true, properties[0], rank
		bytes := measure(a.counter, a.value) + measure(a.counter, rank)
		a.counter.Allocate(max(0, bytes-a.keptBytes))
		a.keptBytes = max(a.keptBytes, bytes)
	}
}

func (a *firstValue) isBetter(rank Value) bool {
	switch {
	case rank.isNull() || a.rank.isNull():
		return !rank.isNull()
	case a.isDescending:
		return Compare(rank, a.rank) > 0
	}
	return Compare(rank, a.rank) < 0
}

func (a *firstValue) Result() Value {
	if a.value.Kind == Missing {
		return Value{Kind: Null}
	}
	return a.value
}

// randomSample is RANDOM_SAMPLE, by reservoir sampling.
type randomSample struct {
	counter Counter
	size    int
	seen    uint64
	state   uint64 // of SplitMix64
	items   []Value
}

func (a *randomSample) Add(properties []Value) {
	a.counter.Count(1)
	v := properties[0]
	if v.Kind == Missing {
		return
	}
	a.seen++
	// A value counts as a copy. Otherwise lists of shared lists could grow exponentially from group to group.
	if len(a.items) < a.size {
		a.counter.Allocate(measure(a.counter, v))
		a.items = appendCounted(a.counter, a.items, v, valueBytes)
	} else if position := a.random() % a.seen; position < uint64(a.size) {
		a.counter.Allocate(measure(a.counter, v))
		a.items[position] = v
	}
}

func (a *randomSample) random() uint64 {
	a.state += 0x9E3779B97F4A7C15
	z := a.state
	z = (z ^ z>>30) * 0xBF58476D1CE4E5B9
	z = (z ^ z>>27) * 0x94D049BB133111EB
	return z ^ z>>31
}

func (a *randomSample) Result() Value { return Value{Kind: List, List: a.items} }
