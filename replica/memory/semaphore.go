package memory

import (
	"container/list"
	"sync"
	"sync/atomic"
	"time"
)

// Semaphore limits bytes in flight. It only delays, and serves its clients in order.
//
// A queue may hold minutes of work for clients that have left, and TCP hides that behind their unread bytes. So while
// the first waiter is stale, every second turn goes to the newest one (adaptive LIFO). The old ones still advance.
//
// Nobody knows the length of a request before it has arrived. If all requests waited for each other in their middle,
// none would end. So a permit may grow whenever the others are within the capacity. That is always true for the one
// that grew last.
//
// A slow client must not stop the others. So a permit is a lease, which runs while somebody waits. After its end the
// client goes on without a permit until Renew, and maxmemory-clients limits what it holds.
type Semaphore struct {
	// These must not change after the first use.
	LeaseTime time.Duration
	// IsForWork: the holders compute, and wait for no client. So nobody goes on without a permit after maxStall.
	IsForWork bool

	heap          *Heap
	capacityBytes func() int64 // 0: there is no limit

	mu        sync.Mutex
	usedBytes int64
	holders   map[*Permit]struct{}
	waiters   list.List // of *Permit
	isTicking bool
	stalled   time.Duration // how long clients have waited since the last Release

	clock         time.Duration // advances while somebody waits
	isNewestsTurn bool
}

const (
	leaseTicks = 4
	// maxStall is the time after which nobody waits for slow clients any more.
	maxStall = 5 * time.Second
	// staleAfter is the wait after which a client has probably given up. It is the timeout of most libraries.
	staleAfter = 5 * time.Second
)

// NewSemaphore returns a Semaphore whose capacity may change.
func (h *Heap) NewSemaphore(leaseTime time.Duration, capacityBytes func() int64) *Semaphore {
	return &Semaphore{LeaseTime: leaseTime, heap: h, capacityBytes: capacityBytes, holders: map[*Permit]struct{}{}}
}

// Permit has the bytes of one client at one Semaphore. The zero value has none. Only one goroutine at a time may use it.
type Permit struct {
	semaphore *Semaphore
	isBusy    atomic.Bool

	// Guarded by semaphore.mu:
	bytes, wantedBytes   int64
	place                *list.Element // among the waiters, or nil
	queuedAt             time.Duration // by Semaphore.clock
	wake                 func()
	ageTicks             int
	isExpired, isRenewed bool
}

// IsRequested reports whether the permit was requested, and not released since.
func (p *Permit) IsRequested() bool { return p.semaphore != nil }

// IsOf is IsRequested for one semaphore.
func (p *Permit) IsOf(s *Semaphore) bool { return p.semaphore == s }

// Request raises the permit to so many bytes of s, and reports whether the client may go on. If not, the client must
// repeat the request after a call of wake, or release the permit. wake must not block.
func (p *Permit) Request(s *Semaphore, bytes int, wake func()) (isGranted bool) {
	if p.semaphore != s {
		p.Release()
		p.semaphore = s
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	p.wantedBytes, p.wake = int64(bytes), wake
	hasBegun := p.bytes > 0 || p.isRenewed
	switch {
	case p.place != nil, p.isExpired, p.wantedBytes <= p.bytes:
	case s.hasRoomFor(p) && (hasBegun || s.waiters.Len() == 0):
		s.grant(p)
	case hasBegun: // its end frees memory
		p.place, p.queuedAt = s.waiters.PushFront(p), s.clock
	default:
		p.place, p.queuedAt = s.waiters.PushBack(p), s.clock
	}
	s.tickLater()
	return p.place == nil
}

// Acquire is Request for a goroutine that may block. It returns false if canceled was closed first.
func (p *Permit) Acquire(s *Semaphore, bytes int, canceled <-chan struct{}) (isGranted bool) {
	if p.Request(s, bytes, func() {}) {
		return true
	}
	granted := make(chan struct{})
	if p.Request(s, bytes, func() { close(granted) }) {
		return true
	}
	select {
	case <-granted:
		return true
	case <-canceled:
		p.Release()
		return false
	}
}

// Renew makes the next Request wait again if the lease has ended. Call it when the client no longer delays the work.
// On a busy node the leases of a whole crowd may end.
func (p *Permit) Renew() {
	s := p.semaphore
	if s == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if p.isExpired {
		p.isExpired, p.isRenewed, p.ageTicks = false, true, 0
	}
}

// SetBusy stops the lease while the client waits for the node. More requests would not make a slow node faster.
func (p *Permit) SetBusy(isBusy bool) { p.isBusy.Store(isBusy) }

// Release gives all bytes back. The permit can be used again.
func (p *Permit) Release() {
	s := p.semaphore
	if s == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if p.bytes > 0 {
		s.stalled = 0
	}
	if p.place != nil {
		s.waiters.Remove(p.place)
	}
	s.revoke(p)
	*p = Permit{}
	s.grantWaiters()
}

func (s *Semaphore) hasRoomFor(p *Permit) bool {
	capacityBytes := s.capacityBytes()
	return capacityBytes == 0 || s.usedBytes-p.bytes <= capacityBytes
}

func (s *Semaphore) grant(p *Permit) {
	s.usedBytes += p.wantedBytes - p.bytes
	p.bytes = p.wantedBytes
	s.holders[p] = struct{}{}
}

func (s *Semaphore) revoke(p *Permit) {
	s.usedBytes -= p.bytes
	p.bytes, p.isExpired = 0, true
	delete(s.holders, p)
}

func (s *Semaphore) firstWaiter() *Permit { return s.waiters.Front().Value.(*Permit) }

// nextWaiter returns the waiter whose turn it is. If the newest one has no room, the first one gets the turn. The first
// one may hold bytes already, and its end frees them.
func (s *Semaphore) nextWaiter() *Permit {
	first, newest := s.firstWaiter(), s.waiters.Back().Value.(*Permit)
	if s.isNewestsTurn && s.clock-first.queuedAt > staleAfter && s.hasRoomFor(newest) {
		return newest
	}
	return first
}

func (s *Semaphore) endWait(p *Permit) {
	s.waiters.Remove(p.place)
	p.place = nil
	p.wake()
}

// grantWaiters leaves them to a later tick during a shortage, because each would take new memory.
func (s *Semaphore) grantWaiters() {
	for s.waiters.Len() > 0 && s.heap.Shortage() == nil {
		p := s.nextWaiter()
		if !s.hasRoomFor(p) {
			return
		}
		s.isNewestsTurn = !s.isNewestsTurn
		s.grant(p)
		s.endWait(p)
	}
}

// tickLater needs no timer and no clock while nobody waits.
func (s *Semaphore) tickLater() {
	if s.waiters.Len() > 0 && !s.isTicking {
		s.isTicking = true
		time.AfterFunc(s.LeaseTime/leaseTicks, s.tick)
	}
}

// tick ends leases.
func (s *Semaphore) tick() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.isTicking = false
	defer s.tickLater()
	s.clock += s.LeaseTime / leaseTicks
	if s.heap.Shortage() != nil { // the holders wait for the node
		return
	}
	s.stalled += s.LeaseTime / leaseTicks
	running, expired := s.ageHolders()
	for !s.IsForWork && expired > 0 && s.stalled >= maxStall && s.waiters.Len() > 0 {
		s.revoke(s.firstWaiter())
		s.endWait(s.firstWaiter())
	}
	if running == 0 && s.waiters.Len() > 0 { // all holders wait, because the capacity has fallen
		s.grant(s.firstWaiter())
		s.endWait(s.firstWaiter())
	}
	s.grantWaiters()
}

// ageHolders counts the holders that do not wait here.
func (s *Semaphore) ageHolders() (running, expired int) {
	for p := range s.holders {
		if p.place != nil {
			continue
		}
		running++
		if !p.isBusy.Load() {
			p.ageTicks++
		}
		if p.ageTicks >= leaseTicks {
			s.revoke(p)
			expired++
		}
	}
	return running, expired
}
