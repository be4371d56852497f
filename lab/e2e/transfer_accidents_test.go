package e2e

import (
	"errors"
	"net"
	"os"
	"strings"
	"syscall"
	"testing"

	"redoubt/internal/freeport"
)

// TestImportIsNoReplicaForFailover: FAILOVER takes the first replica that has confirmed all changes.
func TestImportIsNoReplicaForFailover(t *testing.T) {
	t.Parallel()
	p := newTwoServers(t)
	must(t, p.redis, "CONFIG", "SET", "repl-ping-replica-period", "3600")
	r := p.migrate().says("in step")
	must(t, p.redis, "SET", "a", "1")
	p.await("the change", func() bool { return must(t, p.node, "EXISTS", "a").Int == 1 })
	wantReply(t, p.redis, "WAIT 1 2000", "0")
	must(t, p.redis, "FAILOVER", "TIMEOUT", "200")
	p.await("the end of the failover", func() bool { return strings.Contains(must(t, p.redis, "INFO").Str, "no-failover") })
	wantReply(t, p.redis, "SET b 1", "OK")
	r.stop()
}

// TestLoopsAreRefused: each change would return to its source, and be executed for ever.
func TestLoopsAreRefused(t *testing.T) {
	t.Parallel()
	p := newTwoServers(t)
	other := newCluster(t, 1, "--changes-retention", "1gb")
	other.startAll()
	back := &twoServers{testCluster: other, nodeAddr: other.nodes[0].Addr}
	p.begin("follow", "--to", "redis://"+back.nodeAddr, "--until-caught-up").ends(exitOK)
	back.begin("follow", "--to", "redis://"+p.nodeAddr, "--until-caught-up").ends(exitError, "loop", "--release")
	p.begin("follow", "--to", "redis://"+back.nodeAddr, "--release").ends(exitOK)
	back.begin("follow", "--to", "redis://"+p.nodeAddr, "--cut-over", "--pause", "0").ends(exitOK)

	p.migrate().interrupted()
	follow := []string{"follow", "--to", "redis://" + p.redisAddr, "--until-caught-up"}
	p.begin(follow...).ends(exitError, "loop", "cut-over")
	p.migrate("--cut-over", "--pause", "0").ends(exitOK)
	p.begin(follow...).ends(exitOK)
}

// TestNameDeletesOnlyOnce leaves --replace=NAME in a service. The new copy has the same keys as the
// data that was named.
func TestNameDeletesOnlyOnce(t *testing.T) {
	t.Parallel()
	p := newTwoServers(t)
	follow := []string{"follow", "--to", "redis://" + p.redisAddr, "--until-caught-up"}
	const fill = "for i = 1, 20000 do redis.call('SET', i, 1) end"
	createAnew := func() {
		p.testCluster = newCluster(t, 1, "--changes-retention", "1gb")
		p.startAll()
		p.nodeAddr = p.nodes[0].Addr
	}
	must(t, p.node, "EVAL", fill, "0")
	p.begin(follow...).ends(exitOK)
	createAnew()
	must(t, p.dialled(p.nodeAddr), "EVAL", fill, "0")
	follow = append(follow, replaceFlagIn(t, p.begin(follow...).ends(exitError, "The target has 20000 keys")))
	p.begin(follow...).ends(exitOK)
	createAnew()
	p.begin(follow...).ends(exitError, "Nothing was deleted")
	wantReply(t, p.redis, "DBSIZE", "20001")
}

func TestIgnoredDifferencesAreNamed(t *testing.T) {
	t.Parallel()
	p := newTwoServers(t)
	follow := []string{"follow", "--to", "redis://" + p.redisAddr, "--ignore-differences"}
	must(t, p.node, "HSETEX", "in the copy", "EX", "1000", "FIELDS", "1", "f", "v")
	p.begin(append(follow, "--until-caught-up")...).ends(exitOK, `"in the copy"`, "1 keys, libraries or indexes differ")
	must(t, p.redis, "SET", "later", "x")
	r := p.begin(follow...).says("in step")
	must(t, p.node, "RPUSH", "later", "a")
	r.says(`"later"`).stop()

	// These flags would do nothing, or hide that keys are missing.
	for _, flag := range []string{"--ignore-differences", "--cut-over", "--replace=0123abcd"} {
		p.begin("import", "dump.rdb", flag).ends(exitUsage, "--from")
	}
}

// TestFileOfAStandby: the file has the delayed expiries and the mark of follow.
func TestFileOfAStandby(t *testing.T) {
	t.Parallel()
	p := newTwoServers(t)
	must(t, p.node, "SET", "short", "v", "PXAT", "4000000000000")
	must(t, p.node, "SET", "long", strings.Repeat("v", 2<<20), "PXAT", "4000000000000")
	p.begin("follow", "--to", "redis://"+p.redisAddr, "--until-caught-up").ends(exitOK)
	must(t, p.redis, "SAVE")
	must(t, p.node, "FLUSHALL")
	p.begin("import", p.dir+"/dump.rdb").ends(exitOK, "imported 2 keys")
	wantReply(t, p.node, "PEXPIRETIME short", "4000000000000")
	wantReply(t, p.node, "PEXPIRETIME long", "4000000000000")
	wantReply(t, p.node, "DBSIZE", "2")
}

// TestCommandsThatAServerLacks: providers remove commands, and newer versions add some.
func TestCommandsThatAServerLacks(t *testing.T) {
	t.Parallel()
	p := newTwoServers(t)
	must(t, p.node, "SET", "a", "1")
	addr, redis := quickRedis(t, t.TempDir(), "--rename-command", "EVAL", "")
	p.begin("follow", "--to", "redis://"+addr, "--cut-over").ends(exitError, "does not know EVAL")
	wantReply(t, redis, "DBSIZE", "0")

	must(t, p.node, "FLUSHALL")
	p.redisAddr, p.redis = quickRedis(t, t.TempDir(), "--rename-command", "CLIENT", "", "--rename-command", "MSET", "NEWSET")
	must(t, p.redis, "SET", "a", "1")
	p.migrate("--cut-over").ends(exitError, "--pause 0")
	wantReply(t, p.node, "DBSIZE", "0")

	r := p.migrate("--pause", "0", "--skip-modules").says("in step")
	must(t, p.redis, "NEWSET", "a", "2")
	said := r.ends(exitError, "no command of a module")
	p.migrate("--pause", "0", "--cut-over", replaceFlagIn(t, said)).ends(exitOK)
	wantReply(t, p.node, "GET a", `"2"`)
}

// TestSourceIsAShard: the Redis refuses to read the name of the marks, whose slots it does not have.
func TestSourceIsAShard(t *testing.T) {
	t.Parallel()
	p := newTwoServers(t)
	shard := func(from, to string) (bus string) {
		_, bus, _ = net.SplitHostPort(freeport.Addrs(t, 1)[0])
		p.redisAddr, p.redis = quickRedis(t, t.TempDir(), "--cluster-enabled", "yes", "--cluster-port", bus)
		must(t, p.redis, "CLUSTER", "ADDSLOTSRANGE", from, to)
		return bus
	}
	bus := shard("8001", "16383")
	host, port, _ := net.SplitHostPort(p.redisAddr)
	shard("0", "8000")
	must(t, p.redis, "CLUSTER", "MEET", host, port, bus)
	p.await("the slots", func() bool { return strings.Contains(must(t, p.redis, "CLUSTER", "INFO").Str, "cluster_state:ok") })
	must(t, p.redis, "SET", "b", "1")
	p.migrate("--cut-over").ends(exitOK, "only the keys of this shard")
}

// TestSourceRunsOnAnOlderCopy sets the data directory back. The history id stays, and new writes get
// the indexes of the lost ones.
func TestSourceRunsOnAnOlderCopy(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		lost        string
		idleEntries int // after the lost writes
		newWrites   int
	}{
		{"in the copy", 0, 40},
		{"in the copy", 20, 3},
		{"in the feed", 0, 40},
		{"in the feed", 20, 0},
	} {
		p := newTwoServers(t)
		n, saved := p.nodes[0], t.TempDir()
		follow := []string{"follow", "--to", "redis://" + p.redisAddr, "--until-caught-up"}
		restart := func(copyFrom, copyTo string) {
			n.signal(syscall.SIGTERM)
			p.awaitExit(n)
			if err := errors.Join(os.RemoveAll(copyTo), os.CopyFS(copyTo, os.DirFS(copyFrom))); err != nil {
				t.Fatal(err)
			}
			p.startAll()
			p.node = p.dialled(p.nodeAddr)
		}
		push := func(value string, count int) {
			for range count {
				must(t, p.node, "RPUSH", "l", value)
			}
		}
		idle := func(entries int) {
			for range entries {
				must(t, p.node, "DEL", "nothing")
			}
		}
		push("first", 1)
		restart(n.DataDir, saved)
		if c.lost == "in the feed" {
			p.begin(follow...).ends(exitOK)
		}
		push("lost", 10)
		idle(c.idleEntries)
		p.begin(follow...).ends(exitOK)
		restart(saved, n.DataDir)
		push("new", c.newWrites)
		idle(60)
		p.begin(follow...).ends(exitError, "The source has lost writes")
		wantReply(t, p.redis, "LLEN l", "11")
	}
}

func TestImportSaysWhatWasEvicted(t *testing.T) {
	t.Parallel()
	p := newTwoServers(t)
	const fill = "for i = 1, ARGV[2] do redis.call('SET', ARGV[1] .. i, string.rep('x', 1000)) end"
	must(t, p.node, "CONFIG", "SET", "maxmemory", "4mb", "maxmemory-policy", "volatile-random")
	must(t, p.node, "EVAL", strings.Replace(fill, "1000)", "1000), 'EX', 1000", 1), "0", "old", "2500")
	must(t, p.redis, "EVAL", fill, "0", "new", "2500")
	must(t, p.redis, "SAVE")
	p.begin("import", p.dir+"/dump.rdb").ends(exitError, "has evicted")
}

// TestExportReplacesOnlyFiles: as root, --to /dev/null or /dev/stdout would replace the device or the link.
func TestExportReplacesOnlyFiles(t *testing.T) {
	t.Parallel()
	p := newTwoServers(t)
	link := p.dir + "/link"
	if err := os.Symlink(os.DevNull, link); err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{link, p.dir} {
		p.begin("export", "--to", path).ends(exitError, "is not a regular file")
	}
}
