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
