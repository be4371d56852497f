package replica

import (
	"errors"
	"strings"
	"testing"

	"redoubt/replica/memory"
)

// A backup needs room for one copy of an entry. Without that room it goes on with a new state.
func TestAnEntryFromATimeWithMoreMemoryIsAGapForABackup(t *testing.T) {
	heapBytes := int64(2 << 30)
	g := newGroup(t, 1, func(c *Config) { c.Heap = memory.NewHeap(heapBytes, nil) })
	b := batchOf("SET k " + strings.Repeat("x", 20<<20))
	if err := g.nodes[g.leader()].Execute(b); err != nil || string(b.Reply) != "+OK\r\n" {
		t.Fatalf("SET: %q, %v", b.Reply, err)
	}
	for _, tt := range []struct {
		heapBytes int64
		want      error
	}{{2 << 30, nil}, {100 << 20, nil}, {19 << 20, ErrCut}} {
		g.close(0)
		heapBytes = tt.heapBytes
		g.open(0)
		if _, err := g.nodes[0].Committed(b.Index-1, b.Index); !errors.Is(err, tt.want) {
			t.Errorf("with a heap of %d bytes: %v, want %v", heapBytes, err, tt.want)
		}
	}
}
