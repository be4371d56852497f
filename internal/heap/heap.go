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

const classes = "/memory/classes/"

// Needed is Live plus all that counts against the limit and that no collection frees: gaps between objects, stacks and
// the tables of the runtime.
func Needed() (bytes int64, gc uint64) {
	samples := [...]metrics.Sample{
		{Name: classes + "total:bytes"},
		{Name: classes + "heap/objects:bytes"}, {Name: classes + "heap/free:bytes"}, {Name: classes + "heap/released:bytes"},
	}
	metrics.Read(samples[:])
	bytes, gc = Live()
	bytes += int64(samples[0].Value.Uint64())
	for _, s := range samples[1:] {
		bytes -= int64(s.Value.Uint64())
	}
	return bytes, gc
}

// Collect runs the garbage collector if an allocation of this size would exceed the memory limit. It returns how many
// bytes are still missing. The runtime itself collects only after an allocation, which is too late for a long one.
func Collect(bytes int64) (lackingBytes int64) {
	if lacking(bytes) == 0 {
		return 0
	}
	runtime.GC()
	return lacking(bytes)
}

func lacking(bytes int64) int64 {
	samples := [...]metrics.Sample{
		{Name: "/gc/gomemlimit:bytes"},
		{Name: classes + "total:bytes"}, {Name: classes + "heap/free:bytes"}, {Name: classes + "heap/released:bytes"},
	}
	metrics.Read(samples[:])
	usedBytes := samples[1].Value.Uint64() - samples[2].Value.Uint64() - samples[3].Value.Uint64()
	return max(0, int64(usedBytes)+bytes-int64(samples[0].Value.Uint64()))
}
