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

// watchTrial is called when the applier has asked for memory.
func (n *Node) watchTrial(bytes int, fits bool) {
	if n.applier.IsInEntry() {
		n.applierProgress.Add(1)
	}
	switch {
	case n.applier.IsTrying():
		n.failTrialIfShort(fits)
	case n.applier.RepeatsTrial() && !fits && n.Recent().Role != raft.Leader:
		n.waitWhileStuck(func() bool { return n.Recent().Role != raft.Leader && n.config.Heap.StillLacksRoom(bytes) })
	}
}

func (n *Node) failTrialIfShort(fits bool) {
	switch isFull := n.config.values.Files.IsFull(); {
	case isFull && (n.trialHadRoom || !fits): // a deletion on a short disk may go on in memory
		n.applier.FailTrial(resp.ErrNoDiskInTrial)
	case !fits:
		n.applier.FailTrial(resp.ErrNoMemoryInTrial)
	}
}

// beginTrial is ApplierHooks.Trying.
func (n *Node) beginTrial() { n.trialHadRoom = !n.Recent().DiskFull }

// endTrial is ApplierHooks.Tried.
func (n *Node) endTrial(errText string) {
	result := metrics.TrialOverLimit
	switch errText {
	case "":
		result = metrics.TrialPassed
	case resp.ErrNoDiskInTrial, resp.ErrNoMemoryInTrial:
		result = metrics.TrialNoRoom
		n.log.Warn("a large command was refused in its trial", "event", "trial", "err", errText)
	}
	n.metrics.Raft.Trials(result).Inc()
	n.post(trialEndedEvent(errText))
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
func (n *Node) reload(index uint64) (*fsm.Store, error) {
	n.isReloading.Store(true)
	defer n.isReloading.Store(false)
	n.measureDiskSoon()          // that lowers the reserve
	for n.cleanings.Load() > 0 { // a snapshot may still become the newest one
		if !n.sleep(reloadPause) {
			return nil, machine.ErrInterrupted
		}
	}
	var newest wal.Chain
	if f := n.newest.Load(); f != nil {
		newest = f.chain
	}
	began, loader := time.Now(), n.config.loader()
	loader.Check = n.checkLoad
	hooks := machine.ApplierHooks{Failed: func(fsm.Failure) {}, IsStopping: n.isStopping}
	store, err := loader.Reload(newest, index, n.entriesToReload, hooks)
	if err != nil && n.sleep(reloadPause) && n.isStateEnding() { // a snapshot of the leader has replaced the files
		return nil, machine.ErrAbandoned
	}
	if err != nil {
		return nil, err
	}
	n.log.Info("state loaded again after a trial", "event", "trial", "index", index,
		"seconds", time.Since(began).Seconds())
	n.config.Latency(EventLoadSnapshot, time.Since(began))
	n.fanout.join(store)
	return store, nil
}

func (n *Node) entriesToReload(after uint64) ([]raft.Entry, error) {
	if n.isStateEnding() {
		return nil, machine.ErrAbandoned
	}
	return n.wal.EntriesIn(after, n.config.Heap.Allocate)
}

// Reload returns the state at an index, as a start would. newest is the newest snapshot, which may be none. read
// returns entries of the log after an index. Reload deletes all values that the snapshot does not need.
func (l Loader) Reload(
	newest wal.Chain, index uint64, read func(after uint64) ([]raft.Entry, error), hooks machine.ApplierHooks,
) (store *fsm.Store, err error) {
	if err := l.Values.Files.ReturnTo(newest); err != nil {
		return nil, err
	}
	var at raft.SnapshotMeta
	if len(newest) == 0 {
		store = fsm.New(l.Store)
	} else {
		at = newest.Last().Meta
		store, _, err = l.read(newest.Last())
	}
	if err != nil {
		return nil, err
	}
	return store, machine.NewApplier(store, at, 0, hooks).ReplayUpTo(index, read)
}
