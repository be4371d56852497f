package replica

import (
	"testing"

	"redoubt/internal/await"
	"redoubt/raft"
	"redoubt/replica/cold"
	"redoubt/replica/valuefile"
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

// The sender has lost its leadership during the transfer, and the new leader has the entries that it lacked.
func TestASnapshotFromAnEarlierLeaderGivesItsRoomBack(t *testing.T) {
	t.Parallel()
	disk := &troubledFS{FS: wal.OS()}
	g := newGroup(t, 3, func(c *Config) { patient(c); c.DataDir.FS, c.MinFreeBytes = disk, 1<<20 })
	earlier := g.leader()
	leader, follower := (earlier+1)%3, (earlier+2)%3
	term := g.nodes[earlier].Status().Term
	if err := g.nodes[earlier].Transfer(t.Context(), g.config.Members[leader].ID); err != nil {
		t.Fatal(err)
	}
	g.want(follower, "+OK\r\n", "SET a 1")
	w, err := newDir(t).CreateSnapshot(raft.SnapshotMeta{Index: 1000, Term: term, Config: members(3)}, 1)
	if err != nil {
		t.Fatal(err)
	}
	file, err := w.Commit()
	if err != nil {
		t.Fatal(err)
	}
	hasStage := func(want wal.SnapshotStage) bool {
		stage, err := g.dirs[follower].SnapshotStage(file.ID)
		return err == nil && stage == want
	}

	sent := make(chan error, 1)
	msg := raft.Message{Type: raft.MsgSnapshot, To: g.config.Members[follower].ID, Term: term, Snapshot: &file.Meta}
	g.nodes[earlier].transport.SendSnapshot(msg, &valuefile.Outgoing{Snapshot: file}, func(err error) { sent <- err })
	if err := <-sent; err != nil || !hasStage(wal.SnapshotPartial) {
		t.Fatalf("the transfer: %v; want an unfinished snapshot", err)
	}

	disk.free.Store(1 << 20)
	await.Until(t, "the short disk has deleted the snapshot", func() bool {
		g.do(leader, "DEL a")
		return hasStage(wal.SnapshotMissing)
	})
}
