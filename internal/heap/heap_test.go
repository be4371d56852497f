package heap

import (
	"runtime"
	"runtime/debug"
	"testing"
)

func TestCollectFreesGarbageOnlyIfThatIsNeeded(t *testing.T) {
	const mb = 1 << 20
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(200 * mb))
	runtime.GC()
	kept, garbage := make([]byte, 50*mb), make([]byte, 50*mb)
	runtime.KeepAlive(garbage)
	for _, step := range []struct {
		bytes           int64
		collects, lacks bool
	}{
		{50 * mb, false, false},
		{110 * mb, true, false},
		{110 * mb, false, false},
		{160 * mb, true, true},
	} {
		_, before := Live()
		lackingBytes := Collect(step.bytes)
		if _, after := Live(); after > before != step.collects || lackingBytes > 0 != step.lacks {
			t.Errorf("%+v: %d collections, and %d bytes lack", step, after-before, lackingBytes)
		}
	}
	runtime.KeepAlive(kept)
}
