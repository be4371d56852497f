package expr

import (
	"bytes"
	"math"

	"redoubt/internal/bigbytes"
)

// maxSampleSize bounds the size of RANDOM_SAMPLE and the resolution of QUANTILE, as in Redis.
const maxSampleSize = 1000

// Reducer is a parsed REDUCE clause. It never changes, so goroutines may share it.
type Reducer struct {
	properties  []string
	defaultName string
	start       starter
}

// starter returns the accumulator of an empty group.
type starter func(c Counter, seed uint64) Accumulator

// Accumulator reduces the rows of one group.
type Accumulator interface {
	// Add takes a row, where properties[i] is the value of Properties()[i] of the reducer. It may keep the
	// values, but not the slice.
	Add(properties []Value)
	// Result returns the value for the rows so far. It is never Missing, and valid until the next Add.
	Result() Value
}

// ParseReducer parses the name of a reducer and its arguments, without their number. The result does not refer
// to them.
func ParseReducer(name []byte, args [][]byte) (*Reducer, error) {
	p := reducerParser{name: name, args: args}
	start := p.reducer()
	if p.taken < len(args) {
		p.fail(errorf("Unknown argument `%s` at position %d for %s", excerpt(args[p.taken]), p.taken, excerpt(name)))
	}
	if p.err != nil {
		return nil, p.err
	}
	defaultName := appendLowerASCII([]byte("__generated_alias"), name)
	for i, arg := range args {
		if i > 0 {
			defaultName = append(defaultName, ',')
		}
		defaultName = appendLowerASCII(bigbytes.Grow(defaultName, len(arg)), bytes.TrimLeft(arg, "@"))
	}
	return &Reducer{p.properties, string(defaultName), start}, nil
}

// Properties returns the names of the properties that the reducer reads, without @. A name may occur twice.
// The caller must not change the result.
func (r *Reducer) Properties() []string { return r.properties }

// DefaultName returns the name of the result if the clause has no AS.
func (r *Reducer) DefaultName() string { return r.defaultName }

// New returns the accumulator for one group, which goes on to count with c. Only RANDOM_SAMPLE uses the seed.
func (r *Reducer) New(c Counter, seed uint64) Accumulator {
	c.Count(1)
	c.Allocate(accumulatorBytes)
	return r.start(c, seed)
}

// reducerParser reads the arguments of a reducer. It keeps the first error.
type reducerParser struct {
	name       []byte
	args       [][]byte
	taken      int
	properties []string
	err        error
}

func (p *reducerParser) reducer() starter {
	switch name := keyword(p.name); name {
	case "count":
		if len(p.args) > 0 {
			p.fail(errCountArgument)
		}
		return func(c Counter, _ uint64) Accumulator { return &rowCount{counter: c} }
	case "sum", "avg":
		p.property()
		return func(c Counter, _ uint64) Accumulator { return &sum{counter: c, isAverage: name == "avg"} }
	case "min":
		p.property()
		return func(c Counter, _ uint64) Accumulator { return &extreme{counter: c, best: math.Inf(1)} }
	case "max":
		p.property()
		return func(c Counter, _ uint64) Accumulator { return &extreme{counter: c, best: math.Inf(-1), isMax: true} }
	case "stddev":
		p.property()
		return func(c Counter, _ uint64) Accumulator { return &deviation{counter: c} }
	case "count_distinct", "count_distinctish":
		p.property()
		return func(c Counter, _ uint64) Accumulator { return &distinctCount{valueSet{counter: c}} }
	case "tolist":
		p.property()
		return func(c Counter, _ uint64) Accumulator { return &distinctList{seen: valueSet{counter: c}} }
	case "quantile":
		return p.quantile()
	case "first_value":
		return p.firstValue()
	case "random_sample":
		return p.randomSample()
	case "hll", "hll_sum", "collect":
		p.fail(errorf("ERR redoubt does not support the reducer %s", p.name))
	}
	p.fail(errorf("No such reducer: %s", excerpt(p.name)))
	return nil
}

// quantile parses: property fraction [resolution]. The result is exact, so the resolution has no effect.
func (p *reducerParser) quantile() starter {
	p.property()
	fraction := p.number(string(excerpt(p.name)))
	if fraction < 0 || fraction > 1 {
		p.fail(errPercentage)
	}
	if p.taken < len(p.args) {
		resolution := p.natural("<resolution>")
		if resolution < 1 || resolution > maxSampleSize {
			p.fail(errResolution)
		}
	}
	return func(c Counter, _ uint64) Accumulator { return &quantile{counter: c, fraction: fraction} }
}

// firstValue parses: property [BY property [ASC | DESC]].
func (p *reducerParser) firstValue() starter {
	p.property()
	isDescending := false
	if p.accept("by") {
		p.property()
		isDescending = !p.accept("asc") && p.accept("desc")
	}
	return func(c Counter, _ uint64) Accumulator { return &firstValue{counter: c, isDescending: isDescending} }
}

// randomSample parses: property size.
func (p *reducerParser) randomSample() starter {
	p.property()
	size := p.natural("<sample size>")
	if size > maxSampleSize {
		p.fail(errSampleSize)
	}
	return func(c Counter, seed uint64) Accumulator { return &randomSample{counter: c, size: size, state: seed} }
}

func (p *reducerParser) fail(err error) {
	if p.err == nil {
		p.err = err
	}
}

// accept takes the next argument if it is this word.
func (p *reducerParser) accept(word string) bool {
	if p.taken == len(p.args) || keyword(p.args[p.taken]) != word {
		return false
	}
	p.taken++
	return true
}

func (p *reducerParser) property() {
	if p.taken == len(p.args) {
		p.fail(errorf("Missing arguments for %s", p.name))
		return
	}
	p.properties = append(p.properties, string(bytes.TrimPrefix(p.args[p.taken], []byte("@"))))
	p.taken++
}

// number takes a number that is not NaN. An error calls it by the label.
func (p *reducerParser) number(label string) float64 {
	if p.taken == len(p.args) {
		p.fail(errorf("Bad arguments for %s: Expected an argument, but none provided", label))
		return 0
	}
	arg := p.args[p.taken]
	p.taken++
	f, ok := StringOf(arg).Float()
	if !ok || len(arg) == 0 || math.IsNaN(f) {
		p.fail(conversionError(label))
	}
	return f
}

// natural takes an integer that is not negative.
func (p *reducerParser) natural(label string) int {
	f := p.number(label)
	switch {
	case f != math.Trunc(f):
		p.fail(conversionError(label))
	case f < 0:
		p.fail(errorf("Bad arguments for %s: Value is outside acceptable bounds", label))
	}
	return saturate(f)
}

func conversionError(label string) error {
	return errorf("Bad arguments for %s: Could not convert argument to expected type", label)
}
