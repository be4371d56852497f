package fsm

import (
	"bytes"
	"errors"
	"testing"
)

// An entry can raise the level, and the level never decreases. It is part of the state and of
// snapshots, and commands can read it.
func TestLevelIsPartOfTheState(t *testing.T) {
	s := New(Config{HighestLevel: 3})
	before := s.Hash()
	for _, step := range []struct{ entry, want uint64 }{{3, 3}, {2, 3}} {
		level, ok := EntryLevel(LevelEntry(step.entry))
		if !ok {
			t.Fatal("an entry that raises the level is not known as one")
		}
		if err := s.RaiseLevel(level); err != nil {
			t.Fatal(err)
		}
		if s.Level() != step.want || (&call{store: &s.executor}).level() != step.want {
			t.Errorf("after an entry with level %d the level is %d, want %d", step.entry, s.Level(), step.want)
		}
	}
	if s.Hash() == before {
		t.Error("the hash of the state does not cover the level")
	}
	if r, v := restored(t, s), s.View(); r.Level() != 3 || v.Level() != 3 {
		t.Errorf("a restored node has level %d, a view %d", r.Level(), v.Level())
	}
	if _, ok := EntryLevel(entryOf(1, 1, command(0, "SET", "a", "1"))); ok {
		t.Error("a SET raises the level")
	}
}

// A version that does not support the level refuses the entry and the snapshot.
func TestLevelAboveTheHighest(t *testing.T) {
	newer, older := New(Config{HighestLevel: 2}), New(Config{HighestLevel: 1})
	if err := newer.RaiseLevel(2); err != nil {
		t.Fatal(err)
	}
	if err := older.RaiseLevel(2); !errors.Is(err, ErrLevel) || older.Level() != 1 {
		t.Errorf("entry: %v, and the level is %d", err, older.Level())
	}
	if _, err := Restore(bytes.NewReader(snapshotOf(newer)), older.config); !errors.Is(err, ErrLevel) {
		t.Errorf("snapshot: %v", err)
	}
}

// newest returns an empty store at the highest level.
func newest(c Config) *Store { return storeAt(HighestLevel, c) }

func storeAt(level uint64, c Config) *Store {
	s := New(c)
	s.level = level
	return s
}
