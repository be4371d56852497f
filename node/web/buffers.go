package web

import (
	"bytes"
	"errors"
	"io"
	"math/bits"
	"net/http"
	"time"

	"redoubt/internal/bigbytes"
	"redoubt/replica/memory"
	"redoubt/resp"
	"redoubt/server"
)

// buffersOf counts the value in a request or response as a client buffer, so that maxmemory-clients
// applies to it.
func (s *Server) buffersOf(w http.ResponseWriter, r *http.Request) *server.Buffers {
	past := time.Unix(1, 0) // reads and writes fail immediately, which ends the connection
	return s.config.Server.Buffers(r.RemoteAddr, func() { allow(w, past) })
}

// countingBody counts the received bytes of a body, and waits for a permit for them.
type countingBody struct {
	io.ReadCloser
	server  *server.Server
	request *http.Request
	buffers *server.Buffers
	permit  memory.Permit

	bytes, permittedBytes int
	bufferBytes           int // of readAll
	maxBytes              int64
}

// bodyOf returns the body of a request. Call release when the request is executed.
func (s *Server) bodyOf(w http.ResponseWriter, r *http.Request, maxBytes int64) *countingBody {
	return &countingBody{
		ReadCloser: http.MaxBytesReader(w, r.Body, maxBytes), maxBytes: maxBytes,
		server: s.config.Server, request: r, buffers: s.buffersOf(w, r),
	}
}

func (b *countingBody) Read(p []byte) (int, error) {
	if bytes := b.expectedBytes(); bytes > b.permittedBytes {
		b.permittedBytes = bytes
		endTurn(b.request)
		b.server.AdmitValue(&b.permit, bytes, b.request.Context().Done())
	}
	n, err := b.ReadCloser.Read(p)
	b.request.Trailer = nil // nothing counts its memory, see endHeader
	b.bytes += n
	b.buffers.Hold(max(b.bytes, b.bufferBytes))
	b.permit.SetBusy(err != nil)
	return n, err
}

// all returns the whole body, or the response to its error.
func (b *countingBody) all(tooLong *problem) ([]byte, *problem) {
	all, err := b.readAll()
	switch _, isLong := errors.AsType[*http.MaxBytesError](err); {
	case isLong:
		return nil, tooLong
	case errors.Is(err, errNoMemoryForBody):
		return nil, fromError(resp.ErrorReply(resp.TryAgain(err.Error())))
	case err != nil:
		return nil, badRequest("the body could not be read: %v", err)
	}
	return all, nil
}

// readAll is io.ReadAll with memory from the heap of the node. A length that is only announced gets none.
func (b *countingBody) readAll() ([]byte, error) {
	all := make([]byte, 0, bytes.MinRead)
	for {
		n, err := b.Read(all[len(all):cap(all)])
		all = all[:len(all)+n]
		if err == io.EOF {
			return all, nil
		}
		if err != nil {
			return nil, err
		}
		if len(all) == cap(all) {
			if all, err = b.grown(all); err != nil {
				return nil, err
			}
		}
	}
}

var errNoMemoryForBody = errors.New("the node has no memory for the body at the moment")

// grown returns a larger copy of a full buffer. The new buffer counts first, so that maxmemory-clients closes a client
// before it has the memory.
func (b *countingBody) grown(full []byte) ([]byte, error) {
	b.bufferBytes = min(2*len(full), max(b.expectedBytes(), len(full))+1)
	b.buffers.Hold(b.bufferBytes)
	if b.buffers.IsClosed() {
		return nil, errNoMemoryForBody
	}
	larger := b.server.Allocate(b.bufferBytes, nil) // its permit counts until it ends
	if larger == nil {
		return nil, errNoMemoryForBody
	}
	return larger[:bigbytes.Copy(larger, full)], nil
}

func (b *countingBody) expectedBytes() int {
	if b.request.ContentLength < 0 {
		return 1 << bits.Len(uint(b.bytes))
	}
	return int(min(b.request.ContentLength, b.maxBytes))
}

func (b *countingBody) release() {
	b.permit.Release()
	b.buffers.Hold(0)
}

// report lets only a few requests at a time build a long response. It sends the response afterwards, so that a slow
// client delays no other.
func (s *Server) report(build http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var permit memory.Permit
		defer permit.Release()
		// The context of r also ends if the client only has nothing more to send.
		if !s.config.Server.AdmitReport(&permit, displaced(r)) {
			return
		}
		response := &bufferedResponse{ResponseWriter: w}
		build.ServeHTTP(response, r)
		permit.Release()
		buffers := s.buffersOf(w, r)
		buffers.Hold(response.body.Cap())
		defer buffers.Hold(0)
		_, _ = w.Write(response.body.Bytes()) // a client that has left needs no response
	})
}

type bufferedResponse struct {
	http.ResponseWriter
	body bytes.Buffer
}

func (r *bufferedResponse) Write(p []byte) (int, error) { return r.body.Write(p) }
