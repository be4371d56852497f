package number

import (
	"errors"
	"math"
	"math/big"
	"strconv"
	"strings"
)

// Parse reads a number as Lua's tonumber does: decimal, hexadecimal, "inf" or "nan", with
// blanks around it. As in C, a zero byte ends the text.
func Parse(text string) (float64, bool) {
	f, n := ParsePrefix(text)
	end := blanksEnd(text, n)
	return f, n > 0 && (end == len(text) || text[end] == 0)
}

// blanksEnd returns the position of the first byte from at on that is not one of the blanks.
func blanksEnd(text string, at int) int {
	for at < len(text) && (text[at] == ' ' || '\t' <= text[at] && text[at] <= '\r') {
		at++
	}
	return at
}

// ParseCopies is how often the functions of this file may copy their text. Each error of strconv has a copy.
const ParseCopies = 2

const blanks = " \t\n\v\f\r"

// ParsePrefix reads the longest number at the beginning of text, as strtod does. It returns the
// number of bytes read, or 0 if there is no number. Blanks may precede the number.
func ParsePrefix(text string) (f float64, length int) {
	at := blanksEnd(text, 0)
	negative := false
	if at < len(text) && (text[at] == '-' || text[at] == '+') {
		negative = text[at] == '-'
		at++
	}
	f, n := parseUnsigned(text[at:])
	if n == 0 {
		return 0, 0
	}
	if negative {
		f = -f
	}
	return f, at + n
}

// parseWhole reads the numbers that scripts have most often: a few digits, which a float64 stores exactly. For all
// other texts the length is 0.
func parseWhole(text string) (f float64, length int) {
	const maxExactDigits = 15
	n := int64(0)
	for ; length < len(text) && isDigit(text[length]); length++ {
		if length == maxExactDigits {
			return 0, 0
		}
		n = 10*n + int64(text[length]-'0')
	}
	if length < len(text) && (text[length] == '.' || text[length]|0x20 == 'e' || text[length]|0x20 == 'x') {
		return 0, 0
	}
	return float64(n), length
}

func parseUnsigned(text string) (f float64, length int) {
	switch whole, digits := parseWhole(text); {
	case digits > 0:
		return whole, digits
	case hasPrefixFold(text, "infinity"):
		return math.Inf(1), len("infinity")
	case hasPrefixFold(text, "inf"):
		return math.Inf(1), len("inf")
	case hasPrefixFold(text, "nan"):
		return math.NaN(), len("nan") + nanPayload(text[len("nan"):])
	case hasPrefixFold(text, "0x"):
		if n := digitsEnd(text, 2, isHexDigit, "pP"); n > 0 {
			digits := text[:n]
			if !strings.ContainsAny(digits, "pP") {
				digits += "p0" // Go requires an exponent
			}
			f, _ = strconv.ParseFloat(digits, 64) // outside the range the result is infinite or 0, as in C
			return f, n
		}
		return 0, 1 // the 0 before the x
	}
	n := digitsEnd(text, 0, isDigit, "eE")
	if n > 0 {
		f = parseDecimal(text[:n])
	}
	return f, n
}

// parseDecimal rounds like strconv. strconv needs up to 100 µs for a short number such as 9e308, and big.Rat needs a
// few. So strconv reads only usual numbers, very long ones, and those far outside the range.
func parseDecimal(text string) float64 {
	const maxLength, lowestExponent = 800, -330
	digits, exponent := text, 0
	if at := strings.IndexAny(text, "eE"); at >= 0 {
		digits = text[:at]
		exponent, _ = strconv.Atoi(text[at+1:]) // outside its range the result is the nearest int
	}
	isUsual := len(digits) <= maxQuickDigits && -maxQuickExponent <= exponent && exponent <= maxQuickExponent
	maxExponent := len(digits) - lowestExponent
	if isUsual || len(text) > maxLength || exponent < -maxExponent || exponent > maxExponent {
		f, _ := strconv.ParseFloat(text, 64)
		return f
	}
	exact, _ := new(big.Rat).SetString(text)
	f, _ := exact.Float64()
	return f
}

// strconv is quick for numbers within these limits.
const maxQuickDigits, maxQuickExponent = 19, 40

// digitsEnd returns the end of a number whose digits begin at from: digits with at most one
// point, then an optional exponent. It returns 0 if there is no digit.
func digitsEnd(text string, from int, isDigitOf func(byte) bool, exponentMarks string) int {
	at, digits, points := from, 0, 0
	for ; at < len(text); at++ {
		if isDigitOf(text[at]) {
			digits++
		} else if text[at] == '.' && points == 0 {
			points++
		} else {
			break
		}
	}
	if digits == 0 {
		return 0
	}
	if at == len(text) || strings.IndexByte(exponentMarks, text[at]) < 0 {
		return at
	}
	exponent := at + 1
	if exponent < len(text) && (text[exponent] == '-' || text[exponent] == '+') {
		exponent++
	}
	end := exponent
	for end < len(text) && isDigit(text[end]) {
		end++
	}
	if end == exponent {
		return at
	}
	return end
}

// nanPayload returns the length of the optional part after "nan": letters, digits and _ in
// parentheses.
func nanPayload(text string) int {
	if !strings.HasPrefix(text, "(") {
		return 0
	}
	for i := 1; i < len(text); i++ {
		switch c := text[i]; {
		case c == ')':
			return i + 1
		case !isDigit(c) && c != '_' && (c|0x20 < 'a' || c|0x20 > 'z'):
			return 0
		}
	}
	return 0
}

func hasPrefixFold(text, prefix string) bool {
	return len(text) >= len(prefix) && strings.EqualFold(text[:len(prefix)], prefix)
}

func isDigit(c byte) bool { return '0' <= c && c <= '9' }

func isHexDigit(c byte) bool { return isDigit(c) || 'a' <= c|0x20 && c|0x20 <= 'f' }

// ParseBase reads an integer as strtoul does, with blanks around it. A negative number is
// subtracted from 2^64. A number that is too high becomes the highest one.
func ParseBase(text string, base int) (float64, bool) {
	text, _, _ = strings.Cut(text, "\x00")
	text = strings.Trim(text, blanks)
	digits, isNegative := strings.CutPrefix(text, "-")
	if !isNegative {
		digits = strings.TrimPrefix(text, "+")
	}
	if base == 16 && len(digits) > 2 && hasPrefixFold(digits, "0x") {
		digits = digits[2:]
	}
	n, err := strconv.ParseUint(digits, base, 64)
	switch {
	case errors.Is(err, strconv.ErrRange):
		return math.MaxUint64, true
	case err != nil:
		return 0, false
	case isNegative:
		n = -n
	}
	return float64(n), true
}

// ParseCost estimates the time to read a number, in instructions of Lua. It is longer for numbers with very many
// digits, and for those at the ends of the range.
func ParseCost[T string | []byte](text T) int {
	const slow = 5000
	digits, most := 0, maxQuickDigits
	for i := range len(text) {
		switch c := text[i]; {
		case isDigit(c):
			digits++
		case c|0x20 == 'e' && digits > 0:
			digits, most = 0, 2
		case c != '.' && c != '-' && c != '+' && c > ' ':
			return len(text) / 4
		}
		if digits > most {
			return slow + len(text)
		}
	}
	return len(text)
}
