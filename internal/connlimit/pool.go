package connlimit

import (
	"container/list"
	"sync"
	"time"
)

// Grace is the usual value of Pool.Grace. A longer one protects slower clients, but lets a flood
// delay all others for longer.
const Grace = 100 * time.Millisecond

// Pool has the slots of one port. It is safe for concurrent use.
type Pool struct {
	// Grace is how long an idle connection is safe. It is also the longest wait of Enter.
	Grace time.Duration

	mu   sync.Mutex
	kept list.List // of *Slot, the oldest first
	idle list.List // of *Slot, the oldest first
}

// Slot is the slot of one connection. Its methods are safe for concurrent use. They do nothing
// if the slot is nil or lost.
type Slot struct {
	pool  *Pool
	close func()

	// Guarded by pool.mu:
	kept  *list.Element // nil if the slot is idle or lost
	idle  *list.Element // nil if the slot is kept or lost
	since time.Time
}

// Enter returns an idle slot. If there are limit slots already, it closes the oldest idle
// connection. It returns nil if none is idle. close ends the new connection when another one needs
// its slot; it must not wait for the goroutine of the connection.
func (p *Pool) Enter(limit int, close func()) *Slot {
	p.mu.Lock()
	if oldest := p.oldest(); oldest != nil && p.kept.Len()+p.idle.Len() >= limit {
		wait := p.Grace - time.Since(oldest.since)
		p.mu.Unlock()
		time.Sleep(wait)
		p.mu.Lock()
	}
	var oldest *Slot
	if p.kept.Len()+p.idle.Len() >= limit {
		oldest = p.oldest()
		if oldest == nil {
			p.mu.Unlock()
			return nil
		}
		oldest.remove()
	}
	slot := &Slot{pool: p, close: close}
	slot.queue()
	p.mu.Unlock()
	if oldest != nil {
		oldest.close()
	}
	return slot
}

// EnterIfFree is like Enter, but it closes no connection. It returns nil if there are limit slots.
func (p *Pool) EnterIfFree(limit int, close func()) *Slot {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.kept.Len()+p.idle.Len() >= limit {
		return nil
	}
	slot := &Slot{pool: p, close: close}
	slot.queue()
	return slot
}

// CloseOldest closes the oldest idle connection. It returns false if none is idle.
func (p *Pool) CloseOldest() bool {
	p.mu.Lock()
	oldest := p.oldest()
	if oldest != nil {
		oldest.remove()
	}
	p.mu.Unlock()
	if oldest != nil {
		oldest.close()
	}
	return oldest != nil
}

// CloseKeptAbove closes the newest kept connections, until at most limit are left.
func (p *Pool) CloseKeptAbove(limit int) {
	var excess []*Slot
	p.mu.Lock()
	for p.kept.Len() > limit {
		newest := p.kept.Back().Value.(*Slot)
		newest.remove()
		excess = append(excess, newest)
	}
	p.mu.Unlock()
	for _, slot := range excess {
		slot.close()
	}
}

// Kept returns the number of kept slots.
func (p *Pool) Kept() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.kept.Len()
}

func (p *Pool) oldest() *Slot {
	if e := p.idle.Front(); e != nil {
		return e.Value.(*Slot)
	}
	return nil
}

// Keep protects the connection until Idle or Leave. It returns false if limit other slots are kept
// already, or if the slot is lost.
func (s *Slot) Keep(limit int) bool {
	if s == nil {
		return false
	}
	s.pool.mu.Lock()
	defer s.pool.mu.Unlock()
	if s.idle != nil && s.pool.kept.Len() < limit {
		s.remove()
		s.kept = s.pool.kept.PushBack(s)
	}
	return s.kept != nil
}

// Idle makes the connection the youngest idle one.
func (s *Slot) Idle() {
	if s == nil {
		return
	}
	s.pool.mu.Lock()
	defer s.pool.mu.Unlock()
	if s.remove() {
		s.queue()
	}
}

// Leave gives the slot up.
func (s *Slot) Leave() {
	if s == nil {
		return
	}
	s.pool.mu.Lock()
	defer s.pool.mu.Unlock()
	s.remove()
}

func (s *Slot) queue() { s.idle, s.since = s.pool.idle.PushBack(s), time.Now() }

// remove returns false if the slot was lost already.
func (s *Slot) remove() bool {
	switch {
	case s.kept != nil:
		s.pool.kept.Remove(s.kept)
	case s.idle != nil:
		s.pool.idle.Remove(s.idle)
	default:
		return false
	}
	s.kept, s.idle = nil, nil
	return true
}
