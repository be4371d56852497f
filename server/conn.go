package server

import (
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"redoubt/internal/await"
	"redoubt/replica/batch"
	"redoubt/resp"
	"redoubt/server/netpoll"
	"redoubt/server/stats"
)

// conn is the connection of one client. Fields without a comment about others belong to the
// goroutine that runs serve.
type conn struct {
	identity
	session  // conn_session.go
	login    // login.go
	pipeline // conn_pipeline.go
	overlap  // conn_overlap.go
	input    // conn_read.go

	server  *Server
	socket  netpoll.Conn
	resume  func()   // ends a wait for a permit in an event loop
	outbox  *outbox  // conn_write.go
	buffers *Buffers // counts its memory, see conn_memory.go

	backupIndex uint64 // of its last REDOUBT BACKUP AFTER

	shared
}

// identity never changes after the connection was registered. Any goroutine may read it.
type identity struct {
	id         int64
	addrs      netpoll.Addrs
	began      time.Time
	forCluster bool // the client uses the port for clients of Redis Cluster
}

// addr returns the address of the client.
func (i *identity) addr() string { return i.addrs.Remote.String() }

// shared is the part of a connection that other goroutines use.
type shared struct {
	mu     sync.Mutex
	seen   clientView // copy of the state
	signal signal     // newest signal that was not handled yet

	signalled chan struct{} // gets a token with each signal, see sleep

	unblocker chan<- bool // of the CLIENT UNBLOCK that waits for endWait; mu guards it

	served atomic.Pointer[batch.Served] // what the node has served to the blocked client

	followsPauses atomic.Bool // each change of the pause wakes it, see cmd_pause.go

	// awaitsLongEntry is true while the node executes a long request. A closed connection would free no memory then.
	awaitsLongEntry atomic.Bool
	owesWrites      atomic.Bool // long replies of writes wait for the client, see noteWriteReply

	resentSince atomic.Pointer[time.Time] // the beginning of a batch that was postponed as a whole, or nil

	revoked atomic.Bool // the connection ends after its current commands
	bcast   atomic.Bool // it uses CLIENT TRACKING with BCAST
	// These stay true after the end of the subscriptions. See recheckSubscribers.
	hasSubscribed, needsCommandRight atomic.Bool

	dead  chan struct{} // closed by kill
	kills sync.Once
}

func newConn(s *Server, socket netpoll.Conn) *conn {
	c := &conn{server: s, socket: socket}
	c.addrs, c.began, c.dead = socket.Addrs(), time.Now(), make(chan struct{})
	c.signalled = make(chan struct{}, 1)
	c.options, c.waitsSince = defaultOptions(), c.began
	c.work = work{since: c.began, batch: c.newBatch(), lit: newLiterals()}
	c.resume = func() {}
	if waiter := c.batch.Waiter; waiter != nil {
		c.resume = waiter.Resume
	}
	c.buffers, c.outbox = c.newBuffers(), newOutbox(c)
	c.guard = resp.NewGuard(requests{c}, resp.UnauthenticatedLimits())
	c.guard.Allocate, c.guard.Reserve, c.guard.MakeRoom = c.allocate, c.reserve, c.claim
	c.reader = resp.NewReader(c.guard)
	c.reader.UsePool(&s.requests)
	if s.isCrowded() {
		c.reader.Release()
	}
	if c.tlsConn() == nil && !s.NeedsPassword() {
		c.noteOpenLogin()
		c.access = loggedIn
	}
	c.followLimits()
	c.maxOutput = c.maxOutputBytes()
	c.publish(nil)
	return c
}

func (c *conn) newBuffers() *Buffers {
	b := c.server.Buffers(c.addr(), func() {
		c.kill()
		c.outbox.close() // at once, or further clients would be closed for its memory
	})
	b.conn = c
	return b
}

// serve reads and executes commands until the connection ends or rests. After a rest the socket calls it
// again.
func (c *conn) serve() {
	if rests := c.serveCommands(); !rests {
		defer c.server.unregister(c)
		defer c.gate.Close()
		c.close()
	}
}

func (c *conn) serveCommands() (rests bool) {
	// A panic in a session command ends one connection and not the node. Otherwise the client would
	// connect to the next node and stop that one too. Commands on the keyspace run elsewhere, and
	// are not covered.
	defer func() {
		if p := recover(); p != nil {
			c.server.log.Error("connection failed",
				"event", "panic", "client", c.id, "panic", p, "stack", string(debug.Stack()))
		}
	}()
	if !c.handshake() {
		return false
	}
	for !c.isClosing() {
		if c.mayRest() && c.socket.Rest(c.readDeadline()) {
			return true
		}
		commands, err := c.readPipeline()
		if err != nil {
			c.readFailed(err)
			return false
		}
		if c.isDead() { // while it waited for a permit
			return false
		}
		if len(commands) == 0 {
			continue
		}
		c.beginPiece(len(commands))
		c.beginPipeline()
		for i, args := range commands {
			if !c.keepPaceWithReader() || !c.readmit(len(commands)-i) {
				return false
			}
			c.dispatch(args)
			if c.isClosing() {
				break
			}
		}
		c.submitOrFlush()
		c.endPipeline(commands[len(commands)-1])
		c.endAdmission(len(commands))
	}
	return false
}

// mayRest reports whether the connection would now wait for a new command.
func (c *conn) mayRest() bool {
	return c.guard.Buffered() == 0 && len(c.sent) == 0 && !c.server.isClosing() && !c.isRevoked()
}

// discardFor is the time between two checks whether the last replies are written.
const discardFor = 50 * time.Millisecond

// close ends the connection after the client could read the last reply.
func (c *conn) close() {
	c.enter(ended)
	c.dropSent()
	c.endWriting() // after a panic
	c.permit.Release()
	c.publishPhase()
	c.endTracking()
	c.unsubscribeAll()
	if c.isDead() {
		c.outbox.close() // its goroutine may wait for the memory of this connection
	}
	// A client in the middle of a pipeline begins to read only when it has sent everything.
	for c.behind && c.outbox.isWriting() && c.socket.Discard(discardFor) {
	}
	c.drain()
	c.socket.Linger()
	c.kill()
}

// kill ends the connection at once. Any goroutine may call it.
func (c *conn) kill() {
	c.kills.Do(func() {
		close(c.dead)
		c.socket.Close()
		c.resume()
	})
}

func (c *conn) isDead() bool { return await.IsClosed(c.dead) }

// hasGivenUp reports whether the client has probably left during a wait.
func (c *conn) hasGivenUp(began time.Time) bool {
	return time.Since(began).Milliseconds() > batch.HungUpPatienceMs && c.mayHaveHungUp()
}

func (c *conn) mayHaveHungUp() bool { return c.socket.HasHungUp() || c.mayHideHangUp() }

// mayHideHangUp reports whether a postponed batch has waited long while its socket is full. Without this rule, the node
// would execute the long writes of all clients that have left such a socket.
func (c *conn) mayHideHangUp() bool {
	const patience = 10 * time.Second
	since := c.resentSince.Load()
	return since != nil && time.Since(*since) > patience && c.hasFullSocket()
}

// hasFullSocket reports whether the client may have left unnoticed. A FIN cannot pass unread input.
func (c *conn) hasFullSocket() bool {
	const fullSocketBytes = 16 << 10
	return c.socket.Unread() >= fullSocketBytes
}

// closeIfGone implements batch.Batch.CloseIfGone.
func (c *conn) closeIfGone() {
	if c.socket.HasHungUp() || c.hasFullSocket() {
		c.kill()
	}
}

// pollOfCommand returns a function that reports whether nobody wants the reply of the current command any more. Any
// goroutine may call that.
func (c *conn) pollOfCommand() func() bool {
	began := c.since
	return func() bool { return c.isDead() || c.hasGivenUp(began) }
}

// isLeaving reports whether nothing can be sent to the client any more. Any goroutine may call it.
func (c *conn) isLeaving() bool { return c.loadView().phase == ended || c.isDead() }

// clientView is a copy of the connection's state for other goroutines.
type clientView struct {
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
	v.ArgBytes = argumentBytes(last)
	setIfChanged(&v.Name, shownName(c.name))
	setIfChanged(&v.LibName, shownName(c.libName))
	setIfChanged(&v.LibVersion, shownName(c.libVersion))
}

// publishPhase updates only the phase of what is shown.
func (c *conn) publishPhase() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.seen.phase = c.phase
}

// setIfChanged sets s to b, and allocates only if they differ.
func setIfChanged(s *string, b []byte) {
	if *s != string(b) {
		*s = string(b)
	}
}

func (c *conn) loadView() clientView {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.seen
}

// describe returns the connection as CLIENT LIST shows it. Any goroutine may call it.
func (c *conn) describe() *stats.Client {
	v := c.loadView()
	d := &stats.Client{
		Session:    v.Session,
		ID:         c.id,
		Addr:       c.addr(),
		LocalAddr:  c.addrs.Local.String(),
		Descriptor: c.addrs.Descriptor,
		AgeSeconds: int64(time.Since(c.began).Seconds()),
		UserID:     c.user.Load(),
		User:       "(none)",
		IsBlocked:  v.phase.isBlocked(),
		Tracking:   c.server.tracking.Describe(c.id),
		QueryBytes: int(c.guard.BytesRead() - v.answeredBytes),
	}
	d.Messages, d.OutputBytes = c.outbox.figures()
	if v.authenticated {
		d.User = c.userName()
	}
	return d
}
