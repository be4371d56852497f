package server

import (
	"sync"
	"sync/atomic"

	"redoubt/fsm"
	"redoubt/internal/shrink"
)

// awaitedEntries has the clients that wait in XREAD with BLOCK. Reading changes nothing, so these
// clients wait on their own node only. They read again when an entry may have arrived.
//
// One log entry may change a key a million times, and thousands of clients may wait for that key. So a change is only
// noted, and the readers are visited once, at the end of the log entry.
type awaitedEntries struct {
	mu      sync.Mutex
	readers shrink.Map[awaitedKey, *keyReaders]
	count   atomic.Int64 // number of keys with readers

	// Only the applier uses these.
	changedKeys []*keyReaders // those with arrivals
	allChanged  bool
}

// keyReaders are the clients that wait for one key.
type keyReaders struct {
	conns    shrink.Map[*conn, *fsm.AwaitedEntry] // the first entry, if a client has named the key several times
	arrivals fsm.Arrivals                         // in the current log entry
}

type awaitedKey struct {
	db  int
	key string
}

// awaitedBytes returns the memory that add needs.
func awaitedBytes(entries []fsm.AwaitedEntry) (bytes int) {
	const entryBytes = 360 // with a map for its key
	for i := range entries {
		bytes += len(entries[i].Key) + entryBytes
	}
	return bytes
}

// add wakes a connection when a change may bring one of the entries. If the connection reads after
// add, it misses nothing. done removes it.
func (a *awaitedEntries) add(c *conn, db int, entries []fsm.AwaitedEntry) (done func()) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for i := range entries {
		k := awaitedKey{db, string(entries[i].Key)}
		if a.readers.Get(k) == nil {
			a.readers.Set(k, &keyReaders{})
		}
		conns := &a.readers.Get(k).conns
		if old := conns.Get(c); old == nil || !old.Includes(&entries[i]) {
			conns.Set(c, &entries[i])
		}
	}
	a.count.Store(int64(a.readers.Len()))
	return func() { a.remove(c, db, entries) }
}

func (a *awaitedEntries) remove(c *conn, db int, entries []fsm.AwaitedEntry) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for i := range entries {
		k := awaitedKey{db, string(entries[i].Key)}
		readers := a.readers.Get(k)
		if readers == nil { // the key is repeated
			continue
		}
		readers.conns.Delete(c)
		if readers.conns.Len() == 0 {
			a.readers.Delete(k)
		}
	}
	a.count.Store(int64(a.readers.Len()))
}

// changed notes a change for changesEnd.
func (a *awaitedEntries) changed(change *fsm.Change) {
	switch {
	case a.count.Load() == 0:
	case change.Event == "swapdb":
		a.allChanged = true
	case change.Key != nil: // a flush adds no entry
		a.keyChanged(change)
	}
}

func (a *awaitedEntries) keyChanged(change *fsm.Change) {
	a.mu.Lock()
	defer a.mu.Unlock()
	readers := a.readers.Get(awaitedKey{change.DB, string(change.Key)})
	if readers == nil {
		return
	}
	var none fsm.Arrivals
	wasListed := readers.arrivals != none
	readers.arrivals.Add(change)
	if !wasListed && readers.arrivals != none {
		a.changedKeys = append(a.changedKeys, readers)
	}
}

// changesEnd wakes the readers for which the log entry may have added something.
func (a *awaitedEntries) changesEnd() {
	if a.allChanged {
		a.wakeAll()
	}
	for _, readers := range a.changedKeys {
		a.wake(readers)
	}
	a.changedKeys, a.allChanged = nil, false
}

func (a *awaitedEntries) wake(readers *keyReaders) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for c, entry := range readers.conns.All() {
		if entry.MayCome(readers.arrivals) {
			c.notify(ready)
		}
	}
	readers.arrivals = fsm.Arrivals{}
}

func (a *awaitedEntries) wakeAll() {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, readers := range a.readers.All() {
		for c := range readers.conns.Keys() {
			c.notify(ready)
		}
	}
}
