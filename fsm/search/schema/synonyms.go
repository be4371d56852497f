package schema

import (
	"cmp"
	"maps"
	"slices"
	"sort"

	"redoubt/fsm/search/text"
)

// Synonym says that a word belongs to a group. A query for it also finds the other words of the group.
type Synonym struct{ Word, Group string }

func compareSynonyms(a, b Synonym) int {
	return cmp.Or(cmp.Compare(a.Word, b.Word), cmp.Compare(a.Group, b.Group))
}

// synonymBytes is the memory of a Synonym without its texts.
const synonymBytes = 32

// WithSynonyms returns the definition with more synonyms. It changes their words to lower case, and sorts them.
func (d *Definition) WithSynonyms(c Context, added []Synonym) *Definition {
	const sortSteps = 8
	for i, s := range added {
		c.Count(sortSteps + (len(s.Word)+len(s.Group))/16)
		c.Allocate(3 * len(s.Word))
		added[i].Word = string(text.AppendLower(nil, []byte(s.Word)))
	}
	slices.SortFunc(added, compareSynonyms)
	c.Count(len(d.Synonyms) / 4)
	c.Allocate(synonymBytes * (len(d.Synonyms) + len(added)))
	all, rest := make([]Synonym, 0, len(d.Synonyms)+len(added)), d.Synonyms
	for _, s := range slices.Compact(added) {
		at, isKnown := slices.BinarySearchFunc(rest, s, compareSynonyms)
		all, rest = append(all, rest[:at]...), rest[at:]
		if !isKnown {
			all = append(all, s)
		}
	}
	changed := *d
	changed.Synonyms = append(all, rest...)
	return &changed
}

// GroupsOf returns the part of Synonyms that has a word in lower case.
func (d *Definition) GroupsOf(word string) []Synonym {
	rest := d.Synonyms[sort.Search(len(d.Synonyms), func(i int) bool { return d.Synonyms[i].Word >= word }):]
	return rest[:sort.Search(len(rest), func(i int) bool { return rest[i].Word > word })]
}

// SynonymsByWord returns GroupsOf for each word.
func (d *Definition) SynonymsByWord() (words [][]Synonym) {
	for rest := d.Synonyms; len(rest) > 0; rest = rest[len(words[len(words)-1]):] {
		words = append(words, d.GroupsOf(rest[0].Word))
	}
	return words
}

// SynonymsOf returns the other words of the groups of a word in lower case, sorted.
func (d *Definition) SynonymsOf(c Context, word string) (words []string) {
	const comparisonsPerStep = 8
	for _, own := range d.GroupsOf(word) {
		c.Count(1 + len(d.Synonyms)*(1+len(own.Group)/256)/comparisonsPerStep)
		for _, s := range d.Synonyms {
			if s.Group == own.Group && s.Word != word && s.Word != "" {
				c.Allocate(synonymBytes)
				words = append(words, s.Word)
			}
		}
	}
	c.Count(len(words))
	slices.Sort(words)
	return slices.Compact(words)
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
