package bloom

import (
	"redoubt/fsm/command"
	"redoubt/fsm/datatype"
)

// Type describes Bloom filters.
func Type() *datatype.Type {
	return &datatype.Type{
		Kind: 8, Name: "MBbloom--", Title: "Bloom filter", Group: "bloom", Module: "bf",
		Commands: append(writes(), reads()...), Info: "bf.info",
		RDBVersion: rdbVersion, Save: save, Load: load, ReplicatedErrors: []string{errFull},
		Content: content, ScanDump: "bf.scandump", LoadChunk: "bf.loadchunk",
		Samples: map[string][]string{
			"item":       {"a", "b", "c", "d", "e", "f", "g", "h", "i", "j", "k", "l"},
			"error-rate": {"0.01", "0.5", "1e-9"},
			"capacity":   {"1", "3", "100", "2000", "20000"},
			"expansion":  {"0", "1", "2", "4"},
			"iterator":   {"0", "1", "2", "9"},
			"data":       {"x", "12345678"},
		},
		Example: "redis.call('bf.reserve', KEYS[1], 0.02, ARGV[1]) " +
			"for i = 1, ARGV[1] / 2000 do redis.call('bf.add', KEYS[1], i) end",
	}
}

const since = "8.0.0"

func writes() []datatype.Command {
	const flags = command.FlagWrite | command.FlagDenyOOM
	key := command.OneKey("RW access update")
	return []datatype.Command{
		{Run: reserve, Spec: command.Spec{
			Name: "bf.reserve", Arity: -4, Class: command.Write, Flags: flags | command.FlagFast, KeySpecs: key,
			Categories: command.CategoryFast,
			Since:      since, Complexity: "O(1)",
			Syntax:  "key error-rate:double capacity:integer [EXPANSION expansion:integer] [NONSCALING]",
			Summary: "Creates an empty Bloom filter.", Differences: "A filter has at most 4 GB.",
		}},
		{Run: add, Spec: command.Spec{
			Name: "bf.add", Arity: 3, Class: command.Write, Flags: flags, KeySpecs: key,
			Since: since, Complexity: "O(K), K being the number of hashes", Syntax: "key item",
			Summary: "Adds an item to a Bloom filter. Creates it if necessary.",
		}},
		{Run: addMany, Spec: command.Spec{
			Name: "bf.madd", Arity: -3, Class: command.Write, Flags: flags, KeySpecs: key,
			Since: since, Complexity: "O(K) for each item", Syntax: "key item ...",
			Summary: "Adds items to a Bloom filter. Creates it if necessary.",
		}},
		{Run: insert, Spec: command.Spec{
			Name: "bf.insert", Arity: -4, Class: command.Write, Flags: flags, KeySpecs: key,
			Since: since, Complexity: "O(K) for each item",
			Syntax: "key [CAPACITY capacity:integer] [ERROR error-rate:double] [EXPANSION expansion:integer] " +
				"[NOCREATE] [NONSCALING] ITEMS <item ...>",
			Summary:     "Adds items to a Bloom filter. The options apply if it must be created.",
			Differences: "The names of the options cannot be abbreviated.",
		}},
		{Run: loadChunk, Spec: command.Spec{
			Name: "bf.loadchunk", Arity: 4, Class: command.Write, Flags: flags, KeySpecs: key,
			Since: since, Complexity: "O(N), N being the length of the data", Syntax: "key iterator:integer data",
			Summary: "Restores a chunk of a Bloom filter that BF.SCANDUMP has returned.",
		}},
	}
}

func reads() []datatype.Command {
	const flags = command.FlagReadonly | command.FlagFast
	key := command.OneKey("RO access")
	return []datatype.Command{
		{Run: exists, Spec: command.Spec{
			Name: "bf.exists", Arity: 3, Class: command.Read, Flags: flags, KeySpecs: key,
			Since: since, Complexity: "O(K), K being the number of hashes", Syntax: "key item",
			Summary: "Reports whether an item may be in a Bloom filter.",
		}},
		{Run: existMany, Spec: command.Spec{
			Name: "bf.mexists", Arity: -3, Class: command.Read, Flags: flags, KeySpecs: key,
			Since: since, Complexity: "O(K) for each item", Syntax: "key item ...",
			Summary: "Reports for each item whether it may be in a Bloom filter.",
		}},
		{Run: card, Spec: command.Spec{
			Name: "bf.card", Arity: 2, Class: command.Read, Flags: flags, KeySpecs: key,
			Categories: command.CategoryFast,
			Since:      since, Complexity: "O(1)", Syntax: "key",
			Summary: "Returns how many items were added to a Bloom filter.",
		}},
		{Run: info, Spec: command.Spec{
			Name: "bf.info", Arity: -2, Class: command.Read, Flags: flags, KeySpecs: key,
			Categories: command.CategoryFast,
			Since:      since, Complexity: "O(1)", Syntax: "key [CAPACITY | SIZE | FILTERS | ITEMS | EXPANSION]",
			Summary: "Describes a Bloom filter.",
		}},
		{Run: debug, Spec: command.Spec{
			Name: "bf.debug", Arity: 2, Class: command.Read, Flags: flags, KeySpecs: key,
			Since: since, Complexity: "O(1)", Syntax: "key",
			Summary: "Describes each layer of a Bloom filter.",
		}},
		{Run: scanDump, Spec: command.Spec{
			Name: "bf.scandump", Arity: 3, Class: command.Read, Flags: flags, KeySpecs: key,
			Since: since, Complexity: "O(N), N being the length of the chunk", Syntax: "key iterator:integer",
			Summary:     "Returns a chunk of a Bloom filter, and the next iterator. The first and the last one are 0.",
			Differences: "A chunk has at most 1 MB, and not 16 MB.",
		}},
	}
}
