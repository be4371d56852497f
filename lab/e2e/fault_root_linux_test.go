package e2e

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"redoubt/resp"
)

// The tests in this file mount small file systems. They are skipped if the user may not do that.
// "make faults" as root runs them.

// onSmallDisks gives every node a separate small file system.
func (c *testCluster) onSmallDisks(option string) {
	c.t.Helper()
	for _, n := range c.nodes {
		if err := os.MkdirAll(n.DataDir, 0o700); err != nil {
			c.t.Fatal(err)
		}
		if err := syscall.Mount("tmpfs", n.DataDir, "tmpfs", 0, option); errors.Is(err, syscall.EPERM) {
			c.t.Skip("mounting a file system needs root")
		} else if err != nil {
			c.t.Fatal(err)
		}
		c.t.Cleanup(func() {
			n.Kill()
			if err := syscall.Unmount(n.DataDir, syscall.MNT_DETACH); err != nil {
				c.t.Error(err)
			}
		})
	}
}

// onBtrfs gives every node a file system with copy on write, where not even a written block has room for its next write.
func (c *testCluster) onBtrfs() {
	c.t.Helper()
	for _, n := range c.nodes {
		const script = `mkdir -p "$1" && truncate -s 400M "$2" && mkfs.btrfs -q "$2" && mount -o loop "$2" "$1"`
		image := filepath.Join(c.t.TempDir(), "image")
		if out, err := exec.Command("sh", "-c", script, "sh", n.DataDir, image).CombinedOutput(); err != nil {
			c.t.Skipf("this test needs root and btrfs: %s", out)
		}
		c.t.Cleanup(func() {
			n.Kill()
			check(c.t, syscall.Unmount(n.DataDir, syscall.MNT_DETACH))
		})
	}
}

// fill uses all space except about leaveBytes, also that of the node's reserve. The returned function frees it again.
func (n *testNode) fill(t *testing.T, leaveBytes int64) (free func()) {
	t.Helper()
	var st syscall.Statfs_t
	if err := syscall.Statfs(n.DataDir, &st); err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(n.DataDir, "filler")
	f, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	piece := make([]byte, 64<<10)
	for left := int64(st.Bavail)*st.Bsize + n.reserveBytes() - leaveBytes; left > 0; {
		written, err := f.Write(piece[:min(left, int64(len(piece)))])
		left -= int64(written)
		if !errors.Is(err, syscall.ENOSPC) {
			check(t, err)
		} else if os.Remove(filepath.Join(n.DataDir, "RESERVE")) != nil {
			break
		}
	}
	return func() {
		if err := os.Remove(path); err != nil {
			t.Error(err)
		}
	}
}

func (n *testNode) reserveBytes() int64 {
	info, err := os.Stat(filepath.Join(n.DataDir, "RESERVE"))
	if err != nil {
		return 0
	}
	return info.Size()
}

// While the disks are almost full, writes get an error that says so, and reads work. When there is
// space again, writes work again.
func TestAlmostFullDisks(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, "--min-free-bytes", "16mb", "--snapshot-bytes", "1mb")
	c.onSmallDisks("size=64m")
	c.startAll()
	c.set("a", "1")
	var free []func()
	for _, n := range c.nodes {
		free = append(free, n.fill(t, 4<<20))
	}
	client := c.nodes[0].client()
	defer client.Close()
	c.await("a refusal", func() bool {
		err := client.Set(context.Background(), "b", "1", 0).Err()
		return err != nil && strings.HasPrefix(err.Error(), "MISCONF ")
	})
	for _, n := range c.nodes {
		c.wantGet(n, "a", "1")
		c.await("a word that the disk is almost full", func() bool {
			return strings.Contains(n.logText(), "the disk is almost full")
		})
	}
	for _, f := range free {
		f()
	}
	for _, n := range c.nodes {
		c.await("a word that writes are taken again", func() bool {
			return strings.Contains(n.logText(), "the disk has room again")
		})
	}
	c.set("a", "2")
	c.awaitEqualState()
	for _, n := range c.nodes {
		if !n.Running() {
			t.Errorf("%s has exited", n.ID)
		}
	}
}

// A leader whose disk is almost full transfers leadership to a member with enough space, and does
// not become the leader again. Writes still work through every node, also through the one with the
// full disk.
func TestAlmostFullDiskOfTheLeader(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, "--min-free-bytes", "16mb")
	c.onSmallDisks("size=64m")
	c.startAll()
	c.set("a", "1")
	old := c.leader()
	free := old.fill(t, 12<<20)
	c.await("another leader", func() bool {
		s, ok := old.status()
		return ok && s.Leader != "" && string(s.Leader) != old.ID
	})
	for i, n := range c.nodes {
		client := n.client()
		defer client.Close()
		if err := client.Set(context.Background(), "a", i, 0).Err(); err != nil {
			t.Errorf("SET through %s: %v", n.ID, err)
		}
	}
	free()
	c.await("room again", func() bool { return strings.Contains(old.logText(), "the disk has room again") })
	c.set("a", "2")
	if c.leader() == old {
		t.Errorf("%s has taken the lead back", old.ID)
	}
}

// The default of min-free-bytes can be more than a small disk has. A node must accept writes there
// anyway.
func TestSmallDiskIsNotFull(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	c.onSmallDisks("size=64m")
	c.startAll()
	c.set("a", "1")
	if log := c.nodes[0].logText(); strings.Contains(log, "almost full") {
		t.Error(log)
	}
}

// An export holds the value files of its state, also after they are deleted.
func TestAStalledExportEndsBeforeWritesAreRefused(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, "--max-process-memory", "128mb", "--maxmemory", "200mb", "--command-timeout", "1m")
	c.onSmallDisks("size=320m")
	c.startReady(c.nodes...)
	n, value := c.nodes[0], strings.Repeat("v", 32_000)
	writer, export := dialRedis(t, n.Addr), dialRedis(t, n.Addr)
	set := func(i int) ([]string, string) { return []string{"SET", strconv.Itoa(i % 5000), value}, "OK" }
	pipelined(t, writer, 5000, set)
	must(t, export, "REPLCONF", "capa", "eof")
	export.Send("SYNC")
	check(t, export.Flush())
	_, err := export.ReceiveLine()
	check(t, err)
	pipelined(t, writer, 10_000, func(i int) ([]string, string) {
		if i%200 == 0 { // on a slow machine, the timer for silent clients would end the export first
			_, _ = io.CopyN(io.Discard, export.Raw(), 256<<10) // it fails after the end of the export
		}
		return set(i)
	})
	if !strings.Contains(n.logText(), "because it holds deleted files") {
		t.Error("the export was not ended")
	}
}

// The workers of job queues use scripts.
func TestScriptsConsumeOnAlmostFullDisks(t *testing.T) {
	t.Parallel()
	const (
		produce = "redis.call('DEL', 'missing') redis.call('RPUSH', 'waiting', redis.call('INCR', 'id'))"
		consume = "local id = redis.call('RPOPLPUSH', 'waiting', 'active') redis.call('SET', 'lock', id) return id"
	)
	c := newCluster(t, 3, "--min-free-bytes", "16mb")
	c.onSmallDisks("size=64m")
	c.startReady(c.nodes...)
	for _, n := range c.nodes {
		must(t, dialRedis(t, n.Addr), "EVAL", produce, "0")
	}
	for _, n := range c.nodes {
		n.fill(t, 8<<20)
		c.await("a full disk", func() bool { return strings.Contains(n.logText(), "the disk is almost full") })
	}
	for _, n := range c.nodes {
		client := dialRedis(t, n.Addr)
		c.await("a refusal", func() bool {
			_, err := client.Call("SET", "k", "v")
			return resp.ErrorCode(err) == "MISCONF"
		})
		if _, err := client.Call("EVAL", produce, "0"); resp.ErrorCode(err) != "MISCONF" {
			t.Errorf("a producer at %s: %v", n.ID, err)
		}
		must(t, client, "EVALSHA", must(t, client, "SCRIPT", "LOAD", consume).Str, "0")
	}
	c.killAll()
	for _, n := range c.nodes {
		check(t, os.Remove(filepath.Join(n.DataDir, "filler")))
	}
	c.startAll() // the replay has the same results, although the disks have room now
	c.awaitEqualState()
	c.wantGet(c.nodes[0], "id", "3")
	c.wantGet(c.nodes[0], "lock", "1")
}

// Keys also expire on a disk that is almost full.
func TestExpiryOnAnAlmostFullDisk(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, "--min-free-bytes", "16mb")
	c.onSmallDisks("size=64m")
	c.startAll()
	client := c.nodes[0].client()
	defer client.Close()
	if err := client.Set(context.Background(), "lock", "me", 3*time.Second).Err(); err != nil {
		t.Fatal(err)
	}
	c.nodes[0].fill(t, 0)
	c.await("a refusal", func() bool {
		err := client.Set(context.Background(), "b", "1", 0).Err()
		return err != nil && strings.HasPrefix(err.Error(), "MISCONF ")
	})
	c.await("the end of the lock", func() bool {
		return errors.Is(client.Get(context.Background(), "lock").Err(), redis.Nil)
	})
}

// A disk that suddenly becomes full ends neither the node nor the cluster. The node waits for
// space, and then continues with all acknowledged writes.
func TestDiskFullWithinAWrite(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, "--min-free-bytes", "0")
	c.onSmallDisks("size=64m")
	c.startAll()
	c.set("a", "1")
	acked := map[string]string{}
	victim, free := c.fillLeaderWithinAWrite(t, acked)
	c.set("a", "2")
	if !victim.Running() {
		t.Fatalf("%s has ended: %s", victim.ID, victim.logText())
	}
	free()
	c.awaitReady(victim)
	for key, want := range acked {
		c.wantGet(victim, key, want)
	}
	c.awaitEqualState()
}

// fillLeaderWithinAWrite notes its confirmed writes in acked. It tries again if the leader has measured its disk first,
// because then the leader begins no write that could fail.
func (c *testCluster) fillLeaderWithinAWrite(t *testing.T, acked map[string]string) (victim *testNode, free func()) {
	for attempt := range 5 {
		victim = c.leader()
		client := victim.client()
		defer client.Close()
		free = victim.fill(t, 0)
		for i := range 30 { // more than the ballast and a segment
			// The last write may be on the other two nodes, so no key is written twice.
			key, value := fmt.Sprintf("k%d:%d", attempt, i), strings.Repeat("x", 100_000+i)
			if client.Set(context.Background(), key, value, 0).Err() != nil {
				break
			}
			acked[key] = value
		}
		if strings.Contains(victim.logText(), "the disk is full") {
			return victim, free
		}
		free()
		c.awaitReady(victim)
	}
	t.Fatal("no write has met a full disk")
	return nil, nil
}

// Another program takes all room, also what the node frees. The node waits, and loses nothing.
func TestFullDiskWithCopyOnWrite(t *testing.T) {
	if testing.Short() {
		t.Skip("make nightly runs it")
	}
	t.Parallel()
	c := newCluster(t, 1)
	c.onBtrfs()
	c.startAll()
	n, value := c.nodes[0], strings.Repeat("x", 1000)
	for i := range 1000 {
		c.set(strconv.Itoa(i), value)
	}
	filler, err := os.Create(filepath.Join(n.DataDir, "filler"))
	check(t, err)
	client := n.client()
	defer client.Close()
	deleted := 0
	for ; deleted < 900 && !strings.Contains(n.logText(), "the disk is full"); deleted++ {
		for _, piece := range [][]byte{make([]byte, 1<<20), make([]byte, 4<<10)} {
			for err = nil; err == nil; {
				_, err = filler.Write(piece)
			}
		}
		if client.Del(t.Context(), strconv.Itoa(deleted)).Err() != nil {
			break
		}
	}
	if !n.Running() || deleted == 900 {
		t.Fatalf("after %d deletions, the node does not wait for room: %s", deleted, n.logText())
	}
	check(t, errors.Join(filler.Close(), os.Remove(filler.Name())))
	c.await("a write", func() bool {
		if !n.Running() {
			t.Fatalf("the node has ended: %s", n.logText())
		}
		return client.Set(t.Context(), "a", "1", 0).Err() == nil
	})
	n.Kill()
	c.startAll()
	c.wantGet(n, "a", "1")
	c.wantGet(n, "999", value)
}

func TestVolumeWithoutInodesIsFull(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	c.onSmallDisks("size=64m,nr_inodes=64")
	c.startAll()
	c.set("a", "1")
	n := c.nodes[0]
	filler := filepath.Join(n.DataDir, "filler")
	for err := os.Mkdir(filler, 0o700); err == nil; {
		_, err = os.MkdirTemp(filler, "")
	}
	client := n.client()
	defer client.Close()
	c.await("a refusal by a node that is not ready", func() bool {
		err := client.Set(context.Background(), "b", "1", 0).Err()
		s, ok := n.status()
		return err != nil && strings.HasPrefix(err.Error(), "MISCONF ") && ok && !s.Ready
	})
	c.wantGet(n, "a", "1")
	if err := os.RemoveAll(filler); err != nil {
		t.Fatal(err)
	}
	c.await("a write", func() bool { return client.Set(context.Background(), "b", "1", 0).Err() == nil })
}

func TestDeletionsFreeADiskThatValuesHaveFilled(t *testing.T) {
	c := newCluster(t, 1, "--max-process-memory", littleMemory, "--maxmemory", "0", "--min-free-bytes", "100mb",
		"--snapshot-bytes", "8mb")
	c.onSmallDisks("size=340m")
	c.startReady(c.nodes...)
	client, keys := dialRedis(t, c.nodes[0].Addr), 0
	c.await("a refusal", func() bool {
		var err error
		for last := keys + 200; keys < last && err == nil; keys++ {
			_, err = client.Call("SET", strconv.Itoa(keys), coldValue(5, keys))
		}
		return resp.ErrorCode(err) == "MISCONF"
	})
	// A snapshot cuts the log. If the writes stopped near the limit, that alone would make room.
	must(t, client, "SAVE")
	c.nodes[0].fill(t, 80<<20)
	c.await("a refusal that lasts", func() bool {
		_, err := client.Call("SET", "k", "v")
		return resp.ErrorCode(err) == "MISCONF"
	})
	pipelined(t, client, keys/3, func(i int) ([]string, string) { return []string{"DEL", strconv.Itoa(3 * i)}, "" })
	c.await("room for writes", func() bool {
		_, err := client.Call("SET", "k", "v")
		return err == nil && memoryField(t, c.nodes[0], "value_compacted_bytes") > 0
	})
	pipelined(t, client, keys/3-1, func(i int) ([]string, string) {
		return []string{"GET", strconv.Itoa(3*i + 1)}, coldValue(5, 3*i+1)
	})
}

// The node keeps the room that it needs itself, and says that a Redis would get older data.
func TestNoRoomForTheRDBFile(t *testing.T) {
	c := newCluster(t, 1)
	c.onSmallDisks("size=100m")
	s, dir := newStandIn(t), c.nodes[0].DataDir
	u := s.takeTurn(s.redoubt(), "--dir", dir, "--maxmemory", "0")
	s.want(s.addr(), "SET small v", "OK", "SAVE", "OK", "SETRANGE large 9000000 v", "9000001")
	before := readFile(t, filepath.Join(dir, "dump.rdb"))
	free := c.nodes[0].fill(t, 30<<20)
	s.want(s.addr(), "SAVE", "no room", "INFO persistence", "rdb_last_bgsave_status:err", "SET other v", "OK")
	free()
	free = c.nodes[0].fill(t, 18<<20) // at a stop, the file may take the room of the next snapshot
	if code := u.end(syscall.SIGTERM); code != exitError || !strings.Contains(readFile(t, u.output), "may get older") {
		t.Errorf("exit code %d", code)
	}
	temporary, _ := filepath.Glob(filepath.Join(dir, "temp-*"))
	if readFile(t, filepath.Join(dir, "dump.rdb")) != before || temporary != nil {
		t.Errorf("the old file has changed, or there is %q", temporary)
	}
	free()
	u = s.takeTurn(s.redoubt(), "--dir", dir, "--maxmemory", "0")
	s.want(s.addr(), "DBSIZE", "3", "SAVE", "OK")
	u.stop()
}

func TestSaveOnAFullDiskFails(t *testing.T) {
	c := newCluster(t, 1, "--maxmemory", "0", "--snapshot-bytes", "1gb") // or a slow script would cause a snapshot
	c.onSmallDisks("size=400m")
	c.startAll()
	client := dialRedis(t, c.nodes[0].Addr)
	must(t, client, "EVAL", "for i = 1, 300000 do redis.call('SET', i, string.rep('v', 100)) end", "0")
	check(t, c.nodes[0].Pause()) // or it would see the disk fill, and take a snapshot in time
	free := c.nodes[0].fill(t, 1<<20)
	check(t, c.nodes[0].Continue())
	if reply, err := client.Call("SAVE"); resp.ErrorCode(err) != "ERR" {
		t.Errorf("SAVE: %v, %v", reply, err)
	}
	free()
	must(t, client, "SAVE")
}
