package fsm

import (
	"bytes"
	"errors"
	"testing"

	"redoubt/resp"
)

// newest returns an empty store at its highest level. Its limits are low, so that an endless script ends soon.
func newest(c Config) *Store {
	s := New(c)
	s.level = s.config.HighestLevel
	if *allCold && c.Values == nil { // after New, so that it asks for room in the usual steps
		s.config = withColdValues(s.config)
		s.useValues()
	}
	s.settings[scriptMaxSteps], s.settings[scriptMaxMemory], s.settings[commandMaxSteps] = 10_000_000, 64<<20, 50_000_000
	return s
}

// An entry can raise the level, and the level never decreases. It is part of the state and of snapshots.
func TestLevelIsPartOfTheState(t *testing.T) {
	const next = HighestLevel + 1
	s := New(Config{HighestLevel: next})
	before := s.Hash()
	for _, step := range []struct{ entry, want uint64 }{{4, LevelEffects}, {next, next}, {LevelEffects, next}} {
		level, ok := EntryLevel(LevelEntry(step.entry))
		if !ok {
			t.Fatal("an entry that raises the level is not known as one")
		}
		if err := s.RaiseLevel(level); err != nil || s.Level() != step.want {
			t.Errorf("after an entry with level %d the level is %d, want %d: %v", step.entry, s.Level(), step.want, err)
		}
	}
	if s.Hash() == before {
		t.Error("the hash of the state does not cover the level")
	}
	if r, v := restored(t, s), s.View(); r.Level() != next || v.Level() != next {
		t.Errorf("a restored node has level %d, a view %d", r.Level(), v.Level())
	}
	if _, ok := EntryLevel(entryOf(1, 1, commandIn(0, "SET", "a", "1"))); ok {
		t.Error("a SET raises the level")
	}
}

// A version that does not support the level refuses the entry and the snapshot.
func TestLevelAboveTheHighest(t *testing.T) {
	newer, older := New(Config{HighestLevel: HighestLevel + 1}), New(Config{})
	if err := newer.RaiseLevel(HighestLevel + 1); err != nil {
		t.Fatal(err)
	}
	if err := older.RaiseLevel(HighestLevel + 1); !errors.Is(err, ErrLevel) || older.Level() != LevelEffects {
		t.Errorf("entry: %v, and the level is %d", err, older.Level())
	}
	if _, err := Restore(bytes.NewReader(snapshotOf(newer)), older.config); !errors.Is(err, ErrLevel) {
		t.Errorf("snapshot: %v", err)
	}
}

// Each member parses the rules of users, and stops at one that it does not know.
func TestRulesWithNewNamesWaitForTheLevel(t *testing.T) {
	for rule, isNew := range map[string]bool{
		"+@vectorset": true, "-VSET.LOAD": true, "(+@vectorset ~*)": true, "+ts.add|x": true, "+ft.hybrid|i": true,
		"+@timeseries": false, "+vadd": false, "+ts.add": false, "+ft.hybrid": false, "~a+@vectorset": false,
	} {
		c := commandIn(0, "ACL", "SETUSER", "ann", rule)
		old, now := applyAlone(New(Config{}), c), applyAlone(newest(Config{}), c)
		if (old == "-"+resp.ErrLevel+"\r\n") != isNew || now != "+OK\r\n" {
			t.Errorf("%s: level 6 replies %q, and level 7 %q", rule, old, now)
		}
	}
}
