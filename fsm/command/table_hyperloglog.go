package command

import "slices"

var hyperLogLogCommands = []*Spec{
	{
		Name: "pfadd", Arity: -2, Class: Write, Flags: fastWrite, KeySpecs: OneKey("RW insert"),
		Since: "2.8.9", Complexity: "O(1) for each element", Syntax: "key [element ...]",
		Summary: "Adds elements to a HyperLogLog. Creates it if necessary.",
	},
	{
		Name: "pfcount", Arity: -2, Class: Read, Flags: FlagReadonly, KeySpecs: keysEvery(1, "RW access"),
		Since: "2.8.9", Complexity: "O(N), N being the number of keys", Syntax: "key ...",
		Summary:     "Estimates the number of different elements in several HyperLogLogs together.",
		Differences: "It is a read: it does not store the result in the value, and for WATCH the key has not changed.",
	},
	{
		Name: "pfmerge", Arity: -2, Class: Write, Flags: FlagWrite | FlagDenyOOM,
		KeySpecs: slices.Concat(keyAt(1, "RW access insert"),
			[]KeySpec{{Flags: "RO access", Index: 2, Last: -1, Step: 1}}),
		Since: "2.8.9", Complexity: "O(N), N being the number of keys", Syntax: "destkey:key [sourcekey:key ...]",
		Summary: "Combines several HyperLogLogs into one.",
	},
}
