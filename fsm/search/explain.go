package search

import (
	"bytes"

	"redoubt/fsm/command"
	"redoubt/fsm/search/query"
)

func explainCommands() []Command {
	const (
		ofQuery = "O(N), N being the length of the query"
		syntax  = "index query [VERBATIM] [LANGUAGE language] [PARAMS two name param-value] [DIALECT dialect:integer]"
	)
	return []Command{
		{Run: func(c Call) { c.Bulk(explained(c)) }, Spec: command.Spec{
			Name: "ft.explain", Arity: -3, Level: 7, Class: command.Read, Flags: readFlags,
			Complexity: ofQuery, Syntax: syntax, Summary: "Returns the tree of a query.",
			Differences: "The parts are in the order of the query. Options such as FILTER and INKEYS are not shown.",
		}},
		{Run: explainInLines, Spec: command.Spec{
			Name: "ft.explaincli", Arity: -3, Level: 7, Class: command.Read, Flags: readFlags,
			Complexity: ofQuery, Syntax: syntax, Summary: "Returns the lines of FT.EXPLAIN.",
		}},
	}
}

func explained(c Call) []byte {
	r := &searchRequest{request: newRequest(c)} // clients send all options of the search
	for a := argsFrom(c, 3); a.HasMore(); {
		r.parseOption(a)
	}
	return query.Explain(c, r.definition, c.Args()[2], &r.options)
}

func explainInLines(c Call) {
	tree, lineFeed := explained(c), []byte("\n")
	c.Array(bytes.Count(tree, lineFeed) + 1)
	for line := range bytes.SplitSeq(tree, lineFeed) {
		c.Allocate(3 * len(line))
		c.Simple(string(bytes.ReplaceAll(line, []byte("\r"), []byte(`\r`))))
	}
}
