package index

import (
	"slices"

	"redoubt/fsm/keyspace"
	"redoubt/fsm/search/query"
	"redoubt/fsm/search/schema"
)

// WordUse says where the documents have a word.
type WordUse struct {
	Documents int
	Fields    []*schema.Field
	ids       []ID // with repeats
}

// WordUses describes the wanted words of all TEXT fields, and returns the number of all documents. It takes stale
// documents as they are. A word is valid only while isWanted runs.
func (x *Index) WordUses(isWanted func(word []byte) bool) (uses map[string]*WordUse, documents int) {
	const useBytes, pointerBytes = 160, 8
	uses = map[string]*WordUse{}
	note := func(word []byte, f *schema.Field, id ID) {
		x.Count(1)
		u := uses[string(word)]
		if u == nil {
			x.Allocate(useBytes + len(word))
			u = new(WordUse)
			uses[string(word)] = u
		}
		if !slices.Contains(u.Fields, f) {
			u.Fields = append(grown(x.Allocate, u.Fields, 1, pointerBytes), f)
		}
		u.ids = append(grown(x.Allocate, u.ids, 1, idSize), id)
	}
	fields := slices.DeleteFunc(slices.Clone(x.Fields), func(f *schema.Field) bool { return f.Type != schema.Text })
	s := x.Search(&query.Query{Root: &query.Node{Op: query.Or, Fields: fields}})
	var word []byte
	for _, f := range fields {
		from, to := x.pinned.span(fieldItem(termItem, f))
		x.pinned.Between(from, to, func(block *keyspace.Record) bool {
			word = x.termOf(word[:0], block.Key)
			if !isWanted(word) {
				return true
			}
			for _, p := range x.decode(block.Bytes()) {
				if !s.isStale(p.id) {
					note(word, f, p.id)
				}
			}
			return true
		})
	}
	id := x.LastID
	for key := range x.Fetched(x.staleKeys(s.lastField)) {
		id++
		row := x.versionOf(x.Document(key)).row
		for _, f := range fields {
			for _, word := range x.terms(f, x.column(row, f)) {
				if isWanted(word) {
					note(word, f, id)
				}
			}
		}
	}
	for _, u := range uses { // in any order
		x.countSort(len(u.ids))
		slices.Sort(u.ids)
		u.Documents = len(slices.Compact(u.ids))
	}
	return uses, s.documents
}
