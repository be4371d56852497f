package number

import "math"

// double is a number of about 106 bits: hi + lo, where hi is the float64 nearest to it.
type double struct{ hi, lo float64 }

// sum adds without a rounding error.
func sum(a, b float64) double {
	s := a + b
	b2 := s - a
	return double{s, (a - (s - b2)) + (b - b2)}
}

// product multiplies without a rounding error.
func product(a, b float64) double {
	p := float64(a * b)
	return double{p, math.FMA(a, b, -p)}
}

func (x double) add(y double) double {
	high, low := sum(x.hi, y.hi), sum(x.lo, y.lo)
	high = sum(high.hi, high.lo+low.hi)
	return sum(high.hi, high.lo+low.lo)
}

func (x double) sub(y double) double { return x.add(double{-y.hi, -y.lo}) }

func (x double) mul(y double) double {
	p := product(x.hi, y.hi)
	return sum(p.hi, p.lo+(float64(x.hi*y.lo)+float64(x.lo*y.hi)))
}

func (x double) div(y double) double {
	first := x.hi / y.hi
	rest := x.sub(y.mul(double{hi: first}))
	second := rest.hi / y.hi
	rest = rest.sub(y.mul(double{hi: second}))
	return sum(first, second).add(double{hi: rest.hi / y.hi})
}

// over divides by a float64, which is faster than div.
func (x double) over(d float64) double {
	first := x.hi / d
	return sum(first, (math.FMA(-first, d, x.hi)+x.lo)/d)
}

// times multiplies by a power of two.
func (x double) times(power float64) double {
	return double{float64(x.hi * power), float64(x.lo * power)}
}

// sqrt requires x ≥ 0.
func (x double) sqrt() double {
	if x.hi == 0 {
		return double{}
	}
	root := math.Sqrt(x.hi)
	return sum(root, x.sub(product(root, root)).hi/(2*root))
}

// SeriesCost estimates the time that an argument adds to Exp, Log, Pow, Sin and the like, in instructions of Lua. The
// terms of a tiny one are subnormal numbers, which some processors multiply slowly.
func SeriesCost(x float64) int {
	const usual, ofTiny, tiny = 50, 500, 1e-30
	if x != 0 && math.Abs(x) < tiny {
		return ofTiny
	}
	return usual
}
