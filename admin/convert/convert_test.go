package convert

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"redoubt/fsm"
	"redoubt/fsm/registry"
	"redoubt/raft"
	"redoubt/replica"
	"redoubt/replica/machine"
	"redoubt/replica/valuefile"
	"redoubt/wal"
)

var members = raft.Configuration{Members: []raft.Member{{ID: "n1", Role: raft.Voter, Incarnation: 1}}}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// history is the log of a cluster, with its hashes.
type history struct {
	*testing.T
	rng     *rand.Rand
	entries []raft.Entry
	leader  *machine.Applier
	hashes  map[uint64]uint64 // Store.HashOfEffects by index
}

func newHistory(t *testing.T) *history {
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	h := &history{T: t, rng: rand.New(rand.NewPCG(seed, 0)), hashes: map[uint64]uint64{}}
	h.leader = machine.NewApplier(fsm.New(fsm.Config{}), raft.SnapshotMeta{}, 0, machine.ApplierHooks{})
	h.add(fsm.MaxMemoryEntry(1 << 30))
	return h
}

func (h *history) add(data []byte) {
	e := raft.Entry{Index: uint64(len(h.entries)) + 1, Type: raft.EntryCommand, Data: data}
	e.Term = 1 + e.Index/100
	store := h.leader.Store()
	if fsm.IsCommands(data) {
		fsm.Stamp(data, int64(e.Index)*100, h.rng.Uint64())
	}
	if fsm.IsCommands(data) && store.Level() >= fsm.LevelEffects {
		store.BeginRound(e.Index, fsm.RoundOptions{KeepsNames: true})
		store.Apply(e.Index, data, nil)
		e.Data = store.EndRound()
		store.Commit(e.Index, e.Data, nil)
	} else {
		must(h.T, h.leader.Replay(e))
	}
	h.entries, h.hashes[e.Index] = append(h.entries, e), store.HashOfEffects()
	if e.Index%256 == 0 {
		h.add(checkpoint(e.Index, store.Hash()))
	}
}

func checkpoint(index, hash uint64) []byte {
	return binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64([]byte{0xC0}, index), hash)
}

// write adds random writes at a level.
func (h *history) write(level uint64, count int) *history {
	h.add(fsm.LevelEntry(level))
	for range count {
		lines := []string{
			"SET k%d v PX 5000", "SADD set m%d a b c", "SPOP set %d", "RPUSH queue %d", "BLPOP queue k%d 0",
			"HSET hash f%d " + strings.Repeat("v", 3000), "SETRANGE long %d0000 x", "PUBLISH news %d",
			"EVAL return(redis.call('incrby','n',math.random(%d+1))) 0", "ACL SETUSER u%d on >secret ~* +@read",
		}
		var args [][]byte
		for arg := range strings.FieldsSeq(fmt.Sprintf(lines[h.rng.IntN(len(lines))], h.rng.IntN(10))) {
			args = append(args, []byte(arg))
		}
		spec, _ := registry.Commands.Resolve(args)
		command := fsm.Command{Proto: 2, Spec: spec, Args: args}
		if spec.Name == "blpop" {
			command.Waiting = &fsm.Waiting{}
		}
		entry := fsm.AppendEntry(nil, []fsm.Command{command})
		fsm.SetOrigin(entry, fsm.Origin{Boot: 7, Seq: uint64(len(h.entries))})
		h.add(entry)
	}
	return h
}

// stateAt returns the state after an entry. Its values leave the memory if the config says so.
func (h *history) stateAt(index uint64, config fsm.Config) (*fsm.Store, raft.SnapshotMeta) {
	a := machine.NewApplier(fsm.New(config), raft.SnapshotMeta{}, 0, machine.ApplierHooks{})
	must(h.T, a.Replay(h.entries[:index]...))
	return a.Store(), raft.SnapshotMeta{Index: index, Term: a.Term(), Config: members}
}

func (h *history) hardState() raft.HardState {
	return raft.HardState{Term: 50, Vote: "n1", Commit: uint64(len(h.entries)) * 9 / 10}
}

// directory returns that of a node with all entries, and without a snapshot.
func (h *history) directory() wal.Dir {
	dir, id := wal.Dir{Path: h.TempDir(), FS: wal.OS()}, wal.NewIdentity("n1", fsm.DefaultDatabases)
	id.Bootstrap = members
	must(h.T, dir.CreateIdentity(id))
	log, _, err := wal.Open(dir, id, wal.Options{BallastBytes: -1, SegmentBytes: 64 << 10, FrameBytes: 8 << 10})
	must(h.T, err)
	_, err = log.Append([]raft.Write{{HardState: h.hardState(), Entries: h.entries}})
	must(h.T, errors.Join(err, log.NoteLevel(h.leader.Store().Level()), log.Close()))
	return dir
}

func (h *history) withSnapshot(index uint64) wal.Dir {
	dir := h.directory()
	state, meta := h.stateAt(index, fsm.Config{})
	_, err := dir.WriteSnapshot(meta, 1, func(w io.Writer) error { return replica.Encode(w, state) })
	must(h.T, err)
	return dir
}

func (h *history) withThinSnapshot(index uint64) wal.Dir {
	dir, config := h.directory(), fsm.Config{}
	values := replica.NewScratch(h.TempDir(), 1<<30, &config)
	defer values.Close()
	config.Budget = fsm.Budget{PoolBytes: 1, BufferBytes: 256 << 10, SpillsAll: true}
	state, meta := h.stateAt(index, config)
	must(h.T, values.WriteSnapshot(dir, meta, state, io.Discard))
	if !state.HasColdValues() {
		h.Fatal("no value is cold")
	}
	return dir
}

// withStagedFiles is the directory of a node that was killed before it loaded a snapshot of the leader.
func (h *history) withStagedFiles(index uint64) wal.Dir {
	dir := h.withThinSnapshot(index)
	snapshot, _, err := dir.LatestSnapshot()
	must(h.T, err)
	folder := filepath.Join(dir.Path, wal.ValuesName)
	for name, content := range filesOf(h.T, folder) {
		id := valuefile.FileID{Name: name, Size: int64(len(content)), Hash: 1}
		must(h.T, os.WriteFile(filepath.Join(folder, snapshot.ID+"."+id.String()), []byte(content), 0o600))
		must(h.T, os.WriteFile(filepath.Join(folder, name), []byte("the values of an older state"), 0o600))
	}
	must(h.T, os.WriteFile(filepath.Join(folder, snapshot.ID+".replace"), nil, 0o600))
	return dir
}

func filesOf(t *testing.T, dir string) map[string]string {
	t.Helper()
	files := map[string]string{}
	must(t, fs.WalkDir(os.DirFS(dir), ".", func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		content, err := os.ReadFile(filepath.Join(dir, path))
		files[path] = string(content)
		return err
	}))
	return files
}

func wantNeeded(t *testing.T, dir wal.Dir, want bool) {
	t.Helper()
	before := filesOf(t, dir.Path)
	if got, err := IsNeeded(dir); got != want || err != nil {
		t.Fatalf("the converter is needed: %t, %v; want %t", got, err, want)
	}
	if !maps.Equal(filesOf(t, dir.Path), before) {
		t.Fatal("the question has changed files")
	}
}

// convert checks all that holds for each conversion, and returns the new entries.
func (h *history) convert(c Conversion) (entries []raft.Entry) {
	h.Helper()
	wantNeeded(h.T, c.Dir, true)
	before := filesOf(h.T, c.Dir.Path)
	closedAt, _ := c.Dir.ClosedAt()
	must(h.T, c.Run())
	wantNeeded(h.T, c.Dir, false)
	after := filesOf(h.T, c.Dir.Path)
	must(h.T, c.Run())
	if !maps.Equal(filesOf(h.T, c.Dir.Path), after) {
		h.Error("the second run has changed files")
	}
	isOfLog := func(name, _ string) bool { return name == "HIGHWATER" || filepath.Dir(name) == "wal" }
	maps.DeleteFunc(before, isOfLog)
	maps.DeleteFunc(after, isOfLog)
	if !maps.Equal(after, before) {
		h.Error("other files than the log have changed")
	}
	if now, _ := c.Dir.ClosedAt(); now != closedAt {
		h.Errorf("the log was closed at frame %d, and now says %d", closedAt, now)
	}
	log, err := c.Dir.ReadLog(fsm.HighestLevel)
	must(h.T, err)
	must(h.T, log.Each(func(some []raft.Entry) error { entries = append(entries, some...); return nil }))
	if log.HardState != h.hardState() {
		h.Errorf("the hard state is %+v, want %+v", log.HardState, h.hardState())
	}
	for i, old := range h.entries[len(h.entries)-len(entries):] {
		if e := entries[i]; e.Index != old.Index || e.Term != old.Term || machine.IsCommands(e) {
			h.Fatalf("entry %d of term %d has become %d of term %d: %.20q", old.Index, old.Term, e.Index, e.Term, e.Data)
		}
	}
	return entries
}

// play applies converted entries as a node does, and compares the hash after each.
func (h *history) play(entries []raft.Entry) *machine.Applier {
	h.Helper()
	state, at := h.stateAt(uint64(len(h.entries)-len(entries)), fsm.Config{})
	must(h.T, state.RaiseLevel(fsm.LevelEffects))
	a := machine.NewApplier(state, at, 0, machine.ApplierHooks{})
	for _, e := range entries {
		must(h.T, a.Replay(e))
		if a.Hash() != h.hashes[e.Index] {
			h.Fatalf("the hash after entry %d is %x, want %x", e.Index, a.Hash(), h.hashes[e.Index])
		}
	}
	return a
}

func TestNodesWithAnySnapshotGetTheSameStates(t *testing.T) {
	h := newHistory(t).write(4, 300).write(5, 500)
	last := uint64(len(h.entries))
	for _, tt := range []struct {
		dir      wal.Dir
		covered  uint64
		compared int
	}{
		{h.directory(), 0, 3},
		{h.withSnapshot(1), 1, 3},
		{h.withSnapshot(256), 256, 2},
		{h.withThinSnapshot(200), 200, 3},
		{h.withThinSnapshot(600), 600, 1},
		{h.withStagedFiles(600), 600, 1},
		{h.withSnapshot(last), last, 0},
	} {
		entries := h.convert(Conversion{Dir: tt.dir})
		a := h.play(entries)
		if uint64(len(entries)) != last-tt.covered || a.Compared() != tt.compared || a.Contradiction() != nil {
			t.Errorf("after a snapshot at %d: %d entries, %d equal checkpoints, %v; want %d and %d",
				tt.covered, len(entries), a.Compared(), a.Contradiction(), last-tt.covered, tt.compared)
		}
	}
}

func TestLogThatHasRisenByItself(t *testing.T) {
	h := newHistory(t).write(5, 300).write(6, 300)
	if a := h.play(h.convert(Conversion{Dir: h.withSnapshot(100)})); a.Compared() != 2 {
		t.Errorf("%d equal checkpoints, %v; want 2", a.Compared(), a.Contradiction())
	}
	const lastOfCommands = 303
	wantNeeded(t, h.withSnapshot(lastOfCommands-1), true)
	wantNeeded(t, h.withSnapshot(lastOfCommands), false)
	wantNeeded(t, h.withThinSnapshot(400), false)
	wantNeeded(t, wal.Dir{Path: t.TempDir(), FS: wal.OS()}, false)
}

func TestNodeWithoutAStateKeepsTheEndOfItsLog(t *testing.T) {
	h := newHistory(t).write(5, 100)
	dir := h.withThinSnapshot(90)
	must(t, dir.MarkDiscarded(uint64(len(h.entries))))
	must(t, os.RemoveAll(filepath.Join(dir.Path, wal.ValuesName)))
	entries := h.convert(Conversion{Dir: dir})
	state, _ := h.stateAt(90, fsm.Config{})
	if err := state.Play(91, entries[0].Data, nil); len(entries) != 12 || !errors.Is(err, fsm.ErrOtherState) {
		t.Errorf("%d entries, and the first one plays with %v; want 12, and an error", len(entries), err)
	}
}

func TestRefusalsChangeNothing(t *testing.T) {
	diverged := newHistory(t).write(5, 300)
	diverged.entries[256].Data = checkpoint(256, 1)
	tooOld := newHistory(t).write(4, 10)
	tooOld.entries[1].Data = fsm.LevelEntry(3)
	h := newHistory(t).write(5, 100)
	lost, running := h.withThinSnapshot(90), h.directory()
	must(t, os.RemoveAll(filepath.Join(lost.Path, wal.ValuesName)))
	held, err := running.FS.Lock(filepath.Join(running.Path, "LOCK"))
	must(t, err)
	defer held.Close()
	for dir, want := range map[wal.Dir]func(error) bool{
		diverged.directory():              func(err error) bool { return errors.Is(err, machine.ErrDiverged) },
		tooOld.directory():                func(err error) bool { return errors.Is(err, fsm.ErrOldLevel) },
		lost:                              func(err error) bool { return errors.As(err, new(*wal.CorruptError)) },
		running:                           func(err error) bool { return errors.Is(err, wal.ErrLocked) },
		{Path: t.TempDir(), FS: wal.OS()}: func(err error) bool { return errors.Is(err, wal.ErrIdentity) },
	} {
		before := filesOf(t, dir.Path)
		if err := (Conversion{Dir: dir}).Run(); !want(err) || !maps.Equal(filesOf(t, dir.Path), before) {
			t.Errorf("%s: the error is wrong, or files have changed: %v", dir.Path, err)
		}
	}
	a := diverged.play(diverged.convert(Conversion{Dir: diverged.directory(), IgnoresHashes: true}))
	if a.Contradiction() == nil {
		t.Error("the conversion has hidden that the log has another hash")
	}
}

// The node could not start on such a log, and there would be no way back.
func TestEffectsThatTheNodeCannotHoldAreRefused(t *testing.T) {
	h := newHistory(t)
	h.add(fsm.LevelEntry(fsm.LevelEffects - 1))
	h.add(fsm.MaxPinnedEntry(16 << 20))
	const script = "for i = 1, 5000 do redis.call('pfadd', 'a', i) end " +
		"for i = 1, 1500 do redis.call('pfmerge', 'b', 'a') redis.call('del', 'b') end"
	args := [][]byte{[]byte("EVAL"), []byte(script), []byte("0")}
	h.add(fsm.AppendEntry(nil, []fsm.Command{{Proto: 2, Spec: registry.Commands.LookupArgs(args), Args: args}}))
	dir := h.directory()
	before := filesOf(t, dir.Path)
	if err := (Conversion{Dir: dir}).Run(); !errors.Is(err, machine.ErrLongEntry) || !maps.Equal(filesOf(t, dir.Path), before) {
		t.Fatalf("got %v, or the files have changed", err)
	}
	h.play(h.convert(Conversion{Dir: dir, AllowsLongEntries: true}))
}
