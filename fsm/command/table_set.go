package command

import "slices"

const (
	ofAllSets     = "O(N*log(N)), N being the number of members of all sets"
	ofSmallestSet = "O(N*M*log(L)), N being the size of the smallest set, " +
		"M the number of sets and L the size of the largest"
)

func storeKeys(flags string) []KeySpec {
	return []KeySpec{{Flags: flags, Index: 1, Step: 1}, {Flags: "RO access", Index: 2, Last: -1, Step: 1}}
}

var setCommands = []*Spec{
	{
		Name: "scard", Arity: 2, Class: Read, Flags: fastRead, KeySpecs: OneKey("RO"),
		Since: "1.0.0", Complexity: "O(1)", Syntax: "key",
		Summary: "Returns the number of members of a set.",
	},
	{
		Name: "sismember", Arity: 3, Class: Read, Flags: fastRead, KeySpecs: OneKey("RO"),
		Since: "1.0.0", Complexity: "O(log(N)), N being the size of the set", Syntax: "key member",
		Summary: "Returns whether a set has a member.",
	},
	{
		Name: "smembers", Arity: 2, Class: Read, Flags: FlagReadonly, KeySpecs: OneKey("RO access"),
		Since: "1.0.0", Complexity: "O(N), N being the size of the set", Syntax: "key", Tips: varyingOrder,
		Summary: "Returns all members of a set.",
	},
	{
		Name: "smismember", Arity: -3, Class: Read, Flags: fastRead, KeySpecs: OneKey("RO access"),
		Since:      "6.2.0",
		Complexity: "O(M*log(N)), M being the number of members asked for and N the size of the set",
		Syntax:     "key member ...",
		Summary:    "Returns for several members whether a set has them.",
	},
	{
		Name: "srandmember", Arity: -2, Class: Read, Flags: FlagReadonly, KeySpecs: OneKey("RO access"),
		Since:      "1.0.0",
		Complexity: "O(M*log(N)), M being the number of members asked for and N the size of the set",
		Syntax:     "key [count:integer]",
		Tips:       varyingOutput,
		Summary:    "Returns random members of a set. With a negative count, members may repeat.",
	},
	{
		Name: "sscan", Arity: -3, Class: Read, Flags: FlagReadonly, KeySpecs: OneKey("RO access"),
		Since: "2.8.0", Complexity: "O(1) for every call, O(N) for a complete iteration, N being the size of the set",
		Syntax:  "key cursor:integer [MATCH pattern:pattern] [COUNT count:integer]",
		Tips:    varyingOutput,
		Summary: "Iterates over the members of a set in steps.",
	},

	{
		Name: "sadd", Arity: -3, Class: Write, Flags: fastWrite, KeySpecs: OneKey("RW insert"),
		Since: "1.0.0", Complexity: "O(log(N)) for each member, N being the size of the set", Syntax: "key member ...",
		Summary: "Adds members to a set. Creates the set if necessary.",
	},
	{
		Name: "smove", Arity: 4, Class: Write, Flags: FlagWrite | FlagFast, Frees: Later,
		KeySpecs: slices.Concat(keyAt(1, "RW access delete"), keyAt(2, "RW insert")),
		Since:    "1.0.0", Complexity: "O(log(N)), N being the size of the larger set",
		Syntax:  "source:key destination:key member",
		Summary: "Moves a member from one set to another.",
	},
	{
		Name: "spop", Arity: -2, Class: Write, Flags: FlagWrite | FlagFast, KeySpecs: OneKey("RW access delete"),
		Frees:      Items,
		Since:      "1.0.0",
		Complexity: "O(M*log(N)), M being the number of members asked for and N the size of the set",
		Syntax:     "key [count:integer]",
		Tips:       varyingOutput,
		Summary:    "Removes random members from a set and returns them.",
	},
	{
		Name: "srem", Arity: -3, Class: Write, Flags: FlagWrite | FlagFast, KeySpecs: OneKey("RW delete"),
		Frees: Items,
		Since: "1.0.0", Complexity: "O(log(N)) for each member, N being the size of the set", Syntax: "key member ...",
		Summary: "Removes members from a set.",
	},

	{
		Name: "sdiff", Arity: -2, Class: Read, Flags: FlagReadonly, KeySpecs: keysEvery(1, "RO access"),
		Since: "1.0.0", Complexity: ofAllSets, Syntax: "key ...", Tips: varyingOrder,
		Summary: "Returns the members of a set that are in none of the others.",
	},
	{
		Name: "sdiffstore", Arity: -3, Class: Write, Flags: FlagWrite | FlagDenyOOM, KeySpecs: storeKeys("OW update"),
		Since: "1.0.0", Complexity: ofAllSets, Syntax: "destination:key key ...",
		Summary: "Stores the members of a set that are in none of the others.",
	},
	{
		Name: "sinter", Arity: -2, Class: Read, Flags: FlagReadonly, KeySpecs: keysEvery(1, "RO access"),
		Since: "1.0.0", Complexity: ofSmallestSet, Syntax: "key ...", Tips: varyingOrder,
		Summary: "Returns the members that several sets have in common.",
	},
	{
		Name: "sintercard", Arity: -3, Class: Read, Flags: FlagReadonly,
		KeySpecs: []KeySpec{{Flags: "RO access", Index: 1, Counted: true, Step: 1}},
		Since:    "7.0.0", Complexity: ofSmallestSet, Syntax: "numkeys:integer key ... [LIMIT limit:integer]",
		Summary: "Counts the members that several sets have in common, up to a limit.",
	},
	{
		Name: "sinterstore", Arity: -3, Class: Write, Flags: FlagWrite | FlagDenyOOM, KeySpecs: storeKeys("RW update"),
		Since: "1.0.0", Complexity: ofSmallestSet, Syntax: "destination:key key ...",
		Summary: "Stores the members that several sets have in common.",
	},
	{
		Name: "sunion", Arity: -2, Class: Read, Flags: FlagReadonly, KeySpecs: keysEvery(1, "RO access"),
		Since: "1.0.0", Complexity: ofAllSets, Syntax: "key ...", Tips: varyingOrder,
		Summary: "Returns the members of several sets.",
	},
	{
		Name: "sunionstore", Arity: -3, Class: Write, Flags: FlagWrite | FlagDenyOOM, KeySpecs: storeKeys("OW update"),
		Since: "1.0.0", Complexity: ofAllSets, Syntax: "destination:key key ...",
		Summary: "Stores the members of several sets.",
	},
}
