package pubsub

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"redoubt/fsm"
	"redoubt/internal/shrink"
	"redoubt/raft"
	"redoubt/replica"
	"redoubt/resp"
)

// Node is the member of the cluster to which a hub belongs.
type Node interface {
	Recent() *replica.Status
	Call(ctx context.Context, to raft.NodeID, topic string, body []byte) ([]byte, error)
}

// Config has the dependencies of a Hub. Settings are functions, because they may change.
type Config struct {
	Node    Node
	Log     *slog.Logger
	Closing <-chan struct{} // closed when the server shuts down
	// ReportTimeout limits the wait until another node counts a subscriber.
	ReportTimeout func() time.Duration
	// MaxRemoteBytes limits the memory for the names of all other nodes; 0 = only the fixed limit of each.
	MaxRemoteBytes int
	// MaxQueueBytes limits the queue of messages, and the backlog of Tracking; 0 = only the fixed limit.
	MaxQueueBytes int
}

// Hub has the subscriptions of all clients of this node, and the messages for them:
//
//	the applier → queue → receivers
//
// The applier only adds a message to the queue. This takes as long for one subscriber as for a
// thousand. A goroutine does the rest, and ends when the queue is empty.
type Hub struct {
	config Config

	mu          sync.Mutex
	subscribers [kinds]shrink.Map[string, *subscriberSet]
	queue       []*Message
	bytes       int        // size of queue
	unflushed   []Receiver // those with messages that no goroutine is writing
	running     bool       // the goroutine is running

	patterns prefixIndex[string] // the names of audiences[Pattern]
	budget   matchBudget

	// See counts.go:
	recipients   []*recipient
	repeats      bool // a timer will call repeatReports
	others       map[raft.NodeID]*remoteCounts
	othersBudget matchBudget

	isMonitored atomic.Bool

	delivering sync.Mutex // held while the queue is emptied, so that messages keep their order
	// listing lets only one caller of Names wait for mu. Otherwise each message would wait behind all callers.
	listing sync.Mutex
}

// NewHub returns a hub without subscribers.
func NewHub(c Config) *Hub {
	h := &Hub{config: c, others: map[raft.NodeID]*remoteCounts{}}
	h.budget.limit, h.othersBudget.limit = maxStepsPerSecond, maxStepsPerSecond
	return h
}

// subscriberSet has the subscribers of one name.
type subscriberSet struct {
	heads   [2]Block // the beginning of each message, in RESP2 and RESP3
	members []*Subscription
	lent    bool   // a queued message uses members, so they must not change
	arena   *arena // nil before the first message
}

func newSubscriberSet(k Kind, name string) *subscriberSet {
	a := &subscriberSet{}
	for i := range a.heads {
		proto := 2 + i
		switch k {
		case Channel:
			a.heads[i].Bytes = resp.AppendBulkString(resp.AppendPush(nil, 3, proto), "message")
		case ShardChannel:
			a.heads[i].Bytes = resp.AppendBulkString(resp.AppendPush(nil, 3, proto), "smessage")
		case Pattern:
			a.heads[i].Bytes = resp.AppendBulkString(resp.AppendPush(nil, 4, proto), "pmessage")
			a.heads[i].Bytes = resp.AppendBulkString(a.heads[i].Bytes, name)
		case Monitor: // its lines have no head
		}
	}
	return a
}

// The memory of a subscriberSet besides its name. A pattern is also in the index, and in both heads.
const setBytes, indexedBytes = 240, 336

func subscriberSetBytes(k Kind, name string) int {
	if k == Pattern {
		return setBytes + indexedBytes + 2*len(name)
	}
	return setBytes
}

// Join activates subscriptions. They receive all later messages.
func (h *Hub) Join(list []*Subscription) {
	if len(list) == 0 {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, sub := range list {
		if sub.left {
			continue
		}
		a := h.subscribers[sub.Kind].Get(sub.Name)
		if a == nil {
			a = newSubscriberSet(sub.Kind, sub.Name)
			h.subscribers[sub.Kind].Set(sub.Name, a)
			sub.setBytes = subscriberSetBytes(sub.Kind, sub.Name)
			if sub.Kind == Pattern {
				h.patterns.add(prefixOf(sub.Name), sub.Name)
			}
		}
		sub.audience, sub.at = a, len(a.members)
		a.members = append(a.members, sub) // queued messages do not see the new element
		h.noteChange(sub.Kind, sub.Name, len(a.members) == 1)
	}
}

// Leave ends subscriptions. When it returns, all earlier messages are with their receivers.
func (h *Hub) Leave(list []*Subscription) {
	if len(list) == 0 {
		return
	}
	h.mu.Lock()
	for _, sub := range list {
		h.remove(sub)
	}
	h.mu.Unlock()
	h.Deliver()
}

// remove ends a subscription, if it has not ended yet. The caller holds h.mu.
func (h *Hub) remove(sub *Subscription) {
	a := sub.audience
	sub.audience, sub.left = nil, true
	if a == nil {
		return
	}
	if a.lent || len(a.members) < cap(a.members)/4 {
		a.members, a.lent = slices.Clone(a.members), false
	}
	last := len(a.members) - 1
	a.members[sub.at] = a.members[last]
	a.members[sub.at].at = sub.at
	a.members[last] = nil
	a.members = a.members[:last]
	if a.arena != nil && a.arena.blockBytes > 2*arenaBytes(last) {
		a.arena = nil
	}
	a.passOnMemory(sub)
	if last == 0 {
		h.subscribers[sub.Kind].Delete(sub.Name)
		if sub.Kind == Pattern {
			h.patterns.remove(prefixOf(sub.Name), sub.Name)
		}
	}
	h.noteChange(sub.Kind, sub.Name, false)
}

// passOnMemory lets the set count for another member, if it has counted for the one that has left.
func (a *subscriberSet) passOnMemory(left *Subscription) {
	bytes := subscriberSetBytes(left.Kind, left.Name) + len(left.Name) // the hub keeps the name of the first member
	if left.isHeir {
		left.Receiver.Inherit(-bytes)
	}
	if len(a.members) > 0 && (left.isHeir || left.setBytes > 0) {
		a.members[0].isHeir = true
		a.members[0].Receiver.Inherit(bytes)
	}
}

// maxQueuedBytes limits the queue. Above it, a goroutine that adds a message helps to empty the
// queue. This is work in memory only.
const maxQueuedBytes = 8 << 20

func (h *Hub) queueLimitBytes() int {
	return min(cmp.Or(h.config.MaxQueueBytes, maxQueuedBytes), maxQueuedBytes)
}

const (
	// queuedMessageBytes is the memory of a queued message besides its text.
	queuedMessageBytes = 128
	// receiverBytes is the memory that a message needs for each receiver. Counting it also limits the
	// time to empty the queue.
	receiverBytes = 32
)

// post queues a message for an audience and returns the number of receivers. The caller holds h.mu.
func (h *Hub) post(a *subscriberSet, body *Block) int {
	a.lent = true
	if size := arenaBytes(len(a.members)); a.arena == nil || size > 2*a.arena.blockBytes {
		a.arena = &arena{blockBytes: size}
	}
	h.bytes += len(body.Bytes) + queuedMessageBytes
	if n := len(h.queue); n == 0 || !h.queue[n-1].join(a, body) {
		h.queue = append(h.queue, &Message{
			to:    a.members,
			arena: a.arena,
			heads: &a.heads,
			body:  body,
			bytes: len(a.heads[0].Bytes) + len(body.Bytes),
		})
		h.bytes += len(a.members) * receiverBytes
	}
	h.run()
	return len(a.members)
}

// unlockAndDrain releases h.mu, and empties the queue if it is too long.
func (h *Hub) unlockAndDrain() {
	isFull := h.bytes > h.queueLimitBytes()
	h.mu.Unlock()
	if isFull {
		h.Deliver()
	}
}

// run starts the goroutine if it is not running. The caller holds h.mu.
func (h *Hub) run() {
	if h.running {
		return
	}
	h.running = true
	go func() {
		for {
			h.Deliver()
			h.mu.Lock()
			unflushed := h.unflushed
			h.unflushed = nil
			h.running = len(unflushed) > 0 || len(h.queue) > 0
			ended := !h.running
			h.mu.Unlock()
			if ended {
				return
			}
			flushAll(unflushed)
		}
	}()
}

// Deliver moves all queued messages to their receivers.
func (h *Hub) Deliver() {
	h.delivering.Lock()
	defer h.delivering.Unlock()
	h.mu.Lock()
	queue := h.queue
	h.queue, h.bytes = nil, 0
	h.mu.Unlock()
	var unflushed []Receiver
	for i, m := range queue {
		queue[i] = nil // only receivers count its text
		for _, sub := range m.to {
			if sub.Receiver.Add(m) {
				unflushed = append(unflushed, sub.Receiver)
			}
		}
	}
	h.flushSoon(unflushed)
}

// flushSoon lets the goroutine flush receivers.
func (h *Hub) flushSoon(unflushed []Receiver) {
	if len(unflushed) > 0 {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.unflushed = append(h.unflushed, unflushed...)
		h.run()
	}
}

// Publish queues a message and returns the number of its receivers.
func (h *Hub) Publish(m *fsm.Message) (receivers int) {
	h.mu.Lock()
	defer h.unlockAndDrain()
	var body *Block
	post := func(a *subscriberSet) {
		if a == nil {
			return
		}
		if body == nil {
			text := make([]byte, 0, len(m.Channel)+len(m.Text)+32)
			body = &Block{Bytes: resp.AppendBulk(resp.AppendBulk(text, m.Channel), m.Text)}
		}
		receivers += h.post(a, body)
	}
	kind := Channel
	if m.Shard {
		kind = ShardChannel
	}
	post(h.subscribers[kind].Get(string(m.Channel)))
	if !m.Shard {
		postTo := func(pattern string) { post(h.subscribers[Pattern].Get(pattern)) }
		h.budget.eachMatch(&h.patterns, m.Channel, postTo, func() bool {
			h.dropCostlyPatterns(m.Channel)
			return true
		})
	}
	if m.IsCounted {
		receivers += h.receiversElsewhere(kind, m)
	}
	return receivers
}

// countOwn returns the number of subscribers of a name on this node. The caller holds h.mu.
func (h *Hub) countOwn(k Kind, name string) int {
	if a := h.subscribers[k].Get(name); a != nil {
		return len(a.members)
	}
	return 0
}

// OwnNames returns, for each kind, the number of names with a subscriber on this node.
func (h *Hub) OwnNames() (n Counts) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for k, all := range h.subscribers {
		n[k] = all.Len()
	}
	return n
}

// Each calls visit for each active subscription. visit must not use the hub.
func (h *Hub) Each(visit func(*Subscription)) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, all := range h.subscribers {
		for _, a := range all.All() {
			for _, sub := range a.members {
				visit(sub)
			}
		}
	}
}

// Missed disconnects the subscribers, because this node has missed messages for them.
func (h *Hub) Missed() {
	clients := map[Receiver]struct{}{}
	h.Each(func(sub *Subscription) {
		if sub.Kind != Monitor {
			clients[sub.Receiver] = struct{}{}
		}
	})
	if len(clients) > 0 {
		h.config.Log.Warn("subscribers are disconnected: this node has missed messages for them",
			"event", "missed_messages", "clients", len(clients))
	}
	for c := range clients {
		c.Disconnect()
	}
}
