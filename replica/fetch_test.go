package replica

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"redoubt/wal"
)

// behindTheCache returns a group in which one node was down while the others wrote more than their
// caches hold.
func behindTheCache(t *testing.T) (g *group, down int) {
	g = newGroup(t, 3, func(c *Config) { c.CacheBytes = 1000 })
	g.want(0, "+OK\r\n", "SET a 1")
	down = (g.leader() + 1) % 3
	g.close(down)
	for i := range 200 {
		g.want(g.leader(), fmt.Sprintf("+OK\r\n:%d\r\n", i+1), "SET k "+strings.Repeat("x", 100), "INCR n")
	}
	return g, down
}

func TestFollowerCatchesUpFromTheFiles(t *testing.T) {
	t.Parallel()
	g, down := behindTheCache(t)
	g.open(down)
	g.want(down, "$3\r\n200\r\n", "GET n")
	if s := g.nodes[down].Status(); s.SnapshotIndex != 0 {
		t.Errorf("n%d got a snapshot", down+1)
	}
}

// A leader that must read a damaged part of its log stops.
func TestDamagedLogStopsItsReader(t *testing.T) {
	t.Parallel()
	g, down := behindTheCache(t)
	damaged := map[*Node]string{}
	for i, n := range g.nodes {
		if i == down {
			continue
		}
		damaged[n] = filepath.Join(g.dirs[i].Path, "wal", fmt.Sprintf("%020d", 1))
		file, err := os.OpenFile(damaged[n], os.O_WRONLY, 0)
		if err == nil {
			_, err = file.WriteAt([]byte("damage"), n.wal.Stats().Bytes/2)
			err = errors.Join(err, file.Close())
		}
		if err != nil {
			t.Fatal(err)
		}
		g.nodes[i] = nil
	}
	g.open(down)
	for n, path := range damaged {
		<-n.Done()
		var damage *wal.CorruptError
		if err := n.Close(); !errors.As(err, &damage) || damage.File != path {
			t.Errorf("the node stops with %v, not with the damage of %s", err, path)
		}
	}
}
