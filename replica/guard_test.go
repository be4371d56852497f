package replica

import (
	"context"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"redoubt/fsm"
	"redoubt/internal/await"
	"redoubt/internal/heap"
	"redoubt/internal/slow"
	"redoubt/metrics"
	"redoubt/raft"
	"redoubt/replica/changes"
	"redoubt/replica/cold"
	"redoubt/replica/machine"
	"redoubt/replica/memory"
	"redoubt/replica/valuefile"
	"redoubt/resp"
	"redoubt/wal"
)

// shortMachine is the heap and the disk of a node. They run out when a trial asks for them.
type shortMachine struct {
	wal.FS
	lacksMemory, lacksDisk atomic.Bool
	isTrying               atomic.Bool
	cycle                  atomic.Uint64
	registry               *prometheus.Registry

	snapshotGate   atomic.Pointer[chan struct{}] // not nil: a finished snapshot gets its name when this is closed
	isSnapshotHeld atomic.Bool
}

const shortHeapBytes = 64 << 20

// Usage leaves no memory for values, so they go to the disk.
func (m *shortMachine) Usage() heap.Usage {
	bytes := int64(shortHeapBytes - 12<<20)
	if m.lacksMemory.Load() && m.isTrying.Load() {
		bytes *= 2
	}
	return heap.Usage{UsedBytes: bytes, NeededBytes: bytes, Cycle: m.cycle.Load()}
}

func (m *shortMachine) Collect()               { m.cycle.Add(1) }
func (m *shortMachine) AfterCollection(func()) {}

func (m *shortMachine) OpenFile(path string, flag int, perm fs.FileMode) (wal.File, error) {
	f, err := m.FS.OpenFile(path, flag, perm)
	if err != nil || filepath.Base(filepath.Dir(path)) != wal.ValuesName {
		return f, err
	}
	return shortFile{f, m}, nil
}

func (m *shortMachine) Rename(old, new string) error {
	if gate := m.snapshotGate.Load(); gate != nil && filepath.Base(filepath.Dir(new)) == "snap" {
		m.isSnapshotHeld.Store(true)
		<-*gate
	}
	return m.FS.Rename(old, new)
}

// holdSnapshot begins a snapshot, which ends only in the returned function.
func (m *shortMachine) holdSnapshot(t *testing.T, n *Node) (finish func()) {
	gate, result := make(chan struct{}), make(chan error, 1)
	m.snapshotGate.Store(&gate)
	go func() { result <- n.TakeSnapshot(context.Background()) }()
	await.Until(t, "the end of the snapshot", m.isSnapshotHeld.Load)
	finish = sync.OnceFunc(func() {
		close(gate)
		if err := <-result; err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(finish)
	return finish
}

type shortFile struct {
	wal.File
	machine *shortMachine
}

func (f shortFile) WriteAt(p []byte, offset int64) (int, error) {
	if f.machine.lacksDisk.Load() && f.machine.isTrying.Load() {
		return 0, syscall.ENOSPC
	}
	return f.File.WriteAt(p, offset)
}

// watch follows the trials of a node.
func (m *shortMachine) watch(n *Node) {
	n.apply.applying.Lock()
	defer n.apply.applying.Unlock()
	n.config.Heap.OnAsked(func(bytes int, fits bool) {
		defer func() {
			cause := recover() // it ends the command
			m.isTrying.Store(cause == nil && (n.apply.applier.IsTrying() || n.apply.workingApplier().RepeatsTrial()))
			if cause != nil {
				panic(cause)
			}
		}()
		n.apply.watchTrial(bytes, fits)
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

const largeScript = "local r = redis.call r('publish', 'c', 'large') r('setrange', 's', 1e6, 'x') " +
	"for i = 1, 20 do r('bitop', 'not', 'k' .. i % 5, 's') end return r('incr', 'n')"

// largeReadingScript has shorter effects, because they too must fit into the heap.
const largeReadingScript = "local r = redis.call r('publish', 'c', 'large') r('setrange', 's', 1e6, 'x') " +
	"for i = 1, 5 do r('bitop', 'not', 'k' .. i, 's') end for i = 1, 200 do r('get', 's') end return r('incr', 'n')"

// lastLevelOfCommands is the highest level with trials.
const lastLevelOfCommands = fsm.LevelEffects - 1

func newShortGroup(t *testing.T, level uint64, options ...func(*Config)) (g *group, machines *[3]shortMachine, hearers *[3]hearer) {
	machines, hearers = new([3]shortMachine), new([3]hearer)
	g = newGroup(t, 3, func(c *Config) {
		patient(c)
		m := &machines[c.Seed-1]
		c.Store.HighestLevel = level
		for _, option := range options {
			option(c)
		}
		m.FS, m.registry = wal.OS(), prometheus.NewRegistry()
		c.Metrics = metrics.New(m.registry)
		c.Changes = changes.New(changes.Config{Dir: c.DataDir.Path + "/changes", Log: c.Log})
		c.Heap, c.DataDir.FS, c.Listener = memory.NewHeap(shortHeapBytes, m), m, &hearers[c.Seed-1]
	})
	await.Until(t, "the highest level", func() bool { return g.nodes[g.leader()].Status().Level == level })
	return g, machines, hearers
}

func TestTheRetryOfALargeTransactionIsNotAbortedByItsOwnFirstAttempt(t *testing.T) {
	t.Parallel()
	g, _, _ := newShortGroup(t, lastLevelOfCommands)
	execute := func(b *machine.Batch) {
		if err := g.nodes[0].Execute(b); err != nil {
			t.Fatal(err)
		}
	}
	// Another client changes the key after each first attempt.
	transact := func() string {
		var watches []fsm.Watch
		watch, b := batchOf("WATCH n"), batchOf("EXISTS n", "EVAL script 0", "EXISTS n")
		watch.Commands[0].Watched, watch.Commands[0].User = &watches, fsm.NewUsers().Default().ID
		execute(watch)
		script := b.Commands[1]
		script.Args[1] = []byte(largeScript)
		b.Commands[1] = fsm.Command{Proto: 2, Exec: &fsm.Exec{Watches: watches, Commands: []fsm.Command{script}}}
		for execute(b); b.Next(); execute(b) {
			if b.Commands[0].NeedsTrial {
				g.do(1, "INCR n")
			}
		}
		return string(b.Reply)
	}
	g.want(0, ":1\r\n", "INCR n")
	for i, want := range []string{"*-1\r\n", "*1\r\n:3\r\n", "*-1\r\n"} {
		if got := transact(); got != ":1\r\n"+want+":1\r\n" {
			t.Errorf("attempt %d: %q", i, got)
		}
	}
}

func TestAFollowerThatCannotFinishALargeCommandGetsASnapshot(t *testing.T) {
	slow.Test(t)
	atBothLevels(t, followerCannotFinish)
}

// atBothLevels runs a test with commands in the log, and with effects.
func atBothLevels(t *testing.T, test func(t *testing.T, level uint64, largeScript string)) {
	t.Parallel()
	for level, script := range map[uint64]string{lastLevelOfCommands: largeScript, fsm.LevelEffects: largeReadingScript} {
		t.Run(fmt.Sprint("level ", level), func(t *testing.T) {
			t.Parallel()
			test(t, level, script)
		})
	}
}

func followerCannotFinish(t *testing.T, level uint64, largeScript string) {
	g, machines, _ := newShortGroup(t, level)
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
	atBothLevels(t, leaderCannotFinish)
}

func leaderCannotFinish(t *testing.T, level uint64, largeScript string) {
	for _, lacks := range []string{resp.ErrNoMemoryOnLeader, resp.ErrNoDiskOnLeader} {
		t.Run(lacks[:40], func(t *testing.T) {
			t.Parallel()
			spillsAll := lacks == resp.ErrNoDiskOnLeader && level == fsm.LevelEffects // that script adds little
			g, machines, hearers := newShortGroup(t, level, func(c *Config) { c.SpillsAll = spillsAll })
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
			short.isTrying.Store(spillsAll) // it does not ask for memory first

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

// A reload deletes the values that the newest snapshot does not need. One that is about to become the newest needs more.
func TestAReloadWaitsForASnapshotThatRuns(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	g, machines, _ := newShortGroup(t, lastLevelOfCommands)
	leader := g.leader()
	short := &machines[leader]
	for i := range 40 {
		g.want(leader, "+OK\r\n", fmt.Sprint("SET cold", i, " ", strings.Repeat("v", 500_000)))
	}
	finishSnapshot := short.holdSnapshot(t, g.nodes[leader])
	short.watch(g.nodes[leader])
	short.lacksMemory.Store(true)

	got := g.doScript((leader+1)%3, "INCR n", largeScript, "INCR n")
	if got != ":1\r\n-"+resp.ErrNoMemoryOnLeader+"\r\n:2\r\n" {
		t.Fatalf("the replies are %q", got)
	}
	short.lacksMemory.Store(false)
	finishSnapshot()
	g.want(leader, "$1\r\n2\r\n", "GET n")
	g.close(leader)
	g.open(leader)
	for i := range 40 {
		g.want(leader, ":2500000\r\n", fmt.Sprint("BITCOUNT cold", i))
	}
}

// The old leader has no memory for an earlier large command, which its reload must repeat.
func TestAReloadThatCannotFinishGetsASnapshot(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	g, machines, _ := newShortGroup(t, lastLevelOfCommands)
	old := g.leader()
	short, next := &machines[old], (old+1)%3
	g.want(old, ":1\r\n", "INCR n")
	finishSnapshot := short.holdSnapshot(t, g.nodes[old])
	g.doScript(old, "INCR n", largeScript, "INCR n")
	short.watch(g.nodes[old])
	short.lacksMemory.Store(true)
	if got := g.doScript(next, "INCR n", largeScript, "INCR n"); got != ":5\r\n-"+resp.ErrNoMemoryOnLeader+"\r\n:6\r\n" {
		t.Fatalf("the replies are %q", got)
	}
	if err := g.nodes[old].Transfer(t.Context(), g.config.Members[next].ID); err != nil {
		t.Fatal(err)
	}
	finishSnapshot()
	await.Until(t, "the snapshot", func() bool { return g.nodes[old].apply.installed.Load() > 0 })
	await.Until(t, "the old leader is ready", func() bool { return g.nodes[old].Status().Ready })
	g.want(old, "$1\r\n6\r\n", "GET n")
}

// The first run had all in memory. The replay has none, so it spills each version of the values.
func TestAReloadFreesTheGarbageOfTheTrialAndItsOwn(t *testing.T) {
	t.Parallel()
	const entries, valueBytes = 200, 100_000
	values, err := cold.Open(newDir(t), cold.Options{Files: valuefile.Options{MinFileBytes: 1 << 20, SweepsOften: true}})
	if err != nil {
		t.Fatal(err)
	}
	defer values.Files.Close()
	for range entries { // the garbage of a trial
		values.Files.Append(make([]byte, valueBytes))
	}
	var mostBytes int64
	r := Reload{Loader: Loader{Values: values, Store: fsm.Config{Values: values.Values(), Budget: fsm.Budget{PoolBytes: 1}}}}
	r.Entries = func(after uint64) ([]raft.Entry, error) {
		mostBytes = max(mostBytes, values.Files.Stats().FileBytes)
		data := fsm.LevelEntry(lastLevelOfCommands)
		if after > 0 {
			data = fsm.AppendEntry(nil, batchOf(fmt.Sprint("SET k", after%5, " ", strings.Repeat("v", valueBytes))).Commands)
		}
		return []raft.Entry{{Type: raft.EntryCommand, Index: after + 1, Term: 1, Data: data}}, nil
	}
	store, err := r.Run(entries)
	if err != nil {
		t.Fatal(err)
	}
	reply := store.ReadBatch(batchOf("BITCOUNT k1").Commands, 1, nil)
	if written := values.Files.Stats().WrittenBytes; string(reply) != ":500000\r\n" || mostBytes > written/8 {
		t.Errorf("the files had %d of %d bytes, and the reply is %q", mostBytes, written, reply)
	}
}
