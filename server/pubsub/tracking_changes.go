package pubsub

import (
	"sync"

	"redoubt/fsm"
)

// changedKeys are keys that have changed together for one reason.
type changedKeys struct {
	all   bool // any key may have changed
	keys  []string
	index uint64 // the log entry whose commands have changed the keys; 0 for other reasons
}

// changeBacklog has the changes that were not handled yet. The applier adds to it and never waits.
// Above a limit, the backlog only records that any key may have changed.
type changeBacklog struct {
	entry      []changedKeys // changes of the current entry; used by the applier's goroutine only
	entryBytes int

	mu      sync.Mutex
	changes []changedKeys
	bytes   int
	running bool // the goroutine that handles the backlog is running
}

// changedKeyBytes is the memory of a changed key besides its name.
const changedKeyBytes = 32

// Changed records a change of the current entry. Only the applier may call it.
func (t *Tracking) Changed(c *fsm.Change) {
	b := &t.backlog
	b.entryBytes += len(c.Key) + changedKeyBytes
	if c.Key == nil || b.entryBytes > t.hub.queueLimitBytes() {
		clear(b.entry)
		b.entry = append(b.entry[:0], changedKeys{all: true})
		return
	}
	index := c.Index
	if !c.Own {
		index = 0
	}
	last := len(b.entry) - 1
	if last < 0 || b.entry[last].all || b.entry[last].index != index {
		b.entry = append(b.entry, changedKeys{index: index})
		last++
	}
	keys := &b.entry[last].keys
	if n := len(*keys); n == 0 || (*keys)[n-1] != string(c.Key) { // SETEX reports two changes of one key
		*keys = append(*keys, string(c.Key))
	}
}

// ChangesEnd adds the changes of the current entry to the backlog. Only the applier may call it.
func (t *Tracking) ChangesEnd() {
	if b := &t.backlog; len(b.entry) > 0 {
		t.extendBacklog(b.entry, b.entryBytes)
		clear(b.entry)
		b.entry, b.entryBytes = b.entry[:0], 0
	}
}

// Missed records that any key may have changed, for example after a snapshot.
func (t *Tracking) Missed() {
	if t.IsOn() {
		t.extendBacklog([]changedKeys{{all: true}}, changedKeyBytes)
	}
}

// extendBacklog adds changes, and starts the goroutine that handles them.
func (t *Tracking) extendBacklog(changes []changedKeys, bytes int) {
	b := &t.backlog
	b.mu.Lock()
	defer b.mu.Unlock()
	b.changes = append(b.changes, changes...)
	b.bytes += bytes
	if b.bytes > t.hub.queueLimitBytes() {
		b.changes, b.bytes = []changedKeys{{all: true}}, 0
	}
	if b.running {
		return
	}
	b.running = true
	go func() {
		for b.goesOn() {
			flushAll(t.sendPending())
		}
	}()
}

// take returns the backlog and clears it.
func (b *changeBacklog) take() []changedKeys {
	b.mu.Lock()
	defer b.mu.Unlock()
	changes := b.changes
	b.changes, b.bytes = nil, 0
	return changes
}

// goesOn reports whether there are more changes. If not, the goroutine that handles them must end.
func (b *changeBacklog) goesOn() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.running = len(b.changes) > 0
	return b.running
}
