package index

import (
	"encoding/binary"
	"slices"

	"redoubt/fsm/keyspace"
	"redoubt/fsm/search/schema"
	"redoubt/internal/wire"
)

// Backfill describes an index that has not seen all keys yet.
type Backfill struct {
	Name   string
	Cursor keyspace.Place // the keys from this place on are left
	// FirstField is the first one that these keys may lack. A query on earlier fields is not slowed by an FT.ALTER.
	FirstField int
}

// Backfills lists those that are running, the oldest first. The caller must not change the list.
func (c *Catalog) Backfills() []Backfill {
	if c == nil {
		return nil
	}
	return c.backfills
}

// Cursor returns that of the backfill of an index, if one is running.
func (c *Catalog) Cursor(name string) (cursor keyspace.Place, isRunning bool) {
	b, isRunning := c.backfillOf(name)
	return b.Cursor, isRunning
}

func (c *Catalog) backfillOf(name string) (_ Backfill, isRunning bool) {
	i := slices.IndexFunc(c.Backfills(), func(b Backfill) bool { return b.Name == name })
	if i < 0 {
		return Backfill{}, false
	}
	return c.backfills[i], true
}

// A stored backfill has its name, and then a number with the cursor in its lower 32 bits and the first field above.
const firstFieldShift = 32

// levelFirstField is the command level from which a backfill may have a first field.
const levelFirstField = 7

func decodeBackfills(b []byte) (backfills []Backfill) {
	for in := (wire.Decoder{Rest: b}); len(in.Rest) > 0 && !in.Failed; {
		name, n := string(in.Sized()), in.Uvarint()
		backfills = append(backfills, Backfill{name, keyspace.Place(n), int(n >> firstFieldShift)})
	}
	return backfills
}

// Rebuild empties all indexes, and begins their backfills. It is for a database whose keys were all replaced.
func (s *Store) Rebuild() {
	var backfills []Backfill
	for _, d := range s.Catalog.Definitions() {
		s.Count(1 + len(d.Name)/16)
		s.clear(d)
		backfills = append(backfills, Backfill{Name: d.Name})
	}
	s.setBackfills(backfills)
}

// BeginBackfill lets the fields from a number on see the keys that exist.
func (s *Store) BeginBackfill(d *schema.Definition, firstField int) {
	if running, isRunning := s.Catalog.backfillOf(d.Name); isRunning {
		firstField = min(firstField, running.FirstField)
	}
	if s.Level < levelFirstField {
		firstField = 0
	}
	s.SetBackfill(d, Backfill{d.Name, 0, firstField})
}

// SetBackfill begins that of an index, or moves it. It becomes the last one, so all take turns.
func (s *Store) SetBackfill(d *schema.Definition, b Backfill) {
	s.setBackfills(append(s.otherBackfills(d), b))
}

// EndBackfill does nothing if the index has none.
func (s *Store) EndBackfill(d *schema.Definition) { s.setBackfills(s.otherBackfills(d)) }

func (s *Store) otherBackfills(d *schema.Definition) []Backfill {
	return slices.DeleteFunc(slices.Clone(s.Catalog.backfills), func(b Backfill) bool { return b.Name == d.Name })
}

func (s *Store) setBackfills(backfills []Backfill) {
	var encoded []byte
	for _, b := range backfills {
		s.Count(1 + len(b.Name)/128)
		encoded = wire.AppendSized(encoded, b.Name)
		encoded = binary.AppendUvarint(encoded, uint64(b.FirstField)<<firstFieldShift|uint64(b.Cursor))
	}
	if len(encoded) == 0 {
		s.remove([]byte(backfillsKey))
	} else {
		s.put(keyspace.Record{Kind: keyspace.String, Key: []byte(backfillsKey), Short: encoded})
	}
	s.Catalog = new(*s.Catalog)
	s.Catalog.backfills = backfills
}
