package server

import (
	"bytes"
	"context"
	"net"
	"net/netip"
	"sync/atomic"
	"time"

	"redoubt/fsm/acl"
	"redoubt/internal/connlimit"
	"redoubt/resp"
	"redoubt/server/stats"
)

// login says who the client is, and which slot it has.
type login struct {
	user         atomic.Uint64 // acl.User.ID; others may read it
	certified    string        // user in the client's certificate, until the connection has this user; "" = none
	confirmation confirmation

	// See conn_limit.go. A connection has either an ordinary or a reserved slot.
	ordinary, reserved, largeLogin *connlimit.Slot
	waitsSince                     time.Time // for a login, or after it for a slot
	unauthBytes                    int       // bytes of replies before AUTH
}

func auth(c *conn, args [][]byte, dst []byte) []byte {
	user, pass := []byte(acl.DefaultUser), args[1]
	switch len(args) {
	case 2:
		if c.server.settings.load().defaultUser(c.server.users.Load()).NeedsNoPassword() {
			return resp.AppendError(dst, resp.ErrAuthNotConfigured)
		}
	case 3:
		user, pass = args[1], args[2]
	default:
		return resp.AppendError(dst, resp.ErrSyntax)
	}
	if errText := c.logIn(args[0], user, pass); errText != "" {
		return resp.AppendError(dst, errText)
	}
	return resp.AppendOK(dst)
}

// logIn checks a name and a password. If they are right, the connection gets the user.
func (c *conn) logIn(command, name, pass []byte) (errText string) {
	var u *acl.User
	err := c.server.checkPassword(c.addrs.Remote, name, pass, func() bool {
		u = c.server.login(name, pass)
		if u != nil {
			u = c.confirmPassword(name, pass)
		}
		return u != nil
	}, func(wait func(context.Context)) { c.blockOn(0, untilEnded(wait)) })
	switch err {
	case nil:
		c.setUser(u.ID)
		c.authenticate()
		return ""
	case ErrLoginThrottled:
		return resp.ErrLoginThrottled
	}
	c.note("auth", string(command), string(name), c.multi != nil || c.phase == inExec)
	return resp.ErrWrongPass
}

// checkPassword is judge for the password of a user.
func (s *Server) checkPassword(from net.Addr, name, pass []byte, confirm func() bool, await waiter) error {
	given := secret{user: string(name), text: string(pass)}
	return s.throttleLogin(from, given, s.userWith(name, pass) != nil, confirm, await)
}

// expectsLogin reports whether a queued login will succeed. The client learns the result, so this counts
// as a guess.
func (c *conn) expectsLogin(name, pass []byte) bool {
	g := c.server.throttle
	a := g.attempt(c.addrs.Remote, secret{user: string(name), text: string(pass)}, c.server.userWith(name, pass) != nil)
	return g.tryNow(a) && a.right
}

func (c *conn) authenticate() {
	if c.isLoggedIn() {
		return
	}
	c.access, c.waitsSince = loggedIn, time.Now()
	c.largeLogin.Leave()
	c.largeLogin = nil
	if c.reserved == nil {
		c.becomeClient()
	}
	c.followLimits()
}

// logOut gives the connection the default user, for RESET. If that needs a password, the client must
// log in again.
func (c *conn) logOut() {
	c.user.Store(0)
	if !c.isLoggedIn() {
		return
	}
	if !c.server.NeedsPassword() {
		c.noteOpenLogin()
		return
	}
	c.noteLogin(true, nil) // nothing to confirm
	c.access = anonymous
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

// greeting has the arguments of HELLO [version [AUTH user password] [SETNAME name]].
type greeting struct {
	proto            int
	user, pass, name []byte // nil = not given
}

// parseHello reads the arguments of HELLO. proto is the current version of the protocol.
func parseHello(args [][]byte, proto int) (h greeting, errText string) {
	h.proto = proto
	if len(args) > 1 {
		n, ok := resp.ParseInt(args[1])
		switch {
		case !ok:
			return h, resp.ErrProtoNotInteger
		case n != 2 && n != 3:
			return h, resp.ErrNoProto
		}
		h.proto = int(n)
	}
	for i := 2; i < len(args); {
		more := len(args) - 1 - i
		switch {
		case isWord(args[i], "auth") && more >= 2:
			h.user, h.pass = args[i+1], args[i+2]
			i += 3
		case isWord(args[i], "setname") && more >= 1:
			h.name = args[i+1]
			if !validName(h.name) {
				return h, resp.ErrClientName
			}
			i += 2
		default:
			return h, resp.HelloSyntax(args[i])
		}
	}
	return h, ""
}

func hello(c *conn, args [][]byte, dst []byte) []byte {
	h, errText := parseHello(args, c.proto)
	if errText == "" && h.user != nil {
		errText = c.logIn(args[0], h.user, h.pass)
	}
	switch {
	case errText != "":
		return resp.AppendError(dst, errText)
	case !c.isLoggedIn():
		return resp.AppendError(dst, resp.ErrHelloNoAuth)
	}
	if h.name != nil {
		c.name = bytes.Clone(h.name)
	}
	c.proto = h.proto
	return c.appendHello(dst)
}

func (c *conn) appendHello(dst []byte) []byte {
	role := "replica"
	if stats.SaysMaster(c.server.node.Recent(), c.forCluster) {
		role = "master"
	}
	return c.appendReport(dst, resp.Map{
		"server", "redis", "version", string(c.server.settings.load().RedisVersion), "proto", c.proto, "id", c.id,
		"mode", stats.Mode(c.forCluster), "role", role, "modules", modules(),
	})
}
