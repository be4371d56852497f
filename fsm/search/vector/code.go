package vector

import (
	"encoding/binary"
	"math"
)

// A vector is regular if its largest element has a magnitude in this range. Then no sum of products overflows, and
// no underflow matters. All finite vectors but zero are regular, unless their type is Float64.
const minMagnitude, maxMagnitude = 0x1p-200, 0x1p200

// head relates a vector to its integers.
type head struct {
	length     float64 // of the vector; infinite if it is neither regular nor zero
	cosine     float64 // between the vector and the integers
	reciprocal float64 // of the length of the integers
}

const headBytes = 24

func (h head) appendTo(dst []byte) []byte {
	dst = binary.LittleEndian.AppendUint64(dst, math.Float64bits(h.length))
	dst = binary.LittleEndian.AppendUint64(dst, math.Float64bits(h.cosine))
	return binary.LittleEndian.AppendUint64(dst, math.Float64bits(h.reciprocal))
}

func headOf(code []byte) head {
	return head{
		length:     math.Float64frombits(binary.LittleEndian.Uint64(code)),
		cosine:     math.Float64frombits(binary.LittleEndian.Uint64(code[8:])),
		reciprocal: math.Float64frombits(binary.LittleEndian.Uint64(code[16:])),
	}
}

// CodeBytes returns the size of a code.
func (s Space) CodeBytes() int { return headBytes + s.Dimensions }

// AppendCode appends the code of a blob, which has BlobBytes. Any bits are valid.
func (s Space) AppendCode(dst, blob []byte) []byte {
	start := len(dst)
	dst = append(dst, make([]byte, s.CodeBytes())...)
	h := quantize(s.Type, blob, dst[start+headBytes:], math.MaxInt8)
	h.appendTo(dst[:start])
	return dst
}

// AppendBestCode is AppendCode, but takes the rotated vector if the plain one has a coarse code. That is so if a few of
// many dimensions are large. A rotated code has one more byte at its end, so its length tells its form.
func (s Space) AppendBestCode(dst, blob []byte) []byte {
	const maxSquaredSine = 0x1p-12 // twice the sine of a rotated code
	start := len(dst)
	dst = s.AppendCode(dst, blob)
	plain := headOf(dst[start:])
	if plain.cosine == 0 || squaredSine(plain.cosine) <= maxSquaredSine {
		return dst
	}
	dst = append(dst[:start], make([]byte, headBytes+s.RotatedDimensions()+1)...)
	h := quantize(Float32, s.rotatedBlob(blob, plain.length), dst[start+headBytes:len(dst)-1], math.MaxInt8)
	h.length = plain.length
	h.appendTo(dst[:start])
	return dst
}

// quantize scales a vector so that its largest magnitude is the limit, and rounds it into integers. A byte holds
// an int8. The integers must be zero before, and stay so unless the vector is regular.
func quantize[T byte | int16](t Type, blob []byte, integers []T, limit float64) head {
	largest := 0.0
	for i := range integers {
		largest = max(largest, math.Abs(t.element(blob, i)))
	}
	switch {
	case largest == 0:
		return head{}
	case math.IsNaN(largest) || largest < minMagnitude || largest > maxMagnitude:
		return head{length: math.Inf(1)}
	}
	scale := limit / largest
	var xx, xc, cc float64
	for i := range integers {
		x := t.element(blob, i)
		c := math.RoundToEven(x * scale)
		integers[i] = T(int(c))
		xx += float64(x * x)
		xc += float64(x * c)
		cc += float64(c * c)
	}
	return head{length: math.Sqrt(xx), cosine: xc / math.Sqrt(xx*cc), reciprocal: 1 / math.Sqrt(cc)}
}
