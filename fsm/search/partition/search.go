package partition

import (
	"bytes"
	"iter"
	"math"
	"math/bits"
	"slices"

	"redoubt/fsm/search/vector"
)

// Request says what a search looks for.
type Request struct {
	Blob []byte
	// Effort widens the search, like the EF of HNSW. A value below DefaultEffort counts as that.
	Effort int
	// Accepts is the filter; nil: all IDs pass.
	Accepts func(id uint64) bool
	// Only yields the OnlyLen IDs that pass the filter, if these are known. Otherwise it is nil.
	Only    iter.Seq[uint64]
	OnlyLen int
}

// DefaultEffort finds more than 95 % of the ten nearest vectors in hard data.
const DefaultEffort = 10

// sorted returns the partitions whose centres are at some positions, the one with the lowest cost first.
func (x *Index) sorted(from, to int, cost func(centre) float32) iter.Seq[number] {
	const comparisonsPerStep = 16
	x.Count((to - from) * bits.Len(uint(to-from)) / comparisonsPerStep)
	x.Allocate(8 * (to - from))
	keys := make([]uint64, 0, to-from) // integers sort much faster than structs
	for name, value := range x.items.Items(from, to) {
		order := math.Float32bits(cost(x.centreOf(value)))
		order ^= uint32(int32(order)>>31) | 1<<31 // so negative numbers come first
		keys = append(keys, uint64(order)<<32|uint64(numberAt(name)))
	}
	slices.Sort(keys)
	return func(yield func(number) bool) {
		for i := 0; i < len(keys) && yield(number(keys[i])); i++ {
		}
	}
}

// scan estimates the distances from one vector.
type scan struct {
	*Index
	Request
	nearest *vector.Candidates

	// Of a search for a range.
	radius, reach float64
	visit         func(id uint64)
	hasMetRange   bool // in the current stage

	query            []float32 // rotated
	productLength    float32   // of that query, if the metric is the inner product
	usualRadius      float32
	offset, factor   float64 // turn the result of the formula of encode into a distance
	deviations       float64 // how many standard errors the bounds are away from the estimate
	stageEnd, passed int     // postings that pass the filter

	// Of the current partition.
	difference            []int8
	sum                   int32
	base, perSum, perUnit float64
	starts, sums          []int32 // memory for one block
}

const (
	// The first stage has this factor times the root of the number of vectors. Two stages cover a small index.
	firstStageFactor = 23
	// In a small index it costs little to miss nothing.
	smallLen, smallDeviations = 2000, 5
)

// begin returns false if the vector of the request is too odd for estimates. Then it has visited all vectors.
func (s *scan) begin(deviations float64) bool {
	length := s.space.Length(s.Blob)
	if class := s.classOf(length); class != firstRegular || length == 0 && s.space.Metric == vector.IP {
		low := math.Inf(-1)
		if class == undefined {
			low = math.Inf(1)
		}
		s.addAll(s.items.Items(s.span(blockItem)), low)
		return false
	}
	vectors, effort := s.Len(), float64(max(s.Effort, DefaultEffort))/DefaultEffort
	s.deviations = deviations + float64(bits.Len(uint(effort))-1)/4
	if vectors <= smallLen {
		s.deviations = max(s.deviations, smallDeviations)
	}
	if s.Only != nil {
		vectors = min(vectors, s.OnlyLen)
	}
	s.stageEnd = int(firstStageFactor * math.Sqrt(float64(vectors)) * effort)
	s.difference = make([]int8, s.dimensions)
	s.starts, s.sums = make([]int32, s.blockSlots), make([]int32, s.blockSlots)
	switch s.space.Metric {
	case vector.L2:
		s.query, s.factor = s.rotate(s.Blob, length), 1
	case vector.Cosine:
		s.query, s.factor = s.rotate(s.Blob, length), 0.5
	case vector.IP: // the length of the query changes no order, and the errors are least near the vectors
		near := s.usualLength()
		s.query, s.factor = s.rotateTimes(s.Blob, near/length), length/near/2
		s.offset, s.productLength = 1-float64(s.factor*near*near), float32(near)
	}
	return true
}

// usualLength returns about the length of some vector in an index for the inner product. See encode.
func (s *scan) usualLength() float64 {
	for _, block := range s.items.Items(s.items.Rank(nameOf(blockItem, firstRegular)), s.items.Rank([]byte{homeItem})) {
		factor := float64(floatAt(block, factorAt))
		residual := float64(factor * factor * float64(s.dimensions) * 2 / math.Pi)
		if squares := residual - float64(floatAt(block, baseAt)); squares > 0x1p-100 {
			return math.Sqrt(squares)
		}
	}
	return 1
}

// run scans the nearest partitions, in stages that double. It ends after a stage that has found nothing. No fixed
// budget fits all data: tight clusters need a few partitions, and noise needs all.
func (s *scan) run() {
	const postingsPerLookup = 64
	if s.Only != nil && s.OnlyLen*postingsPerLookup < s.Len() {
		s.lookUp()
		return
	}
	s.Count(min(s.stageEnd, s.Len())) // in advance, so that a quick attempt ends before it has done much
	s.addAll(s.blocks(extreme), math.Inf(-1))
	from, to := s.items.Rank([]byte{centreItem}), s.items.Rank([]byte{drainingItem + 1})
	s.usualRadius = s.medianRadius(from, to)
	limit, end := math.Inf(1), s.items.Rank([]byte{homeItem})
	for p := range s.sorted(from, to, s.remoteness) {
		isInside := s.enter(p)
		if s.passed >= s.stageEnd && !isInside {
			if s.nearest.Limit == limit && !math.IsInf(limit, 1) && !s.hasMetRange {
				return
			}
			limit, s.hasMetRange, s.stageEnd = s.nearest.Limit, false, 2*s.passed
		}
		for name, block := range s.items.Items(s.items.Rank(nameOf(blockItem, p)), end) {
			if numberAt(name) != p {
				break
			}
			s.estimate(block)
		}
	}
	if math.IsInf(s.nearest.Limit, 1) {
		s.addAll(s.blocks(undefined), math.Inf(1))
	}
}

// medianRadius returns that of some centres.
func (x *Index) medianRadius(from, to int) float32 {
	if from == to {
		return 0
	}
	x.Allocate(4 * (to - from))
	radii := make([]uint32, 0, to-from) // the bits have the same order
	for _, value := range x.items.Items(from, to) {
		radii = append(radii, math.Float32bits(x.centreOf(value).radius))
	}
	slices.Sort(radii)
	return math.Float32frombits(radii[len(radii)/2])
}

// width is the square of the radius of a partition that is much wider than most, and else 0. Odd vectors have pulled
// its centre away from the usual ones, which stay there when nearer centres appear. To count all radii would cost
// embeddings of words 4 % of their recall.
func (s *scan) width(c centre) float32 {
	if c.radius > 2*s.usualRadius {
		return c.radius * c.radius
	}
	return 0
}

// remoteness orders the partitions for a search. For the inner product, long vectors matter. They lie in wide
// partitions, and reach far beyond their centres.
func (s *scan) remoteness(c centre) float32 {
	if s.productLength > 0 {
		return distance(s.query, c) - (c.squares + float32(s.productLength*c.radius))
	}
	return distance(s.query, c) - float32(s.width(c))
}

// lookUp estimates the few vectors that pass the filter. It sorts their homes, so it enters each partition once.
func (s *scan) lookUp() {
	const homeBytes, sortSteps = 16, 1
	var homes []uint64
	end := s.items.Rank([]byte{homeItem + 1})
	for id := range s.Only {
		first := homeName(Label{ID: id})
		for name, home := range s.items.Items(s.items.Rank(first), end) {
			if !bytes.Equal(name[:1+partAt], first[:1+partAt]) {
				break
			}
			s.Count(sortSteps)
			s.Allocate(homeBytes)
			p, slot := homeOf(home)
			homes = append(homes, uint64(p)<<32|uint64(slot))
		}
	}
	slices.Sort(homes)
	for i, home := range homes {
		p, slot := number(home>>32), int(uint32(home))
		block, _ := s.items.Item(s.blockName(p, slot))
		posting := block[slot%s.blockSlots*s.postingBytes:][:s.postingBytes]
		switch {
		case p == undefined:
			s.add(vector.Candidate{ID: idOf(posting), Low: math.Inf(1), High: math.Inf(1)})
		case p == extreme:
			s.add(vector.Candidate{ID: idOf(posting), Low: math.Inf(-1), High: math.Inf(1)})
		default:
			if i == 0 || number(homes[i-1]>>32) != p {
				s.enter(p)
			}
			s.estimate(posting)
		}
	}
}

// addAll visits the postings of some blocks without an estimate.
func (s *scan) addAll(blocks iter.Seq2[[]byte, []byte], low float64) {
	for _, block := range blocks {
		for posting := range slices.Chunk(block, s.postingBytes) {
			if id := idOf(posting); s.Accepts == nil || s.Accepts(id) {
				s.add(vector.Candidate{ID: id, Low: low, High: math.Inf(1)})
			}
		}
	}
}

// enter prepares the estimates for a partition. It reports whether the query is within its width, or within the
// rounding of its centre. The order of such partitions says nothing.
func (s *scan) enter(p number) (isInside bool) {
	c := s.centreOfPartition(p)
	d := distance(s.query, c)
	unit, sum := roundedDifference(s.difference, s.query, c, d)
	s.sum, s.base = sum, s.offset+float64(s.factor*float64(d))
	s.perSum = 2 * s.factor * float64(unit)
	s.perUnit = 2 * s.factor * errorPerFactor * s.deviations * math.Sqrt(float64(d))
	return d < max(s.width(c), float32(c.scale*c.scale)*float32(s.dimensions))
}

// estimate takes at most one block of the current partition. Separate loops let the processor overlap the postings.
func (s *scan) estimate(postings []byte) {
	starts := s.starts[:0]
	for start := 0; start < len(postings); start += s.postingBytes {
		if s.Accepts == nil || s.Accepts(idOf(postings[start:])) {
			starts = append(starts, int32(start))
		}
	}
	if len(starts) == 0 {
		return
	}
	s.passed += len(starts)
	sums := s.sums[:len(starts)]
	signSums(sums, postings[signsAt:], starts, s.difference)
	limit := max(s.nearest.Limit, s.reach)
	for i, start := range starts {
		head := (*[signsAt]byte)(postings[start:])[:]
		factor, product := float64(floatAt(head, factorAt)), float64(2*sums[i]-s.sum)
		estimate := s.base + float64(s.factor*float64(floatAt(head, baseAt))) - float64(factor*s.perSum*product)
		if width := float64(factor * s.perUnit); estimate-width <= limit {
			s.add(vector.Candidate{ID: idOf(head), Low: estimate - width, High: estimate + width})
		}
	}
}

func (s *scan) add(c vector.Candidate) {
	s.nearest.Add(c)
	if s.visit != nil && c.Low <= s.radius {
		s.visit(c.ID)
	}
	s.hasMetRange = s.hasMetRange || s.visit != nil && c.Low+c.High <= 2*s.reach
}

// Nearest adds the vectors that may be among the nearest to the candidates.
func (x *Index) Nearest(r Request, c *vector.Candidates) {
	s := scan{Index: x, Request: r, nearest: c, reach: math.Inf(-1)}
	const deviations = 2
	if s.begin(deviations) {
		s.run()
	}
}

// Within calls visit for the vectors that may be within a radius. An ID may come more than once. It scans as far as a
// search for the nearest would, and further while it meets vectors within the reach.
func (x *Index) Within(r Request, radius, reach float64, visit func(id uint64)) {
	const guides, deviations = 10, 3
	nearest := vector.NewCandidates(x, guides)
	s := scan{Index: x, Request: r, nearest: nearest, radius: radius, reach: reach, visit: visit}
	if s.begin(deviations) {
		s.run()
	}
}
