package server

import (
	"errors"
	"os"
	"time"

	"redoubt/fsm"
	"redoubt/internal/bigbytes"
)

// Many clients send a whole pipeline before they read. If the connection waited for such a client,
// each would wait for the other. So replies that the socket does not take at once go to the outbox,
// and the connection reads on.

const (
	// writeChunkBytes is how much a slow client must read within WriteTimeout.
	writeChunkBytes = 256 << 10
	// fullTimeout replaces WriteTimeout when the waiting replies have reached their limit.
	fullTimeout = 5 * time.Second
	// maxUnauthOutputBytes limits the replies to a client before AUTH.
	maxUnauthOutputBytes = 64 << 10
)

// reply queues bytes for the client.
func (c *conn) reply(b []byte) {
	if !c.replies.mutes() {
		c.out = bigbytes.Append(c.out, b)
	}
}

// maxOutputBytes is how many bytes may wait for the client. Above that the connection is closed.
func (c *conn) maxOutputBytes() int {
	v, limit := c.server.settings.load(), fsm.MaxReplyBytes
	hard := v.Output.Normal.HardBytes
	if c.isSubscribed() {
		hard = v.Output.Pubsub.HardBytes
	}
	if hard > 0 {
		limit = int(min(int64(limit), hard))
	}
	if all := v.clientMemoryBytes(); all > 0 && !c.noEvict {
		limit = int(min(int64(limit), all))
	}
	return limit
}

// checkOutput closes the connection if its replies, together with more bytes, exceed its limit or
// the limit for all clients. As in Redis, the client then gets none of them.
func (c *conn) checkOutput(more int) {
	c.countMemory()
	if bytes := len(c.out) + more; !c.isDead() && bytes > c.maxOutput {
		c.tooMuchOutput(bytes)
	}
	if c.isDead() {
		c.out = nil
		c.replies = repliesOff
		c.enter(closing)
	}
}

// tooMuchOutput closes a connection that exceeds client-output-buffer-limit. Any goroutine may call
// it.
func (c *conn) tooMuchOutput(bytes int) {
	c.server.log.Warn("output buffer limit reached", "event", "output_limit", "client", c.addr(), "bytes", bytes)
	c.kill()
}

// write sends all queued replies. It waits for the client only if more replies wait than its limit
// allows.
func (c *conn) write() {
	if !c.isLoggedIn() {
		c.unauthBytes += len(c.out)
		if c.unauthBytes > maxUnauthOutputBytes {
			c.enter(closing)
		}
	}
	end, waits := c.outbox.writeReplies(c.out)
	c.behind = waits
	if waits {
		c.out = nil // the outbox keeps and counts this memory
		c.countMemory()
		c.outbox.limitReplies(int64(c.maxOutput))
		c.behind = c.outbox.await(end, c.maxOutput)
	}
	if c.isDead() {
		c.enter(closing)
	}
	c.out = c.out[:0]
	c.releaseInvalidations()
}

// drain returns when all earlier replies are written, or cannot be written.
func (c *conn) drain() {
	end, _ := c.outbox.writeReplies(nil)
	c.behind = c.outbox.await(end, 0)
}

// send writes b and waits until the client has read enough of it. It returns false if the
// connection has ended. Only the goroutine that writes for the outbox may call it.
func (c *conn) send(b []byte) bool {
	if len(b) == 0 {
		return true
	}
	v := c.server.settings.load()
	var slow time.Time
	for len(b) > 0 {
		_ = c.carrier.SetWriteDeadline(time.Now().Add(v.WriteTimeout)) // if this fails, the write fails too
		n, err := c.carrier.Write(b[:min(len(b), writeChunkBytes)])
		c.server.stats.NetOutput.Add(n)
		b = b[n:]
		if err != nil {
			if errors.Is(err, os.ErrDeadlineExceeded) {
				c.server.log.Warn("client closed: it does not read its replies; it is silent, or they have reached client-output-buffer-limit",
					"event", "write_timeout", "client", c.addr())
			}
			c.kill()
			return false
		}
		if v.Output.Normal.Exceeds(int64(len(b)), &slow) {
			c.tooMuchOutput(len(b))
			return false
		}
	}
	_ = c.carrier.SetWriteDeadline(time.Time{}) // a deadline in the past would also stop the next TryWrite
	return true
}
