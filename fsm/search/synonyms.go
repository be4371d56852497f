package search

import (
	"redoubt/fsm/command"
	"redoubt/fsm/search/schema"
	"redoubt/resp"
)

func synonymCommands() []Command {
	const ofSynonyms = "O(N), N being the number of synonyms of the index"
	return []Command{
		{Run: updateSynonyms, Spec: command.Spec{
			Name: "ft.synupdate", Arity: -4, Class: command.Write, Flags: writeFlags,
			Complexity: ofSynonyms, Syntax: "index synonym-group [SKIPINITIALSCAN] word ...",
			Summary:     "Adds words to a group of synonyms.",
			Differences: "Synonyms apply to all documents at once, also with SKIPINITIALSCAN.",
		}},
		{Run: dumpSynonyms, Spec: command.Spec{
			Name: "ft.syndump", Arity: 2, Class: command.Read, Flags: readFlags,
			Complexity: ofSynonyms, Syntax: "index", Summary: "Returns the groups of each synonym.",
		}},
		{Run: func(c Call) { c.Refuse("No longer supported, use FT.SYNUPDATE") }, Spec: command.Spec{
			Name: "ft.synadd", Arity: -3, Class: command.Read, Flags: readFlags,
			Complexity: "O(1)", Syntax: "index word ...", Summary: "Is refused, as in Redis.",
			DeprecatedSince: since, ReplacedBy: "FT.SYNUPDATE",
		}},
	}
}

// updateSynonyms changes only the definition, because queries look for each word of a group.
func updateSynonyms(c Call) {
	const synonymBytes = 64
	d, a := queried(c), argsFrom(c, 2)
	c.RefuseIf(c.Indexes().Level < schema.ExtendedLevel, resp.ErrLevel)
	group := a.String("the group")
	a.Option("SKIPINITIALSCAN")
	var added []schema.Synonym
	for a.HasMore() {
		c.Allocate(synonymBytes)
		added = append(added, schema.Synonym{Word: a.String("a word"), Group: group})
	}
	c.Indexes().Define(d.WithSynonyms(c, added))
	done(c)
}

func dumpSynonyms(c Call) {
	const wordBytes = 64
	d := queried(c)
	c.Count(2 * len(d.Synonyms))
	c.Allocate(wordBytes * len(d.Synonyms))
	words := d.SynonymsByWord()
	c.Map(len(words))
	for _, groups := range words {
		c.Bulk([]byte(groups[0].Word))
		c.Array(len(groups))
		for _, s := range groups {
			c.Bulk([]byte(s.Group))
		}
	}
}
