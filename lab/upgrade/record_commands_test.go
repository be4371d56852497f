package upgrade

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"redoubt/internal/await"
	"redoubt/lab/cluster"
	"redoubt/resp"
)

// The releases that log commands have further golden data, in commands.tar.gz. It has these data directories, and for
// each a file NAME.replies with what the release has replied after a start there:
//
//	killed    no snapshot; the backup beside it has the same log
//	stopped   a clean stop, and a full snapshot with waiters, scripts, users and stored replies
//	cold      a thin snapshot, with a delta if the release writes those, and a trial in the log
//	long      an entry in pieces, and one with more than 64 MB of effects
//	leader    one of three nodes, with entries that no other node has
//	follower  another of them, with a snapshot that the leader lacks
const commandsArchive = "commands.tar.gz"

var (
	versionsOfCommands = []string{"0.2.0", "0.3.0"}
	goldenDirectories  = []string{"killed", "stopped", "cold", "long", "leader", "follower"}

	recordCommands = flag.Bool("record-commands", false, "let the releases write a missing "+commandsArchive)
)

func isOfCluster(directory string) bool { return directory == "leader" || directory == "follower" }

// moreReads show what addMore, changeMore and the recordings write.
var moreReads = []string{
	"MGET once counter in-transaction short-lived by-function last tail", "LRANGE served 0 -1", "LRANGE moved 0 -1",
	"ACL GETUSER later", "FCALL_RO read 1 counter", "EVALSHA_RO 098e0f0d1448c0a81dafe820f66d460eb09263da 0 x",
	"BITCOUNT pieces", "BITCOUNT tried:1", "BITCOUNT tried:40", "DBSIZE",
}

func readMore(t *testing.T, addr string) []string {
	t.Helper()
	// On a machine whose clock is before the time of these data, the dates of expiry move.
	replies := slices.DeleteFunc(readAll(t, addr), func(line string) bool { return strings.Contains(line, "EXPIRETIME") })
	for _, read := range moreReads {
		replies = append(replies, fmt.Sprintf("%s: %q", read, ask(t, addr, read)))
	}
	return replies
}

// recording is a cluster of a release.
type recording struct {
	*running
	release string
	program string
	dir     string // of the archive
	addr    string // of the leader
}

// addMore fills the parts of the state that are no keys. It leaves two clients waiting.
func (r *recording) addMore() {
	begin(r.T, r.addr)
	if r.release != "0.2.0" {
		addTypes(r.T, r.addr)
	}
	call(r.T, r.addr, "SCRIPT", "LOAD", "return ARGV[1]")
	call(r.T, r.addr, "FUNCTION", "LOAD", "#!lua name=lib\n"+
		"redis.register_function('write', function(k) return redis.call('incr',k[1]) end) "+
		"redis.register_function{function_name='read', callback=function(k) return redis.call('get',k[1]) end, "+
		"flags={'no-writes'}}")
	ask(r.T, r.addr, "CONFIG SET notify-keyspace-events KEA")
	r.once("first")
	r.block("BLMOVE served moved LEFT LEFT 0", 1)
	r.block("BLPOP never 0", 2)
}

// changeMore writes enough entries for two checkpoints.
func (r *recording) changeMore() {
	changeShapes(r.T, r.addr)
	ask(r.T, r.addr, "SET short-lived 1 PX 1")
	ask(r.T, r.addr, "ACL SETUSER later on skip-sanitize-payload >secret ~* +@write")
	ask(r.T, r.addr, "RPUSH served a b")
	ask(r.T, r.addr, "FCALL write 1 by-function")
	ask(r.T, r.addr, "PUBLISH news hello")
	r.once("second")
	c := r.dial()
	for _, line := range []string{"WATCH string", "MULTI", "INCR in-transaction", "SPOP set", "EXEC"} {
		r.do(c, strings.Fields(line)...)
	}
	r.count(600)
	r.block("BZPOPMIN nothing 0", 2)
	ask(r.T, r.addr, "SET last 1")
}

func (r *recording) count(times int) {
	c := r.dial()
	for range times {
		r.do(c, "INCR", "counter")
	}
}

func (r *recording) once(id string) {
	command := fmt.Sprintf("REDOUBT ONCE %d-%s INCR once", time.Now().UnixMilli(), id)
	ask(r.T, r.addr, command)
	ask(r.T, r.addr, command)
}

func (r *recording) dial() *resp.Client {
	c, err := resp.Dial(r.addr, patience)
	r.must(err)
	r.Cleanup(func() { c.Close() })
	return c
}

// send does not wait for the reply.
func (r *recording) send(command string) {
	c := r.dial()
	go c.Do(strings.Fields(command)...) // it ends with the connection
}

func (r *recording) block(command string, blocked int) {
	r.send(command)
	await.Until(r, command+" waits", func() bool {
		return strings.Contains(ask(r.T, r.addr, "INFO clients"), fmt.Sprint("blocked_clients:", blocked))
	})
}

// keep kills a node, and moves its directory into the archive.
func (r *recording) keep(n *cluster.Node, name string) {
	r.kill(n)
	run(r.T, ".", "mv", n.DataDir, filepath.Join(r.dir, name))
}

func recordGoldenCommands(t *testing.T, from release) {
	archive := goldenPath(from.version, commandsArchive)
	if _, err := os.Stat(archive); err == nil { // golden data are written only once
		return
	}
	program, dir := from.build(t), t.TempDir()
	start := func(nodes int, args ...string) (*recording, *cluster.Node) {
		r := layOut(t, cluster.Config{Program: program, Nodes: nodes, Args: append(args, "--snapshot-bytes", "1gb")})
		r.must(r.cluster.Start(r.ctx))
		r.awaitLevel(from.level())
		leader, err := r.cluster.AwaitLeader(r.ctx)
		r.must(err)
		return &recording{r, from.version, program, dir, leader.Addr}, leader
	}
	recordLong(start(1, "--client-query-buffer-limit", "100mb"))
	recordKilled(start(1))
	recordStopped(start(1))
	recordCold(start(1, littleMemory...))
	recordCluster(start(3))
	for _, name := range goldenDirectories {
		r, n := startOn(t, program, copyOf(t, filepath.Join(dir, name)))
		r.must(os.WriteFile(filepath.Join(dir, name+".replies"), []byte(strings.Join(readMore(t, n.Addr), "\n")), 0o644))
		r.stop(n)
	}
	run(t, ".", "tar", "-czf", archive, "--exclude", "BALLAST", "--exclude", "RESERVE", "--exclude", "inodes", "-C", dir, ".")
}

func recordKilled(r *recording, n *cluster.Node) {
	backUp := func() { run(r.T, r.dir, r.program, "backup", "--to", "backup", "--addr", r.addr) }
	r.addMore()
	backUp()
	r.changeMore()
	backUp()
	r.keep(n, "killed")
}

func recordStopped(r *recording, n *cluster.Node) {
	r.addMore()
	r.count(250)
	ask(r.T, r.addr, "SAVE")
	r.changeMore()
	r.stop(n)
	r.keep(n, "stopped")
}

func recordCold(r *recording, n *cluster.Node) {
	r.addMore()
	r.pushToDisk(n)
	runOn(r.T, r.addr, "small", "for i=1,4000 do r('set',k..i,i) end")
	ask(r.T, r.addr, "SAVE")
	r.stop(n)
	n.Args = []string{"--snapshot-bytes", "64kb"} // only a larger state gets deltas
	r.startNodes(n)
	r.count(10)
	ask(r.T, r.addr, "SAVE")
	r.count(10)
	r.stop(n) // 0.3.0 writes a delta
	n.Args = nil
	r.startNodes(n)
	r.block("BLMOVE served moved LEFT LEFT 0", 1)
	r.block("BLPOP never 0", 2)
	runOn(r.T, r.addr, "tried", "for i=1,40 do r('set',k..':'..i,('x'):rep(250000)) end")
	runOn(r.T, r.addr, "counter", "for i=1,3e5 do r('incr',k) end") // so many steps need a trial
	r.changeMore()
	r.keep(n, "cold")
}

func recordLong(r *recording, n *cluster.Node) {
	r.addMore()
	call(r.T, r.addr, "MSET", "pieces", strings.Repeat("x", 25<<20), "other", strings.Repeat("y", 25<<20))
	runOn(r.T, r.addr, "tried", "for i=1,280 do r('set',k..':'..i,('x'):rep(250000)) end")
	r.changeMore()
	r.keep(n, "long")
}

func recordCluster(r *recording, leader *cluster.Node) {
	followers := slices.DeleteFunc(slices.Clone(r.cluster.Nodes), func(n *cluster.Node) bool { return n == leader })
	r.addMore()
	r.count(250)
	r.must(r.cluster.AwaitEqualState(r.ctx))
	ask(r.T, followers[0].Addr, "SAVE")
	r.changeMore()
	r.must(r.cluster.AwaitEqualState(r.ctx))
	r.must(followers[1].Pause())
	r.keep(followers[0], "follower")
	r.send("EVAL return(redis.call('set','tail',redis.call('spop','set'))) 0")
	await.Until(r, "the leader has an entry that is not committed", func() bool {
		s, err := leader.Status()
		return err == nil && s.PersistedIndex > s.CommitIndex
	})
	r.keep(leader, "leader")
}
