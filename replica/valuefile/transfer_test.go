package valuefile

import (
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"redoubt/internal/slow"
	"redoubt/wal"
)

func never() bool { return false }

// transfer sends up to maxBytes of the newest snapshot of s. It reports whether that was all.
func (s *valuesScene) transfer(to *valuesScene, maxBytes int64) (sentBytes int64, isDone bool, err error) {
	out, err := s.Send(never)
	if err != nil {
		return 0, false, err
	}
	defer out.Close()
	raw, err := out.Snapshot.OpenRaw()
	s.check(err)
	in, err := to.Receive(out.Snapshot.ID, out.Snapshot.Meta, out.Snapshot.Size, out.Values)
	s.check(err)
	defer in.Close()
	missing, err := io.ReadAll(io.LimitReader(out.Missing(raw, in.Stored()), maxBytes))
	if err != nil {
		return 0, false, out.Check()
	}
	for chunk := range slices.Chunk(missing, 1+s.rng.IntN(2*testFileBytes)) {
		if err := in.Append(chunk, in.offset); err != nil {
			return 0, false, err
		}
	}
	if _, err = in.Commit(); errors.Is(err, wal.ErrSnapshotOffset) {
		return int64(len(missing)), false, nil
	}
	return int64(len(missing)), err == nil, err
}

// twoScenes returns a sender with appended and compacted files, and a receiver with other values at the same offsets.
func twoScenes(t *testing.T, files wal.FS) (from, to *valuesScene) {
	from, to = newValuesScene(t, unsynced{wal.OS()}), newValuesScene(t, files)
	to.add(200)
	to.clean()
	from.index = 10
	from.add(600)
	from.live = from.live[:200]
	from.clean()
	from.add(200)
	from.clean()
	return from, to
}

func TestATransferGoesOnAfterAnyBreak(t *testing.T) {
	from, to := twoScenes(t, unsynced{wal.OS()})
	allBytes, sentBytes := from.Stats().FileBytes, int64(0)
	for isDone := false; !isDone; {
		switch from.rng.IntN(3) {
		case 0:
			to.check(errors.Join(to.load(), to.RemoveAbandoned()))
		case 1:
			from.check(from.load())
		case 2:
			if sentBytes < allBytes*3/4 {
				_, err := from.snapshot()
				from.check(err)
			}
		}
		to.wantValues(to.Hold(), to.live)
		bytes, done, err := from.transfer(to, from.rng.Int64N(allBytes/5))
		from.check(err)
		if sentBytes < allBytes && !done && to.StagedBytes() != min(allBytes, sentBytes+bytes) {
			t.Fatalf("after %d bytes, %d are stored", sentBytes+bytes, to.StagedBytes())
		}
		sentBytes, isDone = sentBytes+bytes, done
	}
	to.check(to.load())
	to.wantValues(to.Hold(), from.live)
	if _, bytes := to.onDisk(); bytes != allBytes {
		t.Errorf("the receiver has %d bytes, the sender %d", bytes, allBytes)
	}
}

func TestReceivedFilesReplaceTheOwnOnesOnlyAtTheLoad(t *testing.T) {
	from, to := twoScenes(t, unsynced{wal.OS()})
	own, _, _ := to.dir.LatestSnapshot()
	_, _, err := from.transfer(to, math.MaxInt64)
	to.check(err)
	out, err := to.Send(never)
	to.check(err)
	out.Close()
	if out.Snapshot.ID != own.ID {
		t.Errorf("the node would send %s without its files", out.Snapshot.ID)
	}

	to.add(20) // these are not written yet
	view, next := to.Hold(), to.Next()
	received, _, _ := to.dir.LatestSnapshot()
	to.check(to.Use(received))
	to.check(to.Clean(own, next, 0, never)) // it comes late
	to.check(to.Sync())
	if view.Base()+next > to.Base() {
		t.Error("a cache would mix the values")
	}
	to.wantValues(view, to.live)
	to.wantValues(to.Hold(), from.live)
}

func TestFilesOfASnapshotThatIsNeverLoadedAreDeleted(t *testing.T) {
	for _, maxBytes := range []int64{3 * testFileBytes / 2, math.MaxInt64} {
		from, to := twoScenes(t, unsynced{wal.OS()})
		_, _, err := from.transfer(to, maxBytes)
		to.check(err)
		to.index = from.index
		own, err := to.snapshot()
		to.check(errors.Join(err, to.dir.RemoveReplacedSnapshots(own, 1), to.RemoveAbandoned()))
		if staged, _ := to.listStaged(); len(staged) > 0 {
			t.Errorf("%v are left", staged)
		}
	}
}

// crashing fails all renames and removals after some.
type crashing struct {
	wal.FS
	left int
}

func (c *crashing) step(do func() error) error {
	c.left--
	if c.left < 0 {
		return syscall.EIO
	}
	return do()
}

func (c *crashing) Rename(old, new string) error {
	return c.step(func() error { return c.FS.Rename(old, new) })
}
func (c *crashing) Remove(path string) error {
	return c.step(func() error { return c.FS.Remove(path) })
}

// orderedNames refuses a new name while another directory has one that is not durable.
type orderedNames struct {
	unsynced
	changedDir string
}

func (o *orderedNames) Rename(old, new string) error {
	if o.changedDir != "" && o.changedDir != filepath.Dir(new) {
		return fmt.Errorf("%s may be durable before the names in %s", new, o.changedDir)
	}
	o.changedDir = filepath.Dir(new)
	return o.FS.Rename(old, new)
}

func (o *orderedNames) SyncDir(path string) error {
	if path == o.changedDir {
		o.changedDir = ""
	}
	return nil
}

func TestReceivedNamesAreDurableBeforeTheirSnapshot(t *testing.T) {
	from, to := twoScenes(t, &orderedNames{unsynced: unsynced{wal.OS()}})
	_, _, err := from.transfer(to, math.MaxInt64)
	to.check(err)
}

func TestTheReplacementOfFilesMayEndAtAnyStep(t *testing.T) {
	for steps, isDone := 0, false; !isDone; steps++ {
		files := &crashing{unsynced{wal.OS()}, math.MaxInt}
		from, to := twoScenes(t, files)
		_, _, err := from.transfer(to, math.MaxInt64)
		to.check(err)
		received, _, _ := to.dir.LatestSnapshot()
		files.left = steps
		isDone = to.Use(received) == nil
		files.left = math.MaxInt
		to.check(to.load())
		to.wantValues(to.Hold(), from.live)
	}
}

// A damaged value stops the sender. Damaged garbage, a lost list of hashes or a damaged copy costs another attempt.
func TestNoDamageTravels(t *testing.T) {
	slow.Test(t)
	for round := range 90 {
		from, to := twoScenes(t, unsynced{wal.OS()})
		paths, _ := from.onDisk()
		switch round % 3 {
		case 0:
			from.check(errors.Join(os.WriteFile(filepath.Join(from.dir.Path, "HASHES"), nil, filePerm), from.load()))
		case 1:
			_, _, err := from.transfer(to, 3)
			from.check(err)
			paths, _ = filepath.Glob(to.path("*" + partialSuffix))
		}
		path := paths[from.rng.IntN(len(paths))]
		b, _ := os.ReadFile(path)
		b[from.rng.IntN(len(b))] ^= 1
		from.check(os.WriteFile(path, b, filePerm))
		if _, isDone, _ := from.transfer(to, math.MaxInt64); isDone && round%3 > 0 {
			t.Fatalf("nobody has noticed the damage of %s", path)
		}
		_, isDone, err := from.transfer(to, math.MaxInt64)
		if damage, ok := errors.AsType[*wal.CorruptError](err); ok && damage.File == path && round%3 != 1 {
			continue
		} else if !isDone {
			t.Fatal(err)
		}
		to.check(to.load())
		to.wantValues(to.Hold(), from.live)
	}
}

func TestHashesSurviveARestartButNoOtherSnapshot(t *testing.T) {
	s, _ := twoScenes(t, unsynced{wal.OS()})
	hashed := func() int {
		s.check(s.load())
		return len(slices.DeleteFunc(slices.Clone(s.set.files), func(f *valueFile) bool { return !f.hasHash }))
	}
	if n := hashed(); n != s.Stats().Files {
		t.Errorf("%d of %d files have a hash", n, s.Stats().Files)
	}
	path := filepath.Join(s.dir.Path, "HASHES")
	old, _ := os.ReadFile(path)
	_, err := s.snapshot() // as if it had not stored their hashes
	s.check(errors.Join(err, os.WriteFile(path, old, filePerm)))
	if n := hashed(); n > 0 {
		t.Errorf("%d files have a hash from another snapshot", n)
	}
}

func TestManifestsAreUntrusted(t *testing.T) {
	const first, hash = "0000000000000001", "_00000000000000ff"
	for text, isValid := range map[string]bool{
		"": true,
		first + "_9" + hash + " 000000000000000a-00000000000000ff_5" + hash: true,
		first + "_10" + hash + " 000000000000000a_5" + hash:                 false,
		"../IDENTITY_9" + hash:                false,
		first + "_0" + hash:                   false,
		first + "_9000000000000000000" + hash: false,
		"ffffffffffffffff_9" + hash:           false,
		first + "-" + first + "_9" + hash:     false,
	} {
		if m, err := ParseManifest(text); (err == nil) != isValid || isValid && m.String() != text {
			t.Errorf("%q: %v, %v", text, m, err)
		}
	}
}

// These names are frozen, see docs/dev/FORMATS.md.
func TestGoldenNames(t *testing.T) {
	from, to := newValuesScene(t, unsynced{wal.OS()}), newValuesScene(t, unsynced{wal.OS()})
	e, _ := from.Append([]byte("value"))
	from.live = append(from.live, e)
	from.clean()
	_, _, err := from.transfer(to, math.MaxInt64)
	to.check(err)
	names, _ := to.dir.FS.ReadDir(to.folder())
	const snapshot = "00000000000000000001-00000000000000000001-0000000000000000"
	const want = snapshot + ".0000000000000001_9_5e1a52859f1d3f63 " + snapshot + ".replace"
	if got := strings.Join(names, " "); got != want {
		t.Error(got)
	}
}
