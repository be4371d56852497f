package tuning

import (
	"context"
	"os"
	"runtime"
	"time"

	"golang.org/x/sys/unix"
)

// Go's monitor thread, sysmon, sleeps while all of Go's processors are idle. The next system call wakes it.
// It then looks at the processors every 20 µs, and slows down only after 50 looks. A node goes from idle to
// a system call in every round, so sysmon never slows down. It took a fifth of a follower's CPU time.
//
// While a node is busy, one goroutine therefore sleeps in a system call. Its processor does not count as
// idle. So sysmon slows down to one look in 10 ms, as in any program that is busy all the time.
const (
	// A node is busy if it takes busyTurns turns within busyWindow. Heartbeats alone cause fewer.
	busyTurns  = 16
	busyWindow = 20 * time.Millisecond

	// After 10 ms in one call, sysmon would take the processor away and become fast again.
	napMs = 5
	naps  = 10 // longer than busyWindow, so there is no gap while the node is busy
)

// SysmonThrottle slows sysmon down while a node is busy.
type SysmonThrottle struct {
	since time.Time
	turns int
	busy  chan struct{} // capacity 1
}

// NewSysmonThrottle returns a throttle. The caller must start Run, and call Turned in each turn of the node.
func NewSysmonThrottle() *SysmonThrottle { return &SysmonThrottle{busy: make(chan struct{}, 1)} }

// Turned counts a turn. It never blocks, and is not safe for concurrent use.
func (s *SysmonThrottle) Turned(now time.Time) {
	if now.Sub(s.since) > busyWindow {
		s.since, s.turns = now, 0
	}
	s.turns++
	if s.turns == busyTurns {
		select {
		case s.busy <- struct{}{}:
		default:
		}
	}
}

// Run returns when ctx ends. It needs a processor of its own, so it does nothing if the environment
// sets their number.
func (s *SysmonThrottle) Run(ctx context.Context) {
	if os.Getenv("GOMAXPROCS") != "" {
		return
	}
	runtime.GOMAXPROCS(runtime.GOMAXPROCS(0) + 1)
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.busy:
		}
		for range naps {
			_, _ = unix.Poll(nil, napMs) // a signal only shortens the nap
			runtime.Gosched()            // or sysmon counts all naps as one
		}
	}
}
