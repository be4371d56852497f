package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"redoubt/wal"
)

// savedRuns returns the content of the file RUNS.
func savedRuns(t testing.TB, dataDir string) (runs wal.Runs) {
	t.Helper()
	path := filepath.Join(dataDir, "RUNS")
	check(t, wal.Unseal(path, []byte(readFile(t, path)), &runs))
	return runs
}

func TestLogThatHasLostItsEnd(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	c.startAll()
	n := c.nodes[0]
	const writes = 200
	for i := range writes {
		c.set(fmt.Sprint("k", i), strings.Repeat("x", 100))
	}
	c.await("the end of the log is noted", func() bool { return savedRuns(t, n.DataDir).Frames >= writes })
	n.Kill()
	segment := filepath.Join(n.DataDir, "wal", "00000000000000000001")
	check(t, os.Truncate(segment, 10_000))
	c.start(n)
	code := c.awaitExit(n)
	if text := n.logText(); code != exitDisk || !strings.Contains(text, segment) || !strings.Contains(text, "lost its end") {
		t.Fatalf("exit code %d", code)
	}
	if text := mustRecover(t, n, "--yes"); !strings.Contains(text, "This log has lost its end") {
		t.Errorf("the report is:\n%s", text)
	}
	c.start(n)
	c.awaitReady(n)
	c.wantGet(n, "k1", strings.Repeat("x", 100))
}

// snapshotVolume copies the directory of a running node. It returns when the others have saved a later version.
func (c *testCluster) snapshotVolume(n *testNode) (copied string) {
	copied = c.t.TempDir()
	n.signal(syscall.SIGSTOP)
	c.await("the node renames no more files", func() bool {
		return os.RemoveAll(copied) == nil && os.CopyFS(copied, os.DirFS(n.DataDir)) == nil
	})
	n.signal(syscall.SIGCONT)
	saves := savedRuns(c.t, copied).Saves
	c.await("the node has later versions", func() bool { return savedRuns(c.t, n.DataDir).Saves > saves+3 })
	return copied
}

// restoreVolumes kills all nodes, and starts them on the copies.
func (c *testCluster) restoreVolumes(copies ...string) {
	c.killAll()
	for i, n := range c.nodes {
		check(c.t, os.RemoveAll(n.DataDir))
		check(c.t, os.Rename(copies[i], n.DataDir))
	}
	for _, n := range c.nodes {
		c.start(n)
	}
}

func TestSnapshotsOfVolumesThatLackNothingStart(t *testing.T) {
	t.Parallel()
	// No entry may come between the snapshots. An election would write one. So would the default maxmemory, when other
	// tests change the free space of the disk.
	c := newCluster(t, 3, "--election-timeout", "2s", "--maxmemory", "64mb")
	c.startAll()
	c.set("a", "1")
	c.awaitEqualState()
	c.restoreVolumes(c.snapshotVolume(c.nodes[0]), c.snapshotVolume(c.nodes[1]), c.snapshotVolume(c.nodes[2]))
	c.awaitReady(c.nodes...)
	for _, n := range c.nodes {
		c.wantGet(n, "a", "1")
	}
	if savedRuns(t, c.nodes[0].DataDir).Rejoined == 0 {
		t.Error("nobody has noticed that n1 is a copy")
	}
}

func TestSnapshotsOfVolumesThatLackAWrite(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	c.startAll()
	c.set("a", "1")
	c.awaitEqualState()
	first, second := c.snapshotVolume(c.nodes[0]), c.snapshotVolume(c.nodes[1])
	c.set("a", "2")
	c.awaitEqualState()
	c.restoreVolumes(first, second, c.snapshotVolume(c.nodes[2]))
	for _, n := range c.nodes[:2] {
		if code := c.awaitExit(n); code != exitRefused {
			t.Fatalf("%s ends with code %d", n.ID, code)
		}
	}
	newest := c.nodes[2]
	newest.Kill()
	mustRecover(t, newest, "--yes", "--compare", c.nodes[0].DataDir+","+c.nodes[1].DataDir)
	c.start(newest)
	c.awaitReady(newest)
	c.wantGet(newest, "a", "2")
}
