package number

import (
	"math"
	"math/big"
)

var halfPi = double{0x1.921fb54442d18p+0, 0x1.1a62633145c07p-54}

// halfPiRest is the difference between π/2 and halfPi.
const halfPiRest = -0x1.f1976b7ed8fbcp-110

// halfPiDigits are the digits of π/2·2^1299 in base 16. They are needed for large angles.
const halfPiDigits = "c90fdaa22168c234c4c6628b80dc1cd129024e088a67cc74020bbea63b139b225" +
	"14a08798e3404ddef9519b3cd3a431b302b0a6df25f14374fe1356d6d51c245e4" +
	"85b576625e7ec6f44c42e9a637ed6b0bff5cb6f406b7edee386bfb5a899fa5ae9" +
	"f24117c4b1fe649286651ece45b3dc2007cb8a163bf0598da48361c55d39a6916" +
	"3fa8fd24cf5f83655d23dca3ad961c62f356208552bb9ed529077096966d670c3"

// reduce returns r and the quadrant q, 0 to 3, so that x = r + (4n+q)·π/2 and |r| ≤ π/4.
func reduce(x float64) (r double, q int) {
	const large = 1 << 30
	if math.Abs(x) >= large {
		return reduceLarge(x)
	}
	n := math.RoundToEven(x / halfPi.hi)
	r = double{hi: x}.sub(product(n, halfPi.hi)).sub(product(n, halfPi.lo)).sub(product(n, halfPiRest))
	return r, int(n) & 3
}

func reduceLarge(x float64) (r double, q int) {
	const precision = 2500
	digits, _ := new(big.Int).SetString(halfPiDigits, 16)
	quarter := new(big.Float).SetPrec(precision).SetInt(digits)
	quarter.SetMantExp(quarter, -1299)
	angle := new(big.Float).SetPrec(precision).SetFloat64(x)
	n, _ := new(big.Float).Quo(angle, quarter).Int(nil)
	quarters := new(big.Float).SetPrec(precision).SetInt(n)
	rest := angle.Sub(angle, new(big.Float).SetPrec(precision).Mul(quarter, quarters))
	r.hi, _ = rest.Float64()
	r.lo, _ = rest.Sub(rest, big.NewFloat(r.hi)).Float64()
	more, q := reduce(r.hi) // n is rounded towards 0, so the rest may be up to π/2
	q += int(new(big.Int).And(n, big.NewInt(3)).Int64())
	return more.add(double{hi: r.lo}), q & 3
}

// sincos requires |x| ≤ π/4, or slightly more.
func sincos(x double) (sin, cos double) {
	one := double{hi: 1}
	if math.Abs(x.hi) < 1e-100 {
		return x, one
	}
	square := x.mul(x)
	sin, cos = one, one
	for n := 28.0; n > 0; n -= 2 { // Taylor's series from their ends: 1 - x²/(2·3)·(1 - x²/(4·5)·(…))
		sin = one.sub(square.mul(sin).over(n * (n + 1)))
		cos = one.sub(square.mul(cos).over(n * (n - 1)))
	}
	return x.mul(sin), cos
}

// sincosOf requires a finite x.
func sincosOf(x float64) (sin, cos double) {
	r, q := reduce(x)
	sin, cos = sincos(r)
	if q&1 != 0 {
		sin, cos = cos, double{-sin.hi, -sin.lo}
	}
	if q&2 != 0 {
		sin, cos = double{-sin.hi, -sin.lo}, double{-cos.hi, -cos.lo}
	}
	return sin, cos
}

// Sin returns the sine of x.
func Sin(x float64) float64 {
	if x == 0 {
		return x // keeps the sign of -0
	}
	if isSpecial(x) {
		return invalid(x)
	}
	sin, _ := sincosOf(x)
	return sin.hi
}

// Cos returns the cosine of x.
func Cos(x float64) float64 {
	if isSpecial(x) {
		return invalid(x)
	}
	_, cos := sincosOf(x)
	return cos.hi
}

// Tan returns the tangent of x.
func Tan(x float64) float64 {
	if x == 0 {
		return x
	}
	if isSpecial(x) {
		return invalid(x)
	}
	sin, cos := sincosOf(x)
	if math.Abs(sin.hi) < 1e-100 {
		return sin.hi * cos.hi
	}
	return sin.div(cos).hi
}

// angle returns the angle between the x axis and the point (x, y). The point must not be 0, and
// neither very far away nor very near.
func angle(y, x double) double {
	guess := guessAngle(y.hi, x.hi)
	sin, cos := sincosOf(guess) // rotating the point back by the guess leaves a tiny angle
	rest := y.mul(cos).sub(x.mul(sin)).div(x.mul(cos).add(y.mul(sin)))
	return double{hi: guess}.add(rest)
}

// guessAngle returns the angle with about 14 correct digits.
func guessAngle(y, x float64) float64 {
	t := min(math.Abs(x), math.Abs(y)) / max(math.Abs(x), math.Abs(y))
	const halvings = 3
	for range halvings {
		t /= 1 + math.Sqrt(1+float64(t*t)) // the tangent of half the angle
	}
	square, total := float64(t*t), 0.0
	for n := 17.0; n > 0; n -= 2 { // t·(1 - t²/3 + t⁴/5 - …)
		total = 1/n - float64(square*total)
	}
	guess := float64(t*total) * (1 << halvings)
	if math.Abs(y) > math.Abs(x) {
		guess = halfPi.hi - float64(guess)
	}
	if x < 0 {
		guess = math.Pi - float64(guess)
	}
	return math.Copysign(guess, y)
}

// Atan2 returns the angle between the x axis and the point (x, y).
func Atan2(y, x float64) float64 {
	switch {
	case x != x:
		return x
	case y != y:
		return y
	case x == 0 || y == 0 || isSpecial(x) || isSpecial(y):
		return math.Atan2(y, x) // a multiple of π/4
	}
	_, exponent := math.Frexp(max(math.Abs(x), math.Abs(y)))
	nearX, nearY := math.Ldexp(x, -exponent), math.Ldexp(y, -exponent)
	if small := 1e-100; x > 0 && math.Abs(nearY) < small {
		return y / x
	}
	return angle(double{hi: nearY}, double{hi: nearX}).hi
}

// Atan returns the angle whose tangent is x.
func Atan(x float64) float64 { return Atan2(x, 1) }

// Asin returns the angle whose sine is x.
func Asin(x float64) float64 {
	if math.Abs(x) < 1e-100 || x != x {
		return x
	}
	if math.Abs(x) > 1 {
		return math.NaN()
	}
	return angle(double{hi: x}, sum(1, -x).mul(sum(1, x)).sqrt()).hi
}

// Acos returns the angle whose cosine is x.
func Acos(x float64) float64 {
	switch {
	case x != x:
		return x
	case math.Abs(x) > 1:
		return math.NaN()
	case x == 1:
		return 0
	}
	return angle(sum(1, -x).mul(sum(1, x)).sqrt(), double{hi: x}).hi
}
