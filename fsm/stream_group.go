package fsm

import (
	"encoding/binary"

	"redoubt/fsm/keyspace"
)

// streamGroup is a consumer group. It stores the last delivered id. For each entry that was
// delivered but not acknowledged, it also stores the consumer.
type streamGroup struct {
	s    *stream
	name []byte
	last streamID // delivered
	read int64    // the number of entries from the beginning up to last, or unknownRead

	hasIndex bool // by time of delivery, see stream_idle.go
}

const unknownRead = -1

// pendingEntry is an entry that was delivered but not acknowledged.
type pendingEntry struct {
	id          streamID
	consumer    []byte
	deliveredMs int64 // log time
	deliveries  uint64
}

// withName appends a name, preceded by its length.
func withName(key, name []byte) []byte {
	return append(binary.AppendUvarint(key, uint64(len(name))), name...)
}

func groupKey(name []byte) []byte { return append([]byte{tagGroup}, name...) }

func (g *streamGroup) consumersKey() []byte { return withName([]byte{tagConsumer}, g.name) }
func (g *streamGroup) pendingKey() []byte   { return withName([]byte{tagPending}, g.name) }

func (g *streamGroup) ownedKey(consumer []byte) []byte {
	return withName(withName([]byte{tagOwned}, g.name), consumer)
}

// group returns a group; ok is false if there is none.
func (s *stream) group(name []byte) (g *streamGroup, ok bool) {
	var r keyspace.Record
	if s.items.Len() == 0 || !s.items.Get(groupKey(name), &r) {
		return nil, false
	}
	value := r.Bytes()
	return &streamGroup{s, name, readStreamID(value), int64(binary.BigEndian.Uint64(value[16:])), len(value) > 24}, true
}

func (g *streamGroup) write() {
	value := binary.BigEndian.AppendUint64(g.last.append(nil), uint64(g.read))
	if g.hasIndex {
		value = append(value, 1)
	}
	g.s.put(groupKey(g.name), value)
}

// span returns the positions of the items whose keys begin with prefix.
func (s *stream) span(prefix []byte) (from, to int) {
	end := append([]byte(nil), prefix...)
	for end[len(end)-1] == 0xff {
		end = end[:len(end)-1]
	}
	end[len(end)-1]++
	return s.items.Rank(prefix), s.items.Rank(end)
}

// countOf returns the number of items whose keys begin with prefix.
func (s *stream) countOf(prefix []byte) int {
	from, to := s.span(prefix)
	return to - from
}

// reportBytes is the memory of one report. A node with a listener keeps it until the command has ended.
const reportBytes = 256

// reportPending is setPending, and also reports the change to the listener.
func (g *streamGroup) reportPending(e *edit, p pendingEntry) {
	e.call.countMemory(reportBytes + len(e.Key))
	g.setPending(p)
	e.call.outcome("XCLAIM", e.Key, g.name, p.consumer, 0, p.id,
		"TIME", e.call.store.dateOf(p.deliveredMs), "RETRYCOUNT", int64(p.deliveries), "FORCE", "JUSTID")
	e.report(e.call.spec.Name)
}

// reportRead reports the last delivered id of the group to the listener.
func (g *streamGroup) reportRead(e *edit) {
	e.call.outcome("XGROUP", "SETID", e.Key, g.name, g.last, "ENTRIESREAD", g.read)
	e.report(e.call.spec.Name)
}

func readPending(r *keyspace.Record) pendingEntry {
	value := r.Bytes()
	return pendingEntry{
		id:          readStreamID(r.Key[len(r.Key)-16:]),
		deliveredMs: int64(binary.BigEndian.Uint64(value)),
		deliveries:  binary.BigEndian.Uint64(value[8:]),
		consumer:    append([]byte(nil), value[16:]...),
	}
}

// pending returns the pending entry with an id; ok is false if there is none.
func (g *streamGroup) pending(id streamID) (p pendingEntry, ok bool) {
	var r keyspace.Record
	if !g.s.items.Get(id.append(g.pendingKey()), &r) {
		return pendingEntry{id: id}, false
	}
	return readPending(&r), true
}

// setPending stores an entry as pending for its consumer. If another consumer had the entry, it
// loses the entry.
func (g *streamGroup) setPending(p pendingEntry) {
	g.acknowledge(p.id)
	value := binary.BigEndian.AppendUint64(nil, uint64(p.deliveredMs))
	value = append(binary.BigEndian.AppendUint64(value, p.deliveries), p.consumer...)
	g.s.put(p.id.append(g.pendingKey()), value)
	g.s.put(p.id.append(g.ownedKey(p.consumer)), nil)
	if g.hasIndex {
		g.s.put(g.deliveryKey(delivery{p.deliveredMs, p.id}), nil)
	}
}

// acknowledge removes a pending entry and reports whether it existed.
func (g *streamGroup) acknowledge(id streamID) bool {
	p, ok := g.pending(id)
	if ok {
		g.s.items.Remove(id.append(g.pendingKey()))
		g.s.items.Remove(id.append(g.ownedKey(p.consumer)))
	}
	if ok && g.hasIndex {
		g.s.items.Remove(g.deliveryKey(delivery{p.deliveredMs, id}))
	}
	return ok
}

// pendingFrom calls visit for the pending entries from an id on, until it returns false. If
// consumer is not nil, it visits only the entries of this consumer.
func (g *streamGroup) pendingFrom(low streamID, consumer []byte, visit func(pendingEntry) bool) {
	prefix := g.pendingKey()
	if consumer != nil {
		prefix = g.ownedKey(consumer)
	}
	_, to := g.s.span(prefix)
	g.s.items.Between(g.s.items.Rank(low.append(prefix)), to, func(r *keyspace.Record) bool {
		if consumer == nil {
			return visit(readPending(r))
		}
		p, _ := g.pending(readStreamID(r.Key[len(r.Key)-16:]))
		return visit(p)
	})
}

// pendingIDs returns the ids of the first count entries that pendingFrom visits; 0 means all.
func (g *streamGroup) pendingIDs(low streamID, consumer []byte, count int64) (ids []streamID) {
	g.pendingFrom(low, consumer, func(p pendingEntry) bool {
		ids = append(ids, p.id)
		return int64(len(ids)) != count
	})
	return ids
}

// removeAll removes all items whose keys begin with prefix.
func (s *stream) removeAll(prefix []byte) {
	for from, to := s.span(prefix); from < to; to-- {
		r := s.items.At(from)
		s.items.Remove(append([]byte(nil), r.Key...))
	}
}

// hasUnread reports whether the stream has entries that the group has not read.
func (g *streamGroup) hasUnread() bool { return g.s.entries > 0 && g.last.less(g.s.at(g.s.entries-1)) }

// delivered updates the group after it has read an entry.
func (g *streamGroup) delivered(id streamID) {
	if !g.last.less(id) {
		return
	}
	if g.read != unknownRead && !g.mayHaveMissed() {
		g.read++
	} else if g.s.added > 0 {
		g.read = g.s.readUpTo(id)
	}
	g.last = id
}

// mayHaveMissed reports whether the count of read entries may be wrong after the next read, because
// entries were trimmed or deleted.
func (g *streamGroup) mayHaveMissed() bool {
	return g.last.less(g.s.first()) || g.s.deletedSince(g.last)
}

// deletedSince reports whether an entry with this id or a higher one may have been deleted.
func (s *stream) deletedSince(id streamID) bool {
	return s.entries > 0 && s.deleted != (streamID{}) && !s.deleted.less(id) && !s.deleted.less(s.first())
}

// readUpTo returns the number of entries ever added up to an id, or unknownRead if this is not
// known.
func (s *stream) readUpTo(id streamID) int64 {
	first := s.first()
	switch {
	case s.added == 0:
		return 0
	case s.entries == 0 && !s.last.less(id), id == s.last:
		return int64(s.added)
	case s.last.less(id):
		return unknownRead
	case s.deleted != (streamID{}) && !s.deleted.less(first):
		return unknownRead
	case id.less(first):
		return int64(s.added) - int64(s.entries)
	case id == first:
		return int64(s.added) - int64(s.entries) + 1
	}
	return unknownRead
}

// lag returns the number of entries that the group has not read; ok is false if this is not
// known.
func (g *streamGroup) lag() (lag int64, ok bool) {
	read := g.read
	switch {
	case g.s.added == 0:
		return 0, true
	case g.s.entries == 0 || g.last.less(g.s.first()) && g.s.deleted.less(g.s.first()):
		return int64(g.s.entries), true // all entries are unread
	case read == unknownRead || g.s.deletedSince(g.last):
		read = g.s.readUpTo(g.last)
	}
	return int64(g.s.added) - read, read != unknownRead
}
