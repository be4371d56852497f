package metrics

import (
	"errors"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
)

func TestTwoNodesInOneProcess(t *testing.T) {
	a, b := prometheus.NewPedanticRegistry(), prometheus.NewPedanticRegistry()
	ma := New(a)
	New(b)
	ma.Raft.LeaderChanges.Inc()

	const series = "redoubt_raft_leader_changes_total"
	for _, tt := range []struct {
		name string
		reg  prometheus.Gatherer
		want float64
	}{{"counted", a, 1}, {"other", b, 0}} {
		if got := counted(t, tt.reg, series); got != tt.want {
			t.Errorf("%s node: %s = %v, want %v", tt.name, series, got, tt.want)
		}
	}
}

func TestOneRegistryServesOneNode(t *testing.T) {
	reg := prometheus.NewRegistry()
	New(reg)
	defer func() {
		if recover() == nil {
			t.Error("a second node was registered with the same registry")
		}
	}()
	New(reg)
}

func TestKnownLabelValuesStartAtZero(t *testing.T) {
	reg := prometheus.NewPedanticRegistry()
	New(reg)
	for name, want := range map[string]int{
		"redoubt_rejected_connections_total":       7,
		"redoubt_forwarded_commands_total":         2,
		"redoubt_raft_proposals_failed_total":      6,
		"redoubt_raft_snapshots_total":             8,
		"redoubt_command_latency_seconds":          3,
		"redoubt_raft_read_index_duration_seconds": 3,
		"redoubt_raft_snapshot_duration_seconds":   4,
	} {
		got, err := testutil.GatherAndCount(reg, name)
		if err != nil {
			t.Fatal(err)
		}
		if got != want {
			t.Errorf("%s has %d series at the start, want %d", name, got, want)
		}
	}
}

func TestServer(t *testing.T) {
	reg := prometheus.NewPedanticRegistry()
	s := New(reg).Server
	s.ReadSeconds.Observe(0.1)
	s.WriteSeconds.Observe(0.1)
	s.AdminSeconds.Observe(0.1)
	s.RejectedConnections(RejectedMaxClients).Inc()

	const want = `
# HELP redoubt_rejected_connections_total Refused client connections.
# TYPE redoubt_rejected_connections_total counter
redoubt_rejected_connections_total{reason="auth"} 0
redoubt_rejected_connections_total{reason="http"} 0
redoubt_rejected_connections_total{reason="idle"} 0
redoubt_rejected_connections_total{reason="max_clients"} 1
redoubt_rejected_connections_total{reason="memory"} 0
redoubt_rejected_connections_total{reason="open_files"} 0
redoubt_rejected_connections_total{reason="tls"} 0
`
	if err := testutil.GatherAndCompare(reg, strings.NewReader(want), "redoubt_rejected_connections_total"); err != nil {
		t.Error(err)
	}
	for _, class := range []string{"read", "write", "admin"} {
		if got := observations(t, reg, "redoubt_command_latency_seconds", class); got != 1 {
			t.Errorf("class %s has %d observations, want 1", class, got)
		}
	}
}

func TestSnapshotResults(t *testing.T) {
	reg := prometheus.NewPedanticRegistry()
	s := New(reg).Snapshot
	s.Observe(SnapshotSend, 0.5, nil)
	s.Observe(SnapshotSend, 0.5, errors.New("link broke"))
	s.Observe(SnapshotSend, 0.5, errors.New("link broke"))
	if got := testutil.ToFloat64(s.done.WithLabelValues(SnapshotSend, "ok")); got != 1 {
		t.Errorf("ok = %v, want 1", got)
	}
	if got := testutil.ToFloat64(s.done.WithLabelValues(SnapshotSend, "error")); got != 2 {
		t.Errorf("error = %v, want 2", got)
	}
	if got := observations(t, reg, "redoubt_raft_snapshot_duration_seconds", SnapshotSend); got != 1 {
		t.Errorf("durations = %d, want only that of the successful one", got)
	}
}

func TestForgottenPeerLeavesNoSeries(t *testing.T) {
	reg := prometheus.NewPedanticRegistry()
	p := New(reg).Peer
	p.RoundTripSeconds("n2").Observe(0.001)
	p.RoundTripSeconds("n3").Observe(0.001)
	p.Forget("n2")
	n, err := testutil.GatherAndCount(reg, "redoubt_raft_peer_round_trip_seconds")
	if err != nil {
		t.Fatal(err)
	}
	if n != 1 {
		t.Errorf("%d peers remain, want only n3", n)
	}
}

func TestHistogramsAreClassicAndNative(t *testing.T) {
	reg := prometheus.NewPedanticRegistry()
	m := New(reg)
	m.WAL.FsyncSeconds.Observe(0.0001)
	families, err := reg.Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range families {
		if f.GetName() != "redoubt_wal_fsync_duration_seconds" {
			continue
		}
		h := f.GetMetric()[0].GetHistogram()
		if first := h.GetBucket()[0].GetUpperBound(); first != 50e-6 {
			t.Errorf("the first bucket ends at %v s, want 50 µs", first)
		}
		if len(h.GetPositiveDelta()) == 0 {
			t.Error("no native buckets")
		}
		return
	}
	t.Fatal("series not found")
}

func counted(t *testing.T, g prometheus.Gatherer, name string) float64 {
	t.Helper()
	families, err := g.Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range families {
		if f.GetName() == name {
			return f.GetMetric()[0].GetCounter().GetValue()
		}
	}
	t.Fatalf("%s not gathered", name)
	return 0
}

func observations(t *testing.T, g prometheus.Gatherer, name, label string) uint64 {
	t.Helper()
	families, err := g.Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range families {
		for _, m := range f.GetMetric() {
			if f.GetName() == name && m.GetLabel()[0].GetValue() == label {
				return m.GetHistogram().GetSampleCount()
			}
		}
	}
	t.Fatalf("%s{%s} not gathered", name, label)
	return 0
}
