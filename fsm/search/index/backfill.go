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
	i := slices.IndexFunc(c.Backfills(), func(b Backfill) bool { return b.Name == name })
	if i < 0 {
		return 0, false
	}
	return c.backfills[i].Cursor, true
}

func decodeBackfills(b []byte) (backfills []Backfill) {
	for in := (wire.Decoder{Rest: b}); len(in.Rest) > 0 && !in.Failed; {
		backfills = append(backfills, Backfill{string(in.Sized()), keyspace.Place(in.Uvarint())})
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

// SetCursor begins the backfill of an index, or moves it. That backfill becomes the last one, so all take turns.
func (s *Store) SetCursor(d *schema.Definition, cursor keyspace.Place) {
	s.setBackfills(append(s.otherBackfills(d), Backfill{d.Name, cursor}))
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
		encoded = binary.AppendUvarint(wire.AppendSized(encoded, b.Name), uint64(b.Cursor))
	}
	if len(encoded) == 0 {
		s.remove([]byte(backfillsKey))
	} else {
		s.put(keyspace.Record{Kind: keyspace.String, Key: []byte(backfillsKey), Short: encoded})
	}
	s.Catalog = new(*s.Catalog)
	s.Catalog.backfills = backfills
}

// BeginBackfill lets the fields from a number on see the keys that exist.
func (s *Store) BeginBackfill(d *schema.Definition, firstField int) { s.SetCursor(d, 0) }
