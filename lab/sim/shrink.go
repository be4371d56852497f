package sim

import (
	"reflect"
	"slices"
)

// Shrink searches for a smaller plan that breaks the same rule: with fewer faults, clients and
// special settings, and shorter. It calls more before each run. It ends when more returns false
// or when nothing can be removed any more. The result is the run of the smallest plan found.
func (r *Runner) Shrink(failed Result, more func() bool) Result {
	s := &shrinker{runner: &Runner{fronts: r.fronts}, best: failed, more: more}
	for before := (*Plan)(nil); before != s.best.Plan && more(); {
		before = s.best.Plan
		s.shorten()
		faults := func(p *Plan) int { return len(p.Faults) }
		s.list(faults, func(p *Plan, lo, hi int) { p.Faults = slices.Delete(p.Faults, lo, hi) })
		clients := func(p *Plan) int { return len(p.Clients) }
		s.list(clients, func(p *Plan, lo, hi int) { p.Clients = slices.Delete(p.Clients, lo, hi) })
		s.operations()
		s.knobs()
	}
	return s.best
}

type shrinker struct {
	runner *Runner
	best   Result
	more   func() bool
}

func (p *Plan) clone() *Plan {
	c := *p
	c.Clients, c.Faults = slices.Clone(p.Clients), slices.Clone(p.Faults)
	return &c
}

// try runs a changed copy of the best plan. It keeps the copy if the same rule is broken.
func (s *shrinker) try(change func(*Plan)) bool {
	if !s.more() {
		return false
	}
	p := s.best.Plan.clone()
	change(p)
	res := s.runner.Run(p)
	if res.Violation == nil || res.Violation.Oracle != s.best.Violation.Oracle {
		return false
	}
	s.best = res
	return true
}

// list removes parts of a list, large ones first (delta debugging).
func (s *shrinker) list(length func(*Plan) int, remove func(p *Plan, lo, hi int)) {
	for size := length(s.best.Plan); size > 0; size /= 2 {
		for lo := 0; lo < length(s.best.Plan); {
			hi := min(lo+size, length(s.best.Plan))
			if !s.try(func(p *Plan) { remove(p, lo, hi) }) {
				lo += size
			}
		}
	}
}

// shorten ends the plan soon after the violation and removes later faults.
func (s *shrinker) shorten() {
	ms := s.best.Stats.SimulatedUs/1000 + 1 // a violation ends the run
	for _, end := range []int64{ms / 2, ms, ms + 1000} {
		if end >= s.best.Plan.DurationMs {
			continue
		}
		if s.try(func(p *Plan) {
			p.DurationMs = end
			p.Faults = slices.DeleteFunc(p.Faults, func(f Fault) bool { return f.AtMs >= end })
		}) {
			return
		}
	}
}

// operations reduces the number of operations of the clients.
func (s *shrinker) operations() {
	for i := range s.best.Plan.Clients {
		for i < len(s.best.Plan.Clients) && s.best.Plan.Clients[i].Operations > 1 {
			if !s.try(func(p *Plan) { p.Clients[i].Operations /= 2 }) {
				break
			}
		}
	}
}

// knobs resets special settings to the plain ones, one by one.
func (s *shrinker) knobs() {
	plain := plainKnobs()
	plain.MaxElectionMs = s.best.Plan.Knobs.MaxElectionMs // a cluster that lacks CPU must be able to adapt
	for i := range reflect.TypeFor[Knobs]().NumField() {
		k := s.best.Plan.Knobs
		reflect.ValueOf(&k).Elem().Field(i).Set(reflect.ValueOf(plain).Field(i))
		if k != s.best.Plan.Knobs {
			s.try(func(p *Plan) { p.Knobs = k })
		}
	}
}

// plainKnobs returns settings without any special values.
func plainKnobs() Knobs {
	return Knobs{
		Timer: Timer{TickMs: 50, ElectionTicks: 5, HeartbeatTicks: 1}, TimeoutMs: 2000,
		MaxAppendBytes: 1 << 20, MaxInflightBytes: 16 << 20, MaxUncommittedBytes: 256 << 20,
		SnapshotBytes: 64 << 20, SegmentBytes: 32 << 10, PieceBytes: 64 << 10, ChunkBytes: 64 << 10,
		DiskUs: 300, ApplyUs: 5, NetFloorUs: 100, NetUs: 200, ClientUs: 500, ClientTimeoutMs: 10_000, ThinkUs: 100_000,
	}
}
