package server

import (
	"cmp"
	"errors"
	"os"
	"time"

	"redoubt/resp"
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

// blocking is the reason why a connection waits.
type blocking uint8

const (
	notBlocked blocking = iota
	byCommand           // CLIENT UNBLOCK ends it
	byPause             // CLIENT PAUSE
)

// block marks the connection as blocked, and clears earlier signals.
func (c *conn) block(by blocking) {
	c.publish(nil)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.blocked = by
	c.server.stats.blocked.Add(1)
}

func (c *conn) unblocked() {
	c.readClock() // the command's time does not include the wait
	c.mu.Lock()
	defer c.mu.Unlock()
	c.blocked, c.signal = notBlocked, noSignal
	c.server.stats.blocked.Add(-1)
}

// notify sends the connection a signal. Any goroutine may call it. It does not block.
func (c *conn) notify(s signal) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.signal = max(c.signal, s)
	if c.parked {
		c.wake()
	}
}

// wakeBlocked ends the wait for CLIENT UNBLOCK. It returns false if the connection is not blocked.
func (c *conn) wakeBlocked(s signal) bool {
	c.mu.Lock()
	isBlocked := c.blocked == byCommand && c.signal < unblocked
	c.mu.Unlock()
	if isBlocked {
		c.notify(s)
	}
	return isBlocked
}

// park waits for a signal or a time. The zero time means without end.
func (c *conn) park(until time.Time) signal {
	c.readUntil(until)
	defer c.unpark()
	for {
		if s := c.takeSignal(); s != noSignal {
			return s
		}
		if !c.authenticated && c.guard.Buffered() >= smallLoginBytes/2 {
			return bufferFull
		}
		err := c.guard.ReadAhead()
		switch {
		case err == nil:
		case errors.Is(err, resp.ErrQueryTooLong):
			c.server.warnRarely("a command cannot wait: the commands behind it are longer than client-query-buffer-limit",
				"event", "too_long", "client", c.nc.RemoteAddr().String())
			return clientGone
		case !errors.Is(err, os.ErrDeadlineExceeded):
			return clientGone
		default:
			return cmp.Or(c.takeSignal(), timeIsUp)
		}
	}
}

// readUntil sets the read deadline. A signal ends the read earlier.
func (c *conn) readUntil(moment time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.parked = true
	_ = c.nc.SetReadDeadline(moment)
}

func (c *conn) takeSignal() signal {
	if c.server.isClosing() { // only after the deadline is set, as in socket.Read
		return shuttingDown
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	s := c.signal
	c.signal = noSignal
	return s
}

func (c *conn) unpark() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.parked = false
	_ = c.nc.SetReadDeadline(time.Time{})
}
