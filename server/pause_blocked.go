package server

import "time"

// Time alone can serve some blocked clients, see fsm.Wait.IsTimed. The state knows nothing of pauses. So
// such a client leaves the state when a pause begins, and sends its command again afterwards. Until it
// has left, it counts as a write in progress. Other blocked clients keep their place in the line.

// beginTimedWait must be called while the connection is still counted as a writer.
func (c *conn) beginTimedWait() {
	c.server.timedWaiters.Add(1)
	c.followsPauses.Store(true)
	if c.server.pause.Load() != nil {
		c.notify(ready)
	}
}

func (c *conn) endTimedWait() {
	c.followsPauses.Store(false)
	c.server.timedWaiters.Add(-1)
}

// writesInProgress returns the number of clients whose writes may still take effect in a pause.
func (s *Server) writesInProgress() int {
	n := s.writers.Load() // first, because a writer can become a timed waiter
	if p := s.pause.Load(); p != nil && time.Now().Before(p.until) {
		n += s.timedWaiters.Load()
	}
	return int(n)
}

// awaitEndOfPause is park for a blocked client that has left the state. It returns ready if cmd may run
// again. until is the timeout of cmd.
func (c *conn) awaitEndOfPause(cmd *command, args [][]byte, until time.Time) signal {
	if isTimed := c.followsPauses.Swap(true); isTimed {
		c.server.timedWaiters.Add(-1)
		defer c.server.timedWaiters.Add(1)
	} else {
		defer c.followsPauses.Store(false)
	}
	for p := c.pauseOf(cmd, args); p != nil; p = c.pauseOf(cmd, args) {
		if until.IsZero() || p.until.Before(until) {
			if why := c.park(p.until); why > timeIsUp {
				return why
			}
		} else if why := c.park(until); why != ready {
			return why
		}
	}
	return ready
}
