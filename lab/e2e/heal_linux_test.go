package e2e

import (
	"bytes"
	"cmp"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"redoubt/internal/await"
	"redoubt/internal/progress"
	"redoubt/replica/machine"
	"redoubt/replica/peer"
	"redoubt/resp"
	"redoubt/wal"
)

// longKeys take 160 MB, which is more than the nodes have.
const longKeys = 10_000

func versionedValue(key, version int) string {
	return strings.Repeat(fmt.Sprintf("%05d.%02d", key, version), 2000)
}

func setLongKeys(t *testing.T, n *testNode, keys, version int) {
	client := n.client()
	for first := 0; first < keys; first += 100 {
		await.Until(t, "the writes succeed", func() bool {
			pipeline := client.Pipeline()
			for key := first; key < first+100; key++ {
				pipeline.Set(t.Context(), fmt.Sprint(key), versionedValue(key, version), 0)
			}
			_, err := pipeline.Exec(t.Context())
			return err == nil
		})
	}
}

// wantLongKeys compares the contents. Equal hashes would show only that the stubs are equal.
func wantLongKeys(t *testing.T, n *testNode, versionOf func(key int) int) {
	t.Helper()
	client := n.client()
	for first := 0; first < longKeys; first += 100 {
		var keys []string
		for key := first; key < first+100; key++ {
			keys = append(keys, fmt.Sprint(key))
		}
		values, err := client.MGet(t.Context(), keys...).Result()
		check(t, err)
		for i, got := range values {
			if got != versionedValue(first+i, versionOf(first+i)) {
				t.Fatalf("%s: key %d is %.20q", n.ID, first+i, got)
			}
		}
	}
}

// hasReceived reports whether a node has more than a share of its transfer, or needs none.
func (n *testNode) hasReceived(share float64) bool {
	s, _ := n.status()
	return s.Ready || slices.ContainsFunc(s.Tasks, func(r progress.Report) bool {
		return r.Task == peer.TaskReceive && float64(r.DoneBytes) > share*float64(r.TotalBytes)
	})
}

// The follower has less memory than the others, and its old values fill its volume. Both sides are killed on the way.
func TestAFollowerWithAFullVolumeHeals(t *testing.T) {
	c := newCluster(t, 3, "--max-process-memory", "160mb", "--maxmemory", "1gb", "--snapshot-bytes", "16mb")
	c.onExt4(900)
	follower := c.nodes[2]
	follower.Args = append(follower.Args, "--max-process-memory", "128mb")
	c.startReady(c.nodes...)
	setLongKeys(t, c.nodes[0], longKeys, 1)
	c.awaitEqualState()
	must(t, dialRedis(t, follower.Addr), "SAVE")
	follower.Kill()
	free := follower.fill(t, 140<<20)
	setLongKeys(t, c.nodes[0], longKeys, 2)
	for _, n := range c.nodes[:2] {
		must(t, dialRedis(t, n.Addr), "SAVE")
	}

	c.start(follower)
	for kill := range 6 {
		share := (float64(kill) + rand.Float64()) / 6
		c.await("a part of the transfer", func() bool {
			s, _ := follower.status()
			return follower.hasReceived(share) || s.Leader != "" && s.Applied >= c.leader().appliedIndex()
		})
		victim := follower
		if kill%3 == 2 {
			victim = c.leader()
		}
		victim.Kill()
		c.start(victim)
	}
	c.awaitEqualState()
	free()
	c.awaitReady(c.nodes...)
	wantLongKeys(t, follower, func(int) int { return 2 })
	if log, _ := os.ReadFile(follower.LogFile); !bytes.Contains(log, []byte(machine.ProblemNoState)) {
		t.Error("the follower has not discarded its state")
	}
}

func (n *testNode) appliedIndex() uint64 {
	s, _ := n.status()
	return s.Applied
}

func TestDeltasAndSharedFilesGiveTheSameContent(t *testing.T) {
	flags := []string{"--max-process-memory", "128mb", "--snapshot-bytes", "256kb"}
	c, place := newCluster(t, 1, flags...), t.TempDir()
	n := c.nodes[0]
	c.startReady(n)
	tool := func(args ...string) {
		t.Helper()
		if out, err := exec.Command(program, args...).CombinedOutput(); err != nil || bytes.Contains(out, []byte("GAP")) {
			t.Fatalf("%q: %v: %s", args, err, out)
		}
	}
	backUp := func() (valueFiles []string) {
		tool("backup", "--addr", n.Addr, "--to", place, "--state-every", "1ms", "--keep", "1")
		valueFiles, _ = filepath.Glob(filepath.Join(place, "*.values"))
		return valueFiles
	}
	setLongKeys(t, n, longKeys, 1)
	first := backUp()
	setLongKeys(t, n, 100, 2)
	must(t, dialRedis(t, n.Addr), "SAVE") // the backup holds the log
	if second := backUp(); len(first) < 3 || !slices.Equal(first[:2], second[:2]) {
		t.Errorf("the states have the files %q and %q", first, second)
	}
	setLongKeys(t, n, 100, 3)
	tool("backup", "--addr", n.Addr, "--to", place)
	versionOf := func(key int) int { return 1 + 2*max(0, 1-key/100) }

	check(t, n.Terminate())
	c.awaitExit(n)
	if deltas, _ := filepath.Glob(filepath.Join(n.DataDir, "snap", "*.delta")); deltas == nil {
		t.Error("the stop has written no delta")
	}
	c.startAll()
	wantLongKeys(t, n, versionOf)

	tool("backup", "verify", place)
	n.Kill()
	check(t, os.RemoveAll(n.DataDir))
	tool("restore", "--from", place, "--data-dir", n.DataDir, "--id", n.ID, "--announce", n.Announced())
	c.startAll()
	wantLongKeys(t, n, versionOf)
}

// The log is short, but it makes more data than the volume of the new member holds.
func TestASmallNewMemberStopsNobodyAndHealsAfterADeletion(t *testing.T) {
	for name, isOneEntry := range map[string]bool{"it waits between entries": false, "it waits within an entry": true} {
		t.Run(name, func(t *testing.T) {
			if testing.Short() && !isOneEntry {
				t.Skip("make nightly runs it")
			}
			c := newCluster(t, 1, "--snapshot-bytes", "1gb", "--command-timeout", "1m")
			c.inCgroups(128)
			leader := c.nodes[0]
			c.startReady(leader)
			client := dialRedis(t, leader.Addr)
			makeMegabytes(t, client, 350, isOneEntry)

			small := c.joining("n2", leader)
			c.inCgroups(0, 128)
			small.onExt4(t, 128)
			c.start(small)
			c.await("a full volume", func() bool {
				s, _ := small.status()
				return s.Problems.Has(machine.ProblemNoRoomForValues) && s.Problems.Has("behind")
			})
			must(t, client, "FLUSHALL")
			must(t, client, "SET", "k", "last")
			c.awaitReady(small)
			c.wantGet(small, "k", "last")
			c.wantAllRunning()
			c.killAll()
			c.startAll()
			c.awaitEqualState()
		})
	}
}

// makeMegabytes writes so many keys of a megabyte with short commands.
func makeMegabytes(t *testing.T, client *resp.Client, keys int, isOneEntry bool) {
	const script = "redis.call('set', KEYS[1], KEYS[1]:rep(250000))"
	if !isOneEntry {
		for i := range keys {
			must(t, client, "EVAL", script, "1", fmt.Sprint(1000+i))
		}
		return
	}
	must(t, client, "EVAL", script, "1", "from")
	must(t, client, "MULTI")
	for i := range keys {
		must(t, client, "COPY", "from", fmt.Sprint(i))
	}
	must(t, client, "EXEC")
}

// The follower has no value files. Its own snapshot and its log take the room for the small snapshot of the leader.
func TestAFollowerGivesUpItsSnapshotAndItsLog(t *testing.T) {
	c := newCluster(t, 3)
	c.onExt4(400)
	c.startReady(c.nodes...)
	leader := c.leader()
	follower := c.nodes[(slices.Index(c.nodes, leader)+1)%3]
	setLongKeys(t, leader, 4000, 1) // their room is enough for the later data and min-free-bytes
	c.awaitEqualState()
	must(t, dialRedis(t, follower.Addr), "SAVE")
	c.await("a cut of its log", func() bool {
		free, err := wal.OS().FreeBytes(follower.DataDir)
		return err == nil && int64(free)+follower.reserveBytes() > 274<<20
	})
	follower.Kill()
	follower.fill(t, 1<<20)
	setLongKeys(t, leader, 2000, 2)
	client := dialRedis(t, leader.Addr)
	must(t, client, "EVAL", "for key = 600, 3999 do redis.call('del', key) end", "0")
	c.start(follower)
	c.await("the discard", func() bool { return strings.Contains(follower.logText(), machine.ProblemNoState) })
	follower.Kill()
	c.start(follower)
	c.awaitReady(follower)
	c.wantGet(follower, "599", versionedValue(599, 2))
	wantReply(t, dialRedis(t, follower.Addr), "DBSIZE", "600")
	c.awaitEqualState()
}

// The snapshot has all values, because the leader has more memory. Another program takes the room for their spill.
func TestALoadThatFillsTheVolumeEnds(t *testing.T) {
	for _, isStopped := range []bool{false, true} {
		if testing.Short() && isStopped {
			break
		}
		c := newCluster(t, 1, "--maxmemory", "1gb")
		leader := c.nodes[0]
		c.startReady(leader)
		setLongKeys(t, leader, longKeys, 1)
		must(t, dialRedis(t, leader.Addr), "SAVE")
		small := c.joining("n2", leader)
		c.inCgroups(0, 128)
		small.onExt4(t, 600)
		c.start(small)
		c.await("the load", func() bool {
			files, _ := filepath.Glob(filepath.Join(small.DataDir, "values", "*"))
			return len(files) > 0
		})
		check(t, small.Pause())
		free := small.fill(t, 1<<20)
		check(t, small.Continue())
		c.await("a full volume", func() bool {
			s, _ := small.status()
			return s.Problems.Has(machine.ProblemNoRoomForValues)
		})
		if isStopped {
			check(t, small.Terminate())
			if code := c.awaitExit(small); code != 0 {
				t.Errorf("the exit code is %d", code)
			}
			free()
			c.start(small)
		}
		must(t, dialRedis(t, leader.Addr), "FLUSHALL")
		must(t, dialRedis(t, leader.Addr), "SET", "k", "last")
		c.awaitReady(small)
		c.wantGet(small, "k", "last")
		c.killAll()
		c.startAll()
		c.awaitEqualState()
	}
}

// In the log of the leader, such a write could never be committed, and no later one could pass it.
func TestAWriteThatOnlyTheLeaderHasRoomForIsRefused(t *testing.T) {
	c := newCluster(t, 3)
	c.onExt4(256)
	c.startReady(c.nodes...)
	leader := c.leader()
	client := dialRedis(t, leader.Addr)
	for _, n := range c.nodes {
		if n != leader {
			n.fill(t, 28<<20)
		}
	}
	c.await("a limit that follows the followers", func() bool { return memoryField(t, leader, "maxmemory") < 20<<20 })
	reply, err := client.Do("SET", "long", strings.Repeat("v", 31<<20))
	if code := resp.ErrorCode(cmp.Or(err, reply.Err())); code != "TRYAGAIN" && code != "MISCONF" {
		t.Errorf("the long write got %.100q, %v", reply.Str, err)
	}
	must(t, client, "SET", "short", "v")
	c.awaitEqualState()
}
