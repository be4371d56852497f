package heap

import (
	"math"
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

// Needed is Live plus all that counts against the limit and that no collection frees: gaps between objects, stacks and
// the tables of the runtime.
func Needed() (bytes int64, gc uint64) {
	const prefix = "/memory/classes/"
	samples := [...]metrics.Sample{
		{Name: prefix + "total:bytes"},
		{Name: prefix + "heap/objects:bytes"}, {Name: prefix + "heap/free:bytes"}, {Name: prefix + "heap/released:bytes"},
	}
	metrics.Read(samples[:])
	bytes, gc = Live()
	bytes += int64(samples[0].Value.Uint64())
	for _, s := range samples[1:] {
		bytes -= int64(s.Value.Uint64())
	}
	return bytes, gc
}
