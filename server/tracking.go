package server

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"redoubt/resp"
)

// tracking informs clients when keys that they have read change, so that they can keep values
// (CLIENT TRACKING):
//
//	the applier → backlog → readers of the key → outboxes
//
// A client must not keep an old value. Two rules guarantee this:
//
//  1. The client is recorded as a reader of a key before the command is executed.
//  2. Invalidations wait until the client has the replies to its current commands. So an
//     invalidation always comes after the value.
//
// If there are too many invalidations or too many keys, clients get one invalidation for all keys.
type tracking struct {
	server   *Server
	maxBytes int // limit for readers; maxTrackedBytes, but less in tests
	backlog  changeBacklog
	count    atomic.Int32 // number of clients; without any, changes are ignored

	mu       sync.Mutex // guards the following fields and all trackers
	clients  map[int64]*tracker
	readers  map[string][]int64 // clients that have read a key, sorted; some may have disconnected
	items    int                // number of clients in readers, over all keys
	bytes    int                // approximate memory of readers
	prefixes map[string]map[*tracker]struct{}
	lengths  map[int]int // number of prefixes by length
	pending  []*tracker  // clients with invalidations that can be sent
	watched  bool        // watchLeader is running
}

// tracker is a client that keeps values. The client's own connection may read what it has set
// itself without the lock.
type tracker struct {
	trackingOptions
	id       int64
	outbox   *outbox
	prefixes []string // for BCAST, sorted

	inFlight bool // commands are being executed
	pending  bool // the client is in tracking.pending
	news     []invalidation
	bytes    int  // size of news
	broken   bool // the connection for REDIRECT has ended
}

// invalidation is a message that keys have changed.
type invalidation struct {
	message *message
	index   uint64 // see changedKeys
}

const (
	// maxTrackedBytes limits the memory for keys that clients have read.
	maxTrackedBytes = 256 << 20
	// trackedKeyBytes is the memory of a key besides its name, and readerBytes the memory per
	// client.
	trackedKeyBytes = 96
	readerBytes     = 16
	// maxNewsBytes limits the invalidations that wait for earlier replies.
	maxNewsBytes = 256 << 10
)

func newTracking(s *Server) *tracking {
	return &tracking{
		server: s, maxBytes: maxTrackedBytes, clients: map[int64]*tracker{}, readers: map[string][]int64{},
		prefixes: map[string]map[*tracker]struct{}{}, lengths: map[int]int{},
	}
}

// isOn reports whether any client uses tracking.
func (t *tracking) isOn() bool { return t.count.Load() > 0 }

// changesEnd is called when the backlog has all changes of an entry.
func (t *tracking) changesEnd() { t.work(t.backlog.end()) }

// missed is called when changes are unknown, after a snapshot.
func (t *tracking) missed() {
	if t.isOn() {
		t.work(t.backlog.missed())
	}
}

// work starts the goroutine that handles the backlog, if start is true.
func (t *tracking) work(start bool) {
	if !start {
		return
	}
	go func() {
		for t.backlog.goesOn() {
			flushAll(t.sendPending())
		}
	}()
}

// catchUp sends the invalidations for all changes so far.
func (t *tracking) catchUp() { t.server.subscribers.flushSoon(t.sendPending()) }

// sendPending is like catchUp, but the caller flushes the outboxes.
func (t *tracking) sendPending() (unflushed []*outbox) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.lookUp()
	pending := t.pending
	t.pending = nil
	for _, c := range pending {
		if c.pending = false; !c.inFlight && !t.send(c, &unflushed) {
			t.addPending(c)
		}
	}
	return unflushed
}

// lookUp finds the clients for the changes in the backlog. The caller holds t.mu.
func (t *tracking) lookUp() {
	for _, c := range t.backlog.take() {
		if c.all {
			t.forgetReaders()
			for _, client := range t.clients {
				t.notify(client, invalidation{everything, 0})
			}
			continue
		}
		for _, key := range c.keys {
			t.invalidate(key, c.index)
		}
		if len(t.prefixes) > 0 {
			t.broadcast(&c)
		}
	}
}

func (t *tracking) forgetReaders() { t.readers, t.items, t.bytes = map[string][]int64{}, 0, 0 }

// invalidate informs the clients that have read a key. Each is informed once, until it reads the
// key again.
func (t *tracking) invalidate(key string, index uint64) {
	readers := t.readers[key]
	if len(readers) == 0 {
		return
	}
	news := invalidation{invalidationOf(key), index}
	var kept []int64
	for _, id := range readers {
		c := t.clients[id]
		if c == nil || c.bcast {
			continue
		}
		t.notify(c, news)
		if c.noLoop && c.inFlight && index != 0 { // with NOLOOP, own changes do not count
			kept = append(kept, id)
		}
	}
	t.items -= len(readers) - len(kept)
	t.bytes -= (len(readers) - len(kept)) * readerBytes
	if len(kept) > 0 {
		t.readers[key] = kept
		return
	}
	delete(t.readers, key)
	t.bytes -= len(key) + trackedKeyBytes
}

// broadcast informs clients that follow all keys with a prefix, with one message per prefix.
func (t *tracking) broadcast(c *changedKeys) {
	byPrefix := map[string][]string{}
	for _, key := range c.keys {
		for n := range t.lengths {
			if n <= len(key) && t.prefixes[key[:n]] != nil {
				byPrefix[key[:n]] = append(byPrefix[key[:n]], key)
			}
		}
	}
	for _, prefix := range slices.Sorted(maps.Keys(byPrefix)) {
		slices.Sort(byPrefix[prefix])
		news := invalidation{invalidationOf(slices.Compact(byPrefix[prefix])...), c.index}
		for client := range t.prefixes[prefix] {
			t.notify(client, news)
		}
	}
}

// notify adds an invalidation for a client. It is sent as soon as the rules allow.
func (t *tracking) notify(c *tracker, news invalidation) {
	if c.bytes += len(news.message.body) + trackedKeyBytes; c.bytes > maxNewsBytes || news.message == everything {
		clear(c.news)
		c.news, c.bytes, news = c.news[:0], 0, invalidation{everything, 0}
	}
	c.news = append(c.news, news)
	t.addPending(c)
}

// addPending adds a client with invalidations to t.pending. If the client has commands in progress,
// answered adds it later.
func (t *tracking) addPending(c *tracker) {
	if len(c.news) > 0 && !c.inFlight && !c.pending {
		c.pending = true
		t.pending = append(t.pending, c)
	}
}

// send moves the invalidations of a client to the outbox that it has chosen. It returns false if
// that outbox is not open yet.
func (t *tracking) send(c *tracker, unflushed *[]*outbox) bool {
	add := func(o *outbox, m *message) {
		if o.add(m) {
			*unflushed = append(*unflushed, o)
		}
	}
	to := c.outbox
	if c.redirect != 0 && len(c.news) > 0 {
		other := t.server.connection(c.redirect)
		if c.broken = other == nil || other.isLeaving(); c.broken {
			add(c.outbox, redirectBroken(c.redirect))
			c.news = nil
		} else if to = other.view().outbox; to == nil {
			return false
		}
	}
	if to.takesInvalidations(c.redirect != 0) && !c.outbox.conn.expelled.Load() {
		for _, news := range c.news {
			add(to, news.message)
		}
	}
	c.news, c.bytes = nil, 0
	return true
}

// note records that a client reads keys, or only that it has commands in progress.
func (t *tracking) note(c *tracker, keys [][]byte) {
	t.mu.Lock()
	defer t.mu.Unlock()
	c.inFlight = true
	for _, key := range keys {
		readers, known := t.readers[string(key)]
		i, has := slices.BinarySearch(readers, c.id)
		if has {
			continue
		}
		if !known {
			t.bytes += len(key) + trackedKeyBytes
		}
		t.readers[string(key)] = slices.Insert(readers, i, c.id)
		t.items++
		t.bytes += readerBytes
	}
	t.limit()
}

// limit forgets keys if there are too many, and informs their readers. The caller holds t.mu.
func (t *tracking) limit() {
	most := t.server.settings.load().TrackingMaxKeys
	isFull := func() bool { return most > 0 && len(t.readers) > most || t.bytes > t.maxBytes }
	for isFull() {
		for key := range t.readers { // the order of a map is random
			if t.invalidate(key, 0); !isFull() {
				return
			}
		}
	}
}

// applyLimit is called when the limit was changed.
func (t *tracking) applyLimit() {
	t.mu.Lock()
	t.limit()
	t.mu.Unlock()
	t.catchUp()
}

// answered is called when the client has the replies to all its commands.
func (t *tracking) answered(c *tracker) {
	t.mu.Lock()
	c.inFlight = false
	t.addPending(c)
	t.mu.Unlock()
	t.catchUp()
}

// dropOwn removes invalidations that come from the client's own commands, in the log entry at
// index.
func (t *tracking) dropOwn(c *tracker, index uint64) {
	t.catchUp()
	t.mu.Lock()
	defer t.mu.Unlock()
	c.news = slices.DeleteFunc(c.news, func(n invalidation) bool { return n.index == index })
}

// trackingFigures are the values for INFO.
type trackingFigures struct{ keys, items, prefixes int }

func (t *tracking) figures() trackingFigures {
	t.catchUp()
	t.mu.Lock()
	defer t.mu.Unlock()
	return trackingFigures{len(t.readers), t.items, len(t.prefixes)}
}

// invalidationHeads are the beginnings of invalidations in RESP2 and RESP3.
var invalidationHeads = [2][]byte{
	[]byte("*3\r\n$7\r\nmessage\r\n$20\r\n__redis__:invalidate\r\n"),
	[]byte(">2\r\n$10\r\ninvalidate\r\n"),
}

func invalidationOf(keys ...string) *message {
	body := resp.AppendArray(nil, len(keys))
	for _, key := range keys {
		body = resp.AppendBulkString(body, key)
	}
	return &message{heads: &invalidationHeads, body: body}
}

// everything is the invalidation of all keys.
var everything = &message{whole: [2][]byte{
	resp.AppendNull(slices.Clone(invalidationHeads[0]), 2),
	resp.AppendNull(slices.Clone(invalidationHeads[1]), 3),
}}

// redirectBroken returns the message that the connection for REDIRECT has ended. It is empty in
// RESP2.
func redirectBroken(id int64) *message {
	text := resp.AppendBulkString(resp.AppendPush(nil, 2, 3), "tracking-redir-broken")
	return &message{whole: [2][]byte{{}, resp.AppendInt(text, id)}}
}
