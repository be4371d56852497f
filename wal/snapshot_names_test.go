package wal

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"redoubt/raft"
)

// writeSnapshots writes files such as "5a", a full snapshot of entry 5 with the random part a, and "7a+", a delta
// after the last file with that part.
func writeSnapshots(t *testing.T, names string) (Dir, map[string]SnapshotFile) {
	d, files, last := Dir{Path: t.TempDir(), FS: OS()}, map[string]SnapshotFile{}, map[byte]string{}
	for name := range strings.FieldsSeq(names) {
		m := raft.SnapshotMeta{Index: uint64(name[0] - '0'), Term: 1}
		create := func() (*SnapshotWriter, error) { return d.CreateThinSnapshot(m, uint64(name[1])) }
		if len(name) == 3 {
			create = func() (*SnapshotWriter, error) { return d.CreateDelta(m, last[name[1]]) }
		}
		w, err := create()
		if err == nil {
			files[name], err = w.Commit()
		}
		if err != nil {
			t.Fatal(err)
		}
		last[name[1]] = files[name].ID
	}
	return d, files
}

func TestRemovalKeepsWhatADeltaNeeds(t *testing.T) {
	for _, test := range []struct{ written, current, newest, left string }{
		{"1b 2a 3a+ 4a+", "4a+", "4a+", "2a 3a+ 4a+"},
		{"2a 3b 4a+", "4a+", "4a+", "2a 4a+"},
		{"2b 4b+ 4a", "4a", "4a", "4a"},
		{"2b 4b+ 4a", "4b+", "4a", "2b 4b+"},
		{"4a 4b 5c", "4a", "5c", "4a 5c"},
		{"2a 3b 4a+", "3b", "4a+", "2a 3b 4a+"},
	} {
		d, files := writeSnapshots(t, test.written)
		if newest, _, err := d.LatestSnapshot(); err != nil || newest.Path != files[test.newest].Path {
			t.Errorf("%+v: the newest is %s: %v", test, newest.Path, err)
		}
		current := files[test.current]
		err := errors.Join(d.RemoveOldSnapshots(current.Meta.Index, 1), d.RemoveReplacedSnapshots(current, 1))
		left := slices.DeleteFunc(strings.Fields(test.written), func(name string) bool { return files[name].Check() != nil })
		if err != nil || strings.Join(left, " ") != test.left {
			t.Errorf("%+v: %q are left: %v", test, left, err)
		}
	}
}

func TestAChainMissesAnyOfItsFiles(t *testing.T) {
	for _, lost := range []string{"3b", "2a", "3a+"} {
		d, files := writeSnapshots(t, "2a 3a+ 3b 4a+")
		os.Remove(files[lost].Path)
		chain, err := d.ChainOf(files["4a+"])
		if isIntact := lost == "3b"; errors.As(err, new(*CorruptError)) == isIntact || isIntact && len(chain) != 3 {
			t.Errorf("without %s: %d files, %v", lost, len(chain), err)
		}
	}
}

// These bytes are frozen, see docs/dev/FORMATS.md.
func TestGoldenDelta(t *testing.T) {
	_, files := writeSnapshots(t, "2a 3a+")
	b, _ := os.ReadFile(files["3a+"].Path)
	const want = "00000000000000000003-00000000000000000001-0000000000000061.delta " +
		"52444254534e4150030000000b0000006100000000000000030000000000000001000000000000000200000000000000020000e29ef550" +
		"000000000000000000000000000000000000000000000000e29ef550a6a97f3c"
	if got := fmt.Sprintf("%s %x", filepath.Base(files["3a+"].Path), b); got != want {
		t.Error(got)
	}
}
