package command

const onlyOnClusterPort = "Has an effect only on `--cluster-addr`. " +
	"On other addresses, every node serves linearizable reads."

// clusterCommands are the commands of clients and tools of Redis Cluster. For them, redoubt is
// a cluster with one shard.
var clusterCommands = []*Spec{
	{
		Name: "asking", Arity: 1, Flags: FlagFast, Categories: CategoryConnection, NeedsConnection: true,
		Since: "3.0.0", Complexity: "O(1)",
		Summary: "Has no effect, because slots never move.",
	},
	{
		Name: "readonly", Arity: 1, Flags: sessionFastFlags, Categories: CategoryConnection, NeedsConnection: true,
		Since: "3.0.0", Complexity: "O(1)",
		Summary:     "Allows a follower to answer reads from its own state, which may be old.",
		Differences: onlyOnClusterPort,
	},
	{
		Name: "readwrite", Arity: 1, Flags: sessionFastFlags, Categories: CategoryConnection, NeedsConnection: true,
		Since: "3.0.0", Complexity: "O(1)",
		Summary:     "Cancels READONLY.",
		Differences: "Makes the reads of the connection linearizable, also on a node with `--reads local`.",
	},
	clusterCommand,
}

const clusterAdminFlags = FlagAdmin | FlagStale
const onlyMembers = "Lists the members that are up and have a `--cluster-addr`."

var clusterCommand = container("cluster", "3.0.0", "Contains the cluster commands of Redis Cluster.", append([]*Spec{
	{
		Name: "countkeysinslot", Arity: 3, Class: Read, Flags: FlagStale,
		Since: "3.0.0", Complexity: "O(N), N being the number of keys in the slot", Syntax: "slot:integer",
		Summary: "Counts the keys in a hash slot.",
	},
	{
		Name: "failover", Arity: -2, Flags: clusterAdminFlags | FlagNoAsyncLoading,
		Since: "3.0.0", Complexity: "O(1)", Syntax: "[FORCE | TAKEOVER]",
		Summary:     "Makes the node that receives the command the leader, and waits for it.",
		Differences: "FORCE and TAKEOVER have no effect: only a majority can elect a leader.",
	},
	{
		Name: "getkeysinslot", Arity: 4, Class: Read, Flags: FlagStale,
		Since: "3.0.0", Complexity: "O(N), N being the number of keys asked for", Syntax: "slot:integer count:integer",
		Tips:    varyingOutput,
		Summary: "Returns keys of a hash slot.",
	},
	{
		Name: "info", Arity: 2, Flags: FlagStale, Tips: varyingOutput,
		Since: "3.0.0", Complexity: "O(1)",
		Summary: "Returns the state of the cluster.",
	},
	{
		Name: "keyslot", Arity: 3, Flags: FlagStale,
		Since: "3.0.0", Complexity: "O(N), N being the length of the key", Syntax: "key:string",
		Summary: "Returns the hash slot of a key.",
	},
	{
		Name: "links", Arity: 2, Flags: FlagStale, Tips: varyingOutput,
		Since: "7.0.0", Complexity: "O(N), N being the number of members",
		Summary: "Lists the node's connections to the other members.",
	},
	{
		Name: "myid", Arity: 2, Flags: FlagStale,
		Since: "3.0.0", Complexity: "O(1)",
		Summary: "Returns the id of the node, which never changes.",
	},
	{
		Name: "myshardid", Arity: 2, Flags: FlagStale, Tips: varyingOutput,
		Since: "7.2.0", Complexity: "O(1)",
		Summary: "Returns the id of the only shard.",
	},
	helpCommand("5.0.0"),

	// The commands that list members.
	{
		Name: "count-failure-reports", Arity: 3, Flags: clusterAdminFlags, Tips: varyingOutput,
		Syntax: "node-id:string",
		Since:  "3.0.0", Complexity: "O(N), N being the number of members",
		Summary: "Returns 0: there are no failure reports, because the majority elects a leader that it can reach.",
	},
	{
		Name: "nodes", Arity: 2, Flags: FlagStale, Tips: varyingOutput,
		Since: "3.0.0", Complexity: "O(N), N being the number of members",
		Summary: "Lists the members, one per line.", Differences: onlyMembers,
	},
	{
		Name: "replicas", Arity: 3, Flags: clusterAdminFlags, Tips: varyingOutput, Syntax: "node-id:string",
		Since: "5.0.0", Complexity: "O(N), N being the number of members",
		Summary: "Lists the followers of a member.", Differences: onlyMembers,
	},
	{
		Name: "shards", Arity: 2, Flags: FlagLoading | FlagStale, Tips: varyingOutput,
		Since: "7.0.0", Complexity: "O(N), N being the number of members",
		Summary: "Describes the only shard and its members.", Differences: onlyMembers,
	},
	{
		Name: "slaves", Arity: 3, Flags: clusterAdminFlags, Tips: varyingOutput, Syntax: "node-id:string",
		Since: "3.0.0", Complexity: "O(N), N being the number of members",
		DeprecatedSince: "5.0.0", ReplacedBy: "`CLUSTER REPLICAS`",
		Summary: "Lists the followers of a member.", Differences: onlyMembers,
	},
	{
		Name: "slots", Arity: 2, Flags: FlagLoading | FlagStale, Tips: varyingOutput,
		Since: "3.0.0", Complexity: "O(N), N being the number of members",
		DeprecatedSince: "7.0.0", ReplacedBy: "`CLUSTER SHARDS`",
		Summary:     "Lists the members for each range of slots. Every member has all slots. The leader comes first.",
		Differences: onlyMembers,
	},
}, clusterChanges()...))

// clusterChanges are the commands that configure a Redis Cluster manually. They have nothing to
// change here, and their replies say so.
func clusterChanges() (rows []*Spec) {
	for _, c := range []struct {
		name, since, syntax string
		arity               int
	}{
		{"addslots", "3.0.0", "slot:integer ...", -3},
		{"addslotsrange", "7.0.0", "<start-slot:integer end-slot:integer> ...", -4},
		{"bumpepoch", "3.0.0", "", 2},
		{"delslots", "3.0.0", "slot:integer ...", -3},
		{"delslotsrange", "7.0.0", "<start-slot:integer end-slot:integer> ...", -4},
		{"flushslots", "3.0.0", "", 2},
		{"forget", "3.0.0", "node-id:string", 3},
		{"meet", "3.0.0", "ip:string port:integer [cluster-bus-port:integer]", -4},
		{"replicate", "3.0.0", "node-id:string", 3},
		{"reset", "3.0.0", "[HARD | SOFT]", -2},
		{"saveconfig", "3.0.0", "", 2},
		{"set-config-epoch", "3.0.0", "config-epoch:integer", 3},
		{"setslot", "3.0.0", "slot:integer <IMPORTING node-id:string | MIGRATING node-id:string | " +
			"NODE node-id:string | STABLE>", -4},
	} {
		flags := FlagAdmin | FlagStale | FlagNoAsyncLoading
		if c.name == "reset" {
			flags = FlagAdmin | FlagStale | FlagNoScript
		}
		var tips []string
		if c.name == "bumpepoch" {
			tips = varyingOutput
		}
		rows = append(rows, &Spec{
			Name: c.name, Arity: c.arity, Flags: flags, Syntax: c.syntax, Since: c.since, Complexity: "O(1)",
			Tips:        tips,
			Summary:     "Returns an error: there is only one shard, and `REDOUBT MEMBER` changes its members.",
			Differences: "In Redis, it configures the cluster.",
		})
	}
	return rows
}
