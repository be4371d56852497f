package e2e

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"redoubt/internal/await"
)

// damageMemory replaces a text in the memory of a node by one of the same length.
func damageMemory(t *testing.T, n *testNode, old, new string) {
	t.Helper()
	memory, err := os.OpenFile(fmt.Sprintf("/proc/%d/mem", n.Pid()), os.O_RDWR, 0)
	if errors.Is(err, fs.ErrPermission) {
		t.Skip("this system lets no process change the memory of its child")
	}
	check(t, err)
	defer memory.Close()
	check(t, n.Pause())
	for line := range strings.Lines(readFile(t, fmt.Sprintf("/proc/%d/maps", n.Pid()))) {
		var from, to int64
		var rights string
		if _, err := fmt.Sscanf(line, "%x-%x %s", &from, &to, &rights); err != nil || rights != "rw-p" || to-from > 1<<28 {
			continue
		}
		area := make([]byte, to-from)
		if _, err := memory.ReadAt(area, from); err != nil {
			continue // an area of the kernel
		}
		for at := bytes.Index(area, []byte(old)); at >= 0; at = bytes.Index(area, []byte(old)) {
			copy(area[at:], new)
			_, err := memory.WriteAt([]byte(new), from+int64(at))
			check(t, err)
		}
	}
	check(t, n.Continue())
}

func TestDamagedMemoryStopsTheNode(t *testing.T) {
	t.Parallel()
	for _, tool := range []string{"none", "export", "backup"} {
		t.Run(tool, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, 1)
			c.startAll()
			n := c.nodes[0]
			c.set("b", "AMOUNT-100")
			if tool == "none" {
				c.await("a first check", func() bool {
					page, _ := n.Page("/metrics", await.Patience)
					return bytes.Contains(page, []byte("\nredoubt_memory_check_timestamp_seconds "))
				})
			}
			damageMemory(t, n, "AMOUNT-100", "AMOUNT-900")
			if tool != "none" {
				to := filepath.Join(t.TempDir(), "copy")
				say(t, exitError, tool, "--to", to, "--addr", n.Addr, "--timeout", "1s")
			}
			if code := c.awaitExit(n); code != exitError || !strings.Contains(n.logText(), "in memory are damaged") {
				t.Fatalf("exit code %d", code)
			}
			c.start(n)
			c.awaitReady(n)
			c.wantGet(n, "b", "AMOUNT-100")
		})
	}
}
