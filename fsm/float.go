package fsm

import (
	"bytes"
	"errors"
	"math"
	"math/big"
	"strconv"
	"strings"

	"redoubt/resp"
)

// INCRBYFLOAT uses the C type long double of x86-64: a mantissa of 64 bits and exponents up to
// 2^16383. A big.Float with this precision rounds in the same way as the processor. Only the
// range needs extra checks.
const (
	longDoublePrecision = 64
	longDoubleMaxExp    = 16384  // in big.Float's counting: mantissa in [0.5, 1)
	longDoubleMinExp    = -16444 // of the smallest denormal number
	longDoubleMaxText   = 5*1024 - 1
)

// parseLongDouble reads a floating-point number in all forms of C's strtold except NaN:
// decimal, hexadecimal and infinity.
func parseLongDouble(b []byte) (*big.Float, bool) {
	if len(b) == 0 || len(b) > longDoubleMaxText {
		return nil, false
	}
	text, negative := string(b), false
	if text[0] == '+' || text[0] == '-' {
		text, negative = text[1:], text[0] == '-'
	}
	if strings.EqualFold(text, "inf") || strings.EqualFold(text, "infinity") {
		return newLongDouble().SetInf(negative), true
	}
	exact, ok := parseRational(text)
	if !ok {
		return nil, false
	}
	f := newLongDouble().SetRat(exact)
	if f.Sign() != 0 && (exceedsLongDouble(f) || vanishesAsLongDouble(f)) {
		return nil, false
	}
	if negative {
		f.Neg(f)
	}
	return f, true
}

// parseRational reads an unsigned number without rounding it.
func parseRational(text string) (*big.Rat, bool) {
	base, exponentBase, exponentMark := 10, int64(10), "eE"
	if len(text) > 2 && text[0] == '0' && (text[1] == 'x' || text[1] == 'X') {
		base, exponentBase, exponentMark = 16, 2, "pP"
		text = text[2:]
	}
	exponent := int64(0)
	if i := strings.IndexAny(text, exponentMark); i >= 0 {
		var ok bool
		if exponent, ok = parseExponent(text[i+1:]); !ok {
			return nil, false
		}
		text = text[:i]
	}
	whole, fraction, _ := strings.Cut(text, ".")
	digits := whole + fraction
	if digits == "" || strings.Trim(strings.ToLower(digits), "0123456789abcdef"[:base]) != "" {
		return nil, false
	}
	mantissa, ok := new(big.Int).SetString(digits, base)
	if !ok || mantissa.Sign() == 0 {
		return new(big.Rat), ok
	}
	if base == 16 {
		exponent -= 4 * int64(len(fraction))
	} else {
		exponent -= int64(len(fraction))
	}
	// Beyond this limit the number is out of range, independent of its digits.
	const limit = 8 * longDoubleMaxText
	exponent = max(-limit, min(limit, exponent))
	scale := new(big.Int).Exp(big.NewInt(exponentBase), big.NewInt(max(exponent, -exponent)), nil)
	if exponent < 0 {
		return new(big.Rat).SetFrac(mantissa, scale), true
	}
	return new(big.Rat).SetInt(mantissa.Mul(mantissa, scale)), true
}

func parseExponent(text string) (int64, bool) {
	const limit = 1 << 32
	n, err := strconv.ParseInt(text, 10, 64) // after an overflow, it does not check the other digits
	return max(-limit, min(n, limit)), !errors.Is(err, strconv.ErrSyntax) && strings.Trim(text[1:], "0123456789") == ""
}

func newLongDouble() *big.Float {
	return new(big.Float).SetPrec(longDoublePrecision).SetMode(big.ToNearestEven)
}

// exceedsLongDouble reports whether f becomes infinite as a long double.
func exceedsLongDouble(f *big.Float) bool {
	return f.IsInf() || f.MantExp(nil) > longDoubleMaxExp
}

// vanishesAsLongDouble reports whether f, which is not 0, becomes 0 as a long double. This is
// so if f is at most half of the smallest denormal number.
func vanishesAsLongDouble(f *big.Float) bool {
	exp := f.MantExp(nil)
	return exp < longDoubleMinExp-1 ||
		exp == longDoubleMinExp-1 && f.MinPrec() == 1
}

// formatLongDouble prints f in the format that Redis calls human: 17 decimals without trailing
// zeros.
func formatLongDouble(f *big.Float) []byte {
	text := bytes.TrimSuffix(bytes.TrimRight(f.Append(nil, 'f', 17), "0"), []byte("."))
	if string(text) == "-0" {
		return []byte("0")
	}
	return text
}

// parseDouble reads a floating-point number in all forms of C's strtod except NaN. It refuses a
// number that is out of the range of a double.
func parseDouble(b []byte) (float64, bool) {
	f, inRange, ok := strtod(string(b))
	return f, ok && inRange
}

// parseLooseDouble is parseDouble for the ends of a range. There, Redis accepts everything that
// strtod accepts: leading blanks, an empty string, and numbers that become infinite or 0.
func parseLooseDouble(b []byte) (float64, bool) {
	f, _, ok := looseDouble(b)
	return f, ok
}

// looseDouble also reports whether the number is in the range of a double.
func looseDouble(b []byte) (f float64, inRange, ok bool) {
	text, _, _ := strings.Cut(string(b), "\x00")
	if text == "" {
		return 0, true, true
	}
	return strtod(strings.TrimLeft(text, " \t\n\v\f\r"))
}

// strtod also reports whether the number is in the range of a double. If not, the result is
// infinite or 0.
func strtod(text string) (f float64, inRange, ok bool) {
	if n, isInteger := resp.ParseInt([]byte(text)); isInteger { // most scores are
		return float64(n), true, true
	}
	mantissa, exponentMarks := strings.TrimLeft(text, "+-"), "eE"
	isHex := strings.HasPrefix(mantissa, "0x") || strings.HasPrefix(mantissa, "0X")
	if isHex {
		mantissa, exponentMarks = mantissa[2:], "pP"
	}
	if i := strings.IndexAny(mantissa, exponentMarks); i >= 0 {
		mantissa = mantissa[:i]
	} else if isHex {
		text += "p0" // Go requires an exponent
	}
	f, err := strconv.ParseFloat(text, 64)
	switch {
	case math.IsNaN(f) || strings.Contains(text, "_") || errors.Is(err, strconv.ErrSyntax):
		return 0, false, false
	case f == 0:
		return f, strings.Trim(mantissa, "0.") == "", true
	}
	return f, err == nil, true
}
