package fsm

func pubsubCommands() []*Spec {
	return append(subscribeCommands(), publishCommand("publish", "channel", "2.0.0", nil),
		publishCommand("spublish", "shardchannel", "7.0.0", keyAt(1, "not_key")), pubsubCommand())
}

// subscribeCommands change the subscriptions of a connection.
func subscribeCommands() []*Spec {
	const flags = FlagPubSub | sessionFlags
	return []*Spec{
		{
			Name: "psubscribe", Arity: -2, Flags: flags, Syntax: "pattern:pattern ...",
			Since: "2.0.0", Complexity: "O(N), N being the number of patterns",
			Summary:     "Subscribes to the channels that match glob patterns.",
			Differences: "A pattern never matches a channel if the product of their lengths is above 262,144. A client whose patterns take too much time is disconnected.",
		},
		{
			Name: "punsubscribe", Arity: -1, Flags: flags, Syntax: "[pattern:pattern ...]",
			Since: "2.0.0", Complexity: "O(N), N being the number of patterns",
			Summary: "Ends subscriptions to patterns. Without arguments, ends all of them.",
		},
		{
			Name: "ssubscribe", Arity: -2, Flags: flags, KeySpecs: keysEvery(1, "not_key"), Syntax: "shardchannel ...",
			Since: "7.0.0", Complexity: "O(N), N being the number of channels",
			Summary: "Subscribes to shard channels.",
		},
		{
			Name: "subscribe", Arity: -2, Flags: flags, Syntax: "channel ...",
			Since: "2.0.0", Complexity: "O(N), N being the number of channels",
			Summary: "Subscribes to channels.",
		},
		{
			Name: "sunsubscribe", Arity: -1, Flags: flags, KeySpecs: keysEvery(1, "not_key"), Syntax: "[shardchannel ...]",
			Since: "7.0.0", Complexity: "O(N), N being the number of channels",
			Summary: "Ends subscriptions to shard channels. Without arguments, ends all of them.",
		},
		{
			Name: "unsubscribe", Arity: -1, Flags: flags, Syntax: "[channel ...]",
			Since: "2.0.0", Complexity: "O(N), N being the number of channels",
			Summary: "Ends subscriptions to channels. Without arguments, ends all of them.",
		},
	}
}

func publishCommand(name, channel, since string, keys []KeySpec) *Spec {
	return &Spec{
		Name: name, Arity: 3, Flags: FlagPubSub | FlagLoading | FlagStale | FlagFast, KeySpecs: keys, run: publish, logged: true,
		Since: since, Complexity: "O(N), N being the number of patterns that begin like the channel", Syntax: channel + " message",
		Summary:     "Sends a message to the subscribers of a channel, on all nodes.",
		Differences: "Goes through the log like a write. Counts the subscribers of all nodes that this node can reach. In a script it returns 0.",
	}
}

func pubsubCommand() *Spec {
	const (
		flags      = FlagPubSub | FlagLoading | FlagStale
		ofAllNodes = "Applies to the subscribers of all nodes that this node can reach."
	)
	return &Spec{
		Name: "pubsub", Arity: -2, Since: "2.8.0", Complexity: "Depends on the subcommand",
		Summary: "Contains the commands on channels and their subscribers.",
		Subcommands: []*Spec{
			{
				Name: "channels", Arity: -2, Flags: flags, Syntax: "[pattern:pattern]",
				Since: "2.8.0", Complexity: "O(N), N being the number of channels",
				Summary: "Lists the channels that have subscribers.", Differences: ofAllNodes,
			},
			{
				Name: "numpat", Arity: 2, Flags: flags, Since: "2.8.0", Complexity: "O(N), N being the number of patterns",
				Summary: "Counts the patterns that have subscribers.", Differences: ofAllNodes,
			},
			{
				Name: "numsub", Arity: -2, Flags: flags, Syntax: "[channel ...]",
				Since: "2.8.0", Complexity: "O(N), N being the number of channels",
				Summary: "Counts the subscribers of channels, without those of patterns.", Differences: ofAllNodes,
			},
			{
				Name: "shardchannels", Arity: -2, Flags: flags, Syntax: "[pattern:pattern]",
				Since: "7.0.0", Complexity: "O(N), N being the number of channels",
				Summary: "Lists the shard channels that have subscribers.", Differences: ofAllNodes,
			},
			{
				Name: "shardnumsub", Arity: -2, Flags: flags, Syntax: "[shardchannel ...]",
				Since: "7.0.0", Complexity: "O(N), N being the number of channels",
				Summary: "Counts the subscribers of shard channels.", Differences: ofAllNodes,
			},
			helpCommand("6.2.0"),
		},
	}
}
