package replica

import (
	"bytes"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"redoubt/fsm"
	"redoubt/raft"
	"redoubt/replica/machine"
	"redoubt/wal"
)

// nodeWithHeap returns a node that does not run. Its heap has room for freeBytes, and for what the cache gives back.
func nodeWithHeap(t *testing.T, cachedBytes int, freeBytes *int64) *Node {
	n := &Node{quit: make(chan struct{}), applies: newQueue[machine.ApplyItem]()}
	c := &n.config
	c.HeapBytes, c.DataDir = 100<<20, wal.Dir{Path: t.TempDir(), FS: wal.OS()}
	if err := c.openValues(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.closeValues)
	n.applier = machine.NewApplier(fsm.New(c.Store), raft.SnapshotMeta{}, 1, machine.ApplierHooks{})
	c.values.SetCacheBytes(c.HeapBytes)
	value := bytes.Repeat([]byte("v"), 8<<10)
	for range cachedBytes / len(value) {
		c.Store.Values.Append(value)
	}
	before := c.values.Stats().CacheBytes
	c.CollectHeap = func(bytes int64) int64 {
		runtime.GC()
		return max(0, bytes-*freeBytes-(before-c.values.Stats().CacheBytes))
	}
	return n
}

func TestCacheGivesWayToALongAllocation(t *testing.T) {
	n := nodeWithHeap(t, 30<<20, new(int64(5<<20)))
	before := n.config.values.Stats().CacheBytes
	for _, step := range []struct {
		megabytes, freedMB int
		fits               bool
	}{
		{5, 0, true},
		{20, 15, true},
		{50, 28, false},
	} {
		fits := n.MakeRoom(step.megabytes << 20)
		freedMB := int((before - n.config.values.Stats().CacheBytes) >> 20)
		if fits != step.fits || freedMB != step.freedMB {
			t.Errorf("%+v: fits is %v, and the cache has freed %d MB", step, fits, freedMB)
		}
	}
}

func TestWhichAllocationWaits(t *testing.T) {
	const mb = 1 << 20
	for _, test := range []struct {
		name            string
		freeMB          int64
		earlier, wanted purpose
		earlierMB       int
		waits           bool
	}{
		{"a request with room for its copies", 48, forRequest, forRequest, 8, false},
		{"a request without it", 40, forRequest, forRequest, 8, true},
		{"a request behind entries", 0, forEntries, forRequest, 8, true},
		{"a request beside its own smaller buffer", 0, forRequest, forRequest, 3, false},
		{"a message needs less room", 40, forMessage, forMessage, 8, false},
		{"a message behind a message", 32, forMessage, forMessage, 8, true},
		{"a message that may answer a request", 0, forRequest, forMessage, 8, false},
		{"entries that may commit a message", 0, forMessage, forEntries, 8, false},
		{"a change leaves room for the copies of other readers", 60, forChange, forChange, 8, true},
		{"a change beside a request", 60, forRequest, forChange, 8, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			n := nodeWithHeap(t, 0, new(test.freeMB*mb))
			earlier, began := n.allocate(test.earlierMB*mb, test.earlier), time.Now()
			n.allocate(8*mb, test.wanted)
			if waited := time.Since(began); waited >= maxRoomWait != test.waits {
				t.Errorf("%s: it waits %v", test.name, waited)
			}
			runtime.KeepAlive(earlier)
		})
	}
}

func TestAllocationWaitsOnlyForMemoryThatIsInUse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, began := nodeWithHeap(t, 0, new(int64(0))), time.Now()
		earlier := n.Allocate(8 << 20)
		time.AfterFunc(maxRoomWait/2, func() { runtime.KeepAlive(earlier); earlier = nil })
		n.Allocate(8 << 20)
		if waited := time.Since(began); waited < maxRoomWait/2 || waited >= maxRoomWait {
			t.Errorf("it waits %v", waited)
		}
	})
}
