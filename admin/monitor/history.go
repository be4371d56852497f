package monitor

import (
	"cmp"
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
	// MemberOps has the commands per second of each member, by its ID.
	MemberOps map[string][]float64
	// SilentSince is the time since which no member answers. It is zero if one does.
	SilentSince time.Time
}

const (
	maxPoints = 1000 // wider than any terminal
	maxEvents = 1000
)

// Add adds the next snapshot and returns what happened since the previous one. It also sets the
// fields of the members that depend on earlier snapshots: OpsPerSecond and Since.
func (h *History) Add(s Snapshot) []Event {
	extend := func(curve []float64, point float64) []float64 { return last(append(curve, point), maxPoints) }
	nodes, total, slowestUs := map[string][]float64{}, math.NaN(), 0.0
	for i := range s.Members {
		m := &s.Members[i]
		ops := h.complete(s.At, m)
		nodes[m.ID] = extend(h.MemberOps[m.ID], ops)
		if math.IsNaN(total) {
			total = ops
		} else if !math.IsNaN(ops) {
			total += ops
		}
		if m.Figures != nil {
			slowestUs = max(slowestUs, float64(m.LatencyP99Us))
		}
	}
	var prev *Snapshot
	if len(h.Ops) > 0 {
		prev = &h.Last
	}
	events := Diff(prev, &s)
	h.Last, h.Events = s, last(append(h.Events, events...), maxEvents)
	h.MemberOps, h.Ops = nodes, extend(h.Ops, total)
	h.LatencyUs = extend(h.LatencyUs, cmp.Or(slowestUs, math.NaN()))
	switch {
	case s.MembersUp > 0:
		h.SilentSince = time.Time{}
	case h.SilentSince.IsZero():
		h.SilentSince = s.At
	}
	return events
}

// complete sets OpsPerSecond or Since. It returns OpsPerSecond, or NaN if that is unknown.
func (h *History) complete(at time.Time, m *Member) float64 {
	before := cmp.Or(h.Last.Member(m.ID), &Member{})
	if m.ID == "" && len(h.Last.Members) > 0 { // no member has ever answered
		before = &h.Last.Members[0]
	}
	if m.Figures == nil {
		m.Since = cmp.Or(before.Since, &at)
	} else if ops, known := m.OpsSince(before.Figures); known {
		m.OpsPerSecond = ops
		return ops
	}
	return math.NaN()
}

// last returns the last n elements, or all if there are fewer.
func last[T any](list []T, n int) []T { return list[max(len(list)-n, 0):] }
