package server

import (
	"context"
	"net"
	"net/netip"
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
	if errText := c.login(args[0], user, pass); errText != "" {
		return resp.AppendError(dst, errText)
	}
	return resp.AppendOK(dst)
}

// login checks a name and a password. If they are right, the connection gets the user.
func (c *conn) login(command, name, pass []byte) (errText string) {
	var u *acl.User
	err := c.server.judgePassword(c.nc.RemoteAddr(), name, pass, func() bool {
		if u = c.server.login(name, pass); u != nil {
			u = c.confirmPassword(name, pass)
		}
		return u != nil
	}, func(wait func(context.Context)) { c.waitFor(0, wait) })
	switch err {
	case nil:
		c.setUser(u.ID)
		c.authenticate()
		return ""
	case ErrTooManyGuesses:
		return resp.ErrTooManyGuesses
	}
	c.note("auth", string(command), string(name), c.multi != nil || c.inExec)
	return resp.ErrWrongPass
}

// judgePassword is judge for the password of a user.
func (s *Server) judgePassword(from net.Addr, name, pass []byte, confirm func() bool, await waiter) error {
	return s.judge(from, secret{user: string(name), text: string(pass)}, s.userWith(name, pass) != nil, confirm, await)
}

// expectsLogin reports whether a queued login will succeed. The client learns the result, so this counts
// as a guess.
func (c *conn) expectsLogin(name, pass []byte) bool {
	g := c.server.guesses
	a := g.attempt(c.nc.RemoteAddr(), secret{user: string(name), text: string(pass)}, c.server.userWith(name, pass) != nil)
	return g.tryNow(a) && a.right
}

func (c *conn) authenticate() {
	if c.authenticated {
		return
	}
	c.authenticated, c.waitsSince = true, time.Now()
	c.largeLogin.Leave()
	c.largeLogin = nil
	if c.reserved == nil {
		c.becomeClient()
	}
	c.followLimits()
}

// deauthenticate makes a connection unauthenticated again, for RESET.
func (c *conn) deauthenticate() {
	c.authenticated, c.isClient = false, false
	c.ordinary.Idle()
	c.waitsSince, c.unauthBytes = time.Now(), -len(c.out) // these replies are from before
	c.guard.SetLimits(resp.UnauthenticatedLimits())
	c.framed = nil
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
