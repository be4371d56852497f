package backup

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"redoubt/admin/convert"
	"redoubt/raft"
	"redoubt/wal"
)

// The real converter needs the history of the repository, and lab/upgrade runs it. Here the test program takes its
// place, and gets the effects from a file with this name in the environment.
const effectsVariable = "TEST_EFFECTS"

func TestMain(m *testing.M) {
	if filepath.Base(os.Args[0]) != convert.Name {
		os.Exit(m.Run())
	}
	if err := replaceLog(wal.Dir{Path: os.Args[len(os.Args)-1], FS: wal.OS()}); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(74)
	}
}

func replaceLog(dir wal.Dir) error {
	pack, err := os.ReadFile(os.Getenv(effectsVariable))
	if err != nil {
		return err
	}
	effects, err := wal.UnpackEntries(effectsVariable, pack)
	if err != nil {
		return err
	}
	id, old, err := dir.Inspect()
	if err != nil {
		return err
	}
	for _, name := range []string{"wal", "HIGHWATER"} {
		if err := os.RemoveAll(filepath.Join(dir.Path, name)); err != nil {
			return err
		}
	}
	log, _, err := wal.Open(dir, id, wal.Options{NoSync: true, BallastBytes: -1, FrameBytes: 500, SegmentBytes: 4000})
	if err != nil {
		return err
	}
	last, _ := old.Last()
	_, err = log.Append([]raft.Write{{HardState: old.HardState, Entries: effects[old.Snapshot.Index:last]}})
	return errors.Join(err, log.Close())
}

// withOldStates opens a place whose states count as those of level 5. Nothing may stay in its ScratchDir.
func withOldStates(t *testing.T, p Place) *Backup {
	t.Helper()
	b := reopened(t, p)
	for s, head := range b.heads {
		head.Level = 5
		b.heads[s] = head
	}
	b.ScratchDir = t.TempDir()
	t.Cleanup(func() {
		if left, _ := os.ReadDir(b.ScratchDir); len(left) > 0 {
			t.Errorf("the replay has left %v", left)
		}
	})
	return b
}

// withConverter is withOldStates, and installs a converter that knows the effects of c.
func withConverter(t *testing.T, c *cluster, p Place) *Backup {
	t.Helper()
	dir := t.TempDir()
	effects := filepath.Join(dir, "effects")
	self, err := os.Executable()
	err = errors.Join(err,
		os.Symlink(self, filepath.Join(dir, convert.Name)), os.WriteFile(effects, wal.PackChain(nil, c.entries).Joined(), 0o600))
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", dir)
	t.Setenv(effectsVariable, effects)
	t.Setenv("GORACE", "atexit_sleep_ms=0")
	return withOldStates(t, p)
}

// placeOfCommands has one state, and three files of the log after it.
func placeOfCommands(t *testing.T) (*cluster, *memory) {
	c, place := newOldCluster(1), newPlace()
	for range 4 {
		c.writes(20)
		backUp(t, newRun(c, place))
	}
	return c, place
}

func TestOnlyCommandsNeedTheConverter(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	c, place := placeOfCommands(t)
	b := withOldStates(t, place)
	if _, err := b.At(t.Context(), Until{}); !errors.Is(err, convert.ErrMissing) {
		t.Errorf("the newest moment: %v", err)
	}
	if _, err := b.Verify(t.Context()); !errors.Is(err, convert.ErrMissing) {
		t.Errorf("verify: %v", err)
	}
	if _, err := b.At(t.Context(), Until{Index: b.States[0].Index}); err != nil {
		t.Errorf("the moment of the state: %v", err)
	}

	c, place = c.converted(c.newest()), newPlace()
	for range 2 {
		c.writes(20)
		backUp(t, newRun(c, place))
	}
	if _, err := withOldStates(t, place).Verify(t.Context()); err != nil {
		t.Errorf("effects after an old state: %v", err)
	}
}

func TestFailureOfTheConverterReachesTheUser(t *testing.T) {
	c, place := placeOfCommands(t)
	b := withConverter(t, c, place)
	t.Setenv(effectsVariable, "no-such-file")
	_, err := b.At(t.Context(), Until{})
	if failure, ok := errors.AsType[*convert.Error](err); !ok || failure.ExitCode != 74 || !strings.Contains(err.Error(), "no-such-file") {
		t.Errorf("got %v", err)
	}
}

func TestDamagedFileOfCommandsLeavesTheMomentsBeforeIt(t *testing.T) {
	c, place := placeOfCommands(t)
	logs := reopened(t, place).logs
	content := place.files[logs[len(logs)-1].name()]
	content[len(content)/2]++
	before, good := maps.Clone(place.files), logs[len(logs)-2].Index
	b := withConverter(t, c, place)
	if _, err := b.At(t.Context(), Until{}); !isDamage(err) || !strings.Contains(err.Error(), fmt.Sprint("--until ", good, " ")) {
		t.Errorf("the newest moment: %v", err)
	}
	if r, err := b.At(t.Context(), Until{Index: good}); err != nil || r.Store().Hash() != c.past[good].hash {
		t.Errorf("the moment before the damage is wrong: %v", err)
	}
	if !maps.EqualFunc(place.files, before, slices.Equal) {
		t.Error("the place has changed")
	}
}
