package machine

// An entry in the log must be executed, on all nodes and again at a start. Clients that repeat a slow write after
// their timeout would add such work faster than the applier can do it. So while the writes of a node wait long for its
// applier, it holds new ones back. Those of clients that give up then never reach the log.
//
// Only the writes of this node count. Otherwise the clients of other nodes could hold its own back for ever.

// longBacklogMs is how long a committed write may wait for the applier.
const longBacklogMs = 250

// ownBacklog has the entries of this node that the applier has got.
type ownBacklog struct {
	newest  uint64
	timed   uint64 // the entry that was the newest at timedMs
	timedMs int64
	isLong  bool // until it is empty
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
		if !held.isGivenUp(m.upMs()) {
			held.deadlineMs = max(held.deadlineMs, m.upMs()+m.limits.TimeoutMs)
		}
	}
}
