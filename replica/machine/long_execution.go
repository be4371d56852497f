package machine

import (
	"slices"

	"redoubt/replica/batch"
	"redoubt/replica/peer"
	"redoubt/resp"
)

// All writes wait while the leader executes a long command. They do not time out as long as its applier shows progress.
// The leader says so in its messages.

const (
	// maxStallMs is how long the cluster waits for an applier that shows no progress.
	maxStallMs = 30_000
	// maxLostLeaders keeps a command that ends its leader from ending all members in turn.
	maxLostLeaders = 2
)

// longExecution is what a node knows about the work of the leader's applier.
type longExecution struct {
	lastsUntilMs int64 // as far as a follower has heard

	// Only used by the leader.
	progress   uint64
	progressMs int64 // when it last changed
}

// noteProgress is called in each turn.
func (m *Machine) noteProgress() {
	if progress := m.applied + m.ApplierProgress; progress != m.execution.progress {
		m.execution.progress, m.execution.progressMs = progress, m.upMs()
	}
}

// isExecuting reports whether the applier of this leader works on a long execution, and shows progress.
func (m *Machine) isExecuting() bool {
	s, progressMs := &m.staging, m.execution.progressMs
	return len(s.lent) > 0 && progressMs > s.lent[0].HandedMs+longBacklogMs && m.upMs()-progressMs < maxStallMs
}

// reportExecuting completes a message.
func (m *Machine) reportExecuting(msg *peer.Message) {
	if !m.hasLateEntry() && (!m.reads.areEarly || !m.Leads()) {
		return
	}
	msg.Marks |= peer.HasLateEntry
	if m.isExecuting() && !m.hasNoRoom() {
		msg.Marks |= peer.IsExecuting
	}
}

// heardExecuting is called for each message.
func (m *Machine) heardExecuting(msg *peer.Message) {
	if leader, _ := m.Core.Leader(); msg.From != leader {
		return
	}
	m.heardLateEntry(msg)
	if msg.Marks&peer.IsExecuting != 0 {
		m.execution.lastsUntilMs = m.upMs() + m.limits.TimeoutMs/2
	}
}

// awaitExecution extends the timeouts during a long execution.
func (m *Machine) awaitExecution() {
	isHeld := m.isExecuting() || m.upMs() < m.execution.lastsUntilMs
	if leader, _ := m.Core.Leader(); leader == "" || !isHeld || m.diskHangs() || m.hasNoRoom() {
		return
	}
	batches := slices.Concat(m.waiting, m.refused, m.long.queue)
	for _, seq := range sortedKeys(m.pending) {
		batches = append(batches, m.pending[seq])
	}
	for _, b := range append(batches, m.reads.batches()...) {
		if !b.IsGivenUp(m.upMs()) {
			b.DeadlineMs = max(b.DeadlineMs, m.upMs()+m.limits.TimeoutMs)
		}
	}
}

// retryAfterLostLeader proposes a batch again whose leader has not committed it.
func (m *Machine) retryAfterLostLeader(b *batch.Batch) {
	if !b.Link.IsStagedRead {
		b.Proposal.LostLeaders++
	}
	if b.Proposal.LostLeaders == maxLostLeaders {
		b.Fail(resp.ErrLeadersLost)
		return
	}
	m.waiting = append(m.waiting, b)
}
