package fsm

import (
	"encoding/binary"
	"math"
	"strconv"

	"redoubt/fsm/keyspace"
	"redoubt/internal/wire"
)

// A stream is an ordered collection of records of several kinds. The first byte of a record's
// key is its kind. The rest of the key defines the order.
//
//	head      last id 16, highest deleted id 16, entries ever added 8
//	entry     key: id 16; value: its fields and values, each with its length in front
//	group     key: name; value: last id delivered 16, entries read 8 (or -1: unknown);
//	          the byte 1 if the group has an index by time (stream_idle.go)
//	consumer  key: group, name; value: time of its last command 8; time of its last new pending
//	          entry 8 (or -1: never), which a record from before level 3 lacks
//	pending   key: group, id 16; value: time of delivery 8, deliveries 8, consumer
//	owned     key: group, consumer, id 16: the pending entries of a consumer
//	delivery  key: group, time of delivery 8, id 16: the index by time
//
// The names of groups and consumers in keys are preceded by their length.
const (
	tagHead = iota
	tagEntry
	tagGroup
	tagConsumer
	tagPending
	tagOwned
	tagDelivery
)

// streamID is the id of an entry.
type streamID struct{ Ms, Seq uint64 }

var maxStreamID = streamID{math.MaxUint64, math.MaxUint64}

func (id streamID) less(other streamID) bool {
	return id.Ms < other.Ms || id.Ms == other.Ms && id.Seq < other.Seq
}

// next returns the id after id; ok is false if there is none.
func (id streamID) next() (_ streamID, ok bool) {
	id.Seq++
	if id.Seq == 0 {
		id.Ms++
	}
	return id, id != streamID{}
}

// previous returns the id before id; ok is false if there is none.
func (id streamID) previous() (_ streamID, ok bool) {
	if id == (streamID{}) {
		return id, false
	}
	id.Seq--
	if id.Seq == math.MaxUint64 {
		id.Ms--
	}
	return id, true
}

func (id streamID) append(dst []byte) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(dst, id.Ms), id.Seq)
}

func readStreamID(b []byte) streamID {
	return streamID{binary.BigEndian.Uint64(b), binary.BigEndian.Uint64(b[8:])}
}

func (id streamID) String() string {
	return strconv.FormatUint(id.Ms, 10) + "-" + strconv.FormatUint(id.Seq, 10)
}

// stream is a stream that a command reads or changes.
type stream struct {
	items              *keyspace.Items
	last, deleted      streamID // the highest id ever added, and the highest deleted id
	added              uint64   // the number of entries ever added
	entriesAt, entries int      // the position of the first entry, and the number of entries
}

func streamOf(items *keyspace.Items) *stream {
	s := &stream{items: items}
	var r keyspace.Record
	if items.Len() > 0 && items.Get([]byte{tagHead}, &r) {
		s.last, s.deleted = readStreamID(r.Short), readStreamID(r.Short[16:])
		s.added = binary.BigEndian.Uint64(r.Short[32:])
	}
	s.count()
	return s
}

func (s *stream) count() {
	if s.items.Len() == 0 {
		return
	}
	s.entriesAt = s.items.Rank([]byte{tagEntry})
	s.entries = s.items.Rank([]byte{tagGroup}) - s.entriesAt
}

// writeHead stores the head after a change.
func (s *stream) writeHead() {
	b := s.deleted.append(s.last.append(nil))
	s.put([]byte{tagHead}, binary.BigEndian.AppendUint64(b, s.added))
}

func (s *stream) put(key, value []byte) {
	s.items.Put(&keyspace.Record{Kind: keyspace.String, Key: key, Short: value})
}

func entryKey(id streamID) []byte { return id.append([]byte{tagEntry}) }

// at returns the id of entry number i.
func (s *stream) at(i int) streamID {
	r := s.items.At(s.entriesAt + i)
	return readStreamID(r.Key[1:])
}

// first returns the lowest id, or 0-0 for an empty stream.
func (s *stream) first() streamID {
	if s.entries == 0 {
		return streamID{}
	}
	return s.at(0)
}

// between returns the positions of the entries with low ≤ id ≤ high.
func (s *stream) between(low, high streamID) (from, to int) {
	if s.entries == 0 || high.less(low) {
		return 0, 0
	}
	from = s.items.Rank(entryKey(low)) - s.entriesAt
	if after, ok := high.next(); ok {
		return from, s.items.Rank(entryKey(after)) - s.entriesAt
	}
	return from, s.entries
}

// has reports whether an entry exists.
func (s *stream) has(id streamID) bool { return hasItem(s.items, entryKey(id)) }

// add adds an entry. Its id must be higher than the last one.
func (s *stream) add(id streamID, fields [][]byte) {
	size := 0
	for _, b := range fields {
		size += len(b) + 2
	}
	s.put(entryKey(id), appendStrings(make([]byte, 0, size), fields))
	s.last = id
	s.added++
	s.entries++
}

// remove removes an entry and reports whether it existed.
func (s *stream) remove(id streamID) bool {
	if !s.items.Remove(entryKey(id)) {
		return false
	}
	s.entries--
	return true
}

// delete is remove for an entry that may not be the oldest.
func (s *stream) delete(id streamID) bool {
	existed := s.remove(id)
	if existed && s.deleted.less(id) {
		s.deleted = id
	}
	return existed
}

// entry replies an entry: its id, and its fields and values.
func (c *call) entry(r *keyspace.Record) { c.entryWith(r) }

// entryWith is entry with numbers at the end.
func (c *call) entryWith(r *keyspace.Record, numbers ...int64) {
	c.array(2 + len(numbers))
	c.bulkString(readStreamID(r.Key[1:]).String())
	fields := entryFields(r)
	c.count(1 + len(fields)/4)
	c.store.meter.expectReply(r.Len() + frameBytes*len(fields))
	c.array(len(fields))
	for _, b := range fields {
		c.bulk(b)
	}
	for _, n := range numbers {
		c.int(n)
	}
}

// entryFields returns the fields and values of an entry, alternately.
func entryFields(r *keyspace.Record) [][]byte {
	d := wire.Decoder{Rest: r.Bytes()}
	fields := make([][]byte, d.Uvarint())
	for i := range fields {
		fields[i] = d.Sized()
	}
	return fields
}

// entriesBetween replies the entries at positions from ≤ i < to.
func (c *call) entriesBetween(s *stream, from, to int) {
	c.array(to - from)
	s.items.Between(s.entriesAt+from, s.entriesAt+to, func(r *keyspace.Record) bool {
		c.entry(r)
		return true
	})
}
