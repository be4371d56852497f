package server

import (
	"errors"
	"io"
	"net"
	"os"

	"redoubt/fsm/acl"
	"redoubt/metrics"
	"redoubt/replica/machine"
	"redoubt/resp"
	"redoubt/server/config"
	"redoubt/server/netpoll"
)

// Until its handshake has ended, a TLS connection has the limits of a connection that has not
// authenticated. The client's certificate can name its user.

// secured returns the carrier of a connection that needs a handshake, or nil.
func (c *conn) secured() *netpoll.Socket {
	if socket, ok := c.carrier.(*netpoll.Socket); ok && socket.NeedsHandshake() {
		return socket
	}
	return nil
}

// handshake does the TLS handshake, if necessary. It returns false if the connection must end.
func (c *conn) handshake() bool {
	socket := c.secured()
	if socket == nil {
		return true
	}
	name, err := socket.Handshake(c.waitsSince.Add(c.server.settings.load().AuthTimeout), func(bytes int) {
		if bytes > smallHandshakeBytes {
			c.noteLargeLogin()
		}
	})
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
	c.server.warnRarely("TLS handshake failed", "event", "tls", "client", c.addr(), "err", err)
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
		c.holdPlace()
		defer c.releasePlace()
	}
	confirmed := c.server.confirmsNow()
	if !confirmed && c.server.users.Load().Named(name) == nil {
		confirmed = c.server.Confirm(machine.ReadsLinearizable) == nil
	}
	if u := c.server.users.Load().Named(name); u != nil && u.IsOn() {
		c.noteLogin(confirmed, func(users *acl.Users) bool { return users.ByID(u.ID) != nil && users.ByID(u.ID).IsOn() })
		c.user.Store(u.ID)
		c.authenticate()
	}
}

// authError is the answer to a command that needs a user.
func (c *conn) authError() string {
	if c.certified != "" { // its user is not known yet
		return resp.ErrLoading
	}
	return resp.ErrNoAuth
}
