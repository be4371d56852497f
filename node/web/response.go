package web

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"

	"redoubt/server"
)

// respond sends one or more lines. text lacks the last line break.
func respond(w http.ResponseWriter, status int, contentType, text string) {
	w.Header().Set("Content-Type", contentType)
	w.Header().Set("Cache-Control", "no-store")
	w.WriteHeader(status)
	io.WriteString(w, text) // fmt would keep a copy while the client reads
	io.WriteString(w, "\n")
}

func writeJSON(w http.ResponseWriter, v any) {
	respond(w, http.StatusOK, "application/json", encoded(json.MarshalIndent(v, "", "  ")))
}

// encoded returns the result of package json, which can encode all types of this package.
func encoded(text []byte, err error) string {
	if err != nil {
		panic(fmt.Sprintf("web: %v", err))
	}
	return string(text)
}

const (
	eventStream = "text/event-stream"
	// pieceBytes is how much the reader of a stream must receive within its timeout.
	pieceBytes = 64 << 10
)

// stream is a response without an end. It collects text until send.
type stream struct {
	bytes.Buffer
	w       http.ResponseWriter
	timeout time.Duration
	buffers *server.Buffers // optional: counts the text while it is sent

	sourceBytes int   // the memory from which more text will be made
	err         error // of the first send that has failed; nothing is sent after it
}

func newStream(w http.ResponseWriter, contentType string, timeout time.Duration) *stream {
	w.Header().Set("Content-Type", contentType)
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("X-Accel-Buffering", "no") // nginx must not buffer
	return &stream{w: w, timeout: timeout}
}

// holdSource counts the memory from which more text will be made. That may take long on a busy node.
func (st *stream) holdSource(bytes int) {
	st.sourceBytes = bytes
	if st.buffers == nil {
		return
	}
	st.buffers.Hold(bytes)
	if st.err == nil && st.buffers.IsClosed() {
		st.err = net.ErrClosed
	}
}

func (st *stream) send() error {
	if st.err == nil {
		st.err = st.write()
	}
	st.Buffer = bytes.Buffer{} // releases a large buffer
	return st.err
}

func (st *stream) write() error {
	if st.buffers != nil {
		st.buffers.Hold(st.Len() + st.sourceBytes)
		defer st.buffers.Hold(st.sourceBytes)
	}
	rc := http.NewResponseController(st.w)
	_ = rc.SetReadDeadline(time.Time{}) // the reader sends nothing more
	for {
		_ = rc.SetWriteDeadline(time.Now().Add(st.timeout)) // unsupported without a socket
		// The line above may have replaced the deadline that ends the connection.
		if st.buffers != nil && st.buffers.IsClosed() {
			return net.ErrClosed
		}
		if _, err := st.w.Write(st.Next(pieceBytes)); err != nil {
			return err
		}
		if st.Len() == 0 {
			return rc.Flush()
		}
	}
}
