package e2e

import (
	"debug/buildinfo"
	"fmt"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"redoubt/internal/await"
	"redoubt/lab/cluster"
	"redoubt/resp"
)

// inCgroups gives each node a control group with this many megabytes; 0: none. The kernel kills a node that needs more.
func (c *testCluster) inCgroups(megabytes ...int64) {
	c.t.Helper()
	built, err := buildinfo.ReadFile(program)
	check(c.t, err)
	if slices.Contains(built.Settings, debug.BuildSetting{Key: "-race", Value: "true"}) {
		c.t.Skip("the race detector takes memory outside the heap")
	}
	for i, n := range c.nodes {
		if megabytes[i] == 0 {
			continue
		}
		group, err := cluster.NewCgroup(megabytes[i] << 20)
		if err != nil {
			c.t.Skip(err)
		}
		n.Cgroup = group
		c.t.Cleanup(func() {
			n.Kill()
			check(c.t, group.Remove())
		})
	}
}

// longWriter sends long commands. The node may refuse them, or close the connection.
type longWriter struct {
	name, addr string
	value      string
	confirmed  map[string]int // the length of the value of each key
}

func (w *longWriter) run(rounds int) {
	w.confirmed = map[string]int{}
	for round := range rounds {
		key := fmt.Sprint(w.name, "-", round)
		half := w.value[:len(w.value)/2]
		if w.send([]string{"SET", key, w.value}) {
			w.confirmed[key] = len(w.value)
		}
		if w.send([]string{"MULTI"}, []string{"SET", key + "a", half}, []string{"SET", key + "b", half}, []string{"EXEC"}) {
			w.confirmed[key+"a"], w.confirmed[key+"b"] = len(half), len(half)
		}
		if w.send([]string{"MSET", key + "c", half, key + "d", half}) {
			w.confirmed[key+"c"], w.confirmed[key+"d"] = len(half), len(half)
		}
		w.send([]string{"GET", key})
		w.send([]string{"SET", key, w.value, "GET"})
	}
}

// send reports whether all commands have succeeded.
func (w *longWriter) send(commands ...[]string) bool {
	c, err := resp.Dial(w.addr, await.Patience)
	if err != nil {
		return false
	}
	defer c.Close()
	for _, args := range commands {
		if _, err := c.Call(args...); err != nil {
			return false
		}
	}
	return true
}

// A write runs only once, so the values must have given way before it begins.
func TestOneClientWritesTheLongestValueAgainAndAgain(t *testing.T) {
	_, client := smallNode(t)
	value := strings.Repeat("v", 9e6)
	for i := range 25 {
		must(t, client, "SET", strconv.Itoa(i%12), value)
	}
}

// However many long commands arrive, the kernel never has to kill a node.
func TestLongCommandsFitIntoLittleMemory(t *testing.T) {
	for i, test := range []struct {
		nodesMB          []int64
		clients, valueMB int
	}{
		{[]int64{128}, 5, 9},
		{[]int64{128, 128, 128}, 3, 9},
		{[]int64{256}, 30, 3},
		{[]int64{256}, 3, 19},
		{[]int64{512}, 4, 30},
		{[]int64{0, 0, 128}, 6, 9},
	} {
		if testing.Short() && i >= 2 {
			break
		}
		t.Run(fmt.Sprintf("%v MB, %d clients, %d MB", test.nodesMB, test.clients, test.valueMB), func(t *testing.T) {
			c := newCluster(t, len(test.nodesMB), "--changes-retention", "100mb")
			c.inCgroups(test.nodesMB...)
			c.startReady(c.nodes...)
			value := strings.Repeat("0123456789abcdef", test.valueMB<<20/16)
			writers := make([]longWriter, test.clients)
			var running sync.WaitGroup
			for i := range writers {
				writers[i] = longWriter{name: fmt.Sprint("w", i), addr: c.nodes[i%len(c.nodes)].Addr, value: value}
				running.Go(func() { writers[i].run(3) })
			}
			running.Wait()
			c.wantAllRunning()
			c.awaitEqualState()
			c.killAll()
			c.startAll()
			c.awaitEqualState()
			reader, confirmed := dialRedis(t, c.nodes[len(c.nodes)-1].Addr), 0
			for _, w := range writers {
				for key, length := range w.confirmed {
					confirmed++
					if end := must(t, reader, "GETRANGE", key, strconv.Itoa(length-16), "-1"); end.Str != value[:16] {
						t.Errorf("%s ends with %.100q", key, end.Str)
					}
				}
			}
			if all := 15 * test.clients; confirmed < all/2 {
				t.Errorf("the nodes have confirmed only %d of %d keys", confirmed, all)
			}
		})
	}
}

func (c *testCluster) wantAllRunning() {
	c.t.Helper()
	for _, n := range c.nodes {
		if !n.Running() {
			c.t.Fatalf("%s has ended: %v", n.ID, n.ProcessState())
		}
	}
}

// A short command may need much memory, too. It may be refused, or its client may be closed.
func TestLongResultsFitIntoLittleMemory(t *testing.T) {
	for _, megabytes := range []int64{128, 256} {
		if testing.Short() && megabytes > 128 {
			break
		}
		for _, command := range [][]string{
			{"GET", "long"},
			append([]string{"RPUSH", "copy"}, slices.Repeat([]string{"a"}, 1_000_000)...),
			{"MGET", "short", "short", "short", "short", "short", "short", "short", "short"},
			{"LRANGE", "list", "0", "-1"},
			{"DUMP", "long"},
			{"COPY", "long", "copy", "REPLACE"},
			{"BITOP", "NOT", "copy", "long"},
			{"GETEX", "long", "PERSIST"},
			{"SORT", "list", "ALPHA", "STORE", "copy"},
			{"EVAL", "return #redis.call('GET', KEYS[1])", "1", "long"},
			{"EVAL", "local t = {} for i = 1, 1000 do t[i] = string.rep('x', 1e6) .. i end", "0"},
			{"EVAL_RO", "return string.rep('x', 3e7)", "0"},
		} {
			t.Run(fmt.Sprintf("%d MB, %.30s", megabytes, strings.Join(command[:min(len(command), 9)], " ")), func(t *testing.T) {
				c := newCluster(t, 1)
				c.inCgroups(megabytes)
				c.startReady(c.nodes...)
				client, part := dialRedis(t, c.nodes[0].Addr), strings.Repeat("x", 1<<20)
				must(t, client, "SET", "short", strings.Repeat(part, int(megabytes/40)))
				for range megabytes * 7 / 32 { // nearly a quarter of the heap
					must(t, client, "APPEND", "long", part)
					must(t, client, "RPUSH", "list", part)
				}
				var running sync.WaitGroup
				for range 4 {
					w := longWriter{addr: c.nodes[0].Addr}
					running.Go(func() {
						w.send(command)
						w.send(command)
					})
				}
				running.Wait()
				c.wantAllRunning()
				must(t, client, "DEL", "long")
			})
		}
	}
}

// smallNode starts a node with 128 MB that keeps its changes.
func smallNode(t *testing.T) (*testCluster, *resp.Client) {
	c := newCluster(t, 1, "--changes-retention", "100mb", "--command-timeout", "1m")
	c.inCgroups(128)
	c.startReady(c.nodes...)
	return c, dialRedis(t, c.nodes[0].Addr)
}

func TestASetWithLongMembersFitsIntoLittleMemory(t *testing.T) {
	if testing.Short() {
		t.Skip("make nightly runs it")
	}
	c, client := smallNode(t)
	for batch := range 150 {
		add := []string{"SADD", "set"}
		for i := range 1000 {
			add = append(add, fmt.Sprintf("%900d", 1000*batch+i))
		}
		must(t, client, add...)
	}
	must(t, client, "SPOP", "set", "10000")
	if _, err := client.Call("SPOP", "set", "30000"); err != resp.ErrorReply(resp.ErrTooMuchMemory) {
		t.Errorf("SPOP of a quarter of the heap: %v", err)
	}
	c.killAll()
	c.startAll()
	wantReply(t, dialRedis(t, c.nodes[0].Addr), "SCARD set", "140000")
}

func TestManyReadersOfALongChangeFitIntoLittleMemory(t *testing.T) {
	c, client := smallNode(t)
	before := must(t, client, "REDOUBT", "CHANGES", "AFTER", "$").Array[0].Str
	must(t, client, "SET", "k", strings.Repeat("v", 8<<20))
	var running sync.WaitGroup
	for range 20 {
		reader := longWriter{addr: c.nodes[0].Addr}
		running.Go(func() { reader.send([]string{"REDOUBT", "CHANGES", "AFTER", before, "BLOCK", "0"}) })
	}
	running.Wait()
	wantReply(t, client, "DEL k", "1")
}

func TestTooManyChangesForTheMemoryBecomeAGap(t *testing.T) {
	_, client := smallNode(t)
	for count, want := range map[string]string{"100000": "", "1000000": "GAP"} {
		before := must(t, client, "REDOUBT", "CHANGES", "AFTER", "$").Array[0].Str
		must(t, client, "EVAL", "for i = 1, ARGV[1] do redis.call('INCR', 'the-counter') end", "0", count)
		if _, err := client.Call("REDOUBT", "CHANGES", "AFTER", before, "BLOCK", "0"); resp.ErrorCode(err) != want {
			t.Errorf("%s changes: %v", count, err)
		}
	}
	wantReply(t, client, "INCR the-counter", "1100001")
}

// Otherwise the elements would be lost.
func TestTheOnlyClientGetsAllThatItPops(t *testing.T) {
	_, client := smallNode(t)
	element := strings.Repeat("e", 10_000)
	for _, count := range []int{1500, 1900, 2300, 2700, 2900} { // the limit is at 3,000
		pipelined(t, client, count, func(int) ([]string, string) { return []string{"RPUSH", "queue", element}, "" })
		if popped := must(t, client, "LPOP", "queue", strconv.Itoa(count)).Array; len(popped) != count {
			t.Errorf("%d of %d elements", len(popped), count)
		}
	}
}

func TestImportDividesATransactionForASmallNode(t *testing.T) {
	t.Parallel()
	p := newTwoServers(t, "--max-process-memory", "128mb")
	p.await("the limits of the node", func() bool { return memoryField(t, p.nodes[0], "maxmemory_pinned") > 0 })
	r := p.migrate().says("in step")
	must(t, p.redis, "EVAL", "for i = 1, 1200 do redis.call('SET', i, string.rep('v', 10000)) end", "0")
	p.await("the last key", func() bool { return r.hasEnded.Load() || must(t, p.node, "EXISTS", "1200").Int == 1 })
	r.interrupted()
	p.migrate("--cut-over").ends(exitOK, "the contents of both sides are equal")
}

func TestImportComparesLongElementsBehindShortOnes(t *testing.T) {
	t.Parallel()
	p := newTwoServers(t, "--max-process-memory", "128mb")
	p.await("the limits of the node", func() bool { return memoryField(t, p.nodes[0], "maxmemory_pinned") > 0 })
	const push = "for i = 1, ARGV[1] do redis.call('RPUSH', 'list', string.rep('e', ARGV[2])) end"
	must(t, p.redis, "EVAL", push, "0", "20000", "1")
	must(t, p.redis, "EVAL", push, "0", "500", "100000")
	p.migrate("--cut-over").ends(exitOK, "the contents of both sides are equal")
}
