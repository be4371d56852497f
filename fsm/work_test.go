package fsm

import (
	"cmp"
	"flag"
	"fmt"
	"maps"
	"math"
	"runtime"
	"slices"
	"testing"
	"time"
)

var timeSteps = flag.Bool("time-steps", false, "TestStepsCoverTheWork uses larger values and prints the time per step of every command")

// cost is what one execution of a command took.
type cost struct {
	steps, allocated, ns int64
}

// measure executes a command on s as a part of an entry.
func measure(s *Store, c Command) (k cost) {
	var before, after runtime.MemStats
	m := s.newMeter()
	k.steps = m.steps
	runtime.ReadMemStats(&before)
	start := time.Now()
	s.metered(&m, func() { s.execute(&c, &seeds{}, true, 0, nil) })
	k.ns = int64(time.Since(start))
	runtime.ReadMemStats(&after)
	k.steps, k.allocated = k.steps-m.steps, int64(after.TotalAlloc-before.TotalAlloc)
	return k
}

// TestStepsCoverTheWork runs every command on large values of every shape. Its steps must be the
// same on a node with other pages, and they must cover the memory that it allocates. A test cannot
// check times. To see them, run
//
//	go test ./fsm -run StepsCoverTheWork -time-steps -v
func TestStepsCoverTheWork(t *testing.T) {
	// The first change of a key copies the pages that a view shares.
	const firstBytes, firstNs, bytesPerStep = 150 << 10, 50_000, 2 << 10
	n, tries := 500, 1
	if *timeSteps {
		n, tries = 10_000, 8
	}
	type timing struct {
		nsPerStep int64
		what      string
	}
	worst := map[string]timing{}
	for _, sh := range shapes {
		s := sh.store(HighestLevel, n)
		twin := restored(t, s)
		for _, c := range sh.commands(n, tries) {
			what := fmt.Sprintf("%.12q on %s", c.Args[:min(len(c.Args), 9)], sh.name)
			k := measure(fork(s), c)
			if other := measure(fork(twin), c); other.steps != k.steps {
				t.Errorf("%s: %d steps, but %d after a restart", what, k.steps, other.steps)
			}
			if k.allocated > firstBytes+k.steps*bytesPerStep {
				t.Errorf("%s: %d steps allocate %d bytes", what, k.steps, k.allocated)
			}
			if !*timeSteps {
				continue
			}
			best := int64(math.MaxInt64) // of some tries, because the machine has other work, too
			for try := 0; try < 4 && best > max(200, worst[c.Spec.Name].nsPerStep); try++ {
				f := fork(s)
				first, second := measure(f, c), measure(f, c)
				best = min(best, max((first.ns-firstNs)/first.steps, second.ns/second.steps))
			}
			if best > worst[c.Spec.Name].nsPerStep {
				worst[c.Spec.Name] = timing{best, what}
			}
		}
	}
	for _, w := range slices.SortedFunc(maps.Values(worst), func(a, b timing) int { return cmp.Compare(b.nsPerStep, a.nsPerStep) }) {
		t.Logf("%d ns per step: %s", w.nsPerStep, w.what)
	}
}

// fork returns a copy of s that a command may change. The command must not serve waiters.
func fork(s *Store) *Store {
	v := s.View()
	v.waiters = s.waiters
	v.waiters.changed = nil
	return v
}
