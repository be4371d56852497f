package replica

import (
	"errors"
	"log/slog"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"redoubt/fsm"
	"redoubt/internal/await"
	"redoubt/metrics"
	"redoubt/raft"
	"redoubt/replica/applier"
	"redoubt/replica/batch"
	"redoubt/wal"
)

// applyLoop owns the applier, and runs its rounds.
type applyLoop struct {
	// These do not change after the start.
	config    *Config
	log       *slog.Logger
	metrics   *metrics.Metrics
	began     time.Time // start of this process, for the monotonic clock
	storage   *storage
	life      *lifecycle
	raft      *raftLoop
	snapshots *snapshotter
	disk      *diskWatcher
	fanout    fanout

	// Any goroutine may use these.
	applies      *queue[applier.Item]
	showsFailure atomic.Bool // a panic of a command was shown recently
	refused      atomic.Pointer[refusedEntry]
	saving       sync.Mutex // held while saveState writes a file

	// A round writes these, and any goroutine may read them.
	history          atomic.Value // a string, see Node.History
	memory           atomic.Int64
	memoryPeak       atomic.Int64
	memoryLimit      atomic.Int64
	limitIsByPinned  atomic.Bool
	memoryIsFull     atomic.Bool
	hasColdValues    atomic.Bool
	restrictsClients atomic.Bool // a client without a password may not do everything
	isPaused         atomic.Bool
	roundBegan       atomic.Int64  // in microseconds since began; 0: no round runs
	busyNs           atomic.Int64  // the time of all rounds that have ended
	viewsHeldSince   atomic.Int64  // since when reads of pipelines have held views; 0: they hold none
	progress         atomic.Uint64 // grows while the applier works within an entry
	installed        atomic.Uint64 // newest entry of the last snapshot that the leader has sent
	loading          atomic.Uint64 // the same for the one that is being loaded; usually 0

	script atomic.Pointer[runningScript] // a round writes it too

	applying    sync.Mutex // held during a round; guards all fields below
	applier     *applier.Applier
	wasStuck    bool
	diskHadRoom bool // before the execution that runs
	// lastingGarbageBytes is what no cleaning frees, and the error of the estimate. It is negative if keys share
	// values.
	lastingGarbageBytes int64
}

// newApplier connects the applier with the other parts of the node.
func (l *applyLoop) newApplier(rec *wal.Recovered, store *fsm.Store, boot uint64) *applier.Applier {
	var a *applier.Applier
	lastIndex, lastTerm := rec.Last()
	l.fanout.isNew = func() bool { return a.Index() > lastIndex || a.Term() > lastTerm }
	l.fanout.index = func() uint64 { return a.Index() }
	l.fanout.join(store)
	store.TakeAccesses(l.storage.accesses)
	a = applier.New(store, rec.Snapshot, boot, applier.Hooks{
		Applied: func(a applier.Applied) {
			l.recordMemory(a.Fullness)
			l.recordViews(a.HoldsViews)
			l.hasColdValues.Store(a.HasColdValues)
			l.config.Heap.NoteKeys(a.MaxPinnedBytes, a.PinnedBytes)
			l.raft.post(l.raft.appliedEvents.of(appliedEvent(a)))
		},
		Answered: func(b *batch.Batch) {
			// The next command of this client must already see the new memory use.
			l.recordMemory(a.Store().Fullness())
			waited := duration(b.CommittedMicros - b.BeganMicros)
			for range max(1, len(b.Bundled)) {
				l.metrics.Raft.CommitSeconds.Observe(waited.Seconds())
			}
			l.config.Latency(EventCommit, waited)
		},
		Confirmed: func() { l.recordMemory(a.Store().Fullness()) },
		Load:      l.loadSnapshot,
		Discard:   l.storage.values.Files.Discard,
		History:   func(id string) { l.history.Store(id) },
		Failed:    l.commandFailed,

		DiskRoom:     l.diskRoom,
		LargeCommand: l.countLargeCommand,
		Polled:       func() { l.guardEntry(0, true) },

		IsScriptKilled: l.isScriptKilled,
		ScriptEnded:    l.scriptEnded,

		Executed: func(done []*applier.Execution) {
			l.memory.Store(a.Store().MemoryBytes()) // for checkValueFiles
			l.raft.inTurn(func() { l.raft.machine.Executed(done) })
		},
		Accesses: func(report []byte) { l.raft.inTurn(func() { l.raft.machine.ReportAccesses(report) }) },

		LacksRoom:     func() bool { return l.lacksRoom(a) },
		SnapshotIndex: l.snapshots.newestSnapshot,
		IsStopping:    l.life.isStopping,

		NowMs: func() int64 { return time.Since(l.began).Milliseconds() },
		NowNs: func() int64 { return time.Since(l.began).Nanoseconds() },
		NeedsViewsMemory: func(isOldRead bool) bool {
			return (isOldRead || l.isLoading()) && l.config.Heap.IsShort()
		},
		NeedsViewsFiles: l.needsViewsFiles,
		BeginLongRead:   l.config.Heap.Views.BeginLongRead,

		Start:      l.snapshots.startSnapshot,
		Drop:       func() { close(l.snapshots.dropped) },
		Later:      func(item applier.Item) { l.applies.push(item) },
		Background: l.runInBackground,

		EditQueued: l.applies.edit,
	})
	a.MaxSlowReads = l.config.Heap.Views.MaxLongReads(min(runtime.NumCPU(), runtime.GOMAXPROCS(0)))
	return a
}

// loadSnapshot is applier.Hooks.Load.
func (l *applyLoop) loadSnapshot(m raft.SnapshotMeta) (*fsm.Store, error) {
	if l.refused.Swap(nil) != nil { // or the leader would send the next snapshot during the load
		l.noteStuck(false)
	}
	began, loader := time.Now(), l.storage.loader()
	head, file, err := loader.LoadWithoutKeys(m)
	if err != nil {
		return nil, err
	}
	l.snapshots.noteSnapshot(&file)
	l.loading.Store(m.Index)
	defer l.loading.Store(0)
	loader.Check = l.checkLoad
	s, _, err := loader.Install(m)
	took := time.Since(began)
	l.metrics.Snapshot.Observe(metrics.SnapshotRestore, took.Seconds(), err)
	l.config.Latency(EventLoadSnapshot, took)
	if err != nil {
		return head, err
	}
	l.snapshots.savedHead.Store(new(HeadOf(m.Index, s)))
	l.installed.Store(m.Index)
	l.fanout.reached(l.applier.Index())
	l.fanout.missed(s.Index())
	l.fanout.join(s)
	return s, nil
}

func (l *applyLoop) runInBackground(read func() applier.Item) {
	l.life.wg.Go(func() { l.applies.push(read()) })
}

// recordMemory records the memory use of the keyspace. Only the applier calls it.
func (l *applyLoop) recordMemory(f fsm.Fullness) {
	l.memory.Store(f.UsedBytes)
	l.memoryLimit.Store(f.LimitBytes)
	l.limitIsByPinned.Store(f.IsByPinned)
	l.memoryIsFull.Store(f.IsFull)
	if f.UsedBytes > l.memoryPeak.Load() {
		l.memoryPeak.Store(f.UsedBytes)
	}
}

// The applier runs in rounds, one at a time. An event loop runs the rounds that have a batch of its
// connections, because it must wake up for the replies anyway. A goroutine runs all others. The goroutines
// that read messages or write the log never run a round, because a slow command would then delay heartbeats.

// enqueue passes items to the applier, and wakes somebody who runs it.
func (l *applyLoop) enqueue(items []applier.Item) {
	waiter := waiterOf(items) // first, because a round changes the items
	l.applies.add(items...)
	if waiter != nil {
		waiter.Nudge()
	} else {
		l.applies.wake()
	}
}

// isQueued reports whether an item waits for the next round. It must be of a comparable type.
func (l *applyLoop) isQueued(item applier.Item) bool {
	return l.applies.contains(func(queued applier.Item) bool { return queued == item })
}

// spillSoon may be called again and again while the applier is blocked.
func (l *applyLoop) spillSoon() {
	if !l.isQueued(applier.Spill{}) {
		l.applies.add(applier.Spill{})
	}
	l.applies.wake()
}

// waiterOf returns the Waiter of one of the batches in items, or nil.
func waiterOf(items []applier.Item) batch.Waiter {
	for _, item := range items {
		var b *batch.Batch
		switch it := item.(type) {
		case *applier.ApplyEntry:
			b = it.Batch
		case *applier.Execution:
			b = it.Batch
		case *applier.ConfirmedReads:
			b = it.Batches[0]
		case applier.LocalRead:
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
func (l *applyLoop) applyRounds() {
	for range maxTurns {
		if l.applies.isEmpty() || !l.applying.TryLock() {
			return
		}
		l.applyRound()
		l.applying.Unlock()
	}
	if !l.applies.isEmpty() {
		l.applies.wake()
	}
}

// applyRound executes all waiting items. The caller holds l.applying.
func (l *applyLoop) applyRound() {
	if await.IsClosed(l.life.quit) {
		return
	}
	began := time.Now()
	l.applier.UpMs = began.Sub(l.began).Milliseconds()
	l.roundBegan.Store(max(1, began.Sub(l.began).Microseconds()))
	defer l.roundBegan.Store(0)
	items := l.applies.take()
	l.fanout.beginRound()
	if err := l.applier.Round(items); err != nil {
		if !errors.Is(err, applier.ErrInterrupted) {
			l.life.fence(err)
		}
		return
	}
	l.notePause()
	l.fanout.reached(l.applier.Index())
	took := time.Since(began)
	l.busyNs.Add(int64(took))
	l.metrics.Raft.ApplySeconds.Observe(took.Seconds())
}

// isInLongRound may be called by any goroutine.
func (l *applyLoop) isInLongRound() bool {
	const longRound = 100 * time.Millisecond
	began := l.roundBegan.Load()
	return began != 0 && time.Since(l.began)-duration(began) > longRound
}

// maxViewsAge: a client that reads slowly holds the views of its pipeline, which keep old data in memory. After
// this time, other pipelines get none. So all views are from about one moment, and share that data.
const maxViewsAge = time.Second

// ViewsHeldSince returns the uptime in microseconds since which reads of pipelines have held views; 0: they hold none.
func (n *Node) ViewsHeldSince() int64 { return n.apply.viewsHeldSince.Load() }

func (l *applyLoop) recordViews(areHeld bool) {
	switch since := l.viewsHeldSince.Load(); {
	case areHeld && since == 0:
		l.viewsHeldSince.Store(max(1, time.Since(l.began).Microseconds()))
	case !areHeld && since != 0:
		l.viewsHeldSince.Store(0)
	}
}

// run runs the rounds that no event loop runs, until the node stops.
func (l *applyLoop) run() {
	for {
		select {
		case <-l.life.quit:
			l.applying.Lock() // no round follows
			l.applier.DropSnapshot()
			l.saveIfDiverged(l.applier)
			l.saveAccesses()
			return
		case <-l.applies.ready:
			l.applyRounds()
		}
	}
}

func (l *applyLoop) saveAccesses() {
	if l.life.err() != nil {
		return
	}
	if err := l.config.DataDir.SaveAccesses(l.applier.Store().AccessesToSave()); err != nil {
		l.log.Warn("the accesses for LRU and LFU are not saved", "event", "disk", "err", err)
	}
}
