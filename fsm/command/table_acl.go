package command

// aclCommand contains the commands on users. Commands that change users run in the state
// machine, so that all nodes have the same users.
var aclCommand = container("acl", "6.0.0", "Contains the commands on users and their permissions.", []*Spec{
	{
		Name: "deluser", Arity: -3, Class: Write, Flags: adminFlags, Tips: allNodesSucceeded, Frees: AtOnce,
		Since: "6.0.0", Complexity: "O(N), N being the number of users", Syntax: "username ...",
		Summary: "Deletes users and closes their connections, on all nodes.",
	},
	{
		Name: "dryrun", Arity: -4, Class: Read, Flags: adminFlags, QuotesAt: 3,
		Since: "7.0.0", Complexity: "O(N), N being the number of rules of the user",
		Syntax:  "username command [arg ...]",
		Summary: "Replies whether a user may run a command. The command is not executed.",
	},
	{
		Name: "getuser", Arity: 3, Class: Read, Flags: adminFlags,
		Since: "6.0.0", Complexity: "O(N), N being the number of rules of the user", Syntax: "username",
		Summary:     "Describes a user.",
		Differences: "Returns the rules about commands as they were entered, as Redis does since 7.2.",
	},
	{
		Name: "list", Arity: 2, Class: Read, Flags: adminFlags,
		Since: "6.0.0", Complexity: "O(N), N being the number of users",
		Summary:     "Lists the users with their rules, in the syntax of ACL SETUSER.",
		Differences: "In a transaction that writes, the list lacks the `requirepass` of the node.",
	},
	{
		Name: "setuser", Arity: -3, Class: Write, Flags: adminFlags, Tips: allNodesSucceeded,
		SecretsAt: 2,
		Since:     "6.0.0", Complexity: "O(N+M), N being the number of users and M the number of rules of the user",
		Syntax:  "username [rule ...]",
		Summary: "Creates or changes a user, on all nodes.",
		Differences: "A user has at most 1,024 rules. Error texts contain the hash of a password instead of the " +
			"password.",
	},
	{
		Name: "users", Arity: 2, Class: Read, Flags: adminFlags,
		Since: "6.0.0", Complexity: "O(N), N being the number of users",
		Summary: "Lists the names of the users.",
	},

	{
		Name: "cat", Arity: -2, Flags: sessionFlags,
		Since: "6.0.0", Complexity: "O(N), N being the number of commands", Syntax: "[category]",
		Summary: "Lists the categories of commands, or the commands of one category.",
	},
	{
		Name: "genpass", Arity: -2, Flags: sessionFlags,
		Since: "6.0.0", Complexity: "O(1)", Syntax: "[bits:integer]",
		Summary: "Returns a random password.",
	},
	{
		Name: "load", Arity: 2, Flags: adminFlags,
		Since: "6.0.0", Complexity: "O(N), N being the number of users",
		Summary:     "Replaces all users by those in the node's `aclfile`, on all nodes.",
		Differences: "Users that the file does not change keep their connections.",
	},
	{
		Name: "log", Arity: -2, Flags: adminFlags,
		Since: "6.0.0", Complexity: "O(N), N being the number of entries", Syntax: "[count:integer | RESET]",
		Summary:     "Lists the most recent commands that were denied, and failed logins.",
		Differences: "Applies only to the connections of the node that receives the command.",
	},
	{
		Name: "save", Arity: 2, Flags: adminFlags, Tips: allNodesSucceeded,
		Since: "6.0.0", Complexity: "O(N), N being the number of users",
		Summary: "Writes the users to the node's `aclfile`.",
	},
	{
		Name: "whoami", Arity: 2, Flags: sessionFlags,
		Since: "6.0.0", Complexity: "O(1)",
		Summary: "Returns the name of the connection's user.",
	},
	helpCommand("6.0.0"),
})
