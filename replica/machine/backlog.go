package machine

import (
	"cmp"
	"slices"

	"redoubt/replica/batch"
)

// Each member must apply what is in the log. Clients that repeat a slow write after their timeout would add such work
// faster than the applier can do it. So while the writes of a node wait long for its applier, it holds new ones back.
// Those of clients that give up then never reach the log.
//
// Only the writes of this node count. Otherwise the clients of other nodes could hold its own back for ever.
//
// Of many slow writes, the leader executes only the first ones (applier/ahead.go). Their clients get their
// replies first, and would be the first again. So new writes wait a moment for the postponed ones, and those keep their
// order.

const (
	// longBacklogMs is how long a committed write may wait for the applier.
	longBacklogMs = 250
	// postponedReturnMs is the time in which connections submit their postponed batches again.
	postponedReturnMs = 20
)

// ownBacklog has the entries of this node that the applier has got.
type ownBacklog struct {
	newest  uint64
	timed   uint64 // the entry that was the newest at timedMs
	timedMs int64
	isLong  bool // until it is empty

	returnEndsMs int64 // until then, postponed batches are expected back
}

// awaitPostponed holds new writes back if the newest round has postponed a batch. Call it before m.applied changes.
func (m *Machine) awaitPostponed(postponedIndex uint64) {
	if postponedIndex > m.applied {
		m.backlog.returnEndsMs = m.upMs() + postponedReturnMs
	}
}

func (m *Machine) awaitsPostponed() bool { return m.upMs() < m.backlog.returnEndsMs }

// sortPostponedFirst puts postponed batches first, the oldest in front. The others keep their order at the end,
// because their PostponedAt-1 wraps around to the highest number.
func sortPostponedFirst(batches []*batch.Batch) {
	if slices.ContainsFunc(batches, func(b *batch.Batch) bool { return b.PostponedAt > 0 }) {
		byEntry := func(a, b *batch.Batch) int { return cmp.Compare(a.PostponedAt-1, b.PostponedAt-1) }
		slices.SortStableFunc(batches, byEntry)
	}
}

// holdsWrites reports whether new writes must wait for the applier.
func (m *Machine) holdsWrites() bool { return m.backlog.isLong && m.applied < m.backlog.newest }

// addToBacklog is called when the applier gets an entry of this node.
func (m *Machine) addToBacklog(index uint64) {
	m.backlog.isLong = m.holdsWrites()
	m.backlog.newest = index
}

// watchBacklog decides whether the backlog is long. It also extends the timeouts of held writes, because the queue of
// the applier has no timeout either. It does not if that queue is full, or if the node has another problem.
func (m *Machine) watchBacklog() {
	b := &m.backlog
	if m.applied >= b.timed {
		b.timed, b.timedMs = b.newest, m.upMs()
	}
	b.isLong = m.holdsWrites() || m.upMs()-b.timedMs > longBacklogMs
	if !b.isLong || !m.canPropose() || m.problems.Has(ProblemNoRoomForValues) || m.diskHangs() {
		return
	}
	if m.Core.AwaitsApplier() && m.snapshotGraceMs() == 0 {
		return
	}
	for _, held := range m.waiting {
		if !held.IsGivenUp(m.upMs()) {
			held.DeadlineMs = max(held.DeadlineMs, m.upMs()+m.limits.TimeoutMs)
		}
	}
}
