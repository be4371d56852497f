package replica

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"redoubt/internal/await"
	"redoubt/internal/slow"
)

func TestDeletedFileIsAProblemAndNoStop(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	g := newGroup(t, 1, func(c *Config) { c.SpillsAll = true })
	n := g.nodes[0]
	for _, key := range []string{"a", "b", "c"} {
		g.want(0, "+OK\r\n", "SET "+key+" "+strings.Repeat("v", 300_000))
	}
	if err := n.TakeSnapshot(t.Context()); err != nil {
		t.Fatal(err)
	}
	await.Until(t, "the cleaning has ended", func() bool { return n.snapshots.cleanings.Load() == 0 })
	rename := func(from, to string) {
		if err := os.Rename(from, to); err != nil {
			t.Fatal(err)
		}
	}
	away, path := filepath.Join(g.dirs[0].Path, "away"), ""
	for _, pattern := range []string{"IDENTITY", "wal/*", "snap/*.snap", "values/*"} {
		paths, _ := filepath.Glob(filepath.Join(g.dirs[0].Path, pattern))
		if len(paths) == 0 || n.lostFile() != "" {
			t.Fatalf("%s matches %q, and %q is lost", pattern, paths, n.lostFile())
		}
		path = paths[0]
		rename(path, away)
		if lost := n.lostFile(); lost != path {
			t.Errorf("%q is lost, want %q", lost, path)
		}
		n.apply.loading.Store(1)
		if lost := n.lostFile(); (lost == "") != (pattern == "snap/*.snap") {
			t.Errorf("%s: %q is lost during a load", pattern, lost)
		}
		n.apply.loading.Store(0)
		rename(away, path)
	}
	rename(path, away)
	await.Until(t, "the problem", func() bool { return n.Status().Problems.Has(ProblemFileDeleted) })
	g.want(0, ":300000\r\n", "STRLEN a")
	rename(away, path)
	await.Until(t, "its end", func() bool { return !n.Status().Problems.Has(ProblemFileDeleted) })
}
