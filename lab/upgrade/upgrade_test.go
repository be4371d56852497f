package upgrade

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"redoubt/fsm"
	"redoubt/internal/await"
	"redoubt/lab/cluster"
	"redoubt/resp"
)

const exitLevel = 4 // docs/PROBLEMS.md#exit-codes

// littleMemory are the flags of a node that puts values on the disk from about 40 MB on.
var littleMemory = []string{"--max-process-memory", "128mb", "--maxmemory", "1gb"}

// running is a cluster with data and clients.
type running struct {
	*testing.T
	ctx     context.Context
	cluster *cluster.Cluster
	replies []string // replies of begin
}

// layOut returns a cluster whose nodes have not started.
func layOut(t *testing.T, config cluster.Config) *running {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Minute)
	t.Cleanup(cancel)
	// On a busy machine an election may take longer than the default timeout of commands.
	config.Args = append(config.Args, "--command-timeout", "10s")
	c, err := cluster.New(config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if t.Failed() {
			c.KeepDir()
			t.Logf("the logs of the nodes are in %s", c.Dir)
		}
		c.Close()
	})
	return &running{T: t, ctx: ctx, cluster: c}
}

// start returns three nodes with data, which they have written at their highest level.
func start(t *testing.T, program string, level uint64, args ...string) *running {
	t.Helper()
	r := layOut(t, cluster.Config{Program: program, Nodes: 3, Args: args})
	r.must(r.cluster.Start(r.ctx))
	r.awaitLevel(level)
	r.replies = begin(t, r.cluster.Nodes[0].Addr)
	return r
}

func (r *running) startLoad() *load {
	var addrs []string
	for _, n := range r.cluster.Nodes {
		addrs = append(addrs, n.Addr)
	}
	return startLoad(addrs)
}

func (r *running) startNodes(nodes ...*cluster.Node) {
	r.Helper()
	for _, n := range nodes {
		r.must(n.Start())
	}
	for _, n := range nodes {
		r.must(n.AwaitReady(r.ctx))
	}
}

// restore makes the data directory of n from a backup.
func (r *running) restore(program, backup string, n *cluster.Node) {
	r.Helper()
	run(r.T, ".", program, "restore", "--from", backup, "--data-dir", n.DataDir, "--id", n.ID, "--announce", n.Announced())
}

func (r *running) saveAll() {
	r.Helper()
	for _, n := range r.cluster.Nodes {
		ask(r.T, n.Addr, "SAVE")
	}
}

func (r *running) awaitColdValues(n *cluster.Node) {
	r.Helper()
	await.Until(r, n.ID+" has value files", func() bool {
		names, _ := os.ReadDir(filepath.Join(n.DataDir, "values"))
		return len(names) > 0
	})
}

func (r *running) must(err error) {
	r.Helper()
	if err != nil {
		r.Fatal(err)
	}
}

// replace restarts a node with another binary, as described in docs/operations/UPGRADE.md.
func (r *running) replace(n *cluster.Node, program string) {
	r.Helper()
	r.stop(n)
	n.Program = program
	r.startNodes(n)
	for _, other := range r.cluster.Nodes {
		check(r.T, other.Addr, r.replies)
	}
}

func (r *running) stop(n *cluster.Node) {
	r.Helper()
	r.must(n.Terminate())
	r.must(n.AwaitExit(r.ctx))
	if code := n.ExitCode(); code != 0 {
		r.Fatalf("%s ended with code %d", n.ID, code)
	}
}

// replaceAll replaces one node after the other. The leader is last. It calls between while the
// versions are mixed.
func (r *running) replaceAll(program string, between func()) {
	r.Helper()
	leader, err := r.cluster.AwaitLeader(r.ctx)
	r.must(err)
	for _, n := range r.cluster.Nodes {
		if n != leader {
			r.replace(n, program)
			between()
		}
	}
	r.replace(leader, program)
}

// awaitLevel waits until some nodes, or else all, have reached a command level.
func (r *running) awaitLevel(level uint64, nodes ...*cluster.Node) {
	r.Helper()
	if len(nodes) == 0 {
		nodes = r.cluster.Nodes
	}
	for _, n := range nodes {
		await.Until(r, fmt.Sprintf("%s is at command level %d", n.ID, level), func() bool {
			s, err := n.Status()
			return err == nil && s.CommandLevel == level
		})
	}
}

// TestUpgrade upgrades a cluster from the previous release to this version, and then to a version with a
// higher command level, while clients use it. Before the level rises, a downgrade is possible.
// After that, the older version must refuse to start and must not change any data.
func TestUpgrade(t *testing.T) {
	released := previousRelease(t).build(t)
	later, highest := next(t)
	r := start(t, released, previousRelease(t).level())
	clients := r.startLoad()
	scripts := func() { r.runScripts(released) }
	r.replace(r.cluster.Nodes[1], present)
	r.replace(r.cluster.Nodes[1], released)
	r.replaceAll(present, scripts)
	r.awaitLevel(fsm.HighestLevel)
	addTypes(t, r.cluster.Nodes[0].Addr)
	r.replies = readAll(t, r.cluster.Nodes[0].Addr)
	r.replaceAll(later, scripts)
	r.awaitLevel(highest)
	clients.end(t)
	r.must(r.cluster.AwaitEqualState(r.ctx))
	for _, older := range []string{present, released} {
		r.refuses(r.cluster.Nodes[2], older, later, needsNewer)
	}
}

// TestUpgradeWithColdValues gives the nodes less memory than the data need. The release writes the value files, and
// snapshots that refer to them.
func TestUpgradeWithColdValues(t *testing.T) {
	released := previousRelease(t).build(t)
	r := start(t, released, previousRelease(t).level(), littleMemory...)
	nodes := r.cluster.Nodes
	const keys = 8000
	value := func(i int) string { return strings.Repeat(fmt.Sprintf("%04d", i), 4000) }
	each := func(n *cluster.Node, do func(c *resp.Client, i int)) {
		c, err := n.Dial(await.Patience)
		r.must(err)
		defer c.Close()
		for i := range keys {
			do(c, i)
		}
	}
	each(nodes[0], func(c *resp.Client, i int) {
		_, err := c.Call("SET", fmt.Sprint("long", i), value(i))
		r.must(err)
	})
	for _, n := range nodes {
		r.awaitColdValues(n)
	}
	r.saveAll()
	clients := r.startLoad()
	r.replace(nodes[1], present)
	ask(t, nodes[1].Addr, "SAVE")
	r.replace(nodes[1], released) // the way back, with a snapshot of this version
	r.replaceAll(present, func() {
		changeShapes(t, nodes[0].Addr)
		r.replies = readAll(t, nodes[0].Addr)
	})
	r.awaitLevel(fsm.HighestLevel)
	clients.end(t)
	for _, n := range nodes {
		each(n, func(c *resp.Client, i int) {
			if got, err := c.Call("GET", fmt.Sprint("long", i)); err != nil || got.Str != value(i) {
				t.Fatalf("%s: key %d is %.20q, %v", n.ID, i, got.Str, err)
			}
		})
	}
	r.must(r.cluster.AwaitEqualState(r.ctx))
}

// The last words of a node whose version does not fit its data.
const (
	needsNewer = "a newer version of redoubt is needed"
	wayOut     = "run redoubt 0.2.0 on all nodes until the cluster is at level 4, send SAVE to each node"
)

// The data of 0.1.0 take the way out that the refusal names.
func TestUpgradeThroughTheReleaseBetween(t *testing.T) {
	all := releases(t)
	oldest, between := all[0].build(t), all[1].build(t)
	install(t, converter(t))
	r := layOut(t, cluster.Config{Program: oldest, Nodes: 1})
	n := r.cluster.Nodes[0]
	r.startNodes(n)
	r.awaitLevel(all[0].level())
	r.replies = begin(t, n.Addr)
	r.refuses(n, present, oldest, wayOut)
	ask(t, n.Addr, "SAVE")
	r.refuses(n, present, oldest, wayOut)
	r.replace(n, between)
	r.awaitLevel(all[1].level())
	r.refuses(n, present, between, wayOut)
	r.saveAll()
	r.replace(n, present)
}

// Release 0.2.0 takes writes at level 3 while a founder has not reported a higher one. This version meets them in a
// data directory, and in a backup. One SAVE with the release is the way out of each.
func TestWritesOfTheReleaseBelowItsLevel(t *testing.T) {
	all := releases(t)
	released, backup := all[1].build(t), t.TempDir()
	install(t, converter(t))
	r := layOut(t, cluster.Config{Program: released, Nodes: 3})
	nodes := r.cluster.Nodes
	nodes[2].Program = all[0].build(t)
	r.startNodes(nodes...)
	r.awaitLevel(all[0].level())
	r.stop(nodes[2])
	r.replies = begin(t, nodes[0].Addr)
	run(t, ".", released, "backup", "--to", backup, "--addr", nodes[0].Addr)
	nodes[2].Program = released
	r.startNodes(nodes[2])
	r.awaitLevel(all[1].level())
	r.kill(nodes...)

	nodes[0].Program = present
	r.must(nodes[0].Start())
	r.awaitRefusal(nodes[0], wayOut)
	nodes[0].Program = released
	r.startNodes(nodes...)
	r.saveAll()
	r.kill(nodes...)
	for _, n := range nodes {
		n.Program = present
	}
	r.startNodes(nodes...)
	joins, err := r.cluster.Add() // no leader may send it the old entries
	r.must(err)
	joins.Program = present
	r.startNodes(joins)
	check(t, joins.Addr, r.replies)
	r.must(r.cluster.AwaitEqualState(r.ctx))

	restored := layOut(t, cluster.Config{Program: released, Nodes: 1})
	restored.replies = r.replies
	n := restored.cluster.Nodes[0]
	wantExit(t, exitLevel, wayOut, "restore", "--from", backup, "--data-dir", n.DataDir, "--id", n.ID, "--announce", n.Announced())
	restored.restore(released, backup, n)
	restored.startNodes(n)
	restored.awaitLevel(all[1].level())
	restored.saveAll()
	restored.replace(n, present)
}

func TestFoundersOfTwoVersions(t *testing.T) {
	released := previousRelease(t).build(t)
	r := layOut(t, cluster.Config{Program: present, Nodes: 3})
	nodes := r.cluster.Nodes
	nodes[2].Program = released
	r.startNodes(nodes...)
	r.replies = begin(t, nodes[0].Addr)
	r.awaitLevel(previousRelease(t).level())
	r.must(r.cluster.AwaitEqualState(r.ctx))
	r.replace(nodes[2], present)
	r.awaitLevel(fsm.HighestLevel)
}

// refuses starts a node with a version that does not fit its data, and then with the right
// version.
func (r *running) refuses(n *cluster.Node, wrong, right, message string) {
	r.Helper()
	r.stop(n)
	n.Program = wrong
	wantNoChange(r.T, n.DataDir, func() {
		r.must(n.Start())
		r.awaitRefusal(n, message)
	})
	n.Program = right
	r.startNodes(n)
	check(r.T, n.Addr, r.replies)
}

func (r *running) awaitRefusal(n *cluster.Node, message string) {
	r.Helper()
	r.awaitFailure(n, exitLevel, message)
}

func (r *running) awaitFailure(n *cluster.Node, code int, message string) {
	r.Helper()
	r.must(n.AwaitExit(r.ctx))
	lines := strings.Split(strings.TrimSpace(readFile(r.T, n.LogFile)), "\n")
	if last := lines[len(lines)-1]; n.ExitCode() != code || !strings.Contains(last, message) {
		r.Errorf("%s exits with code %d and the message: %s", n.ID, n.ExitCode(), last)
	}
}

func wantNoChange(t *testing.T, dir string, do func()) {
	t.Helper()
	before := files(t, dir)
	do()
	if after := files(t, dir); !slices.Equal(after, before) {
		t.Errorf("the files have changed:\n%s\nbefore:\n%s", strings.Join(after, ""), strings.Join(before, ""))
	}
}

// files lists the files of a directory with their sizes and modification times.
func files(t *testing.T, dir string) (list []string) {
	t.Helper()
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		info, err := d.Info()
		if err == nil {
			list = append(list, fmt.Sprintln(path, info.Size(), info.ModTime()))
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return list
}

// Snapshots and backups with cold values travel between the two versions, in both directions.
func TestMixedVersionsHealEachOther(t *testing.T) {
	released := previousRelease(t).build(t)
	for _, versions := range [][2]string{{released, present}, {present, released}} {
		sender, receiver := versions[0], versions[1]
		r := start(t, released, previousRelease(t).level(), append([]string{"--snapshot-bytes", "8mb"}, littleMemory...)...)
		nodes := r.cluster.Nodes
		r.stop(nodes[2]) // so the level stays
		for _, n := range nodes[:2] {
			r.stop(n)
			n.Program = sender
		}
		r.startNodes(nodes[:2]...)
		c, err := nodes[0].Dial(await.Patience)
		r.must(err)
		defer c.Close()
		for i := range 8000 {
			_, err := c.Call("SET", fmt.Sprint("long", i), strings.Repeat(fmt.Sprintf("%04d", i), 4000))
			r.must(err)
		}
		for _, n := range nodes[:2] {
			r.awaitColdValues(n)
			ask(t, n.Addr, "SAVE")
		}
		added, err := r.cluster.Add()
		r.must(err)
		added.Program, nodes[2].Program = receiver, receiver
		r.startNodes(added, nodes[2])
		r.must(r.cluster.AwaitEqualState(r.ctx))
		check(t, added.Addr, r.replies)
		place := t.TempDir()
		run(t, ".", receiver, "backup", "--addr", nodes[0].Addr, "--to", place)
		run(t, ".", sender, "backup", "verify", place)
	}
}
