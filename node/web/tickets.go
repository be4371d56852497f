package web

import (
	"crypto/rand"
	"net/http"
	"slices"
	"sync"
)

const (
	ticketHeader = "Redoubt-Ticket"
	maxTickets   = 256
)

// serveTicket handles POST /v1/ticket.
func (s *Server) serveTicket(w http.ResponseWriter, r *http.Request) *problem {
	_, p := s.authorizeKey(r)
	if p == nil {
		writeJSON(w, map[string]string{"ticket": s.tickets.issue()})
	}
	return p
}

// mayBeRepeat uses up the ticket of a request, if it has one. It reports whether that was no longer valid.
func (s *Server) mayBeRepeat(r *http.Request) bool {
	ticket := r.Header.Get(ticketHeader)
	return ticket != "" && !s.tickets.use(ticket)
}

// tickets tell a request from its repeat, which a browser sends by itself when a connection breaks. So a command runs
// at most once. REDOUBT ONCE would only cover the commands that go through the log.
type tickets struct {
	mu     sync.Mutex
	unused []string // the newest, oldest first
}

func (t *tickets) issue() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	ticket := rand.Text()
	t.unused = lastOf(append(t.unused, ticket), maxTickets)
	return ticket
}

// use reports whether the ticket was valid until now.
func (t *tickets) use(ticket string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	i := slices.Index(t.unused, ticket)
	if i >= 0 {
		t.unused = slices.Delete(t.unused, i, i+1)
	}
	return i >= 0
}
