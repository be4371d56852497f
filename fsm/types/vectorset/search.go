package vectorset

import (
	"cmp"
	"math"
	"math/bits"
	"slices"

	"redoubt/fsm/datatype"
	"redoubt/fsm/search/partition"
	"redoubt/fsm/search/vector"
)

// defaultEF is that of VSIM in Redis. It stands for partition.DefaultEffort.
const defaultEF = 100

// query says what VSIM looks for.
type query struct {
	target  point
	most    int
	ef      int
	epsilon float32 // the highest distance, on a scale from 0 to 1
	filter  *filter // may be nil
	isExact bool
}

type hit struct {
	id       uint64
	distance float32
}

func (h hit) order() float64 { return vector.Ordered(float64(h.distance)) }
func (h hit) score() float64 { return 1 - float64(h.distance)/2 }

// search is one execution of a query.
type search struct {
	set
	query
	hits  []hit
	limit float64 // no farther element can be in the result
}

// nearest returns the hits, the nearest first.
func (s set) nearest(q query) []hit {
	size := s.count(elementItem)
	q.most = min(q.most, size)
	x := &search{set: s, query: q, limit: math.Inf(1)}
	if q.isExact || !x.askIndex(size) {
		x.hits = x.hits[:0]
		x.scan()
	}
	x.trim()
	return x.hits
}

// askIndex returns false if a scan is cheaper. The index does not get the filter, because the attributes of all
// postings that it estimates would cost a lookup each. Instead it is asked for more and more candidates.
func (x *search) askIndex(size int) (isDone bool) {
	const (
		scannedPerCandidate = 16
		growth              = 4
		seenBytes           = 48
		roundingError       = 0.01 // between the cosine of two int8 codes and their score
	)
	index := partition.Open(readOnly{x.Value}, x.space())
	request := partition.Request{Blob: x.blob(x.target), Effort: x.ef * partition.DefaultEffort / defaultEF}
	wanted, seen := x.most, map[uint64]bool{}
	if x.filter != nil {
		wanted *= growth
	}
	for ; max(wanted, partition.DefaultEffort)*scannedPerCandidate < size; wanted *= growth {
		candidates := vector.NewCandidates(x, wanted)
		index.Nearest(request, candidates)
		for _, c := range candidates.ByLow() {
			if c.Low > x.limit+roundingError {
				break
			}
			if x.filter == nil {
				x.measureID(c.ID)
			} else if !seen[c.ID] {
				x.Allocate(seenBytes)
				seen[c.ID] = true
				if text, found := x.attributes(c.ID); found && x.filter.accepts(text) {
					x.measureID(c.ID)
				}
			}
		}
		x.trim()
		if x.filter == nil || min(x.limit, 2*float64(x.epsilon)) <= candidates.Limit {
			return true
		}
	}
	return false
}

func (x *search) scan() {
	if x.filter == nil {
		for name, value := range x.Items(x.span(pointItem)) {
			p, _ := x.pointIn(value)
			x.measure(idOf(name[1:]), p)
		}
		return
	}
	for name, text := range x.Items(x.span(attributesItem)) {
		if x.filter.accepts(text) {
			x.measureID(idOf(name[1:]))
		}
	}
}

func (x *search) measureID(id uint64) {
	p, _ := x.point(id)
	x.measure(id, p)
}

func (x *search) measure(id uint64, p point) {
	const hitBytes = 16
	x.Count(x.distanceSteps())
	h := hit{id, x.distance(x.target, p)}
	if h.order() > x.limit || h.distance/2 > x.epsilon {
		return
	}
	x.hits = append(datatype.Grow(x, x.hits, 1, hitBytes), h)
	if len(x.hits) > x.most+x.most/2 {
		x.trim()
	}
}

// trim sorts the hits, and keeps the nearest. Of equal ones, the older element comes first.
func (x *search) trim() {
	const comparisonsPerStep = 8
	x.Count(len(x.hits) * bits.Len(uint(len(x.hits))) / comparisonsPerStep)
	slices.SortFunc(x.hits, func(a, b hit) int {
		return cmp.Or(cmp.Compare(a.order(), b.order()), cmp.Compare(a.id, b.id))
	})
	if n := x.most; len(x.hits) >= n {
		x.hits, x.limit = x.hits[:n], x.hits[n-1].order()
	}
}
