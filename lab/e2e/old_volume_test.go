package e2e

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"redoubt/fsm/syntax"
	"redoubt/fsm/types/hll"
	"redoubt/internal/await"
	"redoubt/lab/commandgen"
	"redoubt/resp"
	"redoubt/resp/redistest"
)

// writeVolume lets a real server write random data to dir, as an RDB file and as an AOF. It returns the contents.
//
// A server does not always get its data back from its own AOF: Redis 8.6 may keep an entry of a stream that it had
// trimmed. redoubt then gets the same, and rightly refuses to ignore the RDB file. So such data are written anew.
func writeVolume(t *testing.T, v redistest.Version, dir string, flags ...string) map[string]string {
	t.Helper()
	for range 5 {
		written, reloaded := t.TempDir(), t.TempDir()
		contents := writeRandomData(t, v, written, flags...)
		copyVolume(t, written, reloaded)
		if maps.Equal(contents, contentsOf(t, startWithAOF(t, v, reloaded))) {
			copyVolume(t, written, dir)
			return contents
		}
		t.Logf("%s loads other data from its AOF than it had", v)
	}
	t.Fatalf("%s never loads the data that it had", v)
	return nil
}

func awaitInfo(t *testing.T, c *resp.Client, field string) {
	t.Helper()
	await.Until(t, field, func() bool { return strings.Contains(must(t, c, "INFO").Str, "\n"+field) })
}

func startWithAOF(t *testing.T, v redistest.Version, dir string, flags ...string) *resp.Client {
	t.Helper()
	flags = append(flags, "--dir", dir, "--appendonly", "yes", "--auto-aof-rewrite-percentage", "0")
	c := resp.NewClient(redistest.Dial(t, redistest.StartVersion(t, v, flags...)), await.Patience)
	awaitInfo(t, c, "loading:0")
	return c
}

func writeRandomData(t *testing.T, v redistest.Version, dir string, flags ...string) map[string]string {
	t.Helper()
	c := startWithAOF(t, v, dir, flags...)
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	rng := rand.New(rand.NewPCG(seed, 0))
	later := func() int64 { return 4_102_444_800_000 + rng.Int64N(1_000_000) }
	traffic := trafficConfig(rng, later, func() int64 { return 1_000_000_000 })
	traffic.OddShare = 0 // such arguments crash Redis 6, and Valkey accepts expiries that Redis refuses
	// Only Redis stores the count of a HyperLogLog, and commands on strings would show it.
	traffic.Forms = slices.DeleteFunc(traffic.Forms, func(f syntax.Form) bool { return f.Name == "pfcount" })
	g := commandgen.NewGenerator(rng, traffic)
	for round := range 6 {
		must(t, c, "SELECT", strconv.Itoa(round%3))
		sendTraffic(t, c, g, 2000)
		if round == 2 {
			must(t, c, "EVAL", longValues, "0")
			must(t, c, "BGREWRITEAOF")
			awaitInfo(t, c, "aof_rewrite_in_progress:0")
		}
	}
	contents := contentsOf(t, c)
	if reply, err := c.Do("SHUTDOWN", "SAVE"); err == nil {
		t.Fatalf("SHUTDOWN: %v", reply)
	}
	return contents
}

// longValues are too long for one RESTORE.
const longValues = `
	for i = 1, 3000 do
		local text = ''
		for j = 1, 10 do text = text .. redis.sha1hex(i .. ' ' .. j) end
		redis.call('RPUSH', 'long list', text)
		redis.call('SADD', 'long set', text)
		redis.call('HSET', 'long hash', text, i)
		redis.call('ZADD', 'long zset', i / 7, text)
		redis.call('XADD', 'long stream', i .. '-1', 'f', text)
		redis.call('APPEND', 'long string', text)
	end
	redis.call('XGROUP', 'CREATE', 'long stream', 'g', '0')
	redis.call('XREADGROUP', 'GROUP', 'g', 'c', 'COUNT', 10, 'STREAMS', 'long stream', '>')
	redis.call('XDEL', 'long stream', '3000-1')
	redis.call('PEXPIREAT', 'long hash', '4102444800000')`

// contentsOf reads the first three databases with commands that all versions have.
func contentsOf(t *testing.T, c *resp.Client) map[string]string {
	t.Helper()
	contents := map[string]string{}
	for db := range 3 {
		must(t, c, "SELECT", strconv.Itoa(db))
		for _, key := range must(t, c, "KEYS", "*").Array {
			expires := must(t, c, "PTTL", key.Str).Int >= 0
			contents[fmt.Sprintf("%d %q", db, key.Str)] = fmt.Sprint(expires, valueOf(t, c, key.Str))
		}
	}
	return contents
}

func valueOf(t *testing.T, c *resp.Client, key string) (items []string) {
	t.Helper()
	switch kind := must(t, c, "TYPE", key).Str; kind {
	case "string":
		text := must(t, c, "GET", key).Str
		if registers, ok := hll.RegistersOf([]byte(text)); ok { // servers encode them differently
			text = string(registers)
		}
		return []string{text}
	case "list":
		return []string{must(t, c, "LRANGE", key, "0", "-1").String()}
	case "stream":
		items = append(items, must(t, c, "XRANGE", key, "-", "+").String())
		for _, group := range must(t, c, "XINFO", "GROUPS", key).Array {
			items = append(items, group.Array[1].Str+must(t, c, "XPENDING", key, group.Array[1].Str).String())
		}
	case "set":
		for _, member := range must(t, c, "SMEMBERS", key).Array {
			items = append(items, member.Str)
		}
	case "hash":
		for pair := range slices.Chunk(must(t, c, "HGETALL", key).Array, 2) {
			items = append(items, pair[0].Str+"="+pair[1].Str)
		}
	case "zset":
		for pair := range slices.Chunk(must(t, c, "ZRANGE", key, "0", "-1", "WITHSCORES").Array, 2) {
			score, _ := strconv.ParseFloat(pair[1].Str, 64)
			items = append(items, fmt.Sprintf("%s=%.9g", pair[0].Str, score+0)) // distances differ in the last digit
		}
	}
	slices.Sort(items)
	return items
}

func (n *testNode) wantContents(t *testing.T, what string, want map[string]string) {
	t.Helper()
	got := contentsOf(t, dialRedis(t, n.Addr))
	for key := range want {
		if got[key] != want[key] {
			t.Errorf("%s, key %s:\ngot  %.300q\nwant %.300q", what, key, got[key], want[key])
		}
	}
	if len(got) != len(want) {
		t.Errorf("%s: %d keys, want %d", what, len(got), len(want))
	}
}

func TestVolumesOfRealServers(t *testing.T) {
	nightly(t)
	t.Parallel()
	for _, v := range []redistest.Version{
		redistest.Redis62, redistest.Redis70, redistest.Redis72, redistest.Redis8, redistest.Valkey9,
	} {
		for _, preamble := range []string{"yes", "no"} {
			t.Run(fmt.Sprintf("%s with preamble %s", v, preamble), func(t *testing.T) {
				dir := t.TempDir()
				want := writeVolume(t, v, dir, "--aof-use-rdb-preamble", preamble)
				for _, flags := range [][]string{nil, {"--appendonly", "yes"}} {
					c := newCluster(t, 1, flags...)
					copyVolume(t, dir, c.nodes[0].DataDir)
					c.startAll()
					c.nodes[0].wantContents(t, fmt.Sprint("a start with ", flags), want)
				}
				c, aof := newCluster(t, 1), "appendonlydir"
				if v == redistest.Redis62 {
					aof = "appendonly.aof"
				}
				c.startAll()
				if text, code := c.run("import", filepath.Join(dir, aof), "--addr", c.nodes[0].Addr); code != exitOK {
					t.Fatalf("import: exit code %d, %s", code, text)
				}
				c.nodes[0].wantContents(t, "redoubt import", want)
			})
		}
	}
}

// copyVolume keeps the times of the files.
func copyVolume(t *testing.T, from, to string) {
	t.Helper()
	check(t, os.MkdirAll(to, 0o700))
	run(t, "cp", "-Rp", from+"/.", to)
}

// counterAOF returns a file that increments the key a, and has a torn end.
func counterAOF(times int) []byte {
	return []byte(strings.Repeat(string(resp.AppendCommand(nil, "INCR", "a")), times) + "*2\r\n$4\r\nIN")
}

// The node is killed when it reaches each step. A node that joins later gets the imported data.
func TestKilledImportBeginsAgain(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, "--appendonly", "yes")
	n := c.nodes[0]
	check(t, os.MkdirAll(n.DataDir, 0o700))
	check(t, os.WriteFile(filepath.Join(n.DataDir, "appendonly.aof"), counterAOF(100_000), 0o400))
	for _, line := range []string{"importing the data of Redis", "are left out", "imported the data of Redis"} {
		c.start(n)
		c.await(line, func() bool { return strings.Contains(n.logText(), line) || n.hasIdentity() })
		n.Kill()
	}
	c.startAll()
	added := c.joining("n2", n)
	c.start(added)
	c.awaitReady(added)
	wantReply(t, dialRedis(t, added.Addr), "GET a", `"100000"`)
	c.awaitEqualState()
}

func (n *testNode) hasIdentity() bool {
	_, err := os.Stat(filepath.Join(n.DataDir, "IDENTITY"))
	return err == nil
}

// The commands of the file do not touch the keys of the cluster.
func TestImportOfAnAOF(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	c.startAll()
	client := dialRedis(t, c.nodes[0].Addr)
	must(t, client, "MSET", "a", "7", "own", "1")
	dir := t.TempDir()
	const preamble = "REDIS0009\x00\x01a\x011\xff\x00\x00\x00\x00\x00\x00\x00\x00"
	for name, content := range map[string]string{
		"plain":      string(resp.AppendCommand(nil, "FLUSHALL")) + string(counterAOF(2)),
		"preamble":   preamble + string(counterAOF(2)),
		"module":     string(resp.AppendCommand(nil, "GRAPH.DELETE", "j")) + string(counterAOF(4)),
		"base":       preamble,
		"a.manifest": "file base seq 1 type b\nfile module seq 1 type i\n",
	} {
		check(t, os.WriteFile(filepath.Join(dir, name), []byte(content), 0o400))
	}
	for _, step := range []struct {
		file, flags string
		code        int
		want        string
	}{
		{"plain", "", exitOK, "7"},
		{"plain", "--replace", exitOK, "2"},
		{"preamble", "--replace", exitOK, "3"},
		{"module", "--replace", exitError, "3"},
		{"a.manifest", "--replace --skip-modules", exitOK, "5"},
		{"module", "--replace --skip-modules", exitOK, "4"},
		{"", "--replace --skip-modules", exitOK, "5"},
	} {
		args := []string{"import", filepath.Join(dir, step.file), "--addr", c.nodes[0].Addr}
		if text, code := c.run(append(args, strings.Fields(step.flags)...)...); code != step.code {
			t.Errorf("import %s %s: exit code %d, %s", step.file, step.flags, code, text)
		}
		wantReply(t, client, "MGET a own", `["`+step.want+`" "1"]`)
	}
}
