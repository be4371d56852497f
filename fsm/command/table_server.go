package command

// Tips that several rows use.
var (
	varyingOutput      = []string{"nondeterministic_output"}
	varyingOrder       = []string{"nondeterministic_output_order"}
	allShardsSum       = []string{"request_policy:all_shards", "response_policy:agg_sum"}
	allShardsSucceeded = []string{"request_policy:all_shards", "response_policy:all_succeeded"}
	allNodesSucceeded  = []string{"request_policy:all_nodes", "response_policy:all_succeeded"}
)

var transactionCommands = []*Spec{
	{
		Name: "discard", Arity: 1, Flags: sessionFlags | FlagFast | FlagAllowBusy, NeedsConnection: true,
		Since: "2.0.0", Complexity: "O(N), N being the number of queued commands",
		Summary: "Discards the commands queued since MULTI.",
	},
	{
		Name: "exec", Arity: 1, Flags: sessionFlags | FlagSkipSlowlog, NeedsConnection: true,
		Since: "1.2.0", Complexity: "That of the queued commands",
		Summary: "Executes the commands queued since MULTI, unless a watched key has changed.",
	},
	{
		Name: "multi", Arity: 1, Flags: sessionFlags | FlagFast | FlagAllowBusy, NeedsConnection: true,
		Since: "1.2.0", Complexity: "O(1)",
		Summary: "Starts a transaction: commands are queued until EXEC.",
	},
	{
		Name: "unwatch", Arity: 1, Flags: sessionFlags | FlagFast | FlagAllowBusy, NeedsConnection: true,
		Since: "2.2.0", Complexity: "O(1)",
		Summary: "Ends the watching of all keys.",
	},
	{
		Name: "watch", Arity: -2, Class: Read, Flags: sessionFlags | FlagFast | FlagAllowBusy, NeedsNoValue: true,
		NeedsConnection: true,
		KeySpecs:        keysEvery(1, "RO"),
		Since:           "2.2.0", Complexity: "O(N), N being the number of keys", Syntax: "key ...",
		Summary:     "Watches keys: the next EXEC executes nothing if one of them has changed.",
		Differences: "A key that was missing and is missing again has not changed, even if it existed in between.",
	},
}

// serverCommands are the commands of Redis's server group that work on the keyspace.
var serverCommands = []*Spec{
	{
		Name: "dbsize", Arity: 1, Class: Read, Flags: fastRead, Categories: CategoryKeyspace,
		Since: "1.0.0", Complexity: "O(1)", Tips: allShardsSum,
		Summary: "Counts the keys of the database.",
	},
	{
		Name: "flushall", Arity: -1, Class: Write, Flags: FlagWrite, Categories: CategoryKeyspace | CategoryDangerous,
		Frees: All,
		Since: "1.0.0", Complexity: "O(N), N being the number of keys in all databases", Syntax: "[ASYNC | SYNC]",
		Tips: allShardsSucceeded, Summary: "Deletes all keys of all databases.",
	},
	{
		Name: "flushdb", Arity: -1, Class: Write, Flags: FlagWrite, Categories: CategoryKeyspace | CategoryDangerous,
		Frees: AtOnce,
		Since: "1.0.0", Complexity: "O(N), N being the number of keys in the database", Syntax: "[ASYNC | SYNC]",
		Tips: allShardsSucceeded, Summary: "Deletes all keys of the database.",
	},
	{
		Name: "swapdb", Arity: 3, Class: Write, Flags: FlagWrite | FlagFast,
		Categories: CategoryKeyspace | CategoryDangerous,
		Since:      "4.0.0", Complexity: "O(N), N being the number of keys for which clients wait",
		Syntax:  "index1:integer index2:integer",
		Summary: "Exchanges two databases.",
	},
}

// introspectionCommands are the commands of Redis's server group that concern the node.
var introspectionCommands = []*Spec{
	aclCommand,
	configCommand,
	latencyCommand,
	memoryCommand,
	redoubtCommand,
	slowlogCommand,
	hotkeysCommand,
	{
		Name: "info", Arity: -1, Flags: FlagLoading | FlagStale, Categories: CategoryDangerous,
		Since: "1.0.0", Complexity: "O(1)", Syntax: "[section ...]",
		Tips:    []string{"nondeterministic_output", "request_policy:all_shards", "response_policy:special"},
		Summary: "Returns information and statistics about the node.",
		Differences: "Has a Raft section. Every node says role:master, " +
			"except on the port for clients of Redis Cluster. " +
			"The figures are those of one node, except for those about keys, such as total_blocking_keys. " +
			"Fields about work that redoubt never does, such as forks, are 0. " +
			"Fields about the inner parts of Redis, such as its event loop, are left out.",
	},
	moduleCommand,
	{
		Name: "bgrewriteaof", Arity: 1, Flags: FlagAdmin | FlagNoScript | FlagNoAsyncLoading,
		Since: "1.0.0", Complexity: "O(1)",
		Summary: "Starts a snapshot and removes the older part of the log. Does not wait for the end.",
		Differences: "Snapshots also happen automatically. " +
			"Only a single node that runs as `redis-server --appendonly yes` also writes an append-only file.",
	},
	{
		Name: "lolwut", Arity: -1, Class: Read, Flags: FlagReadonly | FlagFast,
		Since: "5.0.0", Complexity: "O(1)", Syntax: "[VERSION version:integer]",
		Summary: "Draws a redoubt as seen from above.",
	},
	{
		Name: "bgsave", Arity: -1, Flags: FlagAdmin | FlagNoScript | FlagNoAsyncLoading,
		Since: "1.0.0", Complexity: "O(1)", Syntax: "[SCHEDULE]",
		Summary:     "Starts a snapshot and does not wait for its end.",
		Differences: "See SAVE.",
	},
	{
		Name: "lastsave", Arity: 1, Flags: sessionFastFlags, Categories: CategoryAdmin | CategoryDangerous,
		Since: "1.0.0", Complexity: "O(1)",
		Tips:    varyingOutput,
		Summary: "Returns the Unix time of the last save.",
	},
	{
		Name: "monitor", Arity: 1, Flags: adminFlags, NeedsConnection: true,
		Since: "1.0.0", Complexity: "O(1) for each command of the node",
		Summary: "Shows the commands of all clients as they are executed.",
		Differences: "Shows the clients of the node that receives the command, without HTTP calls for keys. " +
			"Of the commands that scripts call, it shows up to 1,000 per script and 1 MB per pipeline. " +
			"It shortens a command after 256 KB.",
	},
	{
		Name: "role", Arity: 1, Flags: sessionFlags | FlagFast, Categories: CategoryAdmin | CategoryDangerous,
		Since: "2.8.12", Complexity: "O(1)",
		Summary: "Returns whether the node is the leader, and the followers or the leader.",
	},
	{
		Name: "save", Arity: 1, Flags: FlagAdmin | FlagNoScript | FlagNoAsyncLoading | FlagNoMulti,
		Since: "1.0.0", Complexity: "O(N), N being the number of keys in all databases",
		Summary: "Makes a snapshot and waits for it.",
		Differences: "Writes a snapshot of the node that receives the command. No data depends on it. " +
			"Only a single node that runs as `redis-server` also writes an RDB file.",
	},
	{
		Name: "shutdown", Arity: -1, Flags: adminFlags | FlagNoMulti | FlagAllowBusy,
		Since: "1.0.0", Complexity: "O(1)", Syntax: "[NOSAVE | SAVE] [NOW] [FORCE] [ABORT]",
		Summary: "Transfers leadership and stops the node.",
		Differences: "Every confirmed write is stored in all cases. " +
			"If the node cannot write the files of Redis, it replies with an error and still stops.",
	},
	{
		Name: "time", Arity: 1, Flags: sessionFastFlags, InScripts: true,
		Since: "2.6.0", Complexity: "O(1)",
		Tips:    varyingOutput,
		Summary: "Returns the time of the node's clock.",
	},
}

var configCommand = container("config", "2.0.0", "Contains the commands on the node's configuration.", []*Spec{
	{
		Name: "get", Arity: -3, Flags: adminFlags, OnlyReports: true,
		Since: "2.0.0", Complexity: "O(N), N being the number of parameters", Syntax: "parameter ...",
		Summary: "Returns the parameters that match glob patterns.",
	},
	{
		Name: "resetstat", Arity: 2, Flags: adminFlags, Tips: allNodesSucceeded,
		Since: "2.0.0", Complexity: "O(1)",
		Summary: "Sets counters of INFO to zero.",
	},
	{
		Name: "rewrite", Arity: 2, Flags: adminFlags, Tips: allNodesSucceeded,
		Since: "2.8.0", Complexity: "O(1)",
		Summary:     "Writes the current configuration to the configuration file.",
		Differences: "Always an error: a node never changes its file of settings.",
	},
	{
		Name: "set", Arity: -4, Flags: adminFlags, Tips: allNodesSucceeded,
		Since: "2.0.0", Complexity: "O(N), N being the number of parameters", Syntax: "<parameter value> ...",
		Summary: "Changes parameters of the running node.",
		Differences: "`maxmemory`, `hash-max-listpack-entries` and similar parameters are settings of the " +
			"cluster: they change on all nodes. `list-compress-depth` and the class `m` of `notify-keyspace-events` " +
			"have no effect. [Many parameters of Redis](SETTINGS.md#parameters-of-redis) are accepted and have no " +
			"effect.",
	},
	helpCommand("5.0.0"),
})

var latencyTips = []string{"nondeterministic_output", "request_policy:all_nodes", "response_policy:special"}

var latencyCommand = container("latency", "2.8.13", "Contains the commands on latencies.", []*Spec{
	{
		Name: "doctor", Arity: 2, Flags: adminFlags, Tips: latencyTips, OnlyReports: true,
		Since: "2.8.13", Complexity: "O(1)",
		Summary: "Describes the recorded latencies and gives advice.",
	},
	{
		Name: "graph", Arity: 3, Flags: adminFlags, Tips: latencyTips, OnlyReports: true,
		Since: "2.8.13", Complexity: "O(1)", Syntax: "event",
		Summary: "Draws a graph of the recorded latencies of an event.",
	},
	{
		Name: "histogram", Arity: -2, Flags: adminFlags, Tips: latencyTips, OnlyReports: true,
		Since: "7.0.0", Complexity: "O(N), N being the number of commands", Syntax: "[command ...]",
		Summary: "Returns the distribution of the latencies of commands.",
	},
	{
		Name: "history", Arity: 3, Flags: adminFlags, Tips: latencyTips, OnlyReports: true,
		Since: "2.8.13", Complexity: "O(1)", Syntax: "event",
		Summary: "Returns the recorded latencies of an event.",
	},
	{
		Name: "latest", Arity: 2, Flags: adminFlags, Tips: latencyTips, OnlyReports: true,
		Since: "2.8.13", Complexity: "O(1)",
		Summary: "Returns the newest latency of each kind of event.",
	},
	{
		Name: "reset", Arity: -2, Flags: adminFlags,
		Tips:  []string{"request_policy:all_nodes", "response_policy:agg_sum"},
		Since: "2.8.13", Complexity: "O(1)", Syntax: "[event ...]",
		Summary: "Deletes the recorded latencies.",
	},
	helpCommand("2.8.13"),
})

var moduleCommand = container("module", "4.0.0", "Contains the commands on modules.", []*Spec{
	{
		Name: "list", Arity: 2, Flags: FlagAdmin | FlagNoScript, OnlyReports: true,
		Since: "4.0.0", Complexity: "O(1)", Tips: varyingOrder,
		Summary: "Lists the modules of Redis whose commands are built in. No other module can be loaded.",
	},
	helpCommand("5.0.0"),
})

var memoryTips = []string{"nondeterministic_output", "request_policy:all_shards", "response_policy:special"}

var memoryCommand = container("memory", "4.0.0", "Contains the commands on memory.", []*Spec{
	{
		Name: "usage", Arity: -3, Class: Read, Flags: FlagReadonly, KeySpecs: keyAt(2, "RO"), NoTouch: true,
		NeedsNoValue: true,
		Since:        "4.0.0", Complexity: "O(1)", Syntax: "key [SAMPLES count:integer]",
		Summary:     "Estimates the memory of a key in bytes.",
		Differences: "The estimate differs from Redis's. There is no sampling.",
	},
	{
		Name: "doctor", Arity: 2, Tips: memoryTips, Since: "4.0.0", Complexity: "O(1)",
		Summary: "Reports memory problems of the node and gives advice.",
	},
	{
		Name: "malloc-stats", Arity: 2, Tips: memoryTips, Since: "4.0.0", Complexity: "O(1)",
		Summary: "Returns the statistics of the memory allocator, which is that of Go.",
	},
	{
		Name: "purge", Arity: 2, Tips: allShardsSucceeded, Since: "4.0.0",
		Complexity:  "O(N), N being the memory in use",
		Summary:     "Runs the garbage collector and returns free memory to the operating system.",
		Differences: "Both also happen automatically.",
	},
	{
		Name: "stats", Arity: 2, Tips: memoryTips, Since: "4.0.0", Complexity: "O(1)",
		Summary: "Returns how the node uses its memory.",
		Differences: "`total.allocated` counts only data, so the fields for buffers and overhead are 0. " +
			"`lua.caches` includes functions. There are no fields for each database.",
	},
	helpCommand("4.0.0"),
})

const hotkeysFlags = FlagAdmin | FlagNoScript

var hotkeysTips = []string{"request_policy:special"}

var hotkeysCommand = container("hotkeys", "8.6.0", "Contains the commands that find the busiest keys.", []*Spec{
	{
		Name: "get", Arity: 2, Flags: hotkeysFlags, OnlyReports: true,
		Since: "8.6.0", Complexity: "O(1)",
		Tips:        []string{"nondeterministic_output", "request_policy:special", "response_policy:special"},
		Summary:     "Returns the keys that have taken the most time or bytes.",
		Differences: "Of a long name it shows 512 bytes.",
	},
	helpCommand("8.6.1"),
	{
		Name: "reset", Arity: 2, Flags: hotkeysFlags, Since: "8.6.0", Complexity: "O(1)", Tips: hotkeysTips,
		Summary: "Deletes the results.",
	},
	{
		Name: "start", Arity: -2, Flags: hotkeysFlags, Since: "8.6.0", Complexity: "O(1)", Tips: hotkeysTips,
		Syntax: "METRICS <count:integer [CPU] [NET]> [COUNT k:integer] [DURATION seconds:integer] " +
			"[SAMPLE ratio:integer] [SLOTS <count:integer slot:integer ...>]",
		Summary:     "Begins to count the time and the bytes of commands by their keys.",
		Differences: "Each node counts the commands of its own clients. SLOTS is refused.",
	},
	{
		Name: "stop", Arity: 2, Flags: hotkeysFlags, Since: "8.6.0", Complexity: "O(1)", Tips: hotkeysTips,
		Summary: "Ends the counting, and keeps the results.",
	},
})

const slowlogFlags = FlagAdmin | FlagLoading | FlagStale

var slowlogCommand = container("slowlog", "2.2.12", "Contains the commands on the log of slow commands.", []*Spec{
	{
		Name: "get", Arity: -2, Flags: slowlogFlags, OnlyReports: true,
		Since: "2.2.12", Complexity: "O(N), N being the number of entries", Syntax: "[count:integer]",
		Tips:    []string{"request_policy:all_nodes", "nondeterministic_output"},
		Summary: "Returns the most recent slow commands.",
		Differences: "Lists commands of clients of the node that receives the command. " +
			"The time is only that of the execution, without the waiting time for the disk and for a majority.",
	},
	{
		Name: "len", Arity: 2, Flags: slowlogFlags, OnlyReports: true,
		Since: "2.2.12", Complexity: "O(1)",
		Tips:    []string{"request_policy:all_nodes", "response_policy:agg_sum", "nondeterministic_output"},
		Summary: "Counts the recorded slow commands.",
	},
	{
		Name: "reset", Arity: 2, Flags: slowlogFlags, Tips: allNodesSucceeded,
		Since: "2.2.12", Complexity: "O(N), N being the number of entries",
		Summary: "Deletes the recorded slow commands.",
	},
	helpCommand("6.2.0"),
})

const commandFlags = FlagLoading | FlagStale

var commandCommand = &Spec{
	Name: "command", Arity: -1, Flags: commandFlags, Tips: varyingOrder, Categories: CategoryConnection,
	Since: "2.8.13", Complexity: "O(N), N being the number of commands",
	Summary: "Describes all commands for clients.",
	Subcommands: []*Spec{
		{
			Name: "count", Arity: 2, Flags: commandFlags, Since: "2.8.13", Complexity: "O(1)",
			Summary: "Counts the commands.",
		},
		{
			Name: "docs", Arity: -2, Flags: commandFlags, Tips: varyingOrder, Syntax: "[command-name ...]",
			Since: "7.0.0", Complexity: "O(N), N being the number of commands asked for",
			Summary: "Returns the documentation of commands.",
		},
		{
			Name: "getkeys", Arity: -3, Flags: commandFlags, Since: "2.8.13", Syntax: "command [arg ...]",
			QuotesAt:   2,
			Complexity: "O(N), N being the number of arguments",
			Summary:    "Finds the keys in a command.",
		},
		{
			Name: "getkeysandflags", Arity: -3, Flags: commandFlags, Since: "7.0.0", Syntax: "command [arg ...]",
			QuotesAt:   2,
			Complexity: "O(N), N being the number of arguments",
			Summary:    "Finds the keys in a command and how it uses them.",
		},
		{
			Name: "info", Arity: -2, Flags: commandFlags, Tips: varyingOrder, Syntax: "[command-name ...]",
			Since: "2.8.13", Complexity: "O(N), N being the number of commands asked for",
			Summary: "Describes commands for clients.",
		},
		{
			Name: "list", Arity: -2, Flags: commandFlags, Tips: varyingOrder,
			Since: "7.0.0", Complexity: "O(N), N being the number of commands",
			Syntax:  "[FILTERBY <MODULE module-name | ACLCAT category | PATTERN pattern:pattern>]",
			Summary: "Lists the names of commands.",
		},
		helpCommand("5.0.0"),
	},
}
