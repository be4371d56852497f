package expr

import (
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
	"<":  {comparisonPrecedence, ordering(func(a, b float64) bool { return a < b })},
	"<=": {comparisonPrecedence, ordering(func(a, b float64) bool { return a <= b })},
	">":  {comparisonPrecedence, ordering(func(a, b float64) bool { return a > b })},
	">=": {comparisonPrecedence, ordering(func(a, b float64) bool { return a >= b })},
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
		a, b, ok := comparands(c, left, right)
		return booleanOf((ok && a == b) == wantsEqual), nil
	}
}

func ordering(holds func(a, b float64) bool) operation {
	return func(c Counter, left, right Value) (Value, error) {
		a, b, ok := comparands(c, left, right)
		if ok {
			return booleanOf(holds(a, b)), nil
		}
		culprit := left
		if left.Kind == Number {
			culprit = right
		}
		return Value{}, errorf("Error converting string '%s' to number", excerpt(culprit.Text))
	}
}

// comparands returns two numbers that compare as the values do. A Number makes the other side a number too, which
// may fail. Null is lower than everything else.
func comparands(c Counter, left, right Value) (a, b float64, ok bool) {
	hasNumber := left.Kind == Number || right.Kind == Number
	if !hasNumber || left.isNull() || right.isNull() {
		measure(c, left)
		return float64(Compare(left, right)), 0, true
	}
	return floats(c, left, right)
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
