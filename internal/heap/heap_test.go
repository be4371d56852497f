package heap

import (
	"runtime"
	"runtime/debug"
	"testing"
)

func TestUsageTellsGarbageFromWhatIsNeeded(t *testing.T) {
	const mb = 1 << 20
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	r, collected := Runtime{}, make(chan struct{})
	kept, before := make([]byte, 50*mb), r.Usage()
	r.AfterCollection(func() { close(collected) })
	r.Collect()
	<-collected
	runtime.KeepAlive(make([]byte, 50*mb))
	u := r.Usage()
	if u.Cycle <= before.Cycle || u.NeededBytes < 50*mb || u.NeededBytes > 70*mb || u.UsedBytes < 100*mb {
		t.Errorf("%+v", u)
	}
	runtime.KeepAlive(kept)
}
