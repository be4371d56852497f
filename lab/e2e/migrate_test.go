package e2e

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"redoubt/admin/transfer"
	"redoubt/resp"
)

// TestMigration migrates a Redis while clients write to it. Connections break on both sides, nodes
// die, and the import is killed and restarted. Once, the source no longer has the missed changes.
// At the end, both sides have the same data.
func TestMigration(t *testing.T) {
	t.Parallel()
	nightly(t)
	addr := runRedis(t, t.TempDir())
	old := dialRedis(t, addr)
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	must(t, old, "CONFIG", "SET", "repl-diskless-sync-delay", "0")
	fillLong(t, old)
	c := newCluster(t, 3)
	c.startAll()
	stop := writeAll(t, addr, seed)
	defer stop()
	m := &migrating{testCluster: c, source: addr, flags: []string{"--ignore-differences"}}
	defer func() {
		m.kill()
		t.Logf("import says:\n%s", &m.log)
	}()
	rng := rand.New(rand.NewPCG(seed, 1))
	for round := range 12 {
		switch what := round % 4; {
		case round == 6:
			m.kill()
			must(t, old, "CONFIG", "SET", "repl-backlog-size", "16384")
			must(t, old, "SELECT", "0")
			must(t, old, "DEL", "long list", "long set")
			must(t, old, "SET", "more", strings.Repeat("x", 3_000_000))
			must(t, old, "FUNCTION", "DELETE", "l")
			must(t, old, "CONFIG", "SET", "repl-backlog-size", "10000000")
		case what == 0:
			m.kill()
		case what == 1:
			must(t, old, "CLIENT", "KILL", "TYPE", "replica")
		case what == 2:
			for _, n := range c.nodes {
				client := n.client()
				_ = client.Do(t.Context(), "CLIENT", "KILL", "TYPE", "normal").Err() // UNCERTAIN if a node is still starting
				client.Close()
			}
		default:
			n := c.nodes[rng.IntN(3)]
			n.Kill()
			c.start(n)
		}
		m.goesOn()
	}
	if text := m.log.String(); !strings.Contains(text, "copying everything again") {
		t.Errorf("nothing was copied again:\n%s", text)
	}
	m.kill()
	m.start("--cut-over")
	if err := m.cmd.Wait(); err != nil {
		t.Fatalf("import: %v\n%s", err, &m.log)
	}
	if !strings.Contains(m.log.String(), "the contents of both sides are equal") {
		m.onlySortedSetsDiffer()
	}
	m.cmd = nil
	stop()
	c.awaitReady(c.nodes...)
	moved := dialRedis(t, c.nodes[0].Addr)
	var difference string
	defer func() {
		if difference != "" {
			t.Logf("both sides differ:\n%s", difference)
		}
	}()
	c.await("both sides are equal, when all keys with a short expiry have expired", func() bool {
		difference = compare(t, old, moved)
		return difference == ""
	})
	c.awaitEqualState()
}

// TestMigrationRefuses checks that an import does not overwrite data or ignore unknown commands
// without the option for it.
func TestMigrationRefuses(t *testing.T) {
	t.Parallel()
	addr := runRedis(t, t.TempDir())
	old := dialRedis(t, addr)
	must(t, old, "CONFIG", "SET", "repl-diskless-sync-delay", "0")
	must(t, old, "PFADD", "visitors", "ann")
	c := newCluster(t, 1)
	c.startAll()
	client := c.nodes[0].client()
	defer client.Close()
	if err := client.Set(t.Context(), "ours", "1", 0).Err(); err != nil {
		t.Fatal(err)
	}
	m := &migrating{testCluster: c, source: addr}
	defer m.kill()
	ends := func(code int, text string) {
		t.Helper()
		_ = m.cmd.Wait()
		if got := m.cmd.ProcessState.ExitCode(); got != code || !strings.Contains(m.log.String(), text) {
			t.Fatalf("exit code %d, want %d, and %q in:\n%s", got, code, text, &m.log)
		}
	}
	m.start("--cut-over")
	ends(exitError, "has other data")
	m.start("--cut-over", "--replace")
	ends(exitError, "Nothing was deleted")
	if client.Get(t.Context(), "ours").Val() != "1" {
		t.Error("the key of the cluster is gone")
	}

	unknown := func() { // Redis sends this command to its replicas, like a command of a module
		t.Helper()
		must(t, old, "PFADD", "visitors", "bob")
		must(t, old, "PFDEBUG", "TODENSE", "visitors")
		must(t, old, "SET", "after", "1")
	}
	m.start(replaceFlagIn(t, m.log.String()))
	m.await("the copy", func() bool { return strings.Contains(client.Get(t.Context(), transfer.MigrateKey).Val(), "following") })
	unknown()
	ends(exitError, `the target refuses ["PFDEBUG" "TODENSE"]: ERR unknown command`)

	m.start("--skip-modules")
	m.await("what follows the unknown command", func() bool { return client.Exists(t.Context(), "after").Val() == 1 })
	m.kill()
	m.start("--cut-over", "--pause", "0")
	ends(exitOK, "the clients can move")
	if got := client.ConfigGet(t.Context(), "import-mode").Val(); got["import-mode"] != "no" {
		t.Errorf("import-mode: %v", got)
	}
}

// migrating is a running import.
type migrating struct {
	*testCluster
	source string
	flags  []string // for every start
	cmd    *exec.Cmd
	log    lockedBuffer
}

func (m *migrating) start(args ...string) {
	m.t.Helper()
	var addrs []string
	for _, n := range m.nodes {
		addrs = append(addrs, n.Addr)
	}
	args = append([]string{"import", "--from", "redis://" + m.source, "--addr", strings.Join(addrs, ",")}, args...)
	m.cmd = exec.Command(program, append(args, m.flags...)...)
	m.cmd.Stdout, m.cmd.Stderr = &m.log, &m.log
	if err := m.cmd.Start(); err != nil {
		m.t.Fatal(err)
	}
}

// onlySortedSetsDiffer checks the keys that the import has named. The last digit of a distance that
// GEORADIUS has stored may differ, and compare checks the other digits.
func (m *migrating) onlySortedSetsDiffer() {
	m.t.Helper()
	_, named, _ := strings.Cut(m.log.String(), "the clients can move. ")
	for _, k := range regexp.MustCompile(`"([^"]*)" of database (\d+) \(([^)]*)\)`).FindAllStringSubmatch(named, -1) {
		if k[3] != "another value of the type zset" {
			m.t.Errorf("the import names %s", k[0])
		}
	}
}

func (m *migrating) kill() {
	if m.cmd != nil {
		_ = m.cmd.Process.Kill()
		_ = m.cmd.Wait()
		m.cmd = nil
	}
}

// goesOn waits until changes arrive again.
func (m *migrating) goesOn() {
	m.t.Helper()
	if m.cmd == nil {
		m.start()
	}
	m.awaitReady(m.nodes...)
	client := m.nodes[0].client()
	defer client.Close()
	first := ""
	m.await("changes of the source", func() bool {
		text := client.Get(m.t.Context(), transfer.MigrateKey).Val()
		if !strings.Contains(text, "following") {
			return false
		}
		v := strings.Fields(text)[:2]
		if first == "" {
			first = fmt.Sprint(v)
		}
		return fmt.Sprint(v) != first
	})
}

type lockedBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (b *lockedBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.b.Write(p)
}

func (b *lockedBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.b.String()
}

// writeAll changes data of all types in three databases until stop is called. It uses random
// commands, transactions, scripts and functions, and short expiry times that are often renewed.
func writeAll(t *testing.T, addr string, seed uint64) (stop func()) {
	t.Helper()
	c := dialRedis(t, addr)
	rng := rand.New(rand.NewPCG(seed, 2))
	g := newTraffic(rng, func() int64 { return time.Now().UnixMilli() + rng.Int64N(4000) }, func() int64 { return 1 + rng.Int64N(4000) })
	g.OddShare = 0 // if the key is missing, Redis executes some invalid commands that the cluster refuses
	over := make(chan struct{})
	var wg sync.WaitGroup
	wg.Go(func() {
		pace := time.NewTicker(20 * time.Millisecond)
		defer pace.Stop()
		for n := 0; ; n++ {
			select {
			case <-pace.C:
			case <-over:
				return
			}
			count := writeSome(c, rng, n, g.Command)
			if c.Flush() != nil {
				return
			}
			for range count {
				if _, err := c.Receive(); err != nil {
					return
				}
			}
		}
	})
	return sync.OnceFunc(func() {
		close(over)
		c.Close()
		wg.Wait()
	})
}

// writeSome sends commands and returns their number.
func writeSome(c *resp.Client, rng *rand.Rand, n int, random func() [][]byte) (count int) {
	send := func(args ...string) {
		c.Send(args...)
		count++
	}
	number, key := strconv.Itoa(n), "w"+strconv.Itoa(rng.IntN(50))
	send("SELECT", strconv.Itoa(rng.IntN(3)))
	for range 20 {
		var args []string
		for _, arg := range random() {
			args = append(args, string(arg))
		}
		// Only Redis stores the count in the key. A later SETRANGE could make it part of a plain string.
		if strings.EqualFold(args[0], "PFCOUNT") {
			send("PFADD", "visitors", number)
			args = []string{"PFCOUNT", "visitors"}
		}
		// SETRANGE may have damaged the key. If PFADD then fails at a later element, Redis keeps the
		// earlier ones, but does not send them to its replicas.
		if strings.EqualFold(args[0], "PFADD") && len(args) > 3 {
			send(append([]string{"PFADD", "visitors"}, args[2:]...)...)
			args = args[:3]
		}
		// Redis 7.0 accepts an id below a deleted one. Redis 7.2 and the cluster refuse it.
		if strings.Contains(strings.ToUpper(strings.Join(args, " ")), "XSETID") {
			send("XADD", "ids", number+"-1", "n", number)
			args = []string{"XSETID", "ids", number + "-2"}
		}
		send(args...)
	}
	send("SET", "session:"+key, number, "NX", "PX", "300")
	send("PEXPIRE", "session:"+key, "300")
	send("INCR", "count:"+key)
	send("MULTI")
	send("RPUSH", "twice:"+key, number)
	send("SELECT", "1")
	send("RPUSH", "twice:"+key, number)
	send("LTRIM", "twice:"+key, "-100", "-1")
	send("EXEC")
	send("EVAL", `for i = 1, 3 do redis.call('SADD', KEYS[1], math.random(1000) .. ARGV[1]) end
		redis.call('SPOP', KEYS[1], 2) return redis.call('PEXPIRE', KEYS[1], 2000)`, "1", "script:"+key, number)
	send("FUNCTION", "LOAD", "REPLACE", "#!lua name=n\nredis.register_function('n', function() return "+strconv.Itoa(n/100)+" end)")
	send("XGROUP", "CREATE", "events", "g", "0", "MKSTREAM")
	send("XADD", "events", "MAXLEN", "~", "1000", "*", "n", number)
	send("XREADGROUP", "GROUP", "g", "c"+strconv.Itoa(n%3), "COUNT", "2", "STREAMS", "events", ">")
	send("XAUTOCLAIM", "events", "g", "d", "1000", "0", "COUNT", "1")
	if n%500 == 499 {
		send("SWAPDB", "0", "2")
	}
	if n%700 == 699 {
		send("FLUSHDB")
	}
	return count
}

// compare returns the differences between the data of two servers, as clients see it.
func compare(t *testing.T, a, b *resp.Client) (difference string) {
	t.Helper()
	for db := range 16 {
		before, after := content(t, a, db), content(t, b, db)
		for key, value := range before {
			if after[key] != value {
				at := 0 // first difference
				for at < min(len(value), len(after[key])) && value[at] == after[key][at] {
					at++
				}
				at = max(at-50, 0)
				difference += fmt.Sprintf("database %d, key %q: %.10s… %.200s\nis now %.200s\n", db, key, value, value[at:], after[key][min(at, len(after[key])):])
			}
			delete(after, key)
		}
		for key, value := range after {
			difference += fmt.Sprintf("database %d, key %q: nothing, is now %.300s\n", db, key, value)
		}
	}
	if before, after := must(t, a, "FUNCTION", "LIST", "WITHCODE"), must(t, b, "FUNCTION", "LIST", "WITHCODE"); before.String() != after.String() {
		difference += fmt.Sprintf("functions: %s\nare now %s\n", before, after)
	}
	return difference
}

// content returns type, expiry and value of all keys of a database.
func content(t *testing.T, c *resp.Client, db int) map[string]string {
	t.Helper()
	all := map[string]string{}
	must(t, c, "SELECT", strconv.Itoa(db))
	for _, key := range must(t, c, "KEYS", "*").Array {
		name := key.Str
		kind, expiry := must(t, c, "TYPE", name).Str, must(t, c, "PEXPIRETIME", name)
		questions := map[string][]string{
			"string": {"GET"}, "list": {"LRANGE 0 -1"}, "set": {"SMEMBERS"}, "hash": {"HGETALL"}, "zset": {"ZRANGE 0 -1 WITHSCORES"},
			"stream": {"XRANGE - +", "XINFO GROUPS"},
		}[kind]
		var value strings.Builder
		fmt.Fprintf(&value, "%s %s", kind, expiry)
		for _, question := range questions {
			words := strings.Fields(question)
			at := 1
			if words[0] == "XINFO" {
				at = 2
			}
			v, err := c.Do(slices.Insert(words, at, name)...)
			if err != nil {
				t.Fatal(err)
			}
			if strings.HasPrefix(v.Str, "HYLL") { // PFCOUNT of Redis stores its result in the key, but the cluster does not
				v.Str = v.Str[:8] + v.Str[16:]
			}
			for i := range v.Array {
				if words[0] == "XINFO" { // replicas of Redis do not get the number of entries that a group has read
					v.Array[i].Array = v.Array[i].Array[:8]
				}
			}
			value.WriteString(" " + ordered(kind, v))
		}
		if kind != "none" { // otherwise it has expired
			all[name] = value.String()
		}
	}
	return all
}

// ordered returns a text for a value. The order of unordered values does not matter.
func ordered(kind string, v resp.Value) string {
	if kind == "zset" { // the last digit of a distance stored by GEORADIUS may differ
		for i := 1; i < len(v.Array); i += 2 {
			score, _ := strconv.ParseFloat(v.Array[i].Str, 64)
			v.Array[i].Str = strconv.FormatFloat(score, 'g', 14, 64)
		}
	}
	size := map[string]int{"set": 1, "hash": 2}[kind]
	if size == 0 {
		return v.String()
	}
	var items []string
	for item := range slices.Chunk(v.Array, size) {
		items = append(items, fmt.Sprint(item))
	}
	slices.Sort(items)
	return fmt.Sprint(items)
}
