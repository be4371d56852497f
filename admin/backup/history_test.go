package backup

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"redoubt/fsm"
	"redoubt/internal/slow"
)

func (c *cluster) writes(count int) {
	for range count {
		c.write()
	}
}

func newPlace() *memory { return &memory{files: map[string][]byte{}} }

func (m *memory) clone() *memory { return &memory{files: maps.Clone(m.files)} }

func (m *memory) names() []string { return slices.Sorted(maps.Keys(m.files)) }

// fork returns a cluster that starts from a copy of the data at an index, with the same terms.
func (c *cluster) fork(index uint64) *cluster {
	other := newCluster(c.rng.Uint64())
	for _, e := range c.entries[1:index] {
		other.term = e.Term
		other.append(e.Type, e.Data)
		if data, ok := c.commands[e.Index]; ok {
			other.commands[e.Index] = data
		}
	}
	other.logsCommands = c.logsCommands
	return other
}

// A cluster with the same id and other data never writes to a place, however long its log is. This
// also holds if the file BACKUP is missing.
func TestAnotherHistoryIsRefused(t *testing.T) {
	slow.Test(t)
	for seed := range uint64(300) {
		rng := rand.New(rand.NewPCG(seed, 3))
		c, place := newCluster(seed), newPlace()
		run := newRun(c, place)
		c.writes(5)
		copied := c.newest()
		for range 1 + rng.IntN(3) {
			c.writes(4 + rng.IntN(3))
			backUp(t, run)
		}
		other := c.fork(copied)
		isAnew := rng.IntN(2) == 0
		if isAnew {
			other = newCluster(seed + 1000)
		}
		other.writes(rng.IntN(25))
		if rng.IntN(3) == 0 && (isAnew || other.newest() < c.newest()) { // otherwise only a gap would show it
			other.cut = other.newest()
		}
		if rng.IntN(2) == 0 {
			delete(place.files, aboutName)
		}
		if rng.IntN(2) == 0 {
			run = newRun(c, place)
		}
		before := place.names()
		run.Source = other
		if err := run.Once(t.Context()); !errors.Is(err, ErrForeign) || !slices.Equal(place.names(), before) || other.done != 0 {
			t.Fatalf("seed %d: %v; the place had %q and has %q", seed, err, before, place.names())
		}
		run.Source = c
		c.write()
		backUp(t, run)
		wantNewest(t, c, place)
	}
}

func TestOlderTermAfterAGapIsRefused(t *testing.T) {
	c, place := newCluster(1), newPlace()
	c.writes(5)
	other := c.fork(c.newest())
	c.term += 100
	c.writes(5)
	backUp(t, newRun(c, place))
	other.writes(50)
	other.cut = other.newest()
	if err := newRun(other, place).Once(t.Context()); !errors.Is(err, ErrForeign) {
		t.Errorf("got %v", err)
	}
}

// Somebody copies a file of another backup into a place, or all of them.
func TestMixIsNoticed(t *testing.T) {
	for seed := range uint64(40) {
		c := newCluster(seed)
		c.writes(5)
		other := c.fork(c.newest())
		if seed%2 == 0 {
			other = newCluster(seed + 1000)
			other.writes(5)
		}
		place, foreign := newPlace(), newPlace()
		for range 3 {
			c.writes(6)
			other.writes(6)
			backUp(t, newRun(c, place))
			backUp(t, newRun(other, foreign))
		}
		other.writes(6)
		backUp(t, newRun(other, foreign))
		copies := [][]string{foreign.names()}
		for _, name := range foreign.names() {
			if strings.HasSuffix(name, logSuffix) || strings.HasSuffix(name, stateSuffix) && seed%2 == 0 {
				copies = append(copies, []string{name})
			}
		}
		for _, names := range copies {
			mix := place.clone()
			for _, name := range names {
				mix.files[name] = foreign.files[name]
			}
			b := reopened(t, mix)
			if _, err := b.At(t.Context(), Until{}); !errors.Is(err, ErrMixed) {
				t.Fatalf("seed %d, with %q: the restore returns %v", seed, names, err)
			}
			if _, err := b.Verify(t.Context()); !errors.Is(err, ErrMixed) {
				t.Fatalf("seed %d, with %q: verify returns %v", seed, names, err)
			}
		}
	}
}

// The first backup may be older than the first write.
func TestBackupOfAnEmptyCluster(t *testing.T) {
	c, place := newCluster(1), newPlace()
	backUp(t, newRun(c, place))
	c.writes(5)
	backUp(t, newRun(c, place))
	wantNewest(t, c, place)
	other := newCluster(2)
	other.writes(50)
	other.cut = other.newest()
	if err := newRun(other, place).Once(t.Context()); !errors.Is(err, ErrForeign) {
		t.Errorf("got %v", err)
	}
}

func TestHistoryOfARestoredState(t *testing.T) {
	c, place := newCluster(1), newPlace()
	c.writes(5)
	backUp(t, newRun(c, place))
	b := reopened(t, place)
	replay, err := b.At(t.Context(), Until{})
	want := fmt.Sprint(c.applier.Store().History(), fsm.DefaultDatabases)
	if err != nil || fmt.Sprint(replay.Store().History(), replay.Databases()) != want || fmt.Sprint(b.about.History, b.about.Databases) != want {
		t.Errorf("got %+v, %v, want %s", b.about, err, want)
	}
}
