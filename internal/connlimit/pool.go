package connlimit

import (
	"container/list"
	"sync"
	"time"
)

// Grace is the usual value of Pool.Grace. A longer one protects slower clients, but lets a flood
// delay all others for longer.
const Grace = 100 * time.Millisecond

// Pool has the places of one port. It is safe for concurrent use.
type Pool struct {
	// Grace is how long an idle connection is safe. It is also the longest wait of Enter.
	Grace time.Duration

	mu   sync.Mutex
	kept int
	idle list.List // of *Place, the oldest first
}

// Place is the place of one connection. Its methods are safe for concurrent use. They do nothing
// if the place is nil or lost.
type Place struct {
	pool  *Pool
	close func()

	// Guarded by pool.mu:
	kept  bool
	idle  *list.Element // nil if the place is kept or lost
	since time.Time
}

// Enter returns an idle place. If there are limit places already, it closes the oldest idle
// connection. It returns nil if none is idle. close ends the new connection when another one needs
// its place; it must not wait for the goroutine of the connection.
func (p *Pool) Enter(limit int, close func()) *Place {
	p.mu.Lock()
	if oldest := p.oldest(); oldest != nil && p.kept+p.idle.Len() >= limit {
		wait := p.Grace - time.Since(oldest.since)
		p.mu.Unlock()
		time.Sleep(wait)
		p.mu.Lock()
	}
	var oldest *Place
	if p.kept+p.idle.Len() >= limit {
		oldest = p.oldest()
		if oldest == nil {
			p.mu.Unlock()
			return nil
		}
		oldest.remove()
	}
	place := &Place{pool: p, close: close}
	place.queue()
	p.mu.Unlock()
	if oldest != nil {
		oldest.close()
	}
	return place
}

// EnterIfFree is like Enter, but it closes no connection. It returns nil if there are limit places.
func (p *Pool) EnterIfFree(limit int, close func()) *Place {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.kept+p.idle.Len() >= limit {
		return nil
	}
	place := &Place{pool: p, close: close}
	place.queue()
	return place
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

// Kept returns the number of kept places.
func (p *Pool) Kept() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.kept
}

func (p *Pool) oldest() *Place {
	if e := p.idle.Front(); e != nil {
		return e.Value.(*Place)
	}
	return nil
}

// Keep protects the connection until Idle or Leave. It returns false if limit other places are kept
// already, or if the place is lost.
func (pl *Place) Keep(limit int) bool {
	if pl == nil {
		return false
	}
	pl.pool.mu.Lock()
	defer pl.pool.mu.Unlock()
	if pl.idle != nil && pl.pool.kept < limit {
		pl.remove()
		pl.kept = true
		pl.pool.kept++
	}
	return pl.kept
}

// Idle makes the connection the youngest idle one.
func (pl *Place) Idle() {
	if pl == nil {
		return
	}
	pl.pool.mu.Lock()
	defer pl.pool.mu.Unlock()
	if pl.remove() {
		pl.queue()
	}
}

// Leave gives the place up.
func (pl *Place) Leave() {
	if pl == nil {
		return
	}
	pl.pool.mu.Lock()
	defer pl.pool.mu.Unlock()
	pl.remove()
}

func (pl *Place) queue() { pl.idle, pl.since = pl.pool.idle.PushBack(pl), time.Now() }

// remove returns false if the place was lost already.
func (pl *Place) remove() bool {
	switch {
	case pl.kept:
		pl.pool.kept--
	case pl.idle != nil:
		pl.pool.idle.Remove(pl.idle)
	default:
		return false
	}
	pl.kept, pl.idle = false, nil
	return true
}
