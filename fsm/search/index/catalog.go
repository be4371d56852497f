package index

import (
	"encoding/binary"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"

	"redoubt/fsm/keyspace"
	"redoubt/fsm/search/schema"
	"redoubt/internal/wire"
)

// Catalog has the parsed definitions of a hidden database. It never changes: a Store replaces it. nil has no index.
type Catalog struct {
	definitions   []*schema.Definition // sorted by name
	byName        map[string]*schema.Definition
	byPrefix      map[string][]*schema.Definition
	prefixLengths []int // ascending
	memoryBytes   int64
	backfills     []Backfill
}

// Backfill describes an index that has not seen all keys yet.
type Backfill struct {
	Name   string
	Cursor keyspace.Place // the keys from this place on are left
}

func newCatalog(definitions []*schema.Definition, backfills []Backfill, memoryBytes int64) *Catalog {
	if len(definitions) == 0 {
		return nil
	}
	slices.SortFunc(definitions, func(a, b *schema.Definition) int { return strings.Compare(a.Name, b.Name) })
	c := &Catalog{definitions: definitions, backfills: backfills, memoryBytes: memoryBytes}
	c.byName, c.byPrefix = map[string]*schema.Definition{}, map[string][]*schema.Definition{}
	for _, d := range definitions {
		for _, name := range append([]string{d.Name}, d.Aliases...) {
			c.byName[name] = d
		}
		for _, prefix := range withoutLonger(d.Prefixes) {
			c.byPrefix[prefix] = append(c.byPrefix[prefix], d)
			c.prefixLengths = append(c.prefixLengths, len(prefix))
		}
	}
	slices.Sort(c.prefixLengths)
	c.prefixLengths = slices.Compact(c.prefixLengths)
	return c
}

// withoutLonger drops each prefix that begins with another one. So a key has at most one of the rest.
func withoutLonger(prefixes []string) (shortest []string) {
	for _, prefix := range slices.Sorted(slices.Values(prefixes)) {
		if len(shortest) == 0 || !strings.HasPrefix(prefix, shortest[len(shortest)-1]) {
			shortest = append(shortest, prefix)
		}
	}
	return shortest
}

// Definitions lists the indexes by name. The caller must not change the list.
func (c *Catalog) Definitions() []*schema.Definition {
	if c == nil {
		return nil
	}
	return c.definitions
}

// Named returns the index with a name or an alias, or nil.
func (c *Catalog) Named(name string) *schema.Definition {
	if c == nil {
		return nil
	}
	return c.byName[name]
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

// MemoryBytes estimates the memory of the parsed definitions.
func (c *Catalog) MemoryBytes() int64 {
	if c == nil {
		return 0
	}
	return c.memoryBytes
}

// Covering returns the indexes that have a prefix of a key. c must not be nil.
func (c *Catalog) Covering(key []byte) iter.Seq[*schema.Definition] {
	return func(yield func(*schema.Definition) bool) {
		for _, length := range c.prefixLengths {
			if length > len(key) {
				return
			}
			for _, d := range c.byPrefix[string(key[:length])] {
				if !yield(d) {
					return
				}
			}
		}
	}
}

// LookupSteps returns the work of Covering for a key, without its results.
func (c *Catalog) LookupSteps(key []byte) int {
	const hashedBytesPerStep = 512
	lengths, _ := slices.BinarySearch(c.prefixLengths, len(key)+1)
	longest := min(len(key), c.prefixLengths[len(c.prefixLengths)-1])
	return lengths/4 + lengths*longest/hashedBytesPerStep
}

// The first byte of a key in the hidden database.
const (
	definitionKey = "d"
	rowsKey       = "r"
	postingsKey   = "p"
	backfillsKey  = "b"
)

var errDamaged = errors.New("the definition of an index is damaged")

// LoadCatalog parses the definitions in a hidden database.
func LoadCatalog(space *keyspace.Space, db int) (c *Catalog, err error) {
	defer keyspace.CatchReadError(&err)
	var definitions []*schema.Definition
	var backfills []Backfill
	var memoryBytes int64
	space.Walk(db, 0, func(place keyspace.Place, r *keyspace.Record) bool {
		if r.Kind != keyspace.String {
			return true
		}
		space.Get(db, place, r.Key, r)
		if string(r.Key) == backfillsKey {
			backfills = decodeBackfills(r.Bytes())
			return true
		}
		var d *schema.Definition
		if d, err = decodeDefinition(r.Bytes()); err == nil {
			definitions = append(definitions, d)
			memoryBytes += int64(d.MemoryBytes())
		}
		return err == nil
	})
	c = newCatalog(definitions, backfills, memoryBytes)
	if err == nil && slices.ContainsFunc(backfills, func(b Backfill) bool { return c.Named(b.Name) == nil }) {
		err = errDamaged
	}
	return c, err
}

func encodeDefinition(d *schema.Definition) []byte {
	b := binary.AppendUvarint(nil, uint64(len(d.Aliases)))
	for _, word := range slices.Concat(d.Aliases, d.Args()) {
		b = wire.AppendSized(b, word)
	}
	return b
}

func decodeDefinition(b []byte) (d *schema.Definition, err error) {
	in := wire.Decoder{Rest: b}
	aliases := in.Uvarint()
	var words [][]byte
	for len(in.Rest) > 0 && !in.Failed {
		words = append(words, in.Sized())
	}
	if in.Failed || aliases > uint64(len(words)) {
		return nil, errDamaged
	}
	if err := schema.Try(func(c schema.Context) { d = schema.Parse(c, words[aliases:]) }); err != nil {
		return nil, fmt.Errorf("%w: %w", errDamaged, err)
	}
	for _, alias := range words[:aliases] {
		d.Aliases = append(d.Aliases, string(alias))
	}
	return d, nil
}

func decodeBackfills(b []byte) (backfills []Backfill) {
	for in := (wire.Decoder{Rest: b}); len(in.Rest) > 0 && !in.Failed; {
		backfills = append(backfills, Backfill{string(in.Sized()), keyspace.Place(in.Uvarint())})
	}
	return backfills
}

// Define adds an index, or replaces the definition with the same name. It changes no content.
func (s *Store) Define(d *schema.Definition) {
	const copies = 4 // the encoded form grows, and its key is copied too
	s.Allocate(d.MemoryBytes() + copies*d.ArgumentBytes())
	encoded := encodeDefinition(d)
	s.put(keyspace.Record{Kind: keyspace.String, Key: []byte(definitionKey + d.Name), Short: encoded})
	s.replaceDefinition(s.Catalog.Named(d.Name), d)
}

// Drop removes an index. The documents stay.
func (s *Store) Drop(d *schema.Definition) {
	s.EndBackfill(d)
	s.clear(d)
	s.remove([]byte(definitionKey + d.Name))
	s.replaceDefinition(d, nil)
}

// replaceDefinition takes nil for an index that is new or dropped.
func (s *Store) replaceDefinition(old, d *schema.Definition) {
	const bytesPerStep = 128
	memoryBytes := s.Catalog.MemoryBytes()
	s.Count(int(memoryBytes / bytesPerStep))
	all := slices.DeleteFunc(slices.Clone(s.Catalog.Definitions()), func(d *schema.Definition) bool { return d == old })
	if old != nil {
		memoryBytes -= int64(old.MemoryBytes())
	}
	if d != nil {
		all, memoryBytes = append(all, d), memoryBytes+int64(d.MemoryBytes())
	}
	s.Catalog = newCatalog(all, s.Catalog.Backfills(), memoryBytes)
}

func (s *Store) clear(d *schema.Definition) {
	s.remove([]byte(rowsKey + d.Name))
	s.remove([]byte(postingsKey + d.Name))
}

// DropAll removes all indexes.
func (s *Store) DropAll() {
	s.Space.Flush(s.DB)
	s.Catalog = nil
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
