package main

// The dashboard as a table. In queries, @ selects the chosen nodes, and # the whole chosen cluster.

type row struct {
	title  string
	panels []panel
}

type panel struct {
	kind          string // stat, timeseries, heatmap, state-timeline, table
	title         string
	width, height int // width in columns, of which there are 24; height in units of about 38 pixels
	unit          string
	about         string // description: what the panel shows, and how to interpret it
	queries       []query
	levels        []level // colours by value; the first one has no lower bound
	texts         []text  // texts that replace values
	show          string  // stat: value (default), name; timeseries: lines (default), stack, area
	max           float64 // maximum of the axis; 0 = none
	columns       []column
}

type query struct {
	expr, legend string
}

type level struct {
	from  float64
	color string
}

type text struct {
	value       string
	word, color string
}

// column is a column of a table. It shows the query with the same index.
type column struct {
	title, unit string
	texts       []text
}

func q(expr, legend string) []query { return []query{{expr, legend}} }

// quantiles returns queries for the quantiles of a histogram over the selected nodes.
func quantiles(name, selector string) (queries []query) {
	for _, p := range []struct{ q, legend string }{{"0.5", "p50"}, {"0.9", "p90"}, {"0.99", "p99"}, {"0.999", "p99.9"}} {
		queries = append(queries, query{quantile(p.q, name, selector, ""), p.legend})
	}
	return queries
}

func quantile(of, name, selector, by string) string {
	if by != "" {
		by = ", " + by
	}
	return "histogram_quantile(" + of + ", sum by (le" + by + ") (rate(" + name + "_bucket{" + selector + "}[$__rate_interval])))"
}

func rate(name string) string { return "rate(" + name + "{@}[$__rate_interval])" }

// slope returns the rate of a log index. An index can decrease after a restart or a leader change. The
// function rate would then assume that a counter was reset to 0, and show a huge peak.
func slope(name string) string { return "clamp_min(deriv(" + name + "{@}[$__rate_interval]), 0)" }

var good = []level{{0, "green"}}

func badFrom(orange, red float64) []level {
	return []level{{0, "green"}, {orange, "orange"}, {red, "red"}}
}

func roles() []text {
	return []text{{"3", "leader", "green"}, {"2", "candidate", "orange"}, {"1", "follower", "blue"}, {"0", "learner", "purple"}}
}

// role queries the role of each node as a number; see roles.
const role = `max by (instance) (redoubt_raft_state{@,state="leader"} * 3 or redoubt_raft_state{@,state=~"candidate|pre_candidate"} * 2 or redoubt_raft_state{@,state="follower"})`

const (
	voters    = `max(redoubt_raft_members{#,role="voter"})`
	votersUp  = `count(redoubt_raft_state{#,state="learner"} == 0)`
	isServing = `(` + votersUp + ` >= bool floor(` + voters + ` / 2) + 1) * max(redoubt_raft_has_leader{#})`
	isWhole   = `(` + votersUp + ` >= bool ` + voters + `) * min(redoubt_raft_has_leader{#}) * (min(redoubt_raft_peer_up{#}) or vector(1)) * (1 - max(redoubt_problem{#}) or vector(1))`
)

func rows() []row {
	return []row{{"Health", health()}, {"Traffic", traffic()}, {"Keyspace and clients", keyspace()},
		{"Consensus", consensus()}, {"Peers", peers()}, {"Disk", disk()}, {"Process", process()}}
}

func health() []panel {
	return []panel{
		{kind: "stat", title: "Cluster", width: 6, height: 4,
			about:   "HEALTHY: all voters run, know the leader, can reach each other and report no problem. DEGRADED: the cluster serves clients, but one of these conditions is false. DOWN: there is no majority with a leader, so the cluster does not serve clients.",
			queries: q("("+isServing+" * (1 + "+isWhole+")) or vector(0)", "cluster"),
			texts:   []text{{"2", "HEALTHY", "green"}, {"1", "DEGRADED", "orange"}, {"0", "DOWN", "red"}},
			levels:  []level{{0, "red"}, {1, "orange"}, {2, "green"}}},
		{kind: "stat", title: "Leader", width: 3, height: 4, show: "name",
			about:   "The current leader. If two names remain after an election, one of the nodes has not yet noticed that it is no longer the leader.",
			queries: q("redoubt_raft_is_leader{#} == 1", "{{instance}}"), levels: good},
		{kind: "stat", title: "Nodes up", width: 3, height: 4,
			about:   "Nodes that respond to Prometheus, and members of the cluster.",
			queries: []query{{"sum(up{#})", "up"}, {"max(sum by (instance) (redoubt_raft_members{#}))", "members"}}, levels: []level{{0, "text"}}},
		{kind: "stat", title: "Spare voters", width: 3, height: 4,
			about:   "How many more voters can fail before the cluster stops.",
			queries: q(votersUp+" - (floor("+voters+" / 2) + 1)", "voters"),
			levels:  []level{{-100, "red"}, {0, "orange"}, {1, "green"}}},
		{kind: "stat", title: "Alerts", width: 3, height: 4,
			about:   "Firing alerts of alerts.yml. docs/OPERATIONS.md says what to do for each of them.",
			queries: q(`count(ALERTS{#,alertstate="firing"}) or vector(0)`, "firing"), levels: badFrom(1, 3)},
		{kind: "stat", title: "Leader changes (1 h)", width: 3, height: 4,
			about:   "If there are more than a few per hour, the disk or the network is too slow for election-timeout.",
			queries: q("max(increase(redoubt_raft_leader_changes_total{#}[1h]))", "changes"), levels: badFrom(3, 10)},
		{kind: "stat", title: "Failed writes", width: 3, height: 4, unit: "ops",
			about:   "Batches of writes that were refused or whose outcome is unknown.",
			queries: q("sum(rate(redoubt_raft_proposals_failed_total{#}[$__rate_interval]))", "failed"), levels: []level{{0, "green"}, {0.01, "red"}}},

		{kind: "stat", title: "Commands", width: 4, height: 4, unit: "ops",
			about:   "Executed commands of all kinds.",
			queries: q("sum("+rate("redoubt_commands_total")+")", "commands"), levels: good},
		{kind: "stat", title: "Write p99", width: 4, height: 4, unit: "s",
			about:   "99 % of all writes got their reply within this time, measured in the server. A write takes at least one fsync and one round trip to another node.",
			queries: q(quantile("0.99", "redoubt_command_latency_seconds", `@,class="write"`, ""), "p99"), levels: badFrom(0.05, 0.5)},
		{kind: "stat", title: "Read p99", width: 4, height: 4, unit: "s",
			about:   "99 % of all reads got their reply within this time, measured in the server. A read takes a round trip to another node, unless reads are local.",
			queries: q(quantile("0.99", "redoubt_command_latency_seconds", `@,class="read"`, ""), "p99"), levels: badFrom(0.02, 0.2)},
		{kind: "stat", title: "Fsync p99", width: 4, height: 4, unit: "s",
			about:   "Fsync on the slowest node. From orange on, it can cause elections with the default election-timeout of 150 ms.",
			queries: q("max("+quantile("0.99", "redoubt_wal_fsync_duration_seconds", "@", "instance")+")", "p99"), levels: badFrom(0.05, 0.1)},
		{kind: "stat", title: "Keys", width: 4, height: 4, unit: "short",
			about:   "Keys in all databases.",
			queries: q("max(sum by (instance) (redoubt_db_keys{#})) or vector(0)", "keys"), levels: good},
		{kind: "stat", title: "Dataset", width: 4, height: 4, unit: "bytes",
			about:   "Estimated size of the keyspace. It is the same on all nodes.",
			queries: q("max(redoubt_memory_used_bytes{#})", "bytes"), levels: good},

		{kind: "state-timeline", title: "Role of each node", width: 12, height: 8,
			about:   "The role of each node over time. In a gap, the node did not respond to Prometheus.",
			queries: q(role, "{{instance}}"), texts: roles(), levels: good},
		{kind: "table", title: "Nodes", width: 12, height: 8,
			about: "Behind: committed entries that the node has not applied yet.",
			queries: []query{
				{role, ""},
				{"max by (instance, version) (redoubt_build_info{@})", ""},
				{"max by (instance) (time() - process_start_time_seconds{@})", ""},
				{"max by (instance) (clamp_min(scalar(max(redoubt_raft_commit_index{#})) - redoubt_raft_applied_index{@}, 0))", ""},
				{"max by (instance) (process_resident_memory_bytes{@})", ""},
				{"max by (instance) (redoubt_disk_free_bytes{@})", ""},
			},
			columns: []column{{"Role", "none", roles()}, {"Build", "none", nil}, {"Uptime", "s", nil}, {"Behind", "short", nil},
				{"Memory", "bytes", nil}, {"Free disk", "bytes", nil}}},
	}
}

func traffic() []panel {
	return []panel{
		{kind: "timeseries", title: "Commands by command", width: 12, height: 8, unit: "ops", show: "stack",
			about:   "The ten most frequent commands.",
			queries: q("topk(10, sum by (cmd) ("+rate("redoubt_commands_total")+") > 0)", "{{cmd}}")},
		{kind: "timeseries", title: "Commands by node", width: 12, height: 8, unit: "ops", show: "stack",
			about:   "All nodes accept all commands. The panel shows whether the clients use all nodes equally.",
			queries: q("sum by (instance) ("+rate("redoubt_commands_total")+")", "{{instance}}")},
		{kind: "timeseries", title: "Write latency", width: 8, height: 8, unit: "s",
			about:   "Time from the parsed command to the queued reply. Each command of a pipeline counts with the latency of the whole pipeline.",
			queries: quantiles("redoubt_command_latency_seconds", `@,class="write"`)},
		{kind: "timeseries", title: "Read latency", width: 8, height: 8, unit: "s",
			about:   "Time from the parsed command to the queued reply. Each command of a pipeline counts with the latency of the whole pipeline.",
			queries: quantiles("redoubt_command_latency_seconds", `@,class="read"`)},
		{kind: "timeseries", title: "Latency of other commands", width: 8, height: 8, unit: "s",
			about:   "Commands that do not use keys, such as PING, CLIENT, INFO and WAIT.",
			queries: quantiles("redoubt_command_latency_seconds", `@,class="admin"`)},
		{kind: "heatmap", title: "Write latency heatmap", width: 12, height: 8, unit: "s",
			about:   "Two bands mean two kinds of writes, or a disk that is sometimes slow.",
			queries: q(`sum by (le) (increase(redoubt_command_latency_seconds_bucket{@,class="write"}[$__rate_interval]))`, "{{le}}")},
		{kind: "heatmap", title: "Read latency heatmap", width: 12, height: 8, unit: "s",
			about:   "Two bands are normal: reads on the leader and reads on followers.",
			queries: q(`sum by (le) (increase(redoubt_command_latency_seconds_bucket{@,class="read"}[$__rate_interval]))`, "{{le}}")},
		{kind: "timeseries", title: "Mean time by command", width: 8, height: 8, unit: "s",
			about:   "The ten slowest commands. Each command of a pipeline counts with its share of the pipeline's time.",
			queries: q("topk(10, sum by (cmd) ("+rate("redoubt_commands_duration_seconds_total")+") / (sum by (cmd) ("+rate("redoubt_commands_total")+") > 0))", "{{cmd}}")},
		{kind: "timeseries", title: "Error replies by code", width: 8, height: 8, unit: "ops",
			about:   "CLUSTERDOWN, TRYAGAIN, MISCONF and UNCERTAIN are problems of the cluster. The others are mostly mistakes of clients.",
			queries: q("sum by (code) ("+rate("redoubt_errors_total")+")", "{{code}}")},
		{kind: "timeseries", title: "Failed commands by command", width: 8, height: 8, unit: "ops",
			about:   "The ten commands that most often replied with an error.",
			queries: q("topk(10, sum by (cmd) ("+rate("redoubt_commands_failed_total")+") > 0)", "{{cmd}}")},
	}
}

func keyspace() []panel {
	return []panel{
		{kind: "timeseries", title: "Keys by database", width: 8, height: 7, unit: "short",
			about: "All keys, and those with a time to live.",
			queries: []query{{"max by (db) (redoubt_db_keys{#})", "{{db}}"},
				{"max by (db) (redoubt_db_keys_expiring{#})", "{{db}} with TTL"}}},
		{kind: "timeseries", title: "Dataset and its limit", width: 8, height: 7, unit: "bytes",
			about: "Above maxmemory, writes that may need memory get the error OOM, or keys are evicted; see maxmemory-policy.",
			queries: []query{{"redoubt_memory_used_bytes{@}", "{{instance}}"},
				{"max(redoubt_memory_max_bytes{@} > 0) or vector(0)", "maxmemory, 0 = none"}}},
		{kind: "timeseries", title: "Hit ratio", width: 8, height: 7, unit: "percentunit", max: 1,
			about:   "Share of key lookups that found the key.",
			queries: q("sum("+rate("redoubt_keyspace_hits_total")+") / (sum("+rate("redoubt_keyspace_hits_total")+") + sum("+rate("redoubt_keyspace_misses_total")+"))", "hits")},
		{kind: "timeseries", title: "Expired and evicted keys", width: 8, height: 7, unit: "ops",
			about: "Keys removed because they expired, or to free memory. The numbers are the same on all nodes.",
			queries: []query{{"max(" + rate("redoubt_expired_keys_total") + ")", "expired"},
				{"max(" + rate("redoubt_evicted_keys_total") + ")", "evicted"},
				{"max(redoubt_import_mode{@})", "1 = import-mode stops both"}}},
		{kind: "timeseries", title: "Clients", width: 8, height: 7, unit: "short",
			about: "Client connections, and clients that wait in WAIT or WAITAOF.",
			queries: []query{{"redoubt_connected_clients{@}", "{{instance}}"}, {"redoubt_blocked_clients{@}", "{{instance}} waiting"},
				{"min(redoubt_max_clients{@})", "maxclients"}}},
		{kind: "timeseries", title: "New connections", width: 8, height: 7, unit: "cps",
			about: "A constantly high rate means that a client does not use a connection pool. Refused connections are shown by reason.",
			queries: []query{{rate("redoubt_connections_received_total"), "{{instance}}"},
				{"sum by (reason) (" + rate("redoubt_rejected_connections_total") + ")", "refused: {{reason}}"},
				{"sum(" + rate("redoubt_failed_logins_total") + ")", "failed logins"}}},
		{kind: "timeseries", title: "Client buffers", width: 12, height: 7, unit: "bytes",
			about: "Size of incomplete requests and unsent replies. At the limit, the server closes the clients with the largest buffers.",
			queries: []query{{"redoubt_client_memory_bytes{@}", "{{instance}}"},
				{"max(redoubt_client_memory_max_bytes{@} > 0) or vector(0)", "maxmemory-clients, 0 = none"}}},
		{kind: "timeseries", title: "Clients evicted", width: 12, height: 7, unit: "cps",
			about:   "Clients closed because of maxmemory-clients. Either they do not read their replies, or the limit is too low for the number of clients.",
			queries: q(rate("redoubt_evicted_clients_total"), "{{instance}}")},
		{kind: "timeseries", title: "Subscriptions", width: 12, height: 7, unit: "short",
			about: "Channels and patterns with subscribers.",
			queries: []query{{"redoubt_pubsub_channels{@}", "{{instance}} channels"}, {"redoubt_pubsub_patterns{@}", "{{instance}} patterns"},
				{"redoubt_pubsubshard_channels{@}", "{{instance}} shard channels"}}},
		{kind: "timeseries", title: "Certificate", width: 12, height: 7, unit: "s",
			about: "Time until the TLS certificate expires. The other line is 1 if the certificate files have changed and are not valid.",
			queries: []query{{"redoubt_tls_certificate_expiry_timestamp_seconds{@} - time()", "{{instance}}"},
				{"redoubt_tls_certificate_reload_failed{@}", "{{instance}}: 1 = new certificate not valid"}}},
		{kind: "timeseries", title: "Network in", width: 12, height: 7, unit: "Bps",
			about:   "Bytes received from clients.",
			queries: q(rate("redoubt_net_input_bytes_total"), "{{instance}}")},
		{kind: "timeseries", title: "Network out", width: 12, height: 7, unit: "Bps",
			about:   "Bytes sent to clients.",
			queries: q(rate("redoubt_net_output_bytes_total"), "{{instance}}")},
	}
}
