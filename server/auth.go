package server

import (
	"net"
	"net/netip"
	"sync"
	"time"

	"redoubt/acl"
	"redoubt/resp"
)

func auth(c *conn, args [][]byte, dst []byte) []byte {
	user, pass := []byte(acl.DefaultUser), args[1]
	switch len(args) {
	case 2:
		if c.server.settings.load().RequirePass == "" && c.server.users.Load().Default().NeedsNoPassword() {
			return resp.AppendError(dst, resp.ErrAuthNotConfigured)
		}
	case 3:
		user, pass = args[1], args[2]
	default:
		return resp.AppendError(dst, resp.ErrSyntax)
	}
	if !c.login(args[0], user, pass) {
		return resp.AppendError(dst, resp.ErrWrongPass)
	}
	return resp.AppendOK(dst)
}

// login checks a name and a password. If they are right, the connection gets the user.
func (c *conn) login(command, name, pass []byte) bool {
	u := c.server.login(name, pass)
	if u != nil {
		u = c.confirmPassword(name, pass)
	}
	if u == nil {
		c.server.log.Warn("authentication failed", "event", "auth", "client", c.nc.RemoteAddr().String())
		c.note("auth", string(command), string(name), c.multi != nil || c.inExec)
		c.waitAfterFailure()
		return false
	}
	c.user.Store(u.ID)
	c.authenticate()
	return true
}

func (c *conn) authenticate() {
	if c.authenticated {
		return
	}
	c.authenticated = true
	c.server.unauth.leave(c.nc.RemoteAddr())
	c.followLimits()
}

// deauthenticate makes a connection unauthenticated again, for RESET.
func (c *conn) deauthenticate() {
	c.authenticated = false
	c.server.unauth.join(c.nc.RemoteAddr())
	c.unauthSince, c.unauthBytes = time.Now(), 0
	c.guard.SetLimits(resp.UnauthenticatedLimits())
	c.framed = nil
}

// waitAfterFailure delays the reply to a wrong password if this address has sent many.
func (c *conn) waitAfterFailure() {
	wait := c.server.unauth.failed(c.nc.RemoteAddr(), time.Now())
	if wait <= 0 {
		return
	}
	timer := time.NewTimer(wait)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-c.dead:
	case <-c.server.closing:
	}
}

const (
	// An address gets an immediate reply to failureBurst wrong passwords. After that it gets one
	// reply per failureInterval.
	failureBurst    = 16
	failureInterval = time.Second
	// maxFailureWait is longer than a connection may take to authenticate.
	maxFailureWait = 30 * time.Second
	// maxAddrs limits the number of addresses whose wrong passwords are remembered.
	maxAddrs = 1 << 14
)

// unauthenticated counts, by address, the connections that have not authenticated and the wrong
// passwords.
type unauthenticated struct {
	mu     sync.Mutex
	count  int
	byAddr map[netip.Addr]*addrState
}

type addrState struct {
	count int
	// theoretical is the time of the next wrong password if they arrived evenly, one per
	// failureInterval.
	theoretical time.Time
}

func newUnauthenticated() *unauthenticated {
	return &unauthenticated{byAddr: map[netip.Addr]*addrState{}}
}

// enter accepts a new connection, unless too many connections have not authenticated.
func (s *unauthenticated) enter(from net.Addr, limit int) bool {
	ip := addrOf(from)
	s.mu.Lock()
	defer s.mu.Unlock()
	st := s.get(ip)
	if s.count >= limit || st.count >= max(limit/4, 1) && !ip.IsLoopback() {
		s.drop(ip, st)
		return false
	}
	s.count++
	st.count++
	return true
}

// join counts a connection that was accepted earlier, and is now unauthenticated again.
func (s *unauthenticated) join(from net.Addr) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.count++
	s.get(addrOf(from)).count++
}

func (s *unauthenticated) leave(from net.Addr) {
	ip := addrOf(from)
	s.mu.Lock()
	defer s.mu.Unlock()
	st := s.get(ip)
	s.count--
	st.count--
	s.drop(ip, st)
}

// failed records a wrong password. It returns how long the reply must wait.
func (s *unauthenticated) failed(from net.Addr, now time.Time) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	st := s.get(addrOf(from))
	if st.theoretical.Before(now) {
		st.theoretical = now
	}
	st.theoretical = st.theoretical.Add(failureInterval)
	return min(st.theoretical.Sub(now)-failureBurst*failureInterval, maxFailureWait)
}

func (s *unauthenticated) get(ip netip.Addr) *addrState {
	st := s.byAddr[ip]
	if st == nil {
		if len(s.byAddr) >= maxAddrs {
			s.forget(time.Now())
		}
		st = &addrState{}
		s.byAddr[ip] = st
	}
	return st
}

// drop forgets an address without connections and recent wrong passwords.
func (s *unauthenticated) drop(ip netip.Addr, st *addrState) {
	if st.count == 0 && st.theoretical.IsZero() {
		delete(s.byAddr, ip)
	}
}

// forget makes room: it removes old wrong passwords, or all of them if none is old.
func (s *unauthenticated) forget(now time.Time) {
	for ip, st := range s.byAddr {
		if st.count == 0 && st.theoretical.Before(now) {
			delete(s.byAddr, ip)
		}
	}
	if len(s.byAddr) < maxAddrs {
		return
	}
	for ip, st := range s.byAddr {
		if st.count == 0 {
			delete(s.byAddr, ip)
		}
	}
}

// addrOf returns the IP address, or the zero address if the connection is not TCP.
func addrOf(a net.Addr) netip.Addr {
	ap, err := netip.ParseAddrPort(a.String())
	if err != nil {
		return netip.Addr{}
	}
	return ap.Addr().Unmap()
}

func isLoopback(a net.Addr) bool {
	return a.Network() == "unix" || addrOf(a).IsLoopback()
}
