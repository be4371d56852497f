package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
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
