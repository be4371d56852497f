package command

const subscribeFlags = FlagPubSub | sessionFlags

var pubsubCommands = []*Spec{
	{
		Name: "psubscribe", Arity: -2, Flags: subscribeFlags, Syntax: "pattern:pattern ...", Channels: AllPatterns,
		NeedsConnection: true,
		Since:           "2.0.0", Complexity: "O(N), N being the number of patterns",
		Summary: "Subscribes to the channels that match glob patterns.",
		Differences: "A pattern never matches a channel if the product of their lengths is above 262,144. " +
			"A client whose patterns take too much time is disconnected.",
	},
	{
		Name: "punsubscribe", Arity: -1, Flags: subscribeFlags, Syntax: "[pattern:pattern ...]", NeedsConnection: true,
		Since: "2.0.0", Complexity: "O(N), N being the number of patterns",
		Summary: "Ends subscriptions to patterns. Without arguments, ends all of them.",
	},
	{
		Name: "ssubscribe", Arity: -2, Flags: subscribeFlags, KeySpecs: keysEvery(1, "not_key"), NeedsConnection: true,
		Syntax: "shardchannel ...", Channels: AllChannels,
		Since: "7.0.0", Complexity: "O(N), N being the number of channels",
		Summary: "Subscribes to shard channels.",
	},
	{
		Name: "subscribe", Arity: -2, Flags: subscribeFlags, Syntax: "channel ...", Channels: AllChannels,
		NeedsConnection: true,
		Since:           "2.0.0", Complexity: "O(N), N being the number of channels",
		Summary: "Subscribes to channels.",
	},
	{
		Name: "sunsubscribe", Arity: -1, Flags: subscribeFlags, KeySpecs: keysEvery(1, "not_key"),
		NeedsConnection: true,
		Syntax:          "[shardchannel ...]",
		Since:           "7.0.0", Complexity: "O(N), N being the number of channels",
		Summary: "Ends subscriptions to shard channels. Without arguments, ends all of them.",
	},
	{
		Name: "unsubscribe", Arity: -1, Flags: subscribeFlags, Syntax: "[channel ...]", NeedsConnection: true,
		Since: "2.0.0", Complexity: "O(N), N being the number of channels",
		Summary: "Ends subscriptions to channels. Without arguments, ends all of them.",
	},
	publishCommand("publish", "channel", "2.0.0", nil),
	publishCommand("spublish", "shardchannel", "7.0.0", keyAt(1, "not_key")),
	pubsubCommand,
}

func publishCommand(name, channel, since string, keys []KeySpec) *Spec {
	return &Spec{
		Name: name, Arity: 3, Class: Write, Flags: FlagPubSub | FlagLoading | FlagStale | FlagFast, KeySpecs: keys,
		Frees:    Later, // it adds no data, and the workers of queues report with it
		Channels: OneChannel,
		Since:    since, Complexity: "O(N), N being the number of patterns that begin like the channel",
		Syntax:  channel + " message",
		Summary: "Sends a message to the subscribers of a channel, on all nodes.",
		Differences: "Goes through the log like a write. Counts the subscribers of all nodes that this node can " +
			"reach. In a script it returns 0.",
	}
}

const (
	pubsubFlags = FlagPubSub | FlagLoading | FlagStale
	ofAllNodes  = "Applies to the subscribers of all nodes that this node can reach."
)

var pubsubCommand = container("pubsub", "2.8.0", "Contains the commands on channels and their subscribers.", []*Spec{
	{
		Name: "channels", Arity: -2, Flags: pubsubFlags, Syntax: "[pattern:pattern]",
		Since: "2.8.0", Complexity: "O(N), N being the number of channels",
		Summary: "Lists the channels that have subscribers.", Differences: ofAllNodes,
	},
	{
		Name: "numpat", Arity: 2, Flags: pubsubFlags, Since: "2.8.0",
		Complexity: "O(N), N being the number of patterns",
		Summary:    "Counts the patterns that have subscribers.", Differences: ofAllNodes,
	},
	{
		Name: "numsub", Arity: -2, Flags: pubsubFlags, Syntax: "[channel ...]",
		Since: "2.8.0", Complexity: "O(N), N being the number of channels",
		Summary: "Counts the subscribers of channels, without those of patterns.", Differences: ofAllNodes,
	},
	{
		Name: "shardchannels", Arity: -2, Flags: pubsubFlags, Syntax: "[pattern:pattern]",
		Since: "7.0.0", Complexity: "O(N), N being the number of channels",
		Summary: "Lists the shard channels that have subscribers.", Differences: ofAllNodes,
	},
	{
		Name: "shardnumsub", Arity: -2, Flags: pubsubFlags, Syntax: "[shardchannel ...]",
		Since: "7.0.0", Complexity: "O(N), N being the number of channels",
		Summary: "Counts the subscribers of shard channels.", Differences: ofAllNodes,
	},
	helpCommand("6.2.0"),
})
