package topk

import (
	"redoubt/fsm/command"
	"redoubt/fsm/datatype"
)

// Type describes Top-K sketches.
func Type() *datatype.Type {
	return &datatype.Type{
		Kind: 11, Name: "TopK-TYPE", Title: "Top-K sketch", Group: "topk", Module: "bf",
		Commands: append(writes(), reads()...), Info: "topk.info",
		RDBVersion: rdbVersion, Save: save, Load: load, Content: content,
		Samples: map[string][]string{
			"item":      {"a", "b", "c", "d", "e", "f", "g", "h", "i", "j", "k", "l"},
			"topk":      {"1", "3", "8", "40"},
			"width":     {"1", "4", "50", "2000"},
			"depth":     {"1", "2", "5"},
			"decay":     {"0.5", "0.9", "1"},
			"increment": {"0", "1", "3", "20", "1000"},
		},
		Example: "redis.call('topk.reserve', KEYS[1], 3, math.ceil(ARGV[1] / 32), 4, 0.9) " +
			"for i = 0, ARGV[1] / 2000 do redis.call('topk.add', KEYS[1], i) end",
	}
}

const (
	since      = "8.0.0"
	ofEachItem = "O(K+D) for each item, K being the size of the list and D the depth"
)

func writes() []datatype.Command {
	const flags = command.FlagWrite | command.FlagDenyOOM
	key := command.OneKey("RW access update")
	return []datatype.Command{
		{Run: reserve, Spec: command.Spec{
			Name: "topk.reserve", Arity: -3, Class: command.Write, Flags: flags | command.FlagFast, KeySpecs: key,
			Categories: command.CategoryFast,
			Since:      since, Complexity: "O(N), N being the size of the sketch",
			Syntax:      "key topk:integer [width:integer depth:integer decay:double]",
			Summary:     "Creates an empty Top-K sketch.",
			Differences: "A sketch has at most 512 MB. A key of another type gets the error WRONGTYPE.",
		}},
		{Run: add, Spec: command.Spec{
			Name: "topk.add", Arity: -3, Class: command.Write, Flags: flags, KeySpecs: key,
			Since: since, Complexity: ofEachItem, Syntax: "key item ...",
			Summary:     "Counts items in a Top-K sketch. Returns the items that they push out of its list.",
			Differences: "The same commands always give the same counts. No reply cuts an item at a zero byte.",
		}},
		{Run: incrBy, Spec: command.Spec{
			Name: "topk.incrby", Arity: -4, Class: command.Write, Flags: flags, KeySpecs: key,
			Since: since, Syntax: "key <item increment:integer> ...",
			Complexity:  "O(K+D*I) for each item, K being the size of the list, D the depth and I the increment",
			Summary:     "Adds to the counts of items in a Top-K sketch. Returns the items that leave its list.",
			Differences: "The reply ends with the error for a wrong increment, and its header has that length.",
		}},
	}
}

func reads() []datatype.Command {
	const flags = command.FlagReadonly
	key := command.OneKey("RO access")
	return []datatype.Command{
		{Run: query, Spec: command.Spec{
			Name: "topk.query", Arity: -3, Class: command.Read, Flags: flags, KeySpecs: key,
			Since: since, Complexity: "O(K) for each item, K being the size of the list", Syntax: "key item ...",
			Summary: "Reports for each item whether it is in the list of a Top-K sketch.",
		}},
		{Run: count, Spec: command.Spec{
			Name: "topk.count", Arity: -3, Class: command.Read, Flags: flags, KeySpecs: key,
			Since: since, Complexity: ofEachItem, Syntax: "key item ...",
			Summary: "Estimates how often a Top-K sketch has seen each item. The estimate may be too low.",
		}},
		{Run: list, Spec: command.Spec{
			Name: "topk.list", Arity: -2, Class: command.Read, Flags: flags, KeySpecs: key,
			Since: since, Complexity: "O(K*log(K)), K being the size of the list", Syntax: "key [WITHCOUNT]",
			Summary: "Returns the list of a Top-K sketch. The most frequent item comes first.",
		}},
		{Run: info, Spec: command.Spec{
			Name: "topk.info", Arity: 2, Class: command.Read, Flags: flags | command.FlagFast, KeySpecs: key,
			Categories: command.CategoryFast,
			Since:      since, Complexity: "O(1)", Syntax: "key",
			Summary: "Returns the settings of a Top-K sketch.",
		}},
	}
}
