package replica

import (
	"runtime"
	"strings"
	"testing"

	"redoubt/internal/await"
	"redoubt/raft"
	"redoubt/wal"
)

// A node whose data directory was deleted cannot return with its old id. It knows only the first
// members, and these may all have left.
func TestWipedNodeIsRefused(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1)) // with more, a short connection is often enough
	for replaced := range 3 {
		g := newGroupWith(t, 3, 2, nil)
		g.want(0, "+OK\r\n", "SET a 1")
		g.want(1, "+OK\r\n", "SET a 2")
		for old := range replaced {
			g.open(3 + old)
			ch := g.adds(3 + old)
			ch.Kind, ch.Old = raft.Replace, g.config.Members[old].ID
			g.mustChange(2, ch)
			g.stoppedWith(old, ErrRefused, "removed")
		}
		g.close(2)
		g.dirs[2] = newDir(t)
		id := wal.Identity{ClusterID: strings.Repeat("0", 32), NodeID: "n3", Incarnation: 77}
		id.Bootstrap.Members = g.config.Members[:3]
		if err := g.dirs[2].CreateIdentity(id); err != nil {
			t.Fatal(err)
		}
		g.options = func(c *Config) { c.Identity = id }
		g.open(2)
		await.Until(t, "the wiped node stops", func() bool { return g.nodes[2].Err() != nil })
		g.stoppedWith(2, ErrRefused, "incarnation")
		g.want(g.leader(), "$1\r\n2\r\n", "GET a")
	}
}
