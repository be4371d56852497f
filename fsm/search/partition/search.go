package partition

import (
	"cmp"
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

// DefaultEffort finds about 95 % of the ten nearest vectors in hard data.
const DefaultEffort = 10

// ranked is a partition with its distance from a vector.
type ranked struct {
	number          number
	centre          centre
	distance, order float32
}

// centresBy appends those with a tag to a list. They are valid until the index changes.
func (x *Index) centresBy(v []float32, tag byte, list []ranked) []ranked {
	const rankedBytes = 48
	from, to := x.span(tag)
	x.Allocate((to - from) * rankedBytes)
	list = slices.Grow(list, to-from)
	for name, value := range x.items.Items(from, to) {
		c := x.centreOf(value)
		d := distance(v, c)
		list = append(list, ranked{numberAt(name), c, d, d})
	}
	return list
}

func (x *Index) sort(list []ranked) {
	const comparisonsPerStep = 8
	x.Count(len(list) * bits.Len(uint(len(list))) / comparisonsPerStep)
	slices.SortFunc(list, func(a, b ranked) int {
		if a.order != b.order {
			return cmp.Compare(a.order, b.order)
		}
		return cmp.Compare(a.number, b.number)
	})
}

// scan estimates the distances from one vector.
type scan struct {
	*Index
	Request
	limit *float64 // visit gets no vector that is probably further away
	visit func(vector.Candidate)

	query          []float32 // rotated
	offset, factor float64   // turn the result of the formula of encode into a distance
	deviations     float64   // how many standard errors the bounds are away from the estimate
	budget, passed int       // postings that pass the filter

	// Of the current partition.
	difference            []int8
	sum                   int32
	base, perSum, perUnit float64
}

// begin returns false if the vector of the request is too odd for estimates. Then it has visited all vectors.
func (s *scan) begin(deviations float64) bool {
	const smallLen, smallDeviations = 2000, 5 // there it costs little to miss nothing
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
	s.budget = int(100 * math.Sqrt(float64(vectors)*effort))
	s.difference = make([]int8, s.dimensions)
	switch s.space.Metric {
	case vector.L2:
		s.query, s.factor = s.rotate(s.Blob, length), 1
	case vector.Cosine:
		s.query, s.factor = s.rotate(s.Blob, length), 0.5
	case vector.IP: // the length of the query changes no order, and the errors are least near the centres
		near := s.usualLength()
		s.query, s.factor = s.rotateTimes(s.Blob, near/length), length/near/2
		s.offset = 1 - float64(s.factor*near*near)
	}
	return true
}

// usualLength returns that of some centre.
func (s *scan) usualLength() float64 {
	first, end := s.items.Rank([]byte{centreItem}), s.items.Rank([]byte{blockItem})
	for _, value := range s.items.Items(first, end) {
		if squares := s.centreOf(value).squares; squares > 0x1p-100 {
			return math.Sqrt(float64(squares))
		}
	}
	return 1
}

// run scans the nearest partitions until the budget is used up, and isDone agrees.
func (s *scan) run(isDone func() bool) {
	const postingsPerLookup = 200
	if s.Only != nil && s.OnlyLen*postingsPerLookup < s.Len() {
		s.lookUp()
		return
	}
	s.addAll(s.blocks(extreme), math.Inf(-1))
	partitions := s.centresBy(s.query, drainingItem, s.centresBy(s.query, centreItem, nil))
	if s.space.Metric == vector.IP {
		for i := range partitions {
			partitions[i].order -= partitions[i].centre.squares
		}
	}
	s.sort(partitions)
	for _, p := range partitions {
		// Within the rounding of the centres, their order says nothing.
		isBlurred := p.distance < float32(p.centre.scale*p.centre.scale)*float32(s.dimensions)
		if s.passed >= s.budget && !isBlurred && isDone() {
			return
		}
		s.enter(p.centre, p.distance)
		for _, block := range s.blocks(p.number) {
			s.estimate(block)
		}
	}
	if math.IsInf(*s.limit, 1) {
		s.addAll(s.blocks(undefined), math.Inf(1))
	}
}

// lookUp estimates the few vectors that pass the filter.
func (s *scan) lookUp() {
	for id := range s.Only {
		first, end := s.items.Rank(homeName(Label{ID: id})), s.items.Rank(homeName(Label{ID: id + 1}))
		for _, home := range s.items.Items(first, end) {
			switch p, slot := homeOf(home); p {
			case undefined:
				s.visit(vector.Candidate{ID: id, Low: math.Inf(1), High: math.Inf(1)})
			case extreme:
				s.visit(vector.Candidate{ID: id, Low: math.Inf(-1), High: math.Inf(1)})
			default:
				c := s.centreOfPartition(p)
				s.enter(c, distance(s.query, c))
				block, _ := s.items.Item(s.blockName(p, slot))
				s.estimate(block[slot%s.blockSlots*s.postingBytes:][:s.postingBytes])
			}
		}
	}
}

// addAll visits the postings of some blocks without an estimate.
func (s *scan) addAll(blocks iter.Seq2[[]byte, []byte], low float64) {
	for _, block := range blocks {
		for posting := range slices.Chunk(block, s.postingBytes) {
			if id := idOf(posting); low <= *s.limit && (s.Accepts == nil || s.Accepts(id)) {
				s.visit(vector.Candidate{ID: id, Low: low, High: math.Inf(1)})
			}
		}
	}
}

// enter prepares the estimates for a partition.
func (s *scan) enter(c centre, distance float32) {
	unit, sum := roundedDifference(s.difference, s.query, c, distance)
	s.sum, s.base = sum, s.offset+float64(s.factor*float64(distance))
	s.perSum = 2 * s.factor * float64(unit)
	s.perUnit = 2 * s.factor * errorPerFactor * s.deviations * math.Sqrt(float64(distance))
}

// estimate takes postings of the current partition.
func (s *scan) estimate(postings []byte) {
	for ; len(postings) > 0; postings = postings[s.postingBytes:] {
		head := (*[signsAt]byte)(postings)[:]
		if s.Accepts != nil && !s.Accepts(idOf(head)) {
			continue
		}
		s.passed++
		factor, product := float64(floatAt(head, factorAt)), float64(2*signSum(postings[signsAt:], s.difference)-s.sum)
		estimate := s.base + float64(s.factor*float64(floatAt(head, baseAt))) - float64(factor*s.perSum*product)
		if width := float64(factor * s.perUnit); estimate-width <= *s.limit {
			s.visit(vector.Candidate{ID: idOf(head), Low: estimate - width, High: estimate + width})
		}
	}
}

// Nearest adds the vectors that may be among the nearest to the candidates.
func (x *Index) Nearest(r Request, c *vector.Candidates) {
	s := scan{Index: x, Request: r, limit: &c.Limit, visit: c.Add}
	if !s.begin(2) {
		return
	}
	s.run(func() bool {
		if math.IsInf(c.Limit, 1) { // some IDs have very many vectors
			c.Prune()
			s.budget = 2 * s.passed
		}
		return !math.IsInf(c.Limit, 1)
	})
}

// Within calls visit for the vectors that may be within a radius. An ID may come more than once. The scan goes on
// while it meets vectors within the reach.
func (x *Index) Within(r Request, radius, reach float64, visit func(id uint64)) {
	s, lastMet := scan{Index: x, Request: r, limit: &reach}, 0
	s.visit = func(c vector.Candidate) {
		if c.Low <= radius {
			visit(c.ID)
		}
		if c.Low+c.High <= 2*reach {
			lastMet = s.passed
		}
	}
	if s.begin(3) {
		s.run(func() bool { return s.passed >= lastMet+s.budget })
	}
}
