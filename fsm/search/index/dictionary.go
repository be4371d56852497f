package index

import (
	"bytes"
	"iter"
	"slices"

	"redoubt/fsm/keyspace"
)

// A dictionary is a set of words for FT.SPELLCHECK. It belongs to no index, so the catalog does not know it. Its key in
// the hidden database is dictionaryKey and its name. It has an item for each word, and it is pinned, because a check
// reads all of it. No dictionary is empty.
const dictionaryKey = "w"

// DictionaryLevel is the command level from which on there are dictionaries.
const DictionaryLevel = 7

// Dictionary is valid until the hidden database changes.
type Dictionary struct{ words collection }

// Dictionary returns an empty one for an unknown name.
func (s *Store) Dictionary(name []byte) *Dictionary {
	s.Allocate(2 * len(name))
	d := new(Dictionary)
	d.words.open(s, dictionaryKey+string(name))
	return d
}

// Dictionaries returns all of a hidden database, by their names.
func Dictionaries(space *keyspace.Space, db int) (all []*Dictionary) {
	space.Walk(db, 0, func(_ keyspace.Place, r *keyspace.Record) bool {
		if bytes.HasPrefix(r.Key, []byte(dictionaryKey)) {
			all = append(all, &Dictionary{collection{record: keyspace.Record{Key: slices.Clone(r.Key)}}})
		}
		return true
	})
	for _, d := range all {
		space.Find(db, d.words.record.Key, &d.words.record)
		d.words.Items = new(space.Items(&d.words.record))
	}
	slices.SortFunc(all, func(a, b *Dictionary) int { return bytes.Compare(a.Name(), b.Name()) })
	return all
}

// Name returns read-only bytes.
func (d *Dictionary) Name() []byte { return d.words.record.Key[len(dictionaryKey):] }

// Len returns the number of words.
func (d *Dictionary) Len() int { return d.words.Len() }

// Words returns them in order. A word is valid until the next one.
func (d *Dictionary) Words() iter.Seq[[]byte] {
	return func(yield func(word []byte) bool) {
		d.words.Between(0, d.Len(), func(item *keyspace.Record) bool { return yield(item.Key[1:]) })
	}
}

// ChangeDictionary adds short words or removes them. It returns the number of those that have made a difference.
func (s *Store) ChangeDictionary(name []byte, words [][]byte, adds bool) (changes int) {
	c := &s.Dictionary(name).words
	var found keyspace.Record
	item := []byte{0} // the name of an item begins with a tag
	for _, word := range words {
		item = append(item[:1], word...)
		if c.Get(item, &found) == adds {
			continue
		}
		if changes == 0 {
			c.edit(s, keyspace.Pinned)
		}
		changes++
		if adds {
			c.set(item, nil)
		} else {
			c.Remove(item)
		}
	}
	if changes > 0 {
		c.save(s)
	}
	return changes
}
