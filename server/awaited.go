package server

import (
	"sync"
	"sync/atomic"

	"redoubt/fsm"
)

// awaitedEntries has the clients that wait in XREAD with BLOCK. Reading changes nothing, so these
// clients wait on their own node only. They read again when an entry may have arrived.
type awaitedEntries struct {
	mu      sync.Mutex
	readers map[awaitedKey]map[*fsm.AwaitedEntry]*conn
	count   atomic.Int64 // number of readers
}

type awaitedKey struct {
	db  int
	key string
}

// add wakes a connection when a change may bring one of the entries. If the connection reads after
// add, it misses nothing. done removes it.
func (a *awaitedEntries) add(c *conn, db int, entries []fsm.AwaitedEntry) (done func()) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.readers == nil {
		a.readers = map[awaitedKey]map[*fsm.AwaitedEntry]*conn{}
	}
	for i := range entries {
		k := awaitedKey{db, string(entries[i].Key)}
		if a.readers[k] == nil {
			a.readers[k] = map[*fsm.AwaitedEntry]*conn{}
		}
		a.readers[k][&entries[i]] = c
	}
	a.count.Store(int64(len(a.readers)))
	return func() { a.remove(db, entries) }
}

func (a *awaitedEntries) remove(db int, entries []fsm.AwaitedEntry) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for i := range entries {
		k := awaitedKey{db, string(entries[i].Key)}
		delete(a.readers[k], &entries[i])
		if len(a.readers[k]) == 0 {
			delete(a.readers, k)
		}
	}
	a.count.Store(int64(len(a.readers)))
}

// changed wakes the readers that may be interested in a change.
func (a *awaitedEntries) changed(change *fsm.Change) {
	switch {
	case a.count.Load() == 0:
	case change.Key == nil: // flushdb or swapdb
		a.wakeAll()
	default:
		a.mu.Lock()
		defer a.mu.Unlock()
		for entry, c := range a.readers[awaitedKey{change.DB, string(change.Key)}] {
			if entry.MayCome(change) {
				c.notify(ready)
			}
		}
	}
}

func (a *awaitedEntries) wakeAll() {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, readers := range a.readers {
		for _, c := range readers {
			c.notify(ready)
		}
	}
}
