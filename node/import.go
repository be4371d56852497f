package node

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"path/filepath"
	"strings"
	"time"

	"redoubt/admin/transfer"
	"redoubt/fsm"
	"redoubt/raft"
	"redoubt/replica"
	"redoubt/replica/valuefile"
	"redoubt/wal"
)

// importVolume creates the data directory with the data of Redis as its first snapshot. The directory gets
// the identity and the whole snapshot in one step, before the node opens it. So no client sees a part of the
// data, an interrupted import begins again, and a finished one is never repeated.
func (n *Node) importVolume(ctx context.Context, volume *transfer.Volume, dir wal.Dir) (wal.Identity, error) {
	c, log := n.config, n.program.Log.With("event", "import")
	path := filepath.Join(c.DataDir, volume.Name())
	if len(c.Bootstrap.Members) != 1 {
		return wal.Identity{}, fmt.Errorf("%s has data of Redis, and only a single node imports it at its start: "+
			"move Redis's files out of %s, start the cluster, and load them with redoubt import", path, c.DataDir)
	}
	if err := c.CheckOtherData(volume.Name()); err != nil {
		return wal.Identity{}, err
	}
	if err := dir.UndoCreation(func() error { return valuefile.Clear(dir) }); err != nil {
		return wal.Identity{}, err
	}
	log.Info("importing the data of Redis", "file", path)
	began := time.Now()
	options := transfer.Options{World: transfer.System{}, Output: &importLog{log: log, shownAt: began}}
	var scratch *replica.Scratch
	closeScratch := func() {
		if scratch != nil {
			scratch.Close()
		}
	}
	defer closeScratch()
	options.UseDisk = func(store *fsm.Config) func(*fsm.Store) error {
		closeScratch()
		scratch = replica.NewScratch(c.DataDir, c.HeapBytes, store)
		return scratch.CleanIfDue
	}
	store, err := volume.Load(ctx, options, n.capacity(), n.handle.Prepare("imports "+volume.Name()))
	if err != nil {
		return wal.Identity{}, fmt.Errorf("the data of Redis in %s was not imported: %w", c.DataDir, err)
	}
	if users := n.redis.Users(); users != nil {
		if err := store.ImportUsers(users); err != nil {
			return wal.Identity{}, fmt.Errorf("the users of the last stop: %w", err)
		}
	}
	n.handle.Prepare("saves the imported data")
	if err := n.redis.Import(volume, store.Index()); err != nil {
		return wal.Identity{}, err
	}
	id := wal.NewIdentity(raft.NodeID(c.ID), c.Databases)
	id.Bootstrap = c.Bootstrap
	meta := raft.SnapshotMeta{Index: store.Index(), Term: 1, Config: id.Bootstrap}
	writeFiles := func() error { return scratch.WriteSnapshot(dir, meta, store, io.Discard) }
	if err := dir.CreateWithFiles(id, writeFiles); err != nil {
		return id, err
	}
	if err := dir.SaveAccesses(store.AccessesToSave()); err != nil {
		log.Warn("the idle times and frequencies of the keys are not saved", "err", err)
	}
	n.warnOfLongAOF(dir, store, log)
	log.Info("imported the data of Redis", "file", path,
		"keys", store.Stats().Keys, "seconds", time.Since(began).Round(time.Millisecond).Seconds())
	return id, nil
}

// warnOfLongAOF is for a small volume. The import changes no file of Redis, so the data get only the rest.
func (n *Node) warnOfLongAOF(dir wal.Dir, store *fsm.Store, log *slog.Logger) {
	aofBytes := n.redis.AOFBytes()
	free, err := dir.FreeBytes()
	if err == nil && n.config.AsRedis && aofBytes > max(2*store.MemoryBytes(), int64(free)) {
		log.Warn("the AOF takes most of the volume, so writes may be refused or keys evicted: send BGREWRITEAOF",
			"aof_bytes", aofBytes, "free_bytes", free)
	}
}

// capacity lets an AOF pass the limits for a while, as far as the machine has memory for that.
func (n *Node) capacity() transfer.Capacity {
	c, plan := n.config, fsm.PlanMemory(n.config.HeapBytes)
	pinned := plan.KeyBytes
	isHeapFull := func() bool {
		return n.program.Runtime != nil && n.program.Runtime.Usage().NeededBytes > plan.HeapBytes-plan.GarbageBytes()/2
	}
	policy := c.ClusterSettings()["maxmemory-policy"]
	if !c.Given("maxmemory") || c.MaxMemoryBytes == 0 { // without a limit of the user, Redis evicts nothing
		policy = ""
	}
	return transfer.Capacity{
		Databases: c.Databases, MaxBytes: c.MaxMemoryBytes, MaxPinnedBytes: pinned, PeakBytes: pinned + pinned/2,
		Policy: policy, IsHeapFull: isHeapFull,
	}
}

// importLog is the transfer.Output of a node.
type importLog struct {
	log     *slog.Logger
	shownAt time.Time
}

// progressInterval is the time between two lines about the progress.
const progressInterval = time.Second

func (l *importLog) Show(line string) {
	if time.Since(l.shownAt) >= progressInterval {
		l.shownAt = time.Now()
		l.log.Info("importing", "progress", strings.Join(strings.Fields(line), " "))
	}
}

func (l *importLog) Say(line string)    { l.log.Warn(line) }
func (l *importLog) Result(line string) { l.log.Info(line) }
