package stats

import (
	"cmp"
	"runtime"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"redoubt/fsm"
	"redoubt/internal/tlsconf"
	"redoubt/metrics"
	"redoubt/raft"
	"redoubt/replica"
	"redoubt/replica/changes"
	"redoubt/replica/cold"
	"redoubt/server/pubsub"
)

// Process has the figures that only the program knows.
type Process struct {
	Revision        string
	LogLinesDropped uint64
	Certificate     tlsconf.State
	Tick            time.Duration
	MinFreeBytes    int64
	Changes         *changes.Stats // nil: there is no feed
}

// Register registers the series that are read at each scrape.
func Register(reg prometheus.Registerer, read func() (*Figures, Process)) {
	metrics.RegisterScraped(reg, scrapedSeries(), func() []*metrics.Scraped { return scrape(read()) })
}

// Catalogue lists all series of a node, without those of the Go runtime and the process.
func Catalogue() []metrics.Series { return append(metrics.Catalogue(), scrapedSeries()...) }

func scrapedSeries() (all []metrics.Series) {
	for _, s := range scrape(&Figures{Clients: Clients{Counters: &Counters{}}}, Process{}) {
		all = append(all, s.Series)
	}
	return all
}

func scrape(f *Figures, p Process) []*metrics.Scraped {
	var t table
	t.process(f, &p)
	t.clients(&f.Clients)
	t.raft(&f.Node, p.Tick)
	t.peers(&f.Node)
	t.tasks(&f.Node)
	var data table
	data.keyspace(&f.Node.Store)
	data.indexes(f.Node.Store.Indexes)
	data.values(&f.Node.Values)
	data.disk(&f.Node, &p)
	for _, s := range data {
		s.OnlyIf(f.Node.Opened())
	}
	return append(t, data...)
}

// table has the series of one scrape.
type table []*metrics.Scraped

// series adds a series without samples. It is a counter if its name ends in _total.
func (t *table) series(name, help string, labels ...string) *metrics.Scraped {
	s := &metrics.Scraped{Series: metrics.Series{Name: name, Type: "gauge", Labels: labels, Help: help}}
	if strings.HasSuffix(name, "_total") {
		s.Type = "counter"
	}
	*t = append(*t, s)
	return s
}

// one adds a series with one sample.
func one[N int | int64 | uint64 | float64](t *table, name, help string, value N) *metrics.Scraped {
	s := t.series(name, help)
	s.Add(float64(value))
	return s
}

func (t *table) timestamp(name, help string, at time.Time) {
	one(t, name, help, float64(at.UnixMilli())/1000).OnlyIf(!at.IsZero())
}

func (t *table) process(f *Figures, p *Process) {
	build := t.series("redoubt_build_info", "Build information, value is always 1.", "version", "revision", "goversion")
	build.Add(1, f.Version, p.Revision, runtime.Version())
	problems := t.series("redoubt_problem",
		"1 for each state of this node that needs a person. The series ends with the problem. "+
			"A node without problems has one series with 0 and no name.", "problem")
	if len(f.Node.Problems) == 0 {
		problems.Add(0, "")
	}
	for _, problem := range f.Node.Problems {
		problems.Add(1, problem.Name)
	}
	one(t, "redoubt_log_lines_dropped_total", "Log lines that came too often, or could not be written in time.",
		p.LogLinesDropped)
	t.timestamp("redoubt_tls_certificate_expiry_timestamp_seconds",
		"Unix time at which the certificate in use expires.", p.Certificate.Expiry)
	one(t, "redoubt_tls_certificate_reload_failed",
		"1 when the certificate files have changed and are not valid. The old certificate is still in use.",
		Flag(p.Certificate.Failed)).OnlyIf(!p.Certificate.Expiry.IsZero())
}

func (t *table) clients(c *Clients) {
	one(t, "redoubt_connections_received_total", "Accepted client connections.", c.Connections.total.Load())
	one(t, "redoubt_net_input_bytes_total", "Bytes read from clients.", c.NetInput.total.Load())
	one(t, "redoubt_net_output_bytes_total", "Bytes written to clients.", c.NetOutput.total.Load())
	calls := t.series("redoubt_commands_total", "Commands executed, by command.", "cmd")
	seconds := t.series("redoubt_commands_duration_seconds_total", "Time spent serving commands, by command.", "cmd")
	failed := t.series("redoubt_commands_failed_total", "Commands that replied with an error, by command.", "cmd")
	for _, cmd := range c.commands {
		calls.Add(float64(cmd.calls.total.Load()), cmd.spec.Name)
		seconds.Add(float64(cmd.nanos.total.Load())/1e9, cmd.spec.Name)
		failed.Add(float64(cmd.failed.total.Load()), cmd.spec.Name)
	}
	one(t, "redoubt_connected_clients", "Client connections, excluding node-to-node links.", c.Connected)
	one(t, "redoubt_blocked_clients",
		"Clients that wait in a blocking command, in WAIT or for the end of CLIENT PAUSE.", c.Blocked.Load())
	one(t, "redoubt_max_clients", "Limit of clients: maxclients, or less if the memory binds.", c.MaxClients)
	one(t, "redoubt_client_memory_bytes", "Bytes in the buffers of all clients: requests and waiting replies.",
		c.ClientMemoryBytes)
	one(t, "redoubt_client_memory_max_bytes", "The limit of maxmemory-clients, 0 for none.", c.MaxClientMemoryBytes)
	one(t, "redoubt_evicted_clients_total", "Clients closed because of maxmemory-clients.", c.EvictedClients)
	backupMs := c.LastBackupMs.Load()
	one(t, "redoubt_backup_timestamp_seconds", "Unix time of the last complete backup that was reported to this node.",
		float64(backupMs)/1000).OnlyIf(backupMs > 0)
	one(t, "redoubt_pubsub_channels", "Channels with at least one subscriber on this node.",
		c.Subscribed[pubsub.Channel])
	one(t, "redoubt_pubsub_patterns", "Patterns with at least one subscriber on this node.",
		c.Subscribed[pubsub.Pattern])
	one(t, "redoubt_pubsubshard_channels", "Shard channels with at least one subscriber on this node.",
		c.Subscribed[pubsub.ShardChannel])
}

func (t *table) keyspace(s *fsm.Stats) {
	one(t, "redoubt_keyspace_hits_total", "Successful key lookups.", s.KeyspaceHits)
	one(t, "redoubt_keyspace_misses_total", "Failed key lookups.", s.KeyspaceMisses)
	one(t, "redoubt_expired_keys_total", "Keys removed by expiry.", s.ExpiredKeys)
	one(t, "redoubt_evicted_keys_total", "Keys removed to make room, see maxmemory-policy.", s.EvictedKeys)
	one(t, "redoubt_import_mode", "1 while import-mode is on: no key expires or is evicted.", Flag(s.Import.IsOn))
	keys := t.series("redoubt_db_keys", "Keys per database.", "db")
	expiring := t.series("redoubt_db_keys_expiring", "Keys with a TTL per database.", "db")
	for _, d := range s.Databases {
		keys.Add(float64(d.Keys), "db"+strconv.Itoa(d.DB))
		expiring.Add(float64(d.Expires), "db"+strconv.Itoa(d.DB))
	}
	one(t, "redoubt_memory_used_bytes", "Estimated bytes of the data: used_memory.", s.MemoryBytes)
	one(t, "redoubt_memory_max_bytes", "The limit of the data that binds: maxmemory in INFO. 0 for none.",
		s.Fullness.LimitBytes)
	one(t, "redoubt_memory_pinned_bytes", "The part of the data that must stay in memory: keys and short values.",
		s.PinnedBytes)
	one(t, "redoubt_memory_pinned_max_bytes", "The limit of the cluster for that part, 0 for none.",
		s.Settings.MaxPinnedBytes())
	one(t, "redoubt_memory_cold_bytes", "The part of the data that this node has on its disk.", s.ColdBytes)
	one(t, "redoubt_value_blocking_reads_total", "Reads of the disk for which all other commands have waited.",
		s.ColdWaits)
}

func (t *table) values(s *cold.Stats) {
	one(t, "redoubt_value_cache_bytes", "Memory of the cache for values on the disk.", s.CacheBytes)
	one(t, "redoubt_value_cache_hits_total", "Uses of a value in that cache.", s.Hits)
	one(t, "redoubt_value_files", "Number of value files.", s.Files)
	one(t, "redoubt_value_file_bytes", "Size of the value files, with values that are no longer needed.", s.FileBytes)
	one(t, "redoubt_value_written_bytes_total", "Bytes of values that have left the memory.", s.WrittenBytes)
	one(t, "redoubt_value_compacted_bytes_total", "Bytes that compaction of value files has written.", s.CompactedBytes)
	one(t, "redoubt_value_freed_bytes_total", "Bytes by which cleaning has shrunk the value files.", s.FreedBytes)
}

func (t *table) raft(s *replica.Status, tick time.Duration) {
	role := s.Role.String()
	if s.Learner {
		role = "learner"
	}
	one(t, "redoubt_raft_has_leader", "1 when this node knows a leader for its term.", Flag(s.Leader != ""))
	one(t, "redoubt_raft_is_leader", "1 when this node is the leader.", Flag(role == "leader"))
	states := t.series("redoubt_raft_state", "1 for the state this node is in.", "state")
	for _, state := range []string{"leader", "follower", "candidate", "pre_candidate", "learner"} {
		states.Add(float64(Flag(role == state)), state)
	}
	one(t, "redoubt_raft_term", "Current term.", s.Term)
	members := t.series("redoubt_raft_members", "Members of the cluster, as this node knows it.", "role")
	members.Add(float64(s.Config.Count(raft.Voter)), "voter")
	members.Add(float64(s.Config.Count(raft.Learner)+s.Config.Count(raft.Joining)), "learner")
	elections := t.series("redoubt_raft_elections_total", "Elections this node started.", "outcome")
	elections.Add(float64(s.Elections.Won), "won")
	elections.Add(float64(s.Elections.Lost), "lost")
	elections.Add(float64(s.Elections.PreVoteLost), "prevote_lost")
	one(t, "redoubt_raft_first_index", "First index still in the log.", s.FirstIndex)
	one(t, "redoubt_raft_last_index", "Last index in the log.", s.LastIndex)
	one(t, "redoubt_raft_commit_index", "Highest committed index known.", s.Commit)
	one(t, "redoubt_clock_offset_seconds",
		"How far this node's clock is ahead of the cluster's; negative if it is behind.", float64(s.ClockOffsetMs)/1000)
	one(t, "redoubt_log_time_ahead_seconds",
		"How far log time is ahead of this node's clock. It grows when a clock is set back.",
		float64(s.LogAheadMs)/1000)
	one(t, "redoubt_raft_applied_index", "Highest index applied to the state machine.", s.Applied)
	one(t, "redoubt_raft_snapshot_index", "Index of the newest snapshot.", s.SnapshotIndex)
	one(t, "redoubt_raft_proposals_pending", "Batches of writes from clients of this node that wait for commit.",
		s.Pending)
	one(t, "redoubt_raft_leader_last_contact_seconds",
		"Seconds since a follower heard from a leader, or the leader from a majority; since the start if never.",
		(time.Duration(s.ContactTicks) * tick).Seconds())
}

func (t *table) peers(s *replica.Status) {
	up := t.series("redoubt_raft_peer_up", "1 when the connections to the other member are open.", "peer")
	match := t.series("redoubt_raft_peer_match_index", "Highest index that the follower is known to have, leader only.",
		"peer")
	lag := t.series("redoubt_raft_peer_lag_entries", "Entries that the follower is behind the leader, leader only.",
		"peer")
	sent := t.series("redoubt_raft_peer_sent_bytes_total", "Bytes sent to the other member.", "peer")
	received := t.series("redoubt_raft_peer_received_bytes_total", "Bytes received from the other member.", "peer")
	dropped := t.series("redoubt_raft_peer_send_failures_total",
		"Messages to the other member that were dropped: it cannot be reached, or is too slow.", "peer")
	for _, l := range s.Links {
		up.Add(float64(Flag(l.Up)), string(l.ID))
		sent.Add(float64(l.BytesOut), string(l.ID))
		received.Add(float64(l.BytesIn), string(l.ID))
		dropped.Add(float64(l.Drops), string(l.ID))
	}
	for _, p := range s.Peers {
		if s.Role == raft.Leader && p.Match > 0 { // a new leader has not heard from all peers yet
			match.Add(float64(p.Match), string(p.ID))
			lag.Add(float64(s.LastIndex-min(p.Match, s.LastIndex)), string(p.ID))
		}
	}
}

func (t *table) tasks(s *replica.Status) {
	done := t.series("redoubt_task_done_bytes",
		"Progress of a running task: load, replay, send, receive or backup.", "task", "peer")
	size := t.series("redoubt_task_size_bytes", "Bytes of the whole task.", "task", "peer")
	left := t.series("redoubt_task_remaining_seconds", "Time that the task needs at its rate so far.", "task", "peer")
	seen := map[[2]string]bool{} // two backups have the same labels
	for _, r := range s.Tasks {
		labels := [2]string{r.Task, r.Member}
		if seen[labels] {
			continue
		}
		seen[labels] = true
		done.Add(float64(r.DoneBytes), labels[:]...)
		size.Add(float64(r.TotalBytes), labels[:]...)
		if r.SecondsLeft > 0 {
			left.Add(r.SecondsLeft, labels[:]...)
		}
	}
}

func (t *table) disk(s *replica.Status, p *Process) {
	one(t, "redoubt_raft_snapshot_size_bytes", "Size of the newest snapshot.",
		s.SnapshotBytes).OnlyIf(!s.LastSnapshot.IsZero())
	t.timestamp("redoubt_raft_snapshot_timestamp_seconds", "Unix time of the newest snapshot.", s.LastSnapshot)
	t.timestamp("redoubt_memory_check_timestamp_seconds",
		"Unix time at which the last complete check of the data in memory ended.", s.LastScrub)
	one(t, "redoubt_wal_size_bytes", "Bytes of log segments on disk.", s.WAL.Bytes)
	one(t, "redoubt_wal_segments", "Log segments on disk.", s.WAL.Segments)
	one(t, "redoubt_disk_free_bytes", "Free bytes on the data directory's file system, with RESERVE.", s.DiskFree)
	one(t, "redoubt_disk_full", "1 when the disk has no room for writes, and no snapshot will help.", Flag(s.DiskFull))
	one(t, "redoubt_disk_min_free_bytes", "Free bytes that the disk should have: min-free-bytes.", p.MinFreeBytes)
	feed := cmp.Or(p.Changes, &changes.Stats{})
	one(t, "redoubt_changes_records_total", "Key changes written to the feed.", feed.Records).OnlyIf(p.Changes != nil)
	one(t, "redoubt_changes_size_bytes", "Size of the feed on disk.", feed.Bytes).OnlyIf(p.Changes != nil)
	t.timestamp("redoubt_changes_oldest_timestamp_seconds", "Unix time of the oldest changes in the feed.", feed.Since)
}
