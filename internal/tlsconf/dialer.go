package tlsconf

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"syscall"
	"time"
)

// Dialer opens TLS connections. A nil Dialer opens plain ones.
type Dialer struct {
	config     func(host string, insecure bool) *tls.Config
	allowPlain bool
	// Insecure accepts any certificate. The other side may then be anybody.
	Insecure bool
	// ServerName replaces the dialled host as the name of the other side, unless it is empty.
	ServerName string
}

// Dialer returns a dialer that shows the own certificate if a server asks for it. With allowPlain it
// uses plain text for servers without TLS.
func (c *Certificates) Dialer(p Protocols, allowPlain bool) *Dialer {
	config := func(host string, insecure bool) *tls.Config { return c.client(p, host, insecure) }
	return &Dialer{config: config, allowPlain: allowPlain}
}

// NewDialer returns a dialer that uses a copy of given, which may be nil. The default of its ServerName is the
// dialled host.
func NewDialer(given *tls.Config) *Dialer {
	given = cmp.Or(given.Clone(), &tls.Config{})
	config := func(host string, insecure bool) *tls.Config {
		own := given.Clone()
		own.ServerName, own.InsecureSkipVerify = cmp.Or(own.ServerName, host), insecure
		return own
	}
	return &Dialer{config: config, Insecure: given.InsecureSkipVerify}
}

// For returns a dialer that expects the certificate of addr, wherever it connects. s may be nil.
func (s *Dialer) For(addr string) *Dialer {
	if s == nil || s.ServerName != "" {
		return s
	}
	named := *s
	named.ServerName, _, _ = net.SplitHostPort(addr)
	return &named
}

// Dial connects and makes the handshake within handshakeTimeout; 0 = no limit. addr is HOST:PORT, or the
// absolute path of a Unix socket.
func (s *Dialer) Dial(
	ctx context.Context, d net.Dialer, addr string, handshakeTimeout time.Duration,
) (net.Conn, error) {
	network := "tcp"
	if strings.HasPrefix(addr, "/") {
		network = "unix"
	}
	socket, err := d.DialContext(ctx, network, addr)
	if err != nil || s == nil {
		return socket, err
	}
	host, _, _ := net.SplitHostPort(addr) // addr is valid, because it was dialled
	conn := tls.Client(socket, s.config(cmp.Or(s.ServerName, host), s.Insecure))
	if handshakeTimeout > 0 {
		_ = socket.SetDeadline(time.Now().Add(handshakeTimeout))
	}
	if err = conn.HandshakeContext(ctx); err == nil {
		return conn, socket.SetDeadline(time.Time{})
	}
	_ = socket.Close()
	if isPlain(err) {
		if s.allowPlain {
			return d.DialContext(ctx, "tcp", addr)
		}
		return nil, fmt.Errorf("%s does not speak TLS: %w", addr, err)
	}
	return nil, fmt.Errorf("TLS with %s: %w", addr, err)
}

// Verifies reports whether each connection leads to a server with a certificate of the authority.
func (s *Dialer) Verifies() bool { return s != nil && !s.allowPlain && !s.Insecure }

// isPlain reports whether a handshake failed because the server uses plain text: it answers in
// plain text or disconnects.
func isPlain(err error) bool {
	return errors.As(err, new(tls.RecordHeaderError)) ||
		errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) ||
		errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE)
}
