package e2e

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"redoubt/internal/freeport"
	"redoubt/resp"
	"redoubt/resp/redistest"
)

// Servers store the backward length of an item of a listpack in different ways if it is at one of three borders. They
// load the other form too, and abort when a client reads it. So these tests read all that has moved.

// borderVersions has servers of both forms.
func borderVersions() []redistest.Version {
	all := []redistest.Version{redistest.Redis72, redistest.Redis88, redistest.Redis8, redistest.Valkey9}
	if testing.Short() {
		return all[:2]
	}
	return append(all, redistest.Redis70)
}

// borderData has texts by their lengths.
type borderData map[int]string

// newBorderData returns texts that Redis compresses if seed is 0.
func newBorderData(seed byte, lengths ...int) borderData {
	data := borderData{}
	for _, n := range lengths {
		text := make([]byte, n)
		if seed != 0 {
			_, _ = rand.NewChaCha8([32]byte{seed}).Read(text) // it never fails
		}
		data[n] = string(text)
	}
	return data
}

// borderKeys has the data of a test by the prefixes of their keys.
type borderKeys map[string]borderData

// newBorderKeys returns texts at the first two borders, and beside the first.
func newBorderKeys() borderKeys {
	keys := borderKeys{"zeros": newBorderData(0, 16378, 2097146), "random": newBorderData(1, 16377, 16378, 16379)}
	if !testing.Short() {
		keys["long"] = newBorderData(1, 2097146)
	}
	return keys
}

// each visits the name of a key without its type.
func (k borderKeys) each(visit func(name, text string)) {
	for prefix, data := range k {
		for n, text := range data {
			visit(prefix+":"+strconv.Itoa(n)+":", text)
		}
	}
}

func (k borderKeys) write(t *testing.T, c *resp.Client) {
	t.Helper()
	k.each(func(name, text string) {
		must(t, c, "XADD", name+"stream", "1-1", "f", "first")
		must(t, c, "XADD", name+"stream", "2-1", "f", text)
		must(t, c, "XADD", name+"stream", "3-1", text, "last")
		must(t, c, "RPUSH", name+"list", "first", text, "last")
		if len(text) < 1<<20 { // the longer ones would only take time
			must(t, c, "HSET", name+"hash", "f", text)
			must(t, c, "SADD", name+"set", text)
			must(t, c, "ZADD", name+"zset", "1", text)
		}
	})
}

func flat(v resp.Value) (texts []string) {
	for _, element := range v.Array {
		if element.Array == nil {
			texts = append(texts, element.Str)
		}
		texts = append(texts, flat(element)...)
	}
	return texts
}

// read checks all keys, forwards and backwards.
func (k borderKeys) read(t *testing.T, c *resp.Client) {
	t.Helper()
	want := func(command string, texts ...string) {
		t.Helper()
		v := must(t, c, strings.Fields(command)...)
		if got := flat(resp.Value{Array: []resp.Value{v}}); !slices.Equal(got, texts) {
			t.Errorf("%s: got %.20q, want %.20q", command, got, texts)
		}
	}
	k.each(func(name, text string) {
		want("XRANGE "+name+"stream - +", "1-1", "f", "first", "2-1", "f", text, "3-1", text, "last")
		want("XREVRANGE "+name+"stream + -", "3-1", text, "last", "2-1", "f", text, "1-1", "f", "first")
		want("LRANGE "+name+"list 0 -1", "first", text, "last")
		want("LINDEX "+name+"list -3", "first")
		if len(text) < 1<<20 {
			want("HGETALL "+name+"hash", "f", text)
			want("SMEMBERS "+name+"set", text)
			want("ZRANGE "+name+"zset 0 -1 REV", text)
		}
	})
}

// restoreCopies copies all keys with DUMP and RESTORE, so that a log has their payloads. It returns all data.
func (k borderKeys) restoreCopies(t *testing.T, c *resp.Client) borderKeys {
	t.Helper()
	all := maps.Clone(k)
	for prefix, data := range k {
		all["copy:"+prefix] = data
		for _, key := range flat(must(t, c, "KEYS", prefix+":*")) {
			must(t, c, "RESTORE", "copy:"+key, "0", must(t, c, "DUMP", key).Str)
		}
	}
	return all
}

// packingFlags make a server keep long items of all types in listpacks.
func packingFlags(v redistest.Version) []string {
	flags := strings.Fields("--hash-max-ziplist-value 20000 --zset-max-ziplist-value 20000 --list-max-ziplist-size -5")
	if v == redistest.Redis62 || v == redistest.Redis70 {
		return flags
	}
	return append(flags, "--set-max-listpack-value", "20000")
}

func runVersion(t *testing.T, v redistest.Version, dir string, flags ...string) (addr string, c *resp.Client) {
	t.Helper()
	addr = freeport.Addrs(t, 1)[0]
	_, port, _ := net.SplitHostPort(addr)
	args := []string{"--port", port, "--dir", dir, "--save", "", "--repl-diskless-sync-delay", "0"}
	startVictim(t, v.Installed(t), slices.Concat(args, packingFlags(v), flags)...)
	return addr, dialRedis(t, addr)
}

// nodeAlone is twoServers without a Redis.
func nodeAlone(t *testing.T, settings ...string) *twoServers {
	t.Helper()
	p := &twoServers{testCluster: newCluster(t, 1, append(settings, "--changes-retention", "1gb")...)}
	p.startAll()
	p.nodeAddr = p.nodes[0].Addr
	p.node = p.dialled(p.nodeAddr)
	return p
}

func TestBorderItemsAreImported(t *testing.T) {
	t.Parallel()
	versions := borderVersions()
	if !testing.Short() {
		versions = append(versions, redistest.Redis62)
	}
	for _, v := range versions {
		t.Run(string(v), func(t *testing.T) {
			t.Parallel()
			p, dir, keys := nodeAlone(t), t.TempDir(), newBorderKeys()
			p.redisAddr, p.redis = runVersion(t, v, dir, "--appendonly", "yes", "--appendfsync", "always")
			keys.write(t, p.redis)

			following := p.migrate().says("in step")
			keys = keys.restoreCopies(t, p.redis)
			must(t, p.redis, "SET", "last", "1")
			p.await("the copies", func() bool {
				return must(t, p.node, "EXISTS", "last").Int == 1 || following.hasEnded.Load()
			})
			following.interrupted()
			p.migrate("--cut-over", "--pause", "0").ends(exitOK, "equal")
			keys.read(t, p.node)

			must(t, p.redis, "SAVE")
			aof, _ := filepath.Glob(filepath.Join(dir, "appendonly*"))
			for _, file := range []string{filepath.Join(dir, "dump.rdb"), aof[0]} {
				must(t, p.node, "FLUSHALL")
				p.begin("import", file).ends(exitOK)
				keys.read(t, p.node)
			}
		})
	}
}

// A client that copies keys by itself passes the payloads on as they are.
func TestBorderItemsMoveWithDumpAndRestore(t *testing.T) {
	t.Parallel()
	for v, reported := range map[redistest.Version]string{redistest.Redis72: "7.4.0", redistest.Redis88: "8.8.0"} {
		t.Run(string(v), func(t *testing.T) {
			t.Parallel()
			p, keys := nodeAlone(t, "--redis-version", reported), newBorderKeys()
			_, redis := runVersion(t, v, t.TempDir())
			keys.write(t, redis)
			for _, way := range []struct{ from, to *resp.Client }{{redis, p.node}, {p.node, redis}} {
				must(t, way.to, "FLUSHALL")
				for _, key := range flat(must(t, way.from, "KEYS", "*")) {
					must(t, way.to, "RESTORE", key, "0", must(t, way.from, "DUMP", key).Str)
				}
				keys.read(t, way.to)
			}
		})
	}
}

func TestBorderItemsGoBack(t *testing.T) {
	t.Parallel()
	for _, v := range borderVersions() {
		t.Run(string(v), func(t *testing.T) {
			t.Parallel()
			p, dir, keys := nodeAlone(t), t.TempDir(), newBorderKeys()
			keys.write(t, p.node)

			said := p.begin("export", "--to", filepath.Join(dir, "dump.rdb"), "--for", string(v)).ends(exitOK)
			if !strings.Contains(said, `"random:16378:stream"`) || strings.Contains(said, "16377") {
				t.Errorf("the export names other keys than those at a border:\n%s", said)
			}
			addr, redis := runVersion(t, v, dir)
			keys.read(t, redis)

			must(t, redis, "FLUSHALL")
			p.begin("follow", "--to", "redis://"+addr, "--until-caught-up").ends(exitOK)
			keys = keys.restoreCopies(t, p.node)
			p.begin("follow", "--to", "redis://"+addr, "--cut-over", "--pause", "0").ends(exitOK, "equal")
			keys.read(t, redis)

			must(t, redis, "FLUSHALL")
			host, port, _ := net.SplitHostPort(addr)
			names := flat(must(t, p.node, "KEYS", "*"))
			must(t, p.node, append([]string{"MIGRATE", host, port, "", "0", "60000", "KEYS"}, names...)...)
			keys.read(t, redis)
			wantReply(t, redis, "DBSIZE", strconv.Itoa(len(names)))
		})
	}
}

func TestExportWithoutATargetIsForRedis86(t *testing.T) {
	t.Parallel()
	p, dir, keys := nodeAlone(t), t.TempDir(), borderKeys{"k": newBorderData(0, 16378)}
	export := []string{"export", "--to", filepath.Join(dir, "dump.rdb")}
	if said := p.begin(export...).ends(exitOK); strings.Contains(said, "--for") {
		t.Errorf("the export warns without a reason:\n%s", said)
	}
	keys.write(t, p.node)
	p.begin(export...).ends(exitOK, "only for Redis up to 8.6", `"k:16378:stream"`, "--for")
	_, redis := runVersion(t, redistest.Redis8, dir)
	keys.read(t, redis)

	p.begin(append(export, "--for", "redis-8")...).ends(exitUsage, "such as redis-7.2")
	must(t, p.node, "FUNCTION", "LOAD", "#!lua name=l\nredis.register_function('f', function() return 1 end)")
	p.begin(append(export, "--for", "redis-6.2")...).ends(exitError, "has functions")
}

func TestBorderItemsStayInTheDirectory(t *testing.T) {
	t.Parallel()
	for _, v := range borderVersions() {
		for _, appendOnly := range []string{"no", "yes"} {
			t.Run(fmt.Sprintf("%s with appendonly %s", v, appendOnly), func(t *testing.T) {
				s, keys, flags := newStandIn(t), newBorderKeys(), []string{"--appendonly", appendOnly}
				u := s.takeTurn(v.Installed(t), append(packingFlags(v), flags...)...)
				keys.write(t, u.Client)
				keys = keys.restoreCopies(t, u.Client)
				u.stop()
				for _, program := range []string{s.redoubt(), v.Installed(t)} {
					u = s.takeTurn(program, flags...)
					keys.read(t, u.Client)
					u.stop()
				}
			})
		}
	}
}

// A node that has imported nothing knows only its name. A client that fetches its file gets the same form.
func TestBorderItemsSuitTheNameOfTheNode(t *testing.T) {
	t.Parallel()
	for name, v := range map[string]redistest.Version{"valkey-server": redistest.Valkey9, "keydb-server": redistest.Redis8} {
		t.Run(name, func(t *testing.T) {
			s, exported, keys := newStandIn(t), t.TempDir(), borderKeys{"k": newBorderData(0, 16378)}
			check(t, os.Symlink(program, s.path(name)))
			u := s.takeTurn(s.path(name))
			keys.write(t, u.Client)
			var said lockedBuffer
			export := []string{"export", "--to", filepath.Join(exported, "dump.rdb"), "--addr", s.addr()}
			if code := runProgram(patience(t), export, &said, &said); code != exitOK {
				t.Fatalf("export: exit code %d:\n%s", code, &said)
			}
			u.stop()
			for _, dir := range []string{s.dir, exported} {
				_, redis := runVersion(t, v, dir)
				keys.read(t, redis)
			}
		})
	}
}

// The last border needs items of 256 MB, so this test moves one of them, and has one server at a time.
func TestItemsAtTheLastBorder(t *testing.T) {
	nightly(t)
	keys := borderKeys{"k": newBorderData(0, 268435450)}
	for _, v := range borderVersions()[:4] {
		t.Run(string(v), func(t *testing.T) {
			p, dir := nodeAlone(t, "--proto-max-bulk-len", "512mb", "--command-timeout", "1m"), t.TempDir()
			file := filepath.Join(dir, "dump.rdb")
			_, source := runVersion(t, v, dir)
			keys.write(t, source)
			must(t, source, "SAVE")
			must(t, source, "FLUSHALL")
			p.begin("import", file, "--timeout", "1m").ends(exitOK)
			p.begin("export", "--to", file, "--for", string(v)).ends(exitOK, "1 stream")
			_, target := runVersion(t, v, dir)
			keys.read(t, target)
		})
	}
}
