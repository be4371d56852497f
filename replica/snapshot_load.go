package replica

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"runtime"
	"sync"
	"sync/atomic"
	"syscall"

	"redoubt/fsm"
	"redoubt/internal/progress"
	"redoubt/raft"
	"redoubt/replica/cold"
	"redoubt/replica/machine"
	"redoubt/replica/valuefile"
	"redoubt/wal"
)

// Loader loads snapshots. The state replaces any other that has used the values.
type Loader struct {
	Dir    wal.Dir
	Values *cold.Store
	Store  fsm.Config
	// Tasks shows the progress. Without it, the load uses no clock and no goroutine, as the simulator needs it.
	Tasks *progress.Tracker
	// Check is called before each read. Its error ends the load. It may be nil.
	Check func() error

	plan    fsm.MemoryPlan // keys that do not fit into it end the load
	isStart bool           // the node does not run yet, so it cannot wait for room on its disk
}

func (s *storage) loader() Loader {
	c := s.config
	return Loader{Dir: c.DataDir, Values: s.values, Store: c.Store, Tasks: s.tasks, plan: c.Heap.Plan()}
}

// Load returns the state at an index, and its files. It deletes older files. Otherwise a node that often restarts or
// often receives snapshots would keep them all. If the node has discarded that state, the result lacks its keys.
func (l Loader) Load(meta raft.SnapshotMeta) (*fsm.Store, wal.Chain, error) {
	file, err := l.find(meta)
	if err != nil {
		return nil, nil, err
	}
	store, chain, err := l.read(file)
	if err != nil {
		return nil, nil, err
	}
	return store, chain, l.removeReplaced(file)
}

// Install is Load for a snapshot of the leader, which was checked when it arrived. It deletes the older snapshots
// first, because the values that the load spills may need their room.
func (l Loader) Install(meta raft.SnapshotMeta) (*fsm.Store, wal.Chain, error) {
	file, err := l.find(meta)
	if err != nil {
		return nil, nil, err
	}
	if err := l.Dir.RemoveReplacedSnapshots(file, 1); err != nil {
		return nil, nil, err
	}
	return l.Load(meta)
}

// LoadWithoutKeys reads only the beginning of a snapshot, see fsm.RestoreWithoutKeys.
func (l Loader) LoadWithoutKeys(meta raft.SnapshotMeta) (*fsm.Store, wal.SnapshotFile, error) {
	file, err := l.find(meta)
	if err != nil {
		return nil, file, err
	}
	store, err := readState(file, func(r io.Reader) (*fsm.Store, error) { return fsm.RestoreWithoutKeys(r, l.Store) })
	return store, file, err
}

// readState calls read with the payload of a snapshot. It opens no value file.
func readState[T any](file wal.SnapshotFile, read func(io.Reader) (T, error)) (result T, err error) {
	payload, err := file.Open()
	if err != nil {
		return result, err
	}
	defer payload.Close()
	if file.IsThin {
		return read(valuefile.StateWithoutValues(payload))
	}
	return read(payload)
}

// find may not return the newest file, because the node may already have received the next one.
func (l Loader) find(meta raft.SnapshotMeta) (wal.SnapshotFile, error) {
	file, ok, err := l.Dir.Snapshot(meta.Index, meta.Term)
	if err == nil && !ok {
		err = fmt.Errorf("replica: there is no snapshot of entry %d of term %d", meta.Index, meta.Term)
	}
	return file, err
}

// removeReplaced deletes what the state of a loaded snapshot does not need.
func (l Loader) removeReplaced(loaded wal.SnapshotFile) error {
	if err := l.Dir.RemoveReplacedSnapshots(loaded, 1); err != nil {
		return err
	}
	return cmp.Or(l.Values.Files.RemoveUnused(), l.Values.Files.RemoveAbandoned())
}

func (l Loader) read(file wal.SnapshotFile) (*fsm.Store, wal.Chain, error) {
	chain, err := l.Dir.ChainOf(file)
	if err != nil {
		return nil, nil, err
	}
	var payloads []io.Reader
	for _, f := range chain {
		r, err := f.Open()
		if err != nil {
			return nil, nil, err
		}
		defer r.Close()
		payloads = append(payloads, r)
	}
	if err := l.Values.Use(file); errors.Is(err, wal.ErrDiscarded) {
		store, err := fsm.RestoreWithoutKeys(valuefile.StateWithoutValues(payloads[len(chain)-1]), l.Store)
		return store, chain, err
	} else if err != nil {
		return nil, nil, err
	}
	store, err := l.restore(chain, payloads)
	if errors.Is(err, fsm.ErrNoRoom) { // the keyspace does not know why
		err = fmt.Errorf("%w: %w", err, cmp.Or[error](l.Values.Files.Flush(), syscall.ENOSPC))
	}
	if err != nil {
		return nil, nil, fmt.Errorf("replica: %s: %w", file.Path, err)
	}
	if store.Index() > file.Meta.Index {
		return nil, nil, fmt.Errorf("replica: %s holds the state at index %d, its header says %d",
			file.Path, store.Index(), file.Meta.Index)
	}
	return store, chain, nil
}

// readAheadBytes is what a load reads ahead of all files together.
const readAheadBytes = 2 << 20

func (l Loader) restore(chain wal.Chain, streams []io.Reader) (*fsm.Store, error) {
	stateOf := func(payload io.Reader) io.Reader { return payload }
	if chain[0].IsThin {
		stateOf = l.Values.Files.StateOf
	}
	if l.Tasks == nil {
		for i := range streams {
			streams[i] = stateOf(streams[i])
		}
		return l.decode(chain, streams)
	}
	l.Store.Parallel = onAllCores
	task := l.Tasks.Begin(progress.Report{Task: TaskLoad, TotalBytes: chain.Bytes()})
	defer task.End()
	done, running := make(chan struct{}), new(sync.WaitGroup)
	defer running.Wait()
	defer close(done)
	for i, f := range chain {
		pieceBytes := min(f.Size, 4<<10+readAheadBytes/readAheadBuffers*f.Size/chain.Bytes())
		streams[i] = newReadAhead(stateOf(task.Reader(streams[i])), int(pieceBytes), done, running)
	}
	return l.decode(chain, streams)
}

// onAllCores implements keyspace.Parallel. The caller works too, so it never waits for a core that is busy.
func onAllCores(n int, work func(i int)) {
	const leastShare = 16
	var taken atomic.Int64
	var unfinished sync.WaitGroup
	unfinished.Add(n)
	run := func() {
		for i := taken.Add(1); i <= int64(n); i = taken.Add(1) {
			work(int(i - 1))
			unfinished.Done()
		}
	}
	for range min(runtime.NumCPU(), runtime.GOMAXPROCS(0), n/leastShare) - 1 {
		go run()
	}
	run()
	unfinished.Wait()
}

func (l Loader) decode(chain wal.Chain, states []io.Reader) (*fsm.Store, error) {
	if l.isStart && l.Store.MakeRoom != nil {
		removeUnused := sync.OnceValue(func() error { // a crash may have come before Install
			files := l.Values.Files
			return cmp.Or(l.Dir.RemoveReplacedSnapshots(chain.Last(), 1), files.KeepOnly(chain),
				l.Dir.RemoveUnfinishedAtStart(), files.RemoveAbandoned())
		})
		l.Check = func() error { return l.checkRoom(removeUnused) }
	}
	l.Store.CheckLoad = func(loaded fsm.MemoryNeed, readBytes int64) error {
		switch {
		case loaded.Check(l.plan) != nil: // keys are in the order of their hashes, so the rest is like the beginning
			allBytes := int64(float64(loaded.KeyBytes) * float64(chain.Bytes()) / float64(readBytes))
			return fsm.MemoryNeed{KeyBytes: min(allBytes, cmp.Or(loaded.LimitBytes, allBytes))}.Shortage(l.plan)
		case l.Check != nil:
			return l.Check()
		}
		return nil
	}
	if chain[0].IsThin {
		return fsm.RestoreThin(states[0], l.Store, states[1:]...)
	}
	return fsm.Restore(states[0], l.Store)
}

// checkRoom is called during a load. While the disk takes no values, they stay in memory. An earlier process has
// spilled the same values, so its files go first. If that does not help, an error is better than a kill by the kernel.
func (l Loader) checkRoom(removeUnused func() error) error {
	files := l.Values.Files
	if !files.IsFull() {
		return nil
	}
	if err := removeUnused(); err != nil {
		return err
	}
	if err := files.Flush(); !files.IsFull() {
		return err
	}
	if !l.Store.MakeRoom(nil, 0, true) {
		return fsm.ErrNoRoom
	}
	return nil
}

// DeltasOf returns what the machine must know about the files of the newest snapshot, which may be none.
func DeltasOf(chain wal.Chain) machine.Deltas {
	if len(chain) < 2 {
		return machine.Deltas{}
	}
	return machine.Deltas{Count: len(chain) - 1, Bytes: chain[1:].Bytes(), NewestBytes: chain.Last().Size}
}
