package netpoll

import (
	"iter"
	"slices"
)

// coroutine runs the owner of a connection, and gives it a stack while it waits in the middle of a
// command. A connection that rests has none. So a few coroutines serve many connections.
type coroutine struct {
	socket *PolledConn
	resume func() (awaited events, _ bool) // no events: the owner has returned
	yield  func(awaited events) bool
	stop   func()
}

// maxIdleCoroutines is how many unused coroutines an idle loop keeps.
const maxIdleCoroutines = 64

// takeCoroutine returns a coroutine that will call the owner of s. The caller holds l.mu.
func (l *Loop) takeCoroutine(s *PolledConn) *coroutine {
	if last := len(l.spare) - 1; last >= 0 {
		c := l.spare[last]
		l.spare, c.socket = slices.Delete(l.spare, last, last+1), s
		return c
	}
	c := &coroutine{socket: s}
	c.resume, c.stop = iter.Pull(func(yield func(events) bool) {
		for c.yield = yield; ; {
			c.socket.owner()
			if !yield(0) {
				return
			}
		}
	})
	return c
}

// releaseCoroutine keeps a coroutine whose owner has returned, if it may be needed soon. Its stack has grown, so a crowd
// that leaves would otherwise take more memory than before. The caller holds l.mu.
func (l *Loop) releaseCoroutine(c *coroutine) {
	isNeeded := c.socket.rests && l.heap.Shortage() == nil
	c.socket = nil
	if !isNeeded && len(l.spare) >= maxIdleCoroutines {
		c.stop()
		return
	}
	l.spare = append(l.spare, c)
	if l.closed {
		l.stopSpare(0)
	}
}

// stopSpare ends unused coroutines until at most keep are left. The caller holds l.mu.
func (l *Loop) stopSpare(keep int) {
	if len(l.spare) <= keep {
		return
	}
	unused := l.spare[keep:]
	l.spare = slices.Clone(l.spare[:keep])
	go func() {
		for _, c := range unused {
			c.stop()
		}
	}()
}
