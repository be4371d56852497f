package command

// trimWords are the options that trim a stream.
const trimWords = "<MAXLEN | MINID> [= | ~] threshold [LIMIT count:integer]"

const (
	referenceSyntax = "[KEEPREF | DELREF | ACKED]"
	idsSyntax       = "IDS <numids:integer id ...>"
	ofTrimming      = "With MAXLEN and ACKED, it removes newer entries in place of pending ones; " +
		"Redis does this only within one node of its radix tree. " +
		"Then max-deleted-entry-id changes, as with XDEL. With ~ and ACKED, it passes at most 10,000 pending entries."

	ofDeleting        = "O(log N) for each entry; with DELREF or ACKED O(G log N), G being the number of groups"
	ofTrimmingForRefs = "; with DELREF or ACKED O(E*G log N), E being the entries looked at and G the number of groups"
)

var streamCommands = []*Spec{
	{
		Name: "xadd", Arity: -5, Class: Write, Flags: fastWrite, KeySpecs: OneKey("RW update"), Trims: true,
		Since: "5.0.0", Complexity: "O(log N), and O(M) for M entries that are trimmed" + ofTrimmingForRefs,
		Syntax: "key [NOMKSTREAM] " + referenceSyntax + " [IDMPAUTO pid | IDMP <pid iid>] [" + trimWords +
			"] <* | id> <field value> ...",
		Tips: varyingOutput,
		Summary: "Adds an entry to a stream and returns its id. " +
			"With IDMP or IDMPAUTO, a repeated message gets the id of the first one.",
		Differences: "* uses log time, not the clock of the node. For ACKED see XTRIM.",
	},
	{
		Name: "xcfgset", Arity: -2, Class: Write, Flags: FlagWrite | FlagFast, KeySpecs: OneKey("RW update"),
		Frees: Items,
		Since: "8.6.0", Level: 7, Complexity: "O(M), M being the number of idempotent ids that are forgotten",
		Syntax:      "key [IDMP-DURATION idmp-duration:integer] [IDMP-MAXSIZE idmp-maxsize:integer]",
		Summary:     "Sets for how many seconds a stream keeps idempotent ids, and how many of each producer.",
		Differences: "A stream takes the defaults from the settings when it first uses IDMP, not when it is created.",
	},
	{
		Name: "xdel", Arity: -3, Class: Write, Flags: FlagWrite | FlagFast, KeySpecs: OneKey("RW delete"),
		Frees: Items,
		Since: "5.0.0", Complexity: "O(log N) for each entry", Syntax: "key id ...",
		Summary: "Removes entries from a stream and returns their number.",
	},
	{
		Name: "xdelex", Arity: -5, Class: Write, Flags: FlagWrite | FlagFast, KeySpecs: OneKey("RW delete"),
		Frees: Items,
		Since: "8.2.0", Complexity: ofDeleting,
		Syntax: "key " + referenceSyntax + " " + idsSyntax,
		Summary: "Removes entries from a stream. With DELREF they are also no longer pending. " +
			"With ACKED an entry stays until all groups have read and acknowledged it.",
	},
	{
		Name: "xidmprecord", Arity: 5, Class: Write, Flags: fastWrite, KeySpecs: OneKey("RW update"),
		Since: "8.6.2", Level: 7, Complexity: "O(log N)", Syntax: "key pid iid stream-id",
		Summary: "Gives an entry an idempotent id. Tools that copy streams need it.",
	},
	{
		Name: "xlen", Arity: 2, Class: Read, Flags: fastRead, KeySpecs: OneKey("RO"),
		Since: "5.0.0", Complexity: "O(log N)", Syntax: "key",
		Summary: "Returns the number of entries in a stream.",
	},
	{
		Name: "xrange", Arity: -4, Class: Read, Flags: FlagReadonly, KeySpecs: OneKey("RO access"),
		Since: "5.0.0", Complexity: "O(log N + M), M being the number of entries returned",
		Syntax:  "key start end [COUNT count:integer]",
		Summary: "Returns the entries of a stream within a range of ids.",
	},
	{
		Name: "xread", Arity: -4, Class: Read, Flags: FlagReadonly | FlagBlocking,
		KeySpecs:  []KeySpec{{Flags: "RO access", Keyword: "STREAMS", Index: 1, Last: -1, Step: 1, Limit: 2}},
		findsKeys: optionKeys(1, xreadValues),
		Since:     "5.0.0", Complexity: "O(log N + M) for each stream, M being the number of entries returned",
		Syntax: "[COUNT count:integer] [BLOCK milliseconds:integer] STREAMS <key ... id ...>",
		Summary: "Returns the entries of several streams after given ids. The id + means the newest entry. " +
			"With BLOCK, waits for entries if there are none.",
		Differences: "A client that waits with the id + gets all entries that were added since, not only one of them.",
	},
	{
		Name: "xrevrange", Arity: -4, Class: Read, Flags: FlagReadonly, KeySpecs: OneKey("RO access"),
		Since: "5.0.0", Complexity: "O(log N + M), M being the number of entries returned",
		Syntax:  "key end start [COUNT count:integer]",
		Summary: "Returns the entries of a stream within a range of ids, starting with the highest id.",
	},
	{
		Name: "xsetid", Arity: -3, Class: Write, Flags: fastWrite, KeySpecs: OneKey("RW update"),
		Since: "5.0.0", Complexity: "O(1)",
		Syntax:  "key last-id [ENTRIESADDED entries-added:integer] [MAXDELETEDID max-deleted-id]",
		Summary: "Sets the last id of a stream. Tools that copy streams need it.",
	},
	{
		Name: "xtrim", Arity: -4, Class: Write, Flags: FlagWrite, KeySpecs: OneKey("RW delete"), Trims: true,
		Frees: Items,
		Since: "5.0.0", Complexity: "O(M log N), M being the number of entries removed" + ofTrimmingForRefs,
		Syntax: "key <" + trimWords + " " + referenceSyntax + ">", Tips: varyingOutput,
		Summary: "Removes the oldest entries of a stream and returns their number. " +
			"For DELREF and ACKED see XDELEX.",
		Differences: ofTrimming,
	},

	{
		Name: "xack", Arity: -4, Class: Write, Flags: FlagWrite | FlagFast, KeySpecs: OneKey("RW update"),
		Frees: Later,
		Since: "5.0.0", Complexity: "O(log N) for each entry", Syntax: "key group id ...",
		Summary: "Acknowledges entries that a consumer has processed, and returns how many of them were pending.",
	},
	{
		Name: "xackdel", Arity: -6, Class: Write, Flags: FlagWrite | FlagFast, KeySpecs: OneKey("RW update delete"),
		Frees: Items,
		Since: "8.2.0", Complexity: ofDeleting,
		Syntax:  "key group " + referenceSyntax + " " + idsSyntax,
		Summary: "Acknowledges pending entries, and removes them from the stream like XDELEX.",
	},
	{
		Name: "xautoclaim", Arity: -6, Class: Write, Flags: FlagWrite | FlagFast, KeySpecs: OneKey("RW delete"),
		Frees: Later,
		Since: "6.2.0", Complexity: "O(log N + M), M being the number of entries looked at",
		Syntax: "key group consumer min-idle-time start [COUNT count:integer] [JUSTID]", Tips: varyingOutput,
		Summary: "Assigns entries that have been pending for a long time to another consumer.",
	},
	{
		Name: "xclaim", Arity: -6, Class: Write, Flags: FlagWrite | FlagFast, KeySpecs: OneKey("RW update"),
		Frees: Later,
		Since: "5.0.0", Complexity: "O(log N) for each entry",
		Syntax: "key group consumer min-idle-time id ... " +
			"[IDLE ms:integer] [TIME unix-time-milliseconds:unix-time] [RETRYCOUNT count:integer] [FORCE] [JUSTID] " +
			"[LASTID lastid]",
		Tips:    varyingOutput,
		Summary: "Assigns pending entries to another consumer.",
	},
	xgroupCommand,
	xinfoCommand,
	{
		Name: "xnack", Arity: -7, Class: Write, Flags: FlagWrite | FlagFast, KeySpecs: OneKey("RW update"),
		Frees: Later,
		Since: "8.8.0", Level: 7, Complexity: "O(log N) for each entry; " +
			"the first one of a group O(P log N), P being the number of all pending entries",
		Syntax:      "key group <SILENT | FAIL | FATAL> " + idsSyntax + " [RETRYCOUNT count:integer] [FORCE]",
		Summary:     "Takes pending entries from their consumers, so that others can claim them at once.",
		Differences: "DUMP and RDB files give such entries to a consumer with an empty name.",
	},
	{
		Name: "xpending", Arity: -3, Class: Read, Flags: FlagReadonly, KeySpecs: OneKey("RO access"), NeedsClock: true,
		Since: "5.0.0", Complexity: "O(log N + M), M being the number of entries looked at",
		Syntax: "key group [[IDLE min-idle-time:integer] start end count:integer [consumer]]", Tips: varyingOutput,
		Summary: "Lists pending entries and their consumers.",
	},
	{
		Name: "xreadgroup", Arity: -7, Class: Write, Flags: FlagWrite | FlagBlocking, Frees: Later,
		KeySpecs:  []KeySpec{{Flags: "RO access", Keyword: "STREAMS", Index: 4, Last: -1, Step: 1, Limit: 2}},
		findsKeys: optionKeys(1, xreadValues), ServedForGood: true,
		Since: "5.0.0", Complexity: "O(M log N) for each stream, M being the number of entries returned; " +
			"the first CLAIM of a group O(P log N), P being the number of all pending entries",
		Syntax: "GROUP <group consumer> [COUNT count:integer] [BLOCK milliseconds:integer] " +
			"[CLAIM min-idle-time:integer] [NOACK] STREAMS <key ... id ...>",
		Summary: "Returns new entries of several streams to a consumer, or its pending ones. " +
			"With BLOCK, waits for new entries. With CLAIM, first takes over idle pending entries.",
		Differences: "The first CLAIM in a group reads all its pending entries once, and indexes those that were " +
			"delivered again. This takes about 0.2 s for 100,000 such entries. " +
			"CLAIM may ignore a pending entry that was deleted, even if XSETID and XADD use its id again. " +
			"A client that waits with CLAIM loses its place in the line during CLIENT PAUSE.",
	},
}

var xgroupCommand = container("xgroup", "5.0.0", "Contains the commands that manage consumer groups.", []*Spec{
	{
		Name: "create", Arity: -5, Class: Write, Flags: FlagWrite | FlagDenyOOM, KeySpecs: keyAt(2, "RW insert"),
		Since: "5.0.0", Complexity: "O(log N)",
		Syntax:  "key group <id | $> [MKSTREAM] [ENTRIESREAD entries-read:integer]",
		Summary: "Creates a consumer group.",
	},
	{
		Name: "createconsumer", Arity: 5, Class: Write, Flags: FlagWrite | FlagDenyOOM, KeySpecs: keyAt(2, "RW insert"),
		Since: "6.2.0", Complexity: "O(log N)", Syntax: "key group consumer",
		Summary: "Creates a consumer in a group.",
	},
	{
		Name: "delconsumer", Arity: 5, Class: Write, Flags: FlagWrite, KeySpecs: keyAt(2, "RW delete"), Frees: Items,
		Since: "5.0.0", Complexity: "O(M log N), M being the number of its pending entries",
		Syntax:  "key group consumer",
		Summary: "Deletes a consumer, and returns the number of its pending entries.",
	},
	{
		Name: "destroy", Arity: 4, Class: Write, Flags: FlagWrite, KeySpecs: keyAt(2, "RW delete"), Frees: Items,
		Since: "5.0.0", Complexity: "O(M log N), M being the number of pending entries", Syntax: "key group",
		Summary: "Deletes a consumer group.",
	},
	helpCommand("5.0.0"),
	{
		Name: "setid", Arity: -5, Class: Write, Flags: FlagWrite, KeySpecs: keyAt(2, "RW update"), Frees: Later,
		Since: "5.0.0", Complexity: "O(log N)", Syntax: "key group <id | $> [ENTRIESREAD entries-read:integer]",
		Summary: "Sets the id after which a group reads.",
	},
})

var xinfoKey = keyAt(2, "RO access")

var xinfoCommand = container("xinfo", "5.0.0", "Contains the commands that describe streams.", []*Spec{
	{
		Name: "consumers", Arity: 4, Class: Read, Flags: FlagReadonly, KeySpecs: xinfoKey, NeedsClock: true,
		Tips:  varyingOutput,
		Since: "5.0.0", Complexity: "O(N), N being the number of consumers", Syntax: "key group",
		Summary: "Lists the consumers of a group.",
	},
	{
		Name: "groups", Arity: 3, Class: Read, Flags: FlagReadonly, KeySpecs: xinfoKey,
		Since: "5.0.0", Complexity: "O(N), N being the number of groups", Syntax: "key",
		Summary: "Lists the consumer groups of a stream. " +
			"As in Redis 7.2, the lag is negative if ENTRIESREAD was above the number of entries added.",
	},
	helpCommand("5.0.0"),
	{
		Name: "stream", Arity: -3, Class: Read, Flags: FlagReadonly, KeySpecs: xinfoKey,
		Since: "5.0.0", Complexity: "O(P log N), P being the number of producers that use IDMP",
		Syntax:  "key [FULL [COUNT count:integer]]",
		Summary: "Describes a stream.",
		Differences: "The numbers about Redis's radix tree are estimates. It lacks nacked-count of Redis 8.8. " +
			"Only a stream that has used IDMP shows the fields about that.",
	},
})
