package command

const (
	fastWrite   = FlagWrite | FlagDenyOOM | FlagFast
	fastRead    = FlagReadonly | FlagFast
	expiryWords = "EX seconds:integer | PX milliseconds:integer | EXAT unix-time-seconds:unix-time | PXAT " +
		"unix-time-milliseconds:unix-time"
	conditionSyntax = "IFEQ ifeq-value | IFNE ifne-value | IFDEQ ifdeq-digest:integer | IFDNE ifdne-digest:integer"
)

// ofAnyLength: the limit must be the same on all nodes, but proto-max-bulk-len is a setting of
// each node.
const ofAnyLength = "A string may have 512 MB, independent of proto-max-bulk-len."

var stringCommands = []*Spec{
	{
		Name: "get", Arity: 2, Class: Read, Flags: fastRead, KeySpecs: OneKey("RO access"),
		Since: "1.0.0", Complexity: "O(1)", Syntax: "key",
		Summary: "Returns the string at a key.",
	},
	{
		Name: "digest", Arity: 2, Class: Read, Flags: fastRead, KeySpecs: OneKey("RO access"),
		Since: "8.4.0", Complexity: "O(N), N being the length of the string", Syntax: "key",
		Summary: "Returns the XXH3 hash of the string at a key, for the conditions IFDEQ and IFDNE.",
	},
	{
		Name: "getrange", Arity: 4, Class: Read, Flags: FlagReadonly, KeySpecs: OneKey("RO access"),
		Since: "2.4.0", Complexity: "O(N), N being the length of the returned part",
		Syntax:  "key start:integer end:integer",
		Summary: "Returns a part of the string at a key.",
	},
	{
		Name: "substr", Arity: 4, Class: Read, Flags: FlagReadonly, KeySpecs: OneKey("RO access"),
		Since: "1.0.0", Complexity: "O(N), N being the length of the returned part",
		Syntax:          "key start:integer end:integer",
		DeprecatedSince: "2.0.0", ReplacedBy: "`GETRANGE`",
		Summary: "Returns a part of the string at a key. This is the old name of GETRANGE.",
	},
	{
		Name: "lcs", Arity: -3, Class: Read, Flags: FlagReadonly,
		KeySpecs: []KeySpec{{Flags: "RO access", Index: 1, Last: 1, Step: 1}},
		Since:    "7.0.0", Complexity: "O(N*M), N and M being the lengths of the strings",
		Syntax:      "key1:key key2:key [LEN] [IDX] [MINMATCHLEN min-match-len:integer] [WITHMATCHLEN]",
		Summary:     "Finds the longest common subsequence of two strings.",
		Differences: "Its internal table may have 512 MB, independent of proto-max-bulk-len.",
	},
	{
		Name: "mget", Arity: -2, Class: Read, Flags: fastRead, KeySpecs: keysEvery(1, "RO access"),
		Since: "1.0.0", Complexity: "O(N), N being the number of keys", Syntax: "key ...",
		Tips:    []string{"request_policy:multi_shard"},
		Summary: "Returns the strings at several keys.",
	},
	{
		Name: "strlen", Arity: 2, Class: Read, Flags: fastRead, KeySpecs: OneKey("RO"), NeedsNoValue: true,
		Since: "2.2.0", Complexity: "O(1)", Syntax: "key",
		Summary: "Returns the length of the string at a key.",
	},

	{
		Name: "append", Arity: 3, Class: Write, Flags: fastWrite, KeySpecs: OneKey("RW insert"),
		Since: "2.0.0", Complexity: "O(1) amortized, for short appended values", Syntax: "key value",
		Summary:     "Appends to the string at a key. Creates the key if necessary.",
		Differences: ofAnyLength,
	},
	{
		Name: "delex", Arity: -2, Class: Write, Flags: FlagWrite | FlagFast, Frees: AtOnce,
		KeySpecs: OneKey("RW delete variable_flags"), keyFlags: delExKeyFlags,
		Since: "8.4.0", Complexity: "O(N), N being the length of the string that is compared",
		Syntax:  "key [" + conditionSyntax + "]",
		Summary: "Deletes a key if its string, or the digest of its string, is equal or unequal to an argument.",
	},
	{
		Name: "delifeq", Arity: 3, Class: Write, Flags: FlagWrite | FlagFast, KeySpecs: OneKey("RM delete"),
		Frees: AtOnce,
		Since: "9.0.0", Complexity: "O(N), N being the length of the value", Syntax: "key value",
		Summary: "Deletes a key if its string is equal to a value. This is a command of Valkey; Redis has DELEX.",
	},
	{
		Name: "getdel", Arity: 2, Class: Write, Flags: FlagWrite | FlagFast, KeySpecs: OneKey("RW access delete"),
		Frees: AtOnce,
		Since: "6.2.0", Complexity: "O(1)", Syntax: "key",
		Summary: "Returns the string at a key and deletes the key.",
	},
	{
		Name: "getex", Arity: -2, Class: Write, Flags: FlagWrite | FlagFast, KeySpecs: OneKey("RW access update"),
		Frees: Later,
		Since: "6.2.0", Complexity: "O(1)", Syntax: "key [" + expiryWords + " | PERSIST]",
		Summary: "Returns the string at a key and sets or removes its expiration.",
	},
	{
		Name: "getset", Arity: 3, Class: Write, Flags: fastWrite, KeySpecs: OneKey("RW access update"),
		Since: "1.0.0", Complexity: "O(1)", Syntax: "key value",
		DeprecatedSince: "6.2.0", ReplacedBy: "`SET` with the `!GET` argument",
		Summary: "Sets the string at a key and returns the old one.",
	},
	{
		Name: "mset", Arity: -3, Class: Write, Flags: FlagWrite | FlagDenyOOM, KeySpecs: keysEvery(2, "OW update"),
		NeedsNoValue: true,
		Since:        "1.0.1", Complexity: "O(N), N being the number of keys", Syntax: "<key value> ...",
		Tips:    []string{"request_policy:multi_shard", "response_policy:all_succeeded"},
		Summary: "Sets the strings at several keys at once.",
	},
	{
		Name: "msetex", Arity: -4, Class: Write, Flags: FlagWrite | FlagDenyOOM, NeedsNoValue: true,
		KeySpecs: []KeySpec{{Flags: "OW update", Index: 1, Counted: true, Step: 2}},
		Since:    "8.4.0", Complexity: "O(N), N being the number of keys",
		Syntax:      "numkeys:integer <key value> ... [NX | XX] [" + expiryWords + " | KEEPTTL]",
		Tips:        []string{"request_policy:multi_shard", "response_policy:all_succeeded"},
		Summary:     "Sets the strings at several keys and their expiration. With NX or XX, sets all of them or none.",
		Differences: "The event set comes before the event expire, as with SET. In Redis 8.6 it comes after it.",
	},
	{
		Name: "msetnx", Arity: -3, Class: Write, Flags: FlagWrite | FlagDenyOOM, KeySpecs: keysEvery(2, "OW insert"),
		NeedsNoValue: true,
		Since:        "1.0.1", Complexity: "O(N), N being the number of keys", Syntax: "<key value> ...",
		Summary: "Sets the strings at several keys. Sets none if one of the keys exists.",
	},
	{
		Name: "psetex", Arity: 4, Class: Write, Flags: FlagWrite | FlagDenyOOM, KeySpecs: OneKey("OW update"),
		NeedsNoValue: true,
		Since:        "2.6.0", Complexity: "O(1)", Syntax: "key milliseconds:integer value",
		DeprecatedSince: "2.6.12", ReplacedBy: "`SET` with the `PX` argument",
		Summary: "Sets the string at a key and its time to live in milliseconds.",
	},
	{
		Name: "set", Arity: -3, Class: Write, Flags: FlagWrite | FlagDenyOOM,
		NeedsNoValue: true, ReadsValueWith: append([]string{"get"}, ConditionWords...),
		KeySpecs: OneKey("RW access update variable_flags"), keyFlags: setKeyFlags,
		Since: "1.0.0", Complexity: "O(1)",
		Syntax: "key value [NX | XX | " + conditionSyntax + "] [GET] [" + expiryWords + " | KEEPTTL]",
		Summary: "Sets the string at a key, independent of its old type. " +
			"A condition such as IFEQ compares the old string first.",
	},
	{
		Name: "setex", Arity: 4, Class: Write, Flags: FlagWrite | FlagDenyOOM, KeySpecs: OneKey("OW update"),
		NeedsNoValue: true,
		Since:        "2.0.0", Complexity: "O(1)", Syntax: "key seconds:integer value",
		DeprecatedSince: "2.6.12", ReplacedBy: "`SET` with the `EX` argument",
		Summary: "Sets the string at a key and its time to live in seconds.",
	},
	{
		Name: "setnx", Arity: 3, Class: Write, Flags: fastWrite, KeySpecs: OneKey("OW insert"), NeedsNoValue: true,
		Since: "1.0.0", Complexity: "O(1)", Syntax: "key value",
		DeprecatedSince: "2.6.12", ReplacedBy: "`SET` with the `NX` argument",
		Summary: "Sets the string at a key that does not exist.",
	},
	{
		Name: "setrange", Arity: 4, Class: Write, Flags: FlagWrite | FlagDenyOOM, KeySpecs: OneKey("RW update"),
		Since: "2.2.0", Complexity: "O(M), M being the length of the value and of the padding before it",
		Syntax: "key offset:integer value",
		Summary: "Overwrites the string at a key from an offset on. " +
			"Extends the string with zero bytes if necessary.",
		Differences: ofAnyLength,
	},

	{
		Name: "decr", Arity: 2, Class: Write, Flags: fastWrite, KeySpecs: OneKey("RW access update"),
		Since: "1.0.0", Complexity: "O(1)", Syntax: "key",
		Summary: "Subtracts one from the integer at a key; a missing key counts as 0.",
	},
	{
		Name: "decrby", Arity: 3, Class: Write, Flags: fastWrite, KeySpecs: OneKey("RW access update"),
		Since: "1.0.0", Complexity: "O(1)", Syntax: "key decrement:integer",
		Summary: "Subtracts from the integer at a key; a missing key counts as 0.",
	},
	{
		Name: "incr", Arity: 2, Class: Write, Flags: fastWrite, KeySpecs: OneKey("RW access update"),
		Since: "1.0.0", Complexity: "O(1)", Syntax: "key",
		Summary: "Adds one to the integer at a key; a missing key counts as 0.",
	},
	{
		Name: "incrby", Arity: 3, Class: Write, Flags: fastWrite, KeySpecs: OneKey("RW access update"),
		Since: "1.0.0", Complexity: "O(1)", Syntax: "key increment:integer",
		Summary: "Adds to the integer at a key; a missing key counts as 0.",
	},
	{
		Name: "incrbyfloat", Arity: 3, Class: Write, Flags: fastWrite, KeySpecs: OneKey("RW access update"),
		Since: "2.6.0", Complexity: "O(1)", Syntax: "key increment:double",
		Summary: "Adds to the floating-point number at a key; a missing key counts as 0.",
	},
	{
		Name: "increx", Arity: -2, Class: Write, Flags: fastWrite, KeySpecs: OneKey("RW access update"),
		Since: "8.8.0", Level: 7, Complexity: "O(1)",
		Syntax: "key [BYFLOAT float:double | BYINT integer:integer] [SATURATE] [LBOUND lowerbound] " +
			"[UBOUND upperbound] [" + expiryWords + " | PERSIST] [ENX]",
		Summary: "Adds to the number at a key within bounds, and sets its expiration. " +
			"Returns the number and what was added.",
	},
}

// ConditionWords are the options of SET and DELEX that compare.
var ConditionWords = []string{"IFEQ", "IFNE", "IFDEQ", "IFDNE"}

// setKeyFlags returns how SET uses its key, for COMMAND GETKEYSANDFLAGS. As in Redis, a condition
// needs no right to read.
func setKeyFlags(args [][]byte) string {
	switch {
	case hasWordFrom(args, 3, "GET"):
		return "RW access update"
	case hasWordFrom(args, 3, ConditionWords...):
		return "RW update"
	}
	return "OW update"
}

// delExKeyFlags returns how DELEX uses its key, for COMMAND GETKEYSANDFLAGS.
func delExKeyFlags(args [][]byte) string {
	if hasWordFrom(args, 2, ConditionWords...) {
		return "RW delete"
	}
	return "RM delete"
}
