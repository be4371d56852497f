package vector

import (
	"encoding/binary"
	"math"
)

// A rotation keeps all distances, and spreads the length of a vector evenly over its dimensions. So one large
// dimension does not set the scale of a code, and the errors of a code follow the normal distribution.
//
// The rotation is a stored format: a query must be rotated like the codes that an index has.

// GroupDimensions is the length of one Hadamard transform. A rotated vector has a multiple of it.
const GroupDimensions = 256

// RotatedDimensions returns the length of a rotated vector.
func (s Space) RotatedDimensions() int {
	return (s.Dimensions + GroupDimensions - 1) / GroupDimensions * GroupDimensions
}

// Length returns the Euclidean length of a blob. It may be infinite or NaN.
func (s Space) Length(blob []byte) float64 {
	squares := 0.0
	for i := range s.Dimensions {
		x := s.Type.element(blob, i)
		squares += float64(x * x)
	}
	return math.Sqrt(squares)
}

// Rotate multiplies a blob by a factor, and rotates it into dst, which has RotatedDimensions. It pads it with zeros.
// Then it thrice shuffles the dimensions, flips some signs, and transforms each group.
func (s Space) Rotate(dst []float32, blob []byte, factor float64) {
	const rounds, usualDimensions = 3, 1536
	n := len(dst)
	v, other := make([]float32, usualDimensions), dst // on the stack
	if n > len(v) {
		v = make([]float32, n)
	}
	for i := range s.Dimensions {
		v[i] = float32(s.Type.element(blob, i) * factor)
	}
	stride, signs := strideOf(n), uint64(1)
	for range rounds {
		from := 0
		for first := 0; first < n; first += GroupDimensions {
			group := (*[GroupDimensions]float32)(other[first:])
			for i := range group {
				signs = signs*6364136223846793005 + 1442695040888963407 // Knuth's generator, whose top bit is good
				group[i] = math.Float32frombits(math.Float32bits(v[from])^uint32(signs>>63)<<31) / 16
				from += stride
				if from >= n {
					from -= n
				}
			}
			hadamard(group)
		}
		v, other = other, v
	}
}

// strideOf returns a step that visits each of n dimensions once. The golden ratio spreads neighbours over all groups.
func strideOf(n int) int {
	for stride := n*618/1000 | 1; ; stride += 2 {
		a, b := n, stride
		for b != 0 {
			a, b = b, a%b
		}
		if a == 1 {
			return stride
		}
	}
}

// hadamard makes a group 16 times as long. Each pass does two stages of the transform.
func hadamard(group *[GroupDimensions]float32) {
	const quarter = GroupDimensions / 4
	var spare [GroupDimensions]float32
	from, to := group, &spare
	for range 4 {
		for i := range quarter {
			a, b, c, d := from[i], from[i+quarter], from[i+2*quarter], from[i+3*quarter]
			a, b, c, d = a+b, a-b, c+d, c-d
			to[4*i], to[4*i+1], to[4*i+2], to[4*i+3] = a+c, b+d, a-c, b-d
		}
		from, to = to, from
	}
}

// rotatedBlob returns the direction of a regular vector after the rotation, with elements of the type Float32.
func (s Space) rotatedBlob(blob []byte, length float64) []byte {
	v, rotated := make([]float32, s.RotatedDimensions()), make([]byte, 0, 4*s.RotatedDimensions())
	s.Rotate(v, blob, 1/length)
	for _, x := range v {
		rotated = binary.LittleEndian.AppendUint32(rotated, math.Float32bits(x))
	}
	return rotated
}
