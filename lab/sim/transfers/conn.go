package transfers

import (
	"bytes"
	"io"
	"net"
	"os"
	"strconv"
	"strings"
	"syscall"
	"time"

	"redoubt/admin/transfer"
	"redoubt/resp"
)

// conn is a connection from a process to a node. The node works while the process waits for it.
type conn struct {
	net.Conn // nil: a resp.Client needs only the methods below
	session
	w       *world
	in, out bytes.Buffer // as the node sees them
	reader  *resp.Reader
	timeout time.Duration

	isBroken bool
	isSilent bool // it is broken, but the process is not told
}

// client is a resp.Client with timeouts in simulated time.
type client struct {
	*resp.Client
	conn *conn
}

func (c client) SetTimeout(d time.Duration) { c.conn.timeout = d }

func (p *process) dial(addr string) (transfer.Conn, error) {
	w := p.w
	p.Sleep(w.upTo(w.latency))
	name, port, _ := strings.Cut(addr, ":")
	number, _ := strconv.Atoi(port)
	s := w.names[name]
	p.isMisled = p.isMisled || name == "source" && s == w.target
	n := s.nodes[number%len(s.nodes)]
	if w.now.Before(n.downUntil) {
		return nil, syscall.ECONNREFUSED
	}
	c := &conn{w: w, session: session{p: p, s: s, node: n, boot: n.boot, isToTarget: name == "target", sent: -1}}
	c.reader = resp.NewReader(resp.NewGuard(&c.in, resp.DefaultLimits()))
	return client{resp.NewClient(c, 0), c}, nil
}

// carry returns the bytes that get through. left counts the bytes of all connections until one breaks.
func (c *conn) carry(b []byte, left *int) []byte {
	if *left < len(b) {
		b, *left = b[:*left], unlimited
		c.w.tracef("%s: the connection to %s breaks after %q", c.p.name, c.node.name, b[max(len(b)-30, 0):])
		c.isSilent = c.w.isSilent
		_ = c.Close()
	} else {
		*left -= len(b)
	}
	c.w.carried(c, b, left == &c.w.requestBytes)
	return b
}

func (c *conn) Write(b []byte) (int, error) {
	if !c.isBroken {
		c.in.Write(b[:min(len(b), c.w.requestBytes)])
		c.carry(b, &c.w.requestBytes)
	}
	return len(b), nil
}

func (c *conn) Read(b []byte) (int, error) {
	w := c.w
	deadline := w.now.Add(c.timeout)
	for wait := w.upTo(w.latency); c.out.Len() == 0 && !c.isBroken; wait *= 4 {
		if !w.now.Before(deadline) {
			return 0, os.ErrDeadlineExceeded
		}
		c.p.Sleep(min(wait, time.Second, deadline.Sub(w.now)))
		c.serve()
		c.isBroken = c.boot != c.node.boot || c.isEnded && c.out.Len() == 0
	}
	if !c.isBroken {
		if w.chance(0.2) {
			b = b[:1+w.rng.IntN(min(len(b), c.out.Len()))]
		}
		n, _ := c.out.Read(b)
		n = len(c.carry(b[:n], &w.replyBytes))
		if n > 0 {
			return n, nil
		}
	}
	if c.isSilent {
		c.p.Sleep(deadline.Sub(w.now))
		return 0, os.ErrDeadlineExceeded
	}
	return 0, io.EOF
}

// serve lets the node execute the commands that have arrived. Clients write between them.
func (c *conn) serve() {
	for c.boot == c.node.boot && !c.isEnded {
		if c.waiting == nil {
			found, err := c.reader.ReadPipeline(1, 1)
			if err != nil {
				break
			}
			c.waiting, c.arrivedAt = found[0], c.w.now
		}
		reply, isAnswered := c.execute(c.waiting)
		if !isAnswered {
			break
		}
		if c.w.trace != nil && c.queue == nil {
			c.w.tracef("%s > %s: %.200q: %.300q", c.p.name, c.node.name, c.waiting, reply)
		}
		c.waiting = nil
		c.out.Write(reply)
		if c.w.chance(c.w.writeShare / 20) {
			c.w.write()
		}
	}
	if c.boot == c.node.boot {
		c.out.Write(c.streamed())
	}
}

// Close leaves the bytes that were sent on their way. They may arrive after those of the next connection.
func (c *conn) Close() error {
	if !c.isBroken && c.in.Len() > 0 {
		c.w.after(c.w.rng.IntN(1+c.w.lateSteps), c.serve)
	}
	c.isBroken = true
	return nil
}

func (c *conn) SetReadDeadline(time.Time) error { return nil }

func (c *conn) SetWriteDeadline(time.Time) error { return nil }
