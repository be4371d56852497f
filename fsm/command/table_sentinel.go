package command

const replicationFlags = FlagAdmin | FlagNoScript | FlagStale
const followsNoOther = "A cluster cannot follow another server. Only NO ONE is accepted, and it has no effect."
const sendsNoStream = "The connection is closed after the file, so a Redis server cannot be a replica. " +
	"Use `REDOUBT CHANGES` to copy all changes."

// replicationCommands are the commands with which users and tools change the leader in Redis.
var replicationCommands = []*Spec{
	{
		Name: "failover", Arity: -1, Flags: replicationFlags,
		Syntax: "[TO <host:string port:integer [FORCE]>] [ABORT] [TIMEOUT milliseconds:integer]",
		Since:  "6.2.0", Complexity: "O(1)",
		Summary: "Transfers leadership to another member.",
		Differences: "Any node accepts it. It replies when another member is the leader. " +
			"FORCE has no effect: only a majority can elect a leader.",
	},
	{
		Name: "psync", Arity: -3, Flags: FlagAdmin | FlagNoScript | FlagNoAsyncLoading | FlagNoMulti,
		NeedsConnection: true,
		Syntax:          "replicationid offset:integer [FAILOVER]",
		Since:           "2.8.0", Complexity: "O(N), N being the number of keys in all databases",
		Summary: "Sends the whole state as an RDB file.", Differences: sendsNoStream,
	},
	{
		Name: "replconf", Arity: -1, Flags: replicationFlags | FlagLoading | FlagAllowBusy, NeedsConnection: true,
		Syntax: "[<option value> ...]",
		Since:  "3.0.0", Complexity: "O(1)",
		Summary: "Sets the options of a client of SYNC.",
		Differences: "Of the options, `capa eof`, `rdb-only` and `rdb-filter-only` have an effect. " +
			"`listening-port` identifies a replica, so SYNC is refused after it.",
	},
	{
		Name: "replicaof", Arity: 3, Flags: replicationFlags | FlagNoAsyncLoading,
		Syntax: "<host:string port:integer | NO ONE>",
		Since:  "5.0.0", Complexity: "O(1)",
		Summary: "Makes the server follow another one, or none.", Differences: followsNoOther,
	},
	{
		Name: "sync", Arity: 1, Flags: FlagAdmin | FlagNoScript | FlagNoAsyncLoading | FlagNoMulti,
		NeedsConnection: true,
		Since:           "1.0.0", Complexity: "O(N), N being the number of keys in all databases",
		Summary: "Sends the whole state as an RDB file, as `redis-cli --rdb` requires.", Differences: sendsNoStream,
	},
	{
		Name: "slaveof", Arity: 3, Flags: replicationFlags | FlagNoAsyncLoading,
		Syntax: "<host:string port:integer | NO ONE>",
		Since:  "1.0.0", Complexity: "O(1)", DeprecatedSince: "5.0.0", ReplacedBy: "`REPLICAOF`",
		Summary: "Makes the server follow another one, or none.", Differences: followsNoOther,
	},
}

func masterSubcommand(name, since, summary string) *Spec {
	return &Spec{
		Name: name, Arity: 3, Flags: FlagAdmin, Syntax: "master-name:string",
		Since: since, Complexity: "O(N), N being the number of members", Summary: summary,
	}
}

// sentinelCommand contains the commands with which clients ask a Sentinel for the leader. Every
// node answers them.
var sentinelCommand = container("sentinel", "2.8.4",
	"Contains the commands that clients of Redis Sentinel use to find the leader.", sentinelSubcommands)

var sentinelSubcommands = []*Spec{
	masterSubcommand("ckquorum", "2.8.4", "Tells whether there is a majority that can elect a leader."),
	masterSubcommand("failover", "2.8.4", "Has the leader hand over to another member, and waits for it."),
	masterSubcommand("get-master-addr-by-name", "2.8.4",
		"Returns the address of the leader. While there is an election it waits for its outcome."),
	masterSubcommand("master", "2.8.4", "Describes the leader."),
	{
		Name: "masters", Arity: 2, Flags: FlagAdmin,
		Since: "2.8.4", Complexity: "O(N), N being the number of members",
		Summary: "Describes the leader, once for each name of the cluster.",
	},
	{
		Name: "myid", Arity: 2, Flags: FlagAdmin, Since: "6.2.0", Complexity: "O(1)",
		Summary: "Returns the id of the node, which never changes.",
	},
	masterSubcommand("replicas", "5.0.0", "Describes the members that follow the leader."),
	masterSubcommand("sentinels", "2.8.4", "Lists the other members: each answers these commands."),
	{
		Name: "slaves", Arity: 3, Flags: FlagAdmin, Syntax: "master-name:string",
		Since: "2.8.0", Complexity: "O(N), N being the number of members", DeprecatedSince: "5.0.0",
		ReplacedBy: "`SENTINEL REPLICAS`",
		Summary:    "Describes the members that follow the leader.",
	},
	helpCommand("6.2.0"),
}
