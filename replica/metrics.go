package replica

import (
	"time"

	"redoubt/fsm/command"
	"redoubt/metrics"
	"redoubt/raft"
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
func (n *Node) observeSend(m *raft.Message) {
	if m.Type != raft.MsgAppend || len(m.Entries) == 0 {
		return
	}
	p := n.roundTrips[m.To]
	if p == nil {
		p = &roundTrip{seconds: n.metrics.Peer.RoundTripSeconds(string(m.To))}
		n.roundTrips[m.To] = p
	}
	if p.index == 0 {
		p.index, p.began = m.Entries[len(m.Entries)-1].Index, n.now
	}
}

// observeReceive ends the measurement when the follower confirms the append.
func (n *Node) observeReceive(m *raft.Message) {
	if m.Type != raft.MsgAppendReply {
		return
	}
	p := n.roundTrips[m.From]
	switch {
	case p == nil || p.index == 0:
	case m.Reject:
		p.index = 0
	case m.Index >= p.index:
		p.seconds.Observe(n.now.Sub(p.began).Seconds())
		p.index = 0
	}
}

// dropRoundTrip cancels a measurement that will get no reply.
func (n *Node) dropRoundTrip(id raft.NodeID) {
	if p := n.roundTrips[id]; p != nil {
		p.index = 0
	}
}

// forget deletes the metrics of removed members.
func (n *Node) forget(old, now []raft.Member) {
	for _, m := range old {
		if _, ok := member(&raft.Configuration{Members: now}, m.ID); !ok {
			delete(n.roundTrips, m.ID)
			n.metrics.Peer.Forget(string(m.ID))
		}
	}
}

// observeApply records when a batch is committed or a read is confirmed.
func (n *Node) observeApply(item machine.ApplyItem) {
	now := machine.Micros(n.machine.UpMicros)
	switch it := item.(type) {
	case *machine.ApplyEntry:
		if it.Batch != nil {
			it.Batch.Committed = now
		}
	case *machine.ConfirmedReads:
		path := n.followerReads
		if it.ByLease {
			path = n.leaseReads
		} else if n.machine.Leads() {
			path = n.leaderReads
		}
		path.Observe(duration(now - it.Batches[0].Began).Seconds())
	}
}

func duration(t machine.Micros) time.Duration { return time.Duration(t) * time.Microsecond }

// count counts a batch by its outcome. It runs in the goroutine of the connection.
func (n *Node) count(b *machine.Batch) {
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
	if failure.Refusal != "" || n.recent.Load().Role == raft.Leader {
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
func (n *Node) local(b *machine.Batch) bool {
	return !b.HasWrites() &&
		(b.Reads == machine.ReadsLocal || b.Reads == machine.ReadsAsConfigured && n.config.LocalReads)
}

func (n *Node) whyFailed(f machine.Failure) string {
	recent := n.recent.Load()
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
