package replica

import (
	"fmt"
	"strings"
	"sync"
	"testing"

	"redoubt/fsm"
	"redoubt/fsm/acl"
)

// hearer records what a listener receives.
type hearer struct {
	mu    sync.Mutex
	heard []string
}

func (h *hearer) note(text string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.heard = append(h.heard, text)
}

func (h *hearer) Published(m *fsm.Message) int { h.note(string(m.Text)); return 1 }
func (h *hearer) Changed(*fsm.Change)          {}
func (h *hearer) UsersChanged(*acl.Users)      {}
func (h *hearer) HearsChanges() bool           { return true }
func (h *hearer) ChangesEnd()                  {}
func (h *hearer) Missed()                      { h.note("missed") }

func (h *hearer) String() string {
	h.mu.Lock()
	defer h.mu.Unlock()
	return fmt.Sprint(h.heard)
}

// Messages that were published before a node started are not delivered to its clients.
func TestOldMessagesAreNotDelivered(t *testing.T) {
	t.Parallel()
	h := &hearer{}
	g := newGroup(t, 1, func(c *Config) { c.Listener = h })
	g.want(0, ":1\r\n", "PUBLISH c one")
	g.close(0)
	g.open(0)
	g.want(0, ":1\r\n", "PUBLISH c two")
	if got := h.String(); got != "[one two]" {
		t.Errorf("heard %s", got)
	}
}

// A node that gets a snapshot reports that it may have missed messages.
func TestSnapshotInsteadOfMessages(t *testing.T) {
	t.Parallel()
	hearers := []*hearer{{}, {}, {}}
	g := newGroup(t, 3, func(c *Config) { c.Listener, c.SnapshotBytes = hearers[c.Seed-1], 20_000 })
	g.want(0, ":1\r\n", "PUBLISH c one")
	down := (g.leader() + 1) % 3
	up := (down + 1) % 3
	g.close(down)
	for g.nodes[g.leader()].Status().FirstIndex < 200 {
		g.do(up, "SET k "+strings.Repeat("x", 100), "PUBLISH c lost")
	}
	g.open(down)
	g.do(down, "GET k") // waits for the snapshot
	g.want(down, ":1\r\n", "PUBLISH c two")
	if got := hearers[down].String(); !strings.Contains(got, "missed") || !strings.HasSuffix(got, " two]") {
		t.Errorf("heard %s", got)
	}
}
