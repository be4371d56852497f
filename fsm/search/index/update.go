package index

import (
	"bytes"
	"slices"

	"redoubt/fsm/keyspace"
	"redoubt/fsm/search/schema"
	"redoubt/fsm/search/text"
)

// Update lets an index follow the change of a key.
func (s *Store) Update(d *schema.Definition, key []byte) {
	x := s.Open(d)
	id, old := x.find(key)
	x.replace(key, id, old, x.versionOf(x.documentAt(key, 0)), false)
}

// Allowance is what UpdateForced may take for one key, in all indexes together.
type Allowance struct {
	Steps int64 // to read the document
	Bytes int   // by which the indexes may grow
}

// UpdateForced is Update for a change that no limit may refuse: a deletion, an expiry or an eviction. Such a change
// seldom adds terms. But the loss of a wrong field lets a whole document in. Beyond the allowance, the key becomes
// stale in a way that takes no memory. So the Catalog may change.
func (s *Store) UpdateForced(d *schema.Definition, key []byte, left *Allowance) {
	x := s.Open(d)
	id, old := x.find(key)
	var r keyspace.Record
	place, _ := s.Space.Peek(DocumentsDB, key, &r)
	if r.Kind != x.kind() {
		x.replace(key, id, old, version{}, false)
		return
	}
	var v version
	var addedBytes int
	isRead := s.Attempt(&left.Steps, func() {
		v = x.versionOf(x.documentAt(key, 0))
		addedBytes = x.addedBytes(old, v.row)
	})
	switch running, isRunning := s.Catalog.backfillOf(d.Name); {
	case isRead && addedBytes <= left.Bytes:
		left.Bytes -= addedBytes
		x.replace(key, id, old, v, false)
	case old != nil || x.isUnindexed(key):
		x.replace(key, id, old, version{}, true)
	case isRunning: // the key lacks all fields
		s.SetBackfill(d, Backfill{Name: d.Name, Cursor: min(place, running.Cursor)})
	default:
		s.SetBackfill(d, Backfill{Name: d.Name, Cursor: place})
	}
}

// addedBytes estimates by how much an index grows if a row replaces another one. What it loses does not count.
func (x *Index) addedBytes(old, row Row) int {
	const postingBytes = 32
	added := max(0, len(row)-len(old))
	before, after := old.columns(), row.columns()
	for i, f := range x.Fields[:len(after)] {
		from, to := sideOf(old, before, i), sideOf(row, after, i)
		if from.equals(to, f) {
			continue
		}
		if f.Type == schema.Embedding {
			added += max(0, len(to.column)-len(from.column)) / vectorHashBytes * f.Vector.Dimensions
		}
		known := x.distinctTerms(f, from.column)
		for _, t := range x.distinctTerms(f, to.column) {
			if _, isKnown := slices.BinarySearchFunc(known, t, compareTerms); !isKnown {
				added += postingBytes + len(t.term)
			}
		}
	}
	return added
}

// Skip leaves a document unindexed, because Update has passed a limit. Each search reads it, until its next change.
func (s *Store) Skip(d *schema.Definition, key []byte) {
	x := s.Open(d)
	id, old := x.find(key)
	x.replace(key, id, old, version{}, true)
}

// change is the update of one document.
type change struct {
	*Index
	id        ID
	wordsDiff int // by which the document grows
}

func (x *Index) replace(key []byte, id ID, old Row, v version, isUnindexed bool) {
	x.Allocate(len(old))
	wasUnindexed := old == nil && x.isUnindexed(key)
	if bytes.Equal(old, v.row) && v.err == nil && isUnindexed == wasUnindexed {
		return
	}
	old = slices.Clone(old)
	x.edit()
	switch {
	case isUnindexed:
		x.pinned.set(x.markOf(key), []byte{1})
	case wasUnindexed:
		x.pinned.Remove(x.markOf(key))
	}
	if v.err != nil {
		x.Failures++
		x.LastError, x.LastErrorKey = v.err.Error(), schema.Quoted(key)
		x.noteFieldFailure(v.err)
	}
	c := change{Index: x, id: id}
	if old != nil || v.row != nil {
		c.replaceRow(key, old, v)
	}
	x.save()
}

func (c *change) replaceRow(key []byte, old Row, v version) {
	if old == nil {
		c.addID(key)
	}
	before, after := old.columns(), v.row.columns()
	for i, f := range c.Fields[:max(len(before), len(after))] {
		from, to := sideOf(old, before, i), sideOf(v.row, after, i)
		switch {
		case from.equals(to, f):
		case f.Type == schema.Embedding:
			c.replaceVectors(f, from, to, v.vectors[f.Number])
		default:
			c.replaceTerms(f, from, to)
		}
		if f.Has(schema.IndexMissing) && from.isMissing() != to.isMissing() {
			c.setMissing(f, to.isMissing())
		}
	}
	c.Words += c.wordsDiff
	if v.row == nil {
		c.removeID(key)
		return
	}
	c.rows.set(rowName(c.id), v.row)
	if old == nil || c.wordsDiff != 0 {
		c.changeLength()
	}
}

// side is a column before or after a change. The zero value stands for a row that does not have it.
type side struct {
	exists   bool
	column   []byte
	language text.Language
}

func sideOf(r Row, columns [][]byte, number int) side {
	if number >= len(columns) {
		return side{}
	}
	return side{true, columns[number], r.language()}
}

func (s side) isMissing() bool { return s.exists && len(s.column) == 0 }

func (s side) equals(o side, f *schema.Field) bool {
	return bytes.Equal(s.column, o.column) && (s.language == o.language || f.Type != schema.Text)
}

func (c *change) addID(key []byte) {
	c.LastID++
	c.Documents++
	c.id = c.LastID
	name := c.idsName(key)
	c.pinned.set(name, appendID(slices.Clone(c.item(&c.pinned, name)), c.id))
}

func (c *change) removeID(key []byte) {
	c.Documents--
	c.rows.Remove(rowName(c.id))
	c.unpost([]byte{allItem}, c.id)
	name := c.idsName(key)
	var others []byte
	for b := range slices.Chunk(c.item(&c.pinned, name), idBytes) {
		if idAt(b) != c.id {
			others = append(others, b...)
		}
	}
	if others == nil {
		c.pinned.Remove(name)
	} else {
		c.pinned.set(name, others)
	}
}

// changeLength stores the number of words plus one. So a document without words has the shortest posting.
func (c *change) changeLength() {
	p := posting{c.id, 1}
	_, postings := c.blockOf([]byte{allItem}, c.id)
	if at, found := positionOf(postings, c.id); found {
		p = postings[at]
	}
	p.count += c.wordsDiff
	c.post([]byte{allItem}, p)
}

func (c *change) setMissing(f *schema.Field, isMissing bool) {
	if isMissing {
		c.post(fieldItem(missingItem, f), posting{c.id, 1})
	} else {
		c.unpost(fieldItem(missingItem, f), c.id)
	}
}

// replaceTerms walks through the sorted terms of both sides.
func (c *change) replaceTerms(f *schema.Field, from, to side) {
	before, after := c.distinctTerms(f, from.column), c.distinctTerms(f, to.column)
	c.Postings += len(after) - len(before)
	if f.Type == schema.Text {
		c.wordsDiff += sumOfCounts(after) - sumOfCounts(before)
	}
	sharesLists := from.language == to.language || f.Type != schema.Text
	for _, old := range before {
		for len(after) > 0 && bytes.Compare(after[0].term, old.term) < 0 {
			c.addTerm(f, after[0], to.language)
			after = after[1:]
		}
		switch {
		case len(after) == 0 || !bytes.Equal(after[0].term, old.term) || !sharesLists:
			c.removeTerm(f, old.term, from.language)
		case after[0].count == old.count:
			after = after[1:]
		}
	}
	for _, added := range after {
		c.addTerm(f, added, to.language)
	}
}

func sumOfCounts(list []counted) (sum int) {
	for _, c := range list {
		sum += c.count
	}
	return sum
}

func (c *change) addTerm(f *schema.Field, t counted, language text.Language) {
	isNew := c.post(c.listName(f, t.term, language), posting{c.id, t.count})
	if !isNew || f.Type != schema.Text {
		return
	}
	c.Terms++
	if name := c.formName(f, t.term, language); name != nil {
		c.pinned.set(name, nil)
	}
}

func (c *change) removeTerm(f *schema.Field, term []byte, language text.Language) {
	isGone := c.unpost(c.listName(f, term, language), c.id)
	if !isGone || f.Type != schema.Text {
		return
	}
	c.Terms--
	if name := c.formName(f, term, language); name != nil {
		c.pinned.Remove(name)
	}
}

// formName returns the name of the item that leads from a stem to a word, or nil. So only a word that is new to the
// field needs the stemmer, and a stem needs no postings.
func (x *Index) formName(f *schema.Field, word []byte, language text.Language) []byte {
	stem := x.stemOf(f, word, language)
	if stem == nil {
		return nil
	}
	return appendTerm(formsName(f, stem), word, language)
}

// formsName returns what the names of all forms of a stem begin with.
func formsName(f *schema.Field, stem []byte) []byte {
	return append(appendEscaped(fieldItem(stemItem, f), stem), 0)
}

// stemOf returns nil for a word that is no form of another one.
func (x *Index) stemOf(f *schema.Field, word []byte, language text.Language) []byte {
	const minBytes, stemSteps = 4, 20 // as in Redis, short words have no stem
	if len(word) < minBytes || f.Has(schema.NoStem) {
		return nil
	}
	x.Count(stemSteps)
	if stem := language.Stem(word); !bytes.Equal(stem, word) {
		return stem
	}
	return nil
}
