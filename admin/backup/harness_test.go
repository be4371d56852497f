package backup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"testing"

	"redoubt/fsm"
	"redoubt/fsm/registry"
	"redoubt/raft"
	"redoubt/replica"
	"redoubt/replica/applier"
	"redoubt/replica/batch"
	"redoubt/replica/valuefile"
	"redoubt/wal"
)

// memory is a Place that keeps its files in memory.
type memory struct {
	files map[string][]byte
	fails func() bool // reports whether the next Put fails after it has read everything; nil: never
}

var errFull = errors.New("the place is full")

func (m *memory) List(context.Context) (map[string]int64, error) {
	sizes := map[string]int64{}
	for name, data := range m.files {
		sizes[name] = int64(len(data))
	}
	return sizes, nil
}

func (m *memory) Put(_ context.Context, name string, r io.Reader) error {
	data, err := io.ReadAll(r)
	if err == nil && m.fails != nil && m.fails() {
		err = errFull
	}
	if err == nil {
		m.files[name] = data
	}
	return err
}

func (m *memory) Get(_ context.Context, name string) (io.ReadCloser, error) {
	data, ok := m.files[name]
	if !ok {
		return nil, fmt.Errorf("no %s", name)
	}
	return io.NopCloser(bytes.NewReader(data)), nil
}

func (m *memory) ReadAt(_ context.Context, name string, p []byte, offset int64) error {
	_, err := bytes.NewReader(m.files[name]).ReadAt(p, offset)
	return err
}

func (m *memory) RemoveUnfinished(context.Context) error { return nil }

func (m *memory) Remove(_ context.Context, name string) error {
	delete(m.files, name)
	return nil
}

func (m *memory) Claim() (io.Closer, error) { return io.NopCloser(nil), nil }
func (m *memory) String() string            { return "memory" }

// cluster is a Source that remembers its state after each entry.
type cluster struct {
	rng       *rand.Rand
	applier   *applier.Applier
	entries   []raft.Entry      // all of them, from index 1
	commands  map[uint64][]byte // by index: what a leader below level 6 would have logged
	past      []moment          // by index
	term      uint64
	databases int
	cut       uint64 // the log no longer has the entries up to here
	done      uint64 // the newest entry at the last call of Done
	dir       wal.Dir
	values    *valuefile.Files // nil: all are in memory

	logsCommands bool
}

type moment struct {
	ms   int64
	hash uint64
}

func newCluster(seed uint64) *cluster { return newClusterWith(seed, fsm.DefaultDatabases) }

func newClusterWith(seed uint64, databases int) *cluster {
	c := &cluster{rng: rand.New(rand.NewPCG(seed, 1)), term: 1, past: []moment{{}}, databases: databases}
	c.commands = map[uint64][]byte{}
	store := fsm.New(fsm.Config{ClusterID: "c1", Databases: databases})
	c.applier = applier.New(store, raft.SnapshotMeta{}, 0, applier.Hooks{})
	c.append(raft.EntryNoOp, nil)
	return c
}

func (c *cluster) append(kind raft.EntryType, data []byte) {
	e := raft.Entry{Index: uint64(len(c.entries) + 1), Term: c.term, Type: kind, Data: data}
	if store := c.applier.Store(); applier.IsCommands(e) {
		store.BeginRound(e.Index, fsm.RoundOptions{HasCommands: true})
		store.Apply(e.Index, data, nil)
		c.commands[e.Index], e.Data = data, slices.Clone(store.EndRound())
		store.Commit(e.Index, e.Data, nil)
		if store.SpillAfterEntry() {
			store.Spill()
		}
	} else if err := c.applier.Replay(e); err != nil {
		panic(err)
	}
	c.entries = append(c.entries, e)
	c.past = append(c.past, moment{c.applier.Store().Date(), c.applier.Store().Hash()})
}

func (c *cluster) newest() uint64 { return uint64(len(c.entries)) }

// write appends one entry. Its time may be before the time of the last one.
func (c *cluster) write() {
	if c.rng.IntN(20) == 0 {
		c.term++
		c.append(raft.EntryNoOp, nil)
		return
	}
	key := fmt.Sprint("k", c.rng.IntN(50))
	line := [][]string{
		{"SET", key, fmt.Sprint(c.rng.Uint64())}, {"DEL", key}, {"SET", key, "v", "PX", "3000"},
		{"HSET", "h" + key, fmt.Sprint(c.rng.IntN(9)), "x"}, {"SPOP", "s"}, {"SADD", "s", key},
	}[c.rng.IntN(6)]
	if c.rng.IntN(50) == 0 {
		line = []string{"BLPOP", "queue", "0"}
	}
	var args [][]byte
	for _, arg := range line {
		args = append(args, []byte(arg))
	}
	spec, _ := registry.Commands.Resolve(args)
	command := fsm.Command{Proto: 2, Spec: spec, Args: args}
	if line[0] == "BLPOP" {
		command.Waiting = &fsm.Waiting{}
	}
	entry := fsm.AppendEntry(nil, []fsm.Command{command})
	fsm.Stamp(entry, max(1, c.past[len(c.past)-1].ms+c.rng.Int64N(1000)-100), c.rng.Uint64())
	c.append(raft.EntryCommand, entry)
}

func (c *cluster) State(_ context.Context, stored []valuefile.FileID) (*StateStream, error) {
	if c.values != nil && c.applier.Store().HasColdValues() {
		return c.thinState(stored)
	}
	var file bytes.Buffer
	b, state := batch.New(), c.applier.Store().View()
	defer c.applier.Store().EndView(state)
	b.Index, b.Term = c.newest(), c.term
	if err := replica.WriteState(&file, b, state); err != nil {
		return nil, err
	}
	return c.stream(&file), nil
}

func (c *cluster) stream(content io.Reader) *StateStream {
	state := State{Point: Point{c.newest(), c.applier.Store().Date()}, Hash: c.applier.Store().Hash()}
	return &StateStream{ReadCloser: io.NopCloser(content), Cluster: "c1", Databases: c.databases, State: state}
}

func (c *cluster) After(_ context.Context, index uint64) (*Page, error) {
	page := &Page{Cluster: "c1", History: c.applier.Store().History(), Newest: c.newest()}
	switch {
	case index > c.newest():
		return nil, ErrNotReached
	case index < c.cut:
		return nil, ErrGap
	case index < c.newest():
		some := slices.Clone(c.entries[index:min(c.newest(), index+1+c.rng.Uint64N(30))])
		for i, e := range some {
			if data, ok := c.commands[e.Index]; ok && c.logsCommands {
				some[i].Data = data
			}
		}
		page.Pack = wal.PackChain(nil, some).Joined()
	}
	return page, nil
}

func (c *cluster) Done(context.Context) error {
	c.done = c.newest()
	return nil
}

// newRun returns a Run that writes to p and logs nothing.
func newRun(c *cluster, p Place) *Run {
	return &Run{Place: p, Source: c, Say: func(string, ...any) {}}
}

func backUp(t *testing.T, r *Run) {
	t.Helper()
	if err := r.Once(t.Context()); err != nil {
		t.Fatal(err)
	}
}

func reopened(t *testing.T, p Place) *Backup {
	t.Helper()
	b, err := Open(t.Context(), p)
	if err != nil {
		t.Fatal(err)
	}
	return b
}
