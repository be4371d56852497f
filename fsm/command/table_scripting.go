package command

// scriptedKeys are the keys that a script or a function gets. Its use of them is known only
// when it runs.
func scriptedKeys(flags string) []KeySpec {
	return []KeySpec{{Flags: flags, Index: 2, Counted: true, Step: 1}}
}

const (
	scriptFlags = FlagNoScript | FlagStale | FlagSkipMonitor | FlagNoMandatoryKeys
	ofTheScript = "That of the script"
	boundedWork = "If it passes script-max-steps or script-max-memory, it ends with an error, " +
		"and all its changes are undone. redis.log writes nothing, and PUBLISH returns 0."
	killsWriters = "Also stops a script that has written, through any node: all its changes are undone. " +
		"A call with EVAL_RO, EVALSHA_RO or FCALL_RO is stopped only on its own node. Both commands stop scripts and functions."
)

var scriptingCommands = []*Spec{
	{
		Name: "eval", Arity: -3, Class: Write, Flags: scriptFlags, KeySpecs: scriptedKeys("RW access update"),
		Frees:     Perhaps,
		HasScript: true,
		Since:     "2.6.0", Complexity: ofTheScript, Syntax: "script numkeys:integer [key ...] [arg ...]",
		Summary: "Runs a Lua script on the server.", Differences: boundedWork,
	},
	{
		Name: "eval_ro", Arity: -3, Class: Read, Flags: scriptFlags | FlagReadonly,
		KeySpecs: scriptedKeys("RO access"), NeedsClock: true, HasScript: true,
		Since: "7.0.0", Complexity: ofTheScript, Syntax: "script numkeys:integer [key ...] [arg ...]",
		Summary: "Runs a Lua script that only reads.",
		Differences: "Only the node that receives the command stores the script, " +
			"and only for EVALSHA_RO outside of REDOUBT ONCE and of transactions that write. " +
			"SCRIPT LOAD stores it on all nodes.",
	},
	{
		Name: "evalsha", Arity: -3, Class: Write, Flags: scriptFlags, KeySpecs: scriptedKeys("RW access update"),
		Frees: Perhaps,
		Since: "2.6.0", Complexity: ofTheScript, Syntax: "sha1 numkeys:integer [key ...] [arg ...]",
		Summary: "Runs a Lua script that EVAL or SCRIPT LOAD has stored.",
	},
	{
		Name: "evalsha_ro", Arity: -3, Class: Read, Flags: scriptFlags | FlagReadonly,
		KeySpecs: scriptedKeys("RO access"), NeedsClock: true,
		Since: "7.0.0", Complexity: ofTheScript, Syntax: "sha1 numkeys:integer [key ...] [arg ...]",
		Summary: "Runs a stored Lua script that only reads.",
	},
	{
		Name: "fcall", Arity: -3, Class: Write, Flags: scriptFlags, KeySpecs: scriptedKeys("RW access update"),
		Frees: Perhaps,
		Since: "7.0.0", Complexity: "That of the function", Syntax: "function numkeys:integer [key ...] [arg ...]",
		Summary:     "Calls a function of a library.",
		Differences: boundedWork + " Each call finds the variables of the library as they were after its load.",
	},
	{
		Name: "fcall_ro", Arity: -3, Class: Read, Flags: scriptFlags | FlagReadonly,
		KeySpecs: scriptedKeys("RO access"), NeedsClock: true,
		Since: "7.0.0", Complexity: "That of the function", Syntax: "function numkeys:integer [key ...] [arg ...]",
		Summary: "Calls a function that only reads.",
	},
	scriptCommand,
	functionCommand,
}

var scriptCommand = container("script", "2.6.0", "Contains the commands on stored scripts.", []*Spec{
	{
		Name: "debug", Arity: 3, Class: Read, Flags: FlagNoScript, Syntax: "<YES | SYNC | NO>", NeedsConnection: true,
		Since: "3.2.0", Complexity: "O(1)",
		Summary: "Sets the mode of the script debugger.", Differences: "There is no debugger: only NO is accepted.",
	},
	{
		Name: "exists", Arity: -3, Class: Read, Flags: FlagNoScript, Syntax: "sha1 ...",
		Since: "2.6.0", Complexity: "O(N), N being the number of scripts asked for",
		Tips:    []string{"request_policy:all_shards", "response_policy:agg_logical_and"},
		Summary: "Returns which scripts are stored.",
	},
	{
		Name: "flush", Arity: -2, Class: Write, Flags: FlagNoScript, Syntax: "[ASYNC | SYNC]", Frees: Rest,
		Since: "2.6.0", Complexity: "O(N), N being the number of scripts",
		Tips:    allNodesSucceeded,
		Summary: "Deletes all scripts, on all nodes.",
	},
	helpCommand("5.0.0"),
	{
		Name: "kill", Arity: 2, Class: Read, Flags: FlagNoScript | FlagAllowBusy, KillsScript: true,
		Since: "2.6.0", Complexity: "O(1)",
		Tips:    []string{"request_policy:all_shards", "response_policy:one_succeeded"},
		Summary: "Stops a script.", Differences: killsWriters,
	},
	{
		Name: "load", Arity: 3, Class: Write, Flags: FlagNoScript | FlagStale, Syntax: "script",
		Frees: Perhaps,
		Since: "2.6.0", Complexity: "O(N), N being the length of the script",
		Tips:    allNodesSucceeded,
		Summary: "Stores a script for EVALSHA, on all nodes.",
	},
})

const changesFunctions = FlagWrite | FlagNoScript

var functionCommand = container("function", "7.0.0", "Contains the commands on libraries of functions.", []*Spec{
	{
		Name: "delete", Arity: 3, Class: Write, Flags: changesFunctions, Syntax: "library-name", Frees: AtOnce,
		Since: "7.0.0", Complexity: "O(N), N being the number of functions", Tips: allShardsSucceeded,
		Summary: "Deletes a library with its functions.",
	},
	{
		Name: "dump", Arity: 2, Class: Read, Flags: FlagNoScript,
		Since: "7.0.0", Complexity: "O(N), N being the number of functions",
		Summary: "Returns all libraries in Redis's own format, for FUNCTION RESTORE.",
	},
	{
		Name: "flush", Arity: -2, Class: Write, Flags: changesFunctions, Syntax: "[ASYNC | SYNC]", Frees: Rest,
		Since: "7.0.0", Complexity: "O(N), N being the number of functions", Tips: allShardsSucceeded,
		Summary: "Deletes all libraries.",
	},
	helpCommand("7.0.0"),
	{
		Name: "kill", Arity: 2, Class: Read, Flags: FlagNoScript | FlagAllowBusy, KillsScript: true,
		Since: "7.0.0", Complexity: "O(1)",
		Tips:    []string{"request_policy:all_shards", "response_policy:one_succeeded"},
		Summary: "Stops a function.", Differences: killsWriters,
	},
	{
		Name: "list", Arity: -2, Class: Read, Flags: FlagNoScript,
		Syntax: "[LIBRARYNAME library-name-pattern] [WITHCODE]",
		Since:  "7.0.0", Complexity: "O(N), N being the number of functions",
		Tips:    varyingOrder,
		Summary: "Describes the libraries and their functions.",
	},
	{
		Name: "load", Arity: -3, Class: Write, Flags: changesFunctions | FlagDenyOOM, Syntax: "[REPLACE] function-code",
		Since: "7.0.0", Complexity: "O(N), N being the length of the code", Tips: allShardsSucceeded,
		Summary: "Adds a library of functions, on all nodes.",
	},
	{
		Name: "restore", Arity: -3, Class: Write, Flags: changesFunctions | FlagDenyOOM,
		Syntax: "serialized-value [FLUSH | APPEND | REPLACE]",
		Since:  "7.0.0", Complexity: "O(N), N being the number of functions", Tips: allShardsSucceeded,
		Summary: "Adds the libraries from a result of FUNCTION DUMP.",
	},
	{
		Name: "stats", Arity: 2, Class: Read, Flags: FlagNoScript | FlagAllowBusy,
		Since: "7.0.0", Complexity: "O(1)",
		Tips:        []string{"nondeterministic_output", "request_policy:all_shards", "response_policy:special"},
		Summary:     "Returns the number of libraries and functions, and the running script.",
		Differences: "No script is ever running.",
	},
})
