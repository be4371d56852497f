package resp

import (
	"iter"
	"math"
	"strconv"
	"strings"

	"github.com/tidwall/redcon"

	"redoubt/internal/bigbytes"
)

// Each Append function appends one part of a reply to dst and returns the extended slice, like the
// built-in append. The caller builds the whole reply in one []byte and writes it to the socket once.
//
// proto is the protocol version of the connection: 2 or 3. If RESP2 does not have a type, the functions
// write the RESP2 type that Redis uses instead.

// AppendSimple appends a simple string. CR and LF in s become spaces.
func AppendSimple(dst []byte, s string) []byte { return redcon.AppendString(dst, s) }

// AppendOK appends +OK.
func AppendOK(dst []byte) []byte { return redcon.AppendOK(dst) }

// AppendError appends an error. s starts with its code ("ERR ..."). Line ends at the end of s are
// removed, and others become spaces. Otherwise client bytes quoted in an error could end the line
// and forge another reply.
func AppendError(dst []byte, s string) []byte {
	return redcon.AppendError(dst, strings.TrimRight(s, "\r\n"))
}

// AppendInt appends an integer.
func AppendInt(dst []byte, n int64) []byte { return redcon.AppendInt(dst, n) }

// AppendBulk appends a bulk string. If b is nil, the string is empty and not null.
func AppendBulk(dst, b []byte) []byte {
	if len(b) >= shortLength || len(b)+overheadBytes > cap(dst)-len(dst) {
		return appendBulk(dst, b)
	}
	dst = append(appendShortHead(dst, '$', uint8(len(b))), b...)
	return append(dst, '\r', '\n')
}

// AppendBulkChunks appends a bulk string that comes in chunks. length is their total length in
// bytes.
func AppendBulkChunks(dst []byte, length int, chunks iter.Seq[[]byte]) []byte {
	dst = appendHead(bigbytes.Grow(dst, length+overheadBytes), '$', length)
	for chunk := range chunks {
		dst = append(dst, chunk...)
	}
	return append(dst, "\r\n"...)
}

// overheadBytes is the largest size of a bulk string without its content.
const overheadBytes = len("$") + 20 + len("\r\n\r\n")

// AppendBulkString appends a bulk string.
func AppendBulkString(dst []byte, s string) []byte { return appendBulk(dst, s) }

func appendBulk[T string | []byte](dst []byte, b T) []byte {
	dst = appendHead(bigbytes.Grow(dst, len(b)+overheadBytes), '$', len(b))
	dst = bigbytes.Append(dst, b)
	return append(dst, '\r', '\n')
}

// AppendNull appends the null for a missing value.
func AppendNull(dst []byte, proto int) []byte {
	if proto == 2 {
		return redcon.AppendNull(dst)
	}
	return append(dst, "_\r\n"...)
}

// AppendNullArray appends the null for a missing array: the reply of an aborted EXEC, and of
// blocking commands after a timeout.
func AppendNullArray(dst []byte, proto int) []byte {
	if proto == 2 {
		return append(dst, "*-1\r\n"...)
	}
	return append(dst, "_\r\n"...)
}

// AppendArray appends the header of an array. The caller appends the n values after it.
func AppendArray(dst []byte, n int) []byte { return appendHead(dst, '*', n) }

// AppendMap appends the header of a map. The caller appends n pairs, that is 2n values, after it.
func AppendMap(dst []byte, n, proto int) []byte {
	if proto == 2 {
		return AppendArray(dst, 2*n)
	}
	return appendHead(dst, '%', n)
}

// AppendSet appends the header of a set. The caller appends the n values after it.
func AppendSet(dst []byte, n, proto int) []byte { return appendAggregate(dst, '~', n, proto) }

// AppendPush appends the header of a push message. The caller appends the n values after it.
func AppendPush(dst []byte, n, proto int) []byte { return appendAggregate(dst, '>', n, proto) }

// AppendDouble appends a floating-point number, see AppendFloat.
func AppendDouble(dst []byte, f float64, proto int) []byte {
	var number [32]byte
	return appendDoubleText(dst, AppendFloat(number[:0], f), proto)
}

// AppendDouble17 appends a floating-point number with 17 significant digits, like Redis 7.0: 0.1
// becomes 0.10000000000000001.
func AppendDouble17(dst []byte, f float64, proto int) []byte {
	var number [32]byte
	return appendDoubleText(dst, appendG17(number[:0], f), proto)
}

// appendDoubleText appends a floating-point number that is already printed.
func appendDoubleText(dst, text []byte, proto int) []byte {
	if proto == 2 {
		return appendBulk(dst, text)
	}
	dst = append(dst, ',')
	dst = append(dst, text...)
	return append(dst, '\r', '\n')
}

// AppendBool appends a boolean. In RESP2 it is the integer 0 or 1.
func AppendBool(dst []byte, b bool, proto int) []byte {
	switch {
	case proto == 2 && b:
		return append(dst, ":1\r\n"...)
	case proto == 2:
		return append(dst, ":0\r\n"...)
	case b:
		return append(dst, "#t\r\n"...)
	}
	return append(dst, "#f\r\n"...)
}

// AppendVerbatim appends a text with its format, which has three letters, such as "txt".
func AppendVerbatim(dst []byte, format, s string, proto int) []byte {
	if proto == 2 {
		return appendBulk(dst, s)
	}
	if len(format) != 3 {
		panic("resp: a verbatim string's format has three letters, not " + strconv.Quote(format))
	}
	dst = appendHead(dst, '=', len(s)+len("txt:"))
	dst = append(dst, format...)
	dst = append(dst, ':')
	dst = append(dst, s...)
	return append(dst, '\r', '\n')
}

// AppendBigNumber appends an integer of any size. digits is the number in decimal.
func AppendBigNumber(dst []byte, digits string, proto int) []byte {
	if proto == 2 {
		return appendBulk(dst, digits)
	}
	dst = append(dst, '(')
	dst = append(dst, digits...)
	return append(dst, '\r', '\n')
}

// AppendCommand appends a request: an array of bulk strings.
func AppendCommand[T string | []byte](dst []byte, args ...T) []byte {
	dst = AppendArray(dst, len(args))
	for _, arg := range args {
		dst = appendBulk(dst, arg)
	}
	return dst
}

func appendAggregate(dst []byte, kind byte, n, proto int) []byte {
	if proto == 2 {
		return AppendArray(dst, n)
	}
	return appendHead(dst, kind, n)
}

// Most lengths in replies are below shortLength. For these, calls of strconv and bigbytes would take longer than the
// copy of the value.
const shortLength = 100

func appendShortHead(dst []byte, kind byte, n uint8) []byte {
	if n < 10 {
		return append(dst, kind, '0'+n, '\r', '\n')
	}
	return append(dst, kind, '0'+n/10, '0'+n%10, '\r', '\n')
}

func appendHead(dst []byte, kind byte, n int) []byte {
	if uint(n) < shortLength {
		return appendShortHead(dst, kind, uint8(n))
	}
	dst = append(dst, kind)
	dst = strconv.AppendInt(dst, int64(n), 10)
	return append(dst, '\r', '\n')
}

// appendG17 formats f like C's "%.17g", with Redis's names for infinity and NaN. strconv's format
// 'g' gives the same digits, exponents and trailing zeros as C.
func appendG17(dst []byte, f float64) []byte {
	switch {
	case math.IsInf(f, 1):
		return append(dst, "inf"...)
	case math.IsInf(f, -1):
		return append(dst, "-inf"...)
	case math.IsNaN(f):
		return append(dst, "nan"...)
	}
	return strconv.AppendFloat(dst, f, 'g', 17, 64)
}
