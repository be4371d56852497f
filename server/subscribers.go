package server

import (
	"slices"
	"sync"
	"sync/atomic"

	"redoubt/fsm"
	"redoubt/raft"
	"redoubt/resp"
)

// kind is a kind of subscription. Reports between nodes have these numbers.
type kind uint8

const (
	ofChannel kind = iota
	ofPattern
	ofShardChannel
	ofMonitor // the commands of this node; its only name is ""
	kinds
)

// subscribers has the subscriptions of all clients of this node, and the messages for them:
//
//	the applier → queue → the outboxes of the subscribers → their sockets
//
// The applier only adds a message to the queue. This takes as long for one subscriber as for a
// thousand. A goroutine does the rest, and ends when the queue is empty.
type subscribers struct {
	mu        sync.Mutex
	audiences [kinds]map[string]*audience
	queue     []*message
	bytes     int       // size of queue
	unflushed []*outbox // outboxes with messages that no goroutine is writing
	running   bool      // the goroutine is running

	patterns patternIndex // the names of audiences[ofPattern]
	budget   matchBudget

	// See census.go:
	recipients   []*recipient
	repeats      bool // a timer will call repeatReports
	others       map[raft.NodeID]*census
	othersBudget matchBudget

	monitors atomic.Int32 // number of clients that use MONITOR

	delivering sync.Mutex // held while the queue is emptied, so that messages keep their order
}

func (s *subscribers) init() {
	s.others = map[raft.NodeID]*census{}
	s.budget.limit, s.othersBudget.limit = maxStepsPerSecond, maxStepsPerSecond
}

// audience has the subscribers of one name.
type audience struct {
	name    []byte
	heads   [2][]byte // the beginning of each message, in RESP2 and RESP3
	members []*subscription
	lent    bool // a queued message uses members, so they must not change
}

func newAudience(k kind, name string) *audience {
	a := &audience{name: []byte(name)}
	for i := range a.heads {
		proto := 2 + i
		switch k {
		case ofChannel:
			a.heads[i] = resp.AppendBulkString(resp.AppendPush(nil, 3, proto), "message")
		case ofShardChannel:
			a.heads[i] = resp.AppendBulkString(resp.AppendPush(nil, 3, proto), "smessage")
		case ofPattern:
			a.heads[i] = resp.AppendBulkString(resp.AppendPush(nil, 4, proto), "pmessage")
			a.heads[i] = resp.AppendBulk(a.heads[i], a.name)
		}
	}
	return a
}

// subscription connects one client with one name.
type subscription struct {
	outbox *outbox
	kind   kind
	name   string
	// provisional: the cluster had not confirmed the client's login when it subscribed.
	provisional bool

	// Guarded by subscribers.mu:
	audience *audience // nil unless the subscription is active
	at       int       // position in audience.members
	left     bool
}

// message is on its way to its receivers. Short messages that follow each other for the same
// receivers are combined. So it takes no longer to queue a thousand of them than one.
type message struct {
	to    []*subscription
	heads *[2][]byte // the audience's heads, before each body
	body  []byte     // the part that all audiences share
	more  [][]byte   // the bodies of the combined messages
	bytes int        // total size with heads
	whole [2][]byte  // the complete text, built for the first receiver
}

// maxCopiedBytes is the longest body that is copied for each audience. There may be very many
// patterns that match a channel.
const maxCopiedBytes = 1 << 10

// join adds a message for an audience to m if both can be combined.
func (m *message) join(a *audience, body []byte) bool {
	size := len(a.heads[0]) + len(body)
	if m.heads != &a.heads || len(m.to) != len(a.members) || &m.to[0] != &a.members[0] ||
		len(m.body) > maxCopiedBytes || len(body) > maxCopiedBytes || m.bytes+size > maxJoinedBytes {
		return false
	}
	m.more = append(m.more, body)
	m.bytes += size
	return true
}

// text returns the message in a version of the protocol. A long message has two parts.
func (m *message) text(proto int) (first, second []byte) {
	i := proto - 2
	if len(m.body) > maxCopiedBytes {
		return m.heads[i], m.body
	}
	if m.whole[i] == nil {
		all := make([]byte, 0, m.bytes)
		all = append(append(all, m.heads[i]...), m.body...)
		for _, body := range m.more {
			all = append(append(all, m.heads[i]...), body...)
		}
		m.whole[i] = all
	}
	return m.whole[i], nil
}

// join activates subscriptions. They receive all later messages.
func (s *subscribers) join(list []*subscription) {
	if len(list) == 0 {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, sub := range list {
		if sub.left {
			continue
		}
		all := s.audiences[sub.kind]
		if all == nil {
			all = map[string]*audience{}
			s.audiences[sub.kind] = all
		}
		a := all[sub.name]
		if a == nil {
			a = newAudience(sub.kind, sub.name)
			if all[sub.name] = a; sub.kind == ofPattern {
				s.patterns.add(sub.name)
			}
		}
		s.noteChange(sub.kind, sub.name)
		if sub.kind == ofMonitor {
			s.monitors.Add(1)
		}
		sub.audience, sub.at = a, len(a.members)
		a.members = append(a.members, sub) // queued messages do not see the new element
	}
}

// leave ends subscriptions. When it returns, all earlier messages are in the outboxes.
func (s *subscribers) leave(list []*subscription) {
	if len(list) == 0 {
		return
	}
	s.mu.Lock()
	for _, sub := range list {
		s.remove(sub)
	}
	s.mu.Unlock()
	s.deliver()
}

// remove ends a subscription, if it has not ended yet. The caller holds s.mu.
func (s *subscribers) remove(sub *subscription) {
	a := sub.audience
	if sub.audience, sub.left = nil, true; a == nil {
		return
	}
	if sub.kind == ofMonitor {
		s.monitors.Add(-1)
	}
	if a.lent {
		a.members, a.lent = slices.Clone(a.members), false
	}
	last := len(a.members) - 1
	a.members[sub.at] = a.members[last]
	a.members[sub.at].at = sub.at
	a.members[last] = nil
	a.members = a.members[:last]
	if last == 0 {
		if delete(s.audiences[sub.kind], sub.name); sub.kind == ofPattern {
			s.patterns.remove(sub.name)
		}
	}
	s.noteChange(sub.kind, sub.name)
}

// maxQueuedBytes limits the queue. Above it, a goroutine that adds a message helps to empty the
// queue. This is work in memory only.
const maxQueuedBytes = 8 << 20

const (
	// queuedMessageBytes is the memory of a queued message besides its text.
	queuedMessageBytes = 128
	// receiverBytes is the memory that a message needs in each outbox. Counting it also limits the
	// time to empty the queue.
	receiverBytes = 32
)

// post queues a message for an audience and returns the number of receivers. The caller holds s.mu.
func (s *subscribers) post(a *audience, body []byte) int {
	a.lent = true
	s.bytes += len(body) + queuedMessageBytes
	if n := len(s.queue); n == 0 || !s.queue[n-1].join(a, body) {
		s.queue = append(s.queue, &message{to: a.members, heads: &a.heads, body: body, bytes: len(a.heads[0]) + len(body)})
		s.bytes += len(a.members) * receiverBytes
	}
	s.run()
	return len(a.members)
}

// relieve empties the queue if it is too long. The caller does not hold s.mu.
func (s *subscribers) relieve(queuedBytes int) {
	if queuedBytes > maxQueuedBytes {
		s.deliver()
	}
}

// run starts the goroutine if it is not running. The caller holds s.mu.
func (s *subscribers) run() {
	if s.running {
		return
	}
	s.running = true
	go func() {
		for {
			s.deliver()
			s.mu.Lock()
			unflushed := s.unflushed
			s.unflushed = nil
			s.running = len(unflushed) > 0 || len(s.queue) > 0
			ended := !s.running
			s.mu.Unlock()
			if ended {
				return
			}
			flushAll(unflushed)
		}
	}()
}

// deliver moves all queued messages to the outboxes.
func (s *subscribers) deliver() {
	s.delivering.Lock()
	defer s.delivering.Unlock()
	s.mu.Lock()
	queue := s.queue
	s.queue, s.bytes = nil, 0
	s.mu.Unlock()
	var unflushed []*outbox
	for _, m := range queue {
		for _, sub := range m.to {
			if sub.outbox.add(m) {
				unflushed = append(unflushed, sub.outbox)
			}
		}
	}
	s.flushSoon(unflushed)
}

// flushSoon lets the goroutine flush outboxes.
func (s *subscribers) flushSoon(unflushed []*outbox) {
	if len(unflushed) > 0 {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.unflushed = append(s.unflushed, unflushed...)
		s.run()
	}
}

// Published implements replica.Listener.
func (s *Server) Published(m *fsm.Message) (receivers int) {
	subs := &s.subscribers
	subs.mu.Lock()
	var body []byte
	post := func(a *audience) {
		if a == nil {
			return
		}
		if body == nil {
			body = make([]byte, 0, len(m.Channel)+len(m.Text)+32)
			body = resp.AppendBulk(resp.AppendBulk(body, m.Channel), m.Text)
		}
		receivers += subs.post(a, body)
	}
	kind := ofChannel
	if m.Shard {
		kind = ofShardChannel
	}
	post(subs.audiences[kind][string(m.Channel)])
	if !m.Shard {
		subs.budget.eachMatch(&subs.patterns, m.Channel, func(pattern string) { post(subs.audiences[ofPattern][pattern]) }, func() bool {
			s.dropCostlyPatterns(m.Channel)
			return true
		})
	}
	if m.IsCounted {
		receivers += subs.receiversElsewhere(kind, m)
	}
	queued := subs.bytes
	subs.mu.Unlock()
	subs.relieve(queued)
	return receivers
}

// show sends a line to all clients that use MONITOR.
func (s *subscribers) show(line []byte) {
	s.mu.Lock()
	if a := s.audiences[ofMonitor][""]; a != nil {
		s.post(a, line)
	}
	queued := s.bytes
	s.mu.Unlock()
	s.relieve(queued)
}

// countOwn returns the number of subscribers of a name on this node. The caller holds s.mu.
func (s *subscribers) countOwn(k kind, name string) int {
	if a := s.audiences[k][name]; a != nil {
		return len(a.members)
	}
	return 0
}

// figures returns, for each kind, the number of names with a subscriber.
func (s *subscribers) figures() (n [kinds]int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for k, all := range s.audiences {
		n[k] = len(all)
	}
	return n
}

// Changed implements replica.Listener.
func (s *Server) Changed(c *fsm.Change) {
	if c.Event == fsm.FunctionEvent {
		return // clients neither wait for functions nor keep them
	}
	s.awaited.changed(c)
	if s.tracking.isOn() {
		s.tracking.backlog.add(c)
	}
}

// ChangesEnd implements replica.Listener.
func (s *Server) ChangesEnd() { s.tracking.changesEnd() }

// HearsChanges implements replica.Listener.
func (s *Server) HearsChanges() bool { return s.awaited.count.Load() > 0 || s.tracking.isOn() }

// Missed implements replica.Listener. It disconnects the subscribers, because they have missed
// messages.
func (s *Server) Missed() {
	s.awaited.wakeAll()
	s.tracking.missed()
	subs := &s.subscribers
	subs.mu.Lock()
	clients := map[*conn]struct{}{}
	for _, kind := range []kind{ofChannel, ofPattern, ofShardChannel} {
		for _, a := range subs.audiences[kind] {
			for _, sub := range a.members {
				clients[sub.outbox.conn] = struct{}{}
			}
		}
	}
	subs.mu.Unlock()
	if len(clients) > 0 {
		s.log.Warn("subscribers are disconnected: this node has missed messages for them", "event", "missed_messages", "clients", len(clients))
	}
	for c := range clients {
		c.kill()
	}
}
