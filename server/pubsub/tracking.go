package pubsub

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"redoubt/internal/shrink"
	"redoubt/resp"
)

// Tracking informs clients when keys that they have read change, so that they can keep values
// (CLIENT TRACKING):
//
//	the applier → backlog → readers of the key → receivers
//
// A client must not keep an old value. Two rules guarantee this:
//
//  1. The client is recorded as a reader of a key before the command is executed.
//  2. Invalidations wait until the client has the replies to its current commands. So an
//     invalidation always comes after the value.
//
// If there are too many invalidations or too many keys, clients get one invalidation for all keys.
type Tracking struct {
	hub     *Hub
	config  TrackingConfig
	backlog changeBacklog
	// everything is the invalidation of all keys.
	everything *Message
	bytes      atomic.Int64 // approximate memory of readers; it changes under mu
	count      atomic.Int32 // number of clients; without any, changes are ignored

	mu        sync.Mutex // guards the following fields and all trackers
	clients   map[int64]*Tracker
	readers   shrink.Map[string, []int64] // clients that have read a key, sorted; some may have disconnected
	items     int                         // number of clients in readers, over all keys
	prefixes  prefixIndex[*Tracker]
	pending   []*Tracker // clients with invalidations that can be sent
	newsBytes int        // the memory of the news of all clients
	watched   bool       // watchLeader is running
}

// invalidation is a message that keys have changed.
type invalidation struct {
	message *Message
	index   uint64 // the entry that has changed the keys; 0 for other reasons
}

// hold and release return how much memory a client's invalidation adds or frees. Clients share its text, which is
// copied when it is sent.
func (n invalidation) hold() int    { return receiverBytes + 2*n.message.body.Hold() }
func (n invalidation) release() int { return receiverBytes + 2*n.message.body.Release() }

const (
	// maxTrackedBytes limits the memory for keys that clients have read.
	maxTrackedBytes = 256 << 20
	// trackedKeyBytes is the memory of a key besides its name, and readerBytes the memory per
	// client.
	trackedKeyBytes = 96
	readerBytes     = 16
	// maxNewsBytes limits the invalidations that wait for earlier replies.
	maxNewsBytes = 256 << 10
	// bytesPerLimit is by how much one command may pass the limit, besides one key.
	bytesPerLimit = 128 << 10
)

// TrackingConfig has the dependencies of Tracking.
type TrackingConfig struct {
	// MaxKeys limits the keys whose readers are recorded; 0 = no limit.
	MaxKeys func() int
	// MaxBytes limits their memory, and that of the invalidations that wait; 0 = only the fixed limit.
	MaxBytes func() int64
	// Find returns the client with an id, for REDIRECT; nil: it is not connected.
	Find func(id int64) Receiver
}

// NewTracking returns a Tracking without clients. The goroutine of the hub flushes its receivers.
func NewTracking(h *Hub, c TrackingConfig) *Tracking {
	return &Tracking{
		hub:        h,
		config:     c,
		everything: invalidationOfAll(),
		clients:    map[int64]*Tracker{},
	}
}

// IsOn reports whether any client uses tracking.
func (t *Tracking) IsOn() bool { return t.count.Load() > 0 }

// CatchUp sends the invalidations for all changes so far.
func (t *Tracking) CatchUp() { t.hub.flushSoon(t.sendPending()) }

// sendPending is like CatchUp, but the caller flushes the receivers.
func (t *Tracking) sendPending() (unflushed []Receiver) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.lookUp()
	pending := t.pending
	t.pending = nil
	for _, c := range pending {
		c.pending = false
		if !c.inFlight {
			t.send(c, &unflushed)
		}
	}
	return unflushed
}

// lookUp finds the clients for the changes in the backlog. The caller holds t.mu.
func (t *Tracking) lookUp() {
	for _, c := range t.backlog.take() {
		if c.all {
			t.forgetReaders()
			for _, client := range t.clients {
				t.notify(client, invalidation{t.everything, 0})
			}
			continue
		}
		for _, key := range c.keys {
			t.invalidate(key, c.index)
		}
		if t.prefixes.byPrefix.Len() > 0 {
			t.broadcast(&c)
		}
	}
}

func (t *Tracking) forgetReaders() {
	t.readers, t.items = shrink.Map[string, []int64]{}, 0
	t.bytes.Store(0)
}

// Bytes returns the memory for the keys that clients have read. It takes no lock.
func (t *Tracking) Bytes() int64 { return t.bytes.Load() }

// invalidate informs the clients that have read a key. Each is informed once, until it reads the
// key again.
func (t *Tracking) invalidate(key string, index uint64) {
	readers := t.readers.Get(key)
	if len(readers) == 0 {
		return
	}
	news := invalidation{t.invalidationOf(key), index}
	var kept []int64
	for _, id := range readers {
		c := t.clients[id]
		if c == nil || c.Bcast {
			continue
		}
		t.notify(c, news)
		if c.NoLoop && c.inFlight && index != 0 { // with NOLOOP, own changes do not count
			kept = append(kept, id)
		}
	}
	t.items -= len(readers) - len(kept)
	t.bytes.Add(-int64((len(readers) - len(kept)) * readerBytes))
	if len(kept) > 0 {
		t.readers.Set(key, kept)
		return
	}
	t.readers.Delete(key)
	t.bytes.Add(-int64(len(key) + trackedKeyBytes))
}

// broadcast informs clients that follow all keys with a prefix, with one message per prefix.
func (t *Tracking) broadcast(c *changedKeys) {
	slices.Sort(c.keys) // so the keys of each prefix follow each other, and need no list of their own
	keys := slices.Compact(c.keys)
	byPrefix := map[string][]string{}
	for i, key := range keys {
		for n := range t.prefixes.lengthsWithin(len(key)) {
			if t.prefixes.byPrefix.Get(key[:n]) != nil {
				byPrefix[key[:n]] = keys[i-len(byPrefix[key[:n]]) : i+1]
			}
		}
	}
	for _, prefix := range slices.Sorted(maps.Keys(byPrefix)) {
		news := invalidation{t.invalidationOf(byPrefix[prefix]...), c.index}
		for client := range t.prefixes.byPrefix.Get(prefix).All() {
			t.notify(client, news)
		}
	}
}

// notify adds an invalidation for a client. It is sent as soon as the rules allow.
func (t *Tracking) notify(c *Tracker, news invalidation) {
	c.bytes += news.message.bytes + trackedKeyBytes
	if c.bytes > maxNewsBytes || news.message == t.everything {
		t.dropNews(c)
		news = invalidation{t.everything, 0}
	}
	t.newsBytes += news.hold()
	c.news = append(c.news, news)
	t.addPending(c)
}

func (t *Tracking) dropNews(c *Tracker) {
	for _, news := range c.news {
		t.newsBytes -= news.release()
	}
	c.news, c.bytes = nil, 0
}

// addPending adds a client with invalidations to t.pending. If the client has commands in progress,
// Answered adds it later.
func (t *Tracking) addPending(c *Tracker) {
	if len(c.news) > 0 && !c.inFlight && !c.pending {
		c.pending = true
		t.pending = append(t.pending, c)
	}
}

// send moves the invalidations of a client to the receiver that it has chosen.
func (t *Tracking) send(c *Tracker, unflushed *[]Receiver) {
	add := func(r Receiver, m *Message) {
		if r.Add(m) {
			*unflushed = append(*unflushed, r)
		}
	}
	to := c.receiver
	if c.Redirect != 0 && len(c.news) > 0 {
		other := t.config.Find(c.Redirect)
		c.IsBroken = other == nil
		if c.IsBroken {
			add(c.receiver, redirectBroken(c.Redirect))
			t.dropNews(c)
		} else {
			to = other
		}
	}
	if to.TakesInvalidations(c.Redirect != 0) && !c.receiver.IsRevoked() {
		for _, news := range c.news {
			add(to, news.message)
		}
	}
	t.dropNews(c)
}

// Note records that a client reads keys, or only that it has commands in progress.
func (t *Tracking) Note(c *Tracker, keys [][]byte) {
	if len(keys) == 0 && c.inFlight {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	c.inFlight = true
	addedBytes := 0
	for _, key := range keys {
		if len(key) > maxNewsBytes { // its change would invalidate all keys too, so it needs no copy
			t.notify(c, invalidation{t.everything, 0})
			continue
		}
		readers := t.readers.Get(string(key))
		i, has := slices.BinarySearch(readers, c.id)
		if has {
			continue
		}
		if readers == nil {
			t.bytes.Add(int64(len(key) + trackedKeyBytes))
		}
		t.readers.Set(string(key), slices.Insert(readers, i, c.id))
		t.items++
		t.bytes.Add(readerBytes)
		addedBytes += len(key) + trackedKeyBytes
		if addedBytes >= bytesPerLimit {
			addedBytes = 0
			t.limit()
		}
	}
	t.limit()
}

func (t *Tracking) maxBytes() int64 {
	return min(cmp.Or(t.config.MaxBytes(), maxTrackedBytes), maxTrackedBytes)
}

// limit forgets keys if there are too many, and informs their readers. The caller holds t.mu.
func (t *Tracking) limit() {
	most, maxBytes := t.config.MaxKeys(), t.maxBytes()
	isFull := func() bool { return most > 0 && t.readers.Len() > most || t.Bytes() > maxBytes }
	for isFull() {
		for key := range t.readers.All() { // the order of a map is random
			t.invalidate(key, 0)
			if !isFull() {
				return
			}
		}
	}
}

// ApplyLimit is called when the limit was changed.
func (t *Tracking) ApplyLimit() {
	t.mu.Lock()
	t.limit()
	t.mu.Unlock()
	t.CatchUp()
}

// Answered is called when the client has the replies to all its commands.
func (t *Tracking) Answered(c *Tracker) {
	t.mu.Lock()
	c.inFlight = false
	t.addPending(c)
	t.mu.Unlock()
	t.CatchUp()
}

// DropOwn removes invalidations that come from the client's own commands, in the log entry at
// index.
func (t *Tracking) DropOwn(c *Tracker, index uint64) {
	t.CatchUp()
	t.mu.Lock()
	defer t.mu.Unlock()
	c.news = slices.DeleteFunc(c.news, func(n invalidation) bool {
		if n.index == index {
			t.newsBytes -= n.release()
		}
		return n.index == index
	})
}

// Clients returns the number of clients that use tracking.
func (t *Tracking) Clients() int { return int(t.count.Load()) }

// Figures returns the numbers of keys with readers, of their readers, and of prefixes.
func (t *Tracking) Figures() (keys, items, prefixes int) {
	t.CatchUp()
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.readers.Len(), t.items, t.prefixes.byPrefix.Len()
}

// invalidationHeads are the beginnings of invalidations in RESP2 and RESP3.
var invalidationHeads = [2]Block{
	{Bytes: []byte("*3\r\n$7\r\nmessage\r\n$20\r\n__redis__:invalidate\r\n")},
	{Bytes: []byte(">2\r\n$10\r\ninvalidate\r\n")},
}

// invalidationOf returns t.everything if there is no room for the names.
func (t *Tracking) invalidationOf(keys ...string) *Message {
	bytes := 0
	for _, key := range keys {
		bytes += len(key)
	}
	if bytes > maxNewsBytes || t.newsBytes > maxNewsBytes && int64(t.newsBytes) > t.maxBytes() {
		return t.everything
	}
	body := resp.AppendArray(nil, len(keys))
	for _, key := range keys {
		body = resp.AppendBulkString(body, key)
	}
	return &Message{heads: &invalidationHeads, body: &Block{Bytes: body}, bytes: len(body)}
}

func invalidationOfAll() *Message {
	return &Message{body: &Block{}, whole: [2]Span{
		spanOf(resp.AppendNull(slices.Clone(invalidationHeads[0].Bytes), 2)),
		spanOf(resp.AppendNull(slices.Clone(invalidationHeads[1].Bytes), 3)),
	}}
}

// redirectBroken returns the message that the connection for REDIRECT has ended. It is empty in
// RESP2.
func redirectBroken(id int64) *Message {
	text := resp.AppendBulkString(resp.AppendPush(nil, 2, 3), "tracking-redir-broken")
	return &Message{whole: [2]Span{spanOf(nil), spanOf(resp.AppendInt(text, id))}}
}
