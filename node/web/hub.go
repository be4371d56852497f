package web

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"
)

const (
	// maxStreams limits the readers of /events.
	maxStreams = 32
	// maxQueued is how many messages may wait for a reader. A slower one is disconnected.
	maxQueued = 64
	// maxEvents and maxSamples limit the history for new readers.
	maxEvents  = 200
	maxSamples = 180
	// writeTimeout is how long a reader may take for a piece of a message.
	writeTimeout = 5 * time.Second
	// retryDelay tells a reader how long to wait before it connects again, in ms.
	retryDelay = "retry: 1000\n\n"
)

// serveEvents sends the state every second and events as they happen, until the reader disconnects
// or is too slow.
func (s *Server) serveEvents(w http.ResponseWriter, r *http.Request) *problem {
	st := newStream(w, eventStream, writeTimeout)
	if r.Method == http.MethodHead {
		return nil // the body would never end
	}
	q := s.hub.join(r.Header.Get("Last-Event-ID"))
	if q == nil {
		return unavailable("TOOMANY", "too many readers of /events")
	}
	defer s.hub.leave(q)
	_ = s.keepOpen(r) // without protection the stream works too
	for message, isOpen := retryDelay, true; isOpen; {
		st.WriteString(message)
		if st.send() != nil {
			break
		}
		select {
		case message, isOpen = <-q:
		case <-r.Context().Done():
			return nil
		}
	}
	return nil
}

// hub sends messages to all readers of /events. It never waits for a reader.
type hub struct {
	runID string // part of the event IDs, which are only valid within one process

	mu      sync.Mutex
	seq     uint64   // number of the newest event
	events  []string // the newest, oldest first
	samples []any    // one per second, oldest first
	state   string   // the newest state message
	queues  map[queue]bool
}

// queue has the messages for one reader. It is closed if the reader was too slow.
type queue chan string

func newHub() *hub { return &hub{runID: rand.Text()[:8], queues: map[queue]bool{}} }

// join adds a reader. Its queue starts with the samples, the state, and the events after lastID. It
// returns nil if there are too many readers.
func (h *hub) join(lastID string) queue {
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(h.queues) >= maxStreams {
		return nil
	}
	missed := h.events
	runID, number, _ := strings.Cut(lastID, "-")
	if seen, err := strconv.ParseUint(number, 10, 64); err == nil && runID == h.runID {
		missed = lastOf(missed, int(h.seq-min(seen, h.seq)))
	}
	q := make(queue, maxQueued)
	q <- formatSSE("history", h.samples) + h.state + strings.Join(missed, "")
	h.queues[q] = true
	return q
}

func (h *hub) leave(q queue) {
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.queues, q)
}

// watched reports whether there are readers.
func (h *hub) watched() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return len(h.queues) > 0
}

// addEvent sends an event and keeps it for later readers.
func (h *hub) addEvent(e event) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.seq++
	message := fmt.Sprintf("id: %s-%d\n%s", h.runID, h.seq, formatSSE("event", e))
	h.events = lastOf(append(h.events, message), maxEvents)
	h.send(message)
}

// addState sends the state of the cluster and the newest sample, and keeps them for later readers.
func (h *hub) addState(page *clusterPage, sample any) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.samples = lastOf(append(h.samples, sample), maxSamples)
	h.state = formatSSE("state", page)
	h.send(formatSSE("sample", sample) + h.state)
}

// send disconnects readers that are too slow. They may connect again and get what they missed.
func (h *hub) send(message string) {
	for q := range h.queues {
		select {
		case q <- message:
		default:
			close(q)
			delete(h.queues, q)
		}
	}
}

// lastOf returns the last n elements.
func lastOf[T any](list []T, n int) []T { return list[max(0, len(list)-n):] }

// formatSSE formats a message as a Server-Sent Event.
func formatSSE(kind string, v any) string {
	return fmt.Sprintf("event: %s\ndata: %s\n\n", kind, encoded(json.Marshal(v)))
}
