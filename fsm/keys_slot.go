package fsm

import (
	"redoubt/fsm/keyspace"
	"redoubt/resp"
)

// Keys by their hash slot, for clients and tools of Redis Cluster. The keys of one slot are
// adjacent in the keyspace.

func (c *call) walkSlot(slot int, visit func(key []byte) bool) {
	c.walk(keyspace.FirstPlace(slot), func(p keyspace.Place, r *keyspace.Record) bool {
		return p.Slot() == slot && (r.Expired(c.store.expiryCutoff()) || visit(r.Key))
	})
}

func countKeysInSlot(c *call) {
	slot := c.integer(c.args[2])
	c.refuseIf(slot < 0 || slot >= keyspace.SlotCount, resp.ErrInvalidSlot)
	n := int64(0)
	c.walkSlot(int(slot), func([]byte) bool { n++; return true })
	c.int(n)
}

func getKeysInSlot(c *call) {
	slot, count := c.integer(c.args[2]), c.integer(c.args[3])
	c.refuseIf(slot < 0 || slot >= keyspace.SlotCount || count < 0, resp.ErrInvalidSlotOrCount)
	var found [][]byte
	c.walkSlot(int(slot), func(key []byte) bool {
		if int64(len(found)) < count {
			found = append(found, key)
		}
		return int64(len(found)) < count
	})
	c.bulks(found)
}
