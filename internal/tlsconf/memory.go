package tlsconf

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"slices"

	"golang.org/x/crypto/cryptobyte"
	"golang.org/x/crypto/cryptobyte/asn1"
	"golang.org/x/sync/semaphore"

	"redoubt/internal/connlimit"
)

// Anybody can begin a handshake. Package tls parses the client's certificates before it checks them, and a parsed
// certificate can take 70 times its length. So there are three bounds:
//
//   - Only a few large handshakes run at a time.
//   - The handshakes that compute at the same time have read at most maxHandshakeBytes together.
//   - A handshake that waits, and a connection, keep little that no authority has signed.
//
// After the handshake, package tls still collects and parses a handshake message of any type before it refuses that.
// So a connection ends if more than a record arrives without data.

const (
	// MaxLargeHandshakes limits the running handshakes that are larger than smallHandshakeBytes. One more closes the
	// oldest. Package tls may keep hundreds of KB for each, and a usual handshake has only a few KB.
	MaxLargeHandshakes  = 16
	smallHandshakeBytes = 16 << 10
	// maxHandshakeBytes has room for the longest chain that OpenSSL accepts, 100 KB.
	maxHandshakeBytes = 128 << 10

	// maxRecordBytes is the longest record on the wire (RFC 5246, 6.2.3), with room for a few short ones before it.
	maxRecordBytes = 19 << 10

	// These two limit parsedBytes. A usual certificate has about 6 KB.
	maxShownBytes    = 1 << 20
	maxUnneededBytes = 64 << 10
)

var (
	errDisplaced       = errors.New("too many large TLS handshakes run at the same time")
	errLongHandshake   = errors.New("the TLS handshake is longer than 128 KB")
	errNoData          = errors.New("the client sends TLS records without data")
	errLargeChain      = errors.New("the client's certificates have too many names")
	errUnneededInChain = errors.New("the client sends too many certificates that its chain does not need")
)

// handshakes bounds those of one listener.
type handshakes struct {
	large     connlimit.Pool
	computing *semaphore.Weighted
}

func newHandshakes() *handshakes {
	return &handshakes{computing: semaphore.NewWeighted(maxHandshakeBytes)}
}

// boundedSocket is the socket below one connection of package tls. The handshake computes between two calls of Read or
// Write.
type boundedSocket struct {
	net.Conn
	all       *handshakes     // nil after the handshake
	readBytes int             // in the handshake; after it, since the last data
	heldBytes int64           // of all.computing
	slot      *connlimit.Slot // nil: the handshake is small
}

func (s *boundedSocket) Read(b []byte) (int, error) {
	if s.all == nil {
		return s.readRecords(b)
	}
	s.stopComputing()
	n, err := s.Conn.Read(b)
	s.readBytes += n
	if s.readBytes > maxHandshakeBytes {
		return 0, errLongHandshake
	}
	if s.readBytes > smallHandshakeBytes && s.slot == nil {
		s.slot = s.all.large.Enter(MaxLargeHandshakes, func() { _ = s.Close() })
	}
	s.beginComputing()
	return n, err
}

func (s *boundedSocket) readRecords(b []byte) (int, error) {
	if s.readBytes >= maxRecordBytes {
		return 0, errNoData
	}
	n, err := s.Conn.Read(b[:min(len(b), maxRecordBytes-s.readBytes)])
	s.readBytes += n
	return n, err
}

// recordConn is a connection after its handshake. It tells its socket when data have arrived.
type recordConn struct {
	*tls.Conn
	socket *boundedSocket
}

func (c *recordConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if n > 0 {
		c.socket.readBytes = 0
	}
	return n, err
}

func (s *boundedSocket) Write(b []byte) (int, error) {
	if s.all == nil {
		return s.Conn.Write(b)
	}
	s.stopComputing()
	defer s.beginComputing()
	return s.Conn.Write(b)
}

// beginComputing does not wait for long, because no holder waits for its client.
func (s *boundedSocket) beginComputing() {
	s.heldBytes = int64(min(s.readBytes, maxHandshakeBytes))
	_ = s.all.computing.Acquire(context.Background(), s.heldBytes) // only its context could end it
}

func (s *boundedSocket) stopComputing() {
	s.all.computing.Release(s.heldBytes)
	s.heldBytes = 0
}

// end is called after the handshake.
func (s *boundedSocket) end() error {
	s.stopComputing()
	s.all, s.readBytes = nil, 0
	defer s.slot.Leave()
	hasSlot := s.slot == nil || s.slot.Keep(MaxLargeHandshakes)
	if !hasSlot {
		return errDisplaced
	}
	return nil
}

// checkSize runs right after package tls has parsed the certificates of a client. The client has not yet proved that it
// has the key, so it may have copied a valid certificate and added anything.
func (m *keyMaterial) checkSize(shown [][]byte) error {
	unneededBytes := 0
	for _, der := range shown {
		unneededBytes += parsedBytes(der)
	}
	switch {
	case unneededBytes <= maxUnneededBytes:
		return nil
	case unneededBytes > maxShownBytes:
		return errLargeChain
	}
	certificates, err := x509.ParseCertificates(slices.Concat(shown...))
	if err != nil {
		return err
	}
	chains, err := m.chainsOf(certificates, "")
	if err != nil {
		return err
	}
	for _, link := range chains[0] {
		if slices.ContainsFunc(certificates, link.Equal) {
			unneededBytes -= parsedBytes(link.Raw)
		}
	}
	if unneededBytes > maxUnneededBytes {
		return errUnneededInChain
	}
	return nil
}

// parsedBytes estimates the memory of a certificate after x509.ParseCertificate.
func parsedBytes(der []byte) int {
	const certificateBytes = 1 << 10
	return certificateBytes + len(der) + elementBytes(der, 0)
}

// elementBytes estimates the memory for a sequence of ASN.1 elements. An extension has its elements in an octet string.
func elementBytes(elements cryptobyte.String, depth int) (bytes int) {
	const (
		usualBytes, uriBytes = 32, 192
		maxDepth             = 12 // package x509 looks no deeper
		constructed          = 0x20
	)
	uri := asn1.Tag(6).ContextSpecific()
	var content cryptobyte.String
	var tag asn1.Tag
	for depth < maxDepth && elements.ReadAnyASN1(&content, &tag) {
		switch {
		case tag == uri:
			bytes += uriBytes
		case tag == asn1.OBJECT_IDENTIFIER: // each byte may become an int
			bytes += usualBytes + 8*len(content)
		case tag&constructed != 0 || tag == asn1.OCTET_STRING:
			bytes += usualBytes + elementBytes(content, depth+1)
		default:
			bytes += usualBytes
		}
	}
	return bytes
}
