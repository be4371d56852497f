package keyspace

import (
	"runtime"
	"sync/atomic"
	"testing"

	"redoubt/internal/await"
)

// While the digest of the longest string is computed, the garbage collector can stop all goroutines many
// times. Heartbeats wait for each stop.
func TestDigestCanBeInterrupted(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(2))
	data := make([]byte, blockBytes)
	data[blockBytes-1] = 1
	await.Until(t, "a digest within which all goroutines are stopped 20 times", func() bool {
		var text Text
		for i := range 512 << 20 / blockBytes {
			text.blocks, text.stale = append(text.blocks, block{data: data}), append(text.stale, i)
		}
		var hasBegun, isDone atomic.Bool
		go func() {
			hasBegun.Store(true)
			text.digest()
			isDone.Store(true)
		}()
		stops := 0
		for !isDone.Load() {
			var stats runtime.MemStats
			runtime.ReadMemStats(&stats)
			if hasBegun.Load() { // stops all goroutines
				stops++
			}
			runtime.Gosched()
		}
		return stops >= 20
	})
}
