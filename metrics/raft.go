package metrics

import "github.com/prometheus/client_golang/prometheus"

// Values of the reason label of redoubt_raft_proposals_failed_total.
const (
	FailedNotLeader = "not_leader" // certainly not executed: there was no leader, or it could not be reached
	// FailedOverloaded: certainly not executed: the leader is overloaded or is transferring leadership.
	FailedOverloaded = "overloaded"
	// FailedDiskFull: certainly not executed: the disk of this node or of the leader is almost full.
	FailedDiskFull       = "disk_full"
	FailedTooLarge       = "too_large"       // certainly not executed: the transaction is larger than the maximum entry
	FailedLostLeadership = "lost_leadership" // outcome unknown: the leader that received it is no longer the leader
	FailedTimeout        = "timeout"         // outcome unknown: no majority confirmed it within the command timeout
)

// Values of the path label of redoubt_raft_read_index_duration_seconds.
const (
	ReadQuorum   = "quorum"   // the leader asked a majority
	ReadFollower = "follower" // a follower asked the leader
	ReadLease    = "lease"    // the leader asked nobody, because it had a lease
)

// Values of the result label of redoubt_raft_trials_total.
const (
	LargePassed    = "passed"
	LargeOverLimit = "over_limit" // the command has exceeded a limit
	LargeNoRoom    = "no_room"    // the leader has run out of memory or disk
)

// Raft contains the counters of the replica. All methods are safe for concurrent use. Elections
// are counted by the raft core, and read at each scrape.
//
// A proposal is a batch: all writes of one pipeline. It becomes one log entry.
type Raft struct {
	LeaderChanges   prometheus.Counter
	Proposals       prometheus.Counter
	CommitSeconds   *Histogram
	ApplySeconds    *Histogram
	BatchEntries    *Histogram
	ReadIndexFailed prometheus.Counter

	ForwardedWrites, ForwardedReads prometheus.Counter

	proposalsFailed *prometheus.CounterVec
	largeWrites     *prometheus.CounterVec
	readIndex       *histograms
}

func newRaft(b *builder) *Raft {
	r := &Raft{
		LeaderChanges: b.counter("redoubt_raft_leader_changes_total", "Leader changes seen by this node."),
		Proposals:     b.counter("redoubt_raft_proposals_total", "Batches of writes from clients of this node."),
		proposalsFailed: b.counterVec("redoubt_raft_proposals_failed_total",
			"Batches of writes that were refused, or whose outcome is unknown.",
			"reason", FailedNotLeader, FailedOverloaded, FailedDiskFull,
			FailedTooLarge, FailedLostLeadership, FailedTimeout),
		largeWrites: b.counterVec("redoubt_raft_trials_total",
			"Large writes that this node has executed as the leader, by their result.",
			"result", LargePassed, LargeOverLimit, LargeNoRoom),
		CommitSeconds: b.histogram("redoubt_raft_commit_duration_seconds",
			"Time from a batch of writes of a client of this node to its commit.", fastSeconds()),
		ApplySeconds: b.histogram("redoubt_raft_apply_duration_seconds", "Time to apply all newly committed entries.",
			fastSeconds()),
		BatchEntries: b.histogram("redoubt_raft_batch_entries", "Entries per fsync of the log.",
			prometheus.ExponentialBuckets(1, 2, 12)),
		readIndex: b.histogramVec("redoubt_raft_read_index_duration_seconds",
			"Time until a majority or a lease has confirmed the index of a linearizable read and this node has applied it.",
			fastSeconds(), "path", ReadQuorum, ReadFollower, ReadLease),
		ReadIndexFailed: b.counter("redoubt_raft_read_index_failed_total",
			"Batches of reads refused because no leader could be confirmed."),
	}
	forwarded := b.counterVec("redoubt_forwarded_commands_total",
		"Commands for which a follower needed the leader: forwarded writes, and reads whose index it requested.",
		"kind", "write", "read")
	r.ForwardedWrites, r.ForwardedReads = forwarded.WithLabelValues("write"), forwarded.WithLabelValues("read")
	return r
}

// ProposalsFailed returns the counter of one reason.
func (r *Raft) ProposalsFailed(reason string) prometheus.Counter {
	return r.proposalsFailed.WithLabelValues(reason)
}

// LargeWrites returns the counter of one result.
func (r *Raft) LargeWrites(result string) prometheus.Counter {
	return r.largeWrites.WithLabelValues(result)
}

// ReadIndexSeconds returns the histogram of one path. Callers that use it often should keep it.
func (r *Raft) ReadIndexSeconds(path string) *Histogram {
	return r.readIndex.with(path)
}

// Peers contains the series of the connections to other members. Bytes and failures are read at
// each scrape.
type Peers struct {
	roundTrip *histograms
}

func newPeers(b *builder) *Peers {
	return &Peers{
		roundTrip: b.histogramVec("redoubt_raft_peer_round_trip_seconds",
			"Time from sending entries to the reply that they are on the follower's disk, leader only.",
			fastSeconds(), "peer"),
	}
}

// RoundTripSeconds returns the histogram of one peer. Callers should keep it.
func (p *Peers) RoundTripSeconds(peer string) *Histogram {
	return p.roundTrip.with(peer)
}

// Forget removes the series of a peer that has left the configuration.
func (p *Peers) Forget(peer string) { p.roundTrip.delete(peer) }
