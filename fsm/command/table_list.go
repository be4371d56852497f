package command

const ofAddedElements = "O(N), N being the number of added elements"

var listCommands = []*Spec{
	{
		Name: "lindex", Arity: 3, Class: Read, Flags: FlagReadonly, KeySpecs: OneKey("RO access"),
		Since: "1.0.0", Complexity: "O(log(N)), N being the length of the list", Syntax: "key index:integer",
		Summary: "Returns the element at an index. A negative index counts from the end.",
	},
	{
		Name: "llen", Arity: 2, Class: Read, Flags: fastRead, KeySpecs: OneKey("RO"),
		Since: "1.0.0", Complexity: "O(1)", Syntax: "key",
		Summary: "Returns the length of a list.",
	},
	{
		Name: "lpos", Arity: -3, Class: Read, Flags: FlagReadonly, KeySpecs: OneKey("RO access"),
		Since: "6.0.6", Complexity: "O(N), N being the number of elements looked at",
		Syntax:  "key element [RANK rank:integer] [COUNT num-matches:integer] [MAXLEN len:integer]",
		Summary: "Returns the index of an element, or the indexes of several equal elements.",
	},
	{
		Name: "lrange", Arity: 4, Class: Read, Flags: FlagReadonly, KeySpecs: OneKey("RO access"),
		Since: "1.0.0", Complexity: "O(log(N)+M), N being the length of the list and M the number of elements returned",
		Syntax: "key start:integer stop:integer", Summary: "Returns a range of elements.",
	},

	// The commands that wait for an element.
	{
		Name: "blmove", Arity: 6, Class: Write, Flags: FlagWrite | FlagDenyOOM | FlagBlocking, KeySpecs: moveKeys(),
		Frees:         Later,
		ServedForGood: true,
		Since:         "6.2.0", Complexity: "O(1)",
		Syntax:  "source:key destination:key <LEFT | RIGHT> <LEFT | RIGHT> timeout:double",
		Summary: "Like LMOVE, but waits for an element if there is none.",
	},
	{
		Name: "blmpop", Arity: -5, Class: Write, Flags: FlagWrite | FlagBlocking, Frees: Items,
		KeySpecs: []KeySpec{{Flags: "RW access delete", Index: 2, Counted: true, Step: 1}},
		Since:    "7.0.0", Complexity: "O(N+M), N being the number of keys and M the number of elements returned",
		Syntax:  "timeout:double numkeys:integer key ... <LEFT | RIGHT> [COUNT count:integer]",
		Summary: "Like LMPOP, but waits for an element if there is none.",
	},
	{
		Name: "blpop", Arity: -3, Class: Write, Flags: FlagWrite | FlagBlocking, KeySpecs: keysBeforeTimeout(),
		Frees: Items,
		Since: "2.0.0", Complexity: "O(N), N being the number of keys", Syntax: "key ... timeout:double",
		Summary: "Removes the first element of the first list that exists and returns it. " +
			"Waits for one if there is none.",
	},
	{
		Name: "brpop", Arity: -3, Class: Write, Flags: FlagWrite | FlagBlocking, KeySpecs: keysBeforeTimeout(),
		Frees: Items,
		Since: "2.0.0", Complexity: "O(N), N being the number of keys", Syntax: "key ... timeout:double",
		Summary: "Removes the last element of the first list that exists and returns it. " +
			"Waits for one if there is none.",
	},
	{
		Name: "brpoplpush", Arity: 4, Class: Write, Flags: FlagWrite | FlagDenyOOM | FlagBlocking, Frees: Later,
		KeySpecs: moveKeys(), ServedForGood: true,
		Since: "2.2.0", Complexity: "O(1)", Syntax: "source:key destination:key timeout:double",
		DeprecatedSince: "6.2.0", ReplacedBy: "`BLMOVE` with the `RIGHT` and `LEFT` arguments",
		Summary: "Like RPOPLPUSH, but waits for an element if there is none.",
	},

	{
		Name: "linsert", Arity: 5, Class: Write, Flags: FlagWrite | FlagDenyOOM, KeySpecs: OneKey("RW insert"),
		Since: "2.2.0", Complexity: "O(N), N being the number of elements before the pivot",
		Syntax:  "key <BEFORE | AFTER> pivot element",
		Summary: "Inserts an element before or after another one.",
	},
	{
		Name: "lmove", Arity: 5, Class: Write, Flags: FlagWrite | FlagDenyOOM, KeySpecs: moveKeys(), Frees: Later,
		Since: "6.2.0", Complexity: "O(1)", Syntax: "source:key destination:key <LEFT | RIGHT> <LEFT | RIGHT>",
		Summary: "Moves an element from one end of a list to an end of another list and returns it.",
	},
	{
		Name: "lmpop", Arity: -4, Class: Write, Flags: FlagWrite, Frees: Items,
		KeySpecs: []KeySpec{{Flags: "RW access delete", Index: 1, Counted: true, Step: 1}},
		Since:    "7.0.0", Complexity: "O(N+M), N being the number of keys and M the number of elements returned",
		Syntax:  "numkeys:integer key ... <LEFT | RIGHT> [COUNT count:integer]",
		Summary: "Removes and returns elements from one end of the first list that exists.",
	},
	{
		Name: "lpop", Arity: -2, Class: Write, Flags: FlagWrite | FlagFast, KeySpecs: OneKey("RW access delete"),
		Frees: Items,
		Since: "1.0.0", Complexity: "O(N), N being the number of elements returned", Syntax: "key [count:integer]",
		Summary: "Removes the first elements of a list and returns them.",
	},
	{
		Name: "lpush", Arity: -3, Class: Write, Flags: fastWrite, KeySpecs: OneKey("RW insert"),
		Since: "1.0.0", Complexity: ofAddedElements, Syntax: "key element ...",
		Summary: "Adds elements to the beginning of a list. Creates the list if necessary.",
	},
	{
		Name: "lpushx", Arity: -3, Class: Write, Flags: fastWrite, KeySpecs: OneKey("RW insert"),
		Since: "2.2.0", Complexity: ofAddedElements, Syntax: "key element ...",
		Summary: "Adds elements to the beginning of a list if the list exists.",
	},
	{
		Name: "lrem", Arity: 4, Class: Write, Flags: FlagWrite, KeySpecs: OneKey("RW delete"), Trims: true,
		Frees:      Items,
		Since:      "1.0.0",
		Complexity: "O(N+M*log(N)), N being the length of the list and M the number of removed elements",
		Syntax:     "key count:integer element", Summary: "Removes elements that are equal to the given one.",
	},
	{
		Name: "lset", Arity: 4, Class: Write, Flags: FlagWrite | FlagDenyOOM, KeySpecs: OneKey("RW update"),
		Since: "1.0.0", Complexity: "O(log(N)), N being the length of the list", Syntax: "key index:integer element",
		Summary:     "Replaces the element at an index.",
		Differences: "An index that needs more than 32 bits is out of range. Redis 7.2 uses its lower 32 bits.",
	},
	{
		Name: "ltrim", Arity: 4, Class: Write, Flags: FlagWrite, KeySpecs: OneKey("RW delete"), Trims: true,
		Frees: Items,
		Since: "1.0.0", Complexity: "O(N), N being the number of removed elements",
		Syntax:  "key start:integer stop:integer",
		Summary: "Removes all elements outside of a range.",
	},
	{
		Name: "rpop", Arity: -2, Class: Write, Flags: FlagWrite | FlagFast, KeySpecs: OneKey("RW access delete"),
		Frees: Items,
		Since: "1.0.0", Complexity: "O(N), N being the number of elements returned", Syntax: "key [count:integer]",
		Summary: "Removes the last elements of a list and returns them.",
	},
	{
		Name: "rpoplpush", Arity: 3, Class: Write, Flags: FlagWrite | FlagDenyOOM, KeySpecs: moveKeys(), Frees: Later,
		Since: "1.2.0", Complexity: "O(1)", Syntax: "source:key destination:key",
		DeprecatedSince: "6.2.0", ReplacedBy: "`LMOVE` with the `RIGHT` and `LEFT` arguments",
		Summary: "Moves the last element of a list to the beginning of another list and returns it.",
	},
	{
		Name: "rpush", Arity: -3, Class: Write, Flags: fastWrite, KeySpecs: OneKey("RW insert"),
		Since: "1.0.0", Complexity: ofAddedElements, Syntax: "key element ...",
		Summary: "Adds elements to the end of a list. Creates the list if necessary.",
	},
	{
		Name: "rpushx", Arity: -3, Class: Write, Flags: fastWrite, KeySpecs: OneKey("RW insert"),
		Since: "2.2.0", Complexity: ofAddedElements, Syntax: "key element ...",
		Summary: "Adds elements to the end of a list if the list exists.",
	},
}

// keysBeforeTimeout means that all arguments except the last are keys.
func keysBeforeTimeout() []KeySpec {
	return []KeySpec{{Flags: "RW access delete", Index: 1, Last: -2, Step: 1}}
}

// moveKeys are the source list and the destination list of a moved element.
func moveKeys() []KeySpec {
	return []KeySpec{{Flags: "RW access delete", Index: 1, Step: 1}, {Flags: "RW insert", Index: 2, Step: 1}}
}
