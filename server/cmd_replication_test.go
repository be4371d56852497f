package server

import (
	"bytes"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"redoubt/fsm"
	"redoubt/fsm/rdb"
	"redoubt/internal/slow"
	"redoubt/replica"
	"redoubt/server/config"
	"redoubt/wal"
)

// keysOf reads an RDB file. It returns the keys with their databases, and the number of libraries.
func keysOf(t *testing.T, r io.Reader) (keys map[string]bool, libraries int) {
	t.Helper()
	f, err := rdb.OpenFile(r)
	if err != nil {
		t.Fatal(err)
	}
	keys = map[string]bool{}
	for {
		e, err := f.Next()
		if err == io.EOF {
			return keys, libraries
		}
		if err != nil {
			t.Fatal(err)
		}
		if e.Library != nil {
			libraries++
			continue
		}
		keys[fmt.Sprintf("%d/%s", e.DB, e.Key)] = true
	}
}

// SYNC sends the state at the time of the command, even if the client reads slowly and others write
// meanwhile.
func TestSync(t *testing.T) {
	t.Parallel()
	in := start(t, nil)
	a, b := dial(t, "tcp", in.addr), dial(t, "tcp", in.addr)
	for i := range 20 {
		a.want(t, fmt.Sprintf("SETRANGE k%d 1000000 x", i), ":1000001\r\n")
	}
	a.want(t, "SELECT 3", "+OK\r\n")
	a.want(t, "RPUSH l a b", ":2\r\n")
	b.want(t, "REPLCONF capa eof capa psync2", "+OK\r\n")
	b.want(t, "REPLCONF nosuch 1", "-ERR Unrecognized REPLCONF option: nosuch\r\n")
	b.send(t, "PING\r\nPSYNC ? -1\r\n")
	if got := b.reply(t) + b.reply(t); !strings.HasPrefix(got, "+PONG\r\n+FULLRESYNC ") {
		t.Fatalf("got %q", got)
	}
	line, err := b.r.ReadString('\n')
	mark, isMark := strings.CutPrefix(strings.TrimSpace(line), "$EOF:")
	if err != nil || !isMark || len(mark) != 40 {
		t.Fatalf("got %q, %v", line, err)
	}
	a.want(t, "FLUSHALL", "+OK\r\n") // while b has read nothing
	a.want(t, "SET new 1", "+OK\r\n")
	file, isWhole := strings.CutSuffix(b.rest(t), mark)
	if !isWhole {
		t.Fatalf("the mark is not at the end of %d bytes", len(file))
	}
	keys, _ := keysOf(t, strings.NewReader(file))
	if len(keys) != 21 || !keys["3/l"] || !keys["0/k19"] {
		t.Errorf("the file has %v", keys)
	}

	for _, ofReplica := range []string{"listening-port 6380", `rdb-filter-only ""`} {
		c := dial(t, "tcp", in.addr)
		c.want(t, "REPLCONF capa eof "+ofReplica, "+OK\r\n")
		c.want(t, "PSYNC ? -1", "-NOMASTERLINK A Redis cannot be a replica of this cluster. REDOUBT CHANGES has every change, redis-cli --rdb the whole state\r\n")
	}
}

// redis-cli --cluster backup does not know the mark.
func TestSyncWithALength(t *testing.T) {
	t.Parallel()
	w := dial(t, "tcp", start(t, nil).addr)
	w.do(t, "SETRANGE long 1000000 x", "SADD s a b c")
	w.send(t, "SYNC\r\n")
	head, file, _ := strings.Cut(strings.TrimLeft(w.rest(t), "\n"), "\r\n")
	if keys, _ := keysOf(t, strings.NewReader(file)); head != fmt.Sprint("$", len(file)) || len(keys) != 2 {
		t.Errorf("%q comes before %d bytes with %v", head, len(file), keys)
	}
}

// The client finds the end of the file by its mark, so no message may come in the file or after it.
func TestSyncSendsNoMessages(t *testing.T) {
	t.Parallel()
	in := start(t, nil)
	a, b := dial(t, "tcp", in.addr), dial(t, "tcp", in.addr)
	for i := range 20 {
		a.want(t, fmt.Sprintf("SETRANGE k%d 1000000 x", i), ":1000001\r\n")
	}
	b.do(t, "HELLO 3")
	a.want(t, "CLIENT TRACKING ON BCAST REDIRECT "+strings.Trim(b.do(t, "CLIENT ID"), ":\r\n"), "+OK\r\n")
	b.want(t, "REPLCONF capa eof", "+OK\r\n")
	b.send(t, "SYNC\r\n")
	line, err := b.r.ReadString('\n')
	if err != nil {
		t.Fatal(err)
	}
	a.want(t, "SET changed 1", "+OK\r\n")
	a.want(t, "PING", "+PONG\r\n") // the invalidation is sent before this reply
	file, isWhole := strings.CutSuffix(b.rest(t), strings.TrimPrefix(strings.TrimSpace(line), "$EOF:"))
	if !isWhole {
		t.Fatalf("the mark is not at the end: %q", file[len(file)-100:])
	}
	if keys, _ := keysOf(t, strings.NewReader(file)); len(keys) != 20 {
		t.Errorf("the file has %v", keys)
	}
}

// TestRedisCLI gets the file from each node with redis-cli.
func TestRedisCLI(t *testing.T) {
	t.Parallel()
	cli, err := exec.LookPath("redis-cli")
	if err != nil {
		t.Skip("redis-cli is not installed")
	}
	nodes := startCluster(t, 3, nil)
	a := dial(t, "tcp", nodes[0].addr)
	a.want(t, "SET k v", "+OK\r\n")
	a.send(t, "*3\r\n$8\r\nFUNCTION\r\n$4\r\nLOAD\r\n$66\r\n#!lua name=l\nredis.register_function('f', function() return 1 end)\r\n")
	if got := a.reply(t); got != "$1\r\nl\r\n" {
		t.Fatal(got)
	}
	for _, in := range nodes {
		host, port, _ := net.SplitHostPort(in.addr)
		for option, want := range map[string]int{"--rdb": 1, "--functions-rdb": 0} {
			path := filepath.Join(t.TempDir(), "dump.rdb")
			if out, err := exec.Command(cli, "-h", host, "-p", port, option, path).CombinedOutput(); err != nil {
				t.Fatalf("%v: %s", err, out)
			}
			file, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			if keys, libraries := keysOf(t, bytes.NewReader(file)); len(keys) != want || libraries != 1 {
				t.Errorf("%s: got the keys %v and %d libraries", option, keys, libraries)
			}
		}
	}
}

// All test clusters have the same cluster id, as clusters with equal flags have.
func TestHistoryID(t *testing.T) {
	t.Parallel()
	seen := map[string]bool{}
	for seed := range uint64(2) {
		nodes := startNodes(t, 3, nil, func(c *replica.Config) { c.Seed += 10 * seed })
		dial(t, "tcp", nodes[0].addr).want(t, "SET k v", "+OK\r\n")
		id := nodes[0].StatusPage().HistoryID
		if len(id) != fsm.HistoryBytes || seen[id] {
			t.Fatalf("the history id is %q, after %v", id, seen)
		}
		seen[id] = true
		for _, in := range nodes {
			c := dial(t, "tcp", in.addr)
			c.want(t, "DBSIZE", ":1\r\n")
			c.send(t, "INFO raft\r\n")
			if got := c.reply(t); !strings.Contains(got, "raft_history_id:"+id+"\r\n") {
				t.Errorf("INFO lacks %s: %s", id, got)
			}
			c.want(t, "REPLCONF capa eof", "+OK\r\n")
			c.send(t, "SYNC\r\n")
			_, file, _ := strings.Cut(c.rest(t), "\r\n")
			f, err := rdb.OpenFile(strings.NewReader(file))
			if err == nil {
				_, err = f.Next()
			}
			if err != nil || f.Info[fsm.HistoryInfo] != id {
				t.Errorf("the file lacks %s: %v", id, err)
			}
		}
	}
}

// heldDisk does not finish a sync of the log while a test holds its lock.
type heldDisk struct {
	wal.FS
	mu sync.RWMutex
}

func (d *heldDisk) OpenFile(path string, flag int, perm fs.FileMode) (wal.File, error) {
	f, err := d.FS.OpenFile(path, flag, perm)
	return heldFile{f, d}, err
}

// hold returns a function that ends it.
func (d *heldDisk) hold(t *testing.T) (release func()) {
	d.mu.Lock()
	release = sync.OnceFunc(d.mu.Unlock)
	t.Cleanup(release)
	return release
}

type heldFile struct {
	wal.File
	disk *heldDisk
}

func (f heldFile) Datasync() error {
	f.disk.mu.RLock()
	defer f.disk.mu.RUnlock()
	return f.File.Datasync()
}

func startWithHeldDisks(t *testing.T) (nodes []*instance, disks []*heldDisk, leader int) {
	nodes = startNodes(t, 3, nil, func(c *replica.Config) {
		patient(c)
		disks = append(disks, &heldDisk{FS: c.DataDir.FS})
		c.DataDir.FS = disks[len(disks)-1]
	})
	return nodes, disks, leaderOf(t, nodes)
}

func TestWaitCountsTheSameAtEveryNode(t *testing.T) {
	t.Parallel()
	nodes, disks, leader := startWithHeldDisks(t)
	for _, in := range nodes {
		w := dial(t, "tcp", in.addr)
		if got := w.do(t, "SET k v", "WAIT 2 0", "WAITAOF 1 2 0"); got != "+OK\r\n:2\r\n*2\r\n:1\r\n:2\r\n" {
			t.Fatalf("with all nodes: %q", got)
		}
		awaitField(t, w, "WAIT 0 0", ":2")
		awaitField(t, w, "WAIT 3 200", ":2")
	}
	release := disks[(leader+2)%3].hold(t)
	var waiting []*wire
	for _, in := range []*instance{nodes[leader], nodes[(leader+1)%3]} {
		w := dial(t, "tcp", in.addr)
		if got := w.do(t, "SET k v", "WAIT 1 0", "WAIT 2 50"); got != "+OK\r\n:1\r\n:1\r\n" {
			t.Fatalf("while a disk hangs: %q", got)
		}
		w.send(t, "WAIT 2 0\r\n")
		awaitBlocked(t, in, 1)
		waiting = append(waiting, w)
	}
	release()
	for _, w := range waiting {
		if got := w.reply(t); got != ":2\r\n" {
			t.Errorf("after the disk has continued: %q", got)
		}
	}
}

func TestWaitOutlastsTheLeader(t *testing.T) {
	t.Parallel()
	nodes, disks, leader := startWithHeldDisks(t)
	follower, slow := nodes[(leader+1)%3], (leader+2)%3
	w := dial(t, "tcp", follower.addr)
	release := disks[slow].hold(t)
	w.want(t, "SET k v", "+OK\r\n")
	w.send(t, "WAIT 2 0\r\n")
	awaitBlocked(t, follower, 1)
	if err := nodes[leader].replica.TransferTo(t.Context(), follower.node.Recent().ID); err != nil {
		t.Fatal(err)
	}
	release()
	if got := w.reply(t); got != ":2\r\n" {
		t.Errorf("got %q", got)
	}
}

// A connection without writes waits for no entry, but only nodes that run count.
func TestWaitDoesNotCountAStoppedNode(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	nodes := startNodes(t, 3, nil, patient)
	leader := leaderOf(t, nodes)
	stopped := nodes[(leader+2)%3]
	stopped.nodeClosed = true
	if stopped.replica.Close() != nil {
		t.Fatal("close")
	}
	for _, in := range []*instance{nodes[leader], nodes[(leader+1)%3]} {
		w := dial(t, "tcp", in.addr)
		awaitField(t, w, "WAIT 2 200", ":1\r\n")
		w.want(t, "WAITAOF 1 2 200", "*2\r\n:1\r\n:1\r\n")
	}
}

func TestWaitAOFNeedsFsync(t *testing.T) {
	t.Parallel()
	w := dial(t, "tcp", start(t, func(v *config.Settings) { v.Fsync = false }).addr)
	w.want(t, "WAITAOF 1 0 0", "-ERR WAITAOF cannot be used on a node that runs with fsync no\r\n")
}
