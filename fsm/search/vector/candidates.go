package vector

import (
	"cmp"
	"math"
	"math/bits"
	"slices"
)

// Counter counts work and memory. Both methods may panic to end a search.
type Counter interface {
	Count(steps int)
	Allocate(bytes int)
}

// Candidate has the bounds for the distance of one vector. Several vectors may belong to one ID, and the nearest counts.
type Candidate struct {
	ID        uint64
	Low, High float64
}

// Candidates keeps those that may be among the k nearest IDs.
type Candidates struct {
	// Limit is a distance within which k IDs are known to be. Add ignores what is beyond it.
	Limit float64

	counter Counter
	k       int
	list    []Candidate
	nearer  map[uint64]bool // memory for Prune
}

// NewCandidates takes a k of at least 1.
func NewCandidates(counter Counter, k int) *Candidates {
	return &Candidates{Limit: math.Inf(1), counter: counter, k: k, nearer: map[uint64]bool{}}
}

// Add may lower the Limit.
func (c *Candidates) Add(candidate Candidate) {
	const candidateBytes, leastRoom = 128, 64 // with its garbage, and its place in the map
	if candidate.Low > c.Limit {
		return
	}
	if len(c.list) == cap(c.list) {
		c.Prune()
		if room := max(len(c.list), leastRoom); len(c.list)+room > cap(c.list) {
			c.counter.Allocate(room * candidateBytes)
			c.list = slices.Grow(c.list, room)
		}
	}
	c.list = append(c.list, candidate)
}

// Prune lowers the Limit as far as possible. It returns the rest by their upper bounds, and equal ones by ID.
func (c *Candidates) Prune() []Candidate {
	c.sortBy(func(c Candidate) float64 { return c.High })
	clear(c.nearer)
	for _, candidate := range c.list {
		c.nearer[candidate.ID] = true
		if len(c.nearer) == c.k {
			c.Limit = candidate.High
			break
		}
	}
	c.list = slices.DeleteFunc(c.list, func(candidate Candidate) bool { return candidate.Low > c.Limit })
	return c.list
}

// ByLow returns each ID that is left once, by its least lower bound. No other call may follow.
func (c *Candidates) ByLow() []Candidate {
	c.Prune()
	c.sortBy(func(c Candidate) float64 { return c.Low })
	clear(c.nearer)
	return slices.DeleteFunc(c.list, func(candidate Candidate) bool {
		isRepeat := c.nearer[candidate.ID]
		c.nearer[candidate.ID] = true
		return isRepeat
	})
}

func (c *Candidates) sortBy(bound func(Candidate) float64) {
	const comparisonsPerStep = 8
	c.counter.Count(len(c.list) * bits.Len(uint(len(c.list))) / comparisonsPerStep)
	slices.SortFunc(c.list, func(a, b Candidate) int {
		return cmp.Or(cmp.Compare(bound(a), bound(b)), cmp.Compare(a.ID, b.ID))
	})
}
