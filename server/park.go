package server

import (
	"cmp"
	"errors"
	"os"
	"time"

	"redoubt/resp"
	"redoubt/server/netpoll"
)

// A connection can wait in the middle of a command: for an element, for other members, or for the
// end of CLIENT PAUSE. Meanwhile it continues to read. So it notices when the client disconnects,
// and needs no second goroutine. What it reads is executed later.

// signal ends the wait of a connection and says why.
type signal uint8

const (
	noSignal     signal = iota
	ready               // what the connection waits for may have happened
	timeIsUp            // the timeout of the command has ended
	unblocked           // by CLIENT UNBLOCK
	unblockError        // by CLIENT UNBLOCK with ERROR
	shuttingDown        // the server shuts down
	clientGone
	bufferFull // a client without a login has sent more than the connection reads ahead
)

// beginWait enters the phase blocked or paused.
func (c *conn) beginWait(p phase) {
	c.enter(p)
	c.publish(nil)
	c.server.stats.Blocked.Add(1)
}

// endWait ends this phase, and clears its signals. endedBy is noSignal if the wait has a result.
func (c *conn) endWait(endedBy signal) {
	c.readClock() // the command's time does not include the wait
	c.enter(running)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.seen.phase, c.signal = c.phase, noSignal
	c.server.stats.Blocked.Add(-1)
	if c.unblocker != nil {
		c.unblocker <- endedBy == unblocked || endedBy == unblockError
		c.unblocker = nil
	}
}

// notify sends the connection a signal. Any goroutine may call it. It does not block.
func (c *conn) notify(s signal) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.signal = max(c.signal, s)
	if c.seen.phase.waits() {
		c.carrier.Wake()
	}
}

// unblock is CLIENT UNBLOCK. It returns when the wait is over, and reports whether s has ended it. Only
// the log shows whether an element came first. This takes as long as a write.
func (c *conn) unblock(s signal) bool {
	outcome := make(chan bool, 1)
	c.mu.Lock()
	isFirst := c.seen.phase == blocked && c.unblocker == nil
	if isFirst {
		c.unblocker, c.signal = outcome, max(c.signal, s)
		c.carrier.Wake()
	}
	c.mu.Unlock()
	return isFirst && <-outcome
}

// park waits for a signal or a time. The zero time means without end.
func (c *conn) park(until time.Time) signal {
	c.endWriting()
	for c.until = until; c.phase.waits(); {
		if s := c.takeSignal(); s != noSignal {
			return s
		}
		if !c.isLoggedIn() && c.guard.Buffered() >= smallLoginBytes/2 {
			return bufferFull
		}
		err := c.guard.ReadAhead()
		switch {
		case err == nil, err == netpoll.ErrWoken:
		case errors.Is(err, resp.ErrQueryTooLong):
			c.server.warnRarely("a command cannot wait: the commands behind it are longer than client-query-buffer-limit",
				"event", "too_long", "client", c.addr())
			return clientGone
		case !errors.Is(err, os.ErrDeadlineExceeded):
			return clientGone
		default:
			return cmp.Or(c.takeSignal(), timeIsUp)
		}
	}
	return clientGone
}

func (c *conn) takeSignal() signal {
	if c.server.isClosing() {
		return shuttingDown
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	s := c.signal
	c.signal = noSignal
	return s
}
