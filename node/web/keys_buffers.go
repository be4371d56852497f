package web

import (
	"io"
	"net/http"
	"time"

	"redoubt/server"
)

// buffersOf counts the value in a request or response as a client buffer, so that maxmemory-clients
// applies to it.
func (s *Server) buffersOf(w http.ResponseWriter, r *http.Request) *server.Buffers {
	past := time.Unix(1, 0) // reads and writes fail immediately, which ends the connection
	return s.config.Server.Buffers(r.RemoteAddr, func() { allow(w, past) })
}

// countingBody counts the received bytes of a body.
type countingBody struct {
	io.Reader
	buffers *server.Buffers
	bytes   int
}

func (a *countingBody) Read(p []byte) (int, error) {
	n, err := a.Reader.Read(p)
	a.bytes += n
	a.buffers.Hold(a.bytes)
	return n, err
}
