package backup

import (
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"redoubt/fsm"
	"redoubt/internal/slow"
	"redoubt/raft"
	"redoubt/wal"
)

// TestRestoreAnyMoment: a restored state is always a state that the cluster really had at that
// time, no matter what happened between the backups.
func TestRestoreAnyMoment(t *testing.T) {
	slow.Test(t)
	for round := range 36 {
		seed := rand.Uint64()
		c := newCluster(seed)
		if round >= 30 {
			c.useValueFiles(t)
		}
		rng := rand.New(rand.NewPCG(seed, 2))
		place := &memory{files: map[string][]byte{}, fails: func() bool { return rng.IntN(8) == 0 }}
		run, gaps := newRun(c, place), 0
		run.StateEvery = time.Duration(rng.IntN(60)) * time.Second
		run.Say = func(format string, _ ...any) {
			if strings.HasPrefix(format, "GAP") {
				gaps++
			}
		}
		if rng.IntN(2) == 0 {
			run.Keep = Retention{Age: 30 * time.Second}
		}
		for range 40 {
			for range rng.IntN(60) {
				c.write()
			}
			switch rng.IntN(10) {
			case 0:
				c.cut = c.newest() - min(c.newest(), uint64(rng.IntN(5)))
			case 1:
				run.known = nil // as after a restart of the process
			}
			if err := run.Once(t.Context()); err != nil && !errors.Is(err, errFull) {
				t.Fatalf("seed %d: %v", seed, err)
			}
		}
		place.fails = nil
		backUp(t, run)
		b := reopened(t, place)
		if c.done != c.newest() || b.end().Index != c.newest() {
			t.Fatalf("seed %d: backed up to %v of %d entries, reported as done: %d", seed, b.end(), c.newest(), c.done)
		}
		if n := len(b.Ranges()); n > gaps+1 {
			t.Fatalf("seed %d: %d ranges, but only %d gaps were announced", seed, n, gaps)
		}
		if _, err := b.Verify(t.Context()); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		for range 20 {
			checkMoment(t, seed, c, b, uint64(1+rng.IntN(len(c.entries))))
		}
	}
}

// checkMoment restores the state after an entry, and the state at the time of this entry.
func checkMoment(t *testing.T, seed uint64, c *cluster, b *Backup, index uint64) {
	t.Helper()
	isThere := slices.ContainsFunc(b.Ranges(), func(r Range) bool { return r.States[0].Index <= index && index <= r.End.Index })
	r, err := b.At(t.Context(), Until{Index: index})
	switch {
	case !isThere && err == nil:
		t.Fatalf("seed %d: entry %d is in no range, and was restored", seed, index)
	case !isThere:
		return
	case err != nil:
		t.Fatalf("seed %d: entry %d: %v", seed, index, err)
	case r.Now() != (Point{index, c.past[index].ms}) || r.Store().Hash() != c.past[index].hash:
		t.Fatalf("seed %d: entry %d: got %v, %x, want %v", seed, index, r.Now(), r.Store().Hash(), c.past[index])
	}
	ms := c.past[index].ms
	last := index
	for last < c.newest() && c.past[last+1].ms <= ms {
		last++
	}
	if r, err = b.At(t.Context(), Until{Ms: ms}); err != nil {
		return // the moment is one of a gap
	}
	isEnd := slices.ContainsFunc(b.Ranges(), func(other Range) bool { return r.Now() == other.End }) // further entries of the same time may be in a gap
	if !isEnd && r.Store().Hash() != c.past[last].hash {
		t.Fatalf("seed %d: at %d the state is that of %v, want entry %d", seed, ms, r.Now(), last)
	}
}

// TestDamage changes every file of a backup in many places. All damage must be found.
func TestDamage(t *testing.T) {
	c, place := newCluster(1), &memory{files: map[string][]byte{}}
	run := newRun(c, place)
	run.StateEvery = 20 * time.Second
	for range 5 {
		for range 60 {
			c.write()
		}
		backUp(t, run)
	}
	verify := func() error {
		b, err := Open(t.Context(), place)
		if err != nil {
			return err
		}
		_, err = b.Verify(t.Context())
		return err
	}
	if err := verify(); err != nil {
		t.Fatal(err)
	}
	for _, name := range place.names() {
		whole := place.files[name]
		for at := 0; at < len(whole); at += 1 + len(whole)/12 {
			changed := slices.Clone(whole)
			changed[at] ^= 0x10
			for what, content := range map[string][]byte{"changed": changed, "cut": whole[:at]} {
				place.files[name] = content
				var damage *wal.CorruptError
				if err := verify(); !errors.As(err, &damage) || damage.File != name {
					t.Errorf("%s is %s at %d: got %v", name, what, at, err)
				}
			}
		}
		place.files[name] = whole
	}
	logs := reopened(t, place).logs
	delete(place.files, logs[1].name())
	if err, ranges := verify(), reopened(t, place).Ranges(); err == nil && len(ranges) < 2 {
		t.Errorf("%s is missing, but there is no error", logs[1].name())
	}
}

func TestRetention(t *testing.T) {
	state := func(index uint64, ms int64) State { return State{Point: Point{index, ms}} }
	log := func(first, last uint64, ms int64) logFile { return logFile{first, Point{last, ms}} }
	c := &Catalogue{
		States: []State{state(10, 10_000), state(20, 20_000), state(30, 30_000)},
		logs:   []logFile{log(11, 15, 15_000), log(16, 22, 22_000), log(23, 40, 40_000)},
	}
	for _, tt := range []struct {
		keep Retention
		want []string
	}{
		{Retention{}, nil},
		{Retention{States: 3}, nil},
		{Retention{States: 2}, []string{c.States[0].name(), c.logs[0].name()}},
		{Retention{States: 1}, []string{c.States[0].name(), c.States[1].name(), c.logs[0].name(), c.logs[1].name()}},
		{Retention{Age: time.Hour}, nil},
		{Retention{Age: 15 * time.Second}, []string{c.States[0].name(), c.logs[0].name()}}, // the time 25 needs the state at 20
		{Retention{Age: time.Millisecond}, []string{c.States[0].name(), c.States[1].name(), c.logs[0].name(), c.logs[1].name()}},
	} {
		if got := c.outdated(tt.keep, 1e9); !slices.Equal(got, tt.want) {
			t.Errorf("%+v: removed %q, want %q", tt.keep, got, tt.want)
		}
	}
}

// TestOneClusterOnly: a backup of one cluster does not accept the log of another one.
func TestOneClusterOnly(t *testing.T) {
	c, place := newCluster(1), &memory{files: map[string][]byte{}}
	backUp(t, newRun(c, place))
	run := newRun(c, place)
	run.Source = renamed{c}
	if err := run.Once(t.Context()); !errors.Is(err, ErrForeign) {
		t.Errorf("got %v", err)
	}
}

type renamed struct{ *cluster }

func (r renamed) After(ctx context.Context, index uint64) (*Page, error) {
	p, err := r.cluster.After(ctx, index)
	p.Cluster = "c2"
	return p, err
}

// TestWrite writes a data directory, which a node can open. It never overwrites an existing one.
func TestWrite(t *testing.T) {
	c := newCluster(1)
	if term := restoredTerm(t, c); term != c.term {
		t.Errorf("the node begins in term %d, the backup ends in term %d", term, c.term)
	}
}

func TestRestoreEndsAForgedTerm(t *testing.T) {
	c := newCluster(1)
	c.term = 1 << 61
	if term := restoredTerm(t, c); term != 1 {
		t.Errorf("the node begins in term %d", term)
	}
}

// restoredTerm writes to c, restores its backup, and returns the term of the new data directory.
func restoredTerm(t *testing.T, c *cluster) uint64 {
	place := &memory{files: map[string][]byte{}}
	for range 100 {
		c.write()
	}
	backUp(t, newRun(c, place))
	replay, err := reopened(t, place).At(t.Context(), Until{})
	if err != nil {
		t.Fatal(err)
	}
	dir := wal.Dir{Path: t.TempDir() + "/new/data", FS: wal.OS()}
	id := wal.Identity{ClusterID: strings.Repeat("0", 32), NodeID: "n1", Incarnation: 7, Databases: fsm.DefaultDatabases}
	id.Bootstrap.Members = []raft.Member{{ID: "n1", Role: raft.Voter, Addr: "h:1", PeerAddr: "h:2", Incarnation: 7}}
	if err := replay.Write(dir, id); err != nil {
		t.Fatal(err)
	}
	if err := replay.Write(dir, id); !errors.Is(err, wal.ErrNotEmpty) {
		t.Errorf("a second time: %v", err)
	}
	log, found, err := wal.Open(dir, id, wal.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	if found.Snapshot.Index != c.newest() {
		t.Errorf("the node begins with %+v, the backup ends with entry %d", found.Snapshot, c.newest())
	}
	return max(found.Snapshot.Term, found.HardState.Term)
}

// smallPlace is a place with room for a few files.
type smallPlace struct {
	*memory
	maxFiles int
}

func (p smallPlace) Put(ctx context.Context, name string, r io.Reader) error {
	if _, exists := p.files[name]; !exists && len(p.files) >= p.maxFiles {
		return syscall.ENOSPC
	}
	return p.memory.Put(ctx, name, r)
}

func TestAShorterRetentionFreesAFullPlace(t *testing.T) {
	c, place := newCluster(1), smallPlace{&memory{files: map[string][]byte{}}, 12}
	run := newRun(c, place)
	run.StateEvery, run.Keep = time.Millisecond, Retention{States: 100}
	for err := error(nil); err == nil; err = run.Once(t.Context()) {
		c.write()
	}
	run.Keep = Retention{States: 1}
	backUp(t, run)
	if end := reopened(t, place).end(); end.Index != c.newest() {
		t.Errorf("the backup ends at %v, and the log at %d", end, c.newest())
	}
}
