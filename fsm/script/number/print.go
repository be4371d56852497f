package number

import (
	"bytes"
	"math"
	"strconv"
)

// Append appends f as Lua's tostring prints it: "%.14g".
func Append(dst []byte, f float64) []byte { return appendG(dst, f, 14) }

// AppendExact appends f with so many digits that it reads back as the same number: "%.17g".
func AppendExact(dst []byte, f float64) []byte { return appendG(dst, f, 17) }

// AppendCost estimates the time of Append, in instructions of Lua.
func AppendCost(f float64) int {
	const ofInteger, ofFraction = 10, 50
	if printsAsInteger(f) {
		return ofInteger
	}
	return ofFraction
}

func appendG(dst []byte, f float64, precision int) []byte {
	if printsAsInteger(f) {
		return strconv.AppendInt(dst, int64(f), 10)
	}
	return Format{Verb: 'g', Precision: precision}.AppendFloat(dst, f)
}

func printsAsInteger(f float64) bool {
	const exact = 1e14 // integers below it have at most 14 digits
	n := int64(f)
	return -exact < f && f < exact && float64(n) == f && (n != 0 || !math.Signbit(f))
}

// Format is one conversion of C's printf, such as "%-8.3f".
type Format struct {
	Minus, Plus, Space, Sharp, Zero bool
	Width                           int
	Precision                       int  // -1 if there is none
	Verb                            byte // the letter at the end
}

// AppendFloat appends f for the verbs e, E, f, g and G.
func (v Format) AppendFloat(dst []byte, f float64) []byte {
	var buffer [128]byte
	digits := buffer[:0]
	isUpper := v.Verb == 'E' || v.Verb == 'G'
	negative := math.Signbit(f)
	switch {
	case math.IsNaN(f):
		digits, v.Zero = append(digits, "nan"...), false
	case math.IsInf(f, 0):
		digits, v.Zero = append(digits, "inf"...), false
	default:
		digits = v.appendDigits(digits, math.Abs(f))
	}
	if isUpper {
		digits = bytes.ToUpper(digits)
	}
	return v.pad(dst, v.sign(negative), digits)
}

func (v Format) appendDigits(dst []byte, f float64) []byte {
	precision := v.Precision
	if precision < 0 {
		precision = 6
	}
	switch v.Verb {
	case 'e', 'E':
		dst = strconv.AppendFloat(dst, f, 'e', precision, 64)
		if precision == 0 && v.Sharp {
			dst = bytes.Replace(dst, []byte("e"), []byte(".e"), 1)
		}
		return dst
	case 'f':
		dst = strconv.AppendFloat(dst, f, 'f', precision, 64)
		if precision == 0 && v.Sharp {
			dst = append(dst, '.')
		}
		return dst
	}
	precision = max(precision, 1)
	if !v.Sharp {
		return strconv.AppendFloat(dst, f, 'g', precision, 64)
	}
	// With '#' the trailing zeros stay.
	scientific := strconv.AppendFloat(nil, f, 'e', precision-1, 64)
	exponent, _ := strconv.Atoi(string(scientific[bytes.IndexByte(scientific, 'e')+1:]))
	if exponent < -4 || exponent >= precision {
		v.Verb, v.Precision = 'e', precision-1
	} else {
		v.Verb, v.Precision = 'f', precision-1-exponent
	}
	return v.appendDigits(dst, f)
}

// AppendInt appends n for the verbs d and i.
func (v Format) AppendInt(dst []byte, n int64) []byte {
	magnitude := uint64(n)
	if n < 0 {
		magnitude = -magnitude
	}
	var buffer [128]byte
	return v.pad(dst, v.sign(n < 0), v.integer(buffer[:0], magnitude, 10))
}

// AppendUint appends n for the verbs o, u, x and X.
func (v Format) AppendUint(dst []byte, n uint64) []byte {
	var buffer [128]byte
	digits, prefix := buffer[:0], ""
	switch v.Verb {
	case 'o':
		digits = v.integer(digits, n, 8)
		if v.Sharp && (len(digits) == 0 || digits[0] != '0') {
			digits = append([]byte("0"), digits...)
		}
	case 'x', 'X':
		digits = v.integer(digits, n, 16)
		if v.Sharp && n != 0 {
			prefix = "0x"
		}
		if v.Verb == 'X' {
			digits, prefix = bytes.ToUpper(digits), string(bytes.ToUpper([]byte(prefix)))
		}
	default:
		digits = v.integer(digits, n, 10)
	}
	return v.pad(dst, prefix, digits)
}

// integer appends n with at least as many digits as the precision. A precision disables the
// flag '0'.
func (v *Format) integer(dst []byte, n uint64, base int) []byte {
	if v.Precision >= 0 {
		v.Zero = false
		if n == 0 && v.Precision == 0 {
			return dst
		}
	}
	var buffer [64]byte
	digits := strconv.AppendUint(buffer[:0], n, base)
	for range v.Precision - len(digits) {
		dst = append(dst, '0')
	}
	return append(dst, digits...)
}

// AppendText appends text for the verbs c and s. The precision is the maximum number of bytes.
func (v Format) AppendText(dst []byte, text string) []byte {
	if v.Precision >= 0 && v.Verb == 's' {
		text = text[:min(len(text), v.Precision)]
	}
	v.Zero = false
	return v.pad(dst, text, nil)
}

func (v Format) sign(negative bool) string {
	switch {
	case negative:
		return "-"
	case v.Plus:
		return "+"
	case v.Space:
		return " "
	}
	return ""
}

func (v Format) pad(dst []byte, prefix string, digits []byte) []byte {
	missing := v.Width - len(prefix) - len(digits)
	if !v.Minus && !v.Zero {
		dst = appendRepeated(dst, ' ', missing)
	}
	dst = append(dst, prefix...)
	if !v.Minus && v.Zero {
		dst = appendRepeated(dst, '0', missing)
	}
	dst = append(dst, digits...)
	if v.Minus {
		dst = appendRepeated(dst, ' ', missing)
	}
	return dst
}

func appendRepeated(dst []byte, b byte, n int) []byte {
	for range n {
		dst = append(dst, b)
	}
	return dst
}
