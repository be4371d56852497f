package replica

import (
	"context"
	"io/fs"
	"path/filepath"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"redoubt/fsm"
	"redoubt/internal/await"
	"redoubt/internal/heap"
	"redoubt/internal/slow"
	"redoubt/metrics"
	"redoubt/replica/changes"
	"redoubt/replica/memory"
	"redoubt/resp"
	"redoubt/wal"
)

// shortMachine is the heap and the disk of a node. They run out when a large command asks for them.
type shortMachine struct {
	wal.FS
	lacksMemory, lacksDisk atomic.Bool
	isLarge                atomic.Bool
	cycle                  atomic.Uint64
	registry               *prometheus.Registry
}

const shortHeapBytes = 64 << 20

// Usage leaves no memory for values, so they go to the disk.
func (m *shortMachine) Usage() heap.Usage {
	bytes := int64(shortHeapBytes - 12<<20)
	if m.lacksMemory.Load() && m.isLarge.Load() {
		bytes *= 2
	}
	return heap.Usage{UsedBytes: bytes, NeededBytes: bytes, Cycle: m.cycle.Load()}
}

func (m *shortMachine) Collect()               { m.cycle.Add(1) }
func (m *shortMachine) AfterCollection(func()) {}
func (*shortMachine) SetLimit(int64)           {}

func (m *shortMachine) OpenFile(path string, flag int, perm fs.FileMode) (wal.File, error) {
	f, err := m.FS.OpenFile(path, flag, perm)
	if err != nil || filepath.Base(filepath.Dir(path)) != wal.ValuesName {
		return f, err
	}
	return shortFile{f, m}, nil
}

type shortFile struct {
	wal.File
	machine *shortMachine
}

func (f shortFile) WriteAt(p []byte, offset int64) (int, error) {
	if f.machine.lacksDisk.Load() && f.machine.isLarge.Load() {
		return 0, syscall.ENOSPC
	}
	return f.File.WriteAt(p, offset)
}

// watch follows the large commands of a node.
func (m *shortMachine) watch(n *Node) {
	n.apply.applying.Lock()
	defer n.apply.applying.Unlock()
	asked := func(bytes int, fits bool) {
		n.apply.guardEntry(bytes, fits)
		m.isLarge.Store(n.apply.applier.ExecutesLargeCommand() || n.apply.applier.PlaysLargeEffects())
	}
	n.config.Heap.Watch(memory.Applier{
		Spill: n.apply.spillSoon, AwaitDisk: n.apply.awaitDisk, Asked: asked, MayRefuse: n.apply.applier.ExecutesLargeCommand,
	})
}

// doScript is do for a client whose script stands between two other commands.
func (g *group) doScript(i int, before, script, after string) string {
	g.t.Helper()
	b := batchOf(before, "EVAL script 0", after)
	b.Commands[1].Args[1], b.Commands[1].User = []byte(script), fsm.NewUsers().Default().ID
	for isDone := false; !isDone; isDone = !b.Next() {
		if err := g.nodes[i].Execute(b); err != nil {
			g.t.Fatal(err)
		}
	}
	return string(b.Reply)
}

// largeScript has short effects, because they too must fit into the heap.
const largeScript = "local r = redis.call r('publish', 'c', 'large') r('setrange', 's', 1e6, 'x') " +
	"for i = 1, 5 do r('bitop', 'not', 'k' .. i, 's') end for i = 1, 200 do r('get', 's') end return r('incr', 'n')"

func newShortGroup(t *testing.T, options ...func(*Config)) (g *group, machines *[3]shortMachine, hearers *[3]hearer) {
	machines, hearers = new([3]shortMachine), new([3]hearer)
	g = newGroup(t, 3, func(c *Config) {
		patient(c)
		m := &machines[c.Seed-1]
		for _, option := range options {
			option(c)
		}
		m.FS, m.registry = wal.OS(), prometheus.NewRegistry()
		c.Metrics = metrics.New(m.registry)
		c.Changes = changes.New(changes.Config{Dir: c.DataDir.Path + "/changes", Log: c.Log})
		c.Heap, c.DataDir.FS, c.Listener = memory.NewHeap(shortHeapBytes, m), m, &hearers[c.Seed-1]
	})
	return g, machines, hearers
}

func TestAFollowerThatCannotPlayLargeEffectsGetsASnapshot(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	g, machines, _ := newShortGroup(t)
	leader := g.leader()
	follower := (leader + 1) % 3
	machines[follower].watch(g.nodes[follower])
	machines[follower].lacksMemory.Store(true)
	if got := g.doScript(leader, "INCR n", largeScript, "INCR n"); got != ":1\r\n:2\r\n:3\r\n" {
		t.Fatalf("the replies are %q", got)
	}
	await.Until(t, "the snapshot", func() bool { return g.nodes[follower].apply.installed.Load() > 0 })
	await.Until(t, "the follower is ready", func() bool { return g.nodes[follower].Status().Ready })
	g.want(follower, "$1\r\n3\r\n", "GET n")
}

func TestACommandThatTheLeaderCannotFinishLeavesNothing(t *testing.T) {
	t.Parallel()
	for _, lacks := range []string{resp.ErrNoMemoryOnLeader, resp.ErrNoDiskOnLeader} {
		t.Run(lacks[:40], func(t *testing.T) {
			t.Parallel()
			spillsAll := lacks == resp.ErrNoDiskOnLeader // the script adds little
			g, machines, hearers := newShortGroup(t, func(c *Config) { c.SpillsAll = spillsAll })
			leader := g.leader()
			follower, short := (leader+1)%3, &machines[leader]
			g.want(follower, ":1\r\n:1\r\n", "INCR n", "PUBLISH c one")
			if err := g.nodes[leader].TakeSnapshot(context.Background()); err != nil {
				t.Fatal(err)
			}
			g.want(follower, ":2\r\n:1\r\n", "INCR n", "PUBLISH c two")
			short.watch(g.nodes[leader])
			short.lacksMemory.Store(lacks == resp.ErrNoMemoryOnLeader)
			short.lacksDisk.Store(lacks == resp.ErrNoDiskOnLeader)
			short.isLarge.Store(spillsAll) // it does not ask for memory first

			if got := g.doScript(follower, "INCR n", largeScript, "INCR n"); got != ":3\r\n-"+lacks+"\r\n:4\r\n" {
				t.Fatalf("the replies are %q", got)
			}
			short.lacksMemory.Store(false)
			short.lacksDisk.Store(false)
			await.Until(t, "room for values", func() bool { return !g.nodes[leader].storage.values.Files.IsFull() })
			g.want(leader, ":1\r\n", "DBSIZE")
			if got := g.doScript(leader, "DBSIZE", largeScript, "DBSIZE"); got != ":1\r\n:5\r\n:7\r\n" {
				t.Fatalf("with room, the replies are %q", got)
			}
			for i := range g.nodes {
				g.want(i, "$1\r\n5\r\n", "GET n")
				if got := hearers[i].String(); got != "[one two large]" {
					t.Errorf("n%d has heard %s", i+1, got)
				}
			}
			g.wantEqualFeeds()
			wantFigures(t, "the leader", short.registry, map[string]float64{
				"raft_trials_total passed": 1, "raft_trials_total no_room": 1, "raft_trials_total over_limit": 0,
			})
		})
	}
}

func (g *group) wantEqualFeeds() {
	g.t.Helper()
	g.want(0, "+OK\r\n", "SET end 1")
	var first []string
	for i, n := range g.nodes {
		feed, gap := readFeed(g.t, n.config.Changes, changes.EndOf(0), "end")
		if i == 0 {
			first = feed
		}
		if gap != nil || !slices.Equal(feed, first) {
			g.t.Errorf("the feed of n%d has %d changes and the gap %v; n1 has %d", i+1, len(feed), gap, len(first))
		}
	}
}
