package partition

import (
	"encoding/binary"
	"math"

	"redoubt/fsm/search/vector"
)

// centre is that of a partition. Its integers times its scale are the centre by definition, so no code suffers from
// their rounding. With 8 bits, tight clusters far from zero would all get the same centre.
type centre struct {
	scale, squares float32
	radius         float32 // the usual distance of its first members, or that of its farthest stray
	integers       []byte
}

const radiusAt, centreHeadBytes = 8, 12

func encodeCentre(v []float32, radius float32) []byte {
	var largest, squares float32
	for _, x := range v {
		largest, squares = max(largest, x, -x), squares+float32(x*x)
	}
	scale := max(largest/math.MaxInt16, 0x1p-100)
	b := make([]byte, 0, centreHeadBytes+2*len(v))
	b = appendFloat(appendFloat(appendFloat(b, scale), squares), radius)
	for _, x := range v {
		b = binary.LittleEndian.AppendUint16(b, uint16(int16(math.Round(float64(x/scale)))))
	}
	return b
}

func (x *Index) centreOf(b []byte) centre {
	return centre{floatAt(b, 0), floatAt(b, 4), floatAt(b, radiusAt), b[centreHeadBytes:][:2*x.dimensions]}
}

func (c centre) floats() []float32 {
	v := make([]float32, len(c.integers)/2)
	for i := range v {
		v[i] = -differenceAt(v, c, i)
	}
	return v
}

func appendFloat(b []byte, f float32) []byte {
	return binary.LittleEndian.AppendUint32(b, math.Float32bits(f))
}

func floatAt(b []byte, at int) float32 {
	return math.Float32frombits(binary.LittleEndian.Uint32(b[at:]))
}

// Label names a vector. The vectors of one document have the same ID, and other parts.
type Label struct {
	ID   uint64 // below 2^48
	Part uint32
}

// The places in a posting.
const partAt, baseAt, factorAt, signsAt = 6, 10, 14, 18

func idOf(posting []byte) uint64 { return binary.LittleEndian.Uint64(posting) & (1<<48 - 1) }

func labelOf(posting []byte) Label {
	return Label{idOf(posting), binary.LittleEndian.Uint32(posting[partAt:])}
}

// emptyPosting is one without a code.
func (x *Index) emptyPosting(l Label) []byte {
	posting := make([]byte, x.postingBytes)
	binary.LittleEndian.PutUint64(posting, l.ID)
	binary.LittleEndian.PutUint32(posting[partAt:], l.Part)
	return posting
}

// encode returns the posting of a rotated vector v in the partition with the centre c.
//
// Let r be v − c, s its signs, and the factor f be |r|² / Σ|r|. Then r·y is about f·(s·y) for any y. So with y = q − c,
//
//	|q − v|² ≈ |y|² + |r|² − 2f·(s·y)
//
// The base is |r|². For the inner product, |v|² is subtracted from it. Then the same formula gives |q|² − 2q·v.
func (x *Index) encode(l Label, v []float32, c centre) []byte {
	x.Count(x.dimensions / 32)
	posting := x.emptyPosting(l)
	var squares, magnitudes, base float32
	for i := range v {
		r := differenceAt(v, c, i)
		bits := math.Float32bits(r)
		posting[signsAt+i/vector.GroupDimensions*lanes+i%lanes] |= byte(^bits>>31) << (i / lanes % 8)
		squares, magnitudes = squares+float32(r*r), magnitudes+math.Float32frombits(bits&^(1<<31))
		base -= float32(v[i] * v[i])
	}
	if x.space.Metric != vector.IP {
		base = 0
	}
	appendFloat(appendFloat(posting[:baseAt], base+squares), squares/max(magnitudes, math.SmallestNonzeroFloat32))
	return posting
}

// errorPerFactor is the standard error of f·(s·y), divided by f·|y|. It is √(1 − 2/π), because r has been rotated.
const errorPerFactor = 0.603

// roundedDifference rounds a vector minus a centre into dst. distance is the square of its length. It returns what one
// unit of dst stands for, and the sum of dst.
func roundedDifference(dst []int8, v []float32, c centre, distance float32) (unit float32, sum int32) {
	const unitsPerDeviation = 32 // so four standard deviations fit
	unit = float32(math.Sqrt(float64(distance)/float64(len(v)))) / unitsPerDeviation
	var factor float32
	if unit > 0 {
		factor = 1 / unit
	}
	difference(dst, v, c, factor)
	return unit, signSum(allSigns[:], dst)
}

var allSigns = func() (signs [vector.MaxDimensions / 8]byte) {
	for i := range signs {
		signs[i] = 0xff
	}
	return signs
}()

// The partitions without a centre.
const (
	undefined    = 0 // no distance from these vectors is a number, so they come last
	extreme      = 1 // their squares do not fit a float32, so each search measures them
	firstRegular = 2
)

// classOf returns undefined, extreme or firstRegular for a vector with a length.
func (x *Index) classOf(length float64) number {
	switch {
	case math.IsNaN(length) || length == 0 && x.space.Metric == vector.Cosine:
		return undefined
	case length > 0x1p50 || length < 0x1p-50 && length != 0:
		return extreme
	}
	return firstRegular
}

// rotate takes a regular vector. For the cosine, only its direction counts. The result is valid until the next one.
func (x *Index) rotate(blob []byte, length float64) []float32 {
	if x.space.Metric == vector.Cosine {
		return x.rotateTimes(blob, 1/length)
	}
	return x.rotateTimes(blob, 1)
}

func (x *Index) rotateTimes(blob []byte, factor float64) []float32 {
	x.Count(x.dimensions / 6)
	if x.rotated == nil {
		x.Allocate(8 * x.dimensions)
		x.rotated = make([]float32, x.dimensions)
	}
	x.space.Rotate(x.rotated, blob, factor)
	return x.rotated
}
