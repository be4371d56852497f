package number

import "math"

// ToInt64 converts f as C does on x86-64: a value outside the range becomes the lowest int64.
func ToInt64(f float64) int64 {
	if f >= -1<<63 && f < 1<<63 {
		return int64(f)
	}
	return math.MinInt64
}

// ToUint64 converts f as C does on x86-64: negative numbers wrap around.
func ToUint64(f float64) uint64 {
	if f >= 1<<63 {
		return uint64(ToInt64(f-1<<63)) ^ 1<<63
	}
	return uint64(ToInt64(f))
}

// negativeNaN is the result of 0/0 on x86-64.
var negativeNaN = math.Float64frombits(0xfff8 << 48)

// isSpecial reports whether x is infinite or NaN.
func isSpecial(x float64) bool { return !(math.Abs(x) <= math.MaxFloat64) }

// invalid returns the result of a function for an argument that is infinite or NaN.
func invalid(x float64) float64 {
	if x != x {
		return x
	}
	return negativeNaN
}

// Mod returns the remainder of x / y, with the sign of x, as C's fmod does.
func Mod(x, y float64) float64 {
	switch {
	case x != x:
		return x
	case y != y:
		return y
	case y == 0 || isSpecial(x):
		return negativeNaN
	}
	return math.Mod(x, y)
}

// Sqrt returns the square root of x.
func Sqrt(x float64) float64 {
	if x < 0 {
		return negativeNaN
	}
	return math.Sqrt(x)
}
