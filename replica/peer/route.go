package peer

import (
	"context"
	"net"
	"net/netip"
	"slices"
)

// route is one way to dial a peer.
type route struct {
	addr string // an address of the peer, which its certificate must name
	via  string // where the socket connects
}

func direct(addr string) route { return route{addr, addr} }

// routeBack returns the way to a caller that has announced addr and comes from remote. If it has announced a name, DNS
// may still answer with the IP address of its previous process, for as long as it caches that.
func routeBack(addr string, remote net.Addr) route {
	host, port, err := net.SplitHostPort(addr)
	source, isTCP := remote.(*net.TCPAddr)
	if _, notAnIP := netip.ParseAddr(host); err != nil || !isTCP || notAnIP == nil {
		return direct(addr)
	}
	return route{addr, net.JoinHostPort(source.AddrPort().Addr().Unmap().String(), port)}
}

// routes returns the ways to the peer in the order in which to try them. A wrong one does no harm, because the
// handshake proves who answers.
func (p *peer) routes() []route {
	p.t.mu.Lock()
	other := p.t.elsewhere[p.id]
	p.t.mu.Unlock()
	var routes []route
	for _, r := range []route{direct(p.addr), direct(other.addr), other, {p.addr, p.t.config.Service}} {
		if len(routes) == 0 || r.via != "" && !slices.Contains(routes, r) {
			routes = append(routes, r)
		}
	}
	return routes
}

// dial connects to the peer on the first route that works. The returned error is from the first route, except for a
// final refusal.
func (p *peer) dial(ctx context.Context, l lane) (_ *link, _ challenge, firstErr error) {
	for _, r := range p.routes() {
		k, answer, err := p.dialAt(ctx, r, l)
		if err == nil || refusalIn(err).final() {
			return k, answer, err
		}
		if firstErr == nil {
			firstErr = err
		}
	}
	return nil, challenge{}, firstErr
}
