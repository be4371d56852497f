package wal

import (
	"flag"
	"io"
	"maps"
	"reflect"
	"slices"
	"testing"

	"redoubt/raft"
)

// testdata/format1 is a data directory written by the preview. It is never rewritten. Every
// later version must read it, and must write the same bytes as long as the version of the format
// does not change, see docs/dev/FORMATS.md.
const golden = "testdata/format1"

var updateGolden = flag.Bool("update", false, "write testdata/format1 anew; never do this after a release")

var goldenMembers = raft.Configuration{
	Members: []raft.Member{
		{ID: "n1", Role: raft.Voter, Addr: "127.0.0.1:7001", PeerAddr: "127.0.0.1:17001", Incarnation: 7},
		{ID: "n2", Role: raft.Learner, Addr: "127.0.0.1:7002", PeerAddr: "127.0.0.1:17002", Incarnation: 8},
	},
	Removed: []raft.NodeID{"n0"},
}

var (
	goldenState    = raft.HardState{Term: 3, Vote: "n1", Commit: 11}
	goldenSnapshot = raft.SnapshotMeta{Index: 10, Term: 2, Config: goldenMembers}
)

const goldenPayload = "what the state machine has written"

// writeGolden creates a directory with records of all kinds in several segments, a snapshot and a
// level.
func writeGolden(t *testing.T, dir Dir) {
	l, _ := mustOpen(t, dir, small)
	mustAppend(t, l, write(raft.HardState{Term: 2, Vote: "n2"}, entries(1, 10, 2)...))
	writeSnapshot(t, dir, goldenSnapshot, []byte(goldenPayload))
	mustAppend(t, l, raft.Write{HardState: raft.HardState{Term: 3, Commit: 10}, Snapshot: &goldenSnapshot, MustSync: true})
	config := raft.Entry{Index: 12, Term: 3, Type: raft.EntryConfig, Data: goldenMembers.Append(nil)}
	mustAppend(t, l, write(goldenState, append(entries(11, 11, 3), config)...))
	if err := l.NoteLevel(1); err != nil {
		t.Fatal(err)
	}
	mustClose(t, l)
}

func TestGoldenDirectory(t *testing.T) {
	dir := newDir(t)
	writeGolden(t, dir)
	written := readFiles(t, dir.Path)
	delete(written, lockName) // it is empty
	if *updateGolden {
		written.write(t, Dir{Path: golden, FS: OS()})
	}
	kept := readFiles(t, golden)
	if names := slices.Sorted(maps.Keys(written)); !slices.Equal(names, slices.Sorted(maps.Keys(kept))) {
		t.Fatalf("the files are now %q", names)
	}
	for name, content := range kept {
		if written[name] != content {
			t.Errorf("%s is written as %q, and was %q", name, written[name], content)
		}
	}

	kept.write(t, dir)
	l, rec := mustOpen(t, dir, small)
	defer mustClose(t, l)
	want := append(entries(11, 11, 3), raft.Entry{Index: 12, Term: 3, Type: raft.EntryConfig, Data: goldenMembers.Append(nil)})
	wantState(t, rec, goldenState, want)
	if !reflect.DeepEqual(rec.Snapshot, goldenSnapshot) || !rec.Clean {
		t.Errorf("the snapshot is %+v, clean: %t", rec.Snapshot, rec.Clean)
	}
	r, err := rec.SnapshotFile.Open()
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	if payload, err := io.ReadAll(r); string(payload) != goldenPayload || err != nil {
		t.Errorf("the snapshot holds %q, %v", payload, err)
	}
}
