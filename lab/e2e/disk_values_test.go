package e2e

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"redoubt/resp"
)

// The data of these tests take twice the memory of a node.
const (
	littleMemory = "64mb"
	coldKeys     = 20_000
)

// coldValue differs for each key and version. Its length gives all kinds of strings.
func coldValue(key, version int) string {
	length := []int{200, 900, 900, 4096, 4096, 9000}[key%6]
	if key%500 == 0 {
		length = 100_000
	}
	part := fmt.Sprintf("%d.%d ", key, version)
	return strings.Repeat(part, length/len(part))
}

// pipelined sends n commands, and returns when all have their wanted reply; "" is any but an error.
func pipelined(t *testing.T, c *resp.Client, n int, command func(i int) (args []string, want string)) {
	t.Helper()
	const batch = 100
	for from := 0; from < n; from += batch {
		var wanted []string
		for i := from; i < min(from+batch, n); i++ {
			args, want := command(i)
			c.Send(args...)
			wanted = append(wanted, want)
		}
		check(t, c.Flush())
		for i, want := range wanted {
			if got, err := c.Receive(); err != nil || got.Err() != nil || want != "" && got.Str != want {
				t.Fatalf("command %d: %.100v, %v; want %.100q", from+i, got, err, want)
			}
		}
	}
}

// fillColdData writes strings, small hashes and one long list.
func fillColdData(t *testing.T, n *testNode, version int) {
	t.Helper()
	c := dialRedis(t, n.Addr)
	must(t, c, "DEL", "list")
	pipelined(t, c, 3*coldKeys, func(i int) ([]string, string) {
		key := i / 3
		return [][]string{
			{"SET", fmt.Sprint("s", key), coldValue(key, version)},
			{"HSET", fmt.Sprint("h", key%5000), fmt.Sprint("f", key/5000), coldValue(key|1, version)},
			{"RPUSH", "list", coldValue(6*key+1, version)},
		}[i%3], ""
	})
}

// wantColdData reads some of the data of fillColdData on a node.
func wantColdData(t *testing.T, n *testNode, version int) {
	t.Helper()
	keys := rand.Perm(coldKeys)
	pipelined(t, dialRedis(t, n.Addr), 6000, func(i int) ([]string, string) {
		switch key := keys[i]; i % 3 {
		case 0:
			return []string{"GET", fmt.Sprint("s", key)}, coldValue(key, version)
		case 1:
			return []string{"HGET", fmt.Sprint("h", key%5000), fmt.Sprint("f", key/5000)}, coldValue(key|1, version)
		default:
			return []string{"LINDEX", "list", strconv.Itoa(key)}, coldValue(6*key+1, version)
		}
	})
}

func memoryField(t *testing.T, n *testNode, name string) int64 {
	t.Helper()
	c := dialRedis(t, n.Addr)
	defer c.Close()
	field := regexp.MustCompile(`\n` + name + `:(\d+)`).FindStringSubmatch(must(t, c, "INFO", "memory").Str)
	value, err := strconv.ParseInt(field[1], 10, 64)
	check(t, err)
	return value
}

func TestDataLargerThanMemory(t *testing.T) {
	c := newCluster(t, 3, "--max-process-memory", littleMemory, "--snapshot-bytes", "16mb")
	c.nodes[2].Args = []string{"--max-process-memory", "2gb"}
	c.startReady(c.nodes...)
	small, large := c.nodes[0], c.nodes[2]
	fillColdData(t, small, 1)
	if memoryField(t, small, "used_memory_cold") < 100<<20 || memoryField(t, large, "value_files") > 0 {
		t.Fatal("the nodes do not keep their values where their memory asks for")
	}

	c.killAll()
	large.Args = nil // it starts with less memory than it had
	c.startAll()
	for _, n := range c.nodes {
		wantColdData(t, n, 1)
	}

	added := c.joining("n4", small)
	c.start(added)
	c.awaitReady(added)
	wantColdData(t, added, 1)
	c.awaitEqualState()

	must(t, dialRedis(t, small.Addr), "FLUSHALL")
	for _, n := range c.nodes {
		c.await("the value files are cleaned", func() bool { return memoryField(t, n, "value_files_bytes") <= 65<<20 })
	}
}

func TestCopiesOfDataLargerThanMemory(t *testing.T) {
	t.Setenv("GOMEMLIMIT", "58MiB") // for the tools, too
	c := newCluster(t, 1)
	n, backup, file := c.nodes[0], t.TempDir(), filepath.Join(t.TempDir(), "dump.rdb")
	c.startReady(n)
	fillColdData(t, n, 1)
	run(t, program, "backup", "--to", backup, "--addr", n.Addr)
	run(t, program, "export", "--to", file, "--addr", n.Addr)
	for _, comeBack := range []func(){
		func() {
			run(t, program, "restore", "--from", backup, "--data-dir", n.DataDir, "--id", n.ID, "--announce", n.Announced())
		},
		func() {
			check(t, os.Mkdir(n.DataDir, 0o700))
			check(t, os.Rename(file, filepath.Join(n.DataDir, "dump.rdb")))
		},
	} {
		n.Kill()
		removeData(t, n)
		comeBack()
		c.startAll()
		wantColdData(t, n, 1)
		if memoryField(t, n, "used_memory_cold") < 100<<20 {
			t.Error("the values are in memory")
		}
	}
}

func TestDamagedValueStopsOnlyItsNode(t *testing.T) {
	c := newCluster(t, 3, "--max-process-memory", littleMemory)
	c.startReady(c.nodes...)
	victim := c.leader()
	client := dialRedis(t, victim.Addr)
	const keys = 8000
	pipelined(t, client, keys, func(i int) ([]string, string) {
		return []string{"SET", fmt.Sprint("s", i), coldValue(5, i)}, ""
	})
	files, _ := filepath.Glob(filepath.Join(victim.DataDir, "values", "*"))
	f, err := os.OpenFile(files[0], os.O_WRONLY, 0)
	check(t, err)
	defer f.Close()
	for at := int64(0); at < 16<<20; at += 5000 {
		_, err := f.WriteAt([]byte("x"), at)
		check(t, err)
	}

	// Each node must append to the same value.
	for i := 0; i < keys && err == nil; i++ {
		_, err = client.Call("APPEND", fmt.Sprint("s", i), "")
	}
	if code := c.awaitExit(victim); code != 74 || !strings.Contains(victim.logText(), files[0]+" is damaged at offset") {
		t.Errorf("exit code %d, and the log does not name %s", code, files[0])
	}
	c.forget(victim)
	pipelined(t, dialRedis(t, c.leader().Addr), keys, func(i int) ([]string, string) {
		return []string{"GET", fmt.Sprint("s", i)}, coldValue(5, i)
	})
	c.awaitEqualState()
}

func TestKeysThatFillTheMemoryAreRefusedOrEvicted(t *testing.T) {
	c := newCluster(t, 1, "--max-process-memory", littleMemory)
	n := c.nodes[0]
	c.startReady(n)
	client, long := dialRedis(t, n.Addr), strings.Repeat("k", 900)
	c.await("the limit", func() bool { return memoryField(t, n, "maxmemory_pinned") > 0 })
	add := func(round int) error {
		args := []string{"MSET"}
		for i := range 500 {
			args = append(args, fmt.Sprint(round, ".", i, long), "v")
		}
		_, err := client.Call(args...)
		return err
	}
	var err error
	for round := 0; round < 100 && err == nil; round++ {
		err = add(round)
	}
	if resp.ErrorCode(err) != "OOM" {
		t.Fatalf("50 MB of keys get %v", err)
	}
	wantReply(t, client, "DEL 0.0"+long, "1")
	must(t, client, "CONFIG", "SET", "maxmemory-policy", "allkeys-lru")
	for round := range 60 {
		check(t, add(100+round))
	}
	c.await("keys are evicted", func() bool {
		return memoryField(t, n, "used_memory_pinned") <= memoryField(t, n, "maxmemory_pinned")
	})
}
