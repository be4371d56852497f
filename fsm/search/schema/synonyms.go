package schema

import (
	"cmp"
	"maps"
	"slices"
)

// Synonym says that a word belongs to a group. A query for it also finds the other words of the group.
type Synonym struct{ Word, Group string }

func compareSynonyms(a, b Synonym) int {
	return cmp.Or(cmp.Compare(a.Word, b.Word), cmp.Compare(a.Group, b.Group))
}

// WithSynonyms returns a copy of the definition with these synonyms, which it sorts.
func (d *Definition) WithSynonyms(synonyms []Synonym) *Definition {
	slices.SortFunc(synonyms, compareSynonyms)
	changed := *d
	changed.Synonyms = slices.Compact(synonyms)
	return &changed
}

// SynonymsByWord cuts Synonyms where the word changes.
func (d *Definition) SynonymsByWord() (words [][]Synonym) {
	first := 0
	for i, s := range d.Synonyms {
		if i+1 == len(d.Synonyms) || d.Synonyms[i+1].Word != s.Word {
			words, first = append(words, d.Synonyms[first:i+1]), i+1
		}
	}
	return words
}

// SynonymArgs returns the arguments of an FT.SYNUPDATE for each group, from the name of the index on. They have the
// option SKIPINITIALSCAN only if the first word would be taken for it.
func (d *Definition) SynonymArgs() (commands [][]string) {
	groups := map[string][]string{}
	for _, s := range d.Synonyms {
		groups[s.Group] = append(groups[s.Group], s.Word)
	}
	for _, group := range slices.Sorted(maps.Keys(groups)) {
		args := []string{d.Name, group}
		if groups[group][0] == "skipinitialscan" {
			args = append(args, "SKIPINITIALSCAN")
		}
		commands = append(commands, append(args, groups[group]...))
	}
	return commands
}
