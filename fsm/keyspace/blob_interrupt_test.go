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
		var blob Blob
		for i := range 512 << 20 / blockBytes {
			blob.blocks, blob.stale = append(blob.blocks, block{data: data}), append(blob.stale, i)
		}
		var hasBegun, isDone atomic.Bool
		go func() {
			hasBegun.Store(true)
			blob.digest()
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
