package upgrade

import (
	"context"
	"flag"
	"fmt"
	"io/fs"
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

var allReleases = flag.Bool("all", false, "upgrade from all releases, not only from the oldest and the newest")

const exitLevel = 4 // docs/PROBLEMS.md#exit-codes

// running is a cluster with data and clients.
type running struct {
	*testing.T
	ctx     context.Context
	cluster *cluster.Cluster
	replies []string // replies of begin
}

func start(t *testing.T, program string) *running {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Minute)
	t.Cleanup(cancel)
	// On a busy machine an election may take longer than the default timeout of commands.
	c, err := cluster.New(cluster.Config{Program: program, Nodes: 3, Args: []string{"--command-timeout", "10s"}})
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
	r := &running{T: t, ctx: ctx, cluster: c}
	r.must(c.Start(ctx))
	r.replies = begin(t, c.Nodes[0].Addr)
	return r
}

func (r *running) must(err error) {
	r.Helper()
	if err != nil {
		r.Fatal(err)
	}
}

// replace restarts a node with another binary, as described in docs/OPERATIONS.md.
func (r *running) replace(n *cluster.Node, program string) {
	r.Helper()
	r.stop(n)
	n.Program = program
	r.must(n.Start())
	r.must(n.AwaitReady(r.ctx))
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

func (r *running) level() uint64 {
	r.Helper()
	s, err := r.cluster.AwaitLeaderStatus(r.ctx)
	r.must(err)
	return s.CommandLevel
}

// awaitLevel waits until all nodes have reached a command level.
func (r *running) awaitLevel(level uint64) {
	r.Helper()
	for _, n := range r.cluster.Nodes {
		await.Until(r, fmt.Sprintf("%s is at command level %d", n.ID, level), func() bool {
			s, err := n.Status()
			return err == nil && s.CommandLevel == level
		})
	}
}

// TestUpgrade upgrades a cluster from a release to this version, and then to a version with a
// higher command level, while clients use it. Before the level rises, a downgrade is possible.
// After that, the older version must refuse to start and must not change any data.
func TestUpgrade(t *testing.T) {
	if testing.Short() {
		t.Skip("builds releases: make nightly and make upgrade run it")
	}
	all := releases(t)
	if !*allReleases && len(all) > 2 {
		all = []release{all[0], all[len(all)-1]}
	}
	later, highest := next(t)
	for _, from := range all {
		t.Run(from.version, func(t *testing.T) {
			released := from.build(t)
			r := start(t, released)
			was := r.level()
			var addrs []string
			for _, n := range r.cluster.Nodes {
				addrs = append(addrs, n.Addr)
			}
			clients := startLoad(addrs)
			scripts := func() { r.runScripts(released) }
			r.replaceAll(present, scripts)
			r.awaitLevel(highest - 1)
			if was == highest-1 {
				r.replace(r.cluster.Nodes[1], released)
			}
			r.replaceAll(later, scripts)
			r.awaitLevel(highest)
			clients.end(t)
			r.must(r.cluster.AwaitEqualState(r.ctx))
			for _, older := range []string{present, released} {
				r.refuses(r.cluster.Nodes[2], older, later, "a newer version of redoubt is needed")
			}
		})
	}
}

// TestValuesLeaveTheMemoryOnlyWhenThereIsNoWayBack gives the nodes of this version less memory than the data need.
func TestValuesLeaveTheMemoryOnlyWhenThereIsNoWayBack(t *testing.T) {
	if testing.Short() {
		t.Skip("builds releases: make nightly and make upgrade run it")
	}
	released := releases(t)[0].build(t)
	r := start(t, released)
	nodes := r.cluster.Nodes
	const keys = 3000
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
	hasValueFiles := func(n *cluster.Node) bool {
		names, _ := os.ReadDir(filepath.Join(n.DataDir, "values"))
		return len(names) > 0
	}
	upgrade := func(n *cluster.Node) {
		n.Args = []string{"--max-process-memory", "128mb", "--maxmemory", "1gb"}
		r.replace(n, present)
		ask(t, n.Addr, "SAVE")
	}
	upgrade(nodes[0])
	upgrade(nodes[1])
	if slices.ContainsFunc(nodes, hasValueFiles) {
		t.Fatal("there are value files while a member has the old version")
	}
	nodes[1].Args = nil
	r.replace(nodes[1], released)
	upgrade(nodes[1])
	upgrade(nodes[2])
	for _, n := range nodes {
		await.Until(t, n.ID+" has value files", func() bool { return hasValueFiles(n) })
		r.replace(n, present)
		each(n, func(c *resp.Client, i int) {
			if got, err := c.Call("GET", fmt.Sprint("long", i)); err != nil || got.Str != value(i) {
				t.Fatalf("%s: key %d is %.20q, %v", n.ID, i, got.Str, err)
			}
		})
	}
	r.must(r.cluster.AwaitEqualState(r.ctx))
	nodes[2].Args = nil
	r.refuses(nodes[2], released, present, "a newer version of redoubt is needed")
}

// The preview is no release. Its clusters upgrade only through the first one.
var preview = release{"0.1.0-preview", "05ada24c1722a19c4db264ef1dff4675203bd087"}

// TestDataOfThePreview follows the way out that the refusal names.
func TestDataOfThePreview(t *testing.T) {
	if testing.Short() {
		t.Skip("builds releases: make nightly and make upgrade run it")
	}
	const wayOut = "run redoubt 0.1.0 on all nodes until the cluster is at level 3, send SAVE to each node"
	old, first := preview.build(t), releases(t)[0].build(t)
	r := start(t, old)
	r.refuses(r.cluster.Nodes[2], present, old, wayOut)
	r.replaceAll(first, func() {})
	r.awaitLevel(3)
	r.refuses(r.cluster.Nodes[2], present, first, wayOut)
	for _, n := range r.cluster.Nodes {
		ask(t, n.Addr, "SAVE")
	}
	r.replaceAll(present, func() {})
	r.must(r.cluster.AwaitEqualState(r.ctx))
}

// refuses starts a node with a version that does not fit its data, and then with the right
// version.
func (r *running) refuses(n *cluster.Node, wrong, right, message string) {
	r.Helper()
	r.stop(n)
	before := files(r.T, n.DataDir)
	n.Program = wrong
	r.must(n.Start())
	r.must(n.AwaitExit(r.ctx))
	text, err := os.ReadFile(n.LogFile)
	r.must(err)
	lines := strings.Split(strings.TrimSpace(string(text)), "\n")
	if last := lines[len(lines)-1]; n.ExitCode() != exitLevel || !strings.Contains(last, message) {
		r.Errorf("the wrong version exits with code %d and the message: %s", n.ExitCode(), last)
	}
	if after := files(r.T, n.DataDir); !slices.Equal(after, before) {
		r.Errorf("the wrong version has changed the data directory:\n%s\nbefore:\n%s", strings.Join(after, "\n"), strings.Join(before, "\n"))
	}
	n.Program = right
	r.must(n.Start())
	r.must(n.AwaitReady(r.ctx))
	check(r.T, n.Addr, r.replies)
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
