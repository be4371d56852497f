package server

import (
	"bytes"
	"context"
	"io"
	"net"

	"redoubt/internal/await"
	"redoubt/server/netpoll"
)

// SingleCommand is a command of a client that does not use RESP, and that has logged in.
type SingleCommand struct {
	User    uint64 // from Authenticate
	DB      int    // the caller has checked MayUse
	From    net.Addr
	Request []byte // one command in RESP
}

// StartCommand runs a command on a connection of its own, so that it passes the same checks as the commands of other
// clients. The caller reads the reply in RESP2 from the result. It must end ctx, which is like a client that leaves.
func (s *Server) StartCommand(ctx context.Context, command SingleCommand) io.Reader {
	near, far := net.Pipe()
	context.AfterFunc(ctx, func() { near.Close() })
	request := bytes.NewReader(command.Request)
	go func() {
		socket := netpoll.NewBlockingConn(&pipeConn{Conn: far, request: request, from: command.From})
		c := s.admit(&pipeSocket{socket, ctx.Done()})
		if c == nil {
			return
		}
		c.noteLogin(true, nil)
		c.setUser(command.User)
		c.authenticate()
		c.db, c.name = command.DB, []byte("console")
		c.serve()
	}()
	return near
}

// pipeConn is a connection within the process. Its client has already sent the request.
type pipeConn struct {
	net.Conn
	request *bytes.Reader
	from    net.Addr
}

func (p *pipeConn) RemoteAddr() net.Addr { return p.from }

func (p *pipeConn) Read(b []byte) (int, error) {
	if p.request.Len() > 0 {
		return p.request.Read(b)
	}
	return p.Conn.Read(b)
}

// pipeSocket tells when its client has left, as the kernel does for TCP. So a busy node drops the command.
type pipeSocket struct {
	*netpoll.BlockingConn
	left <-chan struct{}
}

func (p *pipeSocket) HasHungUp() bool { return await.IsClosed(p.left) }
