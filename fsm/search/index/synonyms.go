package index

import (
	"slices"

	"redoubt/fsm/keyspace"
	"redoubt/fsm/search/schema"
	"redoubt/internal/wire"
)

// Queries look for each word of a group, so a new synonym changes no posting. Each synonym is two items without a
// value: their names have the word and the group, in both orders.

const byWordItem, byGroupItem = 0, 1

// pairName returns the name of an item. Without the second text, it returns what all names of the first begin with.
func pairName(tag byte, first, second []byte) []byte {
	return append(wire.AppendSized([]byte{tag}, first), second...)
}

// AddSynonyms adds words in lower case to a group.
func (s *Store) AddSynonyms(d *schema.Definition, group []byte, words [][]byte) {
	var c collection
	c.open(s, synonymsKey+d.Name)
	c.edit(s, keyspace.Pinned)
	for _, word := range words {
		s.borrow(2 * (len(word) + len(group)))
		c.set(pairName(byWordItem, word, group), nil)
		c.set(pairName(byGroupItem, group, word), nil)
	}
	c.save(s)
}

// SynonymsOf returns the groups of a word in lower case, and their other words. Both are sorted.
func (s *Store) SynonymsOf(d *schema.Definition, word []byte) (groups, words []string) {
	const headerBytes = 16
	var c collection
	c.open(s, synonymsKey+d.Name)
	if c.Len() == 0 {
		return nil, nil
	}
	eachSecond := func(tag byte, first []byte, visit func(second []byte)) {
		prefix := pairName(tag, first, nil)
		from, to := c.span(prefix)
		c.Between(from, to, func(r *keyspace.Record) bool {
			visit(r.Key[len(prefix):])
			return true
		})
	}
	eachSecond(byWordItem, word, func(group []byte) {
		s.Allocate(len(group))
		groups = append(grown(s.Allocate, groups, 1, headerBytes), string(group))
		eachSecond(byGroupItem, group, func(other []byte) {
			if len(other) > 0 && !slices.Equal(other, word) {
				s.Allocate(len(other))
				words = append(grown(s.Allocate, words, 1, headerBytes), string(other))
			}
		})
	})
	s.countSort(len(words))
	slices.Sort(words)
	return groups, slices.Compact(words)
}

// WithSynonyms returns a copy of a definition that has its synonyms. It reads nothing that may be cold.
func WithSynonyms(space *keyspace.Space, db int, d *schema.Definition) *schema.Definition {
	var c collection
	space.Peek(db, []byte(synonymsKey+d.Name), &c.record)
	c.Items = new(space.Items(&c.record))
	var synonyms []schema.Synonym
	c.Between(0, c.Len()/2, func(r *keyspace.Record) bool {
		in := wire.Decoder{Rest: r.Key[1:]}
		word := in.Sized()
		synonyms = append(synonyms, schema.Synonym{Word: string(word), Group: string(in.Rest)})
		return true
	})
	return d.WithSynonyms(synonyms)
}

// SynonymBytes returns about the memory that WithSynonyms takes.
func (s *Store) SynonymBytes(d *schema.Definition) int {
	r := s.get(synonymsKey + d.Name)
	return 3 * int(r.ValueBytes())
}
