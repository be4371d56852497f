package tlsconf

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"redoubt/internal/await"
)

func newAuthority(t *testing.T) *Authority {
	t.Helper()
	a, err := NewAuthority(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	return a
}

func issue(t *testing.T, a *Authority, name string, lifetime time.Duration) Files {
	t.Helper()
	files, err := a.Issue(name, lifetime, "127.0.0.1")
	if err != nil {
		t.Fatal(err)
	}
	return files
}

func load(t *testing.T, files Files) *Certificates {
	t.Helper()
	c, err := Load(files)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// echo serves connections until the test ends. It replies with the client's name, and then with
// what the client sends.
func echo(t *testing.T, c *Certificates, clients string, allowPlain bool) (addr string) {
	t.Helper()
	socket, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	l := c.Listen(socket, Protocols{}, clients, allowPlain)
	l.Refusal = "speak TLS"
	t.Cleanup(func() { l.Close() })
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			go func() {
				defer conn.Close()
				_ = conn.SetDeadline(time.Now().Add(10 * time.Second))
				if conn.(*Conn).Handshake() == nil {
					_, _ = io.WriteString(conn, "hello "+conn.(*Conn).CommonName()+";")
					_, _ = io.Copy(conn, conn)
				}
			}()
		}
	}()
	return l.Addr().String()
}

// exchange connects, sends a word and returns the reply.
func exchange(d *Dialer, addr string) (string, error) {
	conn, err := d.Dial(context.Background(), net.Dialer{}, addr, 10*time.Second)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(10 * time.Second))
	if _, err := io.WriteString(conn, "ping"); err != nil {
		return "", err
	}
	if half, ok := conn.(interface{ CloseWrite() error }); ok {
		_ = half.CloseWrite()
	}
	heard, err := io.ReadAll(conn)
	return string(heard), err
}

func TestClientsAndServersAreVerified(t *testing.T) {
	ours, theirs := newAuthority(t), newAuthority(t)
	server := load(t, issue(t, ours, "server", time.Hour))
	alice := load(t, issue(t, ours, "alice", time.Hour))
	nobody := load(t, Files{CA: filepath.Join(ours.dir, AuthorityFile)})
	foreign := issue(t, theirs, "mallory", time.Hour)
	foreign.CA = filepath.Join(ours.dir, AuthorityFile)
	mallory, system := load(t, foreign), load(t, Files{})
	for _, test := range []struct {
		name       string
		clients    string
		allowPlain bool
		dialer     *Dialer
		want       string // reply, or part of the error
	}{
		{"a client with a certificate", Yes, false, alice.Dialer(Protocols{}, false), "hello alice;ping"},
		{"a client without a certificate", Yes, false, nobody.Dialer(Protocols{}, false), "certificate"},
		{"a client without one, which is optional", Optional, false, nobody.Dialer(Protocols{}, false), "hello ;ping"},
		{"a certificate of another authority", Yes, false, mallory.Dialer(Protocols{}, false), "certificate"},
		{"a certificate of another authority, although it is optional", Optional, false, mallory.Dialer(Protocols{}, false), "certificate"},
		{"a certificate of another authority, which the server does not check", No, false, mallory.Dialer(Protocols{}, false), "hello ;ping"},
		{"a server of an unknown authority", No, false, system.Dialer(Protocols{}, false), "unknown authority"},
		{"plain text", Yes, false, nil, "speak TLS"},
		{"plain text where it is allowed", Yes, true, nil, "hello ;ping"},
		{"TLS where plain text is allowed", Yes, true, alice.Dialer(Protocols{}, false), "hello alice;ping"},
	} {
		t.Run(test.name, func(t *testing.T) {
			heard, err := exchange(test.dialer, echo(t, server, test.clients, test.allowPlain))
			if err != nil {
				heard += err.Error()
			}
			if !strings.Contains(heard, test.want) {
				t.Errorf("got %q, want %q", heard, test.want)
			}
		})
	}
}

func TestDialerFallsBackToPlainText(t *testing.T) {
	certificates := load(t, issue(t, newAuthority(t), "node", time.Hour))
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			first := make([]byte, 1)
			_, _ = io.ReadFull(conn, first)
			if first[0] == tlsHandshake {
				_, _ = io.WriteString(conn, "-ERR what is this\r\n")
			} else {
				_, _ = io.WriteString(conn, "+OK")
			}
			conn.Close()
		}
	}()
	if _, err := exchange(certificates.Dialer(Protocols{}, false), l.Addr().String()); err == nil || !strings.Contains(err.Error(), "does not speak TLS") {
		t.Errorf("if plain text is not allowed: %v", err)
	}
	conn, err := certificates.Dialer(Protocols{}, true).Dial(t.Context(), net.Dialer{}, l.Addr().String(), 0)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if _, isTLS := conn.(*tls.Conn); isTLS {
		t.Error("the connection uses TLS")
	}
}

func TestReloadKeepsTheLastValidCertificate(t *testing.T) {
	authority := newAuthority(t)
	files := issue(t, authority, "server", time.Hour)
	c := load(t, files)
	addr := echo(t, c, No, false)
	client := load(t, Files{CA: files.CA}).Dialer(Protocols{}, false)
	first := c.State().Expiry
	step := func(name string, wantChanged bool, wantErr string) {
		t.Helper()
		changed, err := c.Reload()
		if changed != wantChanged || (err == nil) != (wantErr == "") || err != nil && !strings.Contains(err.Error(), wantErr) {
			t.Errorf("%s: changed %v, error %v", name, changed, err)
		}
		if heard, err := exchange(client, addr); heard != "hello ;ping" {
			t.Errorf("%s: got %q, %v", name, heard, err)
		}
	}
	step("nothing new", false, "")
	if err := os.WriteFile(files.Cert, []byte("rubbish"), 0o600); err != nil {
		t.Fatal(err)
	}
	step("a broken file", true, files.Cert)
	if s := c.State(); !s.Failed || !s.Expiry.Equal(first) {
		t.Errorf("after a broken file: %+v", s)
	}
	step("still broken", false, "")
	issue(t, authority, "server", 48*time.Hour)
	step("a new certificate", true, "")
	if s := c.State(); s.Failed || !s.Expiry.After(first.Add(time.Hour)) {
		t.Errorf("after a new certificate: %+v", s)
	}
}

// A PEM block after a byte order mark would be skipped in silence.
func TestFilesMayHaveAByteOrderMark(t *testing.T) {
	files := issue(t, newAuthority(t), "server", time.Hour)
	for _, path := range []string{files.Cert, files.Key, files.CA} {
		text, _ := os.ReadFile(path)
		if err := os.WriteFile(path, append([]byte("\ufeff"), text...), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	c := load(t, files)
	if heard, err := exchange(c.Dialer(Protocols{}, false), echo(t, c, Yes, false)); heard != "hello server;ping" {
		t.Errorf("got %q, %v", heard, err)
	}
}

func TestWrongFilesAreNamed(t *testing.T) {
	a := newAuthority(t)
	good, other := issue(t, a, "good", time.Hour), issue(t, a, "other", time.Hour)
	dir := t.TempDir()
	empty, locked := filepath.Join(dir, "empty"), filepath.Join(dir, "locked")
	for path, text := range map[string]string{
		empty: "", locked: "-----BEGIN ENCRYPTED PRIVATE KEY-----\nAAAA\n-----END ENCRYPTED PRIVATE KEY-----\n",
	} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, test := range []struct {
		name  string
		files Files
		want  []string
	}{
		{"no such file", Files{Cert: filepath.Join(dir, "none"), Key: good.Key}, []string{"none", "no such file"}},
		{"an empty key", Files{Cert: good.Cert, Key: empty}, []string{empty, "no key"}},
		{"a key with a password", Files{Cert: good.Cert, Key: locked}, []string{locked, "password", "openssl pkey"}},
		{"the key of another certificate", Files{Cert: good.Cert, Key: other.Key}, []string{good.Cert, other.Key, "do not match"}},
		{"an empty authority", Files{CA: empty}, []string{empty, "no certificate"}},
		{"a directory without authorities", Files{CADir: t.TempDir()}, []string{"no file"}},
	} {
		_, err := Load(test.files)
		for _, want := range test.want {
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s: %v, want %q in it", test.name, err, want)
			}
		}
	}
}

func TestExpiredCertificateIsUsedOnlyIfThereIsNoBetterOne(t *testing.T) {
	a := newAuthority(t)
	files := issue(t, a, "node", -time.Minute)
	c, err := Load(files)
	if err != nil {
		t.Fatal(err)
	}
	issue(t, a, "node", time.Hour)
	if _, err := c.Reload(); err != nil || time.Now().After(c.State().Expiry) {
		t.Errorf("after the renewal: %+v, %v", c.State(), err)
	}
	issue(t, a, "node", -time.Minute)
	_, err = c.Reload()
	if err == nil || !strings.Contains(err.Error(), files.Cert+": the certificate has expired") || time.Now().After(c.State().Expiry) {
		t.Errorf("after an expired one: %+v, %v", c.State(), err)
	}
}

func TestProtocols(t *testing.T) {
	for text, want := range map[string]Protocols{
		"": {tls.VersionTLS12, tls.VersionTLS13}, "TLSv1.3": {tls.VersionTLS13, tls.VersionTLS13},
		"tlsv1.2": {tls.VersionTLS12, tls.VersionTLS12}, "TLSv1.2 TLSv1.3": {tls.VersionTLS12, tls.VersionTLS13},
	} {
		if got, err := ParseProtocols(text); err != nil || got != want {
			t.Errorf("%q: %+v, %v", text, got, err)
		}
	}
	if _, err := ParseProtocols("TLSv1.1"); err == nil {
		t.Error("TLSv1.1 is accepted")
	}
}

// Close must not wait for a client that does not read.
func TestCloseDoesNotWaitForTheClient(t *testing.T) {
	certificates := load(t, issue(t, newAuthority(t), "server", time.Hour))
	ours, theirs := net.Pipe() // has no buffer, so a write waits for the reader
	defer theirs.Close()
	l := certificates.Listen(nil, Protocols{}, No, false)
	server := &Conn{Conn: ours, listener: l}
	done := make(chan error, 1)
	go func() { done <- server.Handshake() }()
	client := tls.Client(theirs, certificates.client(Protocols{Max: tls.VersionTLS12}, "", true))
	if err := client.Handshake(); err != nil {
		t.Fatal(err)
	}
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	go func() { done <- server.Close() }()
	select {
	case <-done:
	case <-time.After(4 * time.Second): // package tls would wait for 5
		t.Error("Close waits for the client")
	}
}

func TestFewLargeHandshakesRunAtATime(t *testing.T) {
	certificates := load(t, issue(t, newAuthority(t), "server", time.Hour))
	l := certificates.Listen(nil, Protocols{}, No, false)
	record := "\x16\x03\x01\x3e\x80\x01\x00\xff\x00" + strings.Repeat("a", 15996) // a part of a hello of 64 KB
	var ended atomic.Int32
	for range MaxLargeHandshakes + 3 {
		client, socket := net.Pipe()
		defer client.Close()
		go func() {
			_ = (&Conn{Conn: socket, listener: l}).Handshake()
			ended.Add(1)
		}()
		_, _ = io.WriteString(client, record+record)
	}
	await.Until(t, "the end of three handshakes", func() bool { return ended.Load() == 3 })
}
