package e2e

import (
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"redoubt/internal/tlsconf"
	"redoubt/resp"
	"redoubt/server/config"
)

// testAuthority issues certificates for a test.
type testAuthority struct {
	t testing.TB
	*tlsconf.Authority
	node, client tlsconf.Files
}

func newTestAuthority(t testing.TB) *testAuthority {
	t.Helper()
	authority, err := tlsconf.NewAuthority(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	a := &testAuthority{t: t, Authority: authority}
	a.node, a.client = a.issue("node", time.Hour), a.issue("client", time.Hour)
	return a
}

func (a *testAuthority) issue(name string, lifetime time.Duration) tlsconf.Files {
	a.t.Helper()
	files, err := a.Issue(name, lifetime, "localhost", "127.0.0.1")
	if err != nil {
		a.t.Fatal(err)
	}
	return files
}

// settingsOf returns the settings of a node with these files.
func settingsOf(mode string, f tlsconf.Files) []string {
	return []string{"--tls", mode, "--tls-http", tlsconf.No, "--tls-cert-file", f.Cert, "--tls-key-file", f.Key, "--tls-ca-cert-file", f.CA}
}

func (a *testAuthority) dialer(t testing.TB) *tlsconf.Dialer {
	t.Helper()
	certificates, err := tlsconf.Load(a.client)
	if err != nil {
		t.Fatal(err)
	}
	return certificates.Dialer(tlsconf.Protocols{}, false)
}

func runRedisCLI(t *testing.T, n *testNode, args ...string) string {
	t.Helper()
	path, err := exec.LookPath("redis-cli")
	if err != nil {
		t.Skip("redis-cli is not installed")
	}
	_, port, _ := strings.Cut(n.Addr, ":")
	out, _ := exec.Command(path, append([]string{"-p", port}, args...)...).CombinedOutput() // some calls must fail
	return strings.TrimSpace(string(out))
}

// Three nodes use TLS with each other and with redis-cli. A node with a certificate of another
// authority is refused, and so is a client without a certificate.
func TestClusterOverTLS(t *testing.T) {
	t.Parallel()
	a := newTestAuthority(t)
	c := newCluster(t, 3, settingsOf(tlsconf.Yes, a.node)...)
	c.startAll()
	access := []string{"--tls", "--cacert", a.client.CA, "--cert", a.client.Cert, "--key", a.client.Key}
	if got := runRedisCLI(t, c.nodes[0], append(access, "set", "k", "v")...); got != "OK" {
		t.Errorf("SET: %s", got)
	}
	if got := runRedisCLI(t, c.nodes[2], append(access, "get", "k")...); got != "v" {
		t.Errorf("GET: %s", got)
	}
	if got := runRedisCLI(t, c.nodes[0], append(access[:3:3], "get", "k")...); strings.Contains(got, "v\n") || got == "v" {
		t.Errorf("a client without a certificate got %s", got)
	}
	if got := runRedisCLI(t, c.nodes[0], "get", "k"); !strings.Contains(got, "this port needs TLS") {
		t.Errorf("a client with plain text got %s", got)
	}
	c.await("the console sees all members", c.nodes[1].seesAll)
	if out, code := c.run(append([]string{"status", "--addr", c.nodes[1].Addr}, access...)...); code != exitOK || !strings.Contains(out, "3 of 3 members up") {
		t.Errorf("status: exit code %d\n%s", code, out)
	}
	refused, other := c.nodes[2], newTestAuthority(t)
	refused.Kill()
	foreign := other.node
	foreign.CA = a.node.CA
	refused.Args = settingsOf(tlsconf.Yes, foreign)
	c.start(refused)
	c.await("a node of another authority to be refused", func() bool {
		text, _ := os.ReadFile(c.nodes[0].LogFile)
		return strings.Contains(string(text), "peer connection refused") && strings.Contains(string(text), "unknown authority")
	})
}

// A rolling restart changes a cluster from plain text to TLS and back. Clients of each kind work as
// long as their kind is allowed.
func TestClusterMovesToTLSWithoutAnOutage(t *testing.T) {
	t.Parallel()
	a := newTestAuthority(t)
	c := newCluster(t, 3)
	c.startAll()
	for _, round := range []struct {
		mode       string
		plain, tls bool // which clients work after this round
	}{{tlsconf.Optional, true, true}, {tlsconf.Yes, false, true}, {tlsconf.Optional, true, true}, {tlsconf.No, true, false}} {
		for _, n := range c.nodes {
			n.signal(syscall.SIGTERM)
			c.awaitExit(n)
			n.Args = nil
			if round.mode != tlsconf.No {
				n.Args = settingsOf(round.mode, a.node)
			}
			c.start(n)
			c.awaitReady(c.nodes...)
			for _, other := range c.nodes {
				c.await(other.ID+" sees all members after the start of "+n.ID+" with "+round.mode, other.seesAll)
			}
		}
		for _, n := range c.nodes {
			for dialer, want := range map[*tlsconf.Dialer]bool{nil: round.plain, a.dialer(t): round.tls} {
				if err := setOnce(dialer, n); (err == nil) != want {
					t.Errorf("%s, with %s and TLS %v: %v", n.ID, round.mode, dialer != nil, err)
				}
			}
		}
	}
}

func setOnce(d *tlsconf.Dialer, n *testNode) error {
	link, err := resp.DialTLS(d, n.Addr, 10*time.Second)
	if err != nil {
		return err
	}
	defer link.Close()
	v, err := link.Do("SET", "k", "v")
	if err == nil {
		err = v.Err()
	}
	return err
}

// A node uses new certificates while clients work. It does not use invalid ones, and reports them.
func TestCertificatesAreRenewedUnderLoad(t *testing.T) {
	t.Parallel()
	a := newTestAuthority(t)
	c := newCluster(t, 1, settingsOf(tlsconf.Yes, a.node)...)
	c.startAll()
	n, dialer := c.nodes[0], a.dialer(t)
	var done atomic.Int64
	stop, failed := make(chan struct{}), make(chan error, 1)
	go func() { // each write uses a new connection
		for {
			select {
			case <-stop:
				failed <- nil
				return
			default:
			}
			if err := setOnce(dialer, n); err != nil {
				failed <- err
				return
			}
			done.Add(1)
		}
	}()
	renew := func(what, inLog string, change func()) {
		t.Helper()
		change()
		if err := n.Signal(syscall.SIGHUP); err != nil {
			t.Fatal(err)
		}
		c.await(what, func() bool {
			text, _ := os.ReadFile(n.LogFile)
			return strings.Contains(string(text), inLog)
		})
		before := done.Load()
		c.await("clients to go on after "+what, func() bool { return done.Load() > before+3 || len(failed) > 0 })
	}
	renew("a broken certificate", "new certificate is invalid", func() {
		if err := os.WriteFile(a.node.Cert, []byte("rubbish"), 0o600); err != nil {
			t.Fatal(err)
		}
	})
	if got := n.metrics(t, "redoubt_tls_certificate_reload_failed "); got != "1" {
		t.Errorf("the metric of a broken certificate is %q", got)
	}
	renew("a new certificate", "new certificate in use", func() { a.issue("node", 48*time.Hour) })
	if got := n.metrics(t, "redoubt_tls_certificate_reload_failed "); got != "0" {
		t.Errorf("the metric of a good certificate is %q", got)
	}
	close(stop)
	if err := <-failed; err != nil {
		t.Errorf("a client failed: %v", err)
	}
}

func TestWrongProtocolsDoNotFloodTheLog(t *testing.T) {
	t.Parallel()
	a := newTestAuthority(t)
	c := newCluster(t, 1, append(settingsOf(tlsconf.Optional, a.node), "--tls-http", tlsconf.Optional)...)
	c.startAll()
	n := c.nodes[0]
	const requests = 50
	for range requests {
		for _, addr := range []string{n.Addr, n.HTTPAddr} {
			for _, request := range []string{"POST / HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n", "\x16\x03\x01\x00\x01\x00rubbish"} {
				conn, err := net.Dial("tcp", addr)
				if err != nil {
					t.Fatal(err)
				}
				_, _ = io.WriteString(conn, request)
				_ = conn.(*net.TCPConn).CloseWrite()
				_, _ = io.Copy(io.Discard, conn)
				conn.Close()
			}
		}
	}
	n.signal(syscall.SIGTERM)
	c.awaitExit(n)
	log := readFile(t, n.LogFile)
	if !strings.Contains(log, "another protocol") || !strings.Contains(log, "TLS handshake failed") || strings.Count(log, `"WARN"`) >= requests/2 {
		t.Errorf("each kind should be in the log once a minute: %s", log)
	}
}

func TestStartWithAnExpiredCertificate(t *testing.T) {
	t.Parallel()
	a := newTestAuthority(t)
	c := newCluster(t, 1, settingsOf(tlsconf.Yes, a.issue("node", -time.Minute))...)
	c.startAll()
	n := c.nodes[0]
	const series = `redoubt_problem{problem="certificate_expired"} `
	c.await("the problem is shown", func() bool { return n.metrics(t, series) == "1" })
	a.issue("node", time.Hour)
	n.signal(syscall.SIGHUP)
	c.await("a client can write", func() bool { return setOnce(a.dialer(t), n) == nil })
	c.await("the problem has ended", func() bool { return n.metrics(t, series) != "1" })
}

func TestTLSSettingsThatAreWrong(t *testing.T) {
	t.Parallel()
	a := newTestAuthority(t)
	f := a.node
	for _, test := range []struct {
		args []string
		want string
	}{
		{[]string{"--tls", "yes"}, "set --tls-cert-file and --tls-key-file"},
		{[]string{"--tls", "yes", "--tls-cert-file", f.Cert}, "belong together"},
		{[]string{"--tls-cert-file", f.Cert, "--tls-key-file", f.Key}, "set --tls yes"},
		{[]string{"--tls", "yes", "--tls-cert-file", f.Cert, "--tls-key-file", f.Key}, "set --tls-ca-cert-file"},
		{[]string{"--tls", "yes", "--tls-cert-file", filepath.Join(t.TempDir(), "none.crt"), "--tls-key-file", f.Key}, "none.crt"},
		{[]string{"--tls", "maybe"}, "none of no, optional, yes"},
		{[]string{"--tls-port", "6380"}, "set --tls-cert-file and --tls-key-file"},
		{[]string{"--tls-protocols", "SSLv3"}, "SSLv3"},
		{append(settingsOf("yes", f), "--tls-auth-clients", "no", "--tls-auth-clients-user", "CN"), "--tls-auth-clients yes or optional"},
	} {
		if _, err := config.Load(test.args, nil); err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%q: %v, want %q in it", test.args, err, test.want)
		}
	}
	if _, err := config.Load(settingsOf("yes", f), nil); err != nil {
		t.Error(err)
	}
}

// metrics returns the text after a name on the node's metrics page.
func (n *testNode) metrics(t *testing.T, name string) string {
	t.Helper()
	res, err := http.Get("http://" + n.HTTPAddr + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	text, err := io.ReadAll(res.Body)
	if err != nil {
		t.Fatal(err)
	}
	_, rest, _ := strings.Cut(string(text), "\n"+name)
	value, _, _ := strings.Cut(rest, "\n")
	return value
}
