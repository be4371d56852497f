package tlsconf

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// stuffings give a certificate n short elements of each kind that package x509 parses.
var stuffings = map[string]func(c *x509.Certificate, n int){
	"URIs":      func(c *x509.Certificate, n int) { c.URIs = slices.Repeat([]*url.URL{{Path: "a"}}, n) },
	"DNS names": func(c *x509.Certificate, n int) { c.DNSNames = slices.Repeat([]string{"a"}, n) },
	"addresses": func(c *x509.Certificate, n int) { c.IPAddresses = slices.Repeat([]net.IP{{1, 2, 3, 4}}, n) },
	"subject":   func(c *x509.Certificate, n int) { c.Subject.Country = slices.Repeat([]string{"a"}, n) },
	"usages": func(c *x509.Certificate, n int) {
		c.UnknownExtKeyUsage = slices.Repeat([]asn1.ObjectIdentifier{{1, 2}}, n)
	},
	"constraints": func(c *x509.Certificate, n int) {
		c.PermittedIPRanges = slices.Repeat([]*net.IPNet{{IP: net.IP{1, 0, 0, 0}, Mask: net.CIDRMask(8, 32)}}, n)
	},
	"extensions": func(c *x509.Certificate, n int) {
		for i := range n {
			c.ExtraExtensions = append(c.ExtraExtensions, pkix.Extension{Id: asn1.ObjectIdentifier{1, 2, i}})
		}
	},
	"a long identifier": func(c *x509.Certificate, n int) {
		c.ExtraExtensions = []pkix.Extension{{Id: slices.Repeat(asn1.ObjectIdentifier{1}, 10*n)}}
	},
}

func stuffed(t *testing.T, a *Authority, stuffing string, n int) tls.Certificate {
	t.Helper()
	template := newTemplate("alice", time.Hour)
	stuffings[stuffing](template, n)
	der, key, err := a.sign(template)
	if err != nil {
		t.Fatal(err)
	}
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}
}

func liveBytes() int {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return int(stats.HeapAlloc)
}

func TestTheEstimateCoversAParsedCertificate(t *testing.T) {
	for stuffing := range stuffings {
		der := stuffed(t, newAuthority(t), stuffing, 20_000).Certificate[0]
		baseBytes := liveBytes()
		parsed, err := x509.ParseCertificate(der)
		if bytes := liveBytes() - baseBytes; err != nil || bytes > 3*parsedBytes(der)/2 {
			t.Errorf("%s: it takes %d bytes, and counts %d: %v", stuffing, bytes, parsedBytes(der), err)
		}
		runtime.KeepAlive(parsed)
	}
}

// handshakeWith returns the error of the server.
func handshakeWith(t *testing.T, l *Listener, version uint16, shown tls.Certificate) error {
	config := &tls.Config{InsecureSkipVerify: true, MaxVersion: version, Certificates: []tls.Certificate{shown}}
	go func() {
		if client, err := tls.Dial("tcp", l.Addr().String(), config); err == nil {
			_, _ = client.Read(make([]byte, 1))
			client.Close()
		}
	}()
	conn, err := l.Accept()
	if err != nil {
		t.Error(err)
		return err
	}
	defer conn.Close()
	return conn.(*Conn).Handshake()
}

func listenerOf(t *testing.T, a *Authority) *Listener {
	socket, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { socket.Close() })
	return load(t, issue(t, a, "server", time.Hour)).Listen(socket, Protocols{}, Yes, false)
}

func TestAClientShowsLittleThatNoAuthorityHasSigned(t *testing.T) {
	ours, theirs := newAuthority(t), newAuthority(t)
	l, alice := listenerOf(t, ours), stuffed(t, ours, "DNS names", 1)
	with := func(first tls.Certificate, times int, more tls.Certificate) tls.Certificate {
		first.Certificate = slices.Concat(first.Certificate, slices.Repeat(more.Certificate, times))
		return first
	}
	for name, test := range map[string]struct {
		shown tls.Certificate
		want  string
	}{
		"many signed names":     {stuffed(t, ours, "URIs", 2000), "<nil>"},
		"a few unneeded":        {with(alice, 10, stuffed(t, theirs, "DNS names", 3)), "<nil>"},
		"many unsigned names":   {stuffed(t, theirs, "URIs", 2000), "unknown authority"},
		"a large unneeded one":  {with(alice, 1, stuffed(t, theirs, "URIs", 2000)), errUnneededInChain.Error()},
		"the same again":        {with(alice, 100, alice), errUnneededInChain.Error()},
		"more than is parsed":   {stuffed(t, ours, "URIs", 30_000), errLargeChain.Error()},
		"more than is received": {stuffed(t, theirs, "URIs", 80_000), errLongHandshake.Error()},
	} {
		for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
			if got := fmt.Sprint(handshakeWith(t, l, version, test.shown)); !strings.Contains(got, test.want) {
				t.Errorf("%s with %s: got %q, want %q", name, tls.VersionName(version), got, test.want)
			}
		}
	}
}

func TestLargeHandshakesComputeOneAtATime(t *testing.T) {
	a := newAuthority(t)
	l, shown := listenerOf(t, a), stuffed(t, a, "URIs", 30_000)
	var computing atomic.Int32
	l.config.VerifyPeerCertificate = func([][]byte, [][]*x509.Certificate) error {
		if computing.Add(1) > 1 {
			t.Error("two handshakes have their parsed certificates at once")
		}
		runtime.GC() // the others run meanwhile
		computing.Add(-1)
		return nil
	}
	var clients sync.WaitGroup
	for range MaxLargeHandshakes {
		clients.Go(func() {
			if err := handshakeWith(t, l, tls.VersionTLS13, shown); err != nil {
				t.Error(err)
			}
		})
	}
	clients.Wait()
}

// recordWriter writes records of TLS 1.3 with AES-128 as a client, after the handshake (RFC 8446, 5.2 and 7.3).
type recordWriter struct {
	socket  net.Conn
	cipher  cipher.AEAD
	iv      []byte
	records byte
}

func newRecordWriter(t *testing.T, socket net.Conn, keyLog string) *recordWriter {
	_, line, _ := strings.Cut(keyLog, "CLIENT_TRAFFIC_SECRET_0")
	secret, secretErr := hex.DecodeString(strings.Fields(line)[1])
	expand := func(label string, length int) ([]byte, error) {
		return hkdf.Expand(sha256.New, secret, fmt.Sprintf("\x00%c%ctls13 %s\x00", length, 6+len(label), label), length)
	}
	key, keyErr := expand("key", 16)
	iv, ivErr := expand("iv", 12)
	block, blockErr := aes.NewCipher(key)
	if err := errors.Join(secretErr, keyErr, ivErr, blockErr); err != nil {
		t.Fatal(err)
	}
	aead, err := cipher.NewGCM(block)
	if err != nil {
		t.Fatal(err)
	}
	return &recordWriter{socket: socket, cipher: aead, iv: iv}
}

func (w *recordWriter) write(contentType byte, content []byte) {
	for part := range slices.Chunk(content, 16<<10) {
		length := len(part) + 1 + w.cipher.Overhead()
		header, nonce := []byte{23, 3, 3, byte(length >> 8), byte(length)}, slices.Clone(w.iv)
		nonce[11] ^= w.records
		w.records++
		sealed := w.cipher.Seal(slices.Clone(header), nonce, append(slices.Clone(part), contentType), header)
		_, _ = w.socket.Write(sealed) // the server may have closed
	}
}

func TestAfterTheHandshakeOnlyDataMayBeLong(t *testing.T) {
	const handshakeType, dataType, dataBytes = 22, 23, 200_000
	a := newAuthority(t)
	l, keyLog := listenerOf(t, a), new(strings.Builder)
	config := &tls.Config{
		InsecureSkipVerify: true, KeyLogWriter: keyLog, Certificates: []tls.Certificate{stuffed(t, a, "DNS names", 1)},
	}
	var got []byte
	var readErr error
	var server sync.WaitGroup
	server.Go(func() {
		conn, err := l.Accept()
		readErr = err
		if err == nil {
			defer conn.Close()
			got, readErr = io.ReadAll(conn)
		}
	})
	client, err := tls.Dial("tcp", l.Addr().String(), config)
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	if client.ConnectionState().CipherSuite != tls.TLS_AES_128_GCM_SHA256 {
		t.Skip("this processor has no instructions for AES")
	}
	w := newRecordWriter(t, client.NetConn(), keyLog.String())
	w.write(dataType, make([]byte, dataBytes))
	certificates := append([]byte{11, 3, 0, 0}, make([]byte, 3<<16)...)
	w.write(handshakeType, certificates)
	server.Wait()
	if len(got) != dataBytes || !errors.Is(readErr, errNoData) {
		t.Errorf("got %d bytes, and then: %v", len(got), readErr)
	}
}
