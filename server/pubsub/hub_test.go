package pubsub

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"redoubt/fsm"
	"redoubt/internal/await"
	"redoubt/raft"
	"redoubt/replica"
)

// member is a node whose RPCs go directly to the other hubs. They get no answer while isMute is set.
type member struct {
	status replica.Status
	hubs   map[raft.NodeID]*Hub
	isMute atomic.Bool
	isCut  atomic.Bool // calls fail at once
}

func (m *member) Recent() *replica.Status { return &m.status }

func (m *member) Call(ctx context.Context, to raft.NodeID, _ string, body []byte) ([]byte, error) {
	if m.isMute.Load() {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	if m.isCut.Load() {
		return nil, errors.New("no link")
	}
	answer, ok := m.hubs[to].TakeReport(body)
	if !ok {
		return nil, errors.New("refused")
	}
	return answer, nil
}

// startHubs returns the hubs of three nodes.
func startHubs(t *testing.T) (list []*Hub) {
	members := []raft.Member{{ID: "n1"}, {ID: "n2"}, {ID: "n3"}}
	hubs := map[raft.NodeID]*Hub{}
	for _, m := range members {
		node := &member{hubs: hubs}
		node.status.ID, node.status.Leader, node.status.Config.Members = m.ID, "n1", members
		hubs[m.ID] = NewHub(Config{
			Node: node, Log: slog.New(slog.DiscardHandler), Closing: t.Context().Done(),
			ReportTimeout: func() time.Duration { return await.Patience },
		})
		list = append(list, hubs[m.ID])
	}
	return list
}

// client is a Receiver that keeps what it gets.
type client struct {
	proto          int
	subs           Subscriptions
	isDisconnected atomic.Bool

	mu   sync.Mutex
	text []byte
}

func (c *client) Flush()                       {}
func (c *client) Disconnect()                  { c.isDisconnected.Store(true) }
func (c *client) TakesInvalidations(bool) bool { return true }
func (c *client) IsRevoked() bool              { return false }
func (c *client) Inherit(int)                  {}

func (c *client) Add(m *Message) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	first, second := m.Text(c.proto)
	c.text = append(append(c.text, first.Bytes()...), second.Bytes()...)
	return true
}

func (c *client) received() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return string(c.text)
}

// subscribe returns a new client whose subscriptions all nodes count.
func subscribe(h *Hub, k Kind, names ...string) *client {
	c := &client{proto: 2}
	for _, name := range names {
		c.subs.Add(&Subscription{Receiver: c, Kind: k, Name: name})
	}
	h.Join(c.subs.New)
	h.AwaitReports()
	return c
}

// A goroutine that adds a message to a full queue must help to empty it. The time for that depends on
// the number of messages times receivers. So the size of the queue counts both.
func TestQueueIsBoundedInMessagesTimesReceivers(t *testing.T) {
	subs := &Hub{running: true} // no goroutine empties the queue
	a, b := newSubscriberSet(Channel, "c"), newSubscriberSet(Pattern, "*")
	a.members, b.members = make([]*Subscription, 1000), make([]*Subscription, 1000)
	for range 500 {
		subs.post(a, &Block{Bytes: []byte("short")})
		subs.post(b, &Block{Bytes: []byte("short")})
	}
	if subs.bytes <= maxQueuedBytes {
		t.Errorf("a million messages to deliver count as %d bytes", subs.bytes)
	}
}

// Messages may be combined in the queue. Each subscriber still gets them in order, in its protocol, and
// only those after its subscription.
func TestCombinedMessages(t *testing.T) {
	h := startHubs(t)[0]
	early, resp3 := subscribe(h, Channel, "c"), subscribe(h, Channel, "c")
	resp3.proto = 3
	var pattern, latest *client
	texts := []string{"0", "1", "2", strings.Repeat("x", maxCopiedBytes+1), "4", "5"}
	h.delivering.Lock() // from now on messages stay in the queue
	for i, text := range texts {
		switch i {
		case 2:
			pattern = subscribe(h, Pattern, "*")
		case 5:
			latest = subscribe(h, Channel, "c")
		}
		h.Publish(&fsm.Message{Channel: []byte("c"), Text: []byte(text)})
	}
	h.delivering.Unlock()
	h.Deliver()
	for _, r := range []struct {
		*client
		head string
		from int
	}{
		{early, "*3\r\n$7\r\nmessage\r\n", 0},
		{resp3, ">3\r\n$7\r\nmessage\r\n", 0},
		{pattern, "*4\r\n$8\r\npmessage\r\n$1\r\n*\r\n", 2},
		{latest, "*3\r\n$7\r\nmessage\r\n", 5},
	} {
		want := ""
		for _, text := range texts[r.from:] {
			want += fmt.Sprintf("%s$1\r\nc\r\n$%d\r\n%s\r\n", r.head, len(text), text)
		}
		if got := r.received(); got != want {
			t.Fatalf("got %.200q, want %.200q", got, want)
		}
	}
}

func TestSubscriptionsCountBeforeTheyAreActive(t *testing.T) {
	hub := startHubs(t)[0]
	for kind := range Monitor {
		var subs Subscriptions
		subs.Add(&Subscription{Kind: kind, Name: "news"})
		before := subs.MemoryBytes()
		hub.Join(subs.New)
		subs.Activated()
		if after := subs.MemoryBytes(); after != before {
			t.Errorf("kind %d counts %d bytes, and then %d", kind, before, after)
		}
	}
}

func TestMessagesShareALongPattern(t *testing.T) {
	h := &Hub{running: true}
	a := newSubscriberSet(Pattern, strings.Repeat("*", 3000))
	a.members = make([]*Subscription, 1)
	h.post(a, &Block{Bytes: []byte("short")})
	if first, _ := h.queue[0].Text(2); first.Block != &a.heads[0] {
		t.Errorf("the message has a copy of %d bytes", first.Len())
	}
}
