package replica

import (
	"bytes"
	"hash/crc32"
	"sync/atomic"
	"time"

	"redoubt/fsm"
	"redoubt/metrics"
	"redoubt/raft"
	"redoubt/replica/machine"
	"redoubt/resp"
	"redoubt/wal"
)

// The leader executes a large command before it appends it, see machine/trial.go. This file ends such a trial if the
// node runs out of memory or disk. The other members must finish what has passed, so it ends before the node is in
// danger: the heap has reached its own limit, or the values have reached the reserve of the log.
//
// A follower may still need more memory for the command than the leader did. It does not pass its limit either. It
// waits for a snapshot of the leader, which has the result.

// reloadPause is the time between two looks at what other goroutines do.
const reloadPause = 10 * time.Millisecond

// watchTrial is called when the applier has asked for memory, and again and again during a long entry.
func (l *applyLoop) watchTrial(bytes int, fits bool) {
	if l.applier.IsInEntry() {
		l.progress.Add(1)
	}
	switch {
	case l.applier.IsTrying():
		l.failTrialIfShort(fits)
	case l.workingApplier().RepeatsTrial() && !fits && l.raft.recent.Load().Role != raft.Leader:
		l.waitWhileStuck(func() bool {
			return l.raft.recent.Load().Role != raft.Leader && l.config.Heap.StillLacksRoom(bytes)
		})
	}
}

func (l *applyLoop) failTrialIfShort(fits bool) {
	switch isFull := l.storage.values.Files.IsFull(); {
	case isFull && (l.trialHadRoom || !fits): // a deletion on a short disk may go on in memory
		l.applier.FailTrial(resp.ErrNoDiskInTrial)
	case !fits:
		l.applier.FailTrial(resp.ErrNoMemoryInTrial)
	}
}

// beginTrial is ApplierHooks.Trying.
func (l *applyLoop) beginTrial() { l.trialHadRoom = !l.raft.recent.Load().DiskFull }

// endTrial is ApplierHooks.Tried.
func (l *applyLoop) endTrial(errText string) {
	result := metrics.TrialOverLimit
	switch errText {
	case "":
		result = metrics.TrialPassed
	case resp.ErrNoDiskInTrial, resp.ErrNoMemoryInTrial:
		result = metrics.TrialNoRoom
	}
	if result == metrics.TrialNoRoom || errText == resp.ErrTooSlowInTrial {
		l.log.Warn("the leader has refused a large command", "event", "trial", "err", errText)
	}
	l.metrics.Raft.Trials(result).Inc()
	l.raft.post(trialEndedEvent(errText))
}

// abortedTrials has the first watched keys of large transactions that WATCH has aborted. The writes that wait behind a
// first attempt come before its trial. So each retry would be aborted too, unless it skips that attempt. A retry may
// use another connection. A wrong entry costs only one trial.
type abortedTrials [64]atomic.Uint32 // checksums; 0: none

// slotOf returns nil for a command without watched keys.
func (a *abortedTrials) slotOf(c *fsm.Command) (slot *atomic.Uint32, hash uint32) {
	if c.Exec == nil || len(c.Exec.Watches) == 0 {
		return nil, 0
	}
	hash = crc32.ChecksumIEEE(c.Exec.Watches[0].Key)
	return &a[hash%uint32(len(a))], max(1, hash)
}

func (a *abortedTrials) has(c *fsm.Command) bool {
	slot, hash := a.slotOf(c)
	return slot != nil && slot.Load() == hash
}

// note takes the commands of a batch that was answered, and their replies.
func (a *abortedTrials) note(commands []fsm.Command, reply []byte) {
	if len(commands) != 1 || !commands[0].NeedsTrial {
		return
	}
	switch slot, hash := a.slotOf(&commands[0]); {
	case slot == nil:
	case bytes.Equal(reply, resp.AppendNullArray(nil, commands[0].Proto)):
		slot.Store(hash)
	default:
		slot.CompareAndSwap(hash, 0)
	}
}

// reload is ApplierHooks.Reload.
func (l *applyLoop) reload(index uint64) (*fsm.Store, error) {
	began := time.Now()
	r := &Reload{Loader: l.storage.loader(), Entries: l.entriesToReload}
	r.Check, r.Hooks = l.checkLoad, machine.ApplierHooks{Failed: func(fsm.Failure) {}, IsStopping: l.life.isStopping}
	l.reloading.Store(r)
	defer l.reloading.Store(nil)
	l.disk.measureSoon()                   // that lowers the reserve
	for l.snapshots.cleanings.Load() > 0 { // a snapshot may still become the newest one
		if !l.life.sleep(reloadPause) {
			return nil, machine.ErrInterrupted
		}
	}
	if f := l.snapshots.newest.Load(); f != nil {
		r.Newest = f.chain
	}
	store, err := r.Run(index)
	if err != nil && l.life.sleep(reloadPause) && l.isStateEnding() { // a snapshot of the leader has replaced the files
		return nil, machine.ErrAbandoned
	}
	if err != nil {
		return nil, err
	}
	l.log.Info("state loaded again after a trial", "event", "trial", "index", index,
		"seconds", time.Since(began).Seconds())
	l.config.Latency(EventLoadSnapshot, time.Since(began))
	l.fanout.join(store)
	return store, nil
}

func (l *applyLoop) entriesToReload(after uint64) ([]raft.Entry, error) {
	if l.isStateEnding() {
		return nil, machine.ErrAbandoned
	}
	return l.wal.EntriesIn(after, l.config.Heap.Allocate)
}

// Reload is one attempt to get the state at an index again, from the own snapshot and log.
type Reload struct {
	Loader
	Newest wal.Chain // empty: there is no snapshot
	Hooks  machine.ApplierHooks
	// Entries returns some entries of the log after an index.
	Entries func(after uint64) ([]raft.Entry, error)

	applier *machine.Applier // nil until the snapshot is loaded
}

// Run deletes all values that the snapshot does not need, and returns the state.
func (r *Reload) Run(index uint64) (*fsm.Store, error) {
	files := r.Values.Files
	if err := files.ReturnTo(r.Newest); err != nil {
		return nil, err
	}
	firstOffset, sweptBytes := files.Next()-files.Base(), files.Stats().WrittenBytes
	store, at, err := r.loadNewest()
	if err != nil {
		return nil, err
	}
	// The replay may spill far more than the first run, and it cannot pause for a snapshot that would free the garbage.
	sweepIfDue := func() error {
		writtenBytes := files.Stats().WrittenBytes
		if !files.NeedsSweep(writtenBytes - sweptBytes) {
			return nil
		}
		sweptBytes = writtenBytes
		store.EndView(store.View()) // the store forgets the addresses of its dry runs
		return files.SweepFrom(firstOffset, ValuesOf(store))
	}
	r.applier = machine.NewApplier(store, at, 0, r.Hooks)
	return store, r.applier.ReplayUpTo(index, r.Entries, sweepIfDue)
}

func (r *Reload) loadNewest() (*fsm.Store, raft.SnapshotMeta, error) {
	if len(r.Newest) == 0 {
		return fsm.New(r.Store), raft.SnapshotMeta{}, nil
	}
	store, _, err := r.read(r.Newest.Last())
	return store, r.Newest.Last().Meta, err
}

// workingApplier returns the applier that executes entries at the moment.
func (l *applyLoop) workingApplier() *machine.Applier {
	if r := l.reloading.Load(); r != nil && r.applier != nil {
		return r.applier
	}
	return l.applier
}
