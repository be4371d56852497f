package stats

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"

	"redoubt/fsm"
	"redoubt/fsm/registry"
	"redoubt/internal/progress"
	"redoubt/internal/tlsconf"
	"redoubt/metrics"
	"redoubt/raft"
	"redoubt/replica"
	"redoubt/replica/changes"
	"redoubt/replica/machine"
	"redoubt/replica/peer"
)

// full returns a state in which every series that is read at a scrape has a sample.
func full() (*Figures, Process) {
	f := &Figures{Version: "0.1.0"}
	f.Counters = NewCounters(metrics.New(prometheus.NewRegistry()).Server)
	get := f.NewCommand(registry.Commands.Lookup([]byte("get")))
	get.Add(1, 1, 250*time.Millisecond, time.Second)
	f.Reset(fsm.Stats{}) // Prometheus does not see it
	get.Add(2, 0, 0, time.Second)
	f.LastBackupMs.Store(1_700_000_000_000)
	s := &f.Node
	s.Role, s.Leader, s.LastIndex, s.LastSnapshot = raft.Leader, "n1", 100, time.UnixMilli(1_700_000_000_500)
	s.ClusterID, s.LastScrub = "c1", s.LastSnapshot
	s.Elections.Won, s.Elections.Lost, s.Elections.PreVoteLost = 1, 2, 3
	s.Problems = machine.Problems{{Name: "disk_full"}}
	s.Peers = []raft.PeerStatus{{ID: "n2", Match: 99}, {ID: "n3", Match: 120}}
	s.Tasks = slices.Repeat([]progress.Report{{Task: "backup", SecondsLeft: 1}}, 2)
	s.Links = []peer.PeerState{{ID: "n2", Up: true}, {ID: "n3"}}
	s.Store.Databases = []fsm.DatabaseStats{{DB: 0, Keys: 7, Expires: 2}, {DB: 9, Keys: 1}}
	s.Store.Indexes = []fsm.IndexStats{
		{Name: "\xff", Indexes: 1, Backfills: 1, ShareLeft: 0.25, Documents: 10, PinnedBytes: 100, RowBytes: 400},
		{Name: `\xff`, Indexes: 1, Documents: 20, Failures: 3, Unindexed: 1, PinnedBytes: 200},
	}
	return f, Process{
		Revision: "abc", Certificate: tlsconf.State{Expiry: time.Unix(1_700_000_000, 0)},
		Changes: &changes.Stats{Records: 5, Bytes: 1000, Since: time.UnixMilli(1_700_000_000_500)},
	}
}

// everything registers all series and gives each one a sample.
func everything(reg prometheus.Registerer) {
	m := metrics.New(reg)
	Register(reg, full)
	m.Server.Errors("WRONGTYPE").Inc()
	m.Peer.RoundTripSeconds("n2").Observe(0.001)
}

func TestNamesPassTheLinter(t *testing.T) {
	reg := prometheus.NewPedanticRegistry()
	everything(reg)
	problems, err := testutil.GatherAndLint(reg)
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range problems {
		t.Errorf("%s: %s", p.Metric, p.Text)
	}
}

func TestCatalogueIsWhatIsGathered(t *testing.T) {
	reg := prometheus.NewPedanticRegistry()
	everything(reg)
	families, err := reg.Gather()
	if err != nil {
		t.Fatal(err)
	}
	var gathered, listed []string
	for _, f := range families {
		if !strings.HasPrefix(f.GetName(), "redoubt_") {
			continue
		}
		var labels []string
		for _, l := range f.GetMetric()[0].GetLabel() {
			labels = append(labels, l.GetName())
		}
		slices.Sort(labels)
		gathered = append(gathered, fmt.Sprintf("%s %s %v %s", f.GetName(), strings.ToLower(f.GetType().String()), labels, f.GetHelp()))
	}
	for _, s := range Catalogue() {
		labels := slices.Sorted(slices.Values(s.Labels))
		listed = append(listed, fmt.Sprintf("%s %s %v %s", s.Name, s.Type, labels, s.Help))
	}
	slices.Sort(gathered)
	slices.Sort(listed)
	if !slices.Equal(gathered, listed) {
		t.Errorf("gathered:\n%s\nlisted:\n%s", strings.Join(gathered, "\n"), strings.Join(listed, "\n"))
	}
}

// Dashboards and alerts use these names. A series must exist, or be absent for a reason.
func TestPlannedSeries(t *testing.T) {
	absent := map[string]string{
		"redoubt_slowlog_length":  "there is no slow log",
		"redoubt_redirects_total": "nodes forward commands instead of redirecting clients",
	}
	planned := strings.Fields(`
		redoubt_build_info redoubt_connected_clients redoubt_blocked_clients redoubt_pubsub_channels
		redoubt_pubsub_patterns redoubt_pubsubshard_channels redoubt_problem
		redoubt_max_clients redoubt_connections_received_total redoubt_rejected_connections_total redoubt_failed_logins_total
		redoubt_commands_total redoubt_commands_duration_seconds_total redoubt_commands_failed_total
		redoubt_command_latency_seconds redoubt_errors_total redoubt_forwarded_commands_total
		redoubt_redirects_total redoubt_net_input_bytes_total redoubt_net_output_bytes_total
		redoubt_keyspace_hits_total redoubt_keyspace_misses_total redoubt_expired_keys_total
		redoubt_evicted_keys_total redoubt_db_keys redoubt_db_keys_expiring redoubt_memory_used_bytes
		redoubt_memory_max_bytes redoubt_import_mode redoubt_slowlog_length redoubt_log_lines_dropped_total
		redoubt_memory_pinned_bytes redoubt_memory_pinned_max_bytes redoubt_memory_cold_bytes
		redoubt_value_blocking_reads_total redoubt_value_cache_bytes redoubt_value_cache_hits_total redoubt_value_files
		redoubt_value_file_bytes redoubt_value_written_bytes_total redoubt_value_compacted_bytes_total
		redoubt_value_freed_bytes_total redoubt_value_read_seconds
		redoubt_index_documents redoubt_index_pinned_bytes redoubt_index_row_bytes redoubt_index_failures_total
		redoubt_index_unindexed_documents redoubt_index_backfill_progress_ratio
		redoubt_client_memory_bytes redoubt_client_memory_max_bytes redoubt_evicted_clients_total
		redoubt_raft_has_leader redoubt_raft_is_leader redoubt_raft_state redoubt_raft_term
		redoubt_raft_members redoubt_raft_leader_changes_total redoubt_raft_elections_total
		redoubt_raft_first_index redoubt_raft_last_index redoubt_raft_commit_index
		redoubt_raft_applied_index redoubt_raft_snapshot_index redoubt_raft_proposals_pending
		redoubt_raft_proposals_total redoubt_raft_proposals_failed_total redoubt_raft_trials_total
		redoubt_raft_commit_duration_seconds redoubt_raft_apply_duration_seconds
		redoubt_raft_batch_entries redoubt_raft_read_index_duration_seconds
		redoubt_raft_read_index_failed_total redoubt_raft_leader_last_contact_seconds
		redoubt_task_done_bytes redoubt_task_size_bytes redoubt_task_remaining_seconds
		redoubt_raft_peer_up redoubt_raft_peer_match_index redoubt_raft_peer_lag_entries
		redoubt_raft_peer_round_trip_seconds redoubt_raft_peer_sent_bytes_total
		redoubt_raft_peer_received_bytes_total redoubt_raft_peer_send_failures_total
		redoubt_raft_snapshots_total redoubt_raft_snapshot_duration_seconds
		redoubt_raft_snapshot_size_bytes redoubt_raft_snapshot_timestamp_seconds
		redoubt_clock_offset_seconds redoubt_log_time_ahead_seconds
		redoubt_wal_fsync_duration_seconds redoubt_wal_write_duration_seconds
		redoubt_wal_written_bytes_total redoubt_wal_size_bytes redoubt_wal_segments
		redoubt_wal_truncated_records_total redoubt_disk_free_bytes redoubt_disk_min_free_bytes redoubt_disk_full
		redoubt_changes_records_total redoubt_changes_size_bytes redoubt_changes_oldest_timestamp_seconds
		redoubt_tls_certificate_expiry_timestamp_seconds redoubt_tls_certificate_reload_failed
		redoubt_backup_timestamp_seconds redoubt_memory_check_timestamp_seconds`)
	have := map[string]bool{}
	for _, s := range Catalogue() {
		have[s.Name] = true
		if !slices.Contains(planned, s.Name) {
			t.Errorf("%s is not in the list of planned series", s.Name)
		}
	}
	for _, name := range planned {
		switch {
		case have[name] && absent[name] != "":
			t.Errorf("%s exists now. Remove it from the list of absent series (%s)", name, absent[name])
		case !have[name] && absent[name] == "":
			t.Errorf("%s is missing", name)
		}
	}
}

func TestScrapedValues(t *testing.T) {
	const want = `
# HELP redoubt_commands_duration_seconds_total Time spent serving commands, by command.
# TYPE redoubt_commands_duration_seconds_total counter
redoubt_commands_duration_seconds_total{cmd="get"} 0.25
# HELP redoubt_commands_failed_total Commands that replied with an error, by command.
# TYPE redoubt_commands_failed_total counter
redoubt_commands_failed_total{cmd="get"} 1
# HELP redoubt_commands_total Commands executed, by command.
# TYPE redoubt_commands_total counter
redoubt_commands_total{cmd="get"} 3
# HELP redoubt_db_keys Keys per database.
# TYPE redoubt_db_keys gauge
redoubt_db_keys{db="db0"} 7
redoubt_db_keys{db="db9"} 1
# HELP redoubt_raft_elections_total Elections this node started.
# TYPE redoubt_raft_elections_total counter
redoubt_raft_elections_total{outcome="lost"} 2
redoubt_raft_elections_total{outcome="prevote_lost"} 3
redoubt_raft_elections_total{outcome="won"} 1
# HELP redoubt_raft_peer_lag_entries Entries that the follower is behind the leader, leader only.
# TYPE redoubt_raft_peer_lag_entries gauge
redoubt_raft_peer_lag_entries{peer="n2"} 1
redoubt_raft_peer_lag_entries{peer="n3"} 0
# HELP redoubt_raft_snapshot_timestamp_seconds Unix time of the newest snapshot.
# TYPE redoubt_raft_snapshot_timestamp_seconds gauge
redoubt_raft_snapshot_timestamp_seconds 1.7000000005e+09
# HELP redoubt_raft_state 1 for the state this node is in.
# TYPE redoubt_raft_state gauge
redoubt_raft_state{state="candidate"} 0
redoubt_raft_state{state="follower"} 0
redoubt_raft_state{state="leader"} 1
redoubt_raft_state{state="learner"} 0
redoubt_raft_state{state="pre_candidate"} 0
`
	reg := prometheus.NewPedanticRegistry()
	everything(reg)
	if err := testutil.GatherAndCompare(reg, strings.NewReader(want), "redoubt_commands_total", "redoubt_commands_failed_total",
		"redoubt_commands_duration_seconds_total", "redoubt_db_keys", "redoubt_raft_elections_total",
		"redoubt_raft_peer_lag_entries", "redoubt_raft_snapshot_timestamp_seconds", "redoubt_raft_state"); err != nil {
		t.Error(err)
	}
}

// If a node does not have a value, the series is missing. 0 would be wrong.
func TestUnknownValuesAreLeftOut(t *testing.T) {
	f, p := full()
	f.Node.Role, f.Node.LastSnapshot, p.Changes = raft.Follower, time.Time{}, nil
	reg := prometheus.NewPedanticRegistry()
	Register(reg, func() (*Figures, Process) { return f, p })
	for _, name := range []string{
		"redoubt_raft_peer_match_index", "redoubt_raft_peer_lag_entries",
		"redoubt_raft_snapshot_size_bytes", "redoubt_raft_snapshot_timestamp_seconds",
		"redoubt_changes_records_total", "redoubt_changes_size_bytes", "redoubt_changes_oldest_timestamp_seconds",
	} {
		n, err := testutil.GatherAndCount(reg, name)
		if err != nil {
			t.Fatal(err)
		}
		if n != 0 {
			t.Errorf("%s has %d samples, want none", name, n)
		}
	}
}

// A node that reads its snapshot knows neither its data nor its disk. With 0, RedoubtDiskFull would fire.
func TestANodeThatLoadsHasNoSeriesOfItsData(t *testing.T) {
	f, p := full()
	f.Node = replica.Status{Loading: &replica.Loading{}}
	reg := prometheus.NewPedanticRegistry()
	Register(reg, func() (*Figures, Process) { return f, p })
	for name, want := range map[string]int{
		"redoubt_disk_free_bytes": 0, "redoubt_memory_used_bytes": 0, "redoubt_value_file_bytes": 0,
		"redoubt_raft_has_leader": 1, "redoubt_connected_clients": 1,
	} {
		if n, err := testutil.GatherAndCount(reg, name); err != nil || n != want {
			t.Errorf("%s has %d samples, want %d: %v", name, n, want, err)
		}
	}
}

// A new leader has not heard from all peers yet. The metrics must not say that such a peer lacks the
// whole log.
func TestPeerThatHasNotRepliedYet(t *testing.T) {
	f, p := full()
	f.Node.Peers[1].Match = 0
	const want = `
# HELP redoubt_raft_peer_lag_entries Entries that the follower is behind the leader, leader only.
# TYPE redoubt_raft_peer_lag_entries gauge
redoubt_raft_peer_lag_entries{peer="n2"} 1
# HELP redoubt_raft_peer_match_index Highest index that the follower is known to have, leader only.
# TYPE redoubt_raft_peer_match_index gauge
redoubt_raft_peer_match_index{peer="n2"} 99
`
	reg := prometheus.NewPedanticRegistry()
	Register(reg, func() (*Figures, Process) { return f, p })
	if err := testutil.GatherAndCompare(reg, strings.NewReader(want), "redoubt_raft_peer_lag_entries", "redoubt_raft_peer_match_index"); err != nil {
		t.Error(err)
	}
}
