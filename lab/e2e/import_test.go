package e2e

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"redoubt/fsm/registry"
	"redoubt/fsm/syntax"
	"redoubt/internal/await"
	"redoubt/internal/freeport"
	"redoubt/lab/commandgen"
	"redoubt/resp"
)

// startRedis starts a Redis with the data in dir, and returns a connection.
func startRedis(t *testing.T, dir string) *resp.Client {
	t.Helper()
	return dialRedis(t, runRedis(t, dir))
}

// runRedis starts a Redis with the data in dir, and returns its address.
func runRedis(t *testing.T, dir string, settings ...string) (addr string) {
	t.Helper()
	addr = freeport.Addrs(t, 1)[0]
	_, port, _ := strings.Cut(addr, ":")
	args := []string{"--port", port, "--dir", dir, "--save", "", "--rdbcompression", "no", "--enable-debug-command", "yes"}
	startVictim(t, tool(t, "redis-server"), append(args, settings...)...)
	return addr
}

// dialRedis connects to a Redis that has just been started.
func dialRedis(t *testing.T, addr string) *resp.Client {
	t.Helper()
	var c *resp.Client
	await.Until(t, "redis-server answers at "+addr, func() bool {
		dialed, err := resp.Dial(addr, await.Patience)
		if err != nil {
			return false
		}
		t.Cleanup(func() { dialed.Close() })
		c = dialed
		v, _ := c.Do("PING")
		return v.Str == "PONG"
	})
	return c
}

func must(t testing.TB, c *resp.Client, args ...string) resp.Value {
	t.Helper()
	v, err := c.Do(args...)
	if err != nil || v.Err() != nil {
		t.Fatalf("%.100q: %v, %v", args, v, err)
	}
	return v
}

// fill gives a Redis random data of all types in three databases, and values that are too long for
// one command.
func fill(t *testing.T, c *resp.Client, seed uint64) {
	t.Helper()
	rng := rand.New(rand.NewPCG(seed, 0))
	later := func() int64 { return 4_102_444_800_000 + rng.Int64N(1_000_000) }
	g := newTraffic(rng, later, func() int64 { return 1_000_000_000 })
	for db := range 3 {
		must(t, c, "SELECT", strconv.Itoa(db))
		sendTraffic(t, c, g, 2000)
	}
	fillLong(t, c)
	must(t, c, "SAVE")
}

// newTraffic generates commands on keys of all types.
func newTraffic(rng *rand.Rand, momentMs, durationMs func() int64) *commandgen.Generator {
	return commandgen.NewGenerator(rng, trafficConfig(rng, momentMs, durationMs))
}

func trafficConfig(rng *rand.Rand, momentMs, durationMs func() int64) commandgen.Config {
	forms := slices.DeleteFunc(registry.Commands.Forms(), func(f syntax.Form) bool {
		mayWait := f.Name[0] == 'b' || strings.HasPrefix(f.Name, "xread")
		return mayWait || f.Sweeping || !slices.Contains(strings.Fields("string list hash set sorted-set stream geo hyperloglog"), f.Group)
	})
	var keys []string
	for i := range 200 {
		keys = append(keys, fmt.Sprintf("k%d", i))
	}
	return commandgen.Config{
		Forms: forms, Databases: 3, Keys: keys, OddShare: 0.1, MomentMs: momentMs,
		Value: func() string { return strconv.Itoa(rng.IntN(1000)) }, DurationMs: durationMs,
	}
}

func sendTraffic(t *testing.T, c *resp.Client, g *commandgen.Generator, count int) {
	t.Helper()
	for range count {
		var args []string
		for _, arg := range g.Command() {
			args = append(args, string(arg))
		}
		c.Send(args...)
	}
	if err := c.Flush(); err != nil {
		t.Fatal(err)
	}
	for range count {
		if _, err := c.Receive(); err != nil {
			t.Fatal(err)
		}
	}
}

// fillLong adds values that are too long for one command, and a function.
func fillLong(t *testing.T, c *resp.Client) {
	t.Helper()
	must(t, c, "EVAL", `
		local pad = string.rep('x', 20)
		for i = 1, 50000 do
			redis.call('RPUSH', 'long list', i .. pad)
			redis.call('SADD', 'long set', i .. pad)
			redis.call('HSET', 'long hash', i .. pad, i)
			redis.call('ZADD', 'long zset', i / 7, i .. pad)
			redis.call('XADD', 'long stream', i .. '-1', 'f' .. i % 3, i .. pad)
		end
		redis.call('SETRANGE', 'long string', 3000000, pad)
		redis.call('XGROUP', 'CREATE', 'long stream', 'g', '0')
		redis.call('XREADGROUP', 'GROUP', 'g', 'c', 'COUNT', 10, 'STREAMS', 'long stream', '>')
		redis.call('XDEL', 'long stream', '50000-1')
		redis.call('PEXPIREAT', 'long hash', '4102444800000')`, "0")
	must(t, c, "FUNCTION", "LOAD", "#!lua name=l\nredis.register_function('f', function() return 1 end)")
}

// TestImportAndExport imports the file of a Redis into a cluster, and the export of the cluster into
// another Redis. Both servers then have the same data.
func TestImportAndExport(t *testing.T) {
	t.Parallel()
	in, out := t.TempDir(), t.TempDir()
	old := startRedis(t, in)
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	fill(t, old, seed)
	c := newCluster(t, 3)
	c.startAll()
	file := filepath.Join(in, "dump.rdb")
	if text, code := c.run("import", file, "--addr", c.nodes[1].Addr); code != exitOK || text != "" {
		t.Fatalf("import: exit code %d, %s", code, text)
	}
	if text, code := c.run("export", "--to", filepath.Join(out, "dump.rdb"), "--addr", c.nodes[2].Addr); code != exitOK {
		t.Fatalf("export: exit code %d, %s", code, text)
	}
	moved := startRedis(t, out)
	if a, b := must(t, old, "DEBUG", "DIGEST"), must(t, moved, "DEBUG", "DIGEST"); a.Str != b.Str {
		t.Errorf("the digest was %s and is %s", a.Str, b.Str)
		for db := range 3 {
			must(t, old, "SELECT", strconv.Itoa(db))
			must(t, moved, "SELECT", strconv.Itoa(db))
			for _, key := range must(t, old, "KEYS", "*").Array {
				if a, b := must(t, old, "DEBUG", "DIGEST-VALUE", key.Str), must(t, moved, "DEBUG", "DIGEST-VALUE", key.Str); a.String() != b.String() {
					t.Errorf("database %d, key %q: %s %s, %s", db, key.Str, must(t, old, "TYPE", key.Str).Str, a, b)
				}
			}
		}
	}
	for _, query := range []string{"XINFO GROUPS", "XINFO STREAM"} {
		args := append(strings.Fields(query), "long stream")
		must(t, old, "SELECT", "2")
		must(t, moved, "SELECT", "2")
		a, b := must(t, old, args...).Array, must(t, moved, args...).Array
		for i := range a {
			if i > 0 && strings.HasPrefix(a[i-1].Str, "radix-tree") {
				continue // depends on the encoding
			}
			if a[i].String() != b[i].String() {
				t.Errorf("%s: got %s, want %s", query, b[i], a[i])
			}
		}
	}
	must(t, moved, "FCALL", "f", "0")

	// A repeated import changes nothing without --replace.
	n := c.nodes[0].client()
	defer n.Close()
	if err := n.RPush(t.Context(), "new", "x").Err(); err != nil {
		t.Fatal(err)
	}
	part := []byte("REDIS0009\x00\x03new\x03old\x00\x05other\x01o\xff\x00\x00\x00\x00\x00\x00\x00\x00")
	small := filepath.Join(in, "small.rdb")
	if err := os.WriteFile(small, part, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, step := range []struct{ args, want string }{
		{"", "1 keys existed and were not changed; --replace overwrites them: \"new\" of database 0\n"},
		{"", "2 keys existed and were not changed; --replace overwrites them: \"new\" of database 0, \"other\" of database 0\n"},
		{"--replace", "2 keys existed and were replaced: \"new\" of database 0, \"other\" of database 0\n"},
	} {
		args := append([]string{"import", small, "--addr", c.nodes[0].Addr}, strings.Fields(step.args)...)
		if text, code := c.run(args...); code != exitOK || text != step.want {
			t.Errorf("import %s: exit code %d, got %q, want %q", step.args, code, text, step.want)
		}
	}
	if got := n.Get(t.Context(), "new").Val(); got != "old" {
		t.Errorf("the replaced key has %q", got)
	}
}

// The default address may be that of the Redis whose file this is. Its keys must not become older.
func TestImportOfAFileRefusesRedis(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	addr := runRedis(t, dir)
	redis := dialRedis(t, addr)
	must(t, redis, "SET", "k", "old")
	must(t, redis, "SAVE")
	must(t, redis, "DEL", "k")
	var text strings.Builder
	code := runCommand(t.Context(), "import", []string{filepath.Join(dir, "dump.rdb"), "--addr", addr}, &text, &text)
	if keys := must(t, redis, "DBSIZE").Int; code == exitOK || !strings.Contains(text.String(), "check --addr") || keys != 0 {
		t.Errorf("exit code %d, %d keys, %s", code, keys, &text)
	}
}
