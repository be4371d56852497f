package replica

import (
	"testing"

	"redoubt/raft"
	"redoubt/replica/cold"
	"redoubt/wal"
)

// These files hold no state. So the load fails at once, and the test sees what has happened before it.
func TestOnlyAnInstallDeletesOlderSnapshotsFirst(t *testing.T) {
	dir := wal.Dir{Path: t.TempDir(), FS: wal.OS()}
	older, newer := raft.SnapshotMeta{Index: 10, Term: 1}, raft.SnapshotMeta{Index: 20, Term: 1}
	for _, meta := range []raft.SnapshotMeta{older, newer} {
		w, err := dir.CreateSnapshot(meta, 1)
		if err == nil {
			_, err = w.Commit()
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	values, err := cold.Open(dir, cold.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer values.Files.Close()
	hasOlder := func() bool {
		_, ok, _ := dir.Snapshot(older.Index, older.Term)
		return ok
	}
	l := Loader{Dir: dir, Values: values}
	if _, _, err := l.Load(newer); err == nil || !hasOlder() {
		t.Errorf("Load: %v; the older snapshot exists: %t", err, hasOlder())
	}
	if _, _, err := l.Install(newer); err == nil || hasOlder() {
		t.Errorf("Install: %v; the older snapshot exists: %t", err, hasOlder())
	}
}
