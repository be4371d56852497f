package memory

import (
	"sync/atomic"
	"time"
)

// Semaphore limits the bytes in flight of long requests, and of readers of the feed. It only delays.
//
// Nobody knows the length of a request before it has arrived. If all requests waited for each other in their middle,
// none would end. So one at a time may pass the capacity: it has the turn. A slow client must not stop the others, so
// a turn expires. maxmemory-clients then limits what such clients hold.
type Semaphore struct {
	// TurnTime is how long a client has the turn. Set it before the first use.
	TurnTime time.Duration

	capacityBytes func() int64 // 0: there is no limit
	usedBytes     atomic.Int64
	turn          chan struct{} // has an element while somebody has the turn
	endedTurns    atomic.Uint64 // that have not expired
}

// maxStall is the time without progress after which nobody waits any more.
const maxStall = 5 * time.Second

// NewSemaphore returns a Semaphore whose capacity may change.
func NewSemaphore(capacityBytes func() int64) *Semaphore {
	return &Semaphore{TurnTime: time.Second, capacityBytes: capacityBytes, turn: make(chan struct{}, 1)}
}

// IsTurnFree reports whether nobody has the turn.
func (s *Semaphore) IsTurnFree() bool { return len(s.turn) == 0 }

// Permit has the bytes of one client. Only one goroutine at a time may use it.
type Permit struct {
	semaphore *Semaphore
	bytes     int64
	hasWaited bool
	turn      *time.Timer // gives the turn back; nil if the client has got none
}

// Permit returns a permit for no bytes.
func (s *Semaphore) Permit() Permit { return Permit{semaphore: s} }

// IsHeld reports whether the permit has any bytes.
func (p *Permit) IsHeld() bool { return p.bytes > 0 }

// TryAcquire raises the permit to so many bytes, and reports whether that was possible without a wait.
func (p *Permit) TryAcquire(bytes int) bool {
	s, moreBytes := p.semaphore, int64(bytes)-p.bytes
	if moreBytes <= 0 {
		return true
	}
	usedBytes, capacityBytes := s.usedBytes.Add(moreBytes), s.capacityBytes()
	if capacityBytes > 0 && usedBytes > capacityBytes && !p.hasWaited {
		s.usedBytes.Add(-moreBytes)
		return false
	}
	p.bytes += moreBytes
	return true
}

// Acquire is TryAcquire, but waits for the turn. It also returns when canceled is closed.
func (p *Permit) Acquire(bytes int, canceled <-chan struct{}) {
	if !p.TryAcquire(bytes) {
		p.awaitTurn(canceled)
		p.hasWaited = true
		p.TryAcquire(bytes)
	}
}

func (p *Permit) awaitTurn(canceled <-chan struct{}) {
	s := p.semaphore
	for {
		endedTurns := s.endedTurns.Load()
		select {
		case s.turn <- struct{}{}:
			p.turn = time.AfterFunc(s.TurnTime, func() { <-s.turn })
			return
		case <-canceled:
			return
		case <-time.After(maxStall):
		}
		if s.endedTurns.Load() == endedTurns {
			return
		}
	}
}

// Extend is called when the request is complete. From now on, only the nodes can be slow.
func (p *Permit) Extend() {
	if p.turn != nil && p.turn.Stop() {
		p.turn.Reset(maxStall)
	}
}

// Release gives all bytes back. The permit can be used again.
func (p *Permit) Release() {
	s := p.semaphore
	if !p.IsHeld() {
		return
	}
	s.usedBytes.Add(-p.bytes)
	if p.turn != nil && p.turn.Stop() {
		s.endedTurns.Add(1)
		<-s.turn
	}
	*p = s.Permit()
}
