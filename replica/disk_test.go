package replica

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"redoubt/internal/await"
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
	await.Until(t, "the ballast is gone", func() bool { // the logger may create it once more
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
