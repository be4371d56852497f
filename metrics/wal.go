package metrics

import "github.com/prometheus/client_golang/prometheus"

// WAL contains the series of the write-ahead log.
type WAL struct {
	FsyncSeconds *Histogram
	WriteSeconds *Histogram
	WrittenBytes prometheus.Counter
	TornRecords  prometheus.Counter
}

func newWAL(b *builder) *WAL {
	return &WAL{
		FsyncSeconds: b.histogram("redoubt_wal_fsync_duration_seconds", "Duration of an fsync of the write-ahead log.",
			fastSeconds()),
		WriteSeconds: b.histogram("redoubt_wal_write_duration_seconds",
			"Duration of the write to the write-ahead log before each fsync.", fastSeconds()),
		WrittenBytes: b.counter("redoubt_wal_written_bytes_total", "Bytes appended to the write-ahead log."),
		TornRecords: b.counter("redoubt_wal_truncated_records_total",
			"Unfinished records after a crash that were cut off from the log at the start."),
	}
}

// Values of the op label of the redoubt_raft_snapshot series.
const (
	SnapshotCreate  = "create"  // written from this node's keyspace
	SnapshotSend    = "send"    // sent to a follower
	SnapshotReceive = "receive" // received from the leader
	SnapshotRestore = "restore" // loaded into the keyspace
)

// Snapshot counts operations on snapshots.
type Snapshot struct {
	done    *prometheus.CounterVec
	seconds *histograms
}

func newSnapshot(b *builder) *Snapshot {
	ops := []string{SnapshotCreate, SnapshotSend, SnapshotReceive, SnapshotRestore}
	s := &Snapshot{
		done: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "redoubt_raft_snapshots_total", Help: "Snapshot operations.",
		}, []string{"op", "result"}),
		seconds: b.histogramVec("redoubt_raft_snapshot_duration_seconds", "Duration of snapshot operations.",
			slowSeconds(), "op", ops...),
	}
	b.add(s.done, "counter", "redoubt_raft_snapshots_total", "Snapshot operations.", "op", "result")
	for _, op := range ops {
		s.done.WithLabelValues(op, "ok")
		s.done.WithLabelValues(op, "error")
	}
	return s
}

// Observe records a finished operation with its result. The duration of a failed operation is
// not measured.
func (s *Snapshot) Observe(op string, seconds float64, err error) {
	if err != nil {
		s.done.WithLabelValues(op, "error").Inc()
		return
	}
	s.done.WithLabelValues(op, "ok").Inc()
	s.seconds.with(op).Observe(seconds)
}
