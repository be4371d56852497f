package wal

import (
	"errors"
	"testing"

	"redoubt/raft"
)

func TestTheNoteOfADiscardTakesNoRoom(t *testing.T) {
	d := Dir{Path: t.TempDir(), FS: OS()}
	for _, upTo := range []uint64{9, 10} {
		if err := d.MarkDiscarded(upTo); err != nil {
			t.Fatal(err)
		}
	}
	notes, _ := d.discardNotes()
	for _, name := range notes {
		if size, _, err := d.FS.Stat(d.path(name)); size != 0 || err != nil {
			t.Errorf("%s has %d bytes: %v", name, size, err)
		}
	}
	for index, want := range map[uint64]error{10: ErrDiscarded, 11: nil} {
		upTo, err := d.CheckDiscarded(SnapshotFile{IsThin: true, Meta: raft.SnapshotMeta{Index: index}})
		if upTo != 10 || !errors.Is(err, want) {
			t.Errorf("the snapshot of entry %d: %d, %v", index, upTo, err)
		}
	}
	forgetErr := d.ForgetDiscarded()
	if upTo, err := d.CheckDiscarded(SnapshotFile{IsThin: true}); upTo != 0 || errors.Join(forgetErr, err) != nil {
		t.Errorf("after the notes are removed: %d, %v, %v", upTo, forgetErr, err)
	}
}
