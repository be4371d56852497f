package keyspace

import (
	"fmt"
	"runtime"
	"testing"
)

func spanBytes() int64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapInuse)
}

func TestDefragFreesTheSpansOfRemovedKeys(t *testing.T) {
	keyOf := func(i int) string { return fmt.Sprintf("%1010d", i) }
	isWanted, base := false, spanBytes()
	s, _ := spilling(Budget{WantsDefrag: func() bool { return isWanted }})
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
	before, content := spanBytes()-base, contentOfSpace(t, s)
	for isWanted = true; s.Spill(); {
	}
	if after := spanBytes() - base; after > before/2 || contentOfSpace(t, s) != content {
		t.Errorf("the spans take %d bytes, and %d before", after, before)
	}
}
