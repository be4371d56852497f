package replica

import (
	"time"

	"redoubt/fsm"
	"redoubt/metrics"
	"redoubt/raft"
)

// newApplier connects the applier with the other parts of the node.
func (n *Node) newApplier(store *fsm.Store) *Applier {
	var a *Applier
	former := n.machine.reads.former
	n.audience.isNew = func() bool { return a.index > former.index || a.term > former.term }
	n.audience.index = func() uint64 { return a.index }
	n.audience.join(store)
	a = NewApplier(store, n.machine.handed, n.machine.handedTerm, n.machine.boot, ApplierHooks{
		Applied: func(a Applied) {
			n.holds(a.MemoryBytes, a.MemoryIsFull)
			n.post(n.appliedEvents.of(appliedEvent(a)))
		},
		Answered: func(b *Batch) {
			// The next command of this client must already see the new memory use.
			n.holds(a.Store().MemoryBytes(), a.Store().MemoryIsFull())
			waited := b.committed.Sub(b.began)
			n.metrics.Raft.CommitSeconds.Observe(waited.Seconds())
			n.config.Latency(EventCommit, waited)
		},
		Load: func(m raft.SnapshotMeta) (*fsm.Store, error) {
			began := time.Now()
			s, err := LoadSnapshot(n.config.DataDir, m, n.config.Store)
			took := time.Since(began)
			n.metrics.Snapshot.Observe(metrics.SnapshotRestore, took.Seconds(), err)
			n.config.Latency(EventLoadSnapshot, took)
			if file, ok, _ := n.config.DataDir.Snapshot(m.Index, m.Term); ok { // LoadSnapshot returns the same error
				n.noteSnapshot(&file)
			}
			if err == nil {
				n.installed.Store(m.Index)
				n.audience.missed(s.Index())
				n.audience.join(s)
			}
			return s, err
		},
		History: func(id string) { n.history.Store(id) },
		Failed:  n.commandFailed,
		Start:   n.startSnapshot,
		Drop:    func() { close(n.dropped) },
		Beside:  func(read func() ApplyItem) { n.wg.Go(func() { n.applies.push(read()) }) },
	})
	a.members = n.machine.snapshot.meta.Config
	return a
}

// holds records the memory use of the keyspace. Only the applier's goroutine calls it.
func (n *Node) holds(bytes int64, isFull bool) {
	n.memory.Store(bytes)
	n.memoryIsFull.Store(isFull)
	if bytes > n.memoryPeak.Load() {
		n.memoryPeak.Store(bytes)
	}
}

// runApplier executes rounds until the node stops.
func (n *Node) runApplier(a *Applier) {
	defer n.saveIfDiverged(a)
	defer a.DropSnapshot()
	for {
		select {
		case <-n.quit:
			return
		case <-n.applies.ready:
			began := time.Now()
			if err := a.Round(n.applies.take()); err != nil {
				n.fence(err)
				return
			}
			n.audience.reached(a.Index())
			n.metrics.Raft.ApplySeconds.Observe(time.Since(began).Seconds())
		}
	}
}
