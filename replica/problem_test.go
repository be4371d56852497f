package replica

import (
	"log/slog"
	"slices"
	"strings"
	"testing"

	"redoubt/replica/machine"
)

func TestProblemIsLoggedWhenItBeginsAndEnds(t *testing.T) {
	t.Parallel()
	var log strings.Builder
	m, n := &machine.Machine{}, &raftLoop{log: slog.New(slog.NewTextHandler(&log, nil))}
	a, b, newB := machine.Problem{Name: "a", Text: "one"}, machine.Problem{Name: "b", Text: "two"}, machine.Problem{Name: "b", Text: "three"}
	for i, step := range []struct {
		do   func()
		want machine.Problems
		line string
	}{
		{func() { m.Raise(b) }, machine.Problems{b}, "two event=problem problem=b"},
		{func() { m.Raise(a) }, machine.Problems{a, b}, "one event=problem problem=a"},
		{func() { m.Raise(newB) }, machine.Problems{a, newB}, ""},
		{func() { m.Resolve("c") }, machine.Problems{a, newB}, ""},
		{func() { m.Resolve("a") }, machine.Problems{newB}, `"the problem has ended" event=problem problem=a`},
	} {
		old, copied := m.Problems(), slices.Clone(m.Problems())
		step.do()
		log.Reset()
		n.logProblems(old, m.Problems())
		_, line, _ := strings.Cut(strings.TrimSpace(log.String()), "msg=")
		if !slices.Equal(m.Problems(), step.want) || line != step.line {
			t.Errorf("step %d: %v with the line %q, want %v with %q", i, m.Problems(), line, step.want, step.line)
		}
		if !slices.Equal(old, copied) {
			t.Errorf("step %d changed a list that was published", i)
		}
	}
}

func TestImportModeIsLoggedWhenItBeginsAndEnds(t *testing.T) {
	t.Parallel()
	var log strings.Builder
	n := &raftLoop{log: slog.New(slog.NewTextHandler(&log, nil))}
	importing := machine.Status{ImportMode: true}
	for i, step := range []struct {
		status Status
		line   string
	}{
		{Status{Status: importing, Loading: &Loading{}}, ""},
		{Status{}, ""},
		{Status{Status: importing}, "is on"},
		{Status{Status: importing}, ""},
		{Status{}, "has ended"},
	} {
		log.Reset()
		n.logImport(&step.status)
		if !strings.Contains(log.String(), step.line) || step.line == "" && log.Len() > 0 {
			t.Errorf("step %d: the log has %q, want %q", i, &log, step.line)
		}
	}
}
