package replica

import (
	"context"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"redoubt/fsm"
	"redoubt/fsm/registry"
	"redoubt/internal/await"
	"redoubt/raft"
	"redoubt/replica/applier"
	"redoubt/replica/cold"
	"redoubt/wal"
)

// A new snapshot may arrive while an earlier one waits to be loaded. The earlier one must still be
// loaded, because the entries between the two follow it in the queue.
func TestLoadSnapshotLoadsTheRequestedOne(t *testing.T) {
	t.Parallel()
	dir := wal.Dir{Path: t.TempDir(), FS: wal.OS()}
	config := raft.Configuration{Members: []raft.Member{{ID: "n1", Role: raft.Voter}}}
	store := fsm.New(fsm.Config{})
	metas := map[uint64]raft.SnapshotMeta{}
	for _, index := range []uint64{5, 15, 61} {
		spec, _ := registry.Commands.Resolve([][]byte{[]byte("INCR"), []byte("k")})
		entry := fsm.AppendEntry(nil, []fsm.Command{{Proto: 2, Spec: spec, Args: [][]byte{[]byte("INCR"), []byte("k")}}})
		store.Apply(index, entry, nil)
		metas[index] = raft.SnapshotMeta{Index: index, Term: 2, Config: config}
		w, err := dir.CreateSnapshot(metas[index], index)
		if err != nil {
			t.Fatal(err)
		}
		snapshot := store.Snapshot()
		for last := false; !last; {
			var piece []byte
			if piece, last, err = snapshot.Next(nil, 1000); err != nil {
				t.Fatal(err)
			}
			if _, err := w.Write(piece); err != nil {
				t.Fatal(err)
			}
		}
		if _, err := w.Commit(); err != nil {
			t.Fatal(err)
		}
	}
	values, err := cold.Open(dir, cold.Options{})
	if err != nil {
		t.Fatal(err)
	}
	loader := Loader{Dir: dir, Values: values}
	loaded, _, err := loader.Load(metas[15])
	if err != nil || loaded.Index() != 15 {
		t.Fatalf("loaded index %v, %v; want 15", loaded, err)
	}
	if _, ok, err := dir.Snapshot(5, 2); ok || err != nil {
		t.Errorf("the snapshot before it is still there: %v, %v", ok, err)
	}
	if newest, ok, err := dir.LatestSnapshot(); !ok || err != nil || newest.Meta.Index != 61 {
		t.Errorf("the newest snapshot is %v, %v, %v; want 61", newest.Meta.Index, ok, err)
	}
	if _, _, err := loader.Load(metas[5]); err == nil {
		t.Error("a snapshot that is gone was loaded")
	}
}

// troubledFS is a full disk. full refuses new snapshots until the ballast file is removed, and free
// limits the space for received ones.
type troubledFS struct {
	wal.FS
	full  atomic.Pointer[error] // the error when a snapshot is created
	tries atomic.Int64          // attempts to create a snapshot
	free  atomic.Uint64         // bytes; 0: the real free space
}

func (f *troubledFS) OpenFile(path string, flag int, perm fs.FileMode) (wal.File, error) {
	if strings.HasSuffix(path, ".snap.tmp") {
		f.tries.Add(1)
		if err := f.full.Load(); err != nil {
			return nil, &fs.PathError{Op: "open", Path: path, Err: *err}
		}
	}
	return f.FS.OpenFile(path, flag, perm)
}

func (f *troubledFS) Remove(path string) error {
	if filepath.Base(path) == "BALLAST" {
		f.full.Store(nil)
	}
	return f.FS.Remove(path)
}

func (f *troubledFS) FreeBytes(path string) (uint64, error) {
	if free := f.free.Load(); free > 0 {
		return free, nil
	}
	return f.FS.FreeBytes(path)
}

// When a snapshot fails for lack of space, the node removes the ballast file and tries again
// immediately.
func TestBallastMakesRoomForASnapshot(t *testing.T) {
	t.Parallel()
	for _, full := range []error{syscall.ENOSPC, syscall.EDQUOT} {
		disk := &troubledFS{FS: wal.OS()}
		g := newGroup(t, 1, func(c *Config) { c.DataDir.FS = disk })
		g.want(0, "+OK\r\n", "SET a 1")
		disk.full.Store(&full)
		ctx, cancel := context.WithTimeout(t.Context(), await.Patience)
		if err := g.nodes[0].TakeSnapshot(ctx); err != nil {
			t.Errorf("%v, then the ballast is released: %v, %v", full, err, g.nodes[0].Err())
		}
		cancel()
		if n := disk.tries.Load(); n != 2 {
			t.Errorf("%v: made in %d attempts, want 2", full, n)
		}
	}
}

// Without a ballast file there is no second attempt. The node continues.
func TestNodeContinuesWithoutASnapshot(t *testing.T) {
	t.Parallel()
	for _, trouble := range []error{syscall.ENOSPC, syscall.EDQUOT, syscall.EMFILE} {
		disk := &troubledFS{FS: wal.OS()}
		g := newGroup(t, 1, func(c *Config) { c.DataDir.FS = disk })
		g.want(0, "+OK\r\n", "SET a 1")
		n := g.nodes[0]
		if err := n.config.DataDir.ReleaseBallast(); err != nil {
			t.Fatal(err)
		}
		disk.full.Store(&trouble)
		n.raft.inbox.push(snapshotWantedEvent{})
		await.Until(t, "the snapshot has failed", func() bool { return disk.tries.Load() > 0 && !n.Status().SnapshotRunning })
		g.want(0, "+OK\r\n", "SET a 2")
		if tries := disk.tries.Load(); tries != 1 || n.Err() != nil {
			t.Errorf("%v: %d attempts, %v", trouble, tries, n.Err())
		}
		if s := n.Status(); !s.SnapshotFailed || s.UnsavedWrites != 2 {
			t.Errorf("%v: failed: %v, %d writes are in no snapshot", trouble, s.SnapshotFailed, s.UnsavedWrites)
		}
		disk.full.Store(nil)
		if err := n.TakeSnapshot(t.Context()); err != nil {
			t.Errorf("after %v: %v", trouble, err)
		}
		if s := n.Status(); s.SnapshotFailed || s.UnsavedWrites != 0 {
			t.Errorf("after %v: failed: %v, %d writes are in no snapshot", trouble, s.SnapshotFailed, s.UnsavedWrites)
		}
	}
}

func TestSnapshotPauses(t *testing.T) {
	t.Parallel()
	p := snapshotPauses{last: map[raft.NodeID]time.Duration{}}
	const ms = time.Millisecond
	for i, want := range []time.Duration{100 * ms, 200 * ms, 400 * ms, 800 * ms, 1600 * ms, 3200 * ms, 5000 * ms, 5000 * ms} {
		if got := p.after("n2", false); got != want {
			t.Errorf("after %d failures: %v, want %v", i+1, got, want)
		}
	}
	if got := p.after("n3", false); got != 100*ms {
		t.Errorf("another follower waits for %v", got)
	}
	if got := p.after("n2", true); got != 0 {
		t.Errorf("after a success: %v", got)
	}
	if got := p.after("n2", false); got != 100*ms {
		t.Errorf("after a success and a failure: %v", got)
	}
}

// A follower with a full disk is offered the snapshot less and less often. It gets the snapshot
// when there is space again.
func TestFollowerWithAFullDiskGetsFewOffers(t *testing.T) {
	t.Parallel()
	disk := &troubledFS{FS: wal.OS()}
	g, regs := measured(t, 3, func(c *Config) { c.SnapshotBytes = 20_000 })
	g.want(0, "+OK\r\n", "SET a 1")
	down := (g.leader() + 1) % 3
	up := (down + 1) % 3
	g.close(down)
	for g.nodes[g.leader()].Status().FirstIndex < 200 {
		g.do(up, "SET k "+strings.Repeat("x", 100), "INCR n")
	}
	n := g.do(up, "GET n")
	disk.free.Store(32 << 10) // too little for any snapshot
	g.dirs[down].FS = disk
	refused := func() (most float64) { // by one leader, because a new leader starts from zero
		for i, node := range g.nodes {
			if i != down && node != nil {
				most = max(most, figure(t, regs[g.config.Members[i].ID], "redoubt_raft_snapshots_total", "send error"))
			}
		}
		return most
	}
	before := time.Now()
	g.open(down)
	await.Until(t, "four offers are refused", func() bool { return refused() >= 4 })
	if took := time.Since(before); took < 700*time.Millisecond {
		t.Errorf("four offers within %v", took)
	}
	disk.free.Store(0)
	g.want(down, n, "GET n")
}

// The age of a snapshot is the age of its file. Restarts and changes of the wall clock do not
// matter.
func TestSnapshotIsDueByItsAge(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 1, func(c *Config) { c.SnapshotInterval = time.Hour })
	g.want(0, "+OK\r\n", "SET a 1")
	if err := g.nodes[0].TakeSnapshot(t.Context()); err != nil {
		t.Fatal(err)
	}
	old := g.nodes[0].Status().SnapshotIndex
	g.close(0)
	file, _, err := g.dirs[0].LatestSnapshot()
	if err != nil {
		t.Fatal(err)
	}
	then := time.Now().Add(-2 * time.Hour)
	if err := os.Chtimes(file.Path, then, then); err != nil {
		t.Fatal(err)
	}
	g.open(0)
	g.want(0, "+OK\r\n", "SET a 2")
	ctx, cancel := context.WithTimeout(t.Context(), await.Patience)
	defer cancel()
	if err := g.nodes[0].await(ctx, func(s *Status) bool { return s.SnapshotIndex > old }); err != nil {
		t.Errorf("no snapshot after one of two hours ago: %v", err)
	}

}

// A snapshot that was dropped on purpose does not count as a failure.
func TestDroppedSnapshotIsNoFailure(t *testing.T) {
	t.Parallel()
	g, regs := measured(t, 1, nil)
	g.want(0, "+OK\r\n", "SET a 1")
	n := g.nodes[0]
	begin := applier.BeginSnapshot{Run: 1 << 40, Meta: raft.SnapshotMeta{Index: 1, Term: 1, Config: g.config}}
	n.snapshots.startSnapshot(applier.SnapshotJob{BeginSnapshot: begin, View: fsm.New(fsm.Config{}).View()})
	close(n.snapshots.dropped) // as the applier does
	g.close(0)
	if got := figure(t, regs["n1"], "redoubt_raft_snapshots_total", "create error"); got != 0 {
		t.Errorf("%v failures are counted", got)
	}
}
