package valuefile

import (
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"redoubt/raft"
	"redoubt/wal"
)

// valuesScene has value files, and the values that a state needs.
type valuesScene struct {
	*Files
	t     *testing.T
	rng   *rand.Rand
	live  []Extent
	index uint64
}

const testFileBytes = 4000

func newValuesScene(t *testing.T, files wal.FS) *valuesScene {
	seed := rand.Uint64()
	t.Log("seed", seed)
	s := &valuesScene{t: t, rng: rand.New(rand.NewPCG(seed, 0))}
	s.open(wal.Dir{Path: t.TempDir(), FS: files})
	return s
}

func (s *valuesScene) check(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *valuesScene) open(d wal.Dir) {
	var err error
	s.Files, err = Open(d, Options{MinFileBytes: testFileBytes})
	s.check(err)
	s.t.Cleanup(s.Close)
}

// contentOf returns the value that the tests store at an extent.
func contentOf(e Extent) []byte { return bytes.Repeat([]byte{byte(e.Offset)}, e.Length) }

func (s *valuesScene) add(n int) {
	for range n {
		e, ok := s.Append(contentOf(Extent{s.Next() - s.Base(), 1 + s.rng.IntN(300)}))
		if !ok {
			s.t.Fatal("no room")
		}
		s.live = slices.Insert(s.live, s.rng.IntN(len(s.live)+1), e)
	}
}

func (s *valuesScene) snapshot() (wal.SnapshotFile, error) {
	s.index++
	w, err := s.CreateSnapshot(raft.SnapshotMeta{Index: s.index, Term: 1}, 0)
	s.check(err)
	for _, e := range s.live {
		fmt.Fprint(w, e.Offset)
		s.check(w.Omit(e))
	}
	return w.Commit()
}

func (s *valuesScene) clean() {
	file, err := s.snapshot()
	s.check(err)
	s.check(s.Clean(file, s.Next(), math.MaxInt64, func() bool { return false }))
}

// load is the start of a node.
func (s *valuesScene) load() error {
	s.Close()
	s.open(s.dir)
	file, _, err := s.dir.LatestSnapshot()
	s.check(err)
	r, err := file.Open()
	s.check(err)
	defer r.Close()
	s.check(s.Use(file))
	if _, err := io.Copy(io.Discard, s.StateOf(r)); err != nil {
		return err
	}
	return s.RemoveUnused()
}

func (s *valuesScene) wantValues(set *Set, extents []Extent) {
	s.t.Helper()
	defer set.Release()
	for _, e := range extents {
		if b, err := set.Read(e); err != nil || !bytes.Equal(b, contentOf(e)) {
			s.t.Fatalf("%v: %q, %v", e, b, err)
		}
	}
}

func (s *valuesScene) onDisk() (paths []string, size int64) {
	paths, _ = filepath.Glob(filepath.Join(s.folder(), "*"))
	for _, path := range paths {
		info, err := os.Stat(path)
		s.check(err)
		size += info.Size()
	}
	return paths, size
}

// The deleted values are few bytes, so no file is compacted for its garbage.
func TestIndexesForgetDeletedValues(t *testing.T) {
	s := newValuesScene(t, unsynced{wal.OS()})
	store := func(length int) Extent {
		e, _ := s.Append(contentOf(Extent{s.Next() - s.Base(), length}))
		return e
	}
	var long []Extent
	for range 3 {
		for i := range minNeedlessRuns {
			s.live = append(s.live, store(1))
			store(100)
			if i%100 == 0 {
				long = append(long, store(4000))
				s.live = append(s.live, long[len(long)-1])
			}
		}
		file, err := s.snapshot()
		s.check(err)
		s.check(s.Clean(file, s.Next(), 0, func() bool { return false }))
		s.live = slices.Clone(long)
		s.clean()
		s.check(s.load())
		s.wantValues(s.Hold(), long)
		runs := 0
		for _, f := range s.set.files {
			runs += len(f.starts)
		}
		if runs > len(long)+minNeedlessRuns {
			t.Fatalf("%d runs for %d values", runs, len(long))
		}
	}
}

func TestCleaningKeepsWhatIsNeededAndBoundsTheRest(t *testing.T) {
	s := newValuesScene(t, unsynced{wal.OS()})
	for range 40 {
		s.add(s.rng.IntN(200))
		view, ofView := s.Hold(), slices.Clone(s.live)
		s.live = s.live[s.rng.IntN(len(s.live)+1):]
		file, err := s.snapshot()
		s.check(err)
		next, ofSnapshot, liveBytes := s.Next(), slices.Clone(s.live), int64(0)
		s.add(s.rng.IntN(2) * 30) // no snapshot names these
		s.check(s.Clean(file, next, math.MaxInt64, func() bool { return false }))
		s.wantValues(view, ofView)
		s.wantValues(s.Hold(), s.live)
		if s.rng.IntN(3) == 0 {
			s.check(s.load())
			s.live = ofSnapshot
		}
		for _, e := range s.live {
			liveBytes += int64(e.stored())
		}
		if paths, size := s.onDisk(); size > 2*liveBytes+2*testFileBytes || int64(len(paths)) > 4+size/(testFileBytes/16) {
			t.Fatalf("%d files take %d bytes for %d", len(paths), size, liveBytes)
		}
	}
	s.live = nil
	s.clean()
	if s.Stats().Files > 0 {
		t.Errorf("%d files are left", s.Stats().Files)
	}
}

// fixedFree reports a free space that the test sets.
type fixedFree struct {
	wal.FS
	bytes *uint64
}

func (f fixedFree) FreeBytes(string) (uint64, error) { return *f.bytes, nil }

func TestCleaningJoinsOnlyAsManyFilesAsFit(t *testing.T) {
	freeBytes := uint64(1 << 40)
	s := newValuesScene(t, fixedFree{unsynced{wal.OS()}, &freeBytes})
	s.add(2000)
	s.live = slices.DeleteFunc(s.live, func(Extent) bool { return s.rng.IntN(8) > 0 })
	before := s.Stats().FileBytes
	freeBytes = uint64(s.dir.SegmentBytes() + s.LargestBytes()/2)
	s.clean()
	if after := s.Stats().FileBytes; after > before/3 {
		t.Errorf("%d of %d bytes are left", after, before)
	}
	s.wantValues(s.Hold(), s.live)
}

func TestDeletedFilesCountUntilTheyAreClosed(t *testing.T) {
	s := newValuesScene(t, unsynced{wal.OS()})
	s.add(100)
	view, release, fileBytes := s.Hold(), s.LeaseView(nil), s.Stats().FileBytes
	s.live = nil
	s.clean()
	withLease := s.ClosingBytes()
	release()
	withView := s.ClosingBytes()
	view.Release()
	s.check(s.Flush())
	if withLease != 0 || withView != fileBytes || s.ClosingBytes() != 0 {
		t.Errorf("of %d bytes, %d count with a lease, %d with a view, then %d", fileBytes, withLease, withView, s.ClosingBytes())
	}
}

func TestWithoutFilesACleaningReadsNoState(t *testing.T) {
	s := newValuesScene(t, unsynced{wal.OS()})
	s.check(s.Sweep(func(func(Extent) error) error { return errors.New("the state was read") }, s.Next()))
}

// The older snapshot names values that are gone. Its cleaning would need them, to merge files that are small by now.
func TestAnOlderSnapshotCleansNothing(t *testing.T) {
	s := newValuesScene(t, unsynced{wal.OS()})
	s.add(300)
	older, err := s.snapshot()
	s.check(err)
	next := s.Next()
	s.live = s.live[:100]
	s.clean()
	for s.fileBytes() < 8*smallFileDivisor*testFileBytes {
		s.add(1000)
		s.check(s.Flush())
	}
	s.check(s.Clean(older, next, math.MaxInt64, func() bool { return false }))
	s.wantValues(s.Hold(), s.live)
}

func TestSentSnapshotHasItsValues(t *testing.T) {
	s := newValuesScene(t, unsynced{wal.OS()})
	s.add(4000)
	var state, want bytes.Buffer
	for _, e := range s.live {
		fmt.Fprintf(&state, "%d%s", e.Offset, contentOf(e))
	}
	s.clean()
	encoder, _ := wal.EncodeSnapshot(&want, raft.SnapshotMeta{Index: 1, Term: 1}, 0)
	encoder.Write(state.Bytes())
	s.check(encoder.End())

	out, err := s.SendExpanded()
	s.check(err)
	file, release := out.Snapshot, out.Close
	defer release()
	raw, err := file.OpenRaw()
	s.check(err)
	defer raw.Close()
	s.live = nil
	s.clean() // the transfer outlasts the values
	if file.IsThin || file.Size != int64(want.Len()) {
		t.Fatalf("%+v, want %d bytes", file, want.Len())
	}
	for range 20 {
		from := s.rng.IntN(want.Len())
		got := make([]byte, s.rng.IntN(want.Len()-from+1))
		if _, err := raw.ReadAt(got, int64(from)); err != nil || !bytes.HasPrefix(want.Bytes()[from:], got) {
			t.Fatalf("%d bytes at %d differ: %v", len(got), from, err)
		}
	}
	if all, err := io.ReadAll(raw); err != nil || !bytes.Equal(all, want.Bytes()) {
		t.Errorf("the whole file differs: %v", err)
	}
}

func TestReaderOfASnapshotIsCountedAndCanBeEnded(t *testing.T) {
	for _, keptValues := range []int{0, 400} { // the files are deleted, or would be compacted
		s := newValuesScene(t, unsynced{wal.OS()})
		s.add(4000)
		s.clean()
		out, err := s.SendExpanded()
		s.check(err)
		file, release := out.Snapshot, out.Close
		raw, err := file.OpenRaw()
		s.check(err)
		s.EndReaders() // it holds nothing yet
		_, err = raw.Read(make([]byte, 100))
		s.check(err)

		before := s.Stats()
		s.live = s.live[:keptValues]
		s.clean()
		if held, now := s.HeldBytes(), s.Stats(); held < before.FileBytes/2 || now.CompactedBytes > before.CompactedBytes {
			t.Errorf("the reader holds %d bytes; before %+v, now %+v", held, before, now)
		}
		if counted := s.UnheldBytes() + s.HeldBytes(); counted > before.FileBytes*11/10 { // with the old snapshot
			t.Errorf("%d bytes are counted for files of %d", counted, before.FileBytes)
		}
		if s.NeedsCleaning(before.FileBytes / 8) {
			t.Error("the garbage of the reader makes another snapshot due")
		}
		s.EndReaders()
		if _, err := io.ReadAll(raw); !errors.Is(err, ErrReaderEnded) || !wal.IsTransient(file.Check()) {
			t.Errorf("after its end, the reader gets %v, and its check %v", err, file.Check())
		}
		s.clean()
		if held, now := s.HeldBytes(), s.Stats(); held > 0 || now.FileBytes > before.FileBytes/4 {
			t.Errorf("after its end, %d bytes are held: %+v", held, now)
		}
		s.check(raw.Close())
		release()
	}
}

func TestDamagedValueFilesAreRefused(t *testing.T) {
	flip := func(path string, at int) error {
		b, _ := os.ReadFile(path)
		b[(at+len(b))%len(b)] ^= 1
		return os.WriteFile(path, b, filePerm)
	}
	for name, damage := range map[string]func(path string) error{
		"its first byte": func(path string) error { return flip(path, 0) },
		"its last byte":  func(path string) error { return flip(path, -1) },
		"it is cut":      func(path string) error { return os.Truncate(path, 10) },
		"it is missing":  os.Remove,
		"it is renamed":  func(path string) error { return os.Rename(path, path+"~") },
	} {
		for _, kept := range []int{300, 100} { // with 100, the files are compacted
			s := newValuesScene(t, unsynced{wal.OS()})
			s.add(300)
			s.live = s.live[:kept]
			s.clean()
			paths, _ := s.onDisk()
			path := paths[max(0, slices.IndexFunc(paths, func(p string) bool { return strings.Contains(filepath.Base(p), "-") }))]
			s.check(damage(path))
			v, err := Open(s.dir, Options{})
			if err == nil {
				t.Cleanup(v.Close)
			}
			for i := 0; i < len(s.live) && err == nil; i++ {
				set := v.Hold()
				_, err = set.Read(s.live[i])
				set.Release()
			}
			if !errors.As(err, new(*wal.CorruptError)) {
				t.Errorf("%s, %d values: %v", name, kept, err)
			}
		}
	}
}

func TestAStartNoticesAMissingValueFile(t *testing.T) {
	s := newValuesScene(t, unsynced{wal.OS()})
	s.add(300)
	s.clean()
	paths, _ := s.onDisk()
	s.check(os.Remove(paths[3]))
	if err := s.load(); !errors.As(err, new(*wal.CorruptError)) {
		t.Error(err)
	}
}

// unsynced makes the tests quick. The simulator checks what a power cut leaves.
type unsynced struct{ wal.FS }

type unsyncedFile struct{ wal.File }

func (u unsynced) OpenFile(path string, flag int, perm fs.FileMode) (wal.File, error) {
	f, err := u.FS.OpenFile(path, flag, perm)
	return unsyncedFile{f}, err
}
func (unsynced) SyncDir(string) error { return nil }
func (unsyncedFile) Sync() error      { return nil }
func (unsyncedFile) Datasync() error  { return nil }

// failingValues fails the writes or the syncs of value files.
type failingValues struct {
	wal.FS
	write, sync *error
}

type failingValueFile struct {
	wal.File
	failingValues
}

func (v failingValues) OpenFile(path string, flag int, perm fs.FileMode) (wal.File, error) {
	f, err := v.FS.OpenFile(path, flag, perm)
	return failingValueFile{f, v}, err
}

func (f failingValueFile) WriteAt(b []byte, at int64) (int, error) {
	if *f.write != nil {
		return 0, *f.write
	}
	return f.File.WriteAt(b, at)
}

func (f failingValueFile) Datasync() error { return *f.sync }

func TestOnlyAWriteToAFullDiskIsRepeated(t *testing.T) {
	for _, test := range []struct {
		write, sync error
		isFinal     bool
	}{{write: syscall.ENOSPC}, {write: syscall.EIO, isFinal: true}, {sync: syscall.ENOSPC, isFinal: true}} {
		s := newValuesScene(t, failingValues{unsynced{wal.OS()}, &test.write, &test.sync})
		s.add(100)
		if _, err := s.snapshot(); err == nil || wal.IsTransient(err) == test.isFinal {
			t.Fatalf("%+v: the snapshot: %v", test, err)
		}
		if _, ok := s.Append([]byte("x")); ok {
			t.Errorf("%+v: a value is taken", test)
		}
		s.wantValues(s.Hold(), s.live)
		test.write, test.sync = nil, nil
		if _, err := s.snapshot(); errors.Is(err, wal.ErrPoisoned) != test.isFinal {
			t.Errorf("the next snapshot: %v", err)
		}
		s.wantValues(s.Hold(), s.live)
	}
}

func TestASnapshotWithoutKeysNeedsNoRoomForValues(t *testing.T) {
	for _, test := range []struct {
		write, sync error
		isWritten   bool
	}{{write: syscall.ENOSPC, isWritten: true}, {write: syscall.EIO}, {sync: syscall.ENOSPC}} {
		s := newValuesScene(t, failingValues{unsynced{wal.OS()}, &test.write, &test.sync})
		s.add(100)
		w, err := s.CreateSnapshot(raft.SnapshotMeta{Index: 9, Term: 1}, 0)
		if err != nil {
			t.Fatal(err)
		}
		w.NeedsNoValues = true
		if _, err := w.Commit(); (err == nil) != test.isWritten {
			t.Errorf("%+v: %v", test, err)
		}
	}
}

func TestValuesLeaveTheReserveFree(t *testing.T) {
	s := newValuesScene(t, wal.OS())
	s.SetReserve(1 << 62)
	if _, ok := s.Append([]byte("value")); ok {
		t.Error("a value takes the reserve")
	}
	s.SetReserve(1)
	s.add(1)
}

func TestValuesThatWaitForTheDiskLeaveTheReserveFree(t *testing.T) {
	s := newValuesScene(t, &freedByRemoval{FS: wal.OS(), freeBytes: 1<<20 + 10_000})
	s.SetReserve(1 << 20)
	taken := 0
	for range 20 {
		if _, ok := s.Append(make([]byte, 1000)); ok {
			taken++
		}
		s.SetReserve(1 << 20)
	}
	if taken != 10 {
		t.Errorf("it takes %d KB", taken)
	}
}

// freedByRemoval is full until a file is removed.
type freedByRemoval struct {
	wal.FS
	freeBytes uint64
}

func (f *freedByRemoval) FreeBytes(string) (uint64, error) { return f.freeBytes, nil }

func (f *freedByRemoval) Remove(name string) error {
	f.freeBytes = 1 << 30
	return f.FS.Remove(name)
}

// A follower removes its values, and appends those of a snapshot at once.
func TestRemovedValuesMakeRoomAtOnce(t *testing.T) {
	s := newValuesScene(t, &freedByRemoval{FS: wal.OS()})
	s.add(1)
	s.SetReserve(1 << 20)
	if err := s.RemoveAll(); err != nil {
		t.Fatal(err)
	}
	if _, ok := s.Append([]byte("value")); !ok {
		t.Error("there is no room")
	}
}

func TestOtherFilesAmongTheValuesAreLeftAlone(t *testing.T) {
	s := newValuesScene(t, wal.OS())
	s.add(1)
	s.check(s.Sync())
	for _, name := range []string{".nfs001", "notes.tmp"} {
		other := s.path(name)
		s.check(os.WriteFile(other, nil, filePerm))
		s.open(s.dir)
		s.check(s.RemoveUnused())
		_, err := os.Stat(other)
		s.check(err)
	}
}

// These bytes are frozen, see docs/dev/FORMATS.md.
func TestGoldenValues(t *testing.T) {
	s := newValuesScene(t, unsynced{wal.OS()})
	for _, length := range []int{2, 60, 3} {
		e, _ := s.Append(contentOf(Extent{s.Next(), length}))
		s.live = append(s.live, e)
	}
	s.live = slices.Delete(s.live, 1, 2)
	s.clean()
	s.Append([]byte("new"))
	s.check(s.Sync())
	paths, _ := s.onDisk()
	snapshot, _, _ := s.dir.LatestSnapshot()
	got := ""
	for _, path := range append(paths, snapshot.Path) {
		b, _ := os.ReadFile(path)
		got += fmt.Sprintf("%s\n%s", filepath.Base(path), hex.Dump(b))
	}
	if want, err := os.ReadFile("testdata/values.txt"); err != nil || got != string(want) {
		t.Errorf("%v; the files are:\n%s", err, got)
	}
}

func TestASweepFreesOnlyWhatNoStateAndNoSnapshotNeeds(t *testing.T) {
	for _, restarts := range []bool{false, true} {
		s := newValuesScene(t, unsynced{wal.OS()})
		s.add(100)
		s.clean()
		if restarts {
			s.check(s.load())
		}
		ofSnapshot := s.live
		s.live = nil
		s.add(2000)
		s.live = s.live[:5]
		ofView, next := slices.Clone(s.live), s.Next()
		s.add(100)
		s.check(s.Sync())
		s.check(s.Sweep(s.each(ofView), next))
		s.wantValues(s.Hold(), append(ofSnapshot, s.live...))
		if stats := s.Stats(); stats.FreedBytes < 3*stats.FileBytes {
			t.Errorf("%+v", stats)
		}
	}
}

// nameless fails a test if a file has a name while it is written. A crash would leave it for ever.
type nameless struct {
	wal.FS
	t *testing.T
}

type namelessFile struct {
	wal.File
	path string
	t    *testing.T
}

func (n nameless) OpenFile(path string, flag int, perm os.FileMode) (wal.File, error) {
	file, err := n.FS.OpenFile(path, flag, perm)
	return namelessFile{file, path, n.t}, err
}

func (f namelessFile) Sync() error {
	if _, err := os.Stat(f.path); err == nil {
		f.t.Errorf("%s has a name", f.path)
	}
	return f.File.Sync()
}

func TestScratchFilesAreSweptAndHaveNoNames(t *testing.T) {
	s := newValuesScene(t, nameless{unsynced{wal.OS()}, t})
	s.Files, _ = Open(s.dir, Options{MinFileBytes: testFileBytes, ScratchName: "scratch"})
	defer s.Close()
	for range 10 {
		s.add(1000)
		s.live = s.live[:100]
		s.check(s.Flush())
		s.check(s.Sweep(s.each(s.live), s.Next()))
		s.wantValues(s.Hold(), s.live)
		if names, _ := s.onDisk(); len(names) > 0 || s.Stats().FileBytes > 40_000 {
			t.Fatalf("%q, %+v", names, s.Stats())
		}
	}
}

func (s *valuesScene) each(extents []Extent) EachValue {
	return func(visit func(Extent) error) error {
		for _, e := range extents {
			s.check(visit(e))
		}
		return nil
	}
}

// A snapshot that is being written may need the older values, although no durable one names them.
func TestASweepFromAnOffsetLeavesAllOlderValues(t *testing.T) {
	s := newValuesScene(t, unsynced{wal.OS()})
	s.add(100)
	older, from := s.live, s.Next()-s.Base()
	s.live = nil
	s.add(2000)
	s.live = s.live[:5]
	s.check(s.SweepFrom(from, s.each(s.live)))
	s.wantValues(s.Hold(), append(older, s.live...))
	if stats := s.Stats(); stats.FreedBytes < 3*stats.FileBytes {
		t.Errorf("%+v", stats)
	}
}
