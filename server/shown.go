package server

import (
	"time"

	"redoubt/server/stats"
)

// shown is a copy of the connection's state for other goroutines.
type shown struct {
	stats.Session
	phase         phase
	authenticated bool
	answeredBytes int64 // bytes of all answered commands
}

// publish updates what is shown, after a pipeline and before the connection itself reads the list of
// clients.
func (c *conn) publish(last [][]byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	v := &c.seen
	v.phase = c.phase
	v.authenticated, v.NoEvict, v.NoTouch = c.isLoggedIn(), c.noEvict, c.noTouch
	v.Proto, v.DB = c.proto, c.db
	v.Multi, v.MultiBytes = -1, 0
	if c.multi != nil {
		v.Multi, v.MultiBytes = len(c.multi.queue), c.multi.bytes
	}
	v.Watch = len(c.watch.keys)
	v.answeredBytes, v.QueryCap, v.OutputCap = c.answeredBytes, c.guard.BufferBytes(), cap(c.out)
	v.Last, v.Command = c.since, c.lastCommand
	v.Subscriptions = c.subs.Counts()
	v.ArgBytes = 0
	for _, arg := range last {
		v.ArgBytes += len(arg)
	}
	renew(&v.Name, c.name)
	renew(&v.LibName, c.libName)
	renew(&v.LibVersion, c.libVersion)
}

// publishPhase updates only the phase of what is shown.
func (c *conn) publishPhase() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.seen.phase = c.phase
}

// renew sets s to b, and allocates only if they differ.
func renew(s *string, b []byte) {
	if *s != string(b) {
		*s = string(b)
	}
}

func (c *conn) shown() shown {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.seen
}

// describe returns the connection as CLIENT LIST shows it. Any goroutine may call it.
func (c *conn) describe() *stats.Client {
	v := c.shown()
	d := &stats.Client{
		Session: v.Session, ID: c.id, Addr: c.addr(), LocalAddr: c.ends.Local.String(), Descriptor: c.ends.Descriptor,
		AgeSeconds: int64(time.Since(c.began).Seconds()), UserID: c.user.Load(), User: "(none)", IsBlocked: v.phase.waits(),
		Tracking: c.server.tracking.Describe(c.id), QueryBytes: int(c.guard.BytesRead() - v.answeredBytes),
	}
	d.Messages, d.OutputBytes = c.outbox.figures()
	if v.authenticated {
		d.User = c.userName()
	}
	return d
}
