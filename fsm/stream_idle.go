package fsm

import (
	"cmp"
	"math"
	"slices"

	"redoubt/keyspace"
)

// The option CLAIM of XREADGROUP: a consumer first gets the pending entries of its group that have
// been idle for some time.

// idleEntry is a pending entry, and the log time from which on it may be claimed.
type idleEntry struct {
	id     streamID
	fromMs int64
}

const (
	idleEntryBytes = 24
	// longestMs is a time that never comes. The sum of two such times does not overflow.
	longestMs = math.MaxInt64 / 2
)

// idleEntries returns up to count entries that may be claimed, the longest idle first; 0 means all. If
// there is none, dueMs is the log time at which there will be one, or 0. There is no index by time, so
// it examines all pending entries of the group.
func (c *call) idleEntries(g *streamGroup, minIdleMs, count int64) (found []idleEntry, dueMs int64) {
	latestMs := c.now
	keepFirst := func() {
		c.count(len(found))
		slices.SortStableFunc(found, func(a, b idleEntry) int { return cmp.Compare(a.fromMs, b.fromMs) })
		found = found[:c.upTo(0, len(found), count)]
	}
	g.pendingFrom(streamID{}, nil, func(p pendingEntry) bool {
		switch fromMs := min(p.deliveredMs, longestMs) + min(minIdleMs, longestMs); {
		case fromMs <= latestMs && g.s.has(p.id):
			c.countMemory(idleEntryBytes)
			if found = append(found, idleEntry{p.id, fromMs}); count > 0 && int64(len(found)/2) >= count {
				keepFirst()
				latestMs = found[count-1].fromMs - 1
			}
		case fromMs > c.now && earliest(dueMs, fromMs) != dueMs && g.s.has(p.id):
			dueMs = fromMs
		}
		return c.spend(1)
	})
	keepFirst()
	return found, dueMs
}

// earliest returns the earlier of two times; 0 means never.
func earliest(aMs, bMs int64) int64 { return min(cmp.Or(aMs, bMs), cmp.Or(bMs, aMs)) }

// hasIdle reports whether a group has an entry that the command may claim. If not, it notes in o when
// there will be one.
func (c *call) hasIdle(g *streamGroup, o *xreadOptions) bool {
	if !o.claim.isOn {
		return false
	}
	found, dueMs := c.idleEntries(g, o.claim.minIdleMs, 1)
	o.claim.dueMs = earliest(o.claim.dueMs, dueMs)
	return len(found) > 0
}

// claimIdle replies an idle entry, and assigns it to a consumer.
func (c *call) claimIdle(e *edit, g *streamGroup, id streamID, consumer []byte) {
	p, _ := g.pending(id)
	var r keyspace.Record
	g.s.items.Get(entryKey(id), &r)
	c.entryWith(&r, c.now-p.deliveredMs, int64(p.deliveries))
	p.consumer, p.deliveredMs, p.deliveries = consumer, c.now, p.deliveries+1
	g.reportPending(e, p)
}
