package resp

import (
	"math"
	"math/big"
	"math/bits"
	"strconv"
)

// Redis 7.2 prints doubles with the algorithm Grisu2 (Florian Loitsch, "Printing Floating-Point
// Numbers Quickly and Accurately with Integers", 2010). Its digits always read back as the same
// double. For about one double in a thousand they are not the shortest or the nearest ones, so
// package strconv prints others.

// AppendFloat appends the text of a double, as Redis 7.2 prints it: 0.1, 3, 1e+20, 1e-7, -inf, nan.
func AppendFloat(dst []byte, f float64) []byte {
	const maxWhole = 1 << 62
	switch {
	case f == 0 || math.IsInf(f, 0) || math.IsNaN(f):
		return appendG17(dst, f)
	case math.Abs(f) <= maxWhole && f == math.Trunc(f):
		return strconv.AppendInt(dst, int64(f), 10)
	case f < 0:
		dst = append(dst, '-')
	}
	n, exponent := grisu2(math.Abs(f))
	var buffer [20]byte
	return appendDecimal(dst, strconv.AppendUint(buffer[:0], n, 10), exponent)
}

// appendDecimal appends digits × 10^exponent.
func appendDecimal(dst, digits []byte, exponent int) []byte {
	const zeros = "0000000"
	point := len(digits) + exponent // the number of digits before it
	switch isPlain := exponent < 0 && (exponent > -7 || -3 < point && point < 5); {
	case 0 <= exponent && exponent <= len(zeros):
		return append(append(dst, digits...), zeros[:exponent]...)
	case isPlain && point > 0:
		return append(append(append(dst, digits[:point]...), '.'), digits[point:]...)
	case isPlain:
		return append(append(append(dst, "0."...), zeros[:-point]...), digits...)
	}
	dst = append(dst, digits[0])
	if len(digits) > 1 {
		dst = append(append(dst, '.'), digits[1:]...)
	}
	dst = append(dst, 'e')
	if point > 0 {
		dst = append(dst, '+')
	}
	return strconv.AppendInt(dst, int64(point-1), 10)
}

// grisu2 returns a short decimal number, n × 10^exponent, that is nearer to f than to any other
// double. f is positive and finite.
func grisu2(f float64) (n uint64, exponent int) {
	low, exact, high, twos := interval(f)
	p := powerFor(twos)
	low, exact, high = p.times(low)+1, p.times(exact), p.times(high)-1 // narrower, because the products are rounded

	// The three are fixed-point numbers now. Cut digits off high as long as it stays above low.
	point := uint(-(twos + p.twos + 64))
	width, excess := high-low, high-exact
	n, exponent = high>>point, -p.tens
	unit := uint64(1) << point // the value of the last digit of n
	cut := high % unit
	if cut <= width {
		for n >= 10 && cut+n%10*unit <= width {
			n, cut, unit, exponent = n/10, cut+n%10*unit, unit*10, exponent+1
		}
	} else {
		for cut >= width {
			cut, width, excess = cut*10, width*10, excess*10
			n, cut, exponent = n*10+cut>>point, cut%unit, exponent-1
		}
	}

	// Lower the last digit while this brings n nearer to f.
	for cut < excess && width-cut >= unit && (cut+unit < excess || cut+unit-excess < excess-cut) {
		n, cut = n-1, cut+unit
	}
	return n, exponent
}

// interval returns f and the ends of the range of numbers that round to f, as multiples of 2^twos.
// high uses all 64 bits.
func interval(f float64) (low, exact, high uint64, twos int) {
	const leadingBit = 1 << 52
	mantissa, biased := math.Float64bits(f)%leadingBit, int(math.Float64bits(f)/leadingBit)
	if biased > 0 {
		mantissa += leadingBit
	}
	exact = 4 * mantissa
	low, high = exact-2, exact+2
	if mantissa == leadingBit { // below a power of two, doubles are twice as dense
		low++
	}
	shift := bits.LeadingZeros64(high)
	return low << shift, exact << shift, high << shift, max(biased, 1) - 1077 - shift
}

// power is 10^tens, rounded to mantissa × 2^twos. The mantissa uses all 64 bits.
type power struct {
	mantissa   uint64
	twos, tens int
}

// times returns the rounded upper half of the product.
func (p *power) times(n uint64) uint64 {
	upper, lower := bits.Mul64(n, p.mantissa)
	return upper + lower>>63
}

// powers has every eighth power of ten. Other powers would give other digits than Redis's.
var powers = func() (all []power) {
	for tens := -348; tens <= 340; tens += 8 {
		exact, _ := new(big.Rat).SetString("1e" + strconv.Itoa(tens))
		f := new(big.Float).SetPrec(64).SetRat(exact)
		twos := f.MantExp(f) - 64
		mantissa, _ := f.SetMantExp(f, 64).Uint64()
		all = append(all, power{mantissa, twos, tens})
	}
	return all
}()

// powerFor returns the smallest power whose product with a multiple of 2^twos has at most 60 bits
// after the point. Then a multiplication of these bits by ten cannot overflow.
func powerFor(twos int) *power {
	const maxStep = 27 // between the exponents of two powers
	least := -60 - 64 - twos
	i := (least - powers[0].twos) / maxStep
	for powers[i].twos < least {
		i++
	}
	return &powers[i]
}
