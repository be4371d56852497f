package fsm

import (
	"slices"

	"redoubt/resp"
)

// Commands on whole databases.

// dbSize also counts expired keys that were not removed yet, as Redis does.
func dbSize(c *call) { c.int(int64(c.store.space.Len(c.db))) }

func flushDB(c *call) {
	c.flushOption(c.from(1), resp.ErrSyntax)
	c.flush(c.db)
	c.ok()
}

func flushAll(c *call) {
	c.flushOption(c.from(1), resp.ErrSyntax)
	for db := range c.store.databases() {
		if db == c.db || c.store.space.Len(db) > 0 {
			c.flush(db)
		}
	}
	c.ok()
}

// flush removes all keys of a database. It reports this even if the database is empty: clients
// may have cached older values and must discard them.
func (c *call) flush(db int) {
	c.outcome("FLUSHDB")
	c.changed(db, "flushdb", nil)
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
// memory later in both cases.
func (c *call) flushOption(args arguments, errText string) {
	c.refuseIf(len(args) > 1, errText)
	if len(args) == 1 {
		c.oneOf(args[0], errText, "sync", "async")
	}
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
	c.changed(a, "swapdb", nil)
}

func swapDB(c *call) {
	a := c.integerOr(c.args[1], resp.ErrFirstDBIndex)
	c.refuseIf(a != int64(int32(a)), resp.ErrFirstDBIndex)
	b := c.integerOr(c.args[2], resp.ErrSecondDBIndex)
	c.refuseIf(b != int64(int32(b)), resp.ErrSecondDBIndex)
	c.refuseIf(!c.isDatabase(a) || !c.isDatabase(b), resp.ErrDBIndex)
	c.swap(int(a), int(b))
	c.ok()
}
