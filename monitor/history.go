package monitor

import (
	"math"
	"time"
)

// History is what `redoubt watch` remembers. The zero value is ready to use.
type History struct {
	Last   Snapshot
	Events []Event // oldest first
	// Ops has the commands per second of all members together, LatencyUs the p99 of the slowest member.
	// There is one point for each snapshot. NaN = unknown.
	Ops, LatencyUs []float64

	seen     bool
	nodes    map[string][]float64 // member ID → its commands per second
	goneFrom time.Time            // since when no member answers; zero: one does
}

const (
	maxPoints = 1000 // wider than any terminal
	maxEvents = 1000
)

// Add adds the next snapshot and returns what happened since the previous one. It also sets the
// fields of the members that depend on earlier snapshots: OpsPerSecond and Since.
func (h *History) Add(s Snapshot) []Event {
	known := make([]bool, len(s.Members))
	for i := range s.Members {
		known[i] = h.complete(s.At, &s.Members[i])
	}
	var prev *Snapshot
	if h.seen {
		prev = &h.Last
	}
	events := Diff(prev, &s)
	h.Events = keep(append(h.Events, events...), maxEvents)
	h.extend(&s, known)
	switch {
	case s.MembersUp > 0:
		h.goneFrom = time.Time{}
	case h.goneFrom.IsZero():
		h.goneFrom = s.At
	}
	h.Last, h.seen = s, true
	return events
}

// complete sets OpsPerSecond or Since. It returns whether OpsPerSecond is known.
func (h *History) complete(at time.Time, m *Member) (known bool) {
	before := h.Last.member(m.ID)
	if m.ID == "" && len(h.Last.Members) > 0 { // no member has ever answered
		before = &h.Last.Members[0]
	}
	if m.Figures == nil {
		since := at
		if before != nil && before.Since != nil {
			since = *before.Since
		}
		m.Since = &since
		return false
	}
	if before == nil {
		return false
	}
	requests := 1
	if before.Figures != nil {
		requests += before.moreRequests
	}
	ops, known := m.OpsSince(before.Figures, uint64(requests))
	if known {
		m.OpsPerSecond = ops
	}
	return known
}

// extend adds a point to each curve.
func (h *History) extend(s *Snapshot, known []bool) {
	if h.nodes == nil {
		h.nodes = map[string][]float64{}
	}
	ops, slowest := math.NaN(), math.NaN()
	for i, m := range s.Members {
		point := math.NaN()
		if known[i] {
			point = m.OpsPerSecond
			ops = plus(ops, point)
		}
		if m.Figures != nil && m.LatencyP99Us > 0 {
			slowest = max(plus(slowest, 0), float64(m.LatencyP99Us))
		}
		h.nodes[m.ID] = keep(append(h.nodes[m.ID], point), maxPoints)
	}
	for id := range h.nodes {
		if s.member(id) == nil {
			delete(h.nodes, id)
		}
	}
	h.Ops, h.LatencyUs = keep(append(h.Ops, ops), maxPoints), keep(append(h.LatencyUs, slowest), maxPoints)
}

// plus adds v to a sum, which is NaN before the first addition.
func plus(sum, v float64) float64 {
	if math.IsNaN(sum) {
		return v
	}
	return sum + v
}

// keep returns the last n elements.
func keep[T any](list []T, n int) []T { return list[max(0, len(list)-n):] }

// newest returns the last point of a curve.
func newest(curve []float64) float64 {
	if len(curve) == 0 {
		return math.NaN()
	}
	return curve[len(curve)-1]
}
