package vectorset

import (
	"bytes"
	"math"

	"redoubt/fsm/datatype"
	"redoubt/fsm/script/number"
)

// kind is the type of a value in a filter. true and false are the numbers 1 and 0.
type kind uint8

const (
	numberKind kind = iota
	textKind
	listKind
	nullKind
	selectorKind // only in a program; the text is the name of an attribute
	operatorKind // only in a program
)

type value struct {
	kind     kind
	operator operator
	number   float64
	text     []byte
	list     []value
}

const valueBytes = 64

type operator uint8

const (
	opOpen operator = iota
	opClose
	opNot
	opPower
	opTimes
	opDivide
	opModulo
	opPlus
	opMinus
	opAbove
	opAtLeast
	opBelow
	opAtMost
	opEqual
	opUnequal
	opIn
	opAnd
	opOr
)

// filter is an expression of FILTER.
type filter struct {
	datatype.Counter
	program []value // in postfix order

	// Memory for one run.
	stack, elements []value
	unescaped       []byte
}

func (f *filter) with(list []value, v value) []value {
	return append(datatype.Grow(f, list, 1, valueBytes), v)
}

// accepts runs the program. An attribute that is missing or an object makes the whole expression false.
func (f *filter) accepts(attributes []byte) bool {
	const scannedBytesPerStep = 32
	f.Count(len(f.program))
	f.stack, f.elements, f.unescaped = f.stack[:0], f.elements[:0], f.unescaped[:0]
	for _, v := range f.program {
		top := len(f.stack) - 1
		switch {
		case v.kind == selectorKind:
			f.Count(len(attributes) / scannedBytesPerStep)
			attribute, found := f.attribute(attributes, v.text)
			if !found {
				return false
			}
			f.stack = f.with(f.stack, attribute)
		case v.kind != operatorKind:
			f.stack = f.with(f.stack, v)
		case v.operator == opNot:
			f.stack[top] = truth(!f.stack[top].isTrue())
		default:
			f.stack[top-1] = f.apply(v.operator, f.stack[top-1], f.stack[top])
			f.stack = f.stack[:top]
		}
	}
	return f.stack[0].isTrue()
}

func truth(b bool) value {
	if b {
		return value{number: 1}
	}
	return value{}
}

func (v value) isTrue() bool { return v.number != 0 || len(v.text) > 0 || v.kind == listKind }

// maxNumberBytes is the longest number that Redis reads.
const maxNumberBytes = 255

// parseNumber accepts what strtod reads to its end.
func (f *filter) parseNumber(text []byte) (_ float64, ok bool) {
	const instructionsPerStep = 8
	if len(text) > maxNumberBytes {
		return 0, false
	}
	f.Count(1 + number.ParseCost(text)/instructionsPerStep)
	x, length := number.ParsePrefix(string(text))
	return x, length == len(text)
}

// numberOf returns 0 for all that is no number and no text with a number.
func (f *filter) numberOf(v value) float64 {
	if v.kind == textKind {
		if x, ok := f.parseNumber(v.text); ok {
			return x
		}
	}
	return v.number
}

func (f *filter) areEqual(a, b value) bool {
	const comparedBytesPerStep = 1024
	f.Count(1 + min(len(a.text), len(b.text))/comparedBytesPerStep)
	switch {
	case a.kind == textKind && b.kind == textKind:
		return bytes.Equal(a.text, b.text)
	case a.kind == nullKind || b.kind == nullKind:
		return a.kind == b.kind
	}
	return f.numberOf(a) == f.numberOf(b)
}

func (f *filter) isIn(a, b value) bool {
	const searchedBytesPerStep = 64
	for _, element := range b.list {
		if f.areEqual(a, element) {
			return true
		}
	}
	f.Count(len(b.text) / searchedBytesPerStep)
	return a.kind == textKind && b.kind == textKind && bytes.Contains(b.text, a.text)
}

func (f *filter) apply(op operator, a, b value) value {
	const powerSteps = 20
	switch op {
	case opAnd:
		return truth(a.isTrue() && b.isTrue())
	case opOr:
		return truth(a.isTrue() || b.isTrue())
	case opEqual, opUnequal:
		return truth(f.areEqual(a, b) == (op == opEqual))
	case opIn:
		return truth(f.isIn(a, b))
	default:
	}
	x, y := f.numberOf(a), f.numberOf(b)
	switch op {
	case opPower:
		f.Count(powerSteps)
		return value{number: number.Pow(x, y)}
	case opModulo:
		f.Count(powerSteps)
		return value{number: math.Mod(x, y)}
	case opTimes:
		return value{number: x * y}
	case opDivide:
		return value{number: x / y}
	case opPlus:
		return value{number: x + y}
	case opMinus:
		return value{number: x - y}
	case opAbove:
		return truth(x > y)
	case opAtLeast:
		return truth(x >= y)
	case opBelow:
		return truth(x < y)
	default:
		return truth(x <= y)
	}
}
