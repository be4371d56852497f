package e2e

import (
	"cmp"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"redoubt/lab/cluster"
	"redoubt/resp"
)

var allCells = flag.Bool("all-cells", false, "TestFullNode runs all its combinations, which takes hours")

// onExt4 gives every node a volume of its own.
func (c *testCluster) onExt4(megabytes int64) {
	c.t.Helper()
	for _, n := range c.nodes {
		n.onExt4(c.t, megabytes)
	}
}

func (n *testNode) onExt4(t testing.TB, megabytes int64) {
	t.Helper()
	volume, err := cluster.NewVolume(filepath.Join(t.TempDir(), "volume"), n.DataDir, megabytes<<20)
	if err != nil {
		t.Skip(err)
	}
	t.Cleanup(func() {
		n.Kill()
		check(t, volume.Close())
	})
}

// itemType says how to write one item of a key. The same commands overwrite it.
type itemType struct {
	name        string
	itemsPerKey int
	commands    []string // ITEM is the number of the item, LONG the same in 900 bytes, and NEW differs each time
}

var itemTypes = []itemType{
	{"string", 1, []string{"SET KEY LONG"}},
	{"hash", 100, []string{"HSET KEY ITEM LONG version NEW"}},
	{"list", 100, []string{"RPUSH KEY LONG", "LTRIM KEY -100 -1"}},
	{"set", 100, []string{"SREM KEY LONG", "SADD KEY LONG"}},
	{"zset", 100, []string{"ZADD KEY NEW LONG"}},
	{"stream", 100, []string{"XADD KEY MAXLEN 100 * field LONG"}},
}

// A node with default settings is filled, overwritten and killed. The kernel never kills it, and its disk never sticks.
func TestFullNode(t *testing.T) {
	if testing.Short() {
		t.Skip("make nightly runs it")
	}
	sizes := []struct{ memoryMB, volumeMB int64 }{{128, 4096}, {128, 1024}, {512, 4096}, {512, 256}, {128, 256}, {512, 1024}}
	for s, size := range sizes {
		for i, items := range itemTypes {
			for p, policy := range []string{"noeviction", "allkeys-lru"} {
				// The selection has each size once, and each type with both policies.
				isSelected := s == i && p == i%2 || size == sizes[4] && p != i%2
				if !isSelected && !*allCells {
					continue
				}
				t.Run(fmt.Sprintf("%d MB on %d MB, %s, %s", size.memoryMB, size.volumeMB, items.name, policy), func(t *testing.T) {
					c := newCluster(t, 1, "--maxmemory-policy", policy)
					c.inCgroups(size.memoryMB)
					c.onExt4(size.volumeMB)
					c.startReady(c.nodes...)
					f := fullNode{itemType: items, t: t, cluster: c, client: dialRedis(t, c.nodes[0].Addr)}
					f.run()
				})
			}
		}
	}
}

// fullNode is the only client of a node.
type fullNode struct {
	itemType
	t       *testing.T
	cluster *testCluster
	client  *resp.Client

	first, end int            // the items that were written and not deleted
	errors     map[string]int // the number of replies with each code
	longest    time.Duration  // that a batch has needed
}

// batchItems is a multiple of each itemsPerKey.
const batchItems = 500

func (f *fullNode) run() {
	f.errors = map[string]int{}
	f.fill()
	f.t.Logf("full with %d items, %d MB", f.end, memoryField(f.t, f.cluster.nodes[0], "used_memory")>>20)
	for range 5 {
		f.overwrite()
	}
	f.fill()
	f.deleteOldest((f.end - f.first) / 10)
	deleted := time.Now()
	f.cluster.await("room after the deletion", func() bool { return f.write(f.newItems()[:1]) })
	f.t.Logf("writes are accepted %v after the deletion; the longest batch took %v; errors: %v",
		time.Since(deleted), f.longest, f.errors)
	f.restart()
}

// fill adds items until the node refuses one, or evicts.
func (f *fullNode) fill() {
	evicted := func() string {
		_, rest, _ := strings.Cut(must(f.t, f.client, "INFO", "stats").Str, "\nevicted_keys:")
		return strings.Fields(rest)[0]
	}
	for before := evicted(); f.write(f.newItems()) && evicted() == before; {
	}
}

func (f *fullNode) newItems() (items []int) {
	for range batchItems {
		items = append(items, f.end)
		f.end++
	}
	return items
}

// overwrite writes as many random items as there are, and kills the node once on the way.
func (f *fullNode) overwrite() {
	batches := (f.end - f.first) / batchItems
	killed := rand.IntN(batches)
	for batch := range batches {
		items := make([]int, batchItems)
		for i := range items {
			items[i] = f.first + rand.IntN(f.end-f.first)
		}
		if batch == killed {
			f.send(f.commands, items)
			f.restart()
		}
		if !f.write(items) { // above its limit, Redis refuses to overwrite too
			f.deleteOldest(batchItems)
		}
	}
}

func (f *fullNode) deleteOldest(count int) {
	for end := f.first + count; f.first < end; f.first += batchItems {
		var items []int
		for i := 0; i < batchItems; i += f.itemsPerKey {
			items = append(items, f.first+i)
		}
		if !f.execute([]string{"DEL KEY"}, items) {
			f.t.Fatal("a deletion is refused")
		}
	}
}

func (f *fullNode) restart() {
	f.cluster.wantAllRunning()
	f.cluster.killAll()
	f.cluster.startAll()
	f.client = dialRedis(f.t, f.cluster.nodes[0].Addr)
}

func (f *fullNode) write(items []int) bool { return f.execute(f.commands, items) }

// execute returns false if the data are at their limit. It repeats the batch after other errors, which must not last.
func (f *fullNode) execute(commands []string, items []int) (fits bool) {
	began := time.Now()
	f.cluster.await("the end of the errors", func() bool {
		f.send(commands, items)
		fits = true
		isDone := true
		for range len(commands) * len(items) {
			code := f.receiveCode()
			fits = fits && code != "OOM"
			isDone = isDone && (code == "" || code == "OOM")
		}
		return isDone
	})
	f.longest = max(f.longest, time.Since(began))
	return fits
}

func (f *fullNode) send(commands []string, items []int) {
	for _, item := range items {
		words := map[string]string{
			"KEY": fmt.Sprint("key:", item/f.itemsPerKey), "ITEM": strconv.Itoa(item),
			"LONG": fmt.Sprintf("%-900d", item), "NEW": strconv.Itoa(1e6 + rand.IntN(1e6)),
		}
		for _, command := range commands {
			args := strings.Fields(command)
			for i, arg := range args {
				args[i] = cmp.Or(words[arg], arg)
			}
			f.client.Send(args...)
		}
	}
	_ = f.client.Flush() // the next Receive fails too
}

// receiveCode returns the code of the next reply if that is an error; otherwise "".
func (f *fullNode) receiveCode() string {
	reply, err := f.client.Receive()
	if err != nil {
		f.t.Log(err)
		f.cluster.awaitExit(f.cluster.nodes[0])
		f.cluster.wantAllRunning()
	}
	code := resp.ErrorCode(reply.Err())
	if code == "" {
		return ""
	}
	if f.errors[code] == 0 && code != "OOM" {
		f.t.Log(reply.Err())
	}
	f.errors[code]++
	return code
}

// changeLeaves is a short command that changes many pages of a long list. Its argument selects them.
const changeLeaves = "for i = 1, 300 do redis.call('LSET', 'list', (ARGV[1] * 300 + i) * 7919 % 300000, ARGV[2]) end"

// nodeWithColdList returns a node of 128 MB with such a list, which has 300,000 elements.
func nodeWithColdList(t *testing.T, volumeMB int64, element string) (*testCluster, *resp.Client) {
	if testing.Short() {
		t.Skip("make nightly runs it")
	}
	c := newCluster(t, 1, "--command-timeout", "2m")
	c.inCgroups(128)
	c.onExt4(volumeMB)
	c.startReady(c.nodes...)
	client := dialRedis(t, c.nodes[0].Addr)
	for range 300 {
		must(t, client, append([]string{"RPUSH", "list"}, slices.Repeat([]string{element}, 1000)...)...)
	}
	must(t, client, "SAVE")
	return c, client
}

// flushTogether lets the node read the commands of all writers at once.
func flushTogether(t *testing.T, n *testNode, writers []*resp.Client) {
	check(t, n.Pause())
	for _, w := range writers {
		check(t, w.Flush())
	}
	check(t, n.Continue())
}

// All these commands are in the log before the first has taken room. Together they write more than the volume.
func TestShortCommandsLeaveRoomForTheSnapshot(t *testing.T) {
	element := strings.Repeat("e", 400)
	c, client := nodeWithColdList(t, 448, element)
	writers := make([]*resp.Client, 500)
	for i := range writers {
		writers[i] = dialRedis(t, c.nodes[0].Addr)
		writers[i].Send("EVAL", changeLeaves, "0", strconv.Itoa(i), element)
	}
	flushTogether(t, c.nodes[0], writers)
	for _, w := range writers {
		_, err := w.Receive()
		check(t, err)
	}
	must(t, client, "SAVE")
	c.set("k", "v")
}

func TestAReplayWaitsForRoom(t *testing.T) {
	element := strings.Repeat("e", 500)
	c, client := nodeWithColdList(t, 2048, element)
	n := c.nodes[0]
	saved, err := filepath.Glob(filepath.Join(n.DataDir, "values", "*"))
	check(t, err)
	for i := range 150 {
		must(t, client, "EVAL", changeLeaves, "0", strconv.Itoa(i), element)
	}
	must(t, client, "SET", "k", "last")
	c.killAll()
	all, err := filepath.Glob(filepath.Join(n.DataDir, "values", "*"))
	check(t, err)
	all = append(all, filepath.Join(n.DataDir, "RESERVE"))
	for _, path := range all[len(saved):] { // a start deletes them, and then another program may take their room
		check(t, os.Remove(path))
	}
	filler, err := os.Create(filepath.Join(n.DataDir, "filler"))
	check(t, err)
	defer filler.Close()
	var volume syscall.Statfs_t
	check(t, syscall.Statfs(n.DataDir, &volume))
	check(t, syscall.Fallocate(int(filler.Fd()), 0, 0, int64(volume.Bavail)*volume.Bsize-1<<20))

	c.start(n)
	check(t, n.Await(patience(t), "to pause", func() bool { return strings.Contains(n.logText(), "applies no writes") }))
	size, err := filler.Seek(0, io.SeekEnd)
	check(t, err)
	check(t, filler.Truncate(size-12<<20)) // less than values leave while the node serves clients
	c.await("the replay to take that room", func() bool {
		check(t, syscall.Statfs(n.DataDir, &volume))
		return int64(volume.Bavail)*volume.Bsize+n.reserveBytes() < 8<<20
	})
	check(t, filler.Truncate(0))
	c.awaitReady(n)
	c.wantGet(n, "k", "last")
}

// The snapshot is from a time with more memory, so each start spills most of its values.
func TestALoadThatSpillsNeedsRoomOnlyOnce(t *testing.T) {
	if testing.Short() {
		t.Skip("make nightly runs it")
	}
	c := newCluster(t, 1)
	n := c.nodes[0]
	c.onExt4(1024)
	c.startReady(n)
	client := dialRedis(t, n.Addr)
	value := strings.Repeat("v", 10_000)
	pipelined(t, client, 20_000, func(i int) ([]string, string) { return []string{"SET", strconv.Itoa(i), value}, "" })
	must(t, client, "SAVE")
	c.killAll()
	c.inCgroups(128)

	free := n.fill(t, 20<<20)
	c.start(n)
	if code := c.awaitExit(n); code <= 0 || !strings.Contains(n.logText(), "no room for the values") {
		t.Fatalf("without room, the start ends with the code %d", code)
	}
	free()
	n.fill(t, 220<<20)
	for range 2 {
		c.start(n)
		c.awaitReady(n)
		wantReply(t, dialRedis(t, n.Addr), "DBSIZE", "20000")
		c.killAll()
	}
}

// The consumer writes several times as much as the node has held, so it needs one snapshot after the other.
func TestConsumersGoOnAfterAnotherProgramHasFilledTheVolume(t *testing.T) {
	for name, script := range map[string]string{
		"space":  "fallocate -l 128M filler", // ext4 keeps what it could allocate
		"inodes": "mkdir filler && cd filler && seq 50000 | xargs touch",
	} {
		t.Run(name, func(t *testing.T) { consumeOnAFullVolume(t, script) })
	}
}

func consumeOnAFullVolume(t *testing.T, fillScript string) {
	c := newCluster(t, 1)
	n := c.nodes[0]
	c.onExt4(128)
	c.startReady(n)
	client := dialRedis(t, n.Addr)
	queue := strings.Repeat("q", 10_000) // makes the entries long
	for range 20 {
		must(t, client, append([]string{"RPUSH", queue}, slices.Repeat([]string{strings.Repeat("e", 1000)}, 1000)...)...)
	}
	c.await("the reserve", func() bool { return n.reserveBytes() > 25<<20 })
	n.signal(syscall.SIGTERM)
	c.awaitExit(n)
	fill := exec.Command("sh", "-c", fillScript)
	fill.Dir = n.DataDir
	if fill.Run() == nil {
		t.Fatal("the volume is not full")
	}
	start := func() {
		c.start(n) // it is not ready with this disk
		c.await("the queue", func() bool {
			probe := n.client()
			defer probe.Close()
			return probe.LLen(t.Context(), queue).Val() == 20_000
		})
		client = dialRedis(t, n.Addr)
	}

	start()
	for range 2000 {
		must(t, client, "LMOVE", queue, queue, "LEFT", "RIGHT")
	}
	c.killAll()
	start()
	must(t, client, "DEL", queue)
	c.await("room", func() bool {
		_, err := client.Call("SET", "k", "v")
		return err == nil
	})
}

// awaitShortDisk returns when the node has measured what a fill has left. That includes its reserve.
func (c *testCluster) awaitShortDisk(n *testNode) {
	c.await("the measurement of the short disk", func() bool {
		var volume syscall.Statfs_t
		check(c.t, syscall.Statfs(n.DataDir, &volume))
		s, ok := n.status()
		return ok && int64(s.DiskFreeBytes) < int64(volume.Bavail)*volume.Bsize+n.reserveBytes()+8<<20
	})
}

// These commands are short, and all wait at the leader before the first has run. No cleaning frees what they write.
func TestShortEntriesAddNoMoreThanTheDiskTakes(t *testing.T) {
	c, client := nodeWithColdList(t, 3072, strings.Repeat("e", 400))
	n := c.nodes[0]
	must(t, client, "SETRANGE", "source", "8000000", "x")
	writers := make([]*resp.Client, 70)
	for i := range writers {
		writers[i] = dialRedis(t, n.Addr)
		writers[i].Send("BITOP", "NOT", strconv.Itoa(i), "source")
	}
	for i := range 150 { // so maxmemory cannot follow the disk without falling below the data
		must(t, client, "SETRANGE", fmt.Sprint("pad", i), "1000000", "x")
	}
	must(t, client, "SAVE")
	n.fill(t, 200<<20)
	c.awaitShortDisk(n)
	must(t, client, "BITCOUNT", "source") // so no writer waits for it before its entry
	flushTogether(t, n, writers)
	for _, w := range writers {
		reply, err := w.Receive()
		if err = cmp.Or(err, reply.Err()); err != nil && resp.ErrorCode(err) != "MISCONF" &&
			err.Error() != resp.ErrNoDiskOnLeader {
			t.Fatal(err)
		}
	}
	must(t, client, "FLUSHALL")
	c.set("k", "v")
}

// The applier cannot pause in the middle of this command, and it would write more than is free.
func TestOneCommandLeavesRoomOnAShortDisk(t *testing.T) {
	element := strings.Repeat("e", 500)
	c, client := nodeWithColdList(t, 600, element)
	c.nodes[0].fill(t, 100<<20)
	c.awaitShortDisk(c.nodes[0])
	const changeAll = "for i = 0, 299999, 7 do redis.call('LSET', 'list', i, 'x') end"
	if _, err := client.Call("EVAL", changeAll, "0"); resp.ErrorCode(err) != "ERR" {
		t.Errorf("a change of all pages: %v", err)
	}
	c.killAll()
	c.startAll()
	must(t, dialRedis(t, c.nodes[0].Addr), "DEL", "list")
	c.set("k", "v")
}

// This node writes each version of the bitmap. Together they are larger than its volume.
func TestAScriptFreesItsOwnGarbage(t *testing.T) {
	const script = "for i = 1, 30000 do redis.call('SETBIT', 'bits', 120000 - i, 1) end"
	c := newClusterWith(t, cluster.Config{
		Nodes: 1, Command: []string{"chaos", "cold-node"}, Args: []string{"--command-timeout", "60s"},
	})
	c.onExt4(256)
	c.startReady(c.nodes...)
	must(t, dialRedis(t, c.nodes[0].Addr), "EVAL", script, "0")
	if strings.Contains(c.nodes[0].logText(), "almost full") {
		t.Error("the values have filled the disk")
	}
	c.killAll()
	c.startAll()
	wantReply(t, dialRedis(t, c.nodes[0].Addr), "BITCOUNT bits", "30000")
}

// Each of these commands fits on the disk. But all are in the log before the first has left its garbage.
func TestLongCommandsWaitForTheCleaning(t *testing.T) {
	const change = "for i = 1, ARGV[1] do redis.call('LSET', 'list', i * 8 % 300000, ARGV[2]) end"
	const grow = "for i = 1, ARGV[1] do redis.call('RPUSH', 'new', ARGV[2]) end"
	for name, test := range map[string]struct {
		script                      string
		changes, clients, pipelined int
		isUndone, isKilled          bool
	}{
		"executed":  {change, 18_000, 8, 1, false, false},
		"undone":    {change, 300_000, 4, 1, true, false},
		"replayed":  {change, 300_000, 4, 1, true, true},
		"new data":  {grow, 1_000_000, 20, 1, true, false},
		"pipelines": {change, 2000, 24, 4, false, false},
	} {
		t.Run(name, func(t *testing.T) {
			element := strings.Repeat("e", 500)
			c, _ := nodeWithColdList(t, 600, element)
			n := c.nodes[0]
			writers := make([]*resp.Client, test.clients)
			for i := range writers {
				writers[i] = dialRedis(t, n.Addr)
				for range test.pipelined {
					writers[i].Send("EVAL", test.script, "0", strconv.Itoa(test.changes), element)
				}
			}
			flushTogether(t, n, writers)
			if test.isKilled {
				writers = writers[:1]
			}
			for _, w := range slices.Repeat(writers, test.pipelined) {
				reply, err := w.Receive()
				check(t, err)
				if test.isUndone && reply.Err() == nil {
					t.Fatal("the command has passed no limit")
				}
			}
			if test.isKilled {
				c.killAll()
				c.startAll()
			}
			must(t, dialRedis(t, n.Addr), "DEL", "list")
			if strings.Contains(n.logText(), "applies no writes") {
				t.Error("the values have filled the disk")
			}
		})
	}
}

// The limit of a command follows the disk of the leader.
func TestAFollowerWithoutRoomAnswersAndRecovers(t *testing.T) {
	if testing.Short() {
		t.Skip("make nightly runs it")
	}
	c := newCluster(t, 3, "--command-timeout", "10s")
	c.inCgroups(128, 128, 128)
	c.onExt4(1536) // with less, the limit ends the command while it still fits into the memory
	c.startReady(c.nodes...)
	client := dialRedis(t, c.leader().Addr)
	for range 300 {
		must(t, client, append([]string{"RPUSH", "list"}, slices.Repeat([]string{strings.Repeat("e", 500)}, 1000)...)...)
	}
	short := c.nodes[(slices.Index(c.nodes, c.leader())+1)%3]
	reader := dialRedis(t, short.Addr)
	must(t, reader, "LLEN", "list")
	must(t, reader, "SAVE")
	free := short.fill(t, 5<<20)
	// How much fits into the memory depends on the garbage collector. So the follower may finish the first script.
	const script = "for i = 1, 36000 do redis.call('LSET', 'list', i * 8 % 300000, ARGV[1]) end"
	for round := 1; ; round++ {
		_, scriptErr := client.Call("EVAL", script, "0", fmt.Sprint(round))
		v, err := reader.Call("LINDEX", "list", "8")
		if resp.ErrorCode(err) == "CLUSTERDOWN" {
			break
		}
		if v.Str != fmt.Sprint(round) || round == 3 {
			t.Fatalf("a read behind script %d: %.20v, %v; the reply to the script: %v", round, v, err, scriptErr)
		}
	}
	hasProblem := func() bool {
		s, _ := short.status()
		return s.Problems.Has("no_room_for_values")
	}
	c.await("the problem", hasProblem)
	free()
	c.awaitReady(short)
	c.awaitEqualState()
}
