package memory

import (
	"sync"

	"redoubt/fsm"
)

// IdleViews returns a new fsm.IdleViews that drops its views when the heap is exhausted. The replies of writes keep
// their share of it, like the buffers of clients.
func (h *Heap) IdleViews() fsm.IdleViews {
	v := &idleViews{idle: map[*fsm.Settled]bool{}}
	h.OnExhausted(func() { v.drop(h.InFlightBytes()) })
	return v
}

type idleViews struct {
	mu   sync.Mutex
	idle map[*fsm.Settled]bool
}

func (v *idleViews) Add(settled *fsm.Settled) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.idle[settled] = true
}

func (v *idleViews) Remove(settled *fsm.Settled) {
	v.mu.Lock()
	defer v.mu.Unlock()
	delete(v.idle, settled)
}

func (v *idleViews) drop(keptReplyBytes int64) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for settled := range v.idle {
		if bytes := int64(settled.ReplyBytes()); bytes > 0 && bytes <= keptReplyBytes {
			keptReplyBytes -= bytes
			continue
		}
		settled.DropView()
		delete(v.idle, settled)
	}
}
