package server

import (
	"io/fs"
	"sync"
	"testing"

	"redoubt/replica"
	"redoubt/server/config"
	"redoubt/wal"
)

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
	w := dial(t, "tcp", start(t, func(v *config.Settings) { v.Fsync = false }).addr)
	w.want(t, "WAITAOF 1 0 0", "-ERR WAITAOF cannot be used on a node that runs with fsync no\r\n")
}
