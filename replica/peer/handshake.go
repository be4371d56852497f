package peer

import (
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"redoubt/internal/tlsconf"
	"redoubt/raft"
	"redoubt/resp"
)

const (
	protocolVersion = "2"
	nonceBytes      = 32
	// maxHelloBytes limits each argument before the other side has proven itself. helloBufferBytes
	// is the whole memory of such a connection.
	maxHelloBytes    = 256
	helloBufferBytes = 4 << 10
)

// Handler.Verify returns these errors, which may be wrapped. Each has its own word in a refusal.
// Both refusals are final: the id of a removed node is never used again, and a node that has lost
// its data has forgotten its votes.
var (
	ErrRemoved     = errors.New("node was removed from the cluster")
	ErrIncarnation = errors.New("node has lost its data directory")
)

// The words of "-REFUSED <word> …".
const (
	refusedProtocol     = "protocol"
	refusedTLS          = "tls"
	refusedSecret       = "secret"
	refusedNoSecret     = "no-secret"
	refusedWrongCluster = "wrong-cluster"
	refusedWrongNode    = "wrong-node"
	refusedUnknown      = "unknown"
	refusedRemoved      = "removed"
	refusedIncarnation  = "incarnation"
	refusedDuplicate    = "duplicate"
)

// ReasonRemoved begins the reason for Handler.Refused if this node was removed from the cluster.
const ReasonRemoved = refusedRemoved + ": "

// ReasonSuccessor is the reason for Handler.OtherCluster if the other cluster was recovered from the
// cluster of this node.
const ReasonSuccessor = refusedWrongCluster + ": " + successorText

const successorText = "this node belongs to another cluster, which was recovered from yours"

// refusal is an explicit "no" of one side of the handshake.
type refusal struct {
	word, text string
	// proven: the refusing side knows the secret. Only then can the refusal be final, because
	// anybody can answer on a port.
	proven bool
}

func (r *refusal) Error() string { return "refused: " + r.word + ": " + r.text }

// refusalIn returns the refusal in err. Without one, its word is "".
func refusalIn(err error) *refusal {
	r := &refusal{}
	errors.As(err, &r)
	return r
}

// provenRefusal returns the word of a proven refusal, or "".
func provenRefusal(err error) string {
	if r := refusalIn(err); r.proven {
		return r.word
	}
	return ""
}

// final reports whether another attempt is useless.
func (r *refusal) final() bool {
	return r.proven && (r.word == refusedRemoved || r.word == refusedIncarnation)
}

// otherCluster reports whether the other side belongs to another cluster. One of the two nodes then
// has a wrong address.
func (r *refusal) otherCluster() bool { return r.word == refusedWrongCluster && r.proven }

// lane separates small, urgent messages from large ones.
type lane uint8

const (
	laneCtl lane = iota
	laneLog
	laneSnap
)

var laneNames = [...]string{"ctl", "log", "snap"}

func (l lane) String() string { return laneNames[l] }

// hello is the first message of the side that dials.
type hello struct {
	clusterID   string
	from, to    raft.NodeID
	incarnation uint64
	addr        string // address of the sender; the other side may not know it
	clusterAddr string // the address for clients of Redis Cluster, or ""
	version     string
	lane        lane
	nonce       string
}

func (h hello) append(dst []byte) []byte {
	return appendCommand(dst, "RAFT.HELLO", protocolVersion, h.clusterID, string(h.from), string(h.to),
		strconv.FormatUint(h.incarnation, 10), h.addr, h.clusterAddr, h.version, h.lane.String(), h.nonce)
}

// readHello returns a *refusal if the frame is valid but comes from a version that this node does not
// work with.
func readHello(f frameReader) (hello, error) {
	args, err := f.command("RAFT.HELLO", 10, maxHelloBytes)
	if err != nil {
		return hello{}, err
	}
	h := hello{clusterID: string(args[1]), from: raft.NodeID(args[2]), to: raft.NodeID(args[3]),
		addr: string(args[5]), clusterAddr: string(args[6]), version: string(args[7]), nonce: string(args[9])}
	if string(args[0]) != protocolVersion {
		return h, &refusal{word: refusedProtocol, text: "this node speaks peer protocol " + protocolVersion}
	}
	if h.incarnation, err = strconv.ParseUint(string(args[4]), 10, 64); err != nil {
		return h, fmt.Errorf("%w: bad incarnation", errProtocol)
	}
	number := slices.Index(laneNames[:], string(args[8]))
	if number < 0 {
		return h, fmt.Errorf("%w: no such lane", errProtocol)
	}
	h.lane = lane(number)
	if len(h.nonce) != nonceBytes {
		return h, fmt.Errorf("%w: bad nonce", errProtocol)
	}
	if r := checkRelease(h.version); r != nil {
		return h, r
	}
	return h, nil
}

// challenge is the answer of the accepting side to a hello.
type challenge struct {
	id          raft.NodeID
	incarnation uint64
	version     string
	nonce       string
}

func (c challenge) append(dst []byte) []byte {
	return appendCommand(dst, string(c.id), strconv.FormatUint(c.incarnation, 10), c.version, c.nonce)
}

func readChallenge(f frameReader) (challenge, error) {
	if b, err := f.r.Peek(1); err == nil && b[0] == '-' {
		return challenge{}, readVerdict(f)
	}
	n, err := f.number('*', 4)
	if err != nil {
		return challenge{}, err
	}
	if n != 4 {
		return challenge{}, fmt.Errorf("%w: challenge of %d parts", errProtocol, n)
	}
	args, err := f.bulks(4, maxHelloBytes)
	if err != nil {
		return challenge{}, err
	}
	c := challenge{id: raft.NodeID(args[0]), version: string(args[2]), nonce: string(args[3])}
	if c.incarnation, err = strconv.ParseUint(string(args[1]), 10, 64); err != nil || len(c.nonce) != nonceBytes {
		return c, fmt.Errorf("%w: bad challenge", errProtocol)
	}
	return c, nil
}

// proof authenticates one side of a handshake. It depends on the side, on both nonces and on both
// identities. So it is not valid for the other direction or for another connection.
type proof struct {
	secret     []byte
	transcript []byte
}

func newProof(secret string, h hello, c challenge) *proof {
	return &proof{secret: []byte(secret), transcript: c.append(h.append(nil))}
}

// appendAuth writes the proofs of the dialling side.
func appendAuth(dst []byte, proofs ...*proof) []byte {
	var macs []byte
	for _, p := range proofs {
		macs = append(macs, p.dialer()...)
	}
	return appendCommand(dst, "RAFT.AUTH", string(macs))
}

// shared returns a proof for a secret that the dialling side also knows, or nil.
func shared(proofs []*proof, macs []byte) *proof {
	for mac := range slices.Chunk(macs, sha256.Size) {
		for _, p := range proofs {
			if hmac.Equal(mac, p.dialer()) {
				return p
			}
		}
	}
	return nil
}

func (p *proof) dialer() []byte { return p.sum("redoubt dialer") }

func (p *proof) acceptor(word string) []byte { return p.sum("redoubt acceptor " + word) }

func (p *proof) sum(label string) []byte {
	mac := hmac.New(sha256.New, p.secret)
	mac.Write([]byte(label))
	mac.Write([]byte{0})
	mac.Write(p.transcript)
	return mac.Sum(nil)
}

// appendVerdict writes "+OK <mac>" or "-REFUSED <word> <mac or -> <text>". The mac covers the word.
func appendVerdict(dst []byte, p *proof, r *refusal) []byte {
	if r == nil {
		return resp.AppendSimple(dst, fmt.Sprintf("OK %x", p.acceptor("OK")))
	}
	mac := "-"
	if r.proven {
		mac = hex.EncodeToString(p.acceptor(r.word))
	}
	return resp.AppendError(dst, fmt.Sprintf("REFUSED %s %s %s", r.word, mac, r.text))
}

// readVerdict returns nil for an OK that one of the proofs confirms. Before the challenge there are
// no proofs.
func readVerdict(f frameReader, proofs ...*proof) error {
	b, err := f.line()
	if err != nil {
		return unexpected(err)
	}
	line := string(b)
	proven := func(word, mac string) bool {
		sum, err := hex.DecodeString(mac)
		return err == nil &&
			slices.ContainsFunc(proofs, func(p *proof) bool { return hmac.Equal(sum, p.acceptor(word)) })
	}
	if mac, ok := strings.CutPrefix(line, "+OK "); ok {
		if !proven("OK", mac) {
			return &refusal{word: refusedSecret, text: "the peer does not know the cluster secret"}
		}
		return nil
	}
	if rest, ok := strings.CutPrefix(line, "-REFUSED "); ok {
		if fields := strings.SplitN(rest, " ", 3); len(fields) == 3 {
			return &refusal{fields[0], fields[2], proven(fields[0], fields[1])}
		}
	}
	return fmt.Errorf("%w: expected a verdict, got %.128q", errProtocol, line)
}

func newNonce() string {
	b := make([]byte, nonceBytes)
	rand.Read(b) // never fails, see crypto/rand
	return string(b)
}

// dialHandshake runs the dialling side of the handshake. It returns the identity of the other side.
func (t *Transport) dialHandshake(conn net.Conn, to raft.NodeID, l lane) (frameReader, challenge, error) {
	// Big enough for what comes back on every lane: verdicts and offsets.
	f := newFrameReader(conn, helloBufferBytes)
	self := t.config.Self
	h := hello{
		clusterID:   self.ClusterID,
		from:        self.NodeID,
		to:          to,
		incarnation: self.Incarnation,
		addr:        self.Addr,
		clusterAddr: self.ClusterAddr,
		version:     t.releaseFor(to),
		lane:        l,
		nonce:       newNonce(),
	}
	if err := conn.SetDeadline(time.Now().Add(t.config.HandshakeTimeout)); err != nil {
		return f, challenge{}, err
	}
	if _, err := conn.Write(h.append(nil)); err != nil {
		return f, challenge{}, err
	}
	c, err := readChallenge(f)
	if err != nil {
		return f, c, err
	}
	if r := checkRelease(c.version); r != nil {
		return f, c, r
	}
	proofs := t.proofs(conn, h, c)
	if proofs == nil {
		return f, c, noProof()
	}
	if _, err := conn.Write(appendAuth(nil, proofs...)); err != nil {
		return f, c, err
	}
	verdict := readVerdict(f, proofs...)
	if refusalIn(verdict).final() && !t.trustsRefusal(to, c.incarnation) {
		// Two clusters that began with the same list have the same id.
		return f, c, &refusal{refusedWrongCluster, "the node belongs to another cluster with the same id", true}
	}
	if verdict != nil && provenRefusal(verdict) != refusedDuplicate {
		return f, c, verdict
	}
	if c.id != to {
		return f, c, fmt.Errorf("node %q answered in place of %q", c.id, to)
	}
	if err := t.config.Handler.Verify(to, c.incarnation); err != nil {
		return f, c, fmt.Errorf("the node that answered is not the member: %w", err)
	}
	t.deliverVersions(to, c.incarnation, c.version, false)
	return f, c, cmp.Or(verdict, conn.SetDeadline(time.Time{}))
}

// trustsRefusal reports whether a final refusal of a node counts.
func (t *Transport) trustsRefusal(id raft.NodeID, incarnation uint64) bool {
	h := &t.config.Handler
	return !errors.Is(h.Verify(id, incarnation), ErrIncarnation) && (h.TrustsRefusal == nil || h.TrustsRefusal(id))
}

// PlainRefusal is the answer of a TLS port to a node that sends plain text.
const PlainRefusal = "-REFUSED " + refusedTLS + " - this node talks to others over TLS only, see tls-replication\r\n"

// handshakeTLS makes the TLS handshake, if the port uses TLS.
func handshakeTLS(conn net.Conn) error {
	tls, ok := conn.(*tlsconf.Conn)
	if !ok {
		return nil
	}
	err := tls.Handshake()
	if err == nil || errors.Is(err, io.EOF) || errors.Is(err, os.ErrDeadlineExceeded) {
		return err
	}
	return &refusal{word: refusedTLS, text: err.Error()}
}

var errThrottled = errors.New("too many wrong secrets from this address")

// acceptHandshake runs the accepting side of the handshake.
func (t *Transport) acceptHandshake(ctx context.Context, conn net.Conn) (h hello, err error) {
	ctx, cancel := context.WithTimeout(ctx, t.config.HandshakeTimeout)
	defer cancel()
	f := newFrameReader(conn, helloBufferBytes)
	if err := conn.SetDeadline(time.Now().Add(t.config.HandshakeTimeout)); err != nil {
		return h, err
	}
	if err := handshakeTLS(conn); err != nil {
		return h, err
	}
	h, err = readHello(f)
	refused, ok := errors.AsType[*refusal](err)
	if ok {
		conn.Write(appendVerdict(nil, nil, refused)) // errors do not matter: the connection ends here
	}
	if err != nil {
		return h, err
	}
	self := t.config.Self
	c := challenge{self.NodeID, self.Incarnation, t.releaseFor(h.from), newNonce()}
	if _, err := conn.Write(c.append(nil)); err != nil {
		return h, err
	}
	auth, err := f.command("RAFT.AUTH", 1, maxSecrets*sha256.Size)
	if err != nil {
		return h, unexpected(err)
	}
	proofs := t.proofs(conn, h, c)
	p := shared(proofs, auth[0])
	if !t.config.Throttle(ctx, conn.RemoteAddr(), auth[0], p != nil) {
		return h, errThrottled
	}
	switch {
	case p != nil:
		refused = t.checkCaller(h)
	case proofs == nil:
		refused = noProof()
	default:
		refused = &refusal{
			word: refusedSecret,
			text: "the cluster secrets differ; without one, the passwords must be equal",
		}
	}
	if f.r.Buffered() > 0 {
		return h, fmt.Errorf("%w: data before the verdict", errProtocol)
	}
	if _, err := conn.Write(appendVerdict(nil, p, refused)); err != nil {
		return h, err
	}
	if refused == nil || refused.word == refusedDuplicate {
		t.deliverVersions(h.from, h.incarnation, h.version, refused != nil)
	}
	if refused != nil {
		return h, refused
	}
	return h, conn.SetDeadline(time.Time{})
}

// checkCaller decides about a caller that knows the secret. nil means that it may connect.
func (t *Transport) checkCaller(h hello) *refusal {
	self := t.config.Self
	if h.clusterID != self.ClusterID {
		if h.clusterID == t.config.RecoveredFrom {
			return &refusal{refusedWrongCluster, successorText, true}
		}
		return &refusal{refusedWrongCluster, "this node belongs to another cluster", true}
	}
	if h.to != self.NodeID || h.from == self.NodeID {
		return &refusal{refusedWrongNode, "this is node " + string(self.NodeID), true}
	}
	err := t.config.Handler.Verify(h.from, h.incarnation)
	switch {
	case err == nil && !t.hasRoomFor(h.from):
		text := fmt.Sprintf("this node knows neither %s nor %d others that have called", h.from, maxGuests)
		return &refusal{refusedUnknown, text, true}
	case err == nil && t.isDuplicate(h):
		return &refusal{refusedDuplicate, "another process runs as " + string(h.from), true}
	case err == nil:
		return nil
	case errors.Is(err, ErrRemoved):
		return &refusal{refusedRemoved, err.Error(), true}
	case errors.Is(err, ErrIncarnation):
		return &refusal{refusedIncarnation, err.Error(), true}
	}
	return &refusal{refusedUnknown, err.Error(), true}
}

// replyProtocolError tells another kind of client which port this is, if it uses RESP. Errors do not matter.
func replyProtocolError(conn net.Conn, err error) {
	if errors.Is(err, errProtocol) {
		reason := strings.TrimPrefix(err.Error(), errProtocol.Error()+": ")
		conn.Write(resp.AppendError(nil, "ERR Protocol error: "+reason))
	}
}
