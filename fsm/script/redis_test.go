package script

import (
	"bufio"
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

// startRedis starts a Redis server and returns a function that connects to it.
func startRedis(t *testing.T) (dial func(proto int) *redisConn) {
	t.Helper()
	socket := redistest.Start(t)
	return func(proto int) *redisConn {
		t.Helper()
		conn := redistest.Dial(t, socket)
		c := &redisConn{conn, bufio.NewReaderSize(conn, 1<<16)}
		c.do(t, "HELLO", strconv.Itoa(proto))
		return c
	}
}

// do sends a command and returns its raw reply.
func (c *redisConn) do(t *testing.T, args ...string) []byte {
	t.Helper()
	if _, err := c.conn.Write(resp.AppendCommand(nil, args...)); err != nil {
		t.Fatalf("Redis does not accept %.200q: %v", args, err)
	}
	reply, err := redistest.ReadReply(c.r, nil)
	if err != nil {
		t.Fatalf("no reply from Redis to %.200q: %v", args, err)
	}
	return reply
}
