package command

// redoubtCommand contains the commands that Redis does not have: those on the cluster and its
// nodes. Their Since is a release of redoubt.
var redoubtCommand = container("redoubt", "redoubt 0.1.0",
	"Contains the commands on the cluster and its nodes that Redis does not have.", redoubtSubcommands)

var redoubtSubcommands = []*Spec{
	{
		Name: "status", Arity: 2, Flags: FlagAdmin | FlagLoading | FlagStale, OnlyReports: true,
		Since: "redoubt 0.1.0", Complexity: "O(N), N being the number of members",
		Tips:    []string{"nondeterministic_output", "request_policy:all_nodes", "response_policy:special"},
		Summary: "Returns the status of the node and of the members as JSON, like the HTTP path /status.",
	},
	{
		Name: "ready", Arity: 2, Flags: FlagFast | FlagLoading | FlagStale | FlagNoAuth,
		Since: "redoubt 0.1.0", Complexity: "O(1)",
		Tips: varyingOutput,
		Summary: "Returns READY if the node can serve clients. Otherwise returns an error with the reason. " +
			"Like /readyz, it needs no password.",
	},
	{
		Name: "member", Arity: -3, Flags: FlagAdmin | FlagStale | FlagNoMulti,
		Since: "redoubt 0.1.0", Complexity: "O(N), N being the number of members",
		Syntax: "<LIST | STATUS milliseconds | ADD id address [LEARNER] | REMOVE id [FORCE] " +
			"| REPLACE old-id id address | PROMOTE id | DEMOTE id | ADDRESS id address>",
		Tips: []string{"nondeterministic_output", "request_policy:special", "response_policy:special"},
		Summary: "Lists or changes the members. Any node accepts the command. " +
			"STATUS asks the other members for their status, and waits at most so long. " +
			"A new member becomes a voter automatically when it has all data.",
	},
	{
		Name: "set", Arity: -4, Class: Write, Flags: FlagWrite | FlagAdmin | FlagNoScript, LoggedFor: "config|set",
		Frees:     AtOnce,
		StandsFor: func([][]byte) []string { return []string{"config|set"} },
		Since:     "redoubt 0.1.0", Complexity: "O(N), N being the number of settings", Syntax: "<parameter value> ...",
		Summary: "Changes settings of the cluster, which apply to all nodes. " +
			"CONFIG SET does the same, and the user needs the right to it.",
	},
	{
		Name: "import", Arity: -3, Class: Write, Flags: FlagAdmin | FlagNoScript,
		StandsFor: importStandsFor,
		Since:     "redoubt 0.1.0", Complexity: "O(1)", Syntax: "<RENEW milliseconds | FLUSH>",
		Summary: "RENEW sets import-mode for some time; 0 ends it. " +
			"FLUSH deletes all keys and functions if the import has written them all: " +
			"a RENEW has found the cluster empty, and every change since was in a transaction with a RENEW. " +
			"RENEW also needs the right to CONFIG SET, and FLUSH to FLUSHALL and FUNCTION FLUSH.",
	},
	{
		Name: "users", Arity: -3, Class: Write, Flags: FlagAdmin | FlagNoScript, SecretsAt: 2,
		StandsFor: func([][]byte) []string { return []string{"acl|setuser", "acl|deluser"} },
		Since:     "redoubt 0.1.0", Complexity: "O(N), N being the number of users", Syntax: "<LOAD | INIT> [line ...]",
		Summary: "Replaces all users. Each argument describes a user in the format of ACL LIST. " +
			"INIT has an effect only if nobody has changed the users yet. ACL LOAD does the same with a file. " +
			"The user also needs the right to ACL SETUSER and ACL DELUSER.",
	},
	{
		Name: "once", Arity: -3, Class: Write, Flags: FlagWrite | FlagDenyOOM | FlagNoScript, InnerAt: 3,
		KeySpecs: []KeySpec{{Flags: "RW access update"}},
		Since:    "redoubt 0.1.0", Complexity: "That of the command", Syntax: "request-id [command] [argument ...]",
		Summary: "Executes a command only once for each id, even if it is sent several times, " +
			"and always returns the first reply. Without a command, at the beginning of a transaction, " +
			"it applies to the whole transaction.",
	},
	{
		Name: "transfer", Arity: -2, Flags: FlagAdmin | FlagStale | FlagNoMulti,
		Since: "redoubt 0.1.0", Complexity: "O(1)", Syntax: "[node-id]",
		Tips: []string{"request_policy:special", "response_policy:special"},
		Summary: "Transfers leadership to the given voter, or to the one with the newest log, and waits for it. " +
			"Any node accepts the command.",
	},
	{
		Name: "changes", Arity: -4, Flags: FlagBlocking | FlagNoScript | FlagNoMulti, NeedsConnection: true,
		Categories: CategoryKeyspace | CategoryRead | CategoryDangerous,
		Since:      "redoubt 0.1.0", Complexity: "O(N), N being the number of changes looked at",
		Syntax: "AFTER position [COUNT count] [BLOCK milliseconds] [MATCH pattern] [DB index]",
		Tips:   varyingOutput,
		Summary: "Returns the changes of keys after a position, and the next position. " +
			"$ is the current position, 0 is the beginning. " +
			"The user must have permission to read all keys, " +
			"and to SELECT each database but 0 that the reply may show.",
	},
	{
		Name: "backup", Arity: -3, Flags: FlagAdmin | FlagNoScript | FlagNoMulti, NeedsConnection: true,
		Since: "redoubt 0.1.0", Complexity: "O(N), N being the size of what is returned",
		Syntax: "<STATE [LOCAL] | FILES [ALIVE] [id [id ...]] | AFTER index [EFFECTS] | HISTORY | DONE>",
		Tips:   varyingOutput,
		Summary: "Returns a state of the whole cluster as a file, or the committed log entries behind one; " +
			"redoubt backup asks for them. LOCAL returns the state of this node; " +
			"with the problem state_diverged it needs no leader. HISTORY returns the history id. " +
			"FILES is STATE without the value files that a backup has. " +
			"With EFFECTS, the client can read the log of command level 6. " +
			"With ALIVE, the client may pause as long as it sends empty lines. " +
			"The user has to have the right to read all keys.",
	},
	helpCommand("redoubt 0.1.0"),
	{
		Name: "lock", Arity: -5, Class: Write, Flags: FlagWrite | FlagDenyOOM | FlagBlocking | FlagFast,
		KeySpecs: keyAt(2, "RW access update"),
		Since:    "redoubt 0.1.0", Complexity: "O(1)",
		Syntax: "key owner milliseconds [BLOCK milliseconds]",
		Summary: "Gives a lock to an owner for some time, and returns its fencing token, " +
			"which is higher than all earlier ones. Returns null if another owner has the lock; with BLOCK it waits.",
	},
	{
		Name: "extend", Arity: 5, Class: Write, Flags: FlagWrite | FlagFast, KeySpecs: keyAt(2, "RW access update"),
		Frees: Later,
		Since: "redoubt 0.1.0", Complexity: "O(1)", Syntax: "key owner milliseconds",
		Summary: "Sets the remaining time of a lock, if the owner has it. The fencing token stays the same.",
	},
	{
		Name: "unlock", Arity: 4, Class: Write, Flags: FlagWrite | FlagFast, KeySpecs: keyAt(2, "RW access delete"),
		Frees: AtOnce,
		Since: "redoubt 0.1.0", Complexity: "O(1)", Syntax: "key owner",
		Summary: "Releases a lock, if the owner has it.",
	},
}

func importStandsFor(args [][]byte) []string {
	if len(args) > 2 && OptionIs(args[2], "flush") {
		return []string{"flushall", "function|flush"}
	}
	return []string{"config|set"}
}
