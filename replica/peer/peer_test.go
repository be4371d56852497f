package peer

import (
	"bufio"
	"errors"
	"io"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"

	"redoubt/internal/await"
	"redoubt/raft"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const patience = await.Patience

const testCluster = "0123456789abcdef0123456789abcdef"

// node is a transport on a real port. Its channels contain everything that it reports.
type node struct {
	*Transport
	addr         string
	messages     chan Message
	down         chan raft.NodeID
	refused      chan string // "<by> <reason>"
	otherCluster chan string

	received, brokenOff atomic.Int64 // snapshots

	mu      sync.Mutex
	members map[raft.NodeID]error // the result of Verify; nil for all others
}

func (n *node) verify(id raft.NodeID, _ uint64) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.members[id]
}

func (n *node) setVerify(id raft.NodeID, err error) {
	n.mu.Lock()
	n.members[id] = err
	n.mu.Unlock()
}

func listen(t *testing.T, addr string) net.Listener {
	t.Helper()
	l, err := net.Listen("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// start runs a node on addr, or on any free port if addr is empty. adjust may change its Config.
func start(t *testing.T, id raft.NodeID, addr string, adjust func(*Config)) *node {
	t.Helper()
	if addr == "" {
		addr = "127.0.0.1:0"
	}
	n := &node{
		messages:     make(chan Message, 10000),
		down:         make(chan raft.NodeID, 100),
		refused:      make(chan string, 100),
		otherCluster: make(chan string, 1000),
		members:      map[raft.NodeID]error{},
	}
	c := Config{
		Self:     Identity{ClusterID: testCluster, NodeID: id, Incarnation: incarnationOf(id), Version: "test"},
		Secrets:  []string{"a secret"},
		Listener: listen(t, addr),
		Handler: Handler{
			Message:      func(m Message) { n.messages <- m },
			LinkDown:     func(id raft.NodeID) { n.down <- id },
			Verify:       n.verify,
			Refused:      func(by raft.NodeID, reason string) { n.refused <- string(by) + " " + reason },
			OtherCluster: func(id raft.NodeID, reason string) { n.otherCluster <- string(id) + " " + reason },
			DiskFailed:   func(err error) { t.Errorf("disk failed: %v", err) },
			SnapshotReceived: func(_ time.Duration, err error) {
				if err != nil {
					n.brokenOff.Add(1)
					return
				}
				n.received.Add(1)
			},
		},
		DataDir: newDir(t),
		// On a busy machine a peer may not read for some seconds. A message on a connection that is
		// then closed would be lost.
		HandshakeTimeout: patience, WriteTimeout: patience,
	}
	if adjust != nil {
		adjust(&c)
	}
	n.addr = c.Listener.Addr().String()
	n.Transport = New(c)
	n.Start()
	t.Cleanup(n.Close)
	return n
}

func incarnationOf(id raft.NodeID) uint64 { return 1000 + uint64(id[len(id)-1]) }

// Send sends one message and flushes, like a turn with one message.
func (n *node) Send(m Message) bool {
	defer n.Flush()
	return n.Transport.Send(m)
}

func (n *node) id() raft.NodeID { return n.config.Self.NodeID }

func (n *node) inboundCount() int {
	n.Transport.mu.Lock()
	defer n.Transport.mu.Unlock()
	return len(n.inbound)
}

// dials makes n dial the others and waits until its connections are up.
func (n *node) dials(t *testing.T, others ...*node) {
	t.Helper()
	n.SetMembers(membersOf(others...))
	n.awaitUp(t)
}

func (n *node) awaitUp(t *testing.T) {
	t.Helper()
	await.Until(t, "links up", func() bool {
		return !slices.ContainsFunc(n.Peers(), func(p PeerState) bool { return !p.Up })
	})
}

func membersOf(nodes ...*node) (members []raft.Member) {
	for _, n := range nodes {
		members = append(members, raft.Member{ID: n.id(), Role: raft.Voter, PeerAddr: n.addr})
	}
	return members
}

func receive[T any](t *testing.T, c <-chan T) (v T) {
	t.Helper()
	select {
	case v = <-c:
	case <-time.After(patience):
		t.Fatal("nothing arrived")
	}
	return v
}

// rawDial returns a plain connection that has not sent a handshake.
func rawDial(t *testing.T, addr string) net.Conn {
	t.Helper()
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	conn.SetDeadline(time.Now().Add(patience))
	t.Cleanup(func() { conn.Close() })
	return conn
}

// rawLink returns a connection to n after a handshake as id. The transport of n treats it as the
// newest connection of this lane.
func rawLink(t *testing.T, n *node, id raft.NodeID, l lane) net.Conn {
	t.Helper()
	conn := rawDial(t, n.addr)
	caller := &Transport{config: n.config}
	caller.config.Self.NodeID, caller.config.Self.Incarnation = id, incarnationOf(id)
	if _, _, err := caller.dialHandshake(conn, n.id(), l); err != nil {
		t.Fatal(err)
	}
	conn.SetDeadline(time.Now().Add(patience))
	await.Until(t, "the connection is registered", func() bool {
		n.Transport.mu.Lock()
		defer n.Transport.mu.Unlock()
		in := n.inbound[inboundKey{id, l}]
		return in != nil && in.link.RemoteAddr().String() == conn.LocalAddr().String()
	})
	return conn
}

// readAll returns all bytes that arrive until the other side closes the connection.
func readAll(t *testing.T, conn net.Conn) string {
	t.Helper()
	b, err := io.ReadAll(bufio.NewReader(conn))
	var timeout net.Error
	if errors.As(err, &timeout) && timeout.Timeout() {
		t.Fatal("the connection was not closed")
	}
	return string(b)
}

func expectNone[T any](t *testing.T, what string, c <-chan T) {
	t.Helper()
	select {
	case v := <-c:
		t.Errorf("%s: %v", what, v)
	default:
	}
}

func heartbeat(to *node, round uint64) Message {
	return Message{Message: raft.Message{Type: raft.MsgHeartbeat, To: to.id(), Term: 1, Round: round}}
}

func appendOf(to *node, index uint64, data []byte) Message {
	return Message{Message: raft.Message{Type: raft.MsgAppend, To: to.id(), Term: 1, LogIndex: index - 1,
		Entries: []raft.Entry{{Index: index, Term: 1, Type: raft.EntryCommand, Data: data}}}}
}
