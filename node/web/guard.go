package web

import (
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"

	"redoubt/fsm/acl"
	"redoubt/replica/batch"
	"redoubt/server"
)

// This file protects keys and actions from other machines and from pages of other origins.
//
// A password or token must be in a header that no browser sends by itself. So a page of another
// origin cannot send it. Without a password, the request must come from this machine. A browser on
// this machine may still show a page of an attacker. Two checks refuse its requests: the Host must be
// a known name, because an attacker can let another name resolve to 127.0.0.1, and the origin that
// the browser reports must be this port.

// authorizeKey decides whether a request may read or change keys. It returns the ID of the user.
func (s *Server) authorizeKey(r *http.Request) (user uint64, p *problem) {
	if err := http.NewCrossOriginProtection().Check(r); err != nil {
		return 0, crossOrigin(err)
	}
	return s.authorizeByPassword(r)
}

// authorizeConfirmed repeats the login of a request when the node knows the users that a read with this
// consistency would see. Rights must be checked afterwards.
func (s *Server) authorizeConfirmed(r *http.Request, reads batch.Consistency) (user uint64, p *problem) {
	if err := s.config.Server.Confirm(reads); err != nil {
		return 0, fromError(err)
	}
	return s.authorizeByPassword(r)
}

// serveLogin handles GET /v1/login. It only checks the login of the request, so it needs no right.
func (s *Server) serveLogin(w http.ResponseWriter, r *http.Request) *problem {
	_, _, p := s.authorizeQuery(r)
	if p == nil {
		w.Header().Set("Cache-Control", "no-store")
		w.WriteHeader(http.StatusNoContent)
	}
	return p
}

// authorizeAction decides whether a request may run the action with this name. A header must repeat the
// name, because a browser does not send such a header to another origin without permission. The token as the only
// login is enough. Otherwise the user must be allowed to run command, which has the same effect.
func (s *Server) authorizeAction(r *http.Request, name string, command ...string) *problem {
	token, isBearer := bearer(r)
	if beside := r.Header.Get(tokenHeader); beside != "" && beside != token {
		token, isBearer = beside, false
	}
	if p := s.authorizeOperator(r, name, token); p != nil || isBearer && s.config.Token != "" {
		return p
	}
	user, p := s.authorizeByPassword(r)
	if p == nil {
		user, p = s.authorizeConfirmed(r, batch.ReadsLinearizable)
	}
	if p == nil {
		p = fromError(s.config.Server.May(user, command...))
	}
	return p
}

// authorizeOperator has the checks of an action that do not depend on the user.
func (s *Server) authorizeOperator(r *http.Request, name, token string) *problem {
	if err := http.NewCrossOriginProtection().Check(r); err != nil {
		return crossOrigin(err)
	}
	if got := r.Header.Get(actionHeader); got != name {
		return newProblem(http.StatusForbidden, "FORBIDDEN",
			"the header %s must repeat the name of the action", actionHeader)
	}
	switch {
	case s.config.Token == "" && s.loopback.Load():
		return nil
	case s.config.Token == "":
		return actionsOff()
	case token == "":
		return unauthorized("the token of --http-token is needed")
	}
	err := s.config.Server.CheckToken(r.Context(), token, s.config.Token, remoteAddr(r))
	return s.loginResult(r, "the token is wrong", err)
}

const (
	actionHeader = "Redoubt-Action"
	// tokenHeader has the token of a request whose Authorization has the password of a user.
	tokenHeader = "Redoubt-Token"
)

// authorizeByPassword checks the password, which is the same as for RESP clients. A request without one
// has the rights of the default user, if that user needs no password.
func (s *Server) authorizeByPassword(r *http.Request) (user uint64, p *problem) {
	from := remoteAddr(r)
	name, pass, ok := credentials(r)
	if !s.config.Server.NeedsPassword() {
		switch {
		case s.config.Server.Settings().ProtectedMode && !from.IP.IsLoopback():
			return 0, newProblem(http.StatusForbidden, "DENIED",
				"protected mode: without a password, only this machine may access keys")
		case !s.knownHost(r.Host):
			return 0, misdirected(r.Host)
		case !ok || name == acl.DefaultUser:
			return 0, s.keepOpen(r)
		}
	}
	if !ok {
		return 0, unauthorized("a password is needed")
	}
	user, err := s.config.Server.Authenticate(r.Context(), name, pass, from)
	return user, s.loginResult(r, "the password is wrong", err)
}

// loginResult converts the result of a login.
func (s *Server) loginResult(r *http.Request, wrong string, err error) *problem {
	switch err {
	case nil:
		return s.keepOpen(r)
	case server.ErrLoginThrottled:
		return newProblem(http.StatusTooManyRequests, "TOOMANY", "too many wrong passwords or tokens from this address")
	}
	return unauthorized(wrong)
}

// credentials reads "Authorization: Bearer PASSWORD" for the default user, or Basic with any user. An
// empty name also means the default user.
func credentials(r *http.Request) (user, pass string, ok bool) {
	if pass, ok = bearer(r); ok {
		return acl.DefaultUser, pass, true
	}
	if user, pass, ok = r.BasicAuth(); ok && user == "" {
		user = acl.DefaultUser
	}
	return user, pass, ok
}

// bearer reads "Authorization: Bearer SECRET".
func bearer(r *http.Request) (secret string, ok bool) {
	scheme, secret, ok := strings.Cut(r.Header.Get("Authorization"), " ")
	if !ok || !strings.EqualFold(scheme, "Bearer") {
		return "", false
	}
	return secret, true
}

func unauthorized(why string) *problem {
	return newProblem(http.StatusUnauthorized, "NOAUTH", "%s", why)
}

func actionsOff() *problem {
	return newProblem(http.StatusForbidden, "FORBIDDEN",
		"actions are off: other machines can reach this port and --http-token is not set")
}

func crossOrigin(err error) *problem {
	return newProblem(http.StatusForbidden, "FORBIDDEN", "the request comes from a page of another origin: %v", err)
}

func misdirected(host string) *problem {
	return newProblem(http.StatusMisdirectedRequest, "WRONGHOST",
		"%q is not a name of this port: use an IP address or localhost", host)
}

// knownHost reports whether the host is a name of this port. Every IP address is accepted, because an
// attacker cannot redirect it with DNS.
func (s *Server) knownHost(hostPort string) bool {
	if hostPort == "" { // every browser sends a Host, but the usual health check of HAProxy does not
		return true
	}
	host, _, err := net.SplitHostPort(hostPort)
	if err != nil {
		host = strings.Trim(hostPort, "[]")
	}
	if _, err := netip.ParseAddr(host); err == nil {
		return true
	}
	return strings.EqualFold(host, "localhost") ||
		slices.ContainsFunc(s.config.Hosts, func(h string) bool { return h != "" && strings.EqualFold(h, host) })
}

func remoteAddr(r *http.Request) *net.TCPAddr {
	ap, err := netip.ParseAddrPort(r.RemoteAddr)
	if err != nil {
		return &net.TCPAddr{} // not loopback
	}
	return net.TCPAddrFromAddrPort(netip.AddrPortFrom(ap.Addr().Unmap(), ap.Port()))
}
