package e2e

import (
	"context"
	"io"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"redoubt/admin/transfer"
	"redoubt/internal/tlsconf"
	"redoubt/resp"
)

// twoServers is a real Redis and a real node. The simulator in lab/sim/transfers tries many more faults, but
// only with its own idea of Redis.
type twoServers struct {
	*testCluster
	dir, redisAddr, nodeAddr string
	redis, node              *resp.Client
}

func newTwoServers(t *testing.T, settings ...string) *twoServers {
	t.Helper()
	p := &twoServers{dir: t.TempDir()}
	p.redisAddr, p.redis = quickRedis(t, p.dir)
	p.testCluster = newCluster(t, 1, append(settings, "--changes-retention", "1gb")...)
	p.startAll()
	p.nodeAddr = p.nodes[0].Addr
	p.node = p.dialled(p.nodeAddr)
	return p
}

func quickRedis(t *testing.T, dir string, settings ...string) (string, *resp.Client) {
	t.Helper()
	addr := runRedis(t, dir, settings...)
	c := dialRedis(t, addr)
	must(t, c, "CONFIG", "SET", "repl-diskless-sync-delay", "0", "repl-ping-replica-period", "1")
	return addr, c
}

// running is a subcommand that runs in the background.
type running struct {
	*testCluster
	said     lockedBuffer
	code     chan int
	stop     context.CancelFunc
	hasEnded atomic.Bool
}

func (p *twoServers) begin(args ...string) *running {
	ctx, stop := context.WithCancel(background(p.t))
	r := &running{testCluster: p.testCluster, code: make(chan int, 1), stop: stop}
	go func() {
		r.code <- runProgram(ctx, append(args, "--addr", p.nodeAddr), &r.said, &r.said)
		r.hasEnded.Store(true)
	}()
	p.t.Cleanup(func() {
		if p.t.Failed() && !r.hasEnded.Load() {
			p.t.Logf("%s:\n%s", args, &r.said)
		}
		stop()
		r.await("the end of the command", r.hasEnded.Load)
	})
	return r
}

func (p *twoServers) migrate(more ...string) *running {
	return p.begin(append([]string{"import", "--from", "redis://" + p.redisAddr}, more...)...)
}

func (r *running) says(text string) *running {
	r.t.Helper()
	r.await(text, func() bool { return strings.Contains(r.said.String(), text) || len(r.code) > 0 })
	if !strings.Contains(r.said.String(), text) {
		r.t.Fatalf("no %q in:\n%s", text, &r.said)
	}
	return r
}

func (r *running) ends(code int, texts ...string) string {
	r.t.Helper()
	r.await("the end of the command", func() bool { return len(r.code) > 0 })
	for _, text := range texts {
		r.says(text)
	}
	if got := <-r.code; got != code {
		r.t.Fatalf("exit code %d, want %d:\n%s", got, code, &r.said)
	}
	return r.said.String()
}

// interrupted stops the command when it has copied the data.
func (r *running) interrupted() {
	r.t.Helper()
	r.says("in step").stop()
	r.ends(exitError, "interrupted")
}

func wantReply(t *testing.T, c *resp.Client, command, want string) {
	t.Helper()
	if got := must(t, c, strings.Fields(command)...).String(); got != want {
		t.Errorf("%s: got %.200s, want %s", command, got, want)
	}
}

// newName returns an address that leads to another one, which the test can change.
func newName(t *testing.T, first string) (addr string, leadsTo *atomic.Value) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	leadsTo = new(atomic.Value)
	leadsTo.Store(first)
	carry := func(to, from net.Conn) {
		_, _ = io.Copy(to, from)
		to.Close()
	}
	go func() {
		for a, err := l.Accept(); err == nil; a, err = l.Accept() {
			b, err := net.Dial("tcp", leadsTo.Load().(string))
			if err != nil {
				a.Close()
				continue
			}
			go carry(a, b)
			go carry(b, a)
		}
	}()
	return l.Addr().String(), leadsTo
}

func TestSourceChangesUnderItsName(t *testing.T) {
	t.Parallel()
	p := newTwoServers(t)
	first := p.redisAddr
	name, leadsTo := newName(t, first)
	p.redisAddr = name
	must(t, p.redis, "MSET", "a", "1", "b", "2")
	moveTo := func(addr string) {
		leadsTo.Store(addr)
		must(t, p.redis, "CLIENT", "KILL", "TYPE", "replica")
	}

	empty, _ := quickRedis(t, t.TempDir())
	r := p.migrate("--replace").says("in step")
	moveTo(empty)
	r.ends(exitError, "not from this source", "Nothing was deleted")
	p.migrate("--replace", "--cut-over").ends(exitError, "not from this source")
	wantReply(t, p.node, "MGET a b", `["1" "2"]`)

	leadsTo.Store(first)
	r = p.migrate().says("in step")
	must(t, p.node, "SET", "new", "3")
	moveTo(p.nodeAddr)
	r.ends(exitError, "leads to this cluster")
	wantReply(t, p.node, "DBSIZE", "3")
	wantReply(t, p.node, "CONFIG GET import-mode", `["import-mode" "no"]`)

	p.migrate("--replace").ends(exitError, "the source is a node of redoubt")
	p.begin("follow", "--to", "redis://"+name, "--replace").ends(exitError, "a node of the source itself")
	wantReply(t, p.node, "MGET a b new", `["1" "2" "3"]`)
}

// TestNewCopyKeepsWritesOfOthers lets the backlog overflow twice. The second time, a client has
// written to the cluster.
func TestNewCopyKeepsWritesOfOthers(t *testing.T) {
	t.Parallel()
	p := newTwoServers(t)
	overflow := func() {
		must(t, p.redis, "EVAL", "for i = 1, 30000 do redis.call('INCR', 'n') redis.call('SET', 'long', string.rep('y', 99)) end", "0")
	}
	must(t, p.redis, "SET", "n", "0")
	p.migrate().interrupted()
	overflow()
	p.migrate().says("copying everything again").interrupted()
	wantReply(t, p.node, "GET n", `"30000"`)
	must(t, p.node, "SET", "theirs", "1")
	overflow()
	said := p.migrate().ends(exitError, "other clients have written")
	wantReply(t, p.node, "MGET n theirs", `["30000" "1"]`)
	p.migrate("--cut-over", replaceFlagIn(t, said)).ends(exitOK)
	wantReply(t, p.node, "MGET n theirs", `["60000" (nil)]`)
}

func TestSourceIsAReplica(t *testing.T) {
	t.Parallel()
	p := newTwoServers(t)
	masterAddr, master := quickRedis(t, t.TempDir())
	host, port, _ := net.SplitHostPort(masterAddr)
	must(t, master, "SET", "order", "paid")
	must(t, p.redis, "REPLICAOF", host, port)
	p.await("the replica", func() bool { return strings.Contains(must(t, p.redis, "INFO").Str, "master_link_status:up") })
	p.migrate("--cut-over").ends(exitError, "use --pause 0")

	must(t, master, "CONFIG", "SET", "requirepass", "x")
	must(t, master, "CLIENT", "KILL", "TYPE", "replica")
	must(t, master, "SET", "order", "cancelled")
	// If a PING of the master has come since the first run, the second one first tries to read that, for a minute.
	p.migrate("--cut-over", "--pause", "0").ends(exitError, "has lost its master")
	must(t, p.redis, "CONFIG", "SET", "masterauth", "x")
	p.await("the replica", func() bool { return strings.Contains(must(t, p.redis, "INFO").Str, "master_link_status:up") })
	p.migrate("--cut-over", "--pause", "0").ends(exitOK)
	wantReply(t, p.node, "GET order", `"cancelled"`)
}

// fillBothSizes creates each type twice: short for DUMP, and so long that it is read in parts.
const fillBothSizes = `
for name, count in pairs({short = 5, long = 250}) do
	local pad = string.rep('x', count * 20)
	for i = 1, count do
		redis.call('APPEND', name .. ':string', i .. pad)
		redis.call('RPUSH', name .. ':list', i .. pad)
		redis.call('SADD', name .. ':set', i .. pad)
		redis.call('HSET', name .. ':hash', i, pad)
		redis.call('ZADD', name .. ':zset', i / 7, i .. pad)
		for _, s in ipairs({'entries', 'groups', 'pending', 'owner'}) do
			redis.call('XADD', name .. ':' .. s, i .. '-1', 'f', pad)
		end
	end
	redis.call('ZADD', name .. ':zset', 1, 'm')
	for _, s in ipairs({'entries', 'groups', 'pending', 'owner'}) do
		redis.call('XGROUP', 'CREATE', name .. ':' .. s, 'g', '0')
		redis.call('XREADGROUP', 'GROUP', 'g', 'c', 'COUNT', 4, 'STREAMS', name .. ':' .. s, '>')
		redis.call('XTRIM', name .. ':' .. s, 'MINID', '2-0')
		redis.call('XDEL', name .. ':' .. s, '3-1')
	end
end`

// TestComparisonFindsEveryDifference changes the copy in each way that leaves the number of keys as
// it is. The cut-over names exactly these keys.
func TestComparisonFindsEveryDifference(t *testing.T) {
	t.Parallel()
	p := newTwoServers(t)
	must(t, p.redis, "EVAL", fillBothSizes, "0")
	must(t, p.redis, "MSET", "same", "1", "gone", "1", "type", "1", "expiry", "1")
	must(t, p.redis, "PFADD", "visitors", "ann")
	must(t, p.redis, "FUNCTION", "LOAD", "#!lua name=l\nredis.register_function('f', function() return 1 end)")
	p.migrate("--cut-over").ends(exitOK, "the contents of both sides are equal")
	must(t, p.redis, "CLIENT", "UNPAUSE")
	must(t, p.node, "FLUSHALL")
	must(t, p.node, "FUNCTION", "FLUSH")

	p.migrate().interrupted()
	for _, command := range []string{"PFCOUNT visitors", "PFADD damaged ann", "PFCOUNT damaged", "APPEND damaged x"} { // Redis alone stores the count
		must(t, p.redis, strings.Fields(command)...)
	}
	changes := []string{"RENAME gone extra", "DEL type", "SADD type 1", "EXPIRE expiry 1000", "PFADD visitors bob"}
	want := map[string]bool{"gone": true, "extra": true, "type": true, "expiry": true, "visitors": true}
	check := func() {
		t.Helper()
		for _, change := range changes {
			must(t, p.node, strings.Fields(change)...)
		}
		said := p.migrate("--cut-over").ends(exitError, "differ from the source")
		for _, named := range regexp.MustCompile(`"([^"]*)" of database 0`).FindAllStringSubmatch(said, -1) {
			if !want[named[1]] {
				t.Errorf("%s is named, but is equal", named[1])
			}
			delete(want, named[1])
		}
		if len(want) > 0 {
			t.Errorf("not named: %v\n%s", want, said)
		}
		changes = nil
		p.migrate(replaceFlagIn(t, said)).says("copied").interrupted()
	}
	check()
	for _, size := range []string{"short", "long"} {
		for _, change := range []string{
			"SETRANGE ?:string 400 y", "LMOVE ?:list ?:list LEFT RIGHT", "SPOP ?:set", "HSET ?:hash 1 y", "ZADD ?:zset 1.0000000000000002 m",
			"XDEL ?:entries 5-1", "XGROUP SETID ?:groups g 5-1", "XACK ?:pending g 3-1", "XCLAIM ?:owner g d 0 2-1",
		} {
			change = strings.ReplaceAll(change, "?", size)
			changes, want[regexp.MustCompile(size+`:\w+`).FindString(change)] = append(changes, change), true
		}
	}
	check()
	must(t, p.node, "FUNCTION", "LOAD", "REPLACE", "#!lua name=l\nredis.register_function('f', function() return 2 end)")
	p.migrate("--cut-over").ends(exitError, `the library "l"`)
	must(t, p.redis, "SET", "the pause has ended", "1")
	p.migrate("--cut-over", "--ignore-differences").ends(exitOK, `1 keys, libraries or indexes differ from the source: the library "l"`)
}

// TestLongTransactionsPass sends one script through a migration, the feed and follow. No target
// accepts its effects as one transaction.
func TestLongTransactionsPass(t *testing.T) {
	t.Parallel()
	p := newTwoServers(t, "--client-query-buffer-limit", "1mb", "--proto-max-bulk-len", "1mb")
	next := newCluster(t, 1, "--client-query-buffer-limit", "1mb", "--proto-max-bulk-len", "1mb")
	next.startAll()
	must(t, p.redis, "SET", "a", "1")
	p.migrate().interrupted()
	follow := []string{"follow", "--to", "redis://" + next.nodes[0].Addr}
	p.begin(append(follow, "--until-caught-up")...).ends(exitOK)
	const script = "for i = 1, 10000 do redis.call('RPUSH', 'l', i) end"
	must(t, p.redis, "EVAL", script, "0")
	p.migrate("--cut-over").ends(exitOK, "10000 changes followed")
	must(t, p.node, "EVAL", script, "0")
	p.begin(append(follow, "--cut-over")...).ends(exitOK, "2 keys, and the contents of both sides are equal", "released")
	wantReply(t, p.dialled(next.nodes[0].Addr), "LLEN l", "20000")
}

// TestRightsOfTheDocumentation gives users the rules of docs/MIGRATION.md. With all of them the
// transfers succeed. If one is missing, they succeed too or stop before the target changes.
func TestRightsOfTheDocumentation(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../../docs/MIGRATION.md")
	if err != nil {
		t.Fatal(err)
	}
	var rules [][]string
	for _, row := range regexp.MustCompile("`(~\\* .*)` \\|\n").FindAllStringSubmatch(string(page), -1) {
		rules = append(rules, strings.Fields(strings.ReplaceAll(row[1], `\|`, "|")))
	}
	p := newTwoServers(t)
	login := []string{"--user", "u", "--password", "x"}
	url, file := "redis://u:x@"+p.redisAddr, filepath.Join(p.dir, "dump.rdb")
	fill := func(c *resp.Client) {
		must(t, c, "SET", "k", "v", "EX", "1000")
		must(t, c, "SETRANGE", "long", "1500000", "x")
		must(t, c, "FUNCTION", "LOAD", "#!lua name=l\nredis.register_function('f', function() return 1 end)")
	}
	for _, c := range []struct {
		args          []string
		source        *resp.Client
		atRedis, node int // rows of the table
	}{
		{[]string{"import", "--from", url, "--cut-over"}, p.redis, 0, 1},
		{[]string{"import", file}, p.redis, 0, 2},
		{[]string{"follow", "--to", url, "--cut-over"}, p.node, 4, 3},
	} {
		target := map[*resp.Client]*resp.Client{p.redis: p.node, p.node: p.redis}[c.source]
		all := append(append([]string{}, rules[c.atRedis]...), rules[c.node]...)
		for missing := -1; missing < len(all) && (missing < 0 || !testing.Short()); missing++ {
			for server, place := range map[*resp.Client][2]int{p.redis: {0, len(rules[c.atRedis])}, p.node: {len(rules[c.atRedis]), len(all)}} {
				user := []string{"ACL", "SETUSER", "u", "reset", "on", ">x"}
				for i := place[0]; i < place[1]; i++ {
					if i != missing {
						user = append(user, all[i])
					}
				}
				for _, command := range [][]string{{"CLIENT", "UNPAUSE"}, {"FLUSHALL"}, {"FUNCTION", "FLUSH"}, user} {
					must(t, server, command...)
				}
			}
			fill(c.source)
			must(t, p.redis, "SAVE")
			r := p.begin(append(c.args, login...)...)
			r.await("the end of the command", func() bool { return len(r.code) > 0 })
			if code, keys := <-r.code, must(t, target, "DBSIZE").Int; code == exitOK && keys != 2 || code != exitOK && (missing < 0 || keys > 0) {
				t.Errorf("%s without %s: exit code %d, %d keys:\n%s", c.args, all[max(missing, 0):missing+1], code, keys, &r.said)
			}
		}
	}
}

// TestRefusalsBeforeTheCopy checks that the target stays empty, and that the text says what to do.
func TestRefusalsBeforeTheCopy(t *testing.T) {
	t.Parallel()
	p := newTwoServers(t, "--databases", "4")
	file := filepath.Join(p.dir, "dump.rdb")
	both := func(text string) {
		t.Helper()
		must(t, p.redis, "SAVE")
		p.migrate("--cut-over").ends(exitError, text)
		p.begin("import", file).ends(exitError, text)
		wantReply(t, p.node, "DBSIZE", "0")
	}
	must(t, p.redis, "MSET", "a", "1", "b", "2")
	must(t, p.redis, "MOVE", "b", "7")
	both("the target needs the setting databases 8 or more")
	must(t, p.redis, "FLUSHALL")
	must(t, p.redis, "SETRANGE", "long", "3000000", "x")
	must(t, p.node, "CONFIG", "SET", "maxmemory", "2mb")
	both("give the target more memory")
	must(t, p.node, "CONFIG", "SET", "maxmemory", "0")

	whole, err := os.ReadFile(file)
	if err == nil {
		err = os.WriteFile(file, whole[:len(whole)-1], 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	p.begin("import", file).ends(exitError, "nothing was imported")
	must(t, p.redis, "SET", transfer.FollowKey, "a standby")
	p.migrate().ends(exitError, "--release first")
	must(t, p.redis, "DEL", transfer.FollowKey)
	p.begin("import", "--from", "rediss://"+p.redisAddr).ends(exitError, "use redis://")
	wantReply(t, p.node, "DBSIZE", "0")

	authority := newTestAuthority(t)
	secured := newCluster(t, 1, append(settingsOf(tlsconf.Yes, authority.node), "--tls-auth-clients", "yes")...)
	secured.startAll()
	for url, text := range map[string]string{
		"redis://ADDR": "a rediss:// URL", "rediss://ADDR": "with cacert", "rediss://ADDR?cacert=" + authority.client.CA: "with cert and key",
	} {
		p.begin("follow", "--to", strings.Replace(url, "ADDR", secured.nodes[0].Addr, 1)).ends(exitError, text)
	}

	must(t, p.redis, "ACL", "SETUSER", "app")
	must(t, p.redis, "CONFIG", "SET", "notify-keyspace-events", "Ex")
	p.migrate("--cut-over").ends(exitOK, `lacks the users ["app"]`, "notify-keyspace-events")
}

func TestTwoImportsAtOnce(t *testing.T) {
	t.Parallel()
	p := newTwoServers(t)
	must(t, p.redis, "EVAL", "for i = 1, 60000 do redis.call('RPUSH', 'jobs', i .. string.rep('x', 28)) end", "0")
	must(t, p.redis, "SAVE")
	file := filepath.Join(p.dir, "dump.rdb")
	for _, r := range []*running{p.begin("import", file), p.begin("import", file)} {
		r.ends(exitOK)
	}
	wantReply(t, p.node, "LLEN jobs", "60000")
	wantReply(t, p.node, "KEYS *", `["jobs"]`)
	wantReply(t, p.node, "TTL jobs", "-1")
}

func TestImportNamesWhatIsRefused(t *testing.T) {
	t.Parallel()
	p := newTwoServers(t)
	must(t, p.redis, "FUNCTION", "LOAD", "#!lua name=billing\nredis.register_function('total', function() return 1 end)")
	must(t, p.node, "FUNCTION", "LOAD", "#!lua name=stats\nredis.register_function('total', function() return 2 end)")
	must(t, p.redis, "SET", "a", "1")
	must(t, p.redis, "SAVE")
	file := filepath.Join(p.dir, "dump.rdb")
	p.begin("import", file).ends(exitError, `the library "billing" (ERR Function total already exists)`)
	p.begin("import", file, "--replace").ends(exitError, `the library "billing"`)
	wantReply(t, p.node, "KEYS *", `["a"]`)

	// The set "bad" has a member twice.
	if err := os.WriteFile(file, []byte("REDIS0009\x02\x03bad\x02\x01m\x01m\x00\x04good\x01v\xff\x00\x00\x00\x00\x00\x00\x00\x00"), 0o600); err != nil {
		t.Fatal(err)
	}
	p.begin("import", file).ends(exitError, `1 keys, libraries or indexes differ from the source: "bad" of database 0`)
	wantReply(t, p.node, "GET good", `"v"`)
}

func TestImportOfABackup(t *testing.T) {
	t.Parallel()
	p := newTwoServers(t)
	must(t, p.node, "MSET", "kept", "old", "deleted", "old")
	place := filepath.Join(t.TempDir(), "backup")
	p.begin("backup", "--to", place).ends(exitOK)
	must(t, p.node, "SET", "kept", "new")
	must(t, p.node, "DEL", "deleted")
	p.begin("import", "--backup", place).ends(exitOK, "imported 1 key,")
	wantReply(t, p.node, "MGET kept deleted", `["new" "old"]`)
}

// TestFieldsOfAStandbyWaitForTheCluster sets expiries of hash fields in each way. They are delayed
// until the release, so a standby that is behind does not delete a field that a client has kept.
func TestFieldsOfAStandbyWaitForTheCluster(t *testing.T) {
	t.Parallel()
	p := newTwoServers(t)
	next := newCluster(t, 1)
	next.startAll()
	standby := p.dialled(next.nodes[0].Addr)
	follow := func(flag string) { p.begin("follow", "--to", "redis://"+next.nodes[0].Addr, flag).ends(exitOK) }
	const at = "4102444800000"
	must(t, p.node, "HSETEX", "copied", "PXAT", at, "FIELDS", "1", "f", "v")
	must(t, p.node, "EVAL", "for i = 1, 600 do redis.call('HSETEX', 'long', 'PXAT', ARGV[1], 'FIELDS', 1, i == 1 and 'f' or i, string.rep('x', 2000)) end", "0", at)
	follow("--until-caught-up")
	must(t, p.node, "HSETEX", "set", "PXAT", at, "FIELDS", "1", "f", "v")
	must(t, p.node, "HSET", "expired", "f", "v", "other", "v")
	must(t, p.node, "HPEXPIREAT", "expired", at, "FIELDS", "1", "f")
	must(t, p.node, "RESTORE", "restored", "0", must(t, p.node, "DUMP", "expired").Str)
	follow("--until-caught-up")
	keys := []string{"copied", "long", "set", "expired", "restored"}
	for _, key := range keys {
		wantReply(t, standby, "HPEXPIRETIME "+key+" FIELDS 1 f", "[39286816888832]")
	}
	follow("--cut-over")
	for _, key := range keys {
		wantReply(t, standby, "HPEXPIRETIME "+key+" FIELDS 2 f none", "["+at+" -2]")
	}
	wantReply(t, standby, "HPEXPIRETIME long FIELDS 2 2 600", "["+at+" "+at+"]")
	wantReply(t, standby, "HPEXPIRETIME restored FIELDS 1 other", "[-1]")
}

func TestReleaseOfAFullStandby(t *testing.T) {
	t.Parallel()
	p := newTwoServers(t)
	must(t, p.node, "SET", "k", "v", "PXAT", "4102444800000")
	p.begin("follow", "--to", "redis://"+p.redisAddr, "--until-caught-up").ends(exitOK)
	must(t, p.redis, "CONFIG", "SET", "maxmemory", "1")
	p.begin("follow", "--to", "redis://"+p.redisAddr, "--release").ends(exitOK)
	wantReply(t, p.redis, "PEXPIRETIME k", "4102444800000")
	wantReply(t, p.redis, "DBSIZE", "1")
}
