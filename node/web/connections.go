package web

import (
	"context"
	"net"
	"net/http"

	"redoubt/internal/connlimit"
	"redoubt/internal/tlsconf"
	"redoubt/metrics"
)

// A connection is safe only while it serves a request that the guard has admitted. Otherwise a new
// connection may take its place (package connlimit). So probes always get in.

const (
	// MaxConns limits the connections of a port.
	MaxConns = 512
	// maxAuthorized limits the admitted requests that run at the same time. The other places are for
	// probes.
	maxAuthorized = MaxConns - 32
)

// connection is the state of one connection. Its requests have it in their context.
type connection struct {
	slot *connlimit.Slot
	from net.Addr
	end  context.CancelFunc
}

type connectionKey struct{}

// open gives a new connection a place.
func (s *Server) open(ctx context.Context, nc net.Conn) context.Context {
	c := &connection{from: nc.RemoteAddr()}
	ctx, c.end = context.WithCancel(ctx)
	c.slot = s.slots.Enter(MaxConns, func() {
		s.config.Server.Refused(metrics.RejectedHTTP, c.from)
		c.end()
		_ = tlsconf.Socket(nc).Close()
	})
	s.conns.Store(nc, c)
	return context.WithValue(ctx, connectionKey{}, c)
}

func (s *Server) connState(nc net.Conn, state http.ConnState) {
	stored, _ := s.conns.Load(nc)
	switch c := stored.(*connection); state {
	case http.StateActive, http.StateIdle:
		c.slot.Idle()
	case http.StateClosed, http.StateHijacked:
		s.conns.Delete(nc)
		c.slot.Leave()
		c.end()
	}
}

// closeUnsafe closes the connections that serve no admitted request. An unfinished header can take ten times its
// length.
func (s *Server) closeUnsafe() {
	open := 0
	for range s.conns.Range {
		open++
	}
	for open > MaxConns-maxAuthorized && s.slots.CloseOldest() { // the newest ones may be probes
		open--
	}
}

// keepOpen protects the connection until the request is answered.
func (s *Server) keepOpen(r *http.Request) *problem {
	c, ok := r.Context().Value(connectionKey{}).(*connection)
	if !ok || c.slot.Keep(maxAuthorized) {
		return nil
	}
	s.config.Server.Refused(metrics.RejectedHTTP, c.from)
	return unavailable("TOOMANY", "this port serves at most %d requests at the same time", maxAuthorized)
}
