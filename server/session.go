package server

import (
	"time"

	"redoubt/fsm"
	"redoubt/replica"
)

// session is the state of a connection that the client has set.
type session struct {
	proto         int // RESP version
	db            int
	authenticated bool
	name          []byte
	libName       []byte
	libVersion    []byte
	noEvict       bool
	noTouch       bool
	reads         replica.Consistency // as READONLY or READWRITE has set it

	replica replicaOptions

	multi *transaction // nil outside MULTI
	watch *watches

	// CLIENT REPLY: muted suppresses replies, replyOff keeps muted set, and skipNext mutes the next
	// command.
	muted, replyOff, skipNext bool

	// scriptsAreShort: the scripts of the newest batch with scripts were short, so many may share a
	// batch.
	scriptsAreShort bool

	caching bool // CLIENT CACHING YES or NO applies to the next command
}

func newSession(authenticated bool) session {
	return session{proto: 2, authenticated: authenticated, watch: &watches{}}
}

// reset is RESET. The session is then that of a new connection. An earlier CLIENT REPLY SKIP still
// suppresses the reply to RESET. CLIENT REPLY OFF does not.
func (c *conn) reset() {
	c.unsubscribeAll()
	c.endTracking()
	authenticated, skipped := c.authenticated, c.muted && !c.replyOff
	c.session = newSession(authenticated)
	c.user.Store(0)
	c.muted = skipped
	if authenticated && c.server.NeedsPassword() {
		c.noteLogin(true, nil) // nothing to confirm
		c.deauthenticate()
	} else if authenticated {
		c.noteOpenLogin()
	}
}

// view is a copy of the connection's state for other goroutines.
type view struct {
	name, libName, libVersion string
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
	outbox                    *outbox // others may add to it
	output                    *outbox // the newest one, also if it has only replies
}

// publish updates the view, after a pipeline and before the connection itself reads the list of
// clients.
func (c *conn) publish(last [][]byte) {
	if c.outbox != nil {
		c.outbox.publish()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	v := &c.seen
	v.authenticated, v.noEvict, v.noTouch = c.authenticated, c.noEvict, c.noTouch
	v.proto, v.db = c.proto, c.db
	v.multi, v.multiBytes = -1, 0
	if c.multi != nil {
		v.multi, v.multiBytes = len(c.multi.queue), c.multi.bytes
	}
	v.watch = len(c.watch.keys)
	v.answeredBytes, v.queryCap, v.outputCap = c.answeredBytes, c.guard.BufferBytes(), cap(c.out)
	v.last, v.command = c.since, c.lastCommand
	if c.outbox != nil && !c.outbox.onlyReplies {
		v.outbox = c.outbox
	}
	v.argBytes = 0
	for _, arg := range last {
		v.argBytes += len(arg)
	}
	renew(&v.name, c.name)
	renew(&v.libName, c.libName)
	renew(&v.libVersion, c.libVersion)
}

// publishAnswered is like publish, when all commands that were read have been answered.
func (c *conn) publishAnswered(last [][]byte) {
	c.answeredBytes = c.guard.BytesRead() - int64(c.guard.Buffered())
	c.publish(last)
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
