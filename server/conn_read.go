package server

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"time"

	"redoubt/fsm/acl"
	"redoubt/metrics"
	"redoubt/replica/batch"
	"redoubt/replica/memory"
	"redoubt/resp"
	"redoubt/server/config"
	"redoubt/server/netpoll"
)

// input parses the bytes of a client into commands.
type input struct {
	guard         *resp.Guard
	reader        *resp.Reader
	framed        *values       // the limits that the guard uses; nil = those before AUTH
	answeredBytes int64         // bytes of all earlier pipelines
	permit        memory.Permit // conn_admission.go
	hasWaited     bool          // the connection has waited, so it must be admitted again
	isPacing      bool          // see readAheadOfReplies
	gate          *memory.Gate  // in front of TLS; nil without it
}

// readPipeline waits for commands. It returns none after it has given the buffers back or has taken answers, so that
// the connection can rest.
func (c *conn) readPipeline() ([][][]byte, error) {
	maxCommands, maxBytes := maxBatchCommands, maxBatchBytes
	if !c.isLoggedIn() { // after AUTH the guard uses other limits
		maxCommands, maxBytes = 1, 1
	}
	for {
		commands, err := c.reader.ReadPipeline(maxCommands, maxBytes)
		if errors.Is(err, errBuffersAreIdle) {
			c.releaseBuffers()
			return nil, nil
		}
		if err != nil && len(c.sent) > 0 { // earlier replies come before an error, and a client that waits is not idle
			c.takeAnswers(!errors.Is(err, errHasAnswer))
			if errors.Is(err, os.ErrDeadlineExceeded) || c.isClosing() {
				return nil, nil
			}
		}
		if c.behind && errors.Is(err, os.ErrDeadlineExceeded) && !c.server.isClosing() && !c.isRevoked() {
			c.drain() // a client that still gets replies is not idle
			continue
		}
		if c.needsSlot() && errors.Is(err, os.ErrDeadlineExceeded) {
			if c.becomeClient() {
				continue
			}
			c.refuseWithoutSlot()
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
	c.server.log.Warn("command refused: it is too long", "event", "too_long", "client", c.addr(), "err", text)
	if isWord(c.reader.Name(), "watch") {
		c.watch.broken = true
	}
	c.keepsUntil = time.Time{} // Skip cannot continue after a deadline
	if err := c.reader.Skip(); err != nil {
		return err
	}
	c.beginPiece(1)
	c.startClock()
	c.replies.beginCommand()
	c.reject(nil, text)
	c.replies.endCommand()
	c.endPipeline(nil)
	c.endAdmission(1)
	return nil
}

// followLimits gives the guard the current limits.
func (c *conn) followLimits() {
	if v := c.server.settings.load(); c.isLoggedIn() && v != c.framed {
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
		c.server.log.Debug("protocol error", "event", "protocol", "client", c.addr(), "err", protocol.Text)
		reply := resp.AppendError(c.lit[:0], protocol.Text)
		c.server.stats.Error(reply)
		c.reply(reply)
		c.write()
	case errors.As(err, &foreign):
		c.server.warnRateLimited("possible security attack: request of another protocol", "event", "protocol",
			"client", c.addr(), "line", foreign.Line)
	case errors.Is(err, os.ErrDeadlineExceeded), errors.Is(err, io.EOF),
		errors.Is(err, net.ErrClosed), errors.Is(err, errShuttingDown):
	default:
		c.server.log.Debug("read failed", "event", "read", "client", c.addr(), "err", err)
	}
}

// requests is the reader from which the guard gets its bytes. It decides how long a read may wait,
// and counts the bytes.
type requests struct{ c *conn }

var errShuttingDown = errors.New("server: shutting down")

// errBuffersAreIdle tells the end of keepsUntil from the timeout of the client. The guard may return an error long
// after its read, so the time cannot tell them apart.
var errBuffersAreIdle = fmt.Errorf("server: the buffers are idle: %w", os.ErrDeadlineExceeded)

func (r requests) Read(p []byte) (int, error) {
	c := r.c
	if !c.isLoggedIn() && c.guard.BufferBytes() > smallLoginBytes {
		c.noteLargeLogin()
	}
	if c.readsAhead() {
		return c.read(p, c.until) // its caller handles the errors
	}
	for !c.server.isClosing() && !c.isRevoked() {
		if c.hasAnswer() {
			return 0, errHasAnswer
		}
		until := c.readDeadline()
		n, err := c.read(p, until)
		if errors.Is(err, os.ErrDeadlineExceeded) && !until.IsZero() && until.Equal(c.keepsUntil) {
			return n, errBuffersAreIdle
		}
		if err != netpoll.ErrWoken {
			return n, err
		}
	}
	return 0, errShuttingDown
}

func (c *conn) read(p []byte, until time.Time) (int, error) {
	// The buffer may have just grown. A shortage of memory delays the read, so the limits must know the buffer now.
	c.countMemory()
	n, err := c.socket.Read(p, until)
	c.gate.EndTurn()
	c.server.stats.NetInput.Add(n)
	c.followLimits() // the limits may have changed meanwhile
	if n > 0 {
		c.gate.Finished()
		c.awaitHeap(0)
	}
	return n, err
}

// readDeadline returns when a silent client has waited too long, or must give its buffers back; zero = never.
func (c *conn) readDeadline() time.Time {
	v, deadline := c.server.settings.load(), c.keepsUntil
	if v.TimeoutSeconds > 0 && !c.isListening() {
		deadline = earlier(deadline, time.Now().Add(time.Duration(v.TimeoutSeconds)*time.Second))
	}
	switch {
	case !c.isLoggedIn():
		return earlier(deadline, c.waitsSince.Add(v.AuthTimeout))
	case c.needsSlot():
		return earlier(deadline, c.waitsSince.Add(v.PlaceTimeout))
	}
	return deadline
}

// earlier returns the earlier of two deadlines; zero = never.
func earlier(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}

// wakeReaders lets the connections that wait for a command look again, for example at a changed idle timeout.
func (s *Server) wakeReaders() {
	for _, c := range s.connections() {
		if v := c.loadView(); v.authenticated && v.phase == running { // Wake would end a TLS handshake
			c.socket.Wake()
		}
	}
}

// Until its handshake has ended, a TLS connection has the limits of a connection that has not
// authenticated. The client's certificate can name its user.

// tlsConn returns the socket of a connection that needs a handshake, or nil.
func (c *conn) tlsConn() *netpoll.BlockingConn {
	if socket, ok := c.socket.(*netpoll.BlockingConn); ok && socket.NeedsHandshake() {
		return socket
	}
	return nil
}

// handshake does the TLS handshake, if necessary. It returns false if the connection must end.
func (c *conn) handshake() bool {
	socket := c.tlsConn()
	if socket == nil {
		return true
	}
	c.gate = memory.NewGate(c.server.heap, 0, c.dead, func() {
		c.server.Refused(metrics.RejectedMemory, c.addrs.Remote)
		c.buffers.close()
	})
	name, err := socket.Handshake(c.waitsSince.Add(c.server.settings.load().AuthTimeout), c.gate)
	c.gate.Finished()
	if err != nil {
		c.handshakeFailed(err)
		return false
	}
	if c.server.settings.load().TLSClientUser == config.UsersByName {
		c.certified = name
	}
	c.useCertificate()
	if !c.isLoggedIn() && !c.server.NeedsPassword() {
		c.noteOpenLogin()
		c.authenticate()
	}
	c.publish(nil)
	return true
}

func (c *conn) handshakeFailed(err error) {
	if errors.Is(err, io.EOF) || errors.Is(err, net.ErrClosed) || errors.Is(err, os.ErrDeadlineExceeded) {
		return // for example a port check
	}
	c.server.stats.Reject(metrics.RejectedTLS)
	c.server.warnRateLimited("TLS handshake failed", "event", "tls", "client", c.addr(), "err", err)
}

// useCertificate gives the connection the user that its certificate names, as soon as this node knows
// the users. Without such a user the client must log in like others.
func (c *conn) useCertificate() {
	if c.certified == "" || c.server.users.Load() == c.server.starting {
		return
	}
	name := c.certified
	c.certified = ""
	if u := c.server.users.Load().Named(name); u != nil && u.IsOn() {
		c.holdSlot()
		defer c.releaseSlot()
	}
	confirmed := c.server.confirmsNow()
	if !confirmed && c.server.users.Load().Named(name) == nil {
		confirmed = c.server.Confirm(batch.ReadsLinearizable) == nil
	}
	if u := c.server.users.Load().Named(name); u != nil && u.IsOn() {
		c.noteLogin(confirmed, func(users *acl.Users) bool {
			return users.ByID(u.ID) != nil && users.ByID(u.ID).IsOn()
		})
		c.user.Store(u.ID)
		c.authenticate()
	}
}

// authError is the answer to a command that needs a user.
func (c *conn) authError() string {
	if c.certified != "" || c.loading && !c.server.knowsLogin(acl.DefaultUser) { // its user is not known yet
		return resp.ErrLoading
	}
	return resp.ErrNoAuth
}
