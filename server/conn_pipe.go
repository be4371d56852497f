package server

import (
	"bytes"
	"net"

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
// clients. The caller reads the reply in RESP2 from the result, and must close it.
func (s *Server) StartCommand(command SingleCommand) net.Conn {
	near, far := net.Pipe()
	request := bytes.NewReader(command.Request)
	go func() {
		c := s.admit(netpoll.NewBlockingConn(&pipeConn{Conn: far, request: request, from: command.From}))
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
