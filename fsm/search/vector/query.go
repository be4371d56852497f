package vector

import "math"

// slack covers all rounding errors in a cosine, and the relative ones in a length. A sum of MaxDimensions products
// is off by at most 2^-38 of the sum of their magnitudes, and no result depends on more than ten such sums.
const slack = 0x1p-34

// rotationSlack covers the rounding errors of two rotations in a cosine. Each has 24 stages of float32 sums.
const rotationSlack = 0x1p-17

// Query is a vector whose neighbours are wanted.
type Query struct {
	space          Space
	blob           []byte
	elements       []float64
	squares        float64 // the sum of the squares of the elements
	plain, rotated rounded // each is made for the first code of its form
}

// rounded is a query in integers.
type rounded struct {
	integers []int16
	head     head
	sine     float64 // at least that between the query and the integers
}

// NewQuery returns the query for a blob, which has BlobBytes. Any bits are valid. The query refers to the blob, and
// takes up to 24 bytes for each of RotatedDimensions.
func (s Space) NewQuery(blob []byte) *Query {
	q := &Query{space: s, blob: blob, elements: make([]float64, s.Dimensions)}
	for i := range q.elements {
		x := s.Type.element(blob, i)
		q.elements[i] = x
		q.squares += float64(x * x)
	}
	return q
}

// roundedFor returns the query in the form of a code.
func (q *Query) roundedFor(code []byte) *rounded {
	if q.plain.integers == nil {
		q.plain.set(q.space.Type, q.blob, q.space.Dimensions)
	}
	if len(code) == q.space.CodeBytes() || q.plain.head.cosine == 0 {
		return &q.plain // zero and irregular queries have no direction
	}
	if q.rotated.integers == nil {
		q.rotated.set(Float32, q.space.rotatedBlob(q.blob, q.plain.head.length), q.space.RotatedDimensions())
		q.rotated.head.length = q.plain.head.length
		q.rotated.sine += rotationSlack
	}
	return &q.rotated
}

func (r *rounded) set(t Type, blob []byte, dimensions int) {
	r.integers = make([]int16, dimensions)
	r.head = quantize(t, blob, r.integers, math.MaxInt16)
	r.sine = math.Sqrt(squaredSine(r.head.cosine))
}

// Ordered turns an undefined result of Measure into +Inf, so that it sorts last.
func Ordered(measured float64) float64 {
	if math.IsNaN(measured) {
		return math.Inf(1)
	}
	return measured
}

// Measure returns the distance to a blob by the metric. It has the precision of a float32, unless the type is
// Float64. An undefined distance is NaN, such as the Cosine distance of a zero vector.
func (q *Query) Measure(blob []byte) float64 {
	var differences, products, squares float64
	for i, y := range q.elements {
		x := q.space.Type.element(blob, i)
		differences += float64((x - y) * (x - y))
		products += float64(x * y)
		squares += float64(x * x)
	}
	distance := differences
	switch q.space.Metric {
	case IP:
		distance = 1 - products
	case Cosine:
		distance = 1 - products/math.Sqrt(squares*q.squares)
	case L2:
	}
	return q.round(distance)
}

// Bounds returns numbers with low ≤ Ordered(Measure(blob)) ≤ high, where code is that of the blob. Neither is NaN.
// They are -Inf and +Inf if a vector is not finite, or if its largest magnitude lies beyond 2^±200.
func (q *Query) Bounds(code []byte) (low, high float64) {
	h, r := headOf(code), q.roundedFor(code)
	if h.length > math.MaxFloat64 || r.head.length > math.MaxFloat64 {
		return math.Inf(-1), math.Inf(1)
	}
	lowCosine, highCosine := r.cosineBounds(h, code[headBytes:])
	switch lengths := float64(h.length * r.head.length); {
	case q.space.Metric == L2:
		squares := float64(h.length*h.length) + q.squares
		low = max(0, float64(squares*(1-slack))-float64(2*lengths*highCosine))
		high = float64(squares*(1+slack)) - float64(2*lengths*lowCosine)
	case q.space.Metric == IP:
		low, high = 1-float64(lengths*highCosine), 1-float64(lengths*lowCosine)
	case lengths == 0:
		low, high = math.Inf(1), math.Inf(1)
	default:
		low, high = 1-highCosine, 1-lowCosine
	}
	// Rounding keeps the order of numbers.
	return q.round(low), q.round(high)
}

// cosineBounds bounds the cosine between the query and the vector of a code, as the package's documentation says.
func (r *rounded) cosineBounds(h head, integers []byte) (low, high float64) {
	// The integers of the query stand in for it, so p is off by at most r.sine.
	p := float64(float64(dot(integers, r.integers)) * h.reciprocal * r.head.reciprocal * r.head.cosine)
	leastP := max(0, math.Abs(p)-r.sine)
	middle := float64(p * h.cosine)
	radius := math.Sqrt(squaredSine(leastP)*squaredSine(h.cosine)) + r.sine + slack
	return middle - radius, middle + radius
}

// squaredSine returns at least the square of the sine, even if the cosine has a rounding error.
func squaredSine(cosine float64) float64 { return 1 + slack - float64(cosine*cosine) }

func (q *Query) round(distance float64) float64 {
	if q.space.Type == Float64 {
		return distance
	}
	return float64(float32(distance))
}
