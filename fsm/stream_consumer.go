package fsm

import (
	"encoding/binary"

	"redoubt/fsm/keyspace"
	"redoubt/fsm/rdb"
)

// consumer is a member of a consumer group. Its times are log time.
type consumer struct {
	name     []byte
	seenMs   int64 // when it last tried to read or claim
	activeMs int64 // when it last got a pending entry, or neverActive
}

const neverActive = rdb.NeverActive

func (g *streamGroup) consumerKey(name []byte) []byte { return append(g.consumersKey(), name...) }

func (g *streamGroup) hasConsumer(name []byte) bool { return hasItem(g.s.items, g.consumerKey(name)) }

// readConsumer reads a record. A consumer from before level 3 has only one time, which counts for both.
func readConsumer(name []byte, r *keyspace.Record) consumer {
	value := r.Bytes()
	return consumer{name, int64(binary.BigEndian.Uint64(value)), int64(binary.BigEndian.Uint64(value[len(value)-8:]))}
}

func (c *call) writeConsumer(g *streamGroup, who consumer) {
	value := binary.BigEndian.AppendUint64(nil, uint64(who.seenMs))
	value = binary.BigEndian.AppendUint64(value, uint64(who.activeMs))
	g.s.put(g.consumerKey(who.name), value)
}

// seen notes that a consumer tries to read or claim now, and whether it gets a pending entry. It
// creates the consumer if necessary, and reports whether it did.
func (c *call) seen(g *streamGroup, name []byte, isActive bool) (created bool) {
	var r keyspace.Record
	who := consumer{name, c.now, neverActive}
	existed := g.s.items.Get(g.consumerKey(name), &r)
	if isActive {
		who.activeMs = c.now
	} else if existed {
		who.activeMs = readConsumer(name, &r).activeMs
	}
	c.writeConsumer(g, who)
	return !existed
}

// reportSeen is seen, and also reports a new consumer to the listener.
func (g *streamGroup) reportSeen(e *edit, name []byte, isActive bool) {
	if e.call.seen(g, name, isActive) {
		e.call.outcome("XGROUP", "CREATECONSUMER", e.Key, g.name, name)
		e.report("xgroup-createconsumer")
	}
}

// consumers calls visit for all consumers, ordered by name.
func (g *streamGroup) consumers(visit func(consumer)) {
	prefix := g.consumersKey()
	from, to := g.s.span(prefix)
	for i := from; i < to; i++ {
		r := g.s.items.At(i)
		visit(readConsumer(r.Key[len(prefix):], &r))
	}
}

// unlessNever converts the time at which a consumer was active.
func unlessNever(activeMs int64, convert func(ms int64) int64) int64 {
	if activeMs == neverActive {
		return neverActive
	}
	return convert(activeMs)
}
