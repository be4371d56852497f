package replica

import (
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"redoubt/fsm"
	"redoubt/internal/await"
	"redoubt/replica/applier"
)

// The hashes that nodes compare change only with writes, so they do not show a bit that flips in memory.
// Therefore each node reads all its data again and again: it scrubs its memory.

const (
	// scrubPartBytes limits how long a view lasts: some milliseconds, unless one key is larger.
	scrubPartBytes = 4 << 20
	// scrubPauseFactor makes the scrub take 1 % of one processor.
	scrubPauseFactor = 99
	// maxScrubPause matters if the process did not run during a part.
	maxScrubPause = 10 * time.Minute
	// scrubRest is the time between two passes.
	scrubRest = 3 * time.Second
)

// scrubber is the goroutine that scrubs the memory.
type scrubber struct {
	life    *lifecycle
	applies *queue[applier.Item] // of the applyLoop

	scrubbedMs atomic.Int64 // Unix time at which the last scrub ended; 0 = none. Any goroutine may read it.
}

// run scrubs until the node stops.
func (s *scrubber) run() {
	for s.life.sleep(scrubRest) {
		if s.scrub() {
			s.scrubbedMs.Store(time.Now().UnixMilli())
		}
	}
}

// scrub makes one pass. It returns false if the node stops, or if a part had to give way to writes.
func (s *scrubber) scrub() bool {
	isComplete := true
	for {
		var took time.Duration
		hasRun := make(chan bool, 1)
		s.applies.push(applier.Scrub{MaxBytes: scrubPartBytes, Run: func(part func() error) {
			if part != nil {
				began := time.Now()
				err := part()
				s.life.stopIfDamaged(err)
				took, isComplete = time.Since(began), isComplete && err == nil
			}
			hasRun <- part != nil
		}})
		select {
		case <-s.life.quit:
			return false
		case more := <-hasRun:
			if !more {
				return isComplete
			}
		}
		if !s.life.sleep(min(scrubPauseFactor*took, maxScrubPause)) {
			return false
		}
	}
}

// sleep returns false at once if the node stops.
func (l *lifecycle) sleep(d time.Duration) bool {
	select {
	case <-l.quit:
		return false
	case <-time.After(d):
		return !await.IsClosed(l.quit)
	}
}

// StopIfDamaged stops the node if err is an fsm.ErrDamaged. Whoever reads a whole view calls it.
func (n *Node) StopIfDamaged(err error) { n.life.stopIfDamaged(err) }

func (l *lifecycle) stopIfDamaged(err error) {
	if errors.Is(err, fsm.ErrDamaged) {
		l.fence(fmt.Errorf("%w; test the memory of this machine; a restart loads the data from the disk", err))
	}
}
