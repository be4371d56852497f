package memory

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"redoubt/internal/await"
)

// The guard runs while somebody has found no room, even without the cache. It works in rounds, each of which ends with
// a collection. The applier spills values, and old long reads end. If that takes more than holderGrace, all holders
// beyond their share let go: exports end, and the largest clients are closed.

const (
	roundPause = 25 * time.Millisecond
	// holderGrace lets quick clients read their replies before any is closed.
	holderGrace = 250 * time.Millisecond
	// A wait is in vain after MaxIdleWait in which nothing has given way, or after maxWait.
	MaxIdleWait, maxWait = 2 * time.Second, 30 * time.Second
)

type guard struct {
	wantedBytes atomic.Int64 // by all who wait
	isOverdrawn atomic.Bool  // a wait was in vain, so short allocations do not wait for a while
	spills      atomic.Int64 // they show that values give way
	signsOfLife atomic.Int64 // they show that the applier runs

	waiters []*waiter // Heap.mu guards them; the guard runs while there are any

	holdersMu sync.Mutex
	holders   map[*func()]bool
}

type waiter struct {
	request
	began    time.Time
	canceled <-chan struct{}
	fits     chan bool
}

// IsShort reports whether somebody waits for room, or has just done so in vain.
func (h *Heap) IsShort() bool { return h.wantedBytes.Load() > 0 || h.isOverdrawn.Load() }

// OnExhausted makes the guard call letGo when values have given way in vain, each time in a new goroutine.
func (h *Heap) OnExhausted(letGo func()) (cancel func()) {
	h.holdersMu.Lock()
	defer h.holdersMu.Unlock()
	h.holders[&letGo] = true
	return func() {
		h.holdersMu.Lock()
		defer h.holdersMu.Unlock()
		delete(h.holders, &letGo)
	}
}

// askOthers asks the applier to spill, and the holders to let go if the heap is exhausted.
func (h *Heap) askOthers(isExhausted bool) {
	if a := h.applier.Load(); a != nil {
		a.Spill()
	}
	if isExhausted {
		h.holdersMu.Lock()
		defer h.holdersMu.Unlock()
		for letGo := range h.holders {
			go (*letGo)()
		}
	}
}

// await returns the answer of the guard. It does not wait for ever: this very allocation may be needed to free memory.
func (h *Heap) await(r request, canceled <-chan struct{}) (fits bool) {
	if h.applier.Load() == nil {
		return false
	}
	h.wantedBytes.Add(max(r.bytes, 1))
	defer h.wantedBytes.Add(-max(r.bytes, 1))
	w := &waiter{r, time.Now(), canceled, make(chan bool, 1)}
	h.mu.Lock()
	h.waiters = append(h.waiters, w)
	if len(h.waiters) == 1 {
		go h.runGuard()
	}
	h.mu.Unlock()
	return <-w.fits
}

func (h *Heap) runGuard() {
	rounds := time.NewTicker(roundPause)
	defer rounds.Stop()
	var progress int64
	for oldest, progressAt := time.Now(), time.Now(); !oldest.IsZero(); oldest = h.answerWaiters(progressAt) {
		h.askOthers(time.Since(oldest) >= holderGrace)
		<-rounds.C
		if now := h.spills.Load() + h.Views.snapshotBytes.Load(); now != progress || h.Views.longReads.Load() > 0 {
			progress, progressAt = now, time.Now()
		}
	}
}

// answerWaiters ends a round. It returns since when the oldest of the other waiters waits; zero: none is left.
func (h *Heap) answerWaiters(progressAt time.Time) (oldest time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	usage := h.collect(0)
	h.waiters = slices.DeleteFunc(h.waiters, func(w *waiter) bool {
		isInVain := min(time.Since(progressAt), time.Since(w.began)) >= MaxIdleWait || time.Since(w.began) >= maxWait
		switch {
		case await.IsClosed(w.canceled), h.applier.Load() == nil:
			w.fits <- false
		case h.grant(w.request, usage, h.limitBytes.Load()):
			w.fits <- true
		case isInVain:
			h.overdraw()
			w.fits <- false
		default:
			return false
		}
		return true
	})
	if len(h.waiters) == 0 {
		return time.Time{}
	}
	return h.waiters[0].began
}

// overdraw is called after a wait in vain. For a while nobody waits again: perhaps only the end of a command can help,
// or a command that deletes.
func (h *Heap) overdraw() {
	if !h.isOverdrawn.Swap(true) {
		time.AfterFunc(2*MaxIdleWait, func() { h.isOverdrawn.Store(false) })
	}
}
