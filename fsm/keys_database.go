package fsm

import (
	"slices"

	"redoubt/resp"
)

// Commands on whole databases.

// dbSize also counts expired keys that were not removed yet, as Redis does.
func dbSize(c *call) { c.int(int64(c.store.space.Len(c.db))) }

func flushDB(c *call) {
	if c.flushOption() {
		c.flush(c.db)
		c.ok()
	}
}

func flushAll(c *call) {
	if c.flushOption() {
		for db := range c.store.databases() {
			if db == c.db || c.store.space.Len(db) > 0 {
				c.flush(db)
			}
		}
		c.ok()
	}
}

// flush removes all keys of a database. It reports this even if the database is empty: clients
// may have cached older values and must discard them.
func (c *call) flush(db int) {
	c.store.observer.changedBy([][]byte{[]byte("FLUSHDB")}, db, "flushdb", nil, true)
	c.store.space.Flush(db)
	c.databaseChanged(db)
}

// databaseChanged records that the clients that wait in a database must be examined.
func (c *call) databaseChanged(db int) {
	c.store.dataChanged()
	c.count(c.store.waiters.bytes / (waitedKeyBytes / waitedKeySteps))
	c.store.waiters.databaseChanged(db)
}

// flushOption checks ASYNC and SYNC. They make no difference: the garbage collector frees the
// keys later in both cases. If flushOption returns false, an error was replied.
func (c *call) flushOption() bool {
	if len(c.args) == 1 || len(c.args) == 2 && (optionIs(c.args[1], "sync") || optionIs(c.args[1], "async")) {
		return true
	}
	c.err(resp.ErrSyntax)
	return false
}

// swap exchanges two databases. For WATCH, every key in them has changed.
func (c *call) swap(a, b int) {
	if a == b {
		return
	}
	c.store.space.Swap(a, b)
	c.store.swapped = slices.Clone(c.store.swapped)
	c.store.swapped[a], c.store.swapped[b] = c.version, c.version
	c.databaseChanged(a)
	c.databaseChanged(b)
	c.store.observer.changed(a, "swapdb", nil, true)
}

func swapDB(c *call) {
	a, ok1 := parseInt(c.args[1])
	b, ok2 := parseInt(c.args[2])
	switch {
	case !ok1 || a != int64(int32(a)):
		c.err(resp.ErrFirstDBIndex)
	case !ok2 || b != int64(int32(b)):
		c.err(resp.ErrSecondDBIndex)
	case !c.isDatabase(a) || !c.isDatabase(b):
		c.err(resp.ErrDBIndex)
	default:
		c.swap(int(a), int(b))
		c.ok()
	}
}
