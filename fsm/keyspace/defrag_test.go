package keyspace

import (
	"fmt"
	"runtime"
	"testing"

	"redoubt/internal/slow"
)

func spanBytes() int64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapInuse)
}

// leaveGaps adds long keys, and removes most of them.
func leaveGaps(s *Space) {
	keyOf := func(i int) string { return fmt.Sprintf("%1010d", i) }
	for i := range 30_000 {
		var r Record
		s.EditItems(&r, Hash).Put(&Record{Kind: String, Key: []byte("f"), Short: make([]byte, 200)})
		putKey(s, keyOf(i), r)
	}
	for i := range 30_000 {
		if key := []byte(keyOf(i)); i%7 > 0 {
			s.Remove(0, s.Place(key), key)
		}
	}
}

func TestDefragFreesTheSpansOfRemovedKeys(t *testing.T) {
	slow.Test(t)
	isWanted, base := false, spanBytes()
	s, _ := spilling(Budget{WantsDefrag: func() bool { return isWanted }})
	leaveGaps(s)
	before, content := spanBytes()-base, contentOfSpace(t, s)
	for isWanted = true; s.Spill(); {
	}
	if after := spanBytes() - base; after > before/2 || contentOfSpace(t, s) != content {
		t.Errorf("the spans take %d bytes, and %d before", after, before)
	}
}
