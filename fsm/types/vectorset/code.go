package vectorset

import (
	"encoding/binary"
	"math"
	"math/bits"

	"redoubt/fsm/datatype"
	"redoubt/fsm/search/vector"
)

// All sums in this file have the order and the precision of Redis without SIMD, so the results have the same bits.

// quantization has the numbers of Redis's RDB form.
type quantization uint8

const (
	noQuant  quantization = 0 // a float32 for each dimension
	q8       quantization = 1 // an int8
	signBits quantization = 2 // a bit, in words of 64
)

func (q quantization) String() string { return [...]string{"f32", "int8", "bin"}[q] }

// point is a vector as it is stored.
type point struct {
	length float32 // before it was normalized; 1 for a zero vector
	peak   float32 // with q8, the magnitude that 127 stands for; otherwise 0
	code   []byte
}

// format is what all vectors of a set have in common.
type format struct {
	quantization
	dimensions      int
	inputDimensions int // before REDUCE; 0: the set has no projection
}

// maxMatrixCells limits the time of a projection, and the size of its matrix in the RDB form.
const maxMatrixCells = 1 << 24

func (f format) fits() bool {
	return f.quantization <= signBits && f.dimensions > 0 && f.dimensions <= vector.MaxDimensions &&
		f.inputDimensions <= maxMatrixCells/f.dimensions
}

func (f format) codeBytes() int {
	return [...]int{4 * f.dimensions, f.dimensions, (f.dimensions + 63) / 64 * 8}[f.quantization]
}

func floatAt(b []byte, i int) float32 {
	return math.Float32frombits(binary.LittleEndian.Uint32(b[4*i:]))
}

func appendFloat(dst []byte, f float32) []byte {
	return binary.LittleEndian.AppendUint32(dst, math.Float32bits(f))
}

// weights returns the two numbers of the matrix of REDUCE, which is a part of a Hadamard matrix. See sideOf.
func (f format) weights() [2]float32 {
	w := float32(1 / math.Sqrt(float64(f.inputDimensions)))
	return [2]float32{w, -w}
}

func sideOf(row, column int) int { return bits.OnesCount(uint(row&column)) & 1 }

// project takes a vector with inputDimensions.
func (f format) project(c datatype.Counter, v []float32) []float32 {
	const productsPerStep = 64
	c.Count(f.dimensions * len(v) / productsPerStep)
	reduced, weights := make([]float32, f.dimensions), f.weights()
	for row := range reduced {
		var sum float32
		for column, x := range v {
			sum += float32(weights[sideOf(row, column)] * x)
		}
		reduced[row] = sum
	}
	return reduced
}

// normalize gives v the length 1, and returns its old length.
func normalize(v []float32) (length float32) {
	var squares float32
	rest := v
	for ; len(rest) >= 4; rest = rest[4:] {
		a, b, c, d := rest[0], rest[1], rest[2], rest[3]
		squares += float32(a*a) + float32(b*b) + float32(c*c) + float32(d*d)
	}
	for _, x := range rest {
		squares += float32(x * x)
	}
	if squares == 0 {
		return 1
	}
	length = float32(math.Sqrt(float64(squares)))
	for i := range v {
		v[i] /= length
	}
	return length
}

// encode changes v.
func (f format) encode(v []float32) point {
	p := point{length: normalize(v), code: make([]byte, f.codeBytes())}
	switch f.quantization {
	case noQuant:
		for i, x := range v {
			binary.LittleEndian.PutUint32(p.code[4*i:], math.Float32bits(x))
		}
	case q8:
		for _, x := range v {
			if magnitude := max(x, -x); magnitude > p.peak { // never for a NaN
				p.peak = magnitude
			}
		}
		scale := math.MaxInt8 / p.peak
		for i, x := range v {
			if rounded := math.Round(float64(float32(x * scale))); math.Abs(rounded) <= math.MaxInt8 {
				p.code[i] = byte(int8(rounded))
			}
		}
	case signBits:
		for i, x := range v {
			if x > 0 {
				p.code[i/8] |= 1 << (i % 8)
			}
		}
	}
	return p
}

func signAt(code []byte, i int) int8 { return int8(code[i/8]>>(i%8)&1)*2 - 1 }

func (f format) decode(p point) []float32 {
	v := make([]float32, f.dimensions)
	for i := range v {
		switch f.quantization {
		case noQuant:
			v[i] = floatAt(p.code, i) * p.length
		case q8:
			v[i] = float32(int8(p.code[i])) * p.peak / math.MaxInt8 * p.length
		case signBits:
			v[i] = float32(signAt(p.code, i))
		}
	}
	return v
}

// space describes the blobs of the index.
func (f format) space() vector.Space {
	s := vector.Space{Type: vector.Int8, Metric: vector.Cosine, Dimensions: f.dimensions}
	if f.quantization == noQuant {
		s.Type = vector.Float32
	}
	return s
}

func (f format) blob(p point) []byte {
	if f.quantization != signBits {
		return p.code
	}
	blob := make([]byte, f.dimensions)
	for i := range blob {
		blob[i] = byte(signAt(p.code, i))
	}
	return blob
}

// distanceSteps returns what distance costs.
func (f format) distanceSteps() int {
	return 1 + f.dimensions/[...]int{128, 128, 4096}[f.quantization]
}

// distance returns about 0 for the same direction, and 2 for the opposite one. It is NaN if a vector is not finite.
func (f format) distance(a, b point) float32 {
	switch f.quantization {
	case noQuant:
		return 1 - floatProduct(a.code, b.code)
	case q8:
		scale := (a.peak / math.MaxInt8) * (b.peak / math.MaxInt8)
		return min(max(1-float32(float32(byteProduct(a.code, b.code))*scale), 0), 2)
	default:
		differing := 0
		for i := 0; i < len(a.code); i += 8 {
			x, y := binary.LittleEndian.Uint64(a.code[i:]), binary.LittleEndian.Uint64(b.code[i:])
			differing += bits.OnesCount64(x ^ y)
		}
		return float32(differing) * 2 / float32(f.dimensions)
	}
}

func floatProduct(a, b []byte) float32 {
	var even, odd float32
	for ; len(a) >= 32 && len(b) >= 32; a, b = a[32:], b[32:] {
		even += float32(floatAt(a, 0)*floatAt(b, 0)) + float32(floatAt(a, 1)*floatAt(b, 1)) +
			float32(floatAt(a, 2)*floatAt(b, 2)) + float32(floatAt(a, 3)*floatAt(b, 3))
		odd += float32(floatAt(a, 4)*floatAt(b, 4)) + float32(floatAt(a, 5)*floatAt(b, 5)) +
			float32(floatAt(a, 6)*floatAt(b, 6)) + float32(floatAt(a, 7)*floatAt(b, 7))
	}
	for i := range len(a) / 4 {
		even += float32(floatAt(a, i) * floatAt(b, i))
	}
	return even + odd
}

func byteProduct(a, b []byte) (sum int32) {
	times := func(x, y byte) int32 { return int32(int8(x)) * int32(int8(y)) }
	for ; len(a) >= 8 && len(b) >= 8; a, b = a[8:], b[8:] {
		sum += times(a[0], b[0]) + times(a[1], b[1]) + times(a[2], b[2]) + times(a[3], b[3]) +
			times(a[4], b[4]) + times(a[5], b[5]) + times(a[6], b[6]) + times(a[7], b[7])
	}
	for i := range a {
		sum += times(a[i], b[i])
	}
	return sum
}
