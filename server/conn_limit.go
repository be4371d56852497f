package server

import (
	"cmp"
	"math"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"redoubt/fsm"
	"redoubt/fsm/acl"
	"redoubt/fsm/command"
	"redoubt/internal/connlimit"
	"redoubt/metrics"
	"redoubt/resp"
	"redoubt/server/netpoll"
)

// A new connection gets an idle slot, which a newer one may take away (package connlimit). After its
// login it keeps the slot, if there are fewer than maxclients such clients. Otherwise it may still
// send the commands of operators, which have reserved slots. Any other command gets Redis's error.
//
// The command decides, and not the user or the address: most applications use the default user,
// and a proxy makes all of them come from loopback.

const (
	// operatorSlots is the number of reserved slots.
	operatorSlots = 32
	// SpareFiles is how many more connections than maxclients must be possible: for operators, and
	// for clients that have not logged in yet.
	SpareFiles = operatorSlots + 32

	// A login needs few bytes. Only maxLargeLogins connections without a login may have a buffer above
	// smallLoginBytes. This limits their memory.
	smallLoginBytes = 4 << 10
	maxLargeLogins  = 256
)

// slots has the slots of all connections.
type slots struct {
	clients, operators, largeLogins connlimit.Pool
}

// tlsConnectionBytes is fsm.ConnectionBytes with a stack, and with buffers for the longest records of TLS.
const tlsConnectionBytes = 48 << 10

// priceBytes returns what the connection takes of memory.Budget, besides its buffers and its work.
func (c *conn) priceBytes() int64 {
	if c.tlsConn() != nil {
		return tlsConnectionBytes
	}
	return fsm.ConnectionBytes
}

// maxClients is maxclients, or less if the memory has no room for so many.
func (s *Server) maxClients() int {
	return min(s.settings.load().MaxClients, max(1, s.budget.MaxConnections()-SpareFiles))
}

// maxSlots limits the connections other than those of operators.
func (s *Server) maxSlots() int {
	v := s.settings.load()
	most := min(cmp.Or(v.MaxConnections, math.MaxInt), s.budget.MaxConnections())
	return min(v.MaxClients+v.MaxUnauthenticated, max(most, SpareFiles)-operatorSlots)
}

// admit adds a connection to the list. It returns nil if the connection was refused.
func (s *Server) admit(socket netpoll.Conn) *conn {
	v := s.settings.load()
	if v.ProtectedMode && !s.needsPassword(v) && !isLoopback(socket.Addrs().Remote) {
		text := resp.ErrProtectedMode
		if !s.knowsLogin(acl.DefaultUser) {
			text = resp.ErrLoading // the users of the start may have a password
		}
		s.refuse(socket, metrics.RejectedAuth, text)
		return nil
	}
	c := newConn(s, socket)
	if c.isLoggedIn() && s.maxClients() < v.MaxClients { // each waiting socket would take memory
		c.ordinary = s.slots.clients.EnterIfFree(s.maxSlots(), c.displace)
	} else {
		c.ordinary = s.slots.clients.Enter(s.maxSlots(), c.displace)
	}
	if c.ordinary == nil {
		s.refuse(socket, metrics.RejectedMaxClients, resp.ErrMaxClients)
		return nil
	}
	if c.isLoggedIn() {
		c.becomeClient()
	}
	if !s.register(c) {
		c.ordinary.Leave()
		socket.Close()
		return nil
	}
	s.stats.Connections.Add(1)
	return c
}

// refuse replies with an error and closes the connection. The socket's send buffer is empty, so the
// write does not block. With TLS the client gets no error, because there was no handshake yet.
func (s *Server) refuse(socket netpoll.Conn, reason, text string) {
	s.Refused(reason, socket.Addrs().Remote)
	_ = socket.SetWriteDeadline(time.Now().Add(time.Second))
	_, _ = socket.Write(resp.AppendError(nil, text))
	socket.Close()
}

// takeSlot is Pool.Enter for a connection that runs. A full pool may wait, and closes another connection.
func (c *conn) takeSlot(pool *connlimit.Pool, limit int) *connlimit.Slot {
	if slot := pool.EnterIfFree(limit, c.displace); slot != nil {
		return slot
	}
	c.socket.Detach()
	return pool.Enter(limit, c.displace)
}

// displace closes a connection whose slot a newer one needs.
func (c *conn) displace() {
	c.server.Refused(metrics.RejectedIdle, c.addrs.Remote)
	c.kill()
}

// becomeClient gives an authenticated connection one of the slots of maxclients, if one is free.
func (c *conn) becomeClient() bool {
	maxClients := c.server.maxClients()
	if c.reserved != nil && c.server.slots.clients.Kept() < maxClients {
		c.ordinary = c.takeSlot(&c.server.slots.clients, c.server.maxSlots())
	}
	if c.ordinary.Keep(maxClients) {
		c.access = admitted
		c.reserved.Leave()
		c.reserved = nil
	} else if c.reserved != nil {
		c.ordinary.Leave()
	}
	return c.access == admitted
}

// holdSlot protects a login that the known users accept, while it waits for the leader.
func (c *conn) holdSlot() {
	if c.ordinary.Keep(c.server.maxClients()) {
		c.largeLogin.Leave()
		c.largeLogin = nil
	}
}

// releaseSlot ends holdSlot, unless the connection is a client now.
func (c *conn) releaseSlot() {
	if c.access != admitted {
		c.ordinary.Idle()
	}
}

// findSlot reports whether an authenticated connection that is no client may run a command. If
// not, the connection gets the error and ends.
func (c *conn) findSlot(cmd *servedCommand, args [][]byte) bool {
	spec := cmd.spec
	if c.becomeClient() || cmd.isGreeting() {
		return true
	}
	if cmd.isForOperators() && c.denied(spec, args).Reason == acl.Allowed {
		if c.reserved == nil && spec.Name == "info" { // applications send it too, and must not replace operators
			c.reserved = c.server.slots.operators.EnterIfFree(operatorSlots, c.displace)
			if c.reserved == nil {
				return true
			}
		}
		if c.reserved == nil {
			c.reserved = c.takeSlot(&c.server.slots.operators, operatorSlots)
		}
		if c.reserved.Keep(operatorSlots) { // until the pipeline is answered
			c.ordinary.Leave()
			return true
		}
		// Commands that wait for a leader may have all slots. The status is needed most then.
		if spec.Class == command.Session && !c.server.needsLeader(cmd, args) {
			return true
		}
	}
	c.refuseWithoutSlot()
	return false
}

// isGreeting reports whether libraries send this command by themselves when they connect.
func (cmd *servedCommand) isGreeting() bool {
	return cmd.greeting || cmd.spec.Flags&command.FlagNoAuth != 0
}

// isForOperators reports whether a command may use a reserved slot. Applications send SENTINEL.
func (cmd *servedCommand) isForOperators() bool {
	return cmd.operator || cmd.spec.Flags&command.FlagAdmin != 0 && cmd.spec.Group != "sentinel"
}

// refuseWithoutSlot ends the connection with Redis's error.
func (c *conn) refuseWithoutSlot() {
	c.server.Refused(metrics.RejectedMaxClients, c.addrs.Remote)
	c.server.mu.Lock()
	delete(c.server.conns, c.id) // it is no client, even while it waits for the other side to close
	c.server.mu.Unlock()
	c.addError(nil, resp.ErrMaxClients)
	c.enter(closing)
}

// needsSlot reports whether the connection has logged in, but is neither client nor operator.
func (c *conn) needsSlot() bool { return c.access == loggedIn && c.reserved == nil }

// noteLargeLogin records that a connection without a login has sent many bytes.
func (c *conn) noteLargeLogin() {
	if c.largeLogin == nil {
		c.largeLogin = c.takeSlot(&c.server.slots.largeLogins, maxLargeLogins)
	}
}

func (c *conn) leaveSlots() {
	c.ordinary.Leave()
	c.reserved.Leave()
	c.largeLogin.Leave()
}

// freedFiles is how many connections one call of CannotOpen closes.
const freedFiles = 8

// CannotOpen reports that the node waits for a file. If descriptors are short, it closes some connections.
func (s *Server) CannotOpen(err error, outOfFiles bool) {
	s.warnRateLimited("a file cannot be opened now: the node waits and tries again", "event", "shortage", "err", err)
	if outOfFiles {
		s.closeConnections(freedFiles, metrics.RejectedOpenFiles)
	}
}

// closeConnections closes those without a login first, then the newest ones. For memory, full sockets come second.
func (s *Server) closeConnections(n int, reason string) {
	for n > 0 && s.slots.clients.CloseOldest() {
		n--
	}
	open, socketBytes := s.sortedConnections(), map[*conn]int{}
	for _, c := range open {
		bytes := c.socket.Unread() + c.socket.Unsent()
		if bytes > smallRequestBytes && reason == metrics.RejectedMemory {
			socketBytes[c] = bytes
		}
	}
	slices.SortStableFunc(open, func(a, b *conn) int { return cmp.Compare(socketBytes[a], socketBytes[b]) })
	for _, c := range open[max(len(open)-n, 0):] {
		s.Refused(reason, c.addrs.Remote)
		c.kill()
	}
}

// Refused counts a connection that was refused or closed. reason is one of those of package metrics.
// The log names the limit, once a minute for each reason.
func (s *Server) Refused(reason string, client net.Addr) {
	s.stats.Reject(reason)
	var text string
	switch reason {
	case metrics.RejectedMaxClients:
		text = "client refused: maxclients is reached, or the memory has no room for more connections"
	case metrics.RejectedIdle:
		text = "idle connection closed: the places for connections without a login, or those for operators, are full"
	case metrics.RejectedHTTP:
		text = "HTTP client closed or refused: the limit of HTTP connections is reached"
	case metrics.RejectedOpenFiles:
		text = "client closed: the limit of open files (ulimit -n) is reached"
	case metrics.RejectedMemory:
		text = "client closed: the node has no memory for so many connections"
	default:
		return
	}
	s.warnRateLimited(text, "event", "refused", "reason", reason,
		"client", client.String(), "maxclients", s.maxClients())
}

// rateLimitedWarning is the state of a warning that anybody can cause without a login.
type rateLimitedWarning struct{ nextUnix, count atomic.Int64 }

// warnRateLimited logs a text at most once a minute, with the number of times since its last line. The text
// must be a constant.
func (s *Server) warnRateLimited(text string, args ...any) {
	stored, _ := s.warnings.LoadOrStore(text, &rateLimitedWarning{})
	w := stored.(*rateLimitedWarning)
	w.count.Add(1)
	if next, now := w.nextUnix.Load(), time.Now().Unix(); now >= next && w.nextUnix.CompareAndSwap(next, now+60) {
		s.log.Warn(text, append(args, "times", w.count.Swap(0))...)
	}
}
