package cold

import (
	"slices"
	"testing"
	"time"

	"redoubt/fsm"
	"redoubt/wal"
)

// Thousands of clients may miss values at once.
func TestPrefetchesShareFewReadersAndUrgentOnesComeFirst(t *testing.T) {
	var readers []func()
	options := Options{CacheBytes: 8 << 20, Go: func(read func()) { readers = append(readers, read) }}
	s, err := Open(wal.Dir{Path: t.TempDir(), FS: wal.OS()}, options)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Files.Close()
	v, addresses := s.Values(), make([]fsm.Address, 1000)
	for i := range addresses {
		addresses[i], _ = v.Append(valueAt(uint64(i)))
	}
	for range 2 { // the readers end, and begin again
		s.cache.clear()
		readers = nil
		var waits []func()
		for part := range slices.Chunk(addresses[1:], 20) {
			waits = append(waits, v.Prefetch(part, false))
		}
		waits = append(waits, v.Prefetch(addresses[:1], true))
		if len(readers) != maxParallelReads {
			t.Fatalf("%d readers", len(readers))
		}
		s.options.Missed = func(time.Duration) {
			if !v.IsCached(addresses[0]) {
				t.Fatal("another read comes before the urgent one")
			}
		}
		for _, run := range slices.Concat(readers, waits) {
			run()
		}
		if slices.ContainsFunc(addresses, func(a fsm.Address) bool { return !v.IsCached(a) }) {
			t.Fatal("a value was not read")
		}
	}
}
