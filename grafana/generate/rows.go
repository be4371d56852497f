package main

func rows() []row {
	return []row{
		{"Is it well?", []grid{health(), keyFigures(), nodes()}},
		{"Traffic", []grid{commands(), latencies(), heatmaps(), slowAndFailedCommands()}},
		{"Keyspace and clients", []grid{keysAndConnections(), clients()}},
		{"Consensus", []grid{proposals(), leadership()}},
		{"Peers", []grid{peers(), replication(), peerTraffic()}},
		{"Disk", []grid{writeAheadLog(), backgroundWork()}},
		{"Larger than memory", []grid{valueFiles()}},
		{"Search", []grid{searches(), indexes()}},
		{"Process", []grid{process()}},
	}
}

const (
	writeLatency = `redoubt_command_latency_seconds_bucket{@nodes,class="write"}`
	readLatency  = `redoubt_command_latency_seconds_bucket{@nodes,class="read"}`
	otherLatency = `redoubt_command_latency_seconds_bucket{@nodes,class="admin"}`
	fsyncLatency = `redoubt_wal_fsync_duration_seconds_bucket{@nodes}`

	voters        = `max(redoubt_raft_members{@cluster,role="voter"})`
	runningVoters = `count(redoubt_raft_state{@cluster,state="learner"} == 0)`
	majority      = `floor(` + voters + ` / 2) + 1`

	// Each factor of serves and of flawless is 0 or 1, so clusterState is 0, 1 or 2.
	serves   = `(` + runningVoters + ` >= bool ` + majority + `) * max(redoubt_raft_has_leader{@cluster})`
	flawless = `(` + runningVoters + ` >= bool ` + voters + `) * min(redoubt_raft_has_leader{@cluster}) * ` +
		`(min(redoubt_raft_peer_up{@cluster}) or vector(1)) * (1 - max(redoubt_problem{@cluster}) or vector(1))`
	clusterState = `(` + serves + ` * (1 + ` + flawless + `)) or vector(0)`

	role = `max by (instance) (redoubt_raft_state{@nodes,state="leader"} * 3 or ` +
		`redoubt_raft_state{@nodes,state=~"candidate|pre_candidate"} * 2 or ` +
		`redoubt_raft_state{@nodes,state="follower"})`
)

func roles() []state {
	return []state{
		{3, "leader", "green"}, {2, "candidate", "orange"}, {1, "follower", "blue"}, {0, "learner", "purple"},
	}
}

func health() grid {
	return newGrid(7, 4,
		number("Cluster", "none",
			"HEALTHY: all voters run, know the leader, can reach each other and report no problem.",
			"DEGRADED: the cluster serves clients, but one of these conditions is false.",
			"DOWN: there is no majority with a leader, so the cluster does not serve clients.").
			query("cluster", clusterState).
			states(state{2, "HEALTHY", "green"}, state{1, "DEGRADED", "orange"}, state{0, "DOWN", "red"}).
			color("red").from(1, "orange").from(2, "green").
			withoutGraph().filled(),
		number("Leader", "none",
			"The current leader. If two names remain after an election,",
			"one of the nodes has not yet noticed that it is no longer the leader.").
			query("{{instance}}", `redoubt_raft_is_leader{@cluster} == 1`).instant().
			withoutGraph().legendOnly().whenEmpty("No leader"),
		number("Nodes up", "none", "Nodes that respond to Prometheus, and members of the cluster.").
			query("up", `sum(up{@cluster})`).
			query("members", `max(sum by (instance) (redoubt_raft_members{@cluster}))`).
			color("text").withoutGraph(),
		number("Spare voters", "none", "How many more voters can fail before the cluster stops.").
			query("voters", runningVoters+` - (`+majority+`)`).
			color("red").from(0, "orange").from(1, "green"),
		number("Alerts", "none", "Firing alerts of alerts.yml. docs/PROBLEMS.md says what to do for each of them.").
			query("firing", `count(ALERTS{@cluster,alertstate="firing"}) or vector(0)`).
			from(1, "orange").from(3, "red").
			whenEmpty("No alerts"),
		number("Leader changes (1 h)", "none",
			"If there are more than a few per hour, the disk or the network is too slow for election-timeout.").
			query("changes", `round(max(increase(redoubt_raft_leader_changes_total{@cluster}[1h])))`).
			from(3, "orange").from(10, "red").
			decimals(0),
		number("Failed writes", "ops", "Batches of writes that were refused or whose outcome is unknown.").
			query("failed", `sum(rate(redoubt_raft_proposals_failed_total{@cluster}[@rate]))`).
			from(0.01, "red"),
	)
}

func keyFigures() grid {
	return newGrid(6, 4,
		number("Commands", "ops", "Executed commands of all kinds.").
			query("commands", `sum(rate(redoubt_commands_total{@nodes}[@rate]))`),
		number("Write p99", "s",
			"99 % of all writes got their reply within this time, measured in the server.",
			"A write takes at least one fsync and one round trip to another node.").
			query("p99", quantile(0.99, writeLatency)).
			from(0.05, "orange").from(0.5, "red").
			whenEmpty("No writes"),
		number("Read p99", "s",
			"99 % of all reads got their reply within this time, measured in the server.",
			"A read takes a round trip to another node, unless reads are local.").
			query("p99", quantile(0.99, readLatency)).
			from(0.02, "orange").from(0.2, "red").
			whenEmpty("No reads"),
		number("Fsync p99", "s",
			"Fsync on the slowest node.",
			"From orange on, it can cause elections with the default election-timeout of 150 ms.").
			query("p99", "max("+quantile(0.99, fsyncLatency, "instance")+")").
			from(0.05, "orange").from(0.1, "red").
			whenEmpty("No writes"),
		number("Keys", "short", "Keys in all databases.").
			query("keys", `max(sum by (instance) (redoubt_db_keys{@cluster})) or vector(0)`),
		number("Dataset", "bytes", "Estimated size of the keyspace. It is the same on all nodes.").
			query("bytes", `max(redoubt_memory_used_bytes{@cluster})`),
	)
}

func nodes() grid {
	return newGrid(2, 8,
		timeline("Role of each node",
			"The role of each node over time. In a gap, the node did not respond to Prometheus.").
			query("{{instance}}", role).
			states(roles()...),
		nodeTable("Nodes", "Behind: committed entries that the node has not applied yet.",
			column{title: "Role", unit: "none", expr: role, states: roles()},
			column{title: "Build", unit: "none", label: "version", labelTitle: "Version",
				expr: `max by (instance, version) (redoubt_build_info{@nodes})`},
			column{title: "Uptime", unit: "s", expr: `max by (instance) (time() - process_start_time_seconds{@nodes})`},
			column{title: "Behind", unit: "short", expr: `max by (instance) (clamp_min(` +
				`scalar(max(redoubt_raft_commit_index{@cluster})) - redoubt_raft_applied_index{@nodes}, 0))`},
			column{title: "Memory", unit: "bytes", expr: `max by (instance) (process_resident_memory_bytes{@nodes})`},
			column{title: "Free disk", unit: "bytes", expr: `max by (instance) (redoubt_disk_free_bytes{@nodes})`}),
	)
}

func commands() grid {
	return newGrid(2, 8,
		graph("Commands by command", "ops", "The ten most frequent commands.").
			query("{{cmd}}", `topk(10, sum by (cmd) (rate(redoubt_commands_total{@nodes}[@rate])) > 0)`).
			stacked().whenEmpty("No commands"),
		graph("Commands by node", "ops",
			"All nodes accept all commands. The panel shows whether the clients use all nodes equally.").
			query("{{instance}}", `sum by (instance) (rate(redoubt_commands_total{@nodes}[@rate]))`).
			stacked(),
	)
}

func latencies() grid {
	return newGrid(3, 8,
		graph("Write latency", "s",
			"Time from the parsed command to the queued reply.",
			"Each command of a pipeline counts with the latency of the whole pipeline.").
			percentiles(writeLatency).
			whenEmpty("No writes"),
		graph("Read latency", "s",
			"Time from the parsed command to the queued reply.",
			"Each command of a pipeline counts with the latency of the whole pipeline.").
			percentiles(readLatency).
			whenEmpty("No reads"),
		graph("Latency of other commands", "s", "Commands that do not use keys, such as PING, CLIENT, INFO and WAIT.").
			percentiles(otherLatency).
			whenEmpty("No such commands"),
	)
}

func heatmaps() grid {
	return newGrid(2, 8,
		buckets("Write latency heatmap", "s", "Two bands mean two kinds of writes, or a disk that is sometimes slow.").
			query("{{le}}", `sum by (le) (increase(`+writeLatency+`[@rate]))`).
			whenEmpty("No writes"),
		buckets("Read latency heatmap", "s", "Two bands are normal: reads on the leader and reads on followers.").
			query("{{le}}", `sum by (le) (increase(`+readLatency+`[@rate]))`).
			whenEmpty("No reads"),
	)
}

func slowAndFailedCommands() grid {
	return newGrid(3, 8,
		graph("Mean time by command", "s",
			"The ten slowest commands. Each command of a pipeline counts with its share of the pipeline's time.").
			query("{{cmd}}", `topk(10, sum by (cmd) (rate(redoubt_commands_duration_seconds_total{@nodes}[@rate])) / `+
				`(sum by (cmd) (rate(redoubt_commands_total{@nodes}[@rate])) > 0))`).
			whenEmpty("No commands"),
		graph("Error replies by code", "ops",
			"CLUSTERDOWN, TRYAGAIN, MISCONF and UNCERTAIN are problems of the cluster.",
			"The others are mostly mistakes of clients.").
			query("{{code}}", `sum by (code) (rate(redoubt_errors_total{@nodes}[@rate]))`).
			whenEmpty("No errors"),
		graph("Failed commands by command", "ops", "The ten commands that most often replied with an error.").
			query("{{cmd}}", `topk(10, sum by (cmd) (rate(redoubt_commands_failed_total{@nodes}[@rate])) > 0)`).
			whenEmpty("No errors"),
	)
}

func keysAndConnections() grid {
	const hits = `sum(rate(redoubt_keyspace_hits_total{@nodes}[@rate]))`
	return newGrid(3, 7,
		graph("Keys by database", "short", "All keys, and those with a time to live.").
			query("{{db}}", `max by (db) (redoubt_db_keys{@cluster})`).
			query("{{db}} with TTL", `max by (db) (redoubt_db_keys_expiring{@cluster})`).
			whenEmpty("No keys"),
		graph("Dataset and its limit", "bytes",
			"Above maxmemory, writes that may need memory get the error OOM, or keys are evicted;",
			"see maxmemory-policy.").
			query("{{instance}}", `redoubt_memory_used_bytes{@nodes}`).
			query("limit, 0 = none", `max(redoubt_memory_max_bytes{@nodes} > 0) or vector(0)`),
		graph("Hit ratio", "percentunit", "Share of key lookups that found the key.").
			query("hits", hits+` / (`+hits+` + sum(rate(redoubt_keyspace_misses_total{@nodes}[@rate])))`).
			max(1).whenEmpty("No reads"),
		graph("Expired and evicted keys", "ops",
			"Keys removed because they expired, or to free memory. The numbers are the same on all nodes.").
			query("expired", `max(rate(redoubt_expired_keys_total{@nodes}[@rate]))`).
			query("evicted", `max(rate(redoubt_evicted_keys_total{@nodes}[@rate]))`).
			query("1 = import-mode stops both", `max(redoubt_import_mode{@nodes})`),
		graph("Clients", "short",
			"Client connections, and clients that wait in a blocking command, in WAIT or for the end of CLIENT PAUSE.").
			query("{{instance}}", `redoubt_connected_clients{@nodes}`).
			query("{{instance}} waiting", `redoubt_blocked_clients{@nodes}`).
			limit("maxclients", `min(redoubt_max_clients{@nodes})`),
		graph("New connections", "cps",
			"A constantly high rate means that a client does not use a connection pool.",
			"Refused connections are shown by reason.").
			query("{{instance}}", `rate(redoubt_connections_received_total{@nodes}[@rate])`).
			query("refused: {{reason}}", `sum by (reason) (rate(redoubt_rejected_connections_total{@nodes}[@rate]))`).
			query("failed logins", `sum(rate(redoubt_failed_logins_total{@nodes}[@rate]))`),
	)
}

func clients() grid {
	return newGrid(2, 7,
		graph("Client buffers", "bytes",
			"Size of incomplete requests and unsent replies.",
			"At the limit, the server closes the clients with the largest buffers.").
			query("{{instance}}", `redoubt_client_memory_bytes{@nodes}`).
			query("maxmemory-clients, 0 = none", `max(redoubt_client_memory_max_bytes{@nodes} > 0) or vector(0)`),
		graph("Clients evicted", "cps",
			"Clients closed because of maxmemory-clients.",
			"Either they do not read their replies, or the limit is too low for the number of clients.").
			query("{{instance}}", `rate(redoubt_evicted_clients_total{@nodes}[@rate])`),
		graph("Subscriptions", "short", "Channels and patterns with subscribers.").
			query("{{instance}} channels", `redoubt_pubsub_channels{@nodes}`).
			query("{{instance}} patterns", `redoubt_pubsub_patterns{@nodes}`).
			query("{{instance}} shard channels", `redoubt_pubsubshard_channels{@nodes}`),
		graph("Certificate", "s",
			"Time until the TLS certificate expires.",
			"The other line is 1 if the certificate files have changed and are not valid.").
			query("{{instance}}", `redoubt_tls_certificate_expiry_timestamp_seconds{@nodes} - time()`).
			query("{{instance}}: 1 = new certificate not valid", `redoubt_tls_certificate_reload_failed{@nodes}`).
			whenEmpty("TLS is off"),
		graph("Network in", "Bps", "Bytes received from clients.").
			query("{{instance}}", `rate(redoubt_net_input_bytes_total{@nodes}[@rate])`),
		graph("Network out", "Bps", "Bytes sent to clients.").
			query("{{instance}}", `rate(redoubt_net_output_bytes_total{@nodes}[@rate])`),
	)
}

func proposals() grid {
	const commitLatency = `redoubt_raft_commit_duration_seconds_bucket{@nodes}`
	return newGrid(3, 7,
		graph("Committed entries", "ops",
			"Committed entries per second, as each node sees them. An entry contains all writes of one pipeline.").
			query("{{instance}}", `clamp_min(deriv(redoubt_raft_commit_index{@nodes}[@rate]), 0)`),
		graph("Proposals", "ops",
			"Batches of writes, by the node that received them from clients.",
			"Large writes are those that the leader ends if it lacks room or time.").
			query("{{instance}}", `rate(redoubt_raft_proposals_total{@nodes}[@rate])`).
			query("large {{result}}", `sum by (result) (rate(redoubt_raft_trials_total{@nodes}[@rate]))`),
		graph("Failed proposals", "ops",
			"lost_leadership and timeout: the outcome is unknown (UNCERTAIN). The others were certainly not executed.").
			query("{{reason}}", `sum by (reason) (rate(redoubt_raft_proposals_failed_total{@nodes}[@rate]))`).
			whenEmpty("No failures"),
		graph("Commit latency", "s",
			"Time from receiving a batch to its commit.",
			"It includes an fsync on a majority and the network between the nodes.",
			"On followers, the way to the leader is added.").
			query("{{instance}} p50", quantile(0.5, commitLatency, "instance")).
			query("{{instance}} p99", quantile(0.99, commitLatency, "instance")).
			whenEmpty("No writes"),
		graph("Apply time p99", "s",
			"Time to apply all newly committed entries. It is long if a command is slow or the backlog is large.").
			query("{{instance}}", quantile(0.99, `redoubt_raft_apply_duration_seconds_bucket{@nodes}`, "instance")).
			whenEmpty("No writes"),
		graph("Read confirmation p99", "s",
			"quorum: the leader asks a majority whether it is still the leader.",
			"follower: a follower asks the leader, which then does the same.").
			query("{{path}}", quantile(0.99, `redoubt_raft_read_index_duration_seconds_bucket{@nodes}`, "path")).
			whenEmpty("No reads"),
		graph("Apply backlog", "short",
			"Entries that are committed but not yet applied. The value should always return to 0.").
			query("{{instance}}", `redoubt_raft_commit_index{@nodes} - redoubt_raft_applied_index{@nodes}`),
		graph("Pending proposals", "short", "Batches of writes that are waiting for their commit.").
			query("{{instance}}", `redoubt_raft_proposals_pending{@nodes}`),
		graph("Forwarded commands", "ops", "Commands for which a follower needed the leader.").
			query("{{kind}}", `sum by (kind) (rate(redoubt_forwarded_commands_total{@nodes}[@rate]))`),
	)
}

func leadership() grid {
	return newGrid(3, 7,
		graph("Elections", "short",
			"Elections by outcome, counted by the nodes that started them.",
			"prevote_lost: the other nodes still have a leader.").
			query("{{outcome}}", `sum by (outcome) (increase(redoubt_raft_elections_total{@nodes}[@rate]))`),
		graph("Term", "none",
			"The term increases with each election.",
			"If nodes have different terms for a long time, they cannot reach each other.").
			query("{{instance}}", `redoubt_raft_term{@nodes}`),
		graph("Last contact", "s",
			"Time since a follower last heard from the leader, or the leader from a majority.",
			"Normally this is at most about one heartbeat interval, 30 ms.").
			query("{{instance}}", `redoubt_raft_leader_last_contact_seconds{@nodes}`).
			from(0.15, "orange").from(0.3, "red").
			whenEmpty("No other members"),
		graph("Refused reads", "ops", "Batches of reads that were refused because no leader could be confirmed.").
			query("{{instance}}", `rate(redoubt_raft_read_index_failed_total{@nodes}[@rate])`).
			whenEmpty("No refused reads"),
		graph("Log length", "short",
			"Entries in the log, and entries after the newest snapshot. A restart must apply the latter again.").
			query("{{instance}}", `redoubt_raft_last_index{@nodes} - redoubt_raft_first_index{@nodes} + 1`).
			query("{{instance}} after snapshot",
				`redoubt_raft_last_index{@nodes} - redoubt_raft_snapshot_index{@nodes}`),
		graph("Members", "short", "Members of the cluster, as each node knows it.").
			query("{{instance}} {{role}}", `redoubt_raft_members{@nodes}`),
	)
}

func peers() grid {
	return newGrid(2, 7,
		timeline("Connections between nodes",
			"Whether a node can reach another member. If only one direction is red, check firewalls and routes.").
			query("{{instance}} to {{peer}}", `redoubt_raft_peer_up{@nodes}`).
			states(state{1, "up", "green"}, state{0, "down", "red"}).
			whenEmpty("No other members"),
		graph("Follower lag", "short", "Entries that a follower does not have yet, as far as the leader knows.").
			query("{{peer}}", `max by (peer) (redoubt_raft_peer_lag_entries{@nodes})`).
			whenEmpty("No other members"),
	)
}

func replication() grid {
	return newGrid(3, 7,
		graph("Replication", "ops", "Entries per second that each follower stores, as far as the leader knows.").
			query("{{peer}}", `max by (peer) (clamp_min(deriv(redoubt_raft_peer_match_index{@nodes}[@rate]), 0))`).
			whenEmpty("No other members"),
		graph("Round trip p99", "s",
			"Time from sending entries to the reply that they are on the follower's disk.",
			"If it is much longer than the follower's fsync, the network is slow.").
			query("{{instance}} to {{peer}}",
				quantile(0.99, `redoubt_raft_peer_round_trip_seconds_bucket{@nodes}`, "instance", "peer")).
			whenEmpty("No other members"),
		graph("Dropped messages", "ops",
			"Messages that were not sent because the other member cannot be reached or is too slow.",
			"Raft sends them again if necessary.").
			query("{{instance}} to {{peer}}", `rate(redoubt_raft_peer_send_failures_total{@nodes}[@rate])`).
			whenEmpty("No other members"),
	)
}

func peerTraffic() grid {
	return newGrid(2, 7,
		graph("Sent to other members", "Bps", "Entries, heartbeats and snapshots.").
			query("{{instance}} to {{peer}}", `rate(redoubt_raft_peer_sent_bytes_total{@nodes}[@rate])`).
			whenEmpty("No other members"),
		graph("Received from other members", "Bps", "Entries, heartbeats and snapshots.").
			query("{{instance}} from {{peer}}", `rate(redoubt_raft_peer_received_bytes_total{@nodes}[@rate])`).
			whenEmpty("No other members"),
	)
}

func writeAheadLog() grid {
	return newGrid(3, 7,
		graph("Fsync", "s", "Each write waits for an fsync on a majority. Above 100 ms it can cause elections.").
			query("{{instance}} p50", quantile(0.5, fsyncLatency, "instance")).
			query("{{instance}} p99", quantile(0.99, fsyncLatency, "instance")).
			from(0.05, "orange").from(0.1, "red"),
		graph("Log write p99", "s",
			"Duration of the write before each fsync.",
			"It is long if the system has too little memory or limits the disk's throughput.").
			query("{{instance}}", quantile(0.99, `redoubt_wal_write_duration_seconds_bucket{@nodes}`, "instance")),
		graph("Fsyncs", "iops", "Fsyncs per second. Writes that arrive during an fsync share the next one.").
			query("{{instance}}", `rate(redoubt_wal_fsync_duration_seconds_count{@nodes}[@rate])`),
		graph("Entries per fsync", "short", "How many entries share an fsync.").
			query("{{instance}}", `sum by (instance) (rate(redoubt_raft_batch_entries_sum{@nodes}[@rate])) / `+
				`sum by (instance) (rate(redoubt_raft_batch_entries_count{@nodes}[@rate]))`),
		graph("Written to the log", "Bps", "Bytes appended to the write-ahead log.").
			query("{{instance}}", `rate(redoubt_wal_written_bytes_total{@nodes}[@rate])`),
		graph("Free disk", "bytes", "Writes are refused if no majority has at least min-free-bytes.").
			query("{{instance}}", `redoubt_disk_free_bytes{@nodes}`).
			limit("min-free-bytes", `max(redoubt_disk_min_free_bytes{@nodes})`).
			query("{{instance}} while it is full", `redoubt_disk_free_bytes{@nodes} * redoubt_disk_full{@nodes}`),
		graph("Log size", "bytes",
			"After a snapshot, the log is shortened, except for entries that a follower still needs.").
			query("{{instance}}", `redoubt_wal_size_bytes{@nodes}`),
		graph("Log segments", "short",
			"Files of the log, and incomplete records that were removed at the start after a crash.").
			query("{{instance}}", `redoubt_wal_segments{@nodes}`).
			query("{{instance}} removed records", `redoubt_wal_truncated_records_total{@nodes}`),
		graph("Snapshots", "short",
			"create: written by this node.",
			"send and receive: the log no longer had the entries that a follower needed.",
			"restore: loaded into the keyspace.").
			query("{{op}} {{result}}", `sum by (op, result) (increase(redoubt_raft_snapshots_total{@nodes}[@rate]))`),
	)
}

func backgroundWork() grid {
	return newGrid(3, 7,
		graph("Snapshot duration", "s",
			"Mean duration of successful operations. The cluster continues to serve clients.").
			query("{{op}}", `sum by (op) (rate(redoubt_raft_snapshot_duration_seconds_sum{@nodes}[5m])) / `+
				`(sum by (op) (rate(redoubt_raft_snapshot_duration_seconds_count{@nodes}[5m])) > 0)`).
			whenEmpty("No snapshot in this time"),
		graph("Snapshot size", "bytes", "Size of the newest snapshot file.").
			query("{{instance}}", `redoubt_raft_snapshot_size_bytes{@nodes}`).
			whenEmpty("No snapshot yet"),
		graph("Snapshot age", "s",
			"Time since the newest snapshot was created or received.",
			"If there are writes, it stays below snapshot-interval, which is one hour by default.").
			query("{{instance}}", `time() - redoubt_raft_snapshot_timestamp_seconds{@nodes}`).
			whenEmpty("No snapshot yet"),
		graph("Backup age", "s",
			"Time since the last complete backup, as reported to the nodes by redoubt backup.",
			"Empty if there was none.").
			query("backup", `time() - max(redoubt_backup_timestamp_seconds{@nodes})`).
			whenEmpty("No backup yet"),
		graph("Changes written", "ops",
			"Key changes written to the change feed. Empty unless changes-retention is set.").
			query("{{instance}}", `rate(redoubt_changes_records_total{@nodes}[@rate])`).
			whenEmpty("changes-retention is off"),
		graph("Changes kept", "bytes", "Size of the change feed on disk.").
			query("{{instance}}", `redoubt_changes_size_bytes{@nodes}`).
			whenEmpty("changes-retention is off"),
		graph("Age of the oldest changes", "s",
			"A consumer of the change feed that was disconnected for longer must start again with all keys.").
			query("{{instance}}", `time() - redoubt_changes_oldest_timestamp_seconds{@nodes}`).
			whenEmpty("No changes are kept"),
		graph("Age of the memory check", "s",
			"Time since the node last checked all its data in memory.",
			"The check takes 1 % of a processor, so this time grows with the data.").
			query("{{instance}}", `time() - redoubt_memory_check_timestamp_seconds{@nodes}`).
			whenEmpty("No check has ended yet"),
		graph("Long tasks", "percentunit", "How far a start, a transfer or a backup is, and how long it still needs.").
			query("{{instance}} {{task}} {{peer}}",
				`redoubt_task_done_bytes{@nodes} / redoubt_task_size_bytes{@nodes}`).
			query("{{instance}} {{task}} {{peer}}, time left", `redoubt_task_remaining_seconds{@nodes}`).rightAxis("s").
			whenEmpty("No task runs"),
	)
}

func valueFiles() grid {
	return newGrid(3, 7,
		graph("Keys and short values", "bytes",
			"They stay in memory. At their limit, writes get the error OOM, or keys are evicted.").
			query("{{instance}}", `redoubt_memory_pinned_bytes{@nodes}`).
			query("limit, 0 = none", `max(redoubt_memory_pinned_max_bytes{@nodes} > 0) or vector(0)`),
		graph("Values on disk", "bytes",
			"Values leave the memory when the data take more than a third of it.",
			"Their files take up to about twice as much.").
			query("{{instance}} values", `redoubt_memory_cold_bytes{@nodes}`).
			query("{{instance}} files", `redoubt_value_file_bytes{@nodes}`).
			query("{{instance}} cache", `redoubt_value_cache_bytes{@nodes}`),
		graph("Value cache", "ops", "A miss reads the disk. During a blocking read, all other commands wait.").
			query("{{instance}} hits", `rate(redoubt_value_cache_hits_total{@nodes}[@rate])`).
			query("{{instance}} misses", `rate(redoubt_value_read_seconds_count{@nodes}[@rate])`).
			query("{{instance}} blocking reads", `rate(redoubt_value_blocking_reads_total{@nodes}[@rate])`),
		graph("Value read p99", "s", "Time to read a value that the cache lacks.").
			query("{{instance}}", quantile(0.99, `redoubt_value_read_seconds_bucket{@nodes}`, "instance")).
			whenEmpty("No value was read from the disk"),
		graph("Value writes and cleaning", "Bps",
			"Compaction copies the needed values out of files with much garbage.").
			query("{{instance}} new", `rate(redoubt_value_written_bytes_total{@nodes}[@rate])`).
			query("{{instance}} compacted", `rate(redoubt_value_compacted_bytes_total{@nodes}[@rate])`).
			query("{{instance}} freed", `rate(redoubt_value_freed_bytes_total{@nodes}[@rate])`),
		graph("Value files", "short", "Each file takes one file descriptor.").
			query("{{instance}}", `redoubt_value_files{@nodes}`),
	)
}

func searches() grid {
	const queries = `{@nodes,cmd=~"ft.search|ft.aggregate|ft.cursor"}[@rate]`
	const calls = `sum by (cmd) (rate(redoubt_commands_total` + queries + `))`
	const seconds = `sum by (cmd) (rate(redoubt_commands_duration_seconds_total` + queries + `))`
	return newGrid(2, 7,
		graph("Searches", "ops", "Searches, aggregations and reads of their cursors.").
			query("{{cmd}}", calls).
			query("{{cmd}} failed", `sum by (cmd) (rate(redoubt_commands_failed_total`+queries+`))`).
			whenEmpty("No searches"),
		graph("Mean time of a search", "s", "Each command of a pipeline counts with its share of the pipeline's time.").
			query("{{cmd}}", seconds+` / (`+calls+` > 0)`).
			whenEmpty("No searches"),
	)
}

// indexes takes the maximum of the nodes, because all have the same indexes.
func indexes() grid {
	return newGrid(4, 7,
		graph("Documents", "short", "An unindexed document was too large for the limits. Each search reads it.").
			query("{{index}}", `max by (index) (redoubt_index_documents{@nodes})`).
			query("{{index}} unindexed", `max by (index) (redoubt_index_unindexed_documents{@nodes})`).
			whenEmpty("No indexes"),
		graph("Size of indexes", "bytes", "The pinned part stays in memory. Rows may be on the disk.").
			query("{{index}} pinned", `max by (index) (redoubt_index_pinned_bytes{@nodes})`).
			query("{{index}} rows", `max by (index) (redoubt_index_row_bytes{@nodes})`).
			whenEmpty("No indexes"),
		graph("Indexing failures", "ops", "Writes that have left a document out. FT.INFO has the last error.").
			query("{{index}}", `max by (index) (rate(redoubt_index_failures_total{@nodes}[@rate]))`).
			whenEmpty("No indexes"),
		graph("Backfills", "percentunit",
			"The share of the existing keys that a new index has seen. Meanwhile searches are complete, but slower.").
			query("{{index}}", `max by (index) (redoubt_index_backfill_progress_ratio{@nodes})`).
			max(1).whenEmpty("No indexes"),
	)
}

func process() grid {
	return newGrid(3, 7,
		graph("Memory", "bytes", "Resident memory, and the part of it that Go's heap uses.").
			query("{{instance}}", `process_resident_memory_bytes{@nodes}`).
			query("{{instance}} heap", `go_memstats_heap_inuse_bytes{@nodes}`),
		graph("CPU", "percentunit", "100 % is one core.").
			query("{{instance}}", `rate(process_cpu_seconds_total{@nodes}[@rate])`),
		graph("Goroutines", "short", "Normally a few dozen plus one per client.").
			query("{{instance}}", `go_goroutines{@nodes}`),
		graph("GC pause, longest", "s",
			"The longest recent pause of the garbage collector.",
			"To other nodes a long pause looks like a slow network.").
			query("{{instance}}", `go_gc_duration_seconds{@nodes,quantile=~"1(\\.0)?"}`),
		graph("Open files", "short", "Open file descriptors, including one per client, and the limit of the process.").
			query("{{instance}}", `process_open_fds{@nodes}`).
			limit("limit", `min(process_max_fds{@nodes})`),
		graph("Clocks", "s",
			"How far each clock is from the cluster's, and how far log time is ahead because a clock was set back.").
			query("{{instance}}", `redoubt_clock_offset_seconds{@nodes}`).
			query("{{instance}} log time", `redoubt_log_time_ahead_seconds{@nodes}`),
		graph("Uptime", "s", "Time since the last start. A sawtooth pattern means that the node restarts repeatedly.").
			query("{{instance}}", `time() - process_start_time_seconds{@nodes}`),
		graph("Dropped log lines", "cps",
			"Log lines that could not be written to standard error. The log collector has stopped or is too slow.").
			query("{{instance}}", `rate(redoubt_log_lines_dropped_total{@nodes}[@rate])`),
	)
}
