package index

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"iter"
	"math/bits"
	"slices"
	"strings"

	"redoubt/fsm/keyspace"
	"redoubt/fsm/search/schema"
	"redoubt/fsm/search/text"
	"redoubt/internal/wire"
)

// Catalog has the parsed definitions of a hidden database. It never changes: a Store replaces it. nil has no index.
type Catalog struct {
	byName, byAlias *named
	byPrefix        *tree[string, *named]
	prefixLengths   *tree[int, int] // how many prefixes of the definitions have each length
	memoryBytes     int64
	backfills       []Backfill
	moves           moves
}

type named = tree[string, *schema.Definition]

// add changes a catalog that nobody else has yet.
func (c *Catalog) add(d *schema.Definition) { c.set(d, d, 1) }

// remove is the opposite of add.
func (c *Catalog) remove(d *schema.Definition) { c.set(d, nil, -1) }

func (c *Catalog) set(d, value *schema.Definition, sign int) {
	c.byName = c.byName.with(d.Name, value)
	for _, alias := range d.Aliases {
		c.byAlias = c.byAlias.with(alias, value)
	}
	for _, prefix := range withoutLonger(d.Prefixes) {
		c.byPrefix = c.byPrefix.with(prefix, c.byPrefix.get(prefix).with(d.Name, value))
		c.prefixLengths = c.prefixLengths.with(len(prefix), c.prefixLengths.get(len(prefix))+sign)
	}
	c.memoryBytes += int64(sign * d.MemoryBytes())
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

// Definitions lists the indexes by name.
func (c *Catalog) Definitions() (all []*schema.Definition) {
	if c == nil {
		return nil
	}
	for _, d := range c.byName.all() {
		all = append(all, d)
	}
	return all
}

// Named returns the index with a name or an alias, or nil.
func (c *Catalog) Named(name string) *schema.Definition {
	if c == nil {
		return nil
	}
	return cmp.Or(c.byName.get(name), c.byAlias.get(name))
}

// Find is Named for an argument, which may be too long for a copy.
func (c *Catalog) Find(name []byte) *schema.Definition {
	if c == nil {
		return nil
	}
	return cmp.Or(getBytes(c.byName, name), getBytes(c.byAlias, name))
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
		for length := range c.prefixLengths.all() {
			if length > len(key) {
				return
			}
			for _, d := range getBytes(c.byPrefix, key[:length]).all() {
				if !yield(d) {
					return
				}
			}
		}
	}
}

// LookupSteps returns the work of Covering for a key, without its results.
func (c *Catalog) LookupSteps(key []byte) int {
	const nodeBytes, bytesPerStep = 128, 512
	bytes := 0
	for length := range c.prefixLengths.all() {
		if length > len(key) {
			break
		}
		bytes += nodeBytes + length
	}
	return c.byPrefix.depth() * bytes / bytesPerStep
}

// The first byte of a key in the hidden database.
const (
	definitionKey = "d"
	rowsKey       = "r"
	postingsKey   = "p"
	backfillsKey  = "b"
	synonymsKey   = "y"
	movesKey      = "v"
	partitionsKey = "x"
)

var errDamaged = errors.New("the definition of an index is damaged")

// LoadCatalog parses the definitions in a hidden database.
func LoadCatalog(space *keyspace.Space, db int) (c *Catalog, err error) {
	var names [][]byte
	space.Walk(db, 0, func(_ keyspace.Place, r *keyspace.Record) bool {
		if name, isDefinition := bytes.CutPrefix(r.Key, []byte(definitionKey)); isDefinition {
			names = append(names, name)
		}
		return true
	})
	return c.Reloaded(space, db, names)
}

// ChangedNames lists the indexes whose definitions differ in an earlier catalog. Each catalog may be nil.
func (c *Catalog) ChangedNames(earlier *Catalog) (names [][]byte) {
	now, before := cmp.Or(c, &Catalog{}).byName, cmp.Or(earlier, &Catalog{}).byName
	if now == before {
		return nil
	}
	for name, d := range now.all() {
		if before.get(name) != d {
			names = append(names, []byte(name))
		}
	}
	for name := range before.all() {
		if now.get(name) == nil {
			names = append(names, []byte(name))
		}
	}
	return names
}

// Reloaded returns the catalog with the backfills and some definitions as a hidden database has them now.
func (c *Catalog) Reloaded(space *keyspace.Space, db int, names [][]byte) (_ *Catalog, err error) {
	defer keyspace.CatchReadError(&err)
	stored := func(key string) (value []byte, found bool) {
		var r keyspace.Record
		_, found = space.Find(db, []byte(key), &r)
		return r.Bytes(), found
	}
	c = new(*cmp.Or(c, &Catalog{}))
	for _, name := range names { // first, because an alias may have moved
		if old := getBytes(c.byName, name); old != nil {
			c.remove(old)
		}
	}
	for _, name := range names {
		encoded, found := stored(definitionKey + string(name))
		if !found {
			continue
		}
		d, err := decodeDefinition(encoded)
		if err != nil || c.byName.get(d.Name) != nil {
			return nil, cmp.Or(err, errDamaged)
		}
		c.add(d)
	}
	encoded, _ := stored(backfillsKey)
	c.backfills = decodeBackfills(encoded)
	c.moves = decodeMoves(stored(movesKey))
	if slices.ContainsFunc(c.backfills, func(b Backfill) bool { return c.Named(b.Name) == nil }) {
		return nil, errDamaged
	}
	return c.orNil(), nil
}

func (c *Catalog) orNil() *Catalog {
	if c.byName == nil {
		return nil
	}
	return c
}

// ruleMark begins a definition of schema.ExtendedLevel that has a newer rule of words. The rule follows, and then the
// form of all levels. That begins with the number of aliases, and no index has so many.
const ruleMark = 1 << 32

func encodeDefinition(d *schema.Definition) (b []byte) {
	if d.WordRule != text.ASCIIRule {
		b = binary.AppendUvarint(binary.AppendUvarint(b, ruleMark), uint64(d.WordRule))
	}
	b = binary.AppendUvarint(b, uint64(len(d.Aliases)))
	for _, word := range slices.Concat(d.Aliases, d.Args()) {
		b = wire.AppendSized(b, word)
	}
	return b
}

func decodeDefinition(b []byte) (d *schema.Definition, err error) {
	in := wire.Decoder{Rest: b}
	var rule uint64
	aliases := in.Uvarint()
	if aliases == ruleMark {
		rule, aliases = in.Uvarint(), in.Uvarint()
	}
	var words [][]byte
	for len(in.Rest) > 0 && !in.Failed {
		words = append(words, in.Sized())
	}
	if in.Failed || aliases > uint64(len(words)) || rule > uint64(text.UnicodeRule) {
		return nil, errDamaged
	}
	if err := schema.Try(func(c schema.Context) { d = schema.Parse(c, words[aliases:]) }); err != nil {
		return nil, fmt.Errorf("%w: %w", errDamaged, err)
	}
	d.WordRule = text.Rule(rule)
	for _, alias := range words[:aliases] {
		d.Aliases = append(d.Aliases, string(alias))
	}
	return d, nil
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
	s.remove([]byte(synonymsKey + d.Name))
	s.replaceDefinition(d, nil)
	if s.Catalog == nil {
		s.remove([]byte(movesKey))
	}
}

// replaceDefinition takes nil for an index that is new or dropped.
func (s *Store) replaceDefinition(old, d *schema.Definition) {
	c := *cmp.Or(s.Catalog, &Catalog{})
	if old != nil {
		s.Count(c.changeSteps(old))
		c.remove(old)
	}
	if d != nil {
		s.Count(c.changeSteps(d))
		c.add(d)
	}
	s.Catalog = c.orNil()
}

// changeSteps returns the work of add or remove. Each name and each prefix copies paths of the trees.
func (c *Catalog) changeSteps(d *schema.Definition) int {
	const bytesPerStep = 128
	nameSteps := (1 + len(d.Name)/bytesPerStep) * (1 + c.byName.depth())
	steps := nameSteps + d.MemoryBytes()/bytesPerStep
	for _, alias := range d.Aliases {
		steps += (1 + len(alias)/bytesPerStep) * bits.Len(uint(c.byAlias.len()+len(d.Aliases)))
	}
	for _, prefix := range d.Prefixes {
		steps += nameSteps + (2+len(prefix)/bytesPerStep)*bits.Len(uint(c.byPrefix.len()+len(d.Prefixes)))
	}
	return steps
}

func (s *Store) clear(d *schema.Definition) {
	s.remove([]byte(rowsKey + d.Name))
	s.remove([]byte(postingsKey + d.Name))
	for f := range approximateFields(d) {
		s.remove([]byte(partitionsKeyOf(d, f)))
	}
}

// DropAll removes all indexes.
func (s *Store) DropAll() {
	s.Space.Flush(s.DB)
	s.Catalog = nil
}
