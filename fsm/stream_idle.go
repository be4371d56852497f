package fsm

import (
	"cmp"
	"encoding/binary"
	"math"

	"redoubt/fsm/keyspace"
)

// The option CLAIM of XREADGROUP: a consumer first gets the pending entries of its group that have
// been idle for some time.
//
// The first CLAIM gives the group an index of its pending entries by time of delivery. Other groups
// do not pay for it. The index is part of the stream, so all nodes count the same steps.

// delivery is an element of the index.
type delivery struct {
	ms int64
	id streamID
}

const (
	deliveryBytes = 24
	// longestMs is a time that never comes. The sum of two such times does not overflow.
	longestMs = math.MaxInt64 / 2
	// signBit is flipped in the index, so that negative times come first.
	signBit = 1 << 63
)

func (g *streamGroup) indexKey() []byte { return withName([]byte{tagDelivery}, g.name) }

func (g *streamGroup) deliveryKey(d delivery) []byte {
	return d.id.append(binary.BigEndian.AppendUint64(g.indexKey(), uint64(d.ms)^signBit))
}

func readDelivery(r *keyspace.Record) delivery {
	b := r.Key[len(r.Key)-deliveryBytes:]
	return delivery{int64(binary.BigEndian.Uint64(b) ^ signBit), readStreamID(b[8:])}
}

func (c *call) buildIndex(g *streamGroup) {
	var all []delivery
	g.pendingFrom(streamID{}, nil, func(p pendingEntry) bool {
		c.countMemory(deliveryBytes)
		all = append(all, delivery{p.deliveredMs, p.id})
		return true
	})
	for _, d := range all {
		g.s.put(g.deliveryKey(d), nil)
	}
	g.hasIndex = true
	g.write()
}

// idleEntries returns up to count entries that may be claimed, the longest idle first; 0 means all. If
// there is none, dueMs is the log time at which there will be one, or 0. It may change the index.
func (c *call) idleEntries(g *streamGroup, minIdleMs, count int64) (found []streamID, dueMs int64) {
	if !g.hasIndex {
		c.buildIndex(g)
	}
	var deleted []delivery
	from, to := g.s.span(g.indexKey())
	g.s.items.Between(from, to, func(r *keyspace.Record) bool {
		c.countMemory(deliveryBytes)
		d := readDelivery(r)
		switch fromMs := min(d.ms, longestMs) + min(minIdleMs, longestMs); {
		case !g.s.has(d.id):
			deleted = append(deleted, d)
		case fromMs <= c.now:
			found = append(found, d.id)
		default:
			dueMs = fromMs
		}
		return dueMs == 0 && (count == 0 || int64(len(found)) < count)
	})
	for _, d := range deleted { // they stay pending, but the next search need not pass them
		g.s.items.Remove(g.deliveryKey(d))
	}
	return found, dueMs
}

// earliest returns the earlier of two times; 0 means never.
func earliest(aMs, bMs int64) int64 { return min(cmp.Or(aMs, bMs), cmp.Or(bMs, aMs)) }

// hasEntries reports whether a group has unread entries, or idle ones that the command claims. If not,
// it notes in o when one will be idle.
func (c *call) hasEntries(key []byte, g *streamGroup, o *xreadOptions) bool {
	if !o.claim.isOn {
		return g.hasUnread()
	}
	e, s := c.editStream(key)
	g, _ = s.group(o.group)
	hadIndex, items := g.hasIndex, s.items.Len()
	found, dueMs := c.idleEntries(g, o.claim.minIdleMs, 1)
	o.claim.dueMs = earliest(o.claim.dueMs, dueMs)
	has := len(found) > 0 || g.hasUnread()
	if !hadIndex || s.items.Len() != items { // each put runs the commands of waiting clients again
		e.put(false)
	}
	return has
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
