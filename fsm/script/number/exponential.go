package number

import "math"

var ln2 = double{0x1.62e42fefa39efp-1, 0x1.abc9e3b39803fp-56}

var ln10 = double{0x1.26bb1bbb55516p+1, -0x1.f48ad494ea3e9p-53}

// beyondExp is an exponent for which e^x is too large for a float64, even when halved.
const beyondExp = 800

// expParts returns m and k so that e^x = (1+m)·2^k. For |x| < 0.3, k is 0.
func expParts(x double) (m double, k int) {
	halvings := 8
	whole := math.RoundToEven(x.hi / ln2.hi)
	x = x.sub(ln2.mul(double{hi: whole})).times(1 / float64(int(1)<<halvings))
	const terms = 9 // of Taylor's series, computed from its end: x·(1 + x/2·(1 + x/3·(…)))
	m = double{hi: 1}
	for n := terms; n > 1; n-- {
		m = m.mul(x).over(float64(n)).add(double{hi: 1})
	}
	for m = m.mul(x); halvings > 0; halvings-- {
		m = m.times(2).add(m.mul(m)) // (1+m)² = 1 + 2m + m²
	}
	return m, int(whole)
}

func exp(x double) float64 {
	switch {
	case x.hi > beyondExp:
		return math.Inf(1)
	case x.hi < -beyondExp:
		return 0
	}
	m, k := expParts(x)
	return math.Ldexp(m.add(double{hi: 1}).hi, k)
}

// Exp returns e^x.
func Exp(x float64) float64 {
	if x != x {
		return x
	}
	return exp(double{hi: x})
}

// log requires a finite x > 0.
func log(x float64) double {
	fraction, exponent := math.Frexp(x)
	if fraction < math.Sqrt2/2 {
		fraction, exponent = 2*fraction, exponent-1
	}
	// ln f = 2·artanh(s) with s = (f-1)/(f+1), and artanh(s) = s·(1 + s²/3 + s⁴/5 + …).
	s := sum(fraction, -1).div(sum(fraction, 1))
	square := s.mul(s)
	total := double{}
	for n := 43.0; n > 0; n -= 2 {
		total = double{hi: 1}.over(n).add(total.mul(square))
	}
	return ln2.mul(double{hi: float64(exponent)}).add(s.mul(total).times(2))
}

// hasPlainLog reports whether x is positive and finite.
func hasPlainLog(x float64) bool { return x > 0 && x <= math.MaxFloat64 }

func specialLog(x, ofNegative float64) float64 {
	switch {
	case x == 0:
		return math.Inf(-1)
	case x < 0:
		return ofNegative
	}
	return x // infinite or NaN
}

// Log returns the natural logarithm of x.
func Log(x float64) float64 {
	if !hasPlainLog(x) {
		return specialLog(x, negativeNaN)
	}
	return log(x).hi
}

// Log10 returns the logarithm of x to the base 10.
func Log10(x float64) float64 {
	if !hasPlainLog(x) {
		return specialLog(x, math.NaN())
	}
	return log(x).div(ln10).hi
}

// Pow returns x^y.
func Pow(x, y float64) float64 {
	magnitude := math.Abs(x)
	switch {
	case y == 2 && x == x:
		return float64(x * x)
	case y == 0 || x == 1:
		return 1
	case x != x && isOdd(y):
		return math.Abs(x)
	case x != x:
		return x
	case y != y:
		return y
	case x == 0 || isSpecial(x) || isSpecial(y):
		return math.Pow(x, y) // 0, 1 or infinite
	case y == 1:
		return x
	case y == 0.5 && x > 0:
		return math.Sqrt(x)
	case x < 0 && math.Trunc(y) != y:
		return negativeNaN
	}
	result, ok := wholePower(x, y)
	if ok {
		return result
	}
	logarithm := log(magnitude)
	if estimate := float64(logarithm.hi * y); math.Abs(estimate) > beyondExp {
		result = exp(double{hi: estimate})
	} else {
		result = exp(logarithm.mul(double{hi: y}))
	}
	if x < 0 && isOdd(y) {
		return -result
	}
	return result
}

func isOdd(y float64) bool { return math.Abs(math.Mod(y, 2)) == 1 }

// Sinh returns the hyperbolic sine of x.
func Sinh(x float64) float64 {
	magnitude := math.Abs(x)
	switch {
	case magnitude < 1e-100 || isSpecial(x):
		return x
	case magnitude > beyondExp:
		return math.Copysign(math.Inf(1), x)
	}
	m, k := expParts(double{hi: magnitude})
	one := double{hi: 1}
	e := m.add(one)
	if k == 0 { // (e^x - e^-x) / 2 without loss of digits
		return math.Copysign(m.add(m.div(e)).hi/2, x)
	}
	inverse := one.div(e).times(math.Ldexp(1, max(-2*k, -200)))
	return math.Copysign(math.Ldexp(e.sub(inverse).hi, k-1), x)
}

// Cosh returns the hyperbolic cosine of x.
func Cosh(x float64) float64 {
	if x != x {
		return x
	}
	x = math.Abs(x)
	if x > beyondExp {
		return math.Inf(1)
	}
	m, k := expParts(double{hi: x})
	one := double{hi: 1}
	e := m.add(one)
	inverse := one.div(e).times(math.Ldexp(1, max(-2*k, -200)))
	return math.Ldexp(e.add(inverse).hi, k-1)
}

// Tanh returns the hyperbolic tangent of x.
func Tanh(x float64) float64 {
	magnitude := math.Abs(x)
	switch {
	case x != x || magnitude < 1e-100:
		return x
	case magnitude > 20:
		return math.Copysign(1, x)
	}
	m, k := expParts(double{hi: 2 * magnitude})
	one := double{hi: 1}
	if k != 0 {
		m = m.add(one).times(math.Ldexp(1, k)).sub(one)
	}
	return math.Copysign(m.div(m.add(double{hi: 2})).hi, x)
}
