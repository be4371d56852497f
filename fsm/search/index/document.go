package index

import (
	"iter"
	"math"
	"slices"

	"redoubt/fsm/document"
	"redoubt/fsm/keyspace"
	"redoubt/fsm/search/expr"
	"redoubt/fsm/search/schema"
)

// Document is a hash or a JSON value. It is valid until its key changes.
type Document struct {
	Key []byte

	store    *Store
	cutoffMs int64
	isJSON   bool
	record   keyspace.Record
	root     document.Node
	fields   keyspace.Items
}

// Document opens the value of a key for a search. It returns nil if the key has no document of the type of the index.
func (x *Index) Document(key []byte) *Document { return x.documentAt(key, x.CutoffMs) }

// Member is Document, but it also returns nil for a document that a search would never find.
func (x *Index) Member(key []byte) *Document {
	x.Count(1 + len(x.Prefixes)/8)
	if !x.Covers(key) {
		return nil
	}
	if d := x.Document(key); x.versionOf(d).row != nil {
		return d
	}
	return nil
}

func (x *Index) documentAt(key []byte, cutoffMs int64) *Document {
	if d := new(Document); x.openDocument(d, key, cutoffMs) {
		return d
	}
	return nil
}

// openDocument overwrites d.
func (x *Index) openDocument(d *Document, key []byte, cutoffMs int64) (found bool) {
	*d = Document{Key: key, store: x.Store, cutoffMs: cutoffMs, isJSON: x.IsJSON}
	r := &d.record
	place, _ := x.Space.Peek(DocumentsDB, key, r) // a value of another type stays on the disk
	if r.Kind != x.kind() || r.Expired(cutoffMs) {
		x.Count(2 + len(key)/32)
		return false
	}
	x.Space.Get(DocumentsDB, place, key, r)
	x.CountLookup(key, r)
	if d.isJSON {
		d.root = x.JSON(r)
		return true
	}
	d.fields = x.Space.Items(r)
	return d.fields.HasLive(cutoffMs)
}

// kind returns that of the documents.
func (x *Index) kind() keyspace.Kind {
	if x.IsJSON {
		return document.Kind
	}
	return keyspace.Hash
}

// Root returns the whole value of a JSON document.
func (d *Document) Root() document.Node { return d.root }

// Field returns a field of a hash.
func (d *Document) Field(name string) (value []byte, found bool) {
	var r keyspace.Record
	d.store.borrow(len(name))
	if !d.fields.Get([]byte(name), &r) || r.Expired(d.cutoffMs) {
		return nil, false
	}
	return d.store.bytesOf(&r), true
}

// Fields returns the names and values of a hash.
func (d *Document) Fields() iter.Seq2[[]byte, []byte] {
	return func(yield func(name, value []byte) bool) {
		d.fields.Between(0, d.fields.Len(), func(r *keyspace.Record) bool {
			return r.Expired(d.cutoffMs) || yield(r.Key, d.store.bytesOf(r))
		})
	}
}

// Value returns the first value of a Source. Its bytes are read-only, and belong to the document.
func (d *Document) Value(s schema.Source) expr.Value {
	switch {
	case s.Identifier == "":
	case d.isJSON:
		if n, found := s.Path.First(d.root); found {
			return valueOf(n)
		}
	default:
		if value, found := d.Field(s.Identifier); found {
			return expr.StringOf(value)
		}
	}
	return expr.Value{}
}

func valueOf(n document.Node) expr.Value {
	switch n.Type() {
	case document.Null:
		return expr.Value{Kind: expr.Null}
	case document.Boolean:
		if n.Bool() {
			return expr.NumberOf(1)
		}
		return expr.NumberOf(0)
	case document.Integer, document.Number:
		v := expr.NumberOf(n.Float())
		if n.Type() == document.Integer || v.Number != math.Trunc(v.Number) { // 1.0 prints as 1
			v.Text = n.JSON()
		}
		return v
	case document.String:
		return expr.StringOf(n.Text())
	default:
		return expr.StringOf(n.JSON())
	}
}

// Attribute is Value for a field of the index. The value of a numeric field is a number.
func (d *Document) Attribute(f *schema.Field) expr.Value {
	v := d.Value(f.Source)
	if f.Type == schema.Numeric && v.Kind == expr.String {
		if number, ok := schema.ParseNumber(d.store, v.Text); ok {
			v.Kind, v.Number = expr.Number, number
		}
	}
	return v
}

// passesFilter reports whether the FILTER of the index lets a document in. An error of the expression keeps it out.
func (x *Index) passesFilter(d *Document) bool {
	if x.Filter == nil {
		return true
	}
	values := make([]expr.Value, len(x.Filter.Properties()))
	for i, name := range x.Filter.Properties() {
		x.Count(1 + len(x.Fields)/8)
		switch f := x.FieldNamed(name); {
		case name == KeyProperty:
			values[i] = expr.StringOf(d.Key)
		case f != nil: // as in Redis, a NUMERIC field of a hash is a string here
			values[i] = d.Value(f.Source)
		case !d.isJSON:
			values[i] = d.Value(schema.Source{Identifier: name})
		}
	}
	result, err := x.Filter.Evaluate(x, values)
	return err == nil && result.IsTrue()
}

// KeyProperty is the name under which expressions find the key of a document.
const KeyProperty = "__key"

// fetchedKeys is how many cold documents are read side by side.
const fetchedKeys = 64

// Fetched returns the same keys, after it has read their cold values side by side. It keeps some keys while it asks for
// the next ones.
func (s *Store) Fetched(keys iter.Seq[[]byte]) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		var batch [][]byte
		flush := func() (goesOn bool) {
			s.Space.Fetch(DocumentsDB, batch)
			goesOn = !slices.ContainsFunc(batch, func(key []byte) bool { return !yield(key) })
			batch = batch[:0]
			return goesOn
		}
		for key := range keys {
			batch = append(batch, key)
			if len(batch) == fetchedKeys && !flush() {
				return
			}
		}
		flush()
	}
}
