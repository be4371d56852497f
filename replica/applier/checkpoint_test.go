package applier

import (
	"errors"
	"testing"

	"redoubt/fsm"
	"redoubt/raft"
)

// A leader with release 0.4.0 writes checkpoints into the log. The applier notices one that is not its own, and continues.
func TestHashInTheLog(t *testing.T) {
	for _, tc := range []struct {
		name    string
		claim   func(own uint64) Checkpoint
		differs bool
	}{
		{"equal", func(own uint64) Checkpoint { return Checkpoint{CheckpointEntries, own} }, false},
		{"different", func(own uint64) Checkpoint { return Checkpoint{CheckpointEntries, own + 1} }, true},
		{"of an index without a checkpoint", func(own uint64) Checkpoint { return Checkpoint{CheckpointEntries - 1, own + 1} }, false},
		{"from before this node started", func(own uint64) Checkpoint { return Checkpoint{5 * CheckpointEntries, own + 1} }, false},
	} {
		t.Run(tc.name, func(t *testing.T) {
			a := New(newStore(), raft.SnapshotMeta{}, 1, Hooks{Applied: func(Applied) {}})
			var items []Item
			leader := newStore()
			for i := uint64(1); i <= CheckpointEntries; i++ {
				items = append(items, &ApplyEntry{Entry: effectsOf(leader, i, fsm.AppendEntry(nil, nil))})
			}
			if err := a.Round(items); err != nil {
				t.Fatal(err)
			}
			claim := tc.claim(a.store.Hash())
			err := a.Round([]Item{&ApplyEntry{Entry: raft.Entry{Index: CheckpointEntries + 1, Term: 1, Type: raft.EntryCommand, Data: claim.append([]byte{checkVersion})}}})
			if err != nil || errors.Is(a.Contradiction(), ErrDiverged) != tc.differs || (a.state().Contradicted > 0) != tc.differs {
				t.Fatalf("err = %v, contradiction = %v, want one: %v", err, a.Contradiction(), tc.differs)
			}
		})
	}
}

// TestGoldenEntries pins the entries that are not commands, see docs/dev/FORMATS.md.
func TestGoldenEntries(t *testing.T) {
	checkpoint := Checkpoint{Index: 256, Hash: 0x0102030405060708}
	const golden = "\xc0\x00\x01\x00\x00\x00\x00\x00\x00\x08\x07\x06\x05\x04\x03\x02\x01"
	if got, ok := DecodeCheckpoint([]byte(golden)); got != checkpoint || !ok {
		t.Errorf("%q is read as %+v, %t", golden, got, ok)
	}
	const level = "\xc1\x02\x00\x00\x00\x00\x00\x00\x00"
	if got := string(fsm.LevelEntry(2)); got != level {
		t.Errorf("an entry that raises the level is %q, want %q", got, level)
	}
	if got, ok := fsm.EntryLevel([]byte(level)); got != 2 || !ok {
		t.Errorf("%q raises the level to %d, %t", level, got, ok)
	}
}

// A log needs no checkpoints, because each entry of effects has the hash of its leader.
func TestEachEntryOfEffectsIsCompared(t *testing.T) {
	a, leader := New(newStore(), raft.SnapshotMeta{}, 1, Hooks{Applied: func(Applied) {}}), newStore()
	for i := uint64(1); i <= 3; i++ {
		err := a.Round([]Item{&ApplyEntry{Entry: effectsOf(leader, i, fsm.AppendEntry(nil, nil))}})
		if err != nil || a.Contradiction() != nil || a.Compared() != int(i) {
			t.Fatalf("entry %d: err = %v, contradiction = %v, %d hashes were compared", i, err, a.Contradiction(), a.Compared())
		}
	}
}
