package server

import (
	"errors"
	"io"
	"os"
	"time"

	"redoubt/secure"
)

// Many clients send a whole pipeline before they read. If the connection waited for such a client,
// each would wait for the other. So replies that the socket does not take at once go to the outbox,
// and the connection reads on.

const (
	// writeChunkBytes is how much a slow client must read within WriteTimeout.
	writeChunkBytes = 256 << 10
	// fullTimeout replaces WriteTimeout when the waiting replies have reached their limit.
	fullTimeout = 5 * time.Second
	// discardFor is how often a connection that ends looks whether its replies are written.
	discardFor = 50 * time.Millisecond
	// maxUnauthOutputBytes limits the replies to a client before AUTH.
	maxUnauthOutputBytes = 64 << 10
)

// write sends all queued replies. It waits for the client only if more replies wait than its limit
// allows.
func (c *conn) write() {
	rest := c.out
	if c.dropEmptyOutbox(); c.outbox == nil {
		rest = rest[c.take(rest):]
	}
	mayWait := 0
	if c.socket.hasSocket() {
		mayWait = c.maxOutput
	}
	if !c.authenticated {
		c.unauthBytes += len(c.out)
		c.closing = c.closing || c.unauthBytes > maxUnauthOutputBytes
	}
	if c.outbox == nil && len(rest) > 0 && mayWait > 0 {
		o := c.openOutbox()
		o.onlyReplies, o.pinned = true, len(c.out)-len(rest)
	}
	if c.outbox != nil {
		out := c.out
		c.out = nil // the outbox counts this memory, and may keep it
		c.countMemory()
		if c.behind = c.outbox.writeReplies(rest, mayWait); !c.behind {
			c.out = out
		}
		c.closing = c.closing || c.isDead()
	} else if !c.send(rest) {
		c.closing = true
	}
	c.out = c.out[:0]
	c.releaseInvalidations()
}

// take returns how many bytes the socket has accepted at once.
func (c *conn) take(b []byte) (n int) {
	if len(b) == 0 || !c.socket.hasSocket() {
		return 0
	}
	if nc, ok := c.nc.(*secure.Conn); ok {
		n = nc.TryWrite(b, &c.socket)
	} else {
		n = c.socket.Take(b)
	}
	c.server.stats.wrote(n)
	return n
}

// drain returns when all earlier replies are written, or cannot be written.
func (c *conn) drain() {
	if c.outbox != nil {
		c.behind = c.outbox.writeReplies(nil, 0)
		c.dropEmptyOutbox()
	}
}

// discardInput reads while the last replies wait. Otherwise a client that is in the middle of a
// pipeline would never begin to read them.
func (c *conn) discardInput() {
	for socket := secure.Socket(c.nc); c.behind && c.outbox.isWriting(); {
		_ = socket.SetReadDeadline(time.Now().Add(discardFor))
		if _, err := io.Copy(io.Discard, socket); !errors.Is(err, os.ErrDeadlineExceeded) {
			return
		}
	}
}

// dropEmptyOutbox lets the connection write by itself again, which is faster.
func (c *conn) dropEmptyOutbox() {
	if o := c.outbox; o != nil && o.onlyReplies && !o.isWriting() {
		c.outbox, c.behind = nil, false
	}
}

// send writes b and waits until the client has read enough of it. It returns false if the
// connection has ended. Any goroutine may call it, but only one at a time.
func (c *conn) send(b []byte) bool {
	if len(b) == 0 {
		return true
	}
	v := c.server.settings.load()
	var slow time.Time
	for len(b) > 0 {
		_ = c.nc.SetWriteDeadline(time.Now().Add(v.WriteTimeout)) // if this fails, the write fails too
		n, err := c.nc.Write(b[:min(len(b), writeChunkBytes)])
		c.server.stats.wrote(n)
		b = b[n:]
		if err != nil {
			if errors.Is(err, os.ErrDeadlineExceeded) {
				c.server.log.Warn("client closed: it does not read its replies; it is silent, or they have reached client-output-buffer-limit",
					"event", "write_timeout", "client", c.nc.RemoteAddr().String())
			}
			c.kill()
			return false
		}
		if v.Output.Normal.Exceeds(int64(len(b)), &slow) {
			c.tooMuchOutput(len(b))
			return false
		}
	}
	_ = c.nc.SetWriteDeadline(time.Time{}) // a deadline in the past would also stop the next take
	return true
}
