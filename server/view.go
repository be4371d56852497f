package server

import (
	"time"

	"redoubt/fsm"
	"redoubt/pubsub"
)

// view is a copy of the connection's state for other goroutines.
type view struct {
	name, libName, libVersion string
	phase                     phase
	authenticated             bool
	noEvict, noTouch          bool
	proto, db                 int
	multi, watch              int // number of queued commands (-1 outside MULTI) and of watched keys
	multiBytes                int
	answeredBytes             int64 // bytes of all answered commands
	queryCap                  int   // size of the buffer for requests
	argBytes                  int   // size of the last command's arguments
	outputCap                 int
	last                      time.Time
	command                   *fsm.Spec
	subscriptions             pubsub.Counts
}

// publish updates the view, after a pipeline and before the connection itself reads the list of
// clients.
func (c *conn) publish(last [][]byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	v := &c.seen
	v.phase = c.phase
	v.authenticated, v.noEvict, v.noTouch = c.isLoggedIn(), c.noEvict, c.noTouch
	v.proto, v.db = c.proto, c.db
	v.multi, v.multiBytes = -1, 0
	if c.multi != nil {
		v.multi, v.multiBytes = len(c.multi.queue), c.multi.bytes
	}
	v.watch = len(c.watch.keys)
	v.answeredBytes, v.queryCap, v.outputCap = c.answeredBytes, c.guard.BufferBytes(), cap(c.out)
	v.last, v.command = c.since, c.lastCommand
	v.subscriptions = c.subs.Counts()
	v.argBytes = 0
	for _, arg := range last {
		v.argBytes += len(arg)
	}
	renew(&v.name, c.name)
	renew(&v.libName, c.libName)
	renew(&v.libVersion, c.libVersion)
}

// publishPhase updates only the phase of the view.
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

func (c *conn) view() view {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.seen
}
