package web

import (
	"net/http"
	"time"
)

const (
	// writeTimeout is how long a reader may take for one message.
	writeTimeout = 5 * time.Second
	// retryDelay tells a reader how long to wait before it connects again, in ms.
	retryDelay = "retry: 1000\n\n"
)

// serveEvents sends the state every second and events as they happen, until the reader disconnects
// or is too slow.
func (s *Server) serveEvents(w http.ResponseWriter, r *http.Request) {
	h := w.Header()
	h.Set("Content-Type", "text/event-stream")
	h.Set("Cache-Control", "no-store")
	h.Set("X-Accel-Buffering", "no") // nginx must not buffer
	if r.Method == http.MethodHead {
		return // the body would never end
	}
	st := s.hub.join(r.Header.Get("Last-Event-ID"))
	if st == nil {
		(&problem{
			status: http.StatusServiceUnavailable, Code: "TOOMANY", Message: "too many readers of /events",
		}).write(w, r)
		return
	}
	defer s.hub.leave(st)
	_ = s.keep(r) // without protection the stream works too
	rc := http.NewResponseController(w)
	_ = rc.SetReadDeadline(time.Time{}) // the reader sends nothing more
	for message := []byte(retryDelay); ; {
		if rc.SetWriteDeadline(time.Now().Add(writeTimeout)) != nil {
			return
		}
		if _, err := w.Write(message); err != nil {
			return
		}
		if rc.Flush() != nil {
			return
		}
		var ok bool
		select {
		case message, ok = <-st.queue:
			if !ok {
				return
			}
		case <-r.Context().Done():
			return
		}
	}
}
