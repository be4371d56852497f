package replica

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"redoubt/internal/await"
	"redoubt/replica/machine"
	"redoubt/wal"
)

func TestNearlyFullDiskKeepsItsSpaceForTheLog(t *testing.T) {
	t.Parallel()
	disk := &troubledFS{FS: wal.OS()}
	g := newGroup(t, 1, func(c *Config) { c.DataDir.FS, c.MinFreeBytes = disk, 1<<20 })
	n := g.nodes[0]
	for range 2 {
		g.want(0, "+OK\r\n", "SET a "+strings.Repeat("x", 300_000))
		if err := n.TakeSnapshot(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	g.want(0, "+OK\r\n", "SET b 1")
	await.Until(t, "the ballast is gone", func() bool { // the log writer may create it once more
		disk.free.Store(wal.ReserveBytes)
		g.want(0, "+OK\r\n", "SET b 1")
		return os.IsNotExist(os.Remove(filepath.Join(g.dirs[0].Path, "BALLAST")))
	})
	tries := disk.tries.Load()
	disk.free.Store(350_000)
	await.Until(t, "the node decides about a snapshot", func() bool { return n.Status().SnapshotFailed || disk.tries.Load() > tries })
	files, _ := filepath.Glob(filepath.Join(g.dirs[0].Path, "snap", "*.snap"))
	if begun := disk.tries.Load() - tries; begun > 0 || len(files) != 1 {
		t.Fatalf("%d snapshots were begun beside %q, want none beside one file", begun, files)
	}
	disk.free.Store(500_000)
	if err := n.TakeSnapshot(t.Context()); err != nil {
		t.Errorf("a snapshot that fits: %v", err)
	}
}

// deletionSpy calls afterRemove when a snapshot was deleted.
type deletionSpy struct {
	*troubledFS
	afterRemove func()
}

func (f *deletionSpy) Remove(name string) error {
	err := f.troubledFS.Remove(name)
	if err == nil && strings.HasSuffix(name, ".snap") {
		f.afterRemove()
	}
	return err
}

func TestTheRoomOfAReplacedSnapshotIsNotOfferedToWrites(t *testing.T) {
	t.Parallel()
	const freeBytes = 1 << 30
	disk, reports := &deletionSpy{troubledFS: &troubledFS{FS: wal.OS()}}, make(chan machine.DiskReport, 10)
	disk.free.Store(freeBytes)
	g := newGroup(t, 1, func(c *Config) { c.DataDir.FS, c.MinFreeBytes = disk, 1<<20 })
	n := g.nodes[0]
	disk.afterRemove = func() {
		disk.free.Add(1 << 20)
		report, _ := n.disk.measure()
		reports <- report
	}
	for len(reports) == 0 {
		g.want(0, "+OK\r\n", "SET a "+strings.Repeat("x", 300_000))
		if err := n.TakeSnapshot(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	if r := <-reports; r.WritingBytes == 0 || r.FreeBytes > freeBytes {
		t.Errorf("just after the deletion: %+v", r)
	}
}

// Another program may fill the volume after a crash, and the next start must copy the entry.
func TestTheReserveHasRoomForALongEntry(t *testing.T) {
	t.Parallel()
	const entryBytes = 9 << 20
	g := newGroup(t, 1, func(c *Config) {
		c.Reserve, c.MinFreeBytes = wal.NewReserve(c.DataDir), 32<<20
		c.DataDir.FS = c.Reserve
	})
	g.want(0, ":0\r\n", "DEL "+strings.Repeat("k", entryBytes))
	await.Until(t, "the reserve has grown", func() bool { return g.dirs[0].ReservedBytes() >= entryBytes })
}

func TestALongEntryWaitsBrieflyForARecentMeasurement(t *testing.T) {
	for _, test := range []struct {
		entryBytes int
		age, want  time.Duration
	}{{5 << 20, time.Second, 2 * minDiskPause}, {3 << 20, time.Second, 0}, {5 << 20, minDiskPause, 0}} {
		synctest.Test(t, func(t *testing.T) {
			d := &diskWatcher{config: &Config{MinFreeBytes: 128 << 20}, due: make(chan struct{}, 1)}
			d.newestReport.Store(newReportMark())
			began := <-time.After(test.age)
			d.measureBefore(test.entryBytes) // the disk hangs
			if waited := time.Since(began); waited != test.want || len(d.due) > 0 != (test.want > 0) {
				t.Errorf("%+v: it has waited %v, and asked %d times", test, waited, len(d.due))
			}
		})
	}
}

func TestOtherFilesLeaveTheRoomThatTheNodeNeeds(t *testing.T) {
	t.Parallel()
	const minFreeBytes = 4 << 20
	disk := &troubledFS{FS: wal.OS()}
	g := newGroup(t, 1, func(c *Config) { c.DataDir.FS, c.MinFreeBytes = disk, minFreeBytes })
	n := g.nodes[0]
	disk.free.Store(minFreeBytes / 2)
	if n.MakeDiskRoom(1) || !n.MakeDiskRoom(-1<<30) {
		t.Error("only a file that frees room may take a part of min-free-bytes")
	}
	disk.free.Store(minFreeBytes / 8)
	if n.MakeDiskRoom(-1 << 30) {
		t.Error("it gets the last bytes too")
	}
}
