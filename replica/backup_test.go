package replica

import (
	"errors"
	"strings"
	"sync/atomic"
	"testing"

	"redoubt/internal/heap"
	"redoubt/replica/memory"
)

// filledRuntime is a process that needs so many bytes.
type filledRuntime struct{ bytes atomic.Int64 }

func (r *filledRuntime) Usage() heap.Usage {
	return heap.Usage{UsedBytes: r.bytes.Load(), NeededBytes: r.bytes.Load()}
}
func (*filledRuntime) Collect()               {}
func (*filledRuntime) AfterCollection(func()) {}
func (*filledRuntime) SetLimit(int64)         {}

// A backup needs room for one copy of an entry. Without that room it goes on with a new state.
func TestAnEntryFromATimeWithMoreMemoryIsAGapForABackup(t *testing.T) {
	heapBytes, runtime := int64(2<<30), new(filledRuntime)
	g := newGroup(t, 1, func(c *Config) { c.Heap = memory.NewHeap(heapBytes, runtime) })
	b := batchOf("SET k " + strings.Repeat("x", 20<<20))
	if err := g.nodes[g.leader()].Execute(b); err != nil || string(b.Reply) != "+OK\r\n" {
		t.Fatalf("SET: %q, %v", b.Reply, err)
	}
	for _, tt := range []struct {
		heapBytes, usedBytes int64
		want                 error
	}{{2 << 30, 0, nil}, {100 << 20, 0, nil}, {100 << 20, 85 << 20, ErrCut}} {
		g.close(0)
		heapBytes = tt.heapBytes
		g.open(0)
		runtime.bytes.Store(tt.usedBytes)
		if _, err := g.nodes[0].Committed(b.Index-1, b.Index); !errors.Is(err, tt.want) {
			t.Errorf("with a heap of %d bytes: %v, want %v", heapBytes, err, tt.want)
		}
	}
}
