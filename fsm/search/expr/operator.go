package expr

import (
	"cmp"
	"math"

	"redoubt/fsm/script/number"
)

type precedence uint8

const (
	orPrecedence precedence = iota
	andPrecedence
	comparisonPrecedence
	sumPrecedence
	productPrecedence
	powerPrecedence
)

// operator is a binary operator.
type operator struct {
	precedence precedence
	apply      operation
}

type operation func(c Counter, left, right Value) (Value, error)

var operators = map[string]*operator{
	"||": {orPrecedence, truthOfRight},
	"&&": {andPrecedence, truthOfRight},
	"==": {comparisonPrecedence, equality(true)},
	"!=": {comparisonPrecedence, equality(false)},
	"<":  {comparisonPrecedence, ordering(func(order int) bool { return order < 0 })},
	"<=": {comparisonPrecedence, ordering(func(order int) bool { return order <= 0 })},
	">":  {comparisonPrecedence, ordering(func(order int) bool { return order > 0 })},
	">=": {comparisonPrecedence, ordering(func(order int) bool { return order >= 0 })},
	"+":  {sumPrecedence, arithmetic(func(_ Counter, a, b float64) float64 { return a + b })},
	"-":  {sumPrecedence, arithmetic(func(_ Counter, a, b float64) float64 { return a - b })},
	"*":  {productPrecedence, arithmetic(func(_ Counter, a, b float64) float64 { return a * b })},
	"/":  {productPrecedence, arithmetic(quotient)},
	"%":  {productPrecedence, arithmetic(remainder)},
	"^":  {powerPrecedence, arithmetic(power)},
}

// isDecidedBy reports whether the operator is a logical one that does not need its right side.
func (op *operator) isDecidedBy(left Value) bool {
	return op.precedence == orPrecedence && left.IsTrue() || op.precedence == andPrecedence && !left.IsTrue()
}

func truthOfRight(_ Counter, _, right Value) (Value, error) { return booleanOf(right.IsTrue()), nil }

func equality(wantsEqual bool) operation {
	return func(c Counter, left, right Value) (Value, error) {
		order, ok := orderOf(c, left, right)
		return booleanOf((ok && order == 0) == wantsEqual), nil
	}
}

func ordering(holds func(order int) bool) operation {
	return func(c Counter, left, right Value) (Value, error) {
		if order, ok := orderOf(c, left, right); ok {
			return booleanOf(holds(order)), nil
		}
		culprit := left
		if left.Kind == Number {
			culprit = right
		}
		return Value{}, errorf("Error converting string '%s' to number", excerpt(culprit.Text))
	}
}

// orderOf compares as the operators of Redis do. Null is lower than everything else. A Number makes the other side a
// number too, which may fail. NaN equals each number. Two lists compare by their first items, and for a String a list
// is the empty one.
func orderOf(c Counter, left, right Value) (order int, ok bool) {
	measure(c, left)
	switch {
	case left.isNull() || right.isNull():
		return Compare(left, right), true
	case left.Kind == Number || right.Kind == Number:
		a, b, ok := floats(c, left, right)
		if math.IsNaN(a) || math.IsNaN(b) {
			return 0, ok
		}
		return cmp.Compare(a, b), ok
	case left.Kind != List || right.Kind != List:
		return Compare(StringOf(left.Text), StringOf(right.Text)), true
	case len(left.List) == 0 || len(right.List) == 0:
		return cmp.Compare(len(left.List), len(right.List)), true
	}
	return orderOf(c, left.List[0], right.List[0])
}

func floats(c Counter, left, right Value) (a, b float64, ok bool) {
	a, isLeftNumber := left.countedFloat(c)
	b, isRightNumber := right.countedFloat(c)
	return a, b, isLeftNumber && isRightNumber
}

func arithmetic(calculate func(c Counter, a, b float64) float64) operation {
	return func(c Counter, left, right Value) (Value, error) {
		a, b, ok := floats(c, left, right)
		if !ok {
			return Value{}, errNotNumeric
		}
		return NumberOf(calculate(c, a, b)), nil
	}
}

// As in Redis Stack, a division by zero has no result, and not an infinite one.
func quotient(_ Counter, a, b float64) float64 {
	if b == 0 {
		return math.NaN()
	}
	return a / b
}

func remainder(c Counter, a, b float64) float64 {
	const bitsPerStep = 8
	_, exponentA := math.Frexp(a)
	_, exponentB := math.Frexp(b)
	c.Count(max(0, exponentA-exponentB) / bitsPerStep)
	return number.Mod(a, b)
}

func power(c Counter, a, b float64) float64 {
	c.Count((number.SeriesCost(a) + number.SeriesCost(b)) / instructionsPerStep)
	return number.Pow(a, b)
}
