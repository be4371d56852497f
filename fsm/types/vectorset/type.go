package vectorset

import (
	"cmp"
	"strings"

	"redoubt/fsm/command"
	"redoubt/fsm/datatype"
)

// Type describes vector sets.
func Type() *datatype.Type {
	return &datatype.Type{
		Kind: 16, Level: 7, Name: "vectorset", Title: "vector set", Group: "vectorset", Module: "vectorset",
		Commands: append(writes(), reads()...), Info: "vinfo",
		RDBVersion: rdbVersion, Save: save, Load: load, Content: content, Rebuild: rebuild,
		SuitsRedis: suitsRedis, ForRedis: addGraph, Omitted: omitted,
		Samples: map[string][]string{
			"element":    {"a", "b", "c", "d", "e1", "e2", "e10"},
			"blob":       {"\x00\x00\x80?\x00\x00\x00@", "\x00\x00\x40\xc0\xcd\xcc\xcc=", strings.Repeat("\x00", 8)},
			"head":       {string(set{format: format{q8, 2, 0}, m: defaultM}.head())},
			"stored":     {"\x00\x00\xa0@\xcd\xccL?\x5f\x7f"},
			"coordinate": {"1", "-2", "0", "0.3", "17.5", "-0.001", "4"},
			"dim":        {"1", "2"},
			"ef":         {"1", "100", "500"},
			"numlinks":   {"16", "16", "4"},
			"delta":      {"0.01", "0.3", "1"},
			"attributes": {`{"n":1}`, `{"n":7,"s":"text","l":[1,"a"]}`, `{"s":null}`, "no JSON"},
			"expression": {".n > 1", ".n % 2 == 1 and !(.n in [3, 5])", `"a" in .l or .s == "text"`, "1", "(.n"},
			"start":      {"-", "[a", "(b", "[e1"},
			"end":        {"+", "[c", "(e2", "[e10"},
		},
		Example: "for i = 0, ARGV[1] / 240 do " +
			"redis.call('vadd', KEYS[1], 'VALUES', 2, i % 17 - 8, i % 23 - 11, 'e' .. i, " +
			`'SETATTR', '{"n":' .. i .. ',"s":"' .. string.rep('s', 20) .. '"}') end`,
	}
}

const (
	since        = "8.0.0"
	ofLookup     = "O(log N), N being the number of elements"
	ofIndex      = "About O(D √N), D being the dimensions and N the number of elements"
	vectorSyntax = "FP32 blob | VALUES numvalues:integer <coordinate:double ...>"
)

func writes() []datatype.Command {
	const grows = command.FlagWrite | command.FlagDenyOOM
	key := command.OneKey("RW access update")
	return []datatype.Command{
		{Run: add, Spec: command.Spec{
			Name: "vadd", Arity: -5, Class: command.Write, Flags: grows, KeySpecs: key,
			Since: since, Complexity: ofIndex,
			Syntax: "key [REDUCE dim:integer] <" + vectorSyntax + "> element [CAS] [NOQUANT | Q8 | BIN] " +
				"[EF ef:integer] [SETATTR attributes] [M numlinks:integer]",
			Summary: "Adds an element to a vector set, or changes its vector.",
			Differences: "CAS and EF have no effect, and M has none on a search. " +
				"A vector has at most 32,768 dimensions.",
		}},
		{Run: rem, Spec: command.Spec{
			Name: "vrem", Arity: 3, Class: command.Write, Flags: command.FlagWrite, Frees: command.Items,
			KeySpecs: command.OneKey("RW delete"), Since: since, Complexity: ofIndex, Syntax: "key element",
			Summary: "Removes an element from a vector set.",
		}},
		{Run: setAttr, Spec: command.Spec{
			Name: "vsetattr", Arity: 4, Class: command.Write, Flags: grows | command.FlagFast, KeySpecs: key,
			Since: since, Complexity: ofLookup, Syntax: "key element attributes",
			Summary: "Sets the attributes of an element. An empty text removes them.",
		}},
		{Run: loadElement, Spec: command.Spec{
			Name: "vset.load", Arity: 6, Class: command.Write, Flags: grows, KeySpecs: key,
			Since: "redoubt 0.5.0", Complexity: ofIndex, Syntax: "key head element attributes stored",
			Summary: "Adds an element in its stored form. An import builds a large vector set with it.",
		}},
	}
}

func reads() []datatype.Command {
	const fast, ofMany = command.FlagFast, "O(M log N), M being the number of returned elements and N that of all"
	all := []datatype.Command{
		{Run: sim, Spec: command.Spec{
			Name: "vsim", Arity: -4, Complexity: ofIndex + "; O(D N) with TRUTH or a narrow FILTER",
			Syntax: "key <ELE element | " + vectorSyntax + "> [WITHSCORES] [WITHATTRIBS] [COUNT count:integer] " +
				"[EPSILON delta:double] [EF ef:integer] [FILTER expression] [FILTER-EF ef:integer] [TRUTH] [NOTHREAD]",
			Summary: "Returns the elements whose vectors are most similar to a vector.",
			Differences: "The approximate hits may be others. An EF below 100 and FILTER-EF have no effect: " +
				"the search goes on until enough elements pass the filter.",
		}},
		{Run: links, Spec: command.Spec{
			Name: "vlinks", Arity: -3, Complexity: ofIndex, Syntax: "key element [WITHSCORES]",
			Summary:     "Returns the neighbours of an element.",
			Differences: "There is no graph. The reply has one layer, with twice M of the nearest elements.",
		}},
		{Run: info, Spec: command.Spec{
			Name: "vinfo", Arity: 2, Flags: fast, Complexity: ofLookup, Syntax: "key",
			Summary:     "Describes a vector set.",
			Differences: "There is no graph, so max-level and vset-uid are 0.",
		}},
		{Run: card, Spec: command.Spec{
			Name: "vcard", Arity: 2, Flags: fast, Complexity: ofLookup, Syntax: "key",
			Summary: "Returns the number of elements in a vector set.",
		}},
		{Run: dim, Spec: command.Spec{
			Name: "vdim", Arity: 2, Flags: fast, Complexity: ofLookup, Syntax: "key",
			Summary: "Returns the number of dimensions of a vector set.",
		}},
		{Run: emb, Spec: command.Spec{
			Name: "vemb", Arity: -3, Flags: fast, Syntax: "key element [RAW]",
			Complexity: "O(D + log N), D being the dimensions and N the number of elements",
			Summary:    "Returns the vector of an element.",
		}},
		{Run: getAttr, Spec: command.Spec{
			Name: "vgetattr", Arity: 3, Flags: fast, Complexity: ofLookup, Syntax: "key element",
			Summary: "Returns the attributes of an element.",
		}},
		{Run: isMember, Spec: command.Spec{
			Name: "vismember", Arity: 3, Since: "8.2.0", Complexity: ofLookup, Syntax: "key element",
			Summary: "Tells whether a vector set has an element.",
		}},
		{Run: randMember, Spec: command.Spec{
			Name: "vrandmember", Arity: -2, Complexity: ofMany, Syntax: "key [count:integer]",
			Summary:     "Returns random elements of a vector set.",
			Differences: "All elements are equally likely.",
		}},
		{Run: elementRange, Spec: command.Spec{
			Name: "vrange", Arity: -4, Since: "8.4.0", Complexity: ofMany, Syntax: "key start end [count:integer]",
			Summary: "Returns the elements of a vector set in a range of names.",
		}},
	}
	for i := range all {
		s := &all[i].Spec
		s.Class, s.Flags, s.KeySpecs = command.Read, s.Flags|command.FlagReadonly, command.OneKey("RO access")
		s.Since = cmp.Or(s.Since, since)
	}
	return all
}
