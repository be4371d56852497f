package command

// The flags of most commands that concern only the connection.
const (
	sessionFlags     = FlagNoScript | FlagLoading | FlagStale
	adminFlags       = sessionFlags | FlagAdmin
	sessionFastFlags = FlagLoading | FlagStale | FlagFast
	preAuthFlags     = sessionFlags | FlagFast | FlagNoAuth | FlagAllowBusy
)

var connectionCommands = []*Spec{
	{
		Name: "auth", Arity: -2, Flags: preAuthFlags, SecretsAt: 1, NeedsConnection: true,
		Since: "1.0.0", Complexity: "O(1)", Syntax: "[username] password",
		Summary: "Authenticates the connection.",
	},
	{
		Name: "echo", Arity: 2, Flags: sessionFastFlags, InScripts: true,
		Since: "1.0.0", Complexity: "O(1)", Syntax: "message",
		Summary: "Returns the given string.",
	},
	{
		Name: "hello", Arity: -1, Flags: preAuthFlags, NeedsConnection: true,
		Since: "6.0.0", Complexity: "O(1)", Syntax: "[protover:integer [AUTH username password] [SETNAME clientname]]",
		Summary: "Selects the protocol version, authenticates, names the connection and describes the server.",
	},
	{
		Name: "ping", Arity: -1, Flags: FlagFast, InScripts: true,
		Since: "1.0.0", Complexity: "O(1)", Syntax: "[message]",
		Tips:    []string{"request_policy:all_shards", "response_policy:all_succeeded"},
		Summary: "Returns PONG or the given string.",
	},
	{
		Name: "quit", Arity: -1, Flags: preAuthFlags, NeedsConnection: true,
		Since: "1.0.0", Complexity: "O(1)",
		DeprecatedSince: "7.2.0", ReplacedBy: "just closing the connection",
		Summary: "Closes the connection.",
	},
	{
		Name: "reset", Arity: 1, Flags: preAuthFlags, NeedsConnection: true,
		Since: "6.2.0", Complexity: "O(1)",
		Summary: "Resets the connection to its initial state.",
	},
	{
		Name: "select", Arity: 2, Flags: sessionFastFlags, InScripts: true, NeedsConnection: true,
		Since: "1.0.0", Complexity: "O(1)", Syntax: "index:integer",
		Summary: "Selects the database of the connection.",
	},
	clientCommand,
}

const (
	ofThisNode       = "Applies only to the connections of the node that receives the command."
	ofAllConnections = "Applies to the connections of all nodes, or with NODE to those of one. " +
		"On the port for Redis Cluster, it needs ID or NODE to reach other nodes."
)

var clientCommand = container("client", "2.4.0", "Contains the commands on connections.", []*Spec{
	// The commands on the connection that sends them.
	{
		Name: "getname", Arity: 2, Flags: sessionFlags, NeedsConnection: true,
		Since: "2.6.9", Complexity: "O(1)",
		Summary: "Returns the name of the connection.",
	},
	{
		Name: "id", Arity: 2, Flags: sessionFlags, NeedsConnection: true,
		Since: "5.0.0", Complexity: "O(1)",
		Summary: "Returns the id of the connection.",
		Differences: "The id is unique in the cluster, and has 16 digits. " +
			"A higher id means a later connection only within one run of one node.",
	},
	{
		Name: "info", Arity: 2, Flags: sessionFlags, NeedsConnection: true,
		Since: "6.2.0", Complexity: "O(1)",
		Tips:    varyingOutput,
		Summary: "Describes the connection.",
	},
	{
		Name: "maint_notifications", Arity: -3, Flags: sessionFlags, NeedsConnection: true,
		Since: "8.0.0", Complexity: "O(1)", Syntax: "<ON | OFF> [MOVING-ENDPOINT-TYPE type]",
		Summary: "Asks for messages about planned maintenance. Client libraries send it when they connect.",
		Differences: "Only the commercial editions of Redis have it. " +
			"redoubt replies OK and never sends such a message. " +
			"A user without the right gets NOPERM, but ACL LOG does not list that.",
	},
	{
		Name: "no-evict", Arity: 3, Flags: adminFlags, NeedsConnection: true,
		Since: "7.0.0", Complexity: "O(1)", Syntax: "<ON | OFF>",
		Summary: "Protects the connection from being closed when memory is low.",
	},
	{
		Name: "no-touch", Arity: 3, Flags: sessionFlags, NeedsConnection: true,
		Since: "7.2.0", Complexity: "O(1)", Syntax: "<ON | OFF>",
		Summary:     "Sets whether the connection's commands update access times.",
		Differences: "A change of a key is always an access.",
	},
	{
		Name: "reply", Arity: 3, Flags: sessionFlags, NeedsConnection: true,
		Since: "3.2.0", Complexity: "O(1)", Syntax: "<ON | OFF | SKIP>",
		Summary: "Turns the replies to the connection on or off.",
	},
	{
		Name: "setinfo", Arity: 4, Flags: sessionFlags, Tips: allNodesSucceeded, NeedsConnection: true,
		Since: "7.2.0", Complexity: "O(1)", Syntax: "<LIB-NAME libname | LIB-VER libver>",
		Summary: "Records the name or version of the client library.",
	},
	{
		Name: "setname", Arity: 3, Flags: sessionFlags, Tips: allNodesSucceeded, NeedsConnection: true,
		Since: "2.6.9", Complexity: "O(1)", Syntax: "connection-name",
		Summary: "Names the connection.",
	},

	// The commands on other connections.
	{
		Name: "kill", Arity: -3, Flags: adminFlags,
		Since: "2.4.0", Complexity: "O(N), N being the number of connections",
		Syntax: "<ip:port | <[ID client-id:integer] | [TYPE <NORMAL | MASTER | SLAVE | REPLICA | PUBSUB>] " +
			"| [USER username] | [ADDR ip:port] | [LADDR ip:port] | [SKIPME <YES | NO>] | [MAXAGE seconds:integer] " +
			"| [NODE node-id]> ...>",
		Summary: "Closes connections.",
		Differences: ofAllConnections + " If a node does not answer, the reply is UNCERTAIN, " +
			"unless another node has had the given ID.",
	},
	{
		Name: "list", Arity: -2, Flags: adminFlags, OnlyReports: true,
		Since: "2.4.0", Complexity: "O(N), N being the number of connections",
		Syntax:  "[TYPE <NORMAL | MASTER | REPLICA | PUBSUB>] [ID <client-id:integer ...>] [NODE node-id]",
		Tips:    varyingOutput,
		Summary: "Describes connections.",
		Differences: ofAllConnections + " Leaves out a node that does not answer and is known to be down or not " +
			"ready. If another node does not answer, the reply is TRYAGAIN.",
	},
	{
		Name: "pause", Arity: -3, Flags: adminFlags,
		Since: "3.0.0", Complexity: "O(1)", Syntax: "timeout:integer [WRITE | ALL]",
		Summary:     "Delays the commands of clients for some time.",
		Differences: ofThisNode,
	},
	{
		Name: "unblock", Arity: -3, Flags: adminFlags,
		Since: "5.0.0", Complexity: "O(1)", Syntax: "client-id:integer [TIMEOUT | ERROR]",
		Summary: "Ends the waiting of a connection in a blocking command.",
		Differences: "Finds the connection at any node. If the node that may have it does not answer, " +
			"the reply is UNCERTAIN.",
	},
	{
		Name: "unpause", Arity: 2, Flags: adminFlags,
		Since: "6.2.0", Complexity: "O(N), N being the number of paused connections",
		Summary:     "Ends a CLIENT PAUSE.",
		Differences: ofThisNode,
	},

	// The commands for client-side caching.
	{
		Name: "caching", Arity: 3, Flags: sessionFlags, NeedsConnection: true,
		Since: "6.0.0", Complexity: "O(1)", Syntax: "<YES | NO>",
		Summary: "Sets whether the keys of the next command are tracked.",
	},
	{
		Name: "getredir", Arity: 2, Flags: sessionFlags, NeedsConnection: true,
		Since: "6.0.0", Complexity: "O(1)",
		Summary: "Returns the id of the connection that receives the invalidations of this connection.",
	},
	{
		Name: "tracking", Arity: -3, Flags: sessionFlags, NeedsConnection: true,
		Since: "6.0.0", Complexity: "O(1), O(N) with N prefixes",
		Syntax:  "<ON | OFF> [REDIRECT client-id:integer] [PREFIX prefix ...] [BCAST] [OPTIN] [OPTOUT] [NOLOOP]",
		Summary: "Turns the tracking of keys for client-side caching on or off.",
		Differences: "A client may get an invalidation for a key that changed just before the client read it. " +
			"It also gets invalidations after SWAPDB, " +
			"and when its node has no connection to the other nodes. REDIRECT refuses a connection of another node.",
	},
	{
		Name: "trackinginfo", Arity: 2, Flags: sessionFlags, NeedsConnection: true,
		Since: "6.2.0", Complexity: "O(1)",
		Summary: "Describes the tracking of the connection.",
	},
	helpCommand("5.0.0"),
})
