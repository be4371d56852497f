package document

import (
	"bytes"
	"math"
	"strconv"
)

// maxNumberBytes is the length of the longest number in compact text.
const maxNumberBytes = len("-1.2345678901234567e-308")

// hasIntegerForm reports whether a number has no fraction and no exponent.
func hasIntegerForm(number []byte) bool {
	for _, b := range number {
		if b == '.' || b == 'e' || b == 'E' {
			return false
		}
	}
	return true
}

// isInteger reports whether a valid number of the input stays an integer: it fits into an int64 or a uint64.
func isInteger(number []byte) bool {
	limit := "18446744073709551615"
	if number[0] == '-' {
		limit = "-9223372036854775808"
	}
	fits := len(number) < len(limit) || len(number) == len(limit) && string(number) <= limit
	return fits && hasIntegerForm(number) && string(number) != "-0"
}

// parseFloat returns an infinity if a valid number is too large.
func parseFloat(c Counter, number []byte) float64 {
	// Very many digits, or an exponent of three digits, can make strconv compute with long decimals.
	const slowSteps, shortExponentBytes = 500, len("e-99")
	exponent := max(bytes.IndexByte(number, 'e'), bytes.IndexByte(number, 'E'))
	if len(number) > maxNumberBytes || exponent >= 0 && len(number)-exponent > shortExponentBytes {
		c.Count(slowSteps + len(number)/escapedBytes)
	}
	if len(number) > maxNumberBytes {
		c.Allocate(2 * len(number)) // the string, and its copy in an error
	}
	c.Count(1)
	f, _ := strconv.ParseFloat(string(number), 64)
	return f
}

// AppendFloat appends the shortest text that gives a finite number again. The text never looks like an integer.
func AppendFloat(dst []byte, f float64) []byte {
	start := len(dst)
	if size := math.Abs(f); size == 0 || 1e-5 <= size && size < 1e16 {
		dst = strconv.AppendFloat(dst, f, 'f', -1, 64)
		if hasIntegerForm(dst[start:]) {
			dst = append(dst, ".0"...)
		}
		return dst
	}
	var memory [maxNumberBytes]byte
	digits, exponent, _ := bytes.Cut(strconv.AppendFloat(memory[:0], f, 'e', -1, 64), []byte("e"))
	dst = append(dst, digits...)
	dst = append(dst, 'e')
	if exponent[0] == '-' {
		dst = append(dst, '-')
	}
	return append(dst, bytes.TrimLeft(exponent, "+-0")...)
}
