package search

import (
	"redoubt/fsm/command"
	"redoubt/fsm/search/index"
	"redoubt/fsm/search/schema"
	"redoubt/fsm/search/text"
	"redoubt/resp"
)

func synonymCommands() []Command {
	return []Command{
		{Run: updateSynonyms, Spec: command.Spec{
			Name: "ft.synupdate", Arity: -4, Level: 7, Class: command.Write, Flags: writeFlags,
			Complexity: "O(N), N being the number of words", Syntax: "index synonym-group [SKIPINITIALSCAN] word ...",
			Summary:     "Adds words to a group of synonyms.",
			Differences: "Synonyms apply to all documents at once, also with SKIPINITIALSCAN.",
		}},
		{Run: dumpSynonyms, Spec: command.Spec{
			Name: "ft.syndump", Arity: 2, Level: 7, Class: command.Read, Flags: readFlags,
			Complexity: "O(N), N being the number of synonyms of the index", Syntax: "index",
			Summary: "Returns the groups of each synonym.",
		}},
	}
}

func updateSynonyms(c Call) {
	const wordBytes = 64
	d, a := queried(c), argsFrom(c, 2)
	c.RefuseIf(c.Indexes().Level < schema.ExtendedLevel, resp.ErrLevel)
	group := a.Next("the group")
	a.Option("SKIPINITIALSCAN")
	var words [][]byte
	for _, word := range a.Rest {
		c.Count(len(word) / 16)
		c.Allocate(wordBytes + 2*len(word))
		words = append(words, text.AppendLower(nil, word))
	}
	c.Indexes().AddSynonyms(d, group, words)
	done(c)
}

func dumpSynonyms(c Call) {
	const sortSteps = 4
	d, store := queried(c), c.Indexes()
	c.Allocate(store.SynonymBytes(d))
	d = index.WithSynonyms(store.Space, store.DB, d)
	c.Count(sortSteps * len(d.Synonyms))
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
