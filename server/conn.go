package server

import (
	"errors"
	"io"
	"net"
	"os"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"redoubt/admit"
	"redoubt/fsm"
	"redoubt/pieces"
	"redoubt/pubsub"
	"redoubt/replica"
	"redoubt/resp"
	"redoubt/secure"
)

const (
	// maxBatchCommands and maxBatchBytes limit one batch. A single larger command forms a batch of
	// its own.
	maxBatchCommands = 1024
	maxBatchBytes    = 1 << 20
	// maxIdleBytes is the largest buffer that a connection keeps for the next pipeline.
	maxIdleBytes = 64 << 10
	// lingerTimeout is how long a connection waits for the client to disconnect. If the server
	// closed it with unread input, the kernel would reset the connection, and the client might lose
	// the last reply.
	lingerTimeout  = time.Second
	maxLingerBytes = 1 << 20
)

// conn is the connection of one client. Fields without a comment about others belong to the
// goroutine that runs serve.
type conn struct {
	server *Server
	nc     net.Conn
	id     int64
	fd     int // for CLIENT LIST
	// forCluster: the client uses the port for clients of Redis Cluster.
	forCluster bool
	began      time.Time
	user       atomic.Uint64 // acl.User.ID; written by the connection's goroutine only
	socket     taker
	reader     *resp.Reader
	guard      *resp.Guard
	framed     *values // the limits that the guard uses; nil = those before AUTH

	certified string // user in the client's certificate, until the connection has this user; "" = none

	confirmation confirmation

	session
	batch     *replica.Batch
	inBatch   []*command      // the commands of batch, in the same order
	since     time.Time       // when the current commands were read
	clocked   time.Duration   // from since to the end of the newest finished command
	stopwatch *fsm.Stopwatch  // of batches; nil before the first one
	lit       []byte          // memory for the literals in the batch
	out       []byte          // replies that are not written yet
	outbox    *outbox         // nil until others send something to the client, or replies must wait
	behind    bool            // the last write has left replies in the outbox
	tracker   *pubsub.Tracker // nil without CLIENT TRACKING
	buffers   *Buffers        // counts the memory of these buffers and those of the guard
	oom       bool            // for this pipeline: maxmemory is reached
	maxOutput int             // for this pipeline: how many bytes of replies may wait
	loading   bool            // for this pipeline: the node is not open yet
	closing   bool            // close after the current replies
	inExec    bool            // a session command of a transaction is running

	lastCommand   *fsm.Spec
	answeredBytes int64  // bytes of all earlier pipelines
	lastWrite     uint64 // log index of the newest write, for WAIT
	deadlineSet   bool   // there is a read deadline

	// See admission.go. A connection has either an ordinary or a reserved place.
	ordinary, reserved, largeLogin *admit.Place
	isClient                       bool      // it counts for maxclients
	waitsSince                     time.Time // for a login, or after it for a place
	unauthBytes                    int       // bytes of replies before AUTH

	dead  chan struct{} // closed by kill
	kills sync.Once

	mu      sync.Mutex
	seen    view // copy of the state for other goroutines
	blocked blocking
	signal  signal // newest signal that was not handled yet
	parked  bool   // a signal must end the current read
	ending  bool   // waits for the client to disconnect, or will do so

	wanted   atomic.Bool // see wantOutbox; set while mu is held
	expelled atomic.Bool // see expel
	bcast    atomic.Bool // it uses CLIENT TRACKING with BCAST
}

func newConn(s *Server, nc net.Conn, v *values) *conn {
	now := time.Now()
	c := &conn{
		server: s, nc: nc, fd: descriptor(secure.Socket(nc)), began: now, waitsSince: now, since: now,
		session: newSession(!s.needsPassword(v) && !speaksTLS(nc)),
		socket:  newTaker(secure.Socket(nc)),
		batch:   replica.NewBatch(),
		lit:     make([]byte, 0, 128), // never nil, because nil means "no literal"
		dead:    make(chan struct{}),
	}
	if c.authenticated {
		c.noteOpenLogin()
	}
	c.batch.Wake = func() { c.notify(ready) }
	c.buffers = s.Buffers(nc.RemoteAddr().String(), c.kill)
	c.buffers.spared = func() bool { return c.view().noEvict }
	c.guard = resp.NewGuard(socket{c}, resp.UnauthenticatedLimits())
	c.followLimits()
	c.maxOutput = c.maxOutputBytes()
	c.reader = resp.NewReader(c.guard)
	c.publish(nil)
	return c
}

// serve reads and executes commands until the connection ends.
func (c *conn) serve() {
	defer c.close()
	// A panic in a session command ends one connection and not the node. Otherwise the client would
	// connect to the next node and stop that one too. Commands on the keyspace run elsewhere, and
	// are not covered.
	defer func() {
		if p := recover(); p != nil {
			c.server.log.Error("connection failed", "event", "panic", "client", c.id, "panic", p, "stack", string(debug.Stack()))
		}
	}()
	if !c.handshake() {
		return
	}
	for !c.closing {
		commands, err := c.readPipeline()
		if err != nil {
			c.readFailed(err)
			return
		}
		c.useCertificate()
		if c.startClock(); c.tracker != nil {
			c.server.tracking.CatchUp() // earlier invalidations come before the replies
		}
		c.oom = c.server.node.MemoryIsFull()
		c.maxOutput = c.maxOutputBytes()
		c.loading = c.server.node.Recent().Loading != nil || c.server.awaitsUsers()
		for _, args := range commands {
			c.dispatch(args)
			if c.closing {
				break
			}
		}
		c.flush()
		c.publishAnswered(commands[len(commands)-1]) // after its reply, a client sees itself in CLIENT LIST
		c.write()
		c.reserved.Idle()
		c.shrink()
		c.countMemory()
	}
}

func (c *conn) readPipeline() ([][][]byte, error) {
	maxCommands, maxBytes := maxBatchCommands, maxBatchBytes
	if !c.authenticated { // after AUTH the guard uses other limits
		maxCommands, maxBytes = 1, 1
	}
	for {
		commands, err := c.reader.ReadPipeline(maxCommands, maxBytes)
		if c.behind && errors.Is(err, os.ErrDeadlineExceeded) && !c.server.isClosing() && !c.isExpelled() {
			c.drain() // a client that still gets replies is not idle
			continue
		}
		if c.needsPlace() && errors.Is(err, os.ErrDeadlineExceeded) {
			if c.becomeClient() {
				continue
			}
			c.noPlace()
			c.write()
		}
		tooLong, ok := errors.AsType[*resp.TooLongError](err)
		if !ok {
			return commands, err
		}
		if err := c.refuseTooLong(tooLong.Text); err != nil {
			return nil, err
		}
	}
}

// refuseTooLong replies to a command that exceeds the limits. It reads the whole command first,
// because most clients read nothing until they have sent everything.
func (c *conn) refuseTooLong(text string) error {
	c.server.log.Warn("command refused: it is too long", "event", "too_long", "client", c.nc.RemoteAddr().String(), "err", text)
	if err := c.reader.Skip(); err != nil {
		return err
	}
	c.startClock()
	c.muted = c.muted || c.skipNext
	c.reject(nil, text)
	c.skipNext, c.muted = false, c.replyOff
	c.publishAnswered(nil)
	c.write()
	c.countMemory() // the command itself is not stored
	return nil
}

// followLimits gives the guard the current limits.
func (c *conn) followLimits() {
	if v := c.server.settings.load(); c.authenticated && v != c.framed {
		c.guard.SetLimits(v.limits())
		c.framed = v
	}
}

// readFailed ends the connection. If the client broke the protocol, it gets an error first.
func (c *conn) readFailed(err error) {
	var protocol *resp.ProtocolError
	var foreign *resp.CrossProtocolError
	switch {
	case errors.As(err, &protocol):
		c.server.log.Debug("protocol error", "event", "protocol", "client", c.nc.RemoteAddr().String(), "err", protocol.Text)
		reply := resp.AppendError(c.lit[:0], protocol.Text)
		c.server.stats.errors.add(c.server.metrics, reply)
		c.reply(reply)
		c.write()
	case errors.As(err, &foreign):
		c.server.warnRarely("possible security attack: request of another protocol", "event", "protocol",
			"client", c.nc.RemoteAddr().String(), "line", foreign.Line)
	case errors.Is(err, os.ErrDeadlineExceeded), errors.Is(err, io.EOF), errors.Is(err, net.ErrClosed), errors.Is(err, errShuttingDown):
	default:
		c.server.log.Debug("read failed", "event", "read", "client", c.nc.RemoteAddr().String(), "err", err)
	}
}

// flush executes the batch and queues its replies.
func (c *conn) flush() {
	b := c.batch
	if len(b.Commands) == 0 || !c.execute() {
		return
	}
	if !c.muted && len(c.out) > 0 && len(b.Reply) > maxIdleBytes { // do not copy a long reply: write what is queued, then the reply
		if c.checkOutput(len(b.Reply)); !c.closing {
			c.write()
		}
	}
	switch {
	case c.muted: // CLIENT REPLY OFF: the next batch reuses the buffer
	case len(c.out) == 0:
		c.out, b.Reply = b.Reply, c.out
	default:
		c.reply(b.Reply)
		if cap(b.Reply) > maxIdleBytes {
			b.Reply = nil
		}
	}
	wait, last := b.Wait, len(b.Commands)-1
	cmd, f := c.inBatch[last], b.Commands[last]
	c.endBatch()
	if c.checkOutput(0); wait != nil {
		c.awaitServed(cmd, f, *wait)
	}
}

// execute runs the batch. It returns false if the node has stopped; then the connection ends.
func (c *conn) execute() bool {
	if c.outbox != nil && len(c.outbox.subs.New) > 0 {
		c.write() // the confirmation of a subscription must come first
	}
	b := c.batch
	b.MaxReplyBytes, b.Stopwatch, b.Reads = c.maxOutput, c.timed(), c.consistency()
	if c.server.node.Execute(b) != nil {
		c.failBatch()
		return false
	}
	if b.Index > 0 {
		c.lastWrite = b.Index
		if c.tracker != nil && c.tracker.NoLoop {
			c.server.tracking.DropOwn(c.tracker, b.Index)
		}
	}
	c.watch.settle()
	c.noteScripts()
	c.readClock()
	c.noteSlow()
	answered := c.inBatch
	if b.Wait != nil || len(b.Reply) == 0 { // a blocking command without an element yet
		answered = answered[:len(answered)-1]
	}
	c.server.account(b, answered, c.clocked)
	c.noteDeniedInBatch()
	if c.server.isMonitored() {
		c.showBatch()
	}
	return true
}

// failBatch replies for a node that has stopped. The node keeps the batch and its memory.
func (c *conn) failBatch() {
	for i := range c.batch.Commands {
		switch cmd := &c.batch.Commands[i]; cmd.Class() {
		case fsm.Session:
			c.reply(cmd.Literal)
		case fsm.Read:
			c.reply(resp.AppendError(nil, resp.ClusterDown("the node has stopped")))
		default:
			c.reply(resp.AppendError(nil, resp.Uncertain("the node has stopped")))
		}
	}
	c.batch, c.stopwatch, c.inBatch, c.lit = replica.NewBatch(), nil, nil, nil // nobody will call Wake
	c.closing = true
}

func (c *conn) endBatch() {
	c.batch.Reset()
	clear(c.inBatch)
	c.inBatch = c.inBatch[:0]
	c.lit = c.lit[:0]
}

// reply queues bytes for the client.
func (c *conn) reply(b []byte) {
	if !c.muted {
		c.out = pieces.Append(c.out, b)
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
		c.muted, c.closing = true, true
	}
}

// tooMuchOutput closes a connection that exceeds client-output-buffer-limit. Any goroutine may call
// it.
func (c *conn) tooMuchOutput(bytes int) {
	c.server.log.Warn("output buffer limit reached", "event", "output_limit", "client", c.nc.RemoteAddr().String(), "bytes", bytes)
	c.kill()
}

// shrink releases large buffers after a large pipeline.
func (c *conn) shrink() {
	if cap(c.out) > maxIdleBytes {
		c.out = nil
	}
	if cap(c.batch.Reply) > maxIdleBytes {
		c.batch.Reply = nil
	}
	if cap(c.lit) > maxIdleBytes {
		c.lit = make([]byte, 0, 128)
	}
}

// close ends the connection after the client could read the last reply.
func (c *conn) close() {
	c.mu.Lock()
	c.ending = true
	c.mu.Unlock()
	c.endTracking()
	c.unsubscribeAll()
	c.discardInput()
	c.drain()
	if half, ok := c.nc.(interface{ CloseWrite() error }); ok && half.CloseWrite() == nil {
		_ = c.nc.SetReadDeadline(time.Now().Add(lingerTimeout))
		_, _ = io.CopyN(io.Discard, secure.Socket(c.nc), maxLingerBytes)
	}
	c.kill()
}

// kill closes the socket at once. Any goroutine may call it.
func (c *conn) kill() {
	c.kills.Do(func() {
		close(c.dead)
		_ = secure.Socket(c.nc).Close()
	})
}

func (c *conn) isDead() bool {
	select {
	case <-c.dead:
		return true
	default:
		return false
	}
}

// wake makes a connection that waits for input notice that the server is closing.
func (c *conn) wake() { _ = c.nc.SetReadDeadline(time.Unix(1, 0)) }

// socket is the connection's reader for the guard. It sets the deadlines and counts the bytes.
type socket struct{ c *conn }

var errShuttingDown = errors.New("server: shutting down")

func (s socket) Read(p []byte) (int, error) {
	c := s.c
	if !c.authenticated && c.guard.BufferBytes() > smallLoginBytes {
		c.noteLargeLogin()
	}
	if c.parked {
		return c.read(p) // park has set the deadline
	}
	v := c.server.settings.load()
	var deadline time.Time
	if v.TimeoutSeconds > 0 && !c.isListening() {
		deadline = time.Now().Add(time.Duration(v.TimeoutSeconds) * time.Second)
	}
	if !c.authenticated || c.needsPlace() {
		timeout := v.AuthTimeout
		if c.authenticated {
			timeout = v.PlaceTimeout
		}
		if end := c.waitsSince.Add(timeout); deadline.IsZero() || end.Before(deadline) {
			deadline = end
		}
	}
	if !deadline.IsZero() || c.deadlineSet {
		c.deadlineSet = !deadline.IsZero()
		_ = c.nc.SetReadDeadline(deadline)
	}
	// This check must come after the deadline is set, because Shutdown first closes the channel and
	// then sets its own deadline.
	if c.server.isClosing() || c.isExpelled() {
		return 0, errShuttingDown
	}
	if !c.wanted.Load() {
		n, err := c.read(p)
		if !c.wanted.Load() || !errors.Is(err, os.ErrDeadlineExceeded) {
			return n, err
		}
	}
	c.openWanted()
	c.deadlineSet = true // by wantOutbox
	return s.Read(p)
}

func (c *conn) read(p []byte) (int, error) {
	n, err := c.nc.Read(p)
	c.server.stats.read(n)
	c.followLimits() // the limits may have changed meanwhile
	c.countMemory()
	return n, err
}
