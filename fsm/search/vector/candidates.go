package vector

import (
	"cmp"
	"container/heap"
	"math"
	"math/bits"
	"slices"
)

// Counter counts work and memory. Both methods may panic to end a search.
type Counter interface {
	Count(steps int)
	Allocate(bytes int)
}

// Candidate has the bounds for the distance of one vector. An ID may have several, and the nearest counts.
type Candidate struct {
	ID        uint64
	Low, High float64
}

// Candidates keeps those that may be among the k nearest IDs.
type Candidates struct {
	// Limit is a distance within which k IDs are known to be. Add ignores what is beyond it.
	Limit float64

	counter   Counter
	k         int
	list      []Candidate
	nearest   byHigh // at most k, with different IDs
	isNearest map[uint64]bool
}

// NewCandidates takes a k of at least 1.
func NewCandidates(counter Counter, k int) *Candidates {
	return &Candidates{Limit: math.Inf(1), counter: counter, k: k, isNearest: map[uint64]bool{}}
}

// Add may lower the Limit.
func (c *Candidates) Add(candidate Candidate) {
	const candidateBytes, leastRoom = 128, 64 // with its garbage, and its places in the heap and the map
	if candidate.Low > c.Limit {
		return
	}
	if len(c.list) == cap(c.list) {
		c.prune()
		if room := max(len(c.list), leastRoom); len(c.list)+room > cap(c.list) {
			c.counter.Allocate(room * candidateBytes)
			c.list = append(make([]Candidate, 0, len(c.list)+room), c.list...)
		}
	}
	c.list = append(c.list, candidate)
	if candidate.High >= c.Limit || c.isNearest[candidate.ID] {
		return
	}
	c.counter.Count(2)
	c.isNearest[candidate.ID] = true
	if len(c.nearest) < c.k {
		heap.Push(&c.nearest, candidate)
	} else {
		delete(c.isNearest, c.nearest[0].ID)
		c.nearest[0] = candidate
		heap.Fix(&c.nearest, 0)
	}
	if len(c.nearest) == c.k {
		c.Limit = c.nearest[0].High
	}
}

func (c *Candidates) prune() {
	c.list = slices.DeleteFunc(c.list, func(candidate Candidate) bool { return candidate.Low > c.Limit })
}

// ByLow returns each ID that is left once, by its least lower bound, and equal ones by ID. No other call may follow.
func (c *Candidates) ByLow() []Candidate {
	const comparisonsPerStep = 8
	c.prune()
	c.counter.Count(len(c.list) * bits.Len(uint(len(c.list))) / comparisonsPerStep)
	slices.SortFunc(c.list, func(a, b Candidate) int {
		if a.Low != b.Low {
			return cmp.Compare(a.Low, b.Low)
		}
		return cmp.Compare(a.ID, b.ID)
	})
	isSeen := make(map[uint64]bool, len(c.list))
	return slices.DeleteFunc(c.list, func(candidate Candidate) bool {
		isRepeat := isSeen[candidate.ID]
		isSeen[candidate.ID] = true
		return isRepeat
	})
}

// byHigh is a heap with the highest upper bound first.
type byHigh []Candidate

func (h byHigh) Len() int           { return len(h) }
func (h byHigh) Less(i, j int) bool { return h[i].High > h[j].High }
func (h byHigh) Swap(i, j int)      { h[i], h[j] = h[j], h[i] }
func (h *byHigh) Push(c any)        { *h = append(*h, c.(Candidate)) }

func (h *byHigh) Pop() any {
	last := (*h)[len(*h)-1]
	*h = (*h)[:len(*h)-1]
	return last
}
