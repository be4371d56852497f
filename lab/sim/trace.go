package sim

import (
	"fmt"
	"io"
)

// trace computes a hash of everything that happens in a run. If out is set, it also writes a
// description there.
type trace struct {
	hash uint64
	out  io.Writer
}

const fnvPrime = 1099511628211

func (t *trace) mix(numbers ...uint64) {
	for _, n := range numbers {
		t.hash = (t.hash ^ n) * fnvPrime
		t.hash ^= t.hash >> 29
	}
}

// tracef writes one line to the trace.
func (w *World) tracef(format string, args ...any) {
	if w.trace.out == nil {
		return
	}
	fmt.Fprintf(w.trace.out, "%12.6f  %s\n", float64(w.nowUs)/1e6, fmt.Sprintf(format, args...))
}

func (w *World) tracing() bool { return w.trace.out != nil }
