package heap

import (
	"math"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
)

// LimitBytes returns the memory limit of the runtime, 0 for none.
func LimitBytes() int64 {
	if limit := debug.SetMemoryLimit(-1); limit != math.MaxInt64 {
		return limit
	}
	return 0
}

// Live returns the bytes that the newest collection of garbage has left, and the number of that collection.
func Live() (bytes int64, gc uint64) {
	samples := [...]metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/gc/cycles/total:gc-cycles"}}
	metrics.Read(samples[:])
	return int64(samples[0].Value.Uint64()), samples[1].Value.Uint64()
}

// Usage is the memory that counts against the limit.
type Usage struct {
	UsedBytes int64 // now, with garbage
	// NeededBytes is what the newest collection has left, and what none frees: gaps between objects, stacks and the
	// tables of the runtime.
	NeededBytes int64
	GapBytes    int64  // between objects; only objects of the same size can use them
	Cycle       uint64 // the number of that collection

	AllocatedBytes int64 // since the start of the process
}

// Runtime is the Go runtime of this process.
type Runtime struct{}

const classes = "/memory/classes/"

// Usage takes about a microsecond.
func (Runtime) Usage() Usage {
	samples := [...]metrics.Sample{
		{Name: classes + "total:bytes"}, {Name: classes + "heap/free:bytes"}, {Name: classes + "heap/released:bytes"},
		{Name: classes + "heap/objects:bytes"}, {Name: classes + "heap/unused:bytes"},
		{Name: "/gc/heap/allocs:bytes"},
	}
	metrics.Read(samples[:])
	bytes := func(i int) int64 { return int64(samples[i].Value.Uint64()) }
	usedBytes := bytes(0) - bytes(1) - bytes(2)
	liveBytes, cycle := Live()
	return Usage{
		UsedBytes: usedBytes, NeededBytes: usedBytes - bytes(3) + liveBytes, GapBytes: bytes(4), Cycle: cycle,
		AllocatedBytes: bytes(5),
	}
}

// SetLimit sets the limit of the runtime. Free pages above it go back to the kernel at once, because the runtime would
// take seconds for that in an idle process.
func (Runtime) SetLimit(bytes int64) {
	const leastFreeBytes = 1 << 20
	if bytes != LimitBytes() {
		debug.SetMemoryLimit(bytes)
	}
	samples := [...]metrics.Sample{{Name: classes + "total:bytes"}, {Name: classes + "heap/released:bytes"},
		{Name: classes + "heap/free:bytes"}}
	metrics.Read(samples[:])
	residentBytes, freeBytes := int64(samples[0].Value.Uint64()-samples[1].Value.Uint64()), samples[2].Value.Uint64()
	if residentBytes > bytes+leastFreeBytes && freeBytes > leastFreeBytes {
		debug.FreeOSMemory()
	}
}

// Collect returns when the present garbage is free.
func (Runtime) Collect() { runtime.GC() }

// AfterCollection calls f once after the next collection. So an idle process needs no timer. f must not block.
func (Runtime) AfterCollection(f func()) {
	runtime.AddCleanup(new(*byte), func(f func()) { f() }, f)
}
