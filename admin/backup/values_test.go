package backup

import (
	"bytes"
	"io"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"redoubt/fsm"
	"redoubt/fsm/keyspace"
	"redoubt/internal/slow"
	"redoubt/raft"
	"redoubt/replica"
	"redoubt/replica/applier"
	"redoubt/replica/cold"
	"redoubt/replica/valuefile"
	"redoubt/wal"
)

// useValueFiles must come before the first write.
func (c *cluster) useValueFiles(t *testing.T) {
	c.dir = wal.Dir{Path: t.TempDir(), FS: wal.OS()}
	values, err := cold.Open(c.dir, cold.Options{Files: valuefile.Options{MinFileBytes: 2000}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(values.Files.Close)
	store := fsm.New(fsm.Config{ClusterID: "c1", Values: values.Values(), Budget: fsm.Budget{PoolBytes: 1, SpillsAll: true}})
	c.values, c.applier = values.Files, applier.New(store, raft.SnapshotMeta{}, 0, applier.Hooks{})
}

func (c *cluster) thinState(stored []valuefile.FileID) (*StateStream, error) {
	meta := raft.SnapshotMeta{Index: c.newest(), Term: c.term}
	if err := replica.WriteThinSnapshot(c.dir, c.values, meta, c.applier.Store()); err != nil {
		return nil, err
	}
	out, err := c.values.Send(func() bool { return false })
	if err != nil {
		return nil, err
	}
	defer out.Close()
	storedBytes := make([]int64, len(out.Values)+1)
	for i, id := range out.Values {
		if slices.Contains(stored, id) {
			storedBytes[i] = id.Size
		}
	}
	raw, err := out.Snapshot.OpenRaw()
	if err != nil {
		return nil, err
	}
	content, err := io.ReadAll(out.Missing(raw, storedBytes))
	s := c.stream(bytes.NewReader(content))
	s.State.IsThin, s.Values, s.History = true, out.Values, c.applier.Store().History()
	return s, err
}

// thinBackup has several states that share files.
func thinBackup(t *testing.T) (*cluster, *memory, *Run) {
	c, place := newCluster(1), newPlace()
	c.useValueFiles(t)
	run := newRun(c, place)
	run.StateEvery = time.Millisecond
	for _, writes := range []int{400, 10, 10} {
		c.writes(writes)
		backUp(t, run)
	}
	return c, place, run
}

func (m *memory) named(suffix string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(m.files)), func(name string) bool { return !strings.HasSuffix(name, suffix) })
}

func verify(t *testing.T, p Place) error {
	b, err := Open(t.Context(), p)
	if err == nil {
		_, err = b.Verify(t.Context())
	}
	return err
}

func TestPruningLeavesExactlyTheValueFilesOfKeptStates(t *testing.T) {
	c, place, run := thinBackup(t)
	run.Keep.States = 2
	first := place.named(valuesSuffix)[0]
	for range 8 {
		c.writes(300)
		backUp(t, run)
		isNeeded, listed := map[string]bool{}, 0
		for _, s := range run.known.States {
			for _, id := range run.heads[s].values {
				isNeeded[nameOf(id)] = true
				listed++
			}
		}
		got := place.named(valuesSuffix)
		if err := verify(t, place); err != nil || !slices.Equal(got, slices.Sorted(maps.Keys(isNeeded))) || listed == len(got) {
			t.Fatalf("the states list %d files, and the place has %q: %v", listed, got, err)
		}
	}
	if place.files[first] != nil {
		t.Error("the first value file is still there")
	}
}

func TestPruningKeepsAllValueFilesIfAKeptStateIsUnreadable(t *testing.T) {
	c, place, run := thinBackup(t)
	run.Keep.States = 2
	kept := place.files[place.named(thinSuffix)[2]]
	kept[20] ^= 1
	c.writes(3000)
	backUp(t, run)
	kept[20] ^= 1
	if err := verify(t, place); err != nil || len(place.named(thinSuffix)) != 3 { // only whole states count
		t.Error(place.named(thinSuffix), err)
	}
}

func TestAValueFileThatIsLostIsStoredAgain(t *testing.T) {
	_, place, run := thinBackup(t)
	delete(place.files, nameOf(run.heads.newest(run.known.States).values[0]))
	if err := verify(t, place); !isDamage(err) {
		t.Error(err)
	}
	backUp(t, run)
	if err := verify(t, place); err != nil {
		t.Error(err)
	}
}

func TestDamageOfAThinBackupIsNamed(t *testing.T) {
	slow.Test(t)
	_, place, _ := thinBackup(t)
	for _, name := range append(place.named(thinSuffix), place.named(valuesSuffix)...) {
		intact := place.files[name]
		for _, at := range []int{0, 12, len(intact) / 2, len(intact) - 1} {
			at = min(at, len(intact)-1)
			flipped := slices.Clone(intact)
			flipped[at] ^= 1
			for _, place.files[name] = range [][]byte{flipped, intact[:at]} {
				if err := verify(t, place); !isDamage(err) || !strings.Contains(err.Error(), name) {
					t.Errorf("%s at %d: %v", name, at, err)
				}
			}
		}
		place.files[name] = intact
	}
}

// peakValues records the largest size of its files.
type peakValues struct {
	keyspace.Values
	files     *valuefile.Files
	mostBytes int64
}

func (p *peakValues) Append(b []byte) (keyspace.Address, bool) {
	p.mostBytes = max(p.mostBytes, p.files.Stats().FileBytes)
	return p.Values.Append(b)
}

func TestAReplayCleansItsValuesWithinAFileOfTheLog(t *testing.T) {
	slow.Test(t)
	c, place := newCluster(1), newPlace()
	run := newRun(c, place)
	c.writes(10)
	backUp(t, run)
	c.writes(5000)
	backUp(t, run)
	options := valuefile.Options{MinFileBytes: 500, ScratchName: "scratch"}
	scratch, err := cold.Open(wal.Dir{Path: t.TempDir(), FS: wal.OS()}, cold.Options{Files: options})
	if err != nil {
		t.Fatal(err)
	}
	b := reopened(t, place)
	replay := &Replay{backup: b, state: b.States[0], values: &replica.Scratch{Files: scratch.Files}}
	defer replay.Close()
	values := &peakValues{Values: scratch.Values(), files: scratch.Files}
	config := fsm.Config{ClusterID: "c1", Values: values, Budget: fsm.Budget{PoolBytes: 1, SpillsAll: true}}
	if err := replay.load(t.Context(), config); err != nil {
		t.Fatal(err)
	}
	if err := replay.Forward(t.Context(), c.newest()); err != nil || replay.Store().Hash() != c.applier.Store().Hash() {
		t.Fatalf("the replay ends with another state: %v", err)
	}
	if written := scratch.Stats().WrittenBytes; values.mostBytes >= written/4 {
		t.Errorf("the files took %d of the %d bytes that were written", values.mostBytes, written)
	}
}

func TestValueFilesOfAnUnfinishedStateGiveWay(t *testing.T) {
	large, place := newCluster(1), smallPlace{&memory{files: map[string][]byte{}}, 5}
	large.useValueFiles(t)
	for range 1000 {
		large.write()
	}
	if err := newRun(large, place).Once(t.Context()); !wal.IsFull(err) || len(place.files) != place.maxFiles {
		t.Fatalf("%d files: %v", len(place.files), err)
	}
	small := newCluster(1)
	small.write()
	backUp(t, newRun(small, place))
}
