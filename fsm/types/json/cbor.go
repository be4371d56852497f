package json

import (
	"math"
	"strconv"
)

// This file reads the part of CBOR (RFC 8949) that RedisJSON writes: all lengths are definite, and the only tags are
// those of typed arrays (RFC 8746) in little endian.

// The major types.
const (
	cborUnsigned = iota
	cborNegative
	cborBytes
	cborText
	cborArray
	cborMap
	cborTag
	cborSimple
)

// The lower five bits of an item of the type cborSimple.
const (
	cborFalse   = 20
	cborTrue    = 21
	cborNull    = 22
	cborFloat16 = 25
	cborFloat32 = 26
	cborFloat64 = 27
)

// The tags of typed arrays.
const (
	tagUint8    = 64
	tagUint16   = 69
	tagUint32   = 70
	tagUint64   = 71
	tagInt8     = 72
	tagInt16    = 77
	tagInt32    = 78
	tagInt64    = 79
	tagFloat16  = 84
	tagFloat32  = 85
	tagFloat64  = 86
	tagBFloat16 = 0x10000 // RedisJSON's own: the upper half of a float32
)

type cborReader struct {
	*translator
	rest []byte
}

func (t *translator) cbor(input []byte) {
	r := cborReader{t, input}
	r.item(0)
	t.require(len(r.rest) == 0)
}

func (r *cborReader) take(length uint64) []byte {
	r.require(length <= uint64(len(r.rest)))
	taken := r.rest[:length]
	r.rest = r.rest[length:]
	return taken
}

// head reads the first byte of an item, and the number that belongs to it.
func (r *cborReader) head() (major, minor byte, argument uint64) {
	const oneByte, eightBytes = 24, 27
	first := r.take(1)[0]
	major, minor = first>>5, first&31
	if minor < oneByte {
		return major, minor, uint64(minor)
	}
	r.require(minor <= eightBytes)
	for _, b := range r.take(1 << (minor - oneByte)) {
		argument = argument<<8 | uint64(b)
	}
	return major, minor, argument
}

// content reads an item that must have the type cborBytes or cborText.
func (r *cborReader) content(wanted byte) []byte {
	major, _, length := r.head()
	r.require(major == wanted)
	return r.take(length)
}

func (r *cborReader) item(depth int) {
	switch major, minor, argument := r.head(); major {
	case cborUnsigned:
		r.write(strconv.FormatUint(argument, 10))
	case cborNegative:
		r.require(argument <= math.MaxInt64)
		r.write(strconv.FormatInt(-1-int64(argument), 10))
	case cborText:
		r.string(r.take(argument))
	case cborArray:
		r.container("[]", argument, depth, func() { r.item(depth + 1) })
	case cborMap:
		r.container("{}", argument, depth, func() {
			r.string(r.content(cborText))
			r.write(":")
			r.item(depth + 1)
		})
	case cborTag:
		r.typedArray(argument, depth)
	case cborSimple:
		r.simple(minor, argument)
	default:
		r.require(false)
	}
}

func (r *cborReader) simple(minor byte, bits uint64) {
	switch minor {
	case cborFalse:
		r.write("false")
	case cborTrue:
		r.write("true")
	case cborNull:
		r.write("null")
	case cborFloat16:
		r.float(fromFloat16(bits))
	case cborFloat32:
		r.float(fromFloat32(bits))
	case cborFloat64:
		r.float(math.Float64frombits(bits))
	default:
		r.require(false)
	}
}

func (r *cborReader) typedArray(tag uint64, depth int) {
	width := elementBytes(tag)
	data := r.content(cborBytes)
	r.require(width > 0 && len(data)%width == 0)
	r.container("[]", uint64(len(data)/width), depth, func() {
		var bits uint64
		for i, b := range data[:width] {
			bits |= uint64(b) << (8 * i)
		}
		data = data[width:]
		r.element(tag, bits)
	})
}

// elementBytes returns 0 for an unknown tag.
func elementBytes(tag uint64) int {
	switch tag {
	case tagUint8, tagInt8:
		return 1
	case tagUint16, tagInt16, tagFloat16, tagBFloat16:
		return 2
	case tagUint32, tagInt32, tagFloat32:
		return 4
	case tagUint64, tagInt64, tagFloat64:
		return 8
	}
	return 0
}

func (r *cborReader) element(tag, bits uint64) {
	switch tag {
	case tagUint8, tagUint16, tagUint32, tagUint64:
		r.write(strconv.FormatUint(bits, 10))
	case tagInt8, tagInt16, tagInt32, tagInt64:
		unusedBits := 64 - 8*elementBytes(tag)
		r.write(strconv.FormatInt(int64(bits<<unusedBits)>>unusedBits, 10))
	case tagFloat16:
		r.shortFloat(fromFloat16(bits))
	case tagBFloat16:
		r.shortFloat(fromFloat32(bits << 16))
	case tagFloat32:
		r.shortFloat(fromFloat32(bits))
	case tagFloat64:
		r.float(math.Float64frombits(bits))
	}
}

// shortFloat writes only the digits that a float32 needs. So 0.1 does not become 0.10000000149011612.
func (r *cborReader) shortFloat(f float64) {
	const printSteps = 3
	r.counter.Count(printSteps)
	r.write(strconv.FormatFloat(f, 'e', -1, 32)) // Parse refuses NaN and Inf
}

func fromFloat32(bits uint64) float64 { return float64(math.Float32frombits(uint32(bits))) }

func fromFloat16(bits uint64) (f float64) {
	const fractionBits, bias, highestExponent = 10, 15, 31
	fraction := float64(bits % (1 << fractionBits))
	switch exponent := int(bits >> fractionBits & highestExponent); exponent {
	case 0:
		f = math.Ldexp(fraction, 1-bias-fractionBits)
	case highestExponent:
		return math.NaN()
	default:
		f = math.Ldexp(1<<fractionBits+fraction, exponent-bias-fractionBits)
	}
	if bits>>15 != 0 {
		return -f
	}
	return f
}
