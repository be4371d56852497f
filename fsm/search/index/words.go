package index

import (
	"slices"

	"redoubt/fsm/search/schema"
)

// QueryWords returns a function that says which word of the query finds a word of a TEXT field of a hit. The words of
// the query have numbers from 0 on, and -1 is none. Negated words find nothing here.
func (s *Search) QueryWords(id ID, f *schema.Field) func(word []byte) int {
	var sets []*termSet
	for _, set := range s.scored {
		s.Count(1 + len(set.fields)/8)
		if slices.Contains(set.fields, f) && !f.Has(schema.NoIndex) {
			sets = append(sets, set)
		}
	}
	language := s.Row(id).language()
	return func(word []byte) int {
		s.Count(1 + len(sets)/2)
		return slices.IndexFunc(sets, func(set *termSet) bool { return s.has(set, f, word, language) })
	}
}
