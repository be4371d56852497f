package replica

import (
	"log/slog"
	"slices"
	"strings"
	"testing"
)

func TestProblemIsLoggedWhenItBeginsAndEnds(t *testing.T) {
	var log strings.Builder
	m, n := &Machine{}, &Node{log: slog.New(slog.NewTextHandler(&log, nil))}
	a, b, newB := Problem{Name: "a", Text: "one"}, Problem{Name: "b", Text: "two"}, Problem{Name: "b", Text: "three"}
	for i, step := range []struct {
		do   func()
		want Problems
		line string
	}{
		{func() { m.Raise(b) }, Problems{b}, "two event=problem problem=b"},
		{func() { m.Raise(a) }, Problems{a, b}, "one event=problem problem=a"},
		{func() { m.Raise(newB) }, Problems{a, newB}, ""},
		{func() { m.Resolve("c") }, Problems{a, newB}, ""},
		{func() { m.Resolve("a") }, Problems{newB}, `"the problem has ended" event=problem problem=a`},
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
