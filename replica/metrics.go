package replica

import (
	"time"

	"redoubt/fsm/command"
	"redoubt/metrics"
	"redoubt/raft"
	"redoubt/replica/applier"
	"redoubt/replica/batch"
	"redoubt/replica/machine"
	"redoubt/resp"
)

// roundTrip measures how long an append takes to reach a follower's disk and return. It measures one
// append at a time. Like everything here except count, it belongs to the turn.
type roundTrip struct {
	index   uint64 // of the last entry of the append; 0 = no measurement
	began   time.Time
	seconds interface{ Observe(float64) }
}

// observeSend starts a measurement when an append leaves.
func (r *raftLoop) observeSend(m *raft.Message) {
	if m.Type != raft.MsgAppend || len(m.Entries) == 0 {
		return
	}
	p := r.roundTrips[m.To]
	if p == nil {
		p = &roundTrip{seconds: r.metrics.Peer.RoundTripSeconds(string(m.To))}
		r.roundTrips[m.To] = p
	}
	if p.index == 0 {
		p.index, p.began = m.Entries[len(m.Entries)-1].Index, r.now
	}
}

// observeReceive ends the measurement when the follower confirms the append.
func (r *raftLoop) observeReceive(m *raft.Message) {
	if m.Type != raft.MsgAppendReply {
		return
	}
	p := r.roundTrips[m.From]
	switch {
	case p == nil || p.index == 0:
	case m.Reject:
		p.index = 0
	case m.Index >= p.index:
		p.seconds.Observe(r.now.Sub(p.began).Seconds())
		p.index = 0
	}
}

// dropRoundTrip cancels a measurement that will get no reply.
func (r *raftLoop) dropRoundTrip(id raft.NodeID) {
	if p := r.roundTrips[id]; p != nil {
		p.index = 0
	}
}

// forget deletes the metrics of removed members.
func (r *raftLoop) forget(old, now []raft.Member) {
	for _, m := range old {
		if _, ok := member(&raft.Configuration{Members: now}, m.ID); !ok {
			delete(r.roundTrips, m.ID)
			r.metrics.Peer.Forget(string(m.ID))
		}
	}
}

// observeApply records when a batch is committed or a read is confirmed.
func (r *raftLoop) observeApply(item applier.Item) {
	now := r.machine.UpMicros
	switch it := item.(type) {
	case *applier.ApplyEntry:
		if it.Batch != nil {
			it.Batch.CommittedMicros = now
		}
	case *applier.ConfirmedReads:
		path := r.followerReads
		if it.ByLease {
			path = r.leaseReads
		} else if r.machine.Leads() {
			path = r.leaderReads
		}
		path.Observe(duration(now - it.Batches[0].BeganMicros).Seconds())
	}
}

func duration[T machine.Micros | int64](t T) time.Duration {
	return time.Duration(t) * time.Microsecond
}

// count counts a batch by its outcome. It runs in the goroutine of the connection.
func (n *Node) count(b *batch.Batch) {
	m := n.metrics.Raft
	if b.HasWrites() {
		m.Proposals.Inc()
	}
	failure, hasFailed := b.Failure()
	switch {
	case !hasFailed:
	case b.HasWrites():
		m.ProposalsFailed(n.whyFailed(failure)).Inc()
	case resp.ErrorReply(failure.Refusal).Code() == "CLUSTERDOWN":
		m.ReadIndexFailed.Inc()
	}
	if failure.Refusal != "" || n.raft.recent.Load().Role == raft.Leader {
		return
	}
	writes, reads := 0, 0
	for i := range b.Commands {
		switch b.Commands[i].Class() {
		case command.Write:
			writes++
		case command.Read:
			reads++
		}
	}
	m.ForwardedWrites.Add(float64(writes))
	if !n.local(b) {
		m.ForwardedReads.Add(float64(reads))
	}
}

// local reports whether the reads of b need no leader.
func (n *Node) local(b *batch.Batch) bool {
	return !b.HasWrites() &&
		(b.Reads == batch.ReadsLocal || b.Reads == batch.ReadsAsConfigured && n.config.LocalReads)
}

func (n *Node) whyFailed(f batch.Failure) string {
	recent := n.raft.recent.Load()
	switch {
	case f.IsUncertain && recent.Term != f.Term:
		return metrics.FailedLostLeadership
	case f.IsUncertain:
		return metrics.FailedTimeout
	case f.Refusal == resp.ErrMisconf || f.Refusal == resp.ErrMisconfHere:
		return metrics.FailedDiskFull
	case f.Refusal == resp.ErrEntryTooLarge:
		return metrics.FailedTooLarge
	case f.WasBusy && recent.Leader != "":
		return metrics.FailedOverloaded
	}
	return metrics.FailedNotLeader
}
