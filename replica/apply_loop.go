package replica

import (
	"errors"
	"time"

	"redoubt/fsm"
	"redoubt/metrics"
	"redoubt/raft"
	"redoubt/replica/machine"
	"redoubt/wal"
)

// newApplier connects the applier with the other parts of the node.
func (n *Node) newApplier(rec *wal.Recovered, store *fsm.Store) *machine.Applier {
	var a *machine.Applier
	lastIndex, lastTerm := rec.Last()
	n.fanout.isNew = func() bool { return a.Index() > lastIndex || a.Term() > lastTerm }
	n.fanout.index = func() uint64 { return a.Index() }
	n.fanout.join(store)
	store.TakeAccesses(n.storage.accesses)
	a = machine.NewApplier(store, rec.Snapshot, n.machine.Boot(), machine.ApplierHooks{
		Applied: func(a machine.Applied) {
			n.recordMemory(a.Fullness)
			n.recordViews(a.HoldsViews)
			n.hasColdValues.Store(a.HasColdValues)
			n.config.Heap.NoteKeys(a.MaxPinnedBytes, a.PinnedBytes)
			n.post(n.appliedEvents.of(appliedEvent(a)))
		},
		Answered: func(b *machine.Batch) {
			// The next command of this client must already see the new memory use.
			n.recordMemory(a.Store().Fullness())
			waited := duration(b.Committed - b.Began)
			n.metrics.Raft.CommitSeconds.Observe(waited.Seconds())
			n.config.Latency(EventCommit, waited)
		},
		Load:    n.loadSnapshot,
		Discard: n.storage.values.Files.Discard,
		History: func(id string) { n.history.Store(id) },
		Failed:  n.commandFailed,

		Trying: n.beginTrial,
		Tried:  n.endTrial,
		Reload: n.reload,
		Polled: func() { n.applierProgress.Add(1) },

		Victims:  func(entry []byte) { n.post(victimsEvent(entry)) },
		Accesses: func(report []byte) { n.post(accessesEvent(report)) },

		LacksRoom:     func() bool { return n.lacksRoom(a) },
		SnapshotIndex: n.newestSnapshot,
		IsStopping:    n.isStopping,

		NowMs: func() int64 { return time.Since(n.began).Milliseconds() },
		NeedsViewsMemory: func(isOldRead bool) bool {
			return (isOldRead || n.isLoading()) && n.config.Heap.IsShort()
		},
		NeedsViewsFiles: n.needsViewsFiles,
		BeginLongRead:   n.config.Heap.BeginLongRead,

		Start:  n.startSnapshot,
		Drop:   func() { close(n.dropped) },
		Later:  func(item machine.ApplyItem) { n.applies.push(item) },
		Beside: n.runBeside,

		EditQueued: n.applies.edit,
	})
	return a
}

// loadSnapshot is ApplierHooks.Load.
func (n *Node) loadSnapshot(m raft.SnapshotMeta) (*fsm.Store, error) {
	began, loader := time.Now(), n.storage.loader()
	head, file, err := loader.LoadWithoutKeys(m)
	if err != nil {
		return nil, err
	}
	n.noteSnapshot(&file)
	n.load.Store(&machine.SnapshotLoad{Index: m.Index, Level: head.Level()})
	defer n.load.Store(nil)
	loader.Check = n.checkLoad
	s, _, err := loader.Install(m)
	took := time.Since(began)
	n.metrics.Snapshot.Observe(metrics.SnapshotRestore, took.Seconds(), err)
	n.config.Latency(EventLoadSnapshot, took)
	if err != nil {
		return head, err
	}
	n.savedHead.Store(new(HeadOf(m.Index, s)))
	n.installed.Store(m.Index)
	n.fanout.reached(n.applier.Index())
	n.fanout.missed(s.Index())
	n.fanout.join(s)
	return s, nil
}

func (n *Node) runBeside(read func() machine.ApplyItem) {
	n.wg.Go(func() { n.applies.push(read()) })
}

// recordMemory records the memory use of the keyspace. Only the applier calls it.
func (n *Node) recordMemory(f fsm.Fullness) {
	n.memory.Store(f.UsedBytes)
	n.memoryLimit.Store(f.LimitBytes)
	n.limitIsByPinned.Store(f.IsByPinned)
	n.memoryIsFull.Store(f.IsFull)
	if f.UsedBytes > n.memoryPeak.Load() {
		n.memoryPeak.Store(f.UsedBytes)
	}
}

// The applier runs in rounds, one at a time. An event loop runs the rounds that have a batch of its
// connections, because it must wake up for the replies anyway. A goroutine runs all others. The goroutines
// that read messages or write the log never run a round, because a slow command would then delay heartbeats.

// enqueueApply passes items to the applier, and wakes somebody who runs it.
func (n *Node) enqueueApply(items []machine.ApplyItem) {
	waiter := waiterOf(items) // first, because a round changes the items
	n.applies.add(items...)
	if waiter != nil {
		waiter.Nudge()
	} else {
		n.applies.wake()
	}
}

// isQueued reports whether an item waits for the next round. It must be of a comparable type.
func (n *Node) isQueued(item machine.ApplyItem) bool {
	return n.applies.contains(func(queued machine.ApplyItem) bool { return queued == item })
}

// spillSoon may be called again and again while the applier is blocked.
func (n *Node) spillSoon() {
	if !n.isQueued(machine.Spill{}) {
		n.applies.add(machine.Spill{})
	}
	n.applies.wake()
}

// waiterOf returns the Waiter of one of the batches in items, or nil.
func waiterOf(items []machine.ApplyItem) machine.Waiter {
	for _, item := range items {
		var b *machine.Batch
		switch it := item.(type) {
		case *machine.ApplyEntry:
			b = it.Batch
		case *machine.ConfirmedReads:
			b = it.Batches[0]
		case machine.LocalRead:
			b = it.Batch
		}
		if b != nil && b.Waiter != nil {
			return b.Waiter
		}
	}
	return nil
}

// applyRounds runs the applier, unless another goroutine is doing so: after its round that one looks for
// more items.
func (n *Node) applyRounds() {
	for range maxTurns {
		if n.applies.isEmpty() || !n.applying.TryLock() {
			return
		}
		n.applyRound()
		n.applying.Unlock()
	}
	if !n.applies.isEmpty() {
		n.applies.wake()
	}
}

// applyRound executes all waiting items. The caller holds n.applying.
func (n *Node) applyRound() {
	if isClosed(n.quit) {
		return
	}
	began := time.Now()
	n.applier.UpMs = began.Sub(n.began).Milliseconds()
	n.roundBegan.Store(max(1, began.Sub(n.began).Microseconds()))
	defer n.roundBegan.Store(0)
	items := n.applies.take()
	if err := n.applier.Round(items); err != nil {
		if !errors.Is(err, machine.ErrInterrupted) {
			n.fence(err)
		}
		return
	}
	n.notePause()
	n.fanout.reached(n.applier.Index())
	n.metrics.Raft.ApplySeconds.Observe(time.Since(began).Seconds())
}

// maxViewsAge: a client that reads slowly holds the views of its pipeline, which keep old data in memory. After
// this time, other pipelines get none. So all views are from about one moment, and share that data.
const maxViewsAge = time.Second

// ViewsHeldSince returns since when reads of pipelines have held views without a break; 0: they hold none.
func (n *Node) ViewsHeldSince() machine.Micros { return machine.Micros(n.viewsHeldSince.Load()) }

func (n *Node) recordViews(areHeld bool) {
	switch since := n.ViewsHeldSince(); {
	case areHeld && since == 0:
		n.viewsHeldSince.Store(max(1, time.Since(n.began).Microseconds()))
	case !areHeld && since != 0:
		n.viewsHeldSince.Store(0)
	}
}

// runApplier runs the rounds that no event loop runs, until the node stops.
func (n *Node) runApplier() {
	for {
		select {
		case <-n.quit:
			n.applying.Lock() // no round follows
			n.applier.DropSnapshot()
			n.saveIfDiverged(n.applier)
			n.saveAccesses()
			return
		case <-n.applies.ready:
			n.applyRounds()
		}
	}
}

func (n *Node) saveAccesses() {
	if n.Err() != nil {
		return
	}
	if err := n.config.DataDir.SaveAccesses(n.applier.Store().AccessesToSave()); err != nil {
		n.log.Warn("the accesses for LRU and LFU are not saved", "event", "disk", "err", err)
	}
}
