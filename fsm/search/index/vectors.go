package index

import (
	"bytes"
	"encoding/binary"
	"iter"
	"slices"

	"redoubt/fsm/document"
	"redoubt/fsm/keyspace"
	"redoubt/fsm/search/partition"
	"redoubt/fsm/search/schema"
	"redoubt/internal/wire"
)

// A vector of a FLAT field has a code. One of an HNSW field has a posting in the partitions of its field. Below
// levelPartitions it has a code too, until a move replaces that.
//
// Invariant: each vector of a row has a code or a posting, and never both.

// levelPartitions is the command level from which an index may have partitions, rotated codes, and the list of moves.
const levelPartitions = 7

func approximateFields(d *schema.Definition) iter.Seq[*schema.Field] {
	return func(yield func(*schema.Field) bool) {
		for _, f := range d.Fields {
			if f.Vector.IsHNSW && !yield(f) {
				return
			}
		}
	}
}

// codeName names the code of one of the vectors that a document has in a field.
func codeName(f *schema.Field, id ID, number int) []byte {
	name := appendID(fieldItem(codeItem, f), id)
	if number == 0 {
		return name
	}
	return appendID(name, ID(number))
}

func labelOfCode(name []byte) partition.Label {
	l := partition.Label{ID: uint64(idAt(name[fieldItemBytes:]))}
	if number := name[fieldItemBytes+idBytes:]; len(number) > 0 {
		l.Part = uint32(idAt(number))
	}
	return l
}

func partitionsKeyOf(d *schema.Definition, f *schema.Field) string {
	return string(binary.BigEndian.AppendUint16([]byte(partitionsKey), uint16(f.Number))) + d.Name
}

// partitionItems implements partition.Items.
type partitionItems struct {
	*Store
	value collection
}

func (p *partitionItems) Item(name []byte) (value []byte, found bool) {
	var r keyspace.Record
	if !p.value.Get(name, &r) {
		return nil, false
	}
	return p.bytesOf(&r), true
}

func (p *partitionItems) Items(from, to int) iter.Seq2[[]byte, []byte] {
	return func(yield func(name, value []byte) bool) {
		p.value.Between(from, to, func(r *keyspace.Record) bool { return yield(r.Key, p.bytesOf(r)) })
	}
}

func (p *partitionItems) Rank(name []byte) int                { return p.value.Rank(name) }
func (p *partitionItems) SetItem(name, value []byte)          { p.value.set(name, value) }
func (p *partitionItems) RemoveItem(name []byte) (found bool) { return p.value.Remove(name) }

// partitionsOf opens those of an HNSW field for reading.
func (x *Index) partitionsOf(f *schema.Field) (*partition.Index, *collection) {
	items := &partitionItems{Store: x.Store}
	items.value.open(x.Store, partitionsKeyOf(x.Definition, f))
	return partition.Open(items, f.Vector.Space), &items.value
}

// changePartitions may change the Catalog.
func (x *Index) changePartitions(f *schema.Field, change func(*partition.Index)) {
	p, value := x.partitionsOf(f)
	value.edit(x.Store, keyspace.Pinned)
	change(p)
	isDraining := p.IsDraining()
	value.save(x.Store)
	if m := x.Catalog.moves; isDraining && m.isListed && !slices.Contains(m.names, x.Name) {
		x.setMoves(append(slices.Clip(m.names), x.Name))
	}
}

// replaceVectors changes those whose hashes differ.
func (c *change) replaceVectors(f *schema.Field, from, to side, blobs [][]byte) {
	before, after := slices.Collect(parts(from.column)), slices.Collect(parts(to.column))
	replace := func(remove func(number int), add func(number int)) {
		for number := range max(len(before), len(after)) {
			hadOne, hasOne := number < len(before), number < len(after)
			if hadOne && hasOne && bytes.Equal(before[number], after[number]) {
				continue
			}
			if hadOne {
				remove(number)
			}
			if hasOne {
				add(number)
			}
		}
	}
	removeCode := func(number int) { c.pinned.Remove(codeName(f, c.id, number)) }
	if !f.Vector.IsHNSW || c.Level < levelPartitions {
		replace(removeCode, func(number int) { c.pinned.set(codeName(f, c.id, number), c.codeOf(f, blobs[number])) })
		return
	}
	c.changePartitions(f, func(p *partition.Index) {
		label := func(number int) partition.Label { return partition.Label{ID: uint64(c.id), Part: uint32(number)} }
		remove := func(number int) {
			if !p.Remove(label(number)) {
				removeCode(number)
			}
		}
		replace(remove, func(number int) { p.Add(label(number), blobs[number]) })
	})
}

func (x *Index) codeOf(f *schema.Field, blob []byte) []byte {
	const dimensionsPerStep = 4
	x.Count(f.Vector.Dimensions / dimensionsPerStep)
	if x.Level < levelPartitions {
		return f.Vector.AppendCode(nil, blob)
	}
	return f.Vector.AppendBestCode(nil, blob)
}

// moves says which indexes may have partitions that drain, or codes in an HNSW field.
type moves struct {
	isListed bool // false: any index may, because it is from a lower level
	names    []string
}

func decodeMoves(b []byte, found bool) moves {
	m := moves{isListed: found}
	for name := range parts(b) {
		m.names = append(m.names, string(name))
	}
	return m
}

func (s *Store) setMoves(names []string) {
	var encoded []byte
	for _, name := range names {
		s.Count(1 + len(name)/128)
		encoded = wire.AppendSized(encoded, name)
	}
	s.put(keyspace.Record{Kind: keyspace.String, Key: []byte(movesKey), Short: encoded})
	s.Catalog = new(*s.Catalog)
	s.Catalog.moves = moves{true, names}
}

// HasMoves reports whether MoveVectors has work at a command level.
func (c *Catalog) HasMoves(level uint64) bool {
	return c != nil && level >= levelPartitions && (!c.moves.isListed || len(c.moves.names) > 0)
}

// MoveVectors moves a few vectors to the partitions where they belong. It may change the Catalog.
func (s *Store) MoveVectors() {
	names := s.Catalog.moves.names
	if !s.Catalog.moves.isListed {
		for _, d := range s.Catalog.Definitions() {
			if slices.ContainsFunc(d.Fields, func(f *schema.Field) bool { return f.Vector.IsHNSW }) {
				names = append(names, d.Name)
			}
		}
		s.setMoves(names)
		return
	}
	if d := s.Catalog.Named(names[0]); d != nil { // it may have been dropped
		x := s.Open(d)
		for f := range approximateFields(d) {
			if p, _ := x.partitionsOf(f); p.IsDraining() {
				x.changePartitions(f, func(p *partition.Index) { p.Drain(x.readerOf(f)) })
				return
			}
			if x.countItems(fieldItem(codeItem, f)) > 0 {
				x.moveCodes(f)
				return
			}
		}
	}
	s.setMoves(names[1:])
}

// moveCodes replaces the first codes of an HNSW field by postings.
func (x *Index) moveCodes(f *schema.Field) {
	const movedCodes = 32
	var labels []partition.Label
	from, to := x.pinned.span(fieldItem(codeItem, f))
	x.pinned.Between(from, min(to, from+movedCodes), func(code *keyspace.Record) bool {
		labels = append(labels, labelOfCode(code.Key))
		return true
	})
	x.changePartitions(f, func(p *partition.Index) {
		rest := labels
		for blob := range x.readerOf(f)(labels) {
			p.Add(rest[0], blob)
			rest = rest[1:]
		}
	})
	x.pinned.edit(x.Store, keyspace.Pinned)
	x.pinned.RemoveBetween(from, from+len(labels))
	x.pinned.save(x.Store)
}

// readerOf returns a function that yields the vectors of a field for sorted labels. It reads cold documents side by
// side, and each one once.
func (x *Index) readerOf(f *schema.Field) func(labels []partition.Label) iter.Seq[[]byte] {
	return func(labels []partition.Label) iter.Seq[[]byte] {
		return func(yield func(blob []byte) bool) {
			var keys [][]byte
			for i, l := range labels {
				if i == 0 || l.ID != labels[i-1].ID {
					keys = append(keys, x.storedRow(ID(l.ID)).Key())
				}
			}
			x.Space.Fetch(DocumentsDB, keys)
			goesOn := true
			for _, key := range keys {
				d, id := x.documentAt(key, 0), labels[0].ID
				x.eachVector(d, f, func(part int, blobOf func() []byte) bool {
					if labels[0].Part == uint32(part) {
						goesOn, labels = yield(blobOf()), labels[1:]
					}
					return goesOn && len(labels) > 0 && labels[0].ID == id
				})
				if !goesOn {
					return
				}
			}
		}
	}
}

// eachVector is eachValue for an indexed document, but it parses only the vectors for which visit asks.
func (x *Index) eachVector(d *Document, f *schema.Field, visit func(part int, blobOf func() []byte) (goesOn bool)) {
	if !d.isJSON {
		blob, _ := d.Field(f.Identifier)
		visit(0, func() []byte { return blob })
		return
	}
	part := 0
	for n := range f.Path.Select(d.root) {
		if n.Type() != document.Array {
			continue
		}
		blobOf := func() (blob []byte) {
			_ = x.visitVector(f, n, func(value []byte) { blob = value }) // it has passed before
			return blob
		}
		if !visit(part, blobOf) {
			return
		}
		part++
	}
}
