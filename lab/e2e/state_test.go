package e2e

import (
	"bytes"
	"errors"
	"io"
	"math"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"redoubt/admin"
	"redoubt/fsm"
	"redoubt/replica"
	"redoubt/resp"
	"redoubt/wal"
)

// diverge sets the key k to "right" in the cluster, and restarts n with "wrong" instead.
func (c *testCluster) diverge(n *testNode) {
	c.t.Helper()
	state := func() *admin.State {
		s, err := admin.LoadState(c.t.Context(), resp.Servers{Timeout: time.Minute}, n.Addr)
		if err != nil {
			c.t.Fatal(err)
		}
		return s
	}
	var before, after *admin.State
	c.await("two states that differ by one write", func() bool {
		c.awaitSet(n, "same", "1")
		before = state()
		c.awaitSet(n, "k", "right")
		after = state()
		return after.Meta.Index == before.Meta.Index+1
	})
	store, meta := before.Store, after.Meta
	n.Kill()
	dir := wal.Dir{Path: n.DataDir, FS: wal.OS()}
	_, found, err := dir.Inspect()
	if err != nil {
		c.t.Fatal(err)
	}
	set := bytes.Replace(found.Entries[meta.Index-found.Entries[0].Index].Data, []byte("right"), []byte("wrong"), 1)
	if err := store.Play(meta.Index, set, nil); !errors.Is(err, fsm.ErrOtherState) {
		c.t.Fatalf("the changed entry gives %v", err)
	}
	// Of two snapshots at one index, a node would load this one.
	if err := dir.ReplaceState(meta, math.MaxUint64, func(w io.Writer) error { return replica.Encode(w, store) }); err != nil {
		c.t.Fatal(err)
	}
	c.start(n)
}

func (c *testCluster) awaitSet(n *testNode, key, value string) {
	c.t.Helper()
	client := n.client()
	defer client.Close()
	c.await("a write at "+n.ID, func() bool { return client.Set(c.t.Context(), key, value, 0).Err() == nil })
}

// wantAfterRestart checks that all nodes accept writes and have this value of k, also after a crash.
func (c *testCluster) wantAfterRestart(value string) {
	c.t.Helper()
	for _, n := range c.nodes {
		c.awaitSet(n, "after", n.ID)
	}
	for _, n := range c.nodes {
		n.Kill()
	}
	c.startAll()
	c.awaitEqualState()
	client := c.nodes[0].client()
	defer client.Close()
	c.await("k is "+value, func() bool { return client.Get(c.t.Context(), "k").Val() == value })
}

func (c *testCluster) savedState(n *testNode) string {
	c.t.Helper()
	var files []string
	c.await("a saved state of "+n.ID, func() bool {
		files, _ = filepath.Glob(filepath.Join(n.DataDir, "diverged", "*"))
		return len(files) > 0
	})
	return files[0]
}

func wantDifference(t *testing.T, right, wrong string) {
	t.Helper()
	const want = `db 0 key "k": string of 5 bytes "right" | string of 5 bytes "wrong"` + "\nDifferences: 1\n"
	if got := say(t, exitRefused, "state", "diff", right, wrong); !strings.HasSuffix(got, want) {
		t.Errorf("state diff prints %q, want %q", got, want)
	}
}

func TestDivergedNodeEndsAndGetsTheRightState(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	c.startAll()
	right, wrong := c.nodes[0], c.nodes[2]
	c.diverge(wrong)
	if code := c.awaitExit(wrong); code != exitRefused {
		t.Fatalf("exit code %d, want %d", code, exitRefused)
	}
	c.awaitSet(right, "later", "1")
	saved := c.savedState(wrong)
	wantDifference(t, right.Addr, saved)
	say(t, exitOK, "state", "copy", right.Addr, wrong.DataDir)
	if got := say(t, exitError, "state", "copy", saved, wrong.DataDir); !strings.Contains(got, "too old") {
		t.Errorf("a copy of an older state: %s", got)
	}
	c.start(wrong)
	c.wantAfterRestart("right")
}

func TestOperatorChoosesBetweenTwoStates(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2)
	c.startAll()
	other, chosen := c.nodes[0], c.nodes[1]
	c.diverge(chosen)
	for _, n := range c.nodes {
		c.await("the problem of "+n.ID, func() bool {
			s, _ := n.status()
			return s.Problems.Has("state_diverged")
		})
		client := n.client()
		defer client.Close()
		if err := client.Set(t.Context(), "k", "new", 0).Err(); err == nil {
			t.Errorf("%s accepts a write", n.ID)
		}
	}
	wantDifference(t, other.Addr, chosen.Addr)
	wantDifference(t, c.savedState(other), c.savedState(chosen))
	say(t, exitError, "state", "copy", chosen.Addr, other.DataDir) // it still runs
	other.Kill()
	say(t, exitOK, "state", "copy", chosen.Addr, other.DataDir)
	c.start(other)
	c.wantAfterRestart("wrong")
}
