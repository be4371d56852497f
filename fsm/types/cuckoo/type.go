package cuckoo

import (
	"redoubt/fsm/command"
	"redoubt/fsm/datatype"
)

// Type describes cuckoo filters.
func Type() *datatype.Type {
	return &datatype.Type{
		Kind: 9, Name: "MBbloomCF", Title: "cuckoo filter", Group: "cuckoo", Module: "bf",
		Commands: append(writes(), reads()...), Info: "cf.info",
		RDBVersion: rdbVersion, Save: save, Load: load, ReplicatedErrors: []string{errFull},
		Content: content, ScanDump: "cf.scandump", LoadChunk: "cf.loadchunk",
		Samples: map[string][]string{
			"item":           {"a", "b", "c", "d", "e", "f", "g", "h", "i", "j", "k", "l"},
			"capacity":       {"4", "4", "8", "20", "2000", "20000"},
			"bucket-size":    {"1", "2", "3", "9"},
			"max-iterations": {"1", "5", "100"},
			"expansion":      {"0", "1", "2", "3"},
			"iterator":       {"0", "1", "2", "9"},
			"data":           {"x", "12345678"},
		},
		Example: "redis.call('cf.reserve', KEYS[1], math.floor(ARGV[1] * 0.7)) " +
			"for i = 0, ARGV[1] / 500 do redis.call('cf.add', KEYS[1], i) end",
	}
}

const (
	since   = "8.0.0"
	ofOne   = "O(T), T being the number of tables"
	ofEach  = "O(T) for each item, T being the number of tables"
	ofChunk = "O(N), N being the length of the chunk"
)

func writes() []datatype.Command {
	const (
		flags        = command.FlagWrite | command.FlagDenyOOM
		insertSyntax = "key [CAPACITY capacity:integer] [NOCREATE] ITEMS <item ...>"
		inFull       = "The names of the options cannot be abbreviated."
	)
	key := command.OneKey("RW access update")
	return []datatype.Command{
		{Run: reserve, Spec: command.Spec{
			Name: "cf.reserve", Arity: -3, Class: command.Write, Flags: flags | command.FlagFast, KeySpecs: key,
			Categories: command.CategoryFast,
			Since:      since, Complexity: "O(1)",
			Syntax: "key capacity:integer [BUCKETSIZE bucket-size:integer] [MAXITERATIONS max-iterations:integer] " +
				"[EXPANSION expansion:integer]",
			Summary: "Creates an empty cuckoo filter.", Differences: "A filter grows to at most 4 GB.",
		}},
		{Run: add, Spec: command.Spec{
			Name: "cf.add", Arity: 3, Class: command.Write, Flags: flags, KeySpecs: key,
			Since: since, Complexity: ofOne, Syntax: "key item",
			Summary: "Adds an item to a cuckoo filter. Creates it if necessary.",
		}},
		{Run: addNX, Spec: command.Spec{
			Name: "cf.addnx", Arity: 3, Class: command.Write, Flags: flags, KeySpecs: key,
			Since: since, Complexity: ofOne, Syntax: "key item",
			Summary: "Adds an item to a cuckoo filter, unless it may be there. Creates the filter if necessary.",
		}},
		{Run: insert, Spec: command.Spec{
			Name: "cf.insert", Arity: -4, Class: command.Write, Flags: flags, KeySpecs: key,
			Since: since, Complexity: ofEach, Syntax: insertSyntax,
			Summary: "Adds items to a cuckoo filter. The options apply if it must be created.", Differences: inFull,
		}},
		{Run: insertNX, Spec: command.Spec{
			Name: "cf.insertnx", Arity: -4, Class: command.Write, Flags: flags, KeySpecs: key,
			Since: since, Complexity: ofEach, Syntax: insertSyntax,
			Summary: "Is like CF.INSERT, but skips each item that may be in the filter.", Differences: inFull,
		}},
		{Run: del, Spec: command.Spec{
			Name: "cf.del", Arity: 3, Class: command.Write, Flags: command.FlagWrite | command.FlagFast,
			KeySpecs: command.OneKey("RW access delete"), Frees: command.Items,
			Since: since, Complexity: ofOne + ", unless it compacts the filter", Syntax: "key item",
			Summary:     "Deletes an item from a cuckoo filter once. After many deletions it compacts the filter.",
			Differences: "If the slots times the tables are more than 2^20, only CF.COMPACT compacts the filter.",
		}},
		{Run: compact, Spec: command.Spec{
			Name: "cf.compact", Arity: 2, Class: command.Write, Flags: command.FlagWrite,
			KeySpecs: command.OneKey("RW update"), Frees: command.Items,
			Since: since, Complexity: "O(N*T), N being the number of slots and T that of tables", Syntax: "key",
			Summary:     "Moves the items of a cuckoo filter to its older tables, and drops empty ones at the end.",
			Differences: "It is a write and in @write, because it changes the filter.",
		}},
		{Run: loadChunk, Spec: command.Spec{
			Name: "cf.loadchunk", Arity: 4, Class: command.Write, Flags: flags, KeySpecs: key,
			Since: since, Complexity: ofChunk, Syntax: "key iterator:integer data",
			Summary: "Restores a chunk of a cuckoo filter that CF.SCANDUMP has returned.",
		}},
	}
}

func reads() []datatype.Command {
	const flags = command.FlagReadonly | command.FlagFast
	key := command.OneKey("RO access")
	return []datatype.Command{
		{Run: exists, Spec: command.Spec{
			Name: "cf.exists", Arity: 3, Class: command.Read, Flags: flags, KeySpecs: key,
			Since: since, Complexity: ofOne, Syntax: "key item",
			Summary: "Reports whether an item may be in a cuckoo filter.",
		}},
		{Run: existMany, Spec: command.Spec{
			Name: "cf.mexists", Arity: -3, Class: command.Read, Flags: flags, KeySpecs: key,
			Since: since, Complexity: ofEach, Syntax: "key item ...",
			Summary: "Reports for each item whether it may be in a cuckoo filter.",
		}},
		{Run: count, Spec: command.Spec{
			Name: "cf.count", Arity: 3, Class: command.Read, Flags: flags, KeySpecs: key,
			Since: since, Complexity: ofOne, Syntax: "key item",
			Summary: "Returns how often an item may be in a cuckoo filter.",
		}},
		{Run: info, Spec: command.Spec{
			Name: "cf.info", Arity: 2, Class: command.Read, Flags: flags, KeySpecs: key,
			Categories: command.CategoryFast,
			Since:      since, Complexity: "O(1)", Syntax: "key",
			Summary: "Describes a cuckoo filter.",
		}},
		{Run: debug, Spec: command.Spec{
			Name: "cf.debug", Arity: 2, Class: command.Read, Flags: flags, KeySpecs: key,
			Since: since, Complexity: "O(1)", Syntax: "key",
			Summary: "Describes a cuckoo filter in one line.",
		}},
		{Run: scanDump, Spec: command.Spec{
			Name: "cf.scandump", Arity: 3, Class: command.Read, Flags: flags, KeySpecs: key,
			Since: since, Complexity: ofChunk, Syntax: "key iterator:integer",
			Summary:     "Returns a chunk of a cuckoo filter, and the next iterator. The first and the last one are 0.",
			Differences: "A chunk has at most 1 MB, and not 16 MB.",
		}},
	}
}
