package main

import (
	"log/slog"
	"math"
	"runtime/debug"
	"testing"
)

// The heap has a limit, unless the environment sets another one.
func TestHeapHasALimit(t *testing.T) {
	before := debug.SetMemoryLimit(math.MaxInt64)
	defer debug.SetMemoryLimit(before)
	limit := func() int64 {
		limitMemory(slog.New(slog.DiscardHandler))
		return debug.SetMemoryLimit(-1)
	}
	t.Setenv("AUTOMEMLIMIT", "off")
	if got := limit(); got != math.MaxInt64 {
		t.Errorf("turned off, the limit is %d", got)
	}
	t.Setenv("AUTOMEMLIMIT", "0.5")
	half := limit()
	t.Setenv("AUTOMEMLIMIT", "0.9")
	if most := limit(); half < 1<<20 || half >= math.MaxInt64/4 || most <= half {
		t.Errorf("limits %d and %d for a half and for nine tenths", half, most)
	}
}

// The data may use a part of the heap, so that writes are refused before the kernel kills the node.
// An explicit maxmemory has priority, also 0.
func TestMaxmemoryFitsTheMemory(t *testing.T) {
	before := debug.SetMemoryLimit(-1)
	defer debug.SetMemoryLimit(before)
	for _, c := range []struct {
		heap int64
		args []string
		want int64
	}{
		{400 << 20, nil, 100 << 20},
		{math.MaxInt64, nil, 0},
		{400 << 20, []string{"--maxmemory", "0"}, 0},
		{400 << 20, []string{"--maxmemory", "1gb"}, 1 << 30},
	} {
		debug.SetMemoryLimit(c.heap)
		config := load(t, c.args...)
		fitMemory(config)
		if got := config; got.MaxMemoryBytes != c.want {
			t.Errorf("a heap of %d and %q: maxmemory is %d, want %d", c.heap, c.args, got.MaxMemoryBytes, c.want)
		}
	}
}
