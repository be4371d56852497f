package cms

import (
	"redoubt/fsm/command"
	"redoubt/fsm/datatype"
)

// Type describes count-min sketches.
func Type() *datatype.Type {
	return &datatype.Type{
		Kind: 10, Name: "CMSk-TYPE", Title: "count-min sketch", Group: "cms", Module: "bf",
		Commands: commands(), Info: "cms.info",
		RDBVersion: rdbVersion, Save: save, Load: load,
		Samples: map[string][]string{
			"item":        {"a", "b", "c", "d", "e", "f", "g", "h", "i", "j", "k", "l"},
			"width":       {"1", "10", "10", "300"},
			"depth":       {"1", "5", "5"},
			"error":       {"0.2", "0.001"},
			"probability": {"0.04", "0.5"},
			"increment":   {"0", "1", "1", "7", "1000", "3000000000"},
			"weight":      {"1", "1", "2", "0", "-1"},
		},
		Example: "redis.call('cms.initbydim', KEYS[1], math.ceil(ARGV[1] / 20), 5) " +
			"for i = 0, ARGV[1] / 2000 do redis.call('cms.incrby', KEYS[1], i, 1) end",
	}
}

func commands() []datatype.Command {
	const (
		since     = "8.0.0"
		write     = command.FlagWrite | command.FlagDenyOOM
		fastWrite = write | command.FlagFast
		ofAll     = "O(N), N being the number of counters"
		ofEach    = "O(D) for each item, D being the depth"
		ofInit    = "A sketch has less than 512 MB. For a key of another type, the error is WRONGTYPE."
	)
	writtenKey, readKey := command.OneKey("RW access update"), command.OneKey("RO access")
	return []datatype.Command{
		{Run: initByDim, Spec: command.Spec{
			Name: "cms.initbydim", Arity: 4, Class: command.Write, Flags: fastWrite, KeySpecs: writtenKey,
			Categories: command.CategoryFast,
			Since:      since, Complexity: ofAll, Syntax: "key width:integer depth:integer",
			Summary: "Creates an empty count-min sketch of a size.", Differences: ofInit,
		}},
		{Run: initByProb, Spec: command.Spec{
			Name: "cms.initbyprob", Arity: 4, Class: command.Write, Flags: fastWrite, KeySpecs: writtenKey,
			Categories: command.CategoryFast,
			Since:      since, Complexity: ofAll, Syntax: "key error:double probability:double",
			Summary:     "Creates an empty count-min sketch whose estimates pass an error only with a probability.",
			Differences: ofInit,
		}},
		{Run: incrBy, Spec: command.Spec{
			Name: "cms.incrby", Arity: -4, Class: command.Write, Flags: write, KeySpecs: writtenKey,
			Since: since, Complexity: ofEach, Syntax: "key <item increment:integer> ...",
			Summary:     "Increases the counts of items in a count-min sketch, and returns their estimates.",
			Differences: "The total count stops at 2^63-1, and does not become negative.",
		}},
		{Run: merge, Spec: command.Spec{
			Name: "cms.merge", Arity: -4, Class: command.Write, Flags: write,
			KeySpecs: []command.KeySpec{
				{Flags: "RW update", Index: 1, Step: 1},
				{Flags: "RO access", Index: 2, Counted: true, Step: 1},
			},
			Since: since, Complexity: ofAll + " in all sources",
			Syntax:      "destination:key numkeys:integer source:key ... [WEIGHTS <weight:integer ...>]",
			Summary:     "Sets a count-min sketch to the weighted sum of sketches of the same size.",
			Differences: "A user needs the right to read the sources.",
		}},
		{Run: query, Spec: command.Spec{
			Name: "cms.query", Arity: -3, Class: command.Read, Flags: command.FlagReadonly, KeySpecs: readKey,
			Since: since, Complexity: ofEach, Syntax: "key item ...",
			Summary: "Estimates the counts of items in a count-min sketch.",
		}},
		{Run: info, Spec: command.Spec{
			Name: "cms.info", Arity: 2, Class: command.Read, Flags: command.FlagReadonly | command.FlagFast,
			Categories: command.CategoryFast,
			KeySpecs:   readKey, Since: since, Complexity: "O(1)", Syntax: "key",
			Summary: "Returns the size and the total count of a count-min sketch.",
		}},
	}
}
