package command

import (
	"cmp"
	"slices"
)

var sumOverShards = []string{"request_policy:multi_shard", "response_policy:agg_sum"}

var genericCommands = []*Spec{
	{
		Name: "copy", Arity: -3, Class: Write, Flags: FlagWrite | FlagDenyOOM,
		KeySpecs: slices.Concat(keyAt(1, "RO access"), keyAt(2, "OW update")),
		Since:    "6.2.0", Complexity: "O(1) for strings; O(N) for sketches, N being the size of the value",
		Syntax:  "source:key destination:key [DB destination-db:integer] [REPLACE]",
		Summary: "Copies a key with its expiration.",
	},
	{
		Name: "del", Arity: -2, Class: Write, Flags: FlagWrite, KeySpecs: keysEvery(1, "RM delete"), NoTouch: true,
		NeedsNoValue: true,
		Frees:        AtOnce,
		Since:        "1.0.0", Complexity: "O(N), N being the number of keys", Syntax: "key ...",
		Tips:    sumOverShards,
		Summary: "Deletes keys.",
	},
	{
		Name: "dump", Arity: 2, Class: Read, Flags: FlagReadonly, KeySpecs: OneKey("RO access"),
		Since: "2.6.0", Complexity: "O(N), N being the size of the value", Syntax: "key",
		Tips:    varyingOutput,
		Summary: "Returns the value of a key in Redis's serialization format.",
		Differences: "The bytes for a value differ from those of Redis. Both servers can read both formats. " +
			"The payload names the oldest version that can read it, so Redis 7.0 reads most payloads, too. " +
			"A stream with consumers usually needs Redis 7.2, and a hash whose fields expire needs Redis 7.4.",
	},
	{
		Name: "exists", Arity: -2, Class: Read, Flags: fastRead, KeySpecs: keysEvery(1, "RO"), NoTouch: true,
		NeedsNoValue: true,
		Since:        "1.0.0", Complexity: "O(N), N being the number of keys", Syntax: "key ...",
		Tips:    sumOverShards,
		Summary: "Counts how many of the keys exist. A repeated key counts several times.",
	},
	{
		Name: "move", Arity: 3, Class: Write, Flags: FlagWrite | FlagFast, KeySpecs: OneKey("RW access update"),
		Since: "1.0.0", Complexity: "O(1)", Syntax: "key db:integer",
		Summary: "Moves a key to another database.",
	},
	{
		Name: "rename", Arity: 3, Class: Write, Flags: FlagWrite,
		KeySpecs: slices.Concat(keyAt(1, "RW access delete"), keyAt(2, "OW update")),
		Since:    "1.0.0", Complexity: "O(1)", Syntax: "key newkey:key",
		Summary: "Renames a key. Replaces the key that has the new name, if it exists.",
	},
	{
		Name: "renamenx", Arity: 3, Class: Write, Flags: FlagWrite | FlagFast,
		KeySpecs: slices.Concat(keyAt(1, "RW access delete"), keyAt(2, "OW insert")),
		Since:    "1.0.0", Complexity: "O(1)", Syntax: "key newkey:key",
		Summary: "Renames a key unless the new name exists.",
	},
	{
		Name: "restore", Arity: -4, Class: Write, Flags: FlagWrite | FlagDenyOOM, Categories: CategoryDangerous,
		NeedsNoValue: true,
		NoTouch:      true,
		KeySpecs:     OneKey("OW update"),
		Since:        "2.6.0", Complexity: "O(N), N being the size of the value; O(N*log(N)) for sorted sets",
		Syntax: "key ttl:integer serialized-value [REPLACE] [ABSTTL] [IDLETIME seconds:integer] " +
			"[FREQ frequency:integer]",
		Summary:     "Creates a key from the result of DUMP, from this server, Redis or Valkey.",
		Differences: "A ttl that ends after the highest date ends at that date; in Redis it overflows.",
	},
	{
		Name: "touch", Arity: -2, Class: Read, Flags: fastRead, KeySpecs: keysEvery(1, "RO"), NoTouch: true,
		NeedsNoValue: true,
		Since:        "3.2.1", Complexity: "O(N), N being the number of keys", Syntax: "key ...",
		Tips:        sumOverShards,
		Summary:     "Records an access to keys, and counts how many of them exist.",
		Differences: "Other nodes learn of the access a moment later.",
	},
	{
		Name: "type", Arity: 2, Class: Read, Flags: fastRead, KeySpecs: OneKey("RO"), NoTouch: true,
		NeedsNoValue: true,
		Since:        "1.0.0", Complexity: "O(1)", Syntax: "key",
		Summary: "Returns the type of the value at a key.",
	},
	{
		Name: "unlink", Arity: -2, Class: Write, Flags: FlagWrite | FlagFast, KeySpecs: keysEvery(1, "RM delete"),
		NeedsNoValue: true,
		Frees:        AtOnce,
		NoTouch:      true,
		Since:        "4.0.0", Complexity: "O(N), N being the number of keys", Syntax: "key ...",
		Tips:    sumOverShards,
		Summary: "Deletes keys, like DEL.",
	},

	{
		Name: "keys", Arity: 2, Class: Read, Flags: FlagReadonly, Categories: CategoryDangerous,
		Since: "1.0.0", Complexity: "O(N), N being the number of keys in the database", Syntax: "pattern:pattern",
		Tips:        []string{"request_policy:all_shards", "nondeterministic_output_order"},
		Summary:     "Lists the keys whose names match a glob pattern.",
		Differences: "The order is the same on every node.",
	},
	{
		Name: "randomkey", Arity: 1, Class: Read, Flags: FlagReadonly,
		Since: "1.0.0", Complexity: "O(1)",
		Tips:    []string{"request_policy:all_shards", "response_policy:special", "nondeterministic_output"},
		Summary: "Returns the name of a random key of the database.",
	},
	{
		Name: "scan", Arity: -2, Class: Read, Flags: FlagReadonly,
		Since: "2.8.0", Complexity: "O(1) for every call, O(N) for a complete iteration, N being the number of keys",
		Syntax:      "cursor:integer [MATCH pattern:pattern] [COUNT count:integer] [TYPE type]",
		Tips:        []string{"nondeterministic_output", "request_policy:special", "response_policy:special"},
		Summary:     "Iterates over the names of the keys in steps.",
		Differences: "A cursor is valid on every node, also after a change of leader.",
	},

	{
		Name: "expire", Arity: -3, Class: Write, Flags: FlagWrite | FlagFast, KeySpecs: OneKey("RW update"),
		Frees: Later,
		Since: "1.0.0", Complexity: "O(1)", Syntax: "key seconds:integer" + expireSyntax,
		Summary: "Sets the time to live of a key in seconds.",
	},
	{
		Name: "expireat", Arity: -3, Class: Write, Flags: FlagWrite | FlagFast, KeySpecs: OneKey("RW update"),
		Frees: Later,
		Since: "1.2.0", Complexity: "O(1)", Syntax: "key unix-time-seconds:unix-time" + expireSyntax,
		Summary: "Sets the Unix time in seconds at which a key expires.",
	},
	{
		Name: "persist", Arity: 2, Class: Write, Flags: FlagWrite | FlagFast, KeySpecs: OneKey("RW update"),
		Since: "2.2.0", Complexity: "O(1)", Syntax: "key",
		Summary: "Removes the expiration of a key.",
	},
	{
		Name: "pexpire", Arity: -3, Class: Write, Flags: FlagWrite | FlagFast, KeySpecs: OneKey("RW update"),
		Frees: Later,
		Since: "2.6.0", Complexity: "O(1)", Syntax: "key milliseconds:integer" + expireSyntax,
		Summary: "Sets the time to live of a key in milliseconds.",
	},
	{
		Name: "pexpireat", Arity: -3, Class: Write, Flags: FlagWrite | FlagFast, KeySpecs: OneKey("RW update"),
		Frees: Later,
		Since: "2.6.0", Complexity: "O(1)", Syntax: "key unix-time-milliseconds:unix-time" + expireSyntax,
		Summary: "Sets the Unix time in milliseconds at which a key expires.",
	},

	{
		Name: "expiretime", Arity: 2, Class: Read, Flags: fastRead, KeySpecs: OneKey("RO access"), NoTouch: true,
		NeedsNoValue: true,
		Since:        "7.0.0", Complexity: "O(1)", Syntax: "key",
		Summary: "Returns the Unix time in seconds at which a key expires.",
	},
	{
		Name: "pexpiretime", Arity: 2, Class: Read, Flags: fastRead, KeySpecs: OneKey("RO access"), NoTouch: true,
		NeedsNoValue: true,
		Since:        "7.0.0", Complexity: "O(1)", Syntax: "key",
		Summary: "Returns the Unix time in milliseconds at which a key expires.",
	},
	{
		Name: "pttl", Arity: 2, Class: Read, Flags: fastRead, KeySpecs: OneKey("RO access"), NeedsClock: true,
		NeedsNoValue: true,
		NoTouch:      true,
		Since:        "2.6.0", Complexity: "O(1)", Syntax: "key",
		Tips:    varyingOutput,
		Summary: "Returns the time to live of a key in milliseconds.",
	},
	{
		Name: "ttl", Arity: 2, Class: Read, Flags: fastRead, KeySpecs: OneKey("RO access"), NeedsClock: true,
		NeedsNoValue: true,
		NoTouch:      true,
		Since:        "1.0.0", Complexity: "O(1)", Syntax: "key",
		Tips:    varyingOutput,
		Summary: "Returns the time to live of a key in seconds.",
	},
	objectCommand,
}

const (
	sortWords = "key [BY by:pattern] [LIMIT offset:integer count:integer] [GET get:pattern ...] " +
		"[ASC | DESC] [ALPHA]"
	ofSorting      = "O(N*log(N)), N being the number of elements"
	sortCategories = CategoryList | CategorySet | CategorySortedSet | CategoryDangerous
)

var sortKeys = append(OneKey("RO access"), KeySpec{Flags: "RO access"}) // those of BY and GET

var sortCommands = []*Spec{
	{
		Name: "sort", Arity: -2, Class: Write, Flags: FlagWrite | FlagDenyOOM, Categories: sortCategories,
		findsKeys: optionKeys(2, sortValues),
		KeySpecs:  slices.Concat(sortKeys, []KeySpec{{Flags: "OW update", Keyword: "STORE", Index: -2, Step: 1}}),
		Since:     "1.0.0", Complexity: ofSorting, Syntax: sortWords + " [STORE destination:key]",
		Summary: "Returns or stores the sorted elements of a list, a set or a sorted set.",
	},
	{
		Name: "sort_ro", Arity: -2, Class: Read, Flags: FlagReadonly, Categories: sortCategories, KeySpecs: sortKeys,
		Since: "7.0.0", Complexity: ofSorting, Syntax: sortWords,
		Summary: "Returns the sorted elements of a list, a set or a sorted set.",
	},
}

const expireSyntax = " [NX | XX | GT | LT]"

func objectSubcommand(s Spec) *Spec {
	s.Arity, s.Flags, s.KeySpecs = 3, FlagReadonly, keyAt(2, "RO")
	s.Complexity, s.Syntax, s.Tips = cmp.Or(s.Complexity, "O(1)"), "key", varyingOutput
	return &s
}

var objectCommand = container("object", "2.2.3",
	"Contains the commands on the internal representation of a value.", objectSubcommands)

var objectSubcommands = []*Spec{
	objectSubcommand(Spec{
		Name: "encoding", Class: Read, Since: "2.2.3", NoTouch: true,
		Complexity: "O(1); for a list O(N), N being the number of elements, up to list-max-listpack-size",
		Summary:    "Returns the encoding that Redis would use for the value at a key.",
		Differences: "redoubt itself stores all strings in the same way, and all lists. " +
			"A list is a `listpack` whenever it is within `list-max-listpack-size`; " +
			"Redis waits until a list has shrunk to half of that.",
	}),
	objectSubcommand(Spec{
		Name: "freq", Class: Read, Since: "4.0.0", NoTouch: true, ShowsAccesses: true,
		Summary: "Returns the access frequency of a key.",
		Differences: "It is an estimate of this node. In a script or transaction that may write, " +
			"it is the frequency of a key that was not used since its last change.",
	}),
	objectSubcommand(Spec{
		Name: "idletime", Class: Read, Since: "2.2.3", NeedsClock: true, NoTouch: true, ShowsAccesses: true,
		Summary: "Returns the number of seconds since the last access to a key.",
		Differences: "It needs a policy of LRU or LRM. With LRU it is an estimate, which has the reads at all nodes " +
			"since this one has run with that policy, and an error in a script or transaction that may write.",
	}),
	objectSubcommand(Spec{
		Name: "refcount", Class: Read, Since: "2.2.3", NoTouch: true,
		Summary:     "Returns the number of references to the value at a key.",
		Differences: "Returns 1, or for a small integer the number that Redis uses for a shared object.",
	}),
	helpCommand("6.2.0"),
}

// helpCommand is the row of a container's HELP, which fsm.AppendHelp answers.
func helpCommand(since string) *Spec {
	return &Spec{
		Name: "help", Arity: 2, Flags: FlagLoading | FlagStale,
		Since: since, Complexity: "O(1)",
		Summary: "Lists the subcommands.",
	}
}

// waitCommands are the commands for which a connection waits for other nodes or servers.
var waitCommands = []*Spec{
	{
		Name: "migrate", Arity: -6, Flags: FlagWrite, Categories: CategoryKeyspace | CategoryDangerous,
		KeySpecs: []KeySpec{
			{Flags: "RW access delete", Index: 3, Step: 1},
			{Flags: "RW access delete incomplete", Index: -2, Keyword: "KEYS", Last: -1, Step: 1},
		},
		findsKeys: migrateKeys,
		Since:     "2.6.0", Complexity: "That of DUMP, RESTORE and DEL, and O(N) for the transfer of N bytes",
		Tips: varyingOutput,
		Syntax: "host port:integer <key | \"\"> destination-db:integer timeout:integer [COPY] [REPLACE] " +
			"[AUTH password | AUTH2 <username password>] [KEYS key ...]",
		Summary: "Moves keys to another server.",
		Differences: "Other commands continue during the transfer. " +
			"If they change a key after it was read, MIGRATE replies an error that names it: " +
			"this server keeps the change, and the target has the older value. The other keys are moved. " +
			"If the target does not know the format of a value, " +
			"MIGRATE sends a stream again in the format of Redis 7.0, " +
			"without the times at which its consumers were active, " +
			"and a hash whose fields expire in the format of Valkey 9.",
	},
	{
		Name: "wait", Arity: 3, Categories: CategoryConnection, InScripts: true, NeedsConnection: true,
		Since: "3.0.0", Complexity: "O(1)", Syntax: "numreplicas:integer timeout:integer",
		Tips:    []string{"request_policy:all_shards", "response_policy:agg_min"},
		Summary: "Waits until the connection's writes are stored on a number of other nodes.",
		Differences: "When a write is answered, a majority has stored it already. " +
			"So WAIT for a majority does not wait for a disk. Learners count too. " +
			"A follower asks the leader for the number. In a script it replies 0.",
	},
	{
		Name: "waitaof", Arity: 4, Flags: FlagNoScript, Categories: CategoryConnection, NeedsConnection: true,
		Since: "7.2.0", Complexity: "O(1)", Syntax: "numlocal:integer numreplicas:integer timeout:integer",
		Tips:    []string{"request_policy:all_shards", "response_policy:agg_min"},
		Summary: "Waits until the connection's writes are fsynced here and on a number of other nodes.",
		Differences: "When a write is answered, a majority has fsynced it already, " +
			"and so has the node of the connection. A node with fsync no replies an error.",
	},
}
