package replica

import (
	"io/fs"
	"net"
	"strings"
	"sync/atomic"
	"testing"

	"redoubt/internal/await"
	"redoubt/wal"
)

// longBytes is more than a piece of a long command, so only the entry with its effects is slowed down.
const longBytes = 5 << 20

// throttle makes long transfers slow: each step waits for a token. When the channel is closed, all are quick again.
type throttle struct {
	tokens        chan struct{}
	receivedBytes atomic.Int64
}

type slowListener struct {
	net.Listener
	throttle *throttle
}

func (l slowListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return slowConn{conn, l.throttle}, nil
}

type slowConn struct {
	net.Conn
	throttle *throttle
}

func (c slowConn) Read(p []byte) (int, error) {
	if len(p) > longBytes {
		<-c.throttle.tokens
		p = p[:128<<10]
	}
	n, err := c.Conn.Read(p)
	c.throttle.receivedBytes.Add(int64(n))
	return n, err
}

type slowFS struct {
	wal.FS
	throttle *throttle
}

func (s slowFS) OpenFile(path string, flag int, perm fs.FileMode) (wal.File, error) {
	file, err := s.FS.OpenFile(path, flag, perm)
	if err != nil {
		return nil, err
	}
	return slowFile{file, s.throttle}, nil
}

type slowFile struct {
	wal.File
	throttle *throttle
}

func (f slowFile) WriteAt(p []byte, offset int64) (int, error) {
	for left := len(p); left > longBytes; left -= 256 << 10 {
		<-f.throttle.tokens
	}
	return f.File.WriteAt(p, offset)
}

// The entry moves one step for each read at a follower. In all it takes longer than an election timeout, than the time
// for a write to a link, and than a short write may take on the disk.
func TestLongEntryCrossesSlowLinksAndDisks(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes several seconds")
	}
	const valueBytes = 66 << 20
	p := &throttle{tokens: make(chan struct{})}
	g := newGroup(t, 3, func(c *Config) {
		patient(c)
		c.SnapshotBytes = 1 << 30
		c.PeerListener, c.DataDir.FS = slowListener{c.PeerListener, p}, slowFS{c.DataDir.FS, p}
	})
	defer close(p.tokens)
	g.want(0, "+OK\r\n", "SET a 1")
	leader := g.leader()
	term, reply := g.nodes[leader].Status().Term, make(chan string, 1)
	go func() { reply <- g.do(leader, "SET long "+strings.Repeat("v", valueBytes)) }()
	steps := 0
	await.Until(t, "the reply", func() bool {
		g.want((leader+1)%3, "$1\r\n1\r\n", "GET a")
		select {
		case p.tokens <- struct{}{}:
			steps++
		default:
		}
		return len(reply) > 0
	})
	if got := <-reply; got != "+OK\r\n" || steps < 500 {
		t.Errorf("the reply is %q after %d steps", got, steps)
	}
	if now := g.nodes[leader].Status().Term; now != term {
		t.Errorf("the term has gone from %d to %d", term, now)
	}
	const copies = 4 // each follower gets the pieces and the effects
	if bytes := p.receivedBytes.Load(); bytes > copies*valueBytes+valueBytes/4 {
		t.Errorf("the nodes have received %d bytes for a value of %d", bytes, valueBytes)
	}
}
