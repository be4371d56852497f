package server

import (
	"cmp"
	"math"
	"net"
	"strings"
	"sync/atomic"
	"time"

	"redoubt/fsm"
	"redoubt/fsm/acl"
	"redoubt/internal/connlimit"
	"redoubt/metrics"
	"redoubt/resp"
	"redoubt/server/netpoll"
)

// A new connection gets an idle place, which a newer one may take away (package connlimit). After its
// login it keeps the place, if there are fewer than maxclients such clients. Otherwise it may still
// send the commands of operators, which have reserved places. Any other command gets Redis's error.
//
// The command decides, and not the user or the address: most applications use the default user,
// and a proxy makes all of them come from loopback.

const (
	// operatorPlaces is the number of reserved places.
	operatorPlaces = 32
	// SpareFiles is how many more connections than maxclients must be possible: for operators, and
	// for clients that have not logged in yet.
	SpareFiles = operatorPlaces + 32

	// A login needs few bytes. Only maxLargeLogins connections without a login may have a buffer above
	// smallLoginBytes, or a TLS handshake above smallHandshakeBytes. This limits their memory.
	smallLoginBytes     = 4 << 10
	smallHandshakeBytes = 16 << 10
	maxLargeLogins      = 256
)

// places has the places of all connections.
type places struct {
	clients, operators, largeLogins connlimit.Pool
}

// maxPlaces limits the connections other than those of operators.
func (v *values) maxPlaces() int {
	return min(v.MaxClients+v.MaxUnauthenticated, cmp.Or(v.MaxConnections, math.MaxInt)-operatorPlaces)
}

// admit adds a connection to the list. It returns nil if the connection was refused.
func (s *Server) admit(carries netpoll.Carrier) *conn {
	v := s.settings.load()
	if v.ProtectedMode && !s.needsPassword(v) && !isLoopback(carries.Ends().Remote) {
		s.refuse(carries, metrics.RejectedAuth, resp.ErrProtectedMode)
		return nil
	}
	c := newConn(s, carries)
	c.ordinary = s.places.clients.Enter(v.maxPlaces(), c.displace)
	if c.ordinary == nil {
		s.refuse(carries, metrics.RejectedMaxClients, resp.ErrMaxClients)
		return nil
	}
	if c.isLoggedIn() {
		c.becomeClient()
	}
	if !s.register(c) {
		c.ordinary.Leave()
		carries.Close()
		return nil
	}
	s.stats.Connections.Add(1)
	return c
}

// refuse replies with an error and closes the connection. The socket's send buffer is empty, so the
// write does not block. With TLS the client gets no error, because there was no handshake yet.
func (s *Server) refuse(carries netpoll.Carrier, reason, text string) {
	s.Refused(reason, carries.Ends().Remote)
	_ = carries.SetWriteDeadline(time.Now().Add(time.Second))
	_, _ = carries.Write(resp.AppendError(nil, text))
	carries.Close()
}

// displace closes a connection whose place a newer one needs.
func (c *conn) displace() {
	c.server.Refused(metrics.RejectedIdle, c.ends.Remote)
	c.kill()
}

// becomeClient gives an authenticated connection one of the places of maxclients, if one is free.
func (c *conn) becomeClient() bool {
	v := c.server.settings.load()
	if c.reserved != nil && c.server.places.clients.Kept() < v.MaxClients {
		c.ordinary = c.server.places.clients.Enter(v.maxPlaces(), c.displace)
	}
	if c.ordinary.Keep(v.MaxClients) {
		c.access = admitted
		c.reserved.Leave()
		c.reserved = nil
	} else if c.reserved != nil {
		c.ordinary.Leave()
	}
	return c.access == admitted
}

// holdPlace protects a login that the known users accept, while it waits for the leader.
func (c *conn) holdPlace() {
	if c.ordinary.Keep(c.server.settings.load().MaxClients) {
		c.largeLogin.Leave()
		c.largeLogin = nil
	}
}

// releasePlace ends holdPlace, unless the connection is a client now.
func (c *conn) releasePlace() {
	if c.access != admitted {
		c.ordinary.Idle()
	}
}

// findPlace reports whether an authenticated connection that is no client may run a command. If
// not, the connection gets the error and ends.
func (c *conn) findPlace(spec *fsm.Spec, args [][]byte) bool {
	if c.becomeClient() || isGreeting(spec) {
		return true
	}
	if isForOperators(spec) && c.denied(spec, args).Reason == acl.Allowed {
		if c.reserved == nil && spec.Name == "info" { // applications send it too, and must not replace operators
			c.reserved = c.server.places.operators.EnterIfFree(operatorPlaces, c.displace)
			if c.reserved == nil {
				return true
			}
		}
		if c.reserved == nil {
			c.reserved = c.server.places.operators.Enter(operatorPlaces, c.displace)
		}
		if c.reserved.Keep(operatorPlaces) { // until the pipeline is answered
			c.ordinary.Leave()
			return true
		}
		// Commands that wait for a leader may have all places. The status is needed most then.
		if spec.Class == fsm.Session && !c.server.needsLeader(c.server.commands.of(spec), args) {
			return true
		}
	}
	c.noPlace()
	return false
}

// isGreeting reports whether libraries send this command by themselves when they connect.
func isGreeting(spec *fsm.Spec) bool {
	return spec.Flags&fsm.FlagNoAuth != 0 || spec.Name == "select" || spec.Name == "client|setname" || spec.Name == "client|setinfo" ||
		spec.Name == "client|maint_notifications"
}

// isForOperators reports whether a command may use a reserved place. redis-cli sends COMMAND
// DOCS before it shows its prompt. Applications send SENTINEL.
func isForOperators(spec *fsm.Spec) bool {
	return spec.Name == "info" || spec.Name == "command|docs" || spec.Flags&fsm.FlagAdmin != 0 && !strings.HasPrefix(spec.Name, "sentinel")
}

// noPlace ends the connection with Redis's error.
func (c *conn) noPlace() {
	c.server.Refused(metrics.RejectedMaxClients, c.ends.Remote)
	c.server.mu.Lock()
	delete(c.server.conns, c.id) // it is no client, even while it waits for the other side to close
	c.server.mu.Unlock()
	c.placeError(nil, resp.ErrMaxClients)
	c.enter(closing)
}

// needsPlace reports whether the connection has logged in, but is neither client nor operator.
func (c *conn) needsPlace() bool { return c.access == loggedIn && c.reserved == nil }

// noteLargeLogin records that a connection without a login has sent many bytes.
func (c *conn) noteLargeLogin() {
	if c.largeLogin == nil {
		c.largeLogin = c.server.places.largeLogins.Enter(maxLargeLogins, c.displace)
	}
}

func (c *conn) leavePlaces() {
	c.ordinary.Leave()
	c.reserved.Leave()
	c.largeLogin.Leave()
}

// freedFiles is how many connections one call of CannotOpen closes.
const freedFiles = 8

// CannotOpen reports that the node waits for a file. If descriptors are short, it closes some
// connections: those without a login first, then the newest ones.
func (s *Server) CannotOpen(err error, outOfFiles bool) {
	s.warnRarely("a file cannot be opened now: the node waits and tries again", "event", "shortage", "err", err)
	if !outOfFiles {
		return
	}
	n := freedFiles
	for n > 0 && s.places.clients.CloseOldest() {
		n--
	}
	open := s.connections()
	for _, c := range open[max(len(open)-n, 0):] {
		s.Refused(metrics.RejectedOpenFiles, c.ends.Remote)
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
		text = "client refused: maxclients is reached"
	case metrics.RejectedIdle:
		text = "idle connection closed: the places for connections without a login, or those for operators, are full"
	case metrics.RejectedHTTP:
		text = "HTTP client closed or refused: the limit of HTTP connections is reached"
	case metrics.RejectedOpenFiles:
		text = "client closed: the limit of open files (ulimit -n) is reached"
	default:
		return
	}
	s.warnRarely(text, "event", "refused", "reason", reason, "client", client.String(), "maxclients", s.settings.load().MaxClients)
}

// rareWarning is the state of a warning that anybody can cause without a login.
type rareWarning struct{ nextUnix, count atomic.Int64 }

// warnRarely logs a text at most once a minute, with the number of times since its last line. The text
// must be a constant.
func (s *Server) warnRarely(text string, args ...any) {
	stored, _ := s.warnings.LoadOrStore(text, &rareWarning{})
	w := stored.(*rareWarning)
	w.count.Add(1)
	if next, now := w.nextUnix.Load(), time.Now().Unix(); now >= next && w.nextUnix.CompareAndSwap(next, now+60) {
		s.log.Warn(text, append(args, "times", w.count.Swap(0))...)
	}
}
