package backup

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"redoubt/fsm"
	"redoubt/raft"
	"redoubt/wal"
)

// cut shortens a file to a random length.
func (m *memory) cut(rng *rand.Rand, name string) {
	m.files[name] = m.files[name][:rng.IntN(len(m.files[name]))]
}

// wantListedMoments restores the first and the last moment of each range, and each state.
func wantListedMoments(t *testing.T, c *cluster, p Place) {
	t.Helper()
	listed, err := Open(t.Context(), p)
	if isDamage(err) {
		return // it promises nothing
	} else if err != nil {
		t.Fatal(err)
	}
	if _, err := listed.CheckLogs(t.Context()); err != nil {
		t.Fatal(err)
	}
	for _, r := range listed.Ranges() {
		for _, s := range append(r.States, State{Point: r.End}) {
			index := max(s.Index-1, r.States[0].Index)
			for _, index := range []uint64{index, s.Index} {
				replay, err := reopened(t, p).At(t.Context(), Until{Index: index})
				if err != nil || replay.Store().Hash() != c.past[index].hash {
					t.Fatalf("entry %d is listed, and is not restored: %v", index, err)
				}
				replay.Close()
			}
		}
	}
}

// Files of any kind are cut or deleted between backups, with any retention. The list promises only what can be restored,
// and after each backup the newest state can.
func TestBackupHealsAnyDamageOfSizes(t *testing.T) {
	rounds := 40
	if testing.Short() {
		rounds = 3
	}
	for range rounds {
		seed := rand.Uint64()
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			rng, c, place := rand.New(rand.NewPCG(seed, 4)), newCluster(seed), newPlace()
			if rng.IntN(3) > 0 {
				c.useValueFiles(t)
			}
			run := newRun(c, place)
			for range 8 {
				c.writes(rng.IntN(3) * rng.IntN(100))
				if rng.IntN(3) == 0 {
					c.cut = c.newest()
				}
				if rng.IntN(2) == 0 {
					run = newRun(c, place)
				}
				run.StateEvery, run.Keep.States = time.Duration(rng.IntN(2))*time.Millisecond, rng.IntN(3)
				backUp(t, run)
				wantNewest(t, c, place)
				names := place.names()
				for _, i := range rng.Perm(len(names))[:1+rng.IntN(2)] {
					if name := names[i]; len(place.files[name]) > 0 && rng.IntN(4) > 0 {
						place.cut(rng, name)
					} else if !strings.HasSuffix(name, stateSuffix) && !strings.HasSuffix(name, thinSuffix) {
						delete(place.files, name)
					}
				}
				wantListedMoments(t, c, place)
			}
		})
	}
}

// Damage that keeps the size shows only when a file is read. That must happen before the last good state goes.
func TestKeepReadsWhatReplacesAState(t *testing.T) {
	for _, suffix := range []string{stateSuffix, thinSuffix, valuesSuffix, logSuffix} {
		t.Run(suffix, func(t *testing.T) {
			c, place := newCluster(1), newPlace()
			if suffix != stateSuffix {
				c.useValueFiles(t)
			}
			for _, stateEvery := range []time.Duration{0, time.Millisecond, 0, 0} {
				c.writes(100)
				run := newRun(c, place)
				run.StateEvery = stateEvery
				backUp(t, run)
			}
			names := place.named(suffix)
			if suffix == logSuffix {
				names = names[:len(names)-1] // each run reads the last one
			}
			content := place.files[names[len(names)-1]]
			content[len(content)-1] ^= 1

			run := newRun(c, place)
			run.StateEvery, run.Keep.States = 0, 1
			backUp(t, run)
			wantNewest(t, c, place)
			if states := reopened(t, place).States; len(states) != 1 {
				t.Errorf("the place has %d states", len(states))
			}
		})
	}
}

// Release 0.3.0 could cut one value file, store the later ones empty, and then add states that need them.
func TestCutValueFilesAreStoredAgain(t *testing.T) {
	c, place, _ := thinBackup(t)
	for i, name := range place.named(valuesSuffix) {
		place.files[name] = place.files[name][:max(0, 100-100*i)]
	}
	if _, err := Open(t.Context(), place); !isDamage(err) {
		t.Fatalf("no state is whole, and Open returns %v", err)
	}
	backUp(t, newRun(c, place))
	wantIntact(t, c, place)
}

func TestCutLogFileIsStoredAgain(t *testing.T) {
	c, whole := smallBackup(t)
	b := reopened(t, whole)
	for _, l := range b.logs {
		if l.Index < b.newestState().Index {
			continue
		}
		place := whole.clone()
		place.files[l.name()] = place.files[l.name()][:30]
		if err := restoreNewest(t, c, place); err != nil {
			_, advice, _ := strings.Cut(err.Error(), "--until ")
			var until Until
			fmt.Sscan(advice, &until.Index)
			if _, failure := reopened(t, place).At(t.Context(), until); failure != nil {
				t.Errorf("the advice in %q fails: %v", err, failure)
			}
		}
		backUp(t, newRun(c, place))
		wantIntact(t, c, place)
		if !slices.Equal(place.names(), whole.names()) {
			t.Errorf("with a cut %s, the place has %q", l.name(), place.names())
		}
	}
}

func TestNewestLogFileWithAChangedByteIsStoredAgain(t *testing.T) {
	c, place := smallBackup(t)
	content := place.files[place.named(logSuffix)[4]]
	content[len(content)-1] ^= 1
	backUp(t, newRun(c, place))
	wantIntact(t, c, place)
}

// Release 0.3.0 has written several packs into a file.
func TestSizeOfALogFileWithSeveralPacks(t *testing.T) {
	c, place, l := newCluster(1), newPlace(), logFile{1, Point{Index: 6}}
	c.writes(5)
	first := wal.PackChain(nil, c.entries[:2]).Joined()
	content := slices.Concat(first, wal.PackChain(nil, c.entries[2:]).Joined())
	for length := range len(content) + 1 {
		place.files[l.name()] = content[:length]
		err := checkLogSize(t.Context(), place, l, int64(length))
		if endsWithPack := length == len(first) || length == len(content); isDamage(err) == endsWithPack {
			t.Errorf("with %d of %d bytes: %v", length, len(content), err)
		}
	}
}

func TestOldValueFilesAreReadAgainInTurn(t *testing.T) {
	c, place, run := thinBackup(t)
	name := nameOf(run.newestHead().values[0])
	place.files[name][0] ^= 1
	for states := 0; verify(t, place) != nil; states++ {
		if states == 100 {
			t.Fatalf("%s is still damaged", name)
		}
		c.tick()
		backUp(t, run)
	}
}

// tick appends an entry that changes only the time.
func (c *cluster) tick() {
	entry := fsm.AppendEntry(nil, nil)
	fsm.Stamp(entry, c.past[len(c.past)-1].ms+1000, c.rng.Uint64())
	c.append(raft.EntryCommand, entry)
}

// cutting is a Place that reports success, but keeps only a half of some files.
type cutting struct {
	*memory
	suffix string
}

func (p cutting) Put(ctx context.Context, name string, r io.Reader) error {
	err := p.memory.Put(ctx, name, r)
	if strings.HasSuffix(name, p.suffix) {
		p.files[name] = p.files[name][:len(p.files[name])/2]
	}
	return err
}

func TestStateThatIsNotWholeIsNoSuccessAndReplacesNothing(t *testing.T) {
	for _, suffix := range []string{thinSuffix, valuesSuffix} {
		c, place, run := thinBackup(t)
		before, done := place.names(), c.done
		c.writes(300)
		run.Place, run.Keep.States = cutting{place, suffix}, 1
		for range 2 {
			if err := run.Once(t.Context()); err == nil || c.done != done {
				t.Errorf("with a cut %s, the backup is reported as done: %v", suffix, err)
			}
		}
		for _, name := range before {
			if place.files[name] == nil {
				t.Errorf("with a cut %s, %s was deleted", suffix, name)
			}
		}
	}
}

func TestRetentionWithBrokenStates(t *testing.T) {
	state := func(index uint64) State { return State{Point: Point{index, int64(index) * 1000}} }
	c := &Catalogue{States: []State{state(20), state(40)}, broken: broken{states: []State{state(10), state(30)}}}
	for _, tt := range []struct {
		keep Retention
		want []string
	}{
		{Retention{States: 4}, nil},
		{Retention{States: 2}, []string{state(10).name()}},
		{Retention{States: 1}, []string{state(10).name(), state(20).name(), state(30).name()}},
		{Retention{Age: time.Hour}, nil},
		{Retention{Age: 5 * time.Second}, []string{state(10).name()}}, // the time 35 needs the state at 20
	} {
		if got := c.outdated(tt.keep, 1e9); !slices.Equal(got, tt.want) {
			t.Errorf("%+v: removed %q, want %q", tt.keep, got, tt.want)
		}
	}
}

func TestRestoreTakesTheStateBeforeADamagedOne(t *testing.T) {
	c, whole := smallBackup(t)
	name := whole.named(stateSuffix)[1]
	content := whole.files[name]
	changed := slices.Clone(content)
	changed[len(changed)-1] ^= 1
	for _, whole.files[name] = range [][]byte{content[:len(content)-1], changed} {
		replay, err := reopened(t, whole).At(t.Context(), Until{})
		if err != nil || replay.Store().Hash() != c.applier.Store().Hash() {
			t.Fatalf("the newest state is not restored: %v", err)
		}
		if damage := replay.Damage(); len(damage) != 1 || !strings.Contains(damage[0].Error(), name) {
			t.Errorf("the restore reports %v, want %s", damage, name)
		}
	}
}
