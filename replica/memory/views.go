package memory

import (
	"sync"

	"redoubt/fsm"
)

// IdleViews returns a new fsm.IdleViews that drops its views when the heap is exhausted.
func (h *Heap) IdleViews() fsm.IdleViews {
	v := &idleViews{reads: map[*fsm.Settled]bool{}}
	h.OnExhausted(v.dropAll)
	return v
}

type idleViews struct {
	mu    sync.Mutex
	reads map[*fsm.Settled]bool
}

func (v *idleViews) Add(read *fsm.Settled) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.reads[read] = true
}

func (v *idleViews) Remove(read *fsm.Settled) {
	v.mu.Lock()
	defer v.mu.Unlock()
	delete(v.reads, read)
}

func (v *idleViews) dropAll() {
	v.mu.Lock()
	defer v.mu.Unlock()
	for read := range v.reads {
		read.DropView()
	}
	clear(v.reads)
}
