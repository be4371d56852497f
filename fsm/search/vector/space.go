package vector

import (
	"encoding/binary"
	"math"
	"slices"
)

// Type is the format of the elements of a blob. All are little endian.
type Type uint8

// Indexes store these numbers, so they must never change.
const (
	Float32  Type = 0
	Float64  Type = 1
	Float16  Type = 2
	BFloat16 Type = 3
	Int8     Type = 4
	Uint8    Type = 5
)

var typeNames = []string{
	Float32: "FLOAT32", Float64: "FLOAT64", Float16: "FLOAT16", BFloat16: "BFLOAT16", Int8: "INT8", Uint8: "UINT8",
}

// TypeNamed returns the type with this name. It ignores the case of ASCII letters.
func TypeNamed(name []byte) (Type, bool) { return named[Type](typeNames, name) }

// String returns the name of the type, such as FLOAT32.
func (t Type) String() string { return typeNames[t] }

// Bytes returns the size of one element.
func (t Type) Bytes() int {
	return [...]int{Float32: 4, Float64: 8, Float16: 2, BFloat16: 2, Int8: 1, Uint8: 1}[t]
}

// Metric is a definition of the distance.
type Metric uint8

// Indexes store these numbers, so they must never change.
const (
	L2     Metric = 0 // the square of the Euclidean distance
	IP     Metric = 1 // 1 minus the inner product
	Cosine Metric = 2 // 1 minus the cosine
)

var metricNames = []string{L2: "L2", IP: "IP", Cosine: "COSINE"}

// MetricNamed returns the metric with this name. It ignores the case of ASCII letters.
func MetricNamed(name []byte) (Metric, bool) { return named[Metric](metricNames, name) }

// String returns the name of the metric, such as COSINE.
func (m Metric) String() string { return metricNames[m] }

func named[T ~uint8](names []string, name []byte) (T, bool) {
	isEqual := func(c, capital byte) bool { return c == capital || c >= 'a' && c-('a'-'A') == capital }
	for i := range names {
		if slices.EqualFunc(name, []byte(names[i]), isEqual) {
			return T(i), true
		}
	}
	return 0, false
}

// MaxDimensions is the highest number of dimensions. The bounds for rounding errors depend on it.
const MaxDimensions = 32768

// Space describes the vectors of one field.
type Space struct {
	Type       Type
	Metric     Metric
	Dimensions int // from 1 to MaxDimensions
}

// BlobBytes returns the size of a blob.
func (s Space) BlobBytes() int { return s.Dimensions * s.Type.Bytes() }

// AppendElement appends the element that is nearest to f, and the even one in a tie. A number beyond the range
// becomes an infinity, or the last integer.
func (s Space) AppendElement(blob []byte, f float64) []byte {
	switch s.Type {
	case Float32:
		return binary.LittleEndian.AppendUint32(blob, math.Float32bits(float32(f)))
	case Float64:
		return binary.LittleEndian.AppendUint64(blob, math.Float64bits(f))
	case Float16:
		return binary.LittleEndian.AppendUint16(blob, shortFloatBits(f, 10))
	case BFloat16:
		return binary.LittleEndian.AppendUint16(blob, shortFloatBits(f, 7))
	case Int8:
		return append(blob, byte(nearestInteger(f, math.MinInt8, math.MaxInt8)))
	case Uint8:
	}
	return append(blob, byte(nearestInteger(f, 0, math.MaxUint8)))
}

// element returns the element of a blob at a position. A float64 holds each type exactly.
func (t Type) element(blob []byte, i int) float64 {
	switch t {
	case Float32:
		return float64(math.Float32frombits(binary.LittleEndian.Uint32(blob[4*i:])))
	case Float64:
		return math.Float64frombits(binary.LittleEndian.Uint64(blob[8*i:]))
	case Float16:
		return fromFloat16(binary.LittleEndian.Uint16(blob[2*i:]))
	case BFloat16:
		return float64(math.Float32frombits(uint32(binary.LittleEndian.Uint16(blob[2*i:])) << 16))
	case Int8:
		return float64(int8(blob[i]))
	case Uint8:
	}
	return float64(blob[i])
}

func nearestInteger(f, lowest, highest float64) int {
	if math.IsNaN(f) {
		return 0
	}
	return int(math.RoundToEven(min(max(f, lowest), highest)))
}

// shortFloatBits rounds f to a float of 16 bits, of which so many are the fraction.
func shortFloatBits(f float64, fractionBits int) uint16 {
	bias := 1<<(14-fractionBits) - 1
	infinity := (2*bias + 1) << fractionBits
	if math.IsNaN(f) {
		return uint16(infinity | 1<<(fractionBits-1))
	}
	magnitude := min(math.Abs(f), math.MaxFloat64)
	// Subnormal numbers have the exponent of the lowest normal one.
	exponent := math.Ilogb(max(magnitude, math.Ldexp(1, 1-bias)))
	significand := int(math.RoundToEven(math.Ldexp(magnitude, fractionBits-exponent)))
	// The leading 1 of the significand carries into the exponent.
	bits := min((exponent+bias-1)<<fractionBits+significand, infinity)
	return uint16(math.Float64bits(f)>>63<<15) | uint16(bits)
}

func fromFloat16(bits uint16) float64 {
	const exponentMask = 0x7C00
	wide := uint64(bits&0x8000)<<48 | uint64(bits&0x7FFF)<<42
	if bits&exponentMask == exponentMask {
		wide |= 0x7FF << 52
	}
	// The factor makes up for the different biases of the exponents.
	return float64(math.Float64frombits(wide) * 0x1p1008)
}
