package server

import (
	"context"
	"time"

	"redoubt/resp"
)

// wait is WAIT numreplicas timeout. It returns how many other members have the newest write of this
// connection on their disks. A confirmed write is always on a majority.
func wait(c *conn, args [][]byte, dst []byte) []byte {
	replicas, ok := resp.ParseInt(args[1])
	if !ok {
		return resp.AppendError(dst, resp.ErrNotInteger)
	}
	ms, errText := parseTimeoutMs(args[2])
	if errText != "" {
		return resp.AppendError(dst, errText)
	}
	n, errText := c.awaitAcked(replicas, ms)
	if errText != "" {
		return resp.AppendError(dst, errText)
	}
	return resp.AppendInt(dst, int64(n))
}

// waitAOF is WAITAOF numlocal numreplicas timeout. Every confirmed write is synced, here and
// elsewhere.
func waitAOF(c *conn, args [][]byte, dst []byte) []byte {
	local, ok := resp.ParseInt(args[1])
	if !ok || local < 0 || local > 1 {
		return resp.AppendError(dst, resp.OutOfRange(0, 1))
	}
	replicas, ok := resp.ParseInt(args[2])
	if !ok || replicas < 0 {
		return resp.AppendError(dst, resp.ErrNotPositive)
	}
	ms, errText := parseTimeoutMs(args[3])
	if errText != "" {
		return resp.AppendError(dst, errText)
	}
	if !c.server.settings.load().Fsync {
		return resp.AppendError(dst, "ERR WAITAOF cannot be used on a node that runs with fsync no")
	}
	n, errText := c.awaitAcked(replicas, ms)
	if errText != "" {
		return resp.AppendError(dst, errText)
	}
	here := int64(0)
	if c.server.node.Status().Persisted >= c.lastWrite {
		here = 1
	}
	dst = resp.AppendArray(dst, 2)
	dst = resp.AppendInt(dst, here)
	return resp.AppendInt(dst, int64(n))
}

// awaitAcked waits until enough members have the newest write, for at most ms milliseconds; 0 = no
// limit. Inside a transaction it never waits.
func (c *conn) awaitAcked(others, ms int64) (n int, errText string) {
	withError := c.waitFor(ms, func(ctx context.Context) {
		n = c.server.node.AwaitAcked(ctx, c.lastWrite, int(min(max(others, 0), int64(maxMembers))))
	})
	if withError {
		return 0, resp.ErrUnblocked
	}
	return n, ""
}

// waitFor runs wait. Its context ends after ms milliseconds (0 = never), or when the connection
// must stop waiting. In a transaction the context has already ended. withError is true after CLIENT
// UNBLOCK … ERROR.
func (c *conn) waitFor(ms int64, wait func(context.Context)) (withError bool) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	if c.phase != running {
		cancel()
		wait(ctx)
		return false
	}
	c.beginWait(blocked)
	why := noSignal
	defer func() { c.endWait(why) }()
	over := make(chan struct{})
	go func() {
		defer close(over)
		wait(ctx)
		c.notify(ready)
	}()
	why = c.park(deadline(c.server.now(), ms))
	c.carrier.Detach()     // park has returned to the event loop
	if why == bufferFull { // the wait of a login is short, so nobody needs to notice that the client leaves
		select {
		case <-over:
		case <-c.dead:
		case <-c.server.closing:
		}
	}
	cancel()
	<-over
	return why == unblockError
}

// deadline returns the time ms milliseconds later, or the zero time if ms is 0.
func deadline(now time.Time, ms int64) time.Time {
	if ms == 0 {
		return time.Time{}
	}
	return now.Add(time.Duration(min(ms, maxTimeoutMs)) * time.Millisecond)
}

// maxMembers is larger than any cluster.
const maxMembers = 1 << 16
