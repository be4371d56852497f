package main

import (
	"fmt"
	"net"
	"os"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// Clients have all descriptors when the node needs one for a snapshot or a segment of its log.
func TestNodeWithoutFreeFiles(t *testing.T) {
	slow(t)
	c := newCluster(t, 1, "--snapshot-bytes", "1mb")
	c.startAll()
	n := c.nodes[0]
	client := n.client()
	defer client.Close()
	if err := client.ConfigSet(t.Context(), "maxclients", "4294967295").Err(); err == nil || !strings.Contains(err.Error(), "try with") {
		t.Errorf("more clients than files: %v", err)
	}
	const limit = 100
	if err := unix.Prlimit(n.cmd.Process.Pid, unix.RLIMIT_NOFILE, &unix.Rlimit{Cur: limit, Max: limit}, nil); err != nil {
		t.Fatal(err)
	}
	for range 2 * limit {
		idle, err := net.Dial("tcp", n.addr)
		if err != nil {
			t.Fatal(err)
		}
		defer idle.Close()
	}
	c.await("all descriptors are in use", func() bool {
		open, _ := os.ReadDir(fmt.Sprintf("/proc/%d/fd", n.cmd.Process.Pid))
		return len(open) >= limit
	})
	for i := range 12 {
		if err := client.Set(t.Context(), "k", strings.Repeat("x", 1500_000), 0).Err(); err != nil {
			t.Fatalf("write %d: %v", i, err)
		}
	}
}
