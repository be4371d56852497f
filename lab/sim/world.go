package sim

import (
	"fmt"
	"math/rand/v2"
	"time"
)

// epochMs is the time of the wall clock at the beginning of every run.
const epochMs = 1_700_000_000_000

// World is one run of a plan.
type World struct {
	plan    *Plan
	nodes   []*node
	net     network
	users   []*client
	fronts  []*frontEnd
	oracle  oracle
	asked   []*request // requested changes of the members
	starved []*node    // have had FaultStarve

	nowUs                 int64
	events                eventQueue
	ordinal               uint64 // number of the newest event
	healed                bool
	huntMs, cutAtSnapshot int64   // see FaultHunt, FaultCutAtSnapshot
	atJoint               []Fault // they wait until a leader appends a joint configuration

	Marks   Marks
	Stats   Stats
	trace   *trace
	failure *Violation
	picture func(path string) error

	copied      *copied // the copy of a member that runs; nil: none
	idleUntilUs int64   // clients send nothing before

}

// Stats counts events of a run.
type Stats struct {
	SimulatedUs int64
	Events      uint64
	Messages    uint64
	Operations  int // client commands that were answered
	Elections   int
	Processes   int // of a transfer
	Crashes     int
	Faults      int
}

// Violation is a broken rule.
type Violation struct {
	Oracle string
	Text   string
	At     string // when, in the unit of the simulator
}

func (v *Violation) Error() string {
	return fmt.Sprintf("%s: %s (at %s)", v.Oracle, v.Text, v.At)
}

// fail records the first violation, which ends the run.
func (w *World) fail(oracle, format string, args ...any) {
	if w.failure != nil {
		return
	}
	w.failure = &Violation{oracle, fmt.Sprintf(format, args...), fmt.Sprintf("%.6f s", float64(w.nowUs)/1e6)}
	w.tracef("VIOLATION %s", w.failure.Error())
}

// The purposes of the sources of random numbers.
const (
	streamPlan = iota + 1
	streamNode
	streamDisk
	streamLink
	streamClient
	streamClock
)

// stream returns the source of random numbers for one purpose and one object.
func (p *Plan) stream(purpose, i, j int) *rand.Rand {
	return rand.New(rand.NewPCG(p.Seed, uint64(purpose)<<40|uint64(i)<<20|uint64(j)))
}

// event is a scheduled event.
type event struct {
	atUs      int64
	ordinal   uint64 // events of the same time happen in this order
	run       func()
	node      *node  // nil: belongs to no node
	processNo uint64 // number of the process that it belongs to
}

// now returns the simulated time for code that needs a time.Time.
func (w *World) now() time.Time {
	return time.UnixMicro(epochMs*1000 + w.nowUs)
}

// after calls run after the given time.
func (w *World) after(us int64, run func()) { w.push(us, event{run: run}) }

func (w *World) push(us int64, e event) {
	w.ordinal++
	e.atUs, e.ordinal = w.nowUs+max(us, 0), w.ordinal
	w.events.push(e)
}

// A run that passes one of these limits would never end, because its time hardly moves.
const (
	maxEvents          = 10_000_000
	maxScheduledEvents = 50_000
)

// step runs the next event. It returns false if there is none up to limitUs.
func (w *World) step(limitUs int64) bool {
	next := len(w.events) - 1
	if next < 0 || w.events[next].atUs > limitUs {
		w.nowUs = max(w.nowUs, limitUs)
		return false
	}
	e := w.events[next]
	w.events = w.events[:next]
	w.nowUs = e.atUs
	w.Stats.Events++
	w.trace.mix(uint64(e.atUs), e.ordinal)
	if e.node != nil {
		e.node.happen(e)
	} else {
		e.run()
	}
	if w.Stats.Events > maxEvents || len(w.events) > maxScheduledEvents {
		w.fail("bounds", "a storm: %d events have happened, and %d are scheduled: %s",
			w.Stats.Events, len(w.events), w.describeNodes())
	}
	return w.failure == nil
}

// runUntil runs all events up to the given time.
func (w *World) runUntil(us int64) {
	for w.step(us) {
	}
}

// eventQueue is sorted by time and ordinal, with the next event at the end. Most new events are due
// soon, so this is faster than a heap.
type eventQueue []event

// push adds the event with the highest ordinal.
func (q *eventQueue) push(e event) {
	s := append(*q, e)
	i := len(s) - 1
	for i > 0 && s[i-1].atUs <= e.atUs {
		i--
	}
	copy(s[i+1:], s[i:])
	s[i], *q = e, s
}

// Add adds the counts of another run.
func (s *Stats) Add(o *Stats) {
	s.SimulatedUs += o.SimulatedUs
	s.Events += o.Events
	s.Messages += o.Messages
	s.Operations += o.Operations
	s.Elections += o.Elections
	s.Processes += o.Processes
	s.Crashes += o.Crashes
	s.Faults += o.Faults
}
