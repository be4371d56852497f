package command

const (
	toLogN      = "O(log(N)), N being the size of the sorted set"
	toLogNAndM  = "O(log(N)+M), N being the size of the sorted set and M the number of members "
	limitWords  = " [LIMIT <offset:integer count:integer>]"
	weightWords = " [WEIGHTS <weight:integer ...>] [AGGREGATE <SUM | MIN | MAX>]"
	rangeWords  = " [BYSCORE | BYLEX] [REV]" + limitWords
)

const ofAllInputs = "O(N*log(N)), N being the number of members in all sets"

var inputKeys = KeySpec{Flags: "RO access", Index: 1, Counted: true, Step: 1}
var destinationAndInputKeys = []KeySpec{
	{Flags: "OW update", Index: 1, Step: 1},
	{Flags: "RO access", Index: 2, Counted: true, Step: 1},
}

var zsetCommands = []*Spec{
	{
		Name: "zcard", Arity: 2, Class: Read, Flags: fastRead, KeySpecs: OneKey("RO"),
		Since: "1.2.0", Complexity: "O(1)", Syntax: "key",
		Summary: "Returns the number of members in a sorted set.",
	},
	{
		Name: "zcount", Arity: 4, Class: Read, Flags: fastRead, KeySpecs: OneKey("RO access"),
		Since: "2.0.0", Complexity: toLogN, Syntax: "key min:double max:double",
		Summary: "Returns the number of members whose scores are in a range.",
	},
	{
		Name: "zlexcount", Arity: 4, Class: Read, Flags: fastRead, KeySpecs: OneKey("RO access"),
		Since: "2.8.9", Complexity: toLogN, Syntax: "key min max",
		Summary: "Returns the number of members in a range by their names; all scores must be the same.",
	},
	{
		Name: "zmscore", Arity: -3, Class: Read, Flags: fastRead, KeySpecs: OneKey("RO access"),
		Since: "6.2.0", Complexity: "O(N), N being the number of members asked for", Syntax: "key member ...",
		Summary: "Returns the scores of several members.",
	},
	{
		Name: "zrandmember", Arity: -2, Class: Read, Flags: FlagReadonly, KeySpecs: OneKey("RO access"),
		Since: "6.2.0", Complexity: "O(N), N being the number of members returned",
		Syntax:  "key [<count:integer [WITHSCORES]>]",
		Tips:    varyingOutput,
		Summary: "Returns random members of a sorted set.",
	},
	{
		Name: "zrank", Arity: -3, Class: Read, Flags: fastRead, KeySpecs: OneKey("RO access"),
		Since: "2.0.0", Complexity: toLogN, Syntax: "key member [WITHSCORE]",
		Summary: "Returns how many members have a lower position than the given one, in the order of scores.",
	},
	{
		Name: "zrevrank", Arity: -3, Class: Read, Flags: fastRead, KeySpecs: OneKey("RO access"),
		Since: "2.0.0", Complexity: toLogN, Syntax: "key member [WITHSCORE]",
		Summary: "Returns how many members have a higher position than the given one, in the order of scores.",
	},
	{
		Name: "zscan", Arity: -3, Class: Read, Flags: FlagReadonly, KeySpecs: OneKey("RO access"),
		Since: "2.8.0", Complexity: "O(1) for every call",
		Syntax:  "key cursor:integer [MATCH pattern:pattern] [COUNT count:integer]",
		Tips:    varyingOutput,
		Summary: "Iterates over the members and scores of a sorted set in steps.",
	},
	{
		Name: "zscore", Arity: 3, Class: Read, Flags: fastRead, KeySpecs: OneKey("RO access"),
		Since: "1.2.0", Complexity: "O(1)", Syntax: "key member",
		Summary: "Returns the score of a member.",
	},

	{
		Name: "zrange", Arity: -4, Class: Read, Flags: FlagReadonly, KeySpecs: OneKey("RO access"),
		Since: "1.2.0", Complexity: toLogNAndM + "returned", Syntax: "key start stop" + rangeWords + " [WITHSCORES]",
		Summary: "Returns members in a range of ranks, scores or names.",
	},
	{
		Name: "zrangebylex", Arity: -4, Class: Read, Flags: FlagReadonly, KeySpecs: OneKey("RO access"),
		Since: "2.8.9", Complexity: toLogNAndM + "returned", Syntax: "key min max" + limitWords,
		DeprecatedSince: "6.2.0", ReplacedBy: "`ZRANGE` with the `BYLEX` argument",
		Summary: "Returns members in a range by their names; all scores must be the same.",
	},
	{
		Name: "zrangebyscore", Arity: -4, Class: Read, Flags: FlagReadonly, KeySpecs: OneKey("RO access"),
		Since: "1.0.5", Complexity: toLogNAndM + "returned",
		Syntax:          "key min:double max:double [WITHSCORES]" + limitWords,
		DeprecatedSince: "6.2.0", ReplacedBy: "`ZRANGE` with the `BYSCORE` argument",
		Summary: "Returns members whose scores are in a range.",
	},
	{
		Name: "zrevrange", Arity: -4, Class: Read, Flags: FlagReadonly, KeySpecs: OneKey("RO access"),
		Since: "1.2.0", Complexity: toLogNAndM + "returned", Syntax: "key start:integer stop:integer [WITHSCORES]",
		DeprecatedSince: "6.2.0", ReplacedBy: "`ZRANGE` with the `REV` argument",
		Summary: "Returns members in a range of ranks, from the highest score down.",
	},
	{
		Name: "zrevrangebylex", Arity: -4, Class: Read, Flags: FlagReadonly, KeySpecs: OneKey("RO access"),
		Since: "2.8.9", Complexity: toLogNAndM + "returned", Syntax: "key max min" + limitWords,
		DeprecatedSince: "6.2.0", ReplacedBy: "`ZRANGE` with the `REV` and `BYLEX` arguments",
		Summary: "Returns members in a range by their names, from the last down; all scores must be the same.",
	},
	{
		Name: "zrevrangebyscore", Arity: -4, Class: Read, Flags: FlagReadonly, KeySpecs: OneKey("RO access"),
		Since: "2.2.0", Complexity: toLogNAndM + "returned",
		Syntax:          "key max:double min:double [WITHSCORES]" + limitWords,
		DeprecatedSince: "6.2.0", ReplacedBy: "`ZRANGE` with the `REV` and `BYSCORE` arguments",
		Summary: "Returns members whose scores are in a range, from the highest down.",
	},

	{
		Name: "zadd", Arity: -4, Class: Write, Flags: fastWrite, KeySpecs: OneKey("RW update"),
		Since: "1.2.0", Complexity: "O(log(N)) for every member, N being the size of the sorted set",
		Syntax:  "key [NX | XX] [GT | LT] [CH] [INCR] <score:double member> ...",
		Summary: "Adds members to a sorted set, or changes their scores.",
	},
	{
		Name: "zincrby", Arity: 4, Class: Write, Flags: fastWrite, KeySpecs: OneKey("RW access update"),
		Since: "1.2.0", Complexity: toLogN, Syntax: "key increment:integer member",
		Summary: "Adds to the score of a member; a missing member counts as 0.",
	},
	{
		Name: "zrangestore", Arity: -5, Class: Write, Flags: FlagWrite | FlagDenyOOM,
		KeySpecs:   append(OneKey("OW update"), keyAt(2, "RO access")...),
		Since:      "6.2.0",
		Complexity: "O(log(N)+M*log(M)), N being the size of the sorted set and M the number of members stored",
		Syntax:     "dst:key src:key min max" + rangeWords,
		Summary:    "Stores members in a range of a sorted set in another key.",
	},

	{
		Name: "zmpop", Arity: -4, Class: Write, Flags: FlagWrite, Frees: Items,
		KeySpecs: []KeySpec{{Flags: "RW access delete", Index: 1, Counted: true, Step: 1}},
		Since:    "7.0.0",
		Complexity: "O(K)+O(M*log(N)), K being the number of keys, " +
			"N the size of the sorted set and M the number of members removed",
		Syntax: "numkeys:integer key ... <MIN | MAX> [COUNT count:integer]",
		Summary: "Removes and returns members with the lowest or highest scores from the first sorted set that " +
			"is not empty.",
	},
	{
		Name: "zpopmax", Arity: -2, Class: Write, Flags: FlagWrite | FlagFast, KeySpecs: OneKey("RW access delete"),
		Frees:      Items,
		Since:      "5.0.0",
		Complexity: "O(M*log(N)), N being the size of the sorted set and M the number of members removed",
		Syntax:     "key [count:integer]",
		Summary:    "Removes and returns the members with the highest scores.",
	},
	{
		Name: "zpopmin", Arity: -2, Class: Write, Flags: FlagWrite | FlagFast, KeySpecs: OneKey("RW access delete"),
		Frees:      Items,
		Since:      "5.0.0",
		Complexity: "O(M*log(N)), N being the size of the sorted set and M the number of members removed",
		Syntax:     "key [count:integer]",
		Summary:    "Removes and returns the members with the lowest scores.",
	},
	{
		Name: "zrem", Arity: -3, Class: Write, Flags: FlagWrite | FlagFast, KeySpecs: OneKey("RW delete"),
		Frees:      Items,
		Since:      "1.2.0",
		Complexity: "O(M*log(N)), N being the size of the sorted set and M the number of members removed",
		Syntax:     "key member ...",
		Summary:    "Removes members from a sorted set.",
	},
	{
		Name: "zremrangebylex", Arity: 4, Class: Write, Flags: FlagWrite, KeySpecs: OneKey("RW delete"), Trims: true,
		Frees: Items,
		Since: "2.8.9", Complexity: toLogNAndM + "removed", Syntax: "key min max",
		Summary: "Removes members in a range by their names; all scores must be the same.",
	},
	{
		Name: "zremrangebyrank", Arity: 4, Class: Write, Flags: FlagWrite, KeySpecs: OneKey("RW delete"), Trims: true,
		Frees: Items,
		Since: "2.0.0", Complexity: toLogNAndM + "removed", Syntax: "key start:integer stop:integer",
		Summary: "Removes members in a range of ranks.",
	},
	{
		Name: "zremrangebyscore", Arity: 4, Class: Write, Flags: FlagWrite, KeySpecs: OneKey("RW delete"), Trims: true,
		Frees: Items,
		Since: "1.2.0", Complexity: toLogNAndM + "removed", Syntax: "key min:double max:double",
		Summary: "Removes members whose scores are in a range.",
	},

	{
		Name: "zdiff", Arity: -3, Class: Read, Flags: FlagReadonly, KeySpecs: []KeySpec{inputKeys},
		Since: "6.2.0", Complexity: ofAllInputs, Syntax: "numkeys:integer key ... [WITHSCORES]",
		Summary: "Returns the members of a sorted set that are in none of the others.",
	},
	{
		Name: "zdiffstore", Arity: -4, Class: Write, Flags: FlagWrite | FlagDenyOOM, KeySpecs: destinationAndInputKeys,
		Since: "6.2.0", Complexity: ofAllInputs, Syntax: "destination:key numkeys:integer key ...",
		Summary: "Stores the members of a sorted set that are in none of the others in another key.",
	},
	{
		Name: "zinter", Arity: -3, Class: Read, Flags: FlagReadonly, KeySpecs: []KeySpec{inputKeys},
		Since: "6.2.0", Complexity: ofAllInputs, Syntax: "numkeys:integer key ..." + weightWords + " [WITHSCORES]",
		Summary: "Returns the members that all of several sorted sets have.",
	},
	{
		Name: "zintercard", Arity: -3, Class: Read, Flags: FlagReadonly, KeySpecs: []KeySpec{inputKeys},
		Since:      "7.0.0",
		Complexity: "O(N*K), N being the size of the smallest sorted set and K the number of sorted sets",
		Syntax:     "numkeys:integer key ... [LIMIT limit:integer]",
		Summary:    "Returns the number of members that all of several sorted sets have.",
	},
	{
		Name: "zinterstore", Arity: -4, Class: Write, Flags: FlagWrite | FlagDenyOOM, KeySpecs: destinationAndInputKeys,
		Since: "2.0.0", Complexity: ofAllInputs, Syntax: "destination:key numkeys:integer key ..." + weightWords,
		Summary: "Stores the members that all of several sorted sets have in another key.",
	},
	{
		Name: "zunion", Arity: -3, Class: Read, Flags: FlagReadonly, KeySpecs: []KeySpec{inputKeys},
		Since: "6.2.0", Complexity: ofAllInputs, Syntax: "numkeys:integer key ..." + weightWords + " [WITHSCORES]",
		Summary: "Returns the members of several sorted sets.",
	},
	{
		Name: "zunionstore", Arity: -4, Class: Write, Flags: FlagWrite | FlagDenyOOM, KeySpecs: destinationAndInputKeys,
		Since: "2.0.0", Complexity: ofAllInputs, Syntax: "destination:key numkeys:integer key ..." + weightWords,
		Summary: "Stores the members of several sorted sets in another key.",
	},

	// The commands that wait for a member.
	{
		Name: "bzmpop", Arity: -5, Class: Write, Flags: FlagWrite | FlagBlocking, Frees: Items,
		KeySpecs: []KeySpec{{Flags: "RW access delete", Index: 2, Counted: true, Step: 1}},
		Since:    "7.0.0",
		Complexity: "O(K)+O(M*log(N)), K being the number of keys, " +
			"N the size of the sorted set and M the number of members removed",
		Syntax:  "timeout:double numkeys:integer key ... <MIN | MAX> [COUNT count:integer]",
		Summary: "Does what ZMPOP does, and waits for a member if there is none.",
	},
	{
		Name: "bzpopmax", Arity: -3, Class: Write, Flags: FlagWrite | FlagBlocking | FlagFast, Frees: Items,
		KeySpecs: keysBeforeTimeout(),
		Since:    "5.0.0", Complexity: toLogN, Syntax: "key ... timeout:double",
		Summary: "Removes the member with the highest score from the first sorted set that exists. " +
			"Waits for one if there is none.",
	},
	{
		Name: "bzpopmin", Arity: -3, Class: Write, Flags: FlagWrite | FlagBlocking | FlagFast, Frees: Items,
		KeySpecs: keysBeforeTimeout(),
		Since:    "5.0.0", Complexity: toLogN, Syntax: "key ... timeout:double",
		Summary: "Removes the member with the lowest score from the first sorted set that exists. " +
			"Waits for one if there is none.",
	},
}
