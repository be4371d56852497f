package pubsub

import (
	"slices"

	"redoubt/resp"
)

// TrackingOptions are the options of CLIENT TRACKING ON.
type TrackingOptions struct {
	Redirect      int64    // id of the client that receives the invalidations; 0 = this one
	Bcast         bool     // inform the client about all keys with its prefixes, not only those that it has read
	Prefixes      []string // for Bcast
	OptIn, OptOut bool
	NoLoop        bool // do not inform the client about its own changes
}

// TrackingState describes the tracking of a client, for CLIENT TRACKINGINFO and CLIENT LIST.
type TrackingState struct {
	TrackingOptions
	IsBroken bool // the client for REDIRECT has disconnected
}

// Tracker is a client that keeps values. Its own goroutine may read the options without the lock.
type Tracker struct {
	TrackingState
	PrefixBytes int // the memory of its prefixes

	id       int64
	receiver Receiver

	inFlight bool // commands are being executed
	pending  bool // the client is in Tracking.pending
	news     []invalidation
	bytes    int // size of news
}

// NewTracker returns the tracker of a client that is executing a command.
func NewTracker(id int64, r Receiver) *Tracker { return &Tracker{id: id, receiver: r, inFlight: true} }

const (
	// maxPrefixBytes limits the prefixes of one client. Each one counts with prefixBytes more.
	maxPrefixBytes = 64 << 10
	prefixBytes    = 64

	errPrefixesTooLong = "ERR the prefixes of a client are longer than 64 KB"
)

// Check returns what is wrong with new options, or "". c is nil for a client without tracking.
func (o *TrackingOptions) Check(c *Tracker) (errText string) {
	now := &TrackingOptions{Bcast: o.Bcast}
	if c != nil {
		now = &c.TrackingOptions
	}
	switch {
	case !o.Bcast && len(o.Prefixes) > 0:
		return resp.ErrPrefixNeedsBcast
	case o.Bcast != now.Bcast:
		return resp.ErrBcastSwitch
	case o.Bcast && (o.OptIn || o.OptOut):
		return resp.ErrBcastWithOpt
	case o.OptIn && o.OptOut:
		return resp.ErrOptinAndOptout
	case o.OptIn && now.OptOut, o.OptOut && now.OptIn:
		return resp.ErrOptSwitch
	}
	size := 0
	for _, p := range slices.Concat(now.Prefixes, o.Prefixes) {
		size += len(p) + prefixBytes
	}
	if size > maxPrefixBytes {
		return errPrefixesTooLong
	}
	for i, p := range o.Prefixes {
		for _, other := range now.Prefixes {
			if overlap(p, other) {
				return resp.PrefixOverlaps(p, "an existing", other)
			}
		}
		for _, other := range o.Prefixes[i+1:] {
			if overlap(p, other) {
				return resp.PrefixOverlaps(p, "another provided", other)
			}
		}
	}
	return ""
}

// overlap reports whether a key can begin with both prefixes.
func overlap(a, b string) bool {
	n := min(len(a), len(b))
	return a[:n] == b[:n]
}

// Join adds a client, or changes its options and adds prefixes.
func (t *Tracking) Join(c *Tracker, o TrackingOptions) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if o.Bcast && len(o.Prefixes) == 0 {
		o.Prefixes = []string{""}
	}
	for _, prefix := range o.Prefixes {
		t.prefixes.add(prefix, c)
	}
	o.Prefixes = slices.Concat(c.Prefixes, o.Prefixes) // a new list, because Describe has given away the old one
	slices.Sort(o.Prefixes)
	o.Prefixes = slices.Compact(o.Prefixes)
	c.TrackingState, c.PrefixBytes = TrackingState{TrackingOptions: o}, 0
	for _, prefix := range o.Prefixes {
		c.PrefixBytes += 2*len(prefix) + indexedBytes
	}
	t.clients[c.id] = c
	t.count.Store(int32(len(t.clients)))
	if !t.watched {
		t.watched = true
		go t.watchLeader()
	}
}

// Leave removes a client. The keys that it has read are forgotten when they change.
func (t *Tracking) Leave(c *Tracker) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.clients, c.id)
	t.count.Store(int32(len(t.clients)))
	for _, prefix := range c.Prefixes {
		t.prefixes.remove(prefix, c)
	}
	t.dropNews(c)
	c.inFlight = false
	if len(t.clients) == 0 {
		t.forgetReaders() // without clients, nobody reports changes any more
	}
}

// InvalidateAll makes a client delete everything that it has read so far.
func (t *Tracking) InvalidateAll(c *Tracker) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.notify(c, invalidation{t.everything, 0})
}

// Describe returns the state of a client. Without tracking, Redirect is -1.
func (t *Tracking) Describe(id int64) TrackingState {
	t.mu.Lock()
	defer t.mu.Unlock()
	if c := t.clients[id]; c != nil {
		return c.TrackingState
	}
	return TrackingState{TrackingOptions: TrackingOptions{Redirect: -1}}
}
