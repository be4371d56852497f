package backup

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"redoubt/fsm"
	"redoubt/internal/slow"
	"redoubt/wal"
)

// smallBackup has two states, and log files before, between and after them.
func smallBackup(t *testing.T) (*cluster, *memory) {
	c, place := newCluster(1), newPlace()
	for round := range 5 {
		c.writes(3)
		run := newRun(c, place)
		if round == 2 {
			run.StateEvery = time.Millisecond
		}
		backUp(t, run)
	}
	if b := reopened(t, place); len(b.States) != 2 || len(b.logs) != 5 {
		t.Fatalf("the backup has %q", place.names())
	}
	return c, place
}

// restoreNewest returns the error of a restore. A restore without an error must have the newest state.
func restoreNewest(t *testing.T, c *cluster, p Place) error {
	t.Helper()
	b, err := Open(t.Context(), p)
	if err != nil {
		return err
	}
	r, err := b.At(t.Context(), Until{})
	if err == nil && (r.Now().Index != c.newest() || r.Store().Hash() != c.applier.Store().Hash()) {
		t.Fatalf("restored %v without an error, but the cluster has entry %d", r.Now(), c.newest())
	}
	return err
}

func wantNewest(t *testing.T, c *cluster, p Place) {
	t.Helper()
	if err := restoreNewest(t, c, p); err != nil {
		t.Fatal(err)
	}
}

func wantIntact(t *testing.T, c *cluster, p Place) {
	t.Helper()
	wantNewest(t, c, p)
	if _, err := reopened(t, p).Verify(t.Context()); err != nil {
		t.Fatal(err)
	}
}

// Any set of files is deleted while a backup runs, or between two runs. A restore gives the newest state
// or refuses, as long as the last file is there. The next backup repairs the place.
func TestAnyFilesAreLost(t *testing.T) {
	slow.Test(t)
	c, whole := smallBackup(t)
	names := whole.names()
	last := reopened(t, whole).logs[4].name()
	for lost := range 4 << len(names) {
		isRunning, isCut := lost>>len(names)&1 == 1, lost>>len(names)&2 == 2
		c.cut = 0
		place, said := whole.clone(), ""
		run := newRun(c, place)
		if isRunning {
			backUp(t, run)
		}
		for i, name := range names {
			if lost>>i&1 == 1 {
				delete(place.files, name)
			}
		}
		isBroken := isRunning
		if place.files[last] != nil {
			isBroken = restoreNewest(t, c, place) != nil
		}
		if isCut {
			c.cut = c.newest()
		}
		before := place.names()
		run.Say = func(format string, _ ...any) { said += format }
		if err := run.Once(t.Context()); err != nil {
			t.Fatalf("with %q: %v", before, err)
		}
		if isBroken && !strings.Contains(said, "LOST") || place.files[aboutName] == nil {
			t.Fatalf("with %q: the backup says %q, and leaves %q", before, said, place.names())
		}
		wantNewest(t, c, place)
	}
}

// A rule of a bucket deletes the oldest files, and may have begun with BACKUP.
func TestOldFilesAreDeleted(t *testing.T) {
	c, place := smallBackup(t)
	b := reopened(t, place)
	for _, name := range []string{aboutName, b.States[0].name(), b.logs[0].name(), b.logs[1].name(), b.logs[2].name()} {
		delete(place.files, name)
		wantIntact(t, c, place)
		next := place.clone()
		backUp(t, newRun(c, next))
		wantIntact(t, c, next)
	}
}

// A backup with many files does not list them each time, and still sees at once that its place is empty.
func TestLargePlaceIsEmptied(t *testing.T) {
	c, place := newCluster(1), newPlace()
	run := newRun(c, place)
	backUp(t, run)
	for i := range uint64(10 * namesPerRequest) {
		run.known.logs = append(run.known.logs, logFile{1, Point{1, int64(i)}})
	}
	clear(place.files)
	backUp(t, run)
	wantIntact(t, c, place)
}

func TestDirectoryIsRemoved(t *testing.T) {
	c, place := newCluster(1), directory(t.TempDir()+"/backup")
	run := newRun(c, place)
	for range 2 {
		c.writes(3)
		backUp(t, run)
		wantIntact(t, c, place)
		if err := os.RemoveAll(string(place)); err != nil {
			t.Fatal(err)
		}
	}
}

func TestBackupWithoutItsFileHasItsDatabases(t *testing.T) {
	c, place := newClusterWith(1, 3), newPlace()
	c.writes(3)
	backUp(t, newRun(c, place))
	delete(place.files, aboutName)
	if r, err := reopened(t, place).At(t.Context(), Until{}); err != nil || r.Databases() != 3 {
		t.Error(err)
	}
}

// byteStep is the distance between two cuts.
func byteStep() int {
	if testing.Short() {
		return 13
	}
	return 1
}

// Each file is cut after each byte. Verify names it. A restore gives the newest state or names it. The next backup
// makes the newest state restorable, whether or not the nodes still have the log.
func TestFileIsCutAfterAnyByte(t *testing.T) {
	c, whole := smallBackup(t)
	for name, content := range whole.files {
		for length := 0; length < len(content); length += byteStep() {
			place := whole.clone()
			place.files[name] = content[:length]
			for i, err := range []error{verify(t, place), restoreNewest(t, c, place)} {
				if (i == 0 || err != nil) && !(isDamage(err) && strings.Contains(err.Error(), name)) {
					t.Fatalf("%s has %d bytes, step %d: %v", name, length, i, err)
				}
			}
			for _, c.cut = range []uint64{c.newest(), 0} {
				next := place.clone()
				backUp(t, newRun(c, next))
				wantNewest(t, c, next)
			}
		}
	}
}

var errBroken = errors.New("the connection has broken")

// breaking is a Place whose connection breaks after a number of bytes. An upload may succeed although
// its reply is lost.
type breaking struct {
	*memory
	left int
}

func (b *breaking) spend(n int) error {
	b.left -= n
	if b.left < 0 {
		return errBroken
	}
	return nil
}

func (b *breaking) List(ctx context.Context) (map[string]int64, error) {
	sizes, _ := b.memory.List(ctx)
	return sizes, b.spend(1)
}

func (b *breaking) Put(ctx context.Context, name string, r io.Reader) error {
	data, err := io.ReadAll(r)
	if err = errors.Join(err, b.spend(len(data))); err != nil {
		return err
	}
	b.files[name] = data
	return b.spend(1)
}

func (b *breaking) Get(_ context.Context, name string) (io.ReadCloser, error) {
	data, had := b.files[name], max(0, b.left)
	if err := b.spend(len(data)); err != nil {
		return io.NopCloser(io.MultiReader(bytes.NewReader(data[:had]), failing{err})), nil
	}
	return io.NopCloser(bytes.NewReader(data)), nil
}

func (b *breaking) Remove(_ context.Context, name string) error {
	delete(b.files, name)
	return b.spend(1)
}

func TestConnectionToThePlaceBreaksAfterAnyByte(t *testing.T) {
	slow.Test(t)
	c, whole := smallBackup(t)
	for left, isCut := 0, true; isCut; left += byteStep() {
		place := &breaking{whole, left}
		if err := restoreNewest(t, c, place); err != nil && !errors.Is(err, errBroken) {
			t.Fatalf("restore, after %d bytes: %v", left, err)
		}
		isCut = place.left < 0
	}
	c.writes(3)
	for _, before := range []*memory{newPlace(), whole} {
		for left, isCut := 0, true; isCut; left += byteStep() {
			place := &breaking{before.clone(), left}
			run := newRun(c, place)
			run.StateEvery, run.Keep = time.Millisecond, Retention{States: 2}
			if err := run.Once(t.Context()); err != nil && !errors.Is(err, errBroken) {
				t.Fatalf("backup, after %d bytes: %v", left, err)
			}
			isCut, place.left = place.left < 0, 1<<30
			backUp(t, run)
			wantIntact(t, c, place.memory)
		}
	}
}

// The preview has stored no history id, and its log files do not overlap.
func TestBackupOfThePreview(t *testing.T) {
	c, place := newCluster(1), newPlace()
	c.writes(5)
	stream, _ := c.State(t.Context(), nil)
	first := c.newest() + 1
	c.writes(5)
	file := logFile{first, Point{c.newest(), c.applier.Store().Date()}}
	if err := errors.Join(about{Version: 1, Cluster: "c1", Databases: fsm.DefaultDatabases}.store(t.Context(), place),
		place.Put(t.Context(), stream.State.name(), stream),
		place.Put(t.Context(), file.name(), bytes.NewReader(wal.PackChain(nil, c.entries[first-1:]).Joined()))); err != nil {
		t.Fatal(err)
	}
	wantIntact(t, c, place)
	other := newCluster(2)
	other.writes(50)
	other.cut = other.newest()
	before := place.names()
	if err := newRun(other, place).Once(t.Context()); !errors.Is(err, ErrForeign) || !slices.Equal(place.names(), before) {
		t.Errorf("another cluster: %v", err)
	}
	c.writes(5)
	backUp(t, newRun(c, place))
	wantIntact(t, c, place)
}
