package index

import (
	"encoding/binary"
	"slices"

	"redoubt/fsm/document"
	"redoubt/fsm/keyspace"
	"redoubt/fsm/search/schema"
	"redoubt/internal/wire"
)

// Engine is what indexes need of the state machine. Count and Allocate end the work if it has passed a limit.
// Then the engine undoes its changes.
type Engine interface {
	schema.Context
	// Attempt calls work, which must change nothing, with limits of its own. It returns false if work has passed one.
	// It subtracts the steps that work has taken.
	Attempt(leftSteps *int64, work func()) (ok bool)
	// Editing is called before a large value of the hidden database changes.
	Editing(place keyspace.Place)
	// JSON returns the root of a value with the Kind document.Kind.
	JSON(r *keyspace.Record) document.Node
	// CountLookup counts the search for a key, and the read of its value.
	CountLookup(key []byte, r *keyspace.Record)
}

// Store gives one command access to the indexes.
type Store struct {
	Engine
	Space   *keyspace.Space
	DB      int // the hidden database
	Catalog *Catalog
	Level   uint64 // the command level, which says what may be stored
	// CutoffMs is the log time up to which keys and fields have expired. Only searches use it. An index describes what
	// is stored, because the removal of what has expired is a change like any other.
	CutoffMs int64
}

// DocumentsDB is the database whose keys are indexed.
const DocumentsDB = 0

func (s *Store) get(key string) (r keyspace.Record) {
	name := []byte(key)
	s.Count(2 + len(name)/32)
	s.Space.Find(s.DB, name, &r)
	r.Key = name
	return r
}

func (s *Store) put(r keyspace.Record) {
	const recordSteps = 5
	s.Count(recordSteps + (len(r.Key)+len(r.Short))/32)
	r.Version = 1 // a key needs one, but nobody can watch these
	s.Space.Put(s.DB, s.Space.Place(r.Key), &r)
}

func (s *Store) remove(key []byte) {
	var r keyspace.Record
	if place, found := s.Space.Peek(s.DB, key, &r); found {
		s.Space.Remove(s.DB, place, key)
	}
}

// ID is the number of a document in an index. IDs rise, and none is used twice. An update keeps its ID.
type ID uint64

const idBytes = 6

func appendID(dst []byte, id ID) []byte {
	return binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint16(dst, uint16(id>>32)), uint32(id))
}

func idAt(b []byte) ID {
	return ID(binary.BigEndian.Uint16(b))<<32 | ID(binary.BigEndian.Uint32(b[2:]))
}

// The first byte of the name of an item.
const (
	headItem      = 0
	idsItem       = 1
	termItem      = 2
	stemItem      = 3
	codeItem      = 4
	allItem       = 5
	missingItem   = 6
	unindexedItem = 7
)

func fieldItem(kind byte, f *schema.Field) []byte {
	const roomBytes = 48 // for what usually follows
	return binary.BigEndian.AppendUint16(append(make([]byte, 0, roomBytes), kind), uint16(f.Number))
}

// Stats is the head of an index.
type Stats struct {
	LastID    ID
	Documents int
	Words     int // of all documents, with repeats
	Terms     int // different words, counted for each field
	Postings  int

	// Failures is the number of writes that have left a document out, because it had a wrong value.
	Failures                int
	LastError, LastErrorKey string
}

func (h *Stats) numbers() [5]*int {
	return [...]*int{&h.Documents, &h.Words, &h.Terms, &h.Postings, &h.Failures}
}

func (h *Stats) encode() []byte {
	b := binary.AppendUvarint(make([]byte, 0, 32), uint64(h.LastID))
	for _, n := range h.numbers() {
		b = binary.AppendUvarint(b, uint64(*n))
	}
	return wire.AppendSized(wire.AppendSized(b, h.LastError), h.LastErrorKey)
}

func decodeStats(b []byte) (h Stats) {
	in := wire.Decoder{Rest: b}
	h.LastID = ID(in.Uvarint())
	for _, n := range h.numbers() {
		*n = int(in.Uvarint())
	}
	h.LastError, h.LastErrorKey = string(in.Sized()), string(in.Sized())
	return h
}

// Index is the content of one index. It is valid until the hidden database changes.
type Index struct {
	*Store
	*schema.Definition
	Stats
	pinned, rows collection
	block        []posting // memory for one block
}

// collection is a value of the hidden database.
type collection struct {
	record keyspace.Record
	*keyspace.Items
}

// Open opens an index for reading.
func (s *Store) Open(d *schema.Definition) *Index {
	x := &Index{Store: s, Definition: d}
	x.pinned.open(s, postingsKey+d.Name)
	x.rows.open(s, rowsKey+d.Name)
	x.Stats = decodeStats(x.item(&x.pinned, []byte{headItem}))
	return x
}

func (c *collection) open(s *Store, key string) {
	c.record = s.get(key)
	c.Items = new(s.Space.Items(&c.record))
}

// edit prepares the index for changes. save must follow.
func (x *Index) edit() {
	x.pinned.edit(x.Store, keyspace.Pinned)
	x.rows.edit(x.Store, keyspace.Stream)
}

func (c *collection) edit(s *Store, kind keyspace.Kind) {
	if kind == keyspace.Pinned {
		c.record.Encoding = keyspace.EncodingItems
	}
	s.Editing(s.Space.Place(c.record.Key))
	c.Items = s.Space.EditItems(&c.record, kind)
}

func (x *Index) save() {
	x.pinned.set([]byte{headItem}, x.encode())
	x.rows.save(x.Store)
	x.pinned.save(x.Store)
}

func (c *collection) save(s *Store) {
	if c.Len() == 0 {
		s.remove(c.record.Key)
	} else {
		s.put(c.record)
	}
}

// item returns nil for a missing item. The result is valid until the collection changes.
func (x *Index) item(c *collection, name []byte) []byte {
	var r keyspace.Record
	if !c.Get(name, &r) {
		return nil
	}
	return x.bytesOf(&r)
}

func (s *Store) bytesOf(r *keyspace.Record) []byte {
	if r.Len() > keyspace.MaxWholeBytes { // it is in several blocks
		s.Allocate(r.Len())
	}
	return r.Bytes()
}

func (c *collection) set(name, value []byte) {
	c.Put(&keyspace.Record{Kind: keyspace.String, Key: name, Short: value})
}

// span returns the positions of the items whose names begin with a prefix.
func (c *collection) span(prefix []byte) (from, to int) {
	if end := successor(prefix); end != nil && end[0] <= unindexedItem {
		return c.Rank(prefix), c.Rank(end)
	}
	return c.Rank(prefix), c.Len()
}

// successor returns the least bytes that are above all bytes with a prefix, or nil if there are none.
func successor(prefix []byte) []byte {
	for i, b := range slices.Backward(prefix) {
		if b < 0xff {
			return append(slices.Clone(prefix[:i]), b+1)
		}
	}
	return nil
}

func rowName(id ID) []byte { return appendID(make([]byte, 1, 1+idBytes), id) }

func (x *Index) storedRow(id ID) Row { return x.item(&x.rows, rowName(id)) }

func (x *Index) idsName(key []byte) []byte {
	x.Count(1 + len(key)/32)
	return binary.BigEndian.AppendUint64(append(make([]byte, 0, 9), idsItem), x.Space.Hash(key))
}

// find returns 0 and nil if the index does not have a key.
func (x *Index) find(key []byte) (ID, Row) {
	for b := range slices.Chunk(x.item(&x.pinned, x.idsName(key)), idBytes) {
		if row := x.storedRow(idAt(b)); slices.Equal(row.Key(), key) {
			return idAt(b), row
		}
	}
	return 0, nil
}

// Size is the memory of an index, as Space.Bytes estimates it.
type Size struct{ PinnedBytes, RowBytes int64 }

// SizeOf reads nothing that may be cold.
func SizeOf(space *keyspace.Space, db int, d *schema.Definition) Size {
	bytesOf := func(key []byte) int64 {
		var r keyspace.Record
		if place, found := space.Peek(db, key, &r); found {
			return space.RecordBytes(db, place, key)
		}
		return 0
	}
	size := Size{bytesOf([]byte(postingsKey + d.Name)), bytesOf([]byte(rowsKey + d.Name))}
	size.PinnedBytes += bytesOf([]byte(synonymsKey + d.Name))
	for f := range approximateFields(d) {
		size.PinnedBytes += bytesOf([]byte(partitionsKeyOf(d, f)))
	}
	return size
}

// StatsOf returns the head of an index, and the result of Unindexed. It reads nothing that may be cold.
func StatsOf(space *keyspace.Space, db int, d *schema.Definition) (_ Stats, unindexed int) {
	var pinned collection
	space.Peek(db, []byte(postingsKey+d.Name), &pinned.record)
	pinned.Items = new(space.Items(&pinned.record))
	var head keyspace.Record
	pinned.Get([]byte{headItem}, &head)
	from, to := pinned.span([]byte{unindexedItem})
	return decodeStats(head.Bytes()), to - from
}

// Unindexed returns the number of documents that were too large for the limits.
func (x *Index) Unindexed() int { return x.countItems([]byte{unindexedItem}) }

// Blocks returns the number of blocks of postings.
func (x *Index) Blocks() int { return x.countItems([]byte{termItem}) }

// CodeBytes returns about the part of Size.PinnedBytes that vectors take.
func (x *Index) CodeBytes() (bytes int) {
	for _, f := range x.Fields {
		if f.Type == schema.Embedding {
			bytes += f.Vector.Dimensions * x.countItems(fieldItem(codeItem, f))
		}
	}
	for f := range approximateFields(x.Definition) {
		r := x.get(partitionsKeyOf(x.Definition, f))
		bytes += int(r.ValueBytes())
	}
	return bytes
}

func (x *Index) countItems(prefix []byte) int {
	from, to := x.pinned.span(prefix)
	return to - from
}
