package server

import (
	"bufio"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"redoubt/internal/tlsconf"
	"redoubt/server/config"
)

// tlsPort is a TLS port of a running instance, with an authority for certificates.
type tlsPort struct {
	*instance
	addr      string
	authority *tlsconf.Authority
}

func listenTLS(t *testing.T, in *instance, clients string) *tlsPort {
	t.Helper()
	authority, err := tlsconf.NewAuthority(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	p := &tlsPort{in, "", authority}
	l := p.certificates(t, "server").Listen(listen(t), tlsconf.Protocols{}, clients, false)
	l.Refusal = "-ERR speak TLS\r\n"
	p.addr = l.Addr().String()
	done := make(chan error, 1)
	go func() { done <- in.Serve(l) }()
	t.Cleanup(func() {
		l.Close()
		<-done
	})
	return p
}

func (p *tlsPort) certificates(t *testing.T, name string) *tlsconf.Certificates {
	t.Helper()
	files, err := p.authority.Issue(name, time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	c, err := tlsconf.Load(files)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// dial connects with a certificate for this name.
func (p *tlsPort) dial(t *testing.T, name string) *wire {
	t.Helper()
	nc, err := p.certificates(t, name).Dialer(tlsconf.Protocols{}, false).Dial(t.Context(), net.Dialer{}, p.addr, testTimeout)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { nc.Close() })
	_ = nc.SetDeadline(time.Now().Add(testTimeout))
	return &wire{nc, bufio.NewReaderSize(nc, 1<<16)}
}

func TestCommandsOverTLS(t *testing.T) {
	p := listenTLS(t, start(t, nil), tlsconf.Yes)
	w, other := p.dial(t, "a"), p.dial(t, "b")
	w.want(t, "SET k v", "+OK\r\n")
	long := strings.Repeat("x", 1<<20)
	w.send(t, "*3\r\n$3\r\nSET\r\n$4\r\nlong\r\n$1048576\r\n"+long+"\r\n")
	if got := w.reply(t); got != "+OK\r\n" {
		t.Fatal(got)
	}
	if got := other.do(t, "GET long"); got != "$1048576\r\n"+long+"\r\n" {
		t.Fatalf("the reply for a long value has %d bytes", len(got))
	}
	other.do(t, "SUBSCRIBE news")
	w.want(t, "PUBLISH news hello", ":1\r\n")
	if got := other.reply(t); got != "*3\r\n$7\r\nmessage\r\n$4\r\nnews\r\n$5\r\nhello\r\n" {
		t.Fatalf("message: %q", got)
	}
	if got := w.do(t, "CLIENT LIST TYPE pubsub"); !strings.Contains(got, "addr="+other.LocalAddr().String()) {
		t.Errorf("CLIENT LIST does not have the subscriber: %s", got)
	}
	w.want(t, "CLIENT KILL ADDR "+other.LocalAddr().String(), ":1\r\n")
	other.closed(t)
	w.want(t, "QUIT", "+OK\r\n")
	if got := w.rest(t); got != "" { // rest also checks that TLS ends correctly
		t.Errorf("got %q after QUIT", got)
	}
}

func TestConnectionsWithoutAHandshakeAreUnauthenticated(t *testing.T) {
	in := start(t, func(v *config.Settings) { v.MaxClients, v.MaxUnauthenticated, v.AuthTimeout = 1, 2, 2*testTimeout })
	p := listenTLS(t, in, tlsconf.No)
	silent := []*wire{dial(t, "tcp", p.addr), dial(t, "tcp", p.addr), dial(t, "tcp", p.addr)}
	silent[0].send(t, "\x16\x03\x01\x02\x00\x01")
	p.dial(t, "known").want(t, "PING", "+PONG\r\n") // the handshake is enough without a password
	silent[0].closed(t)
	p.dial(t, "late").want(t, "PING", tooMany)
}

func TestSlowHandshakesAreClosed(t *testing.T) {
	p := listenTLS(t, start(t, func(v *config.Settings) { v.AuthTimeout = 50 * time.Millisecond }), tlsconf.No)
	for _, beginning := range []string{"", "\x16", "\x16\x03\x01\x02\x00\x01"} {
		w := dial(t, "tcp", p.addr)
		w.send(t, beginning)
		w.closed(t)
	}
}

func TestPlainTextOnATLSPort(t *testing.T) {
	p := listenTLS(t, start(t, nil), tlsconf.No)
	w := dial(t, "tcp", p.addr)
	w.send(t, "PING\r\n")
	if got := w.closed(t); got != "-ERR speak TLS\r\n" {
		t.Errorf("the client got %q", got)
	}
	p.shutDown(t)
	if !strings.Contains(p.log.String(), "plain text on a TLS port") {
		t.Errorf("the log has no warning: %s", p.log)
	}
}

func (in *instance) shutDown(t *testing.T) {
	t.Helper()
	if err := in.Shutdown(t.Context()); err != nil {
		t.Fatal(err)
	}
}

func TestCertificatesNameUsers(t *testing.T) {
	in := start(t, func(v *config.Settings) { v.RequirePass, v.TLSClientUser = "secret", config.UsersByName })
	p := listenTLS(t, in, tlsconf.Optional)
	admin := p.dial(t, "nobody")
	admin.want(t, "PING", "-NOAUTH Authentication required.\r\n") // there is no such user
	admin.want(t, "AUTH secret", "+OK\r\n")
	admin.want(t, "ACL SETUSER alice on ~a:* +@all", "+OK\r\n")
	admin.want(t, "ACL SETUSER bob off ~* +@all", "+OK\r\n")
	alice := p.dial(t, "alice")
	alice.want(t, "ACL WHOAMI", "$5\r\nalice\r\n")
	alice.want(t, "SET a:1 x", "+OK\r\n")
	if got := alice.do(t, "SET b:1 x"); !strings.HasPrefix(got, "-NOPERM") {
		t.Errorf("alice has set a key without the right to it: %q", got)
	}
	p.dial(t, "bob").want(t, "PING", "-NOAUTH Authentication required.\r\n") // this user is off
	admin.want(t, "ACL DELUSER alice", ":1\r\n")
	if _, err := io.ReadAll(alice); err != nil {
		t.Logf("the connection of a deleted user ended with %v", err)
	}
}
