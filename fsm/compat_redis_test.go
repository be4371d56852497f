package fsm

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"net"
	"strconv"
	"testing"

	"redoubt/resp"
	"redoubt/resp/redistest"
)

// redisConn is a connection to a real Redis, the reference.
type redisConn struct {
	conn net.Conn
	r    *bufio.Reader
}

// startRedis starts an empty Redis server and returns a function that connects to it.
func startRedis(t *testing.T) (dial func(proto int) *redisConn) {
	t.Helper()
	return startRedisVersion(t, redistest.Redis72)
}

func startRedisVersion(t *testing.T, v redistest.Version) (dial func(proto int) *redisConn) {
	t.Helper()
	socket := redistest.StartVersion(t, v, "--enable-debug-command", "yes")
	return func(proto int) *redisConn {
		t.Helper()
		conn := redistest.Dial(t, socket)
		c := &redisConn{conn, bufio.NewReaderSize(conn, 1<<16)}
		if proto == 3 {
			c.pipeline(t, [][][]byte{words("HELLO", "3")})
		}
		c.pipeline(t, [][][]byte{words("FLUSHALL")})
		return c
	}
}

// pipeline sends several commands together and returns their raw replies.
func (c *redisConn) pipeline(t *testing.T, commands [][][]byte) [][]byte {
	t.Helper()
	var request []byte
	for _, args := range commands {
		request = resp.AppendCommand(request, args...)
	}
	sent := make(chan error, 1)
	go func() {
		_, err := c.conn.Write(request)
		sent <- err
	}()
	replies := make([][]byte, len(commands))
	for i := range commands {
		reply, err := redistest.ReadReply(c.r, nil)
		if err != nil {
			t.Fatalf("no reply from Redis to %s: %v", quoteCommand(commands[i]), err)
		}
		replies[i] = reply
	}
	if err := <-sent; err != nil {
		t.Fatal(err)
	}
	return replies
}

// splitReplies splits a sequence of n replies.
func splitReplies(t *testing.T, b []byte, n int) [][]byte {
	t.Helper()
	r := bufio.NewReaderSize(bytes.NewReader(b), min(len(b), 1<<16))
	replies := make([][]byte, n)
	for i := range replies {
		var err error
		if replies[i], err = redistest.ReadReply(r, nil); err != nil {
			t.Fatalf("%d of %d replies in %q: %v", i, n, b, err)
		}
	}
	if _, err := r.ReadByte(); err != io.EOF {
		t.Fatalf("more than %d replies in %q", n, b)
	}
	return replies
}

// showReply formats a reply as readable text: errors with -, integers with :, nulls as nil,
// strings quoted, [arrays], {maps} and <sets>.
func showReply(raw []byte) string {
	text, _ := renderReply(raw)
	return text
}

func renderReply(raw []byte) (text string, rest []byte) {
	end := bytes.Index(raw, []byte("\r\n"))
	kind, line, rest := raw[0], string(raw[1:end]), raw[end+2:]
	n, _ := strconv.Atoi(line)
	open, end2 := "[", "]"
	switch kind {
	case '+':
		return line, rest
	case '_':
		return "nil3", rest
	case '$':
		if n < 0 {
			return "nil", rest
		}
		return strconv.Quote(string(rest[:n])), rest[n+2:]
	case '*':
		if n < 0 {
			return "nil-array", rest
		}
	case '%':
		n *= 2
		open, end2 = "{", "}"
	case '~':
		open, end2 = "<", ">"
	default:
		return string(kind) + line, rest
	}
	var b bytes.Buffer
	b.WriteString(open)
	for i := range n {
		var item string
		item, rest = renderReply(rest)
		if i > 0 {
			b.WriteByte(' ')
		}
		b.WriteString(item)
	}
	b.WriteString(end2)
	return b.String(), rest
}

func words(args ...string) [][]byte {
	out := make([][]byte, len(args))
	for i, a := range args {
		out[i] = []byte(a)
	}
	return out
}

func quoteCommand(args [][]byte) string {
	var b bytes.Buffer
	for i, a := range args {
		if i > 0 {
			b.WriteByte(' ')
		}
		if len(a) > 200 {
			fmt.Fprintf(&b, "(%d bytes)", len(a))
		} else if q := strconv.Quote(string(a)); len(q) == len(a)+2 && len(a) > 0 && !bytes.ContainsAny(a, " '") {
			b.Write(a)
		} else {
			b.WriteString(q)
		}
	}
	return b.String()
}
