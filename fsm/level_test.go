package fsm

import (
	"bytes"
	"errors"
	"strings"
	"testing"

	"redoubt/fsm/acl"
	"redoubt/fsm/command"
	"redoubt/resp"
)

// An entry can raise the level, and the level never decreases. It is part of the state and of
// snapshots, and commands can read it.
func TestLevelIsPartOfTheState(t *testing.T) {
	s := New(Config{HighestLevel: 4})
	before := s.Hash()
	for _, step := range []struct{ entry, want uint64 }{{3, 3}, {4, 4}, {3, 4}} {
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
	if r, v := restored(t, s), s.View(); r.Level() != 4 || v.Level() != 4 {
		t.Errorf("a restored node has level %d, a view %d", r.Level(), v.Level())
	}
	if _, ok := EntryLevel(entryOf(1, 1, commandIn(0, "SET", "a", "1"))); ok {
		t.Error("a SET raises the level")
	}
}

// A version that does not support the level refuses the entry and the snapshot.
func TestLevelAboveTheHighest(t *testing.T) {
	newer, older := New(Config{HighestLevel: 4}), storeAt(3, Config{HighestLevel: 3})
	if err := newer.RaiseLevel(4); err != nil {
		t.Fatal(err)
	}
	if err := older.RaiseLevel(4); !errors.Is(err, ErrLevel) || older.Level() != 3 {
		t.Errorf("entry: %v, and the level is %d", err, older.Level())
	}
	if _, err := Restore(bytes.NewReader(snapshotOf(newer)), older.config); !errors.Is(err, ErrLevel) {
		t.Errorf("snapshot: %v", err)
	}
}

// A command of a higher level is unknown to scripts, to ACL DRYRUN and to REDOUBT ONCE. They can store their
// replies, so these must be those of older versions.
func TestCommandOfAHigherLevel(t *testing.T) {
	spec := command.Lookup([]byte("digest"))
	defer func(level uint64) { spec.Level = level }(spec.Level)
	spec.Level = 4
	for line, unknown := range map[string]string{
		"EVAL return(redis.pcall(ARGV[1],'k')) 0 digest":         resp.ErrScriptCommand,
		"EVAL return(redis.acl_check_cmd(ARGV[1],'k')) 0 digest": "Invalid command",
		"ACL DRYRUN default digest k":                            resp.CommandNotFound([]byte("digest")),
		"REDOUBT ONCE 1-a digest k":                              resp.ErrOnceCommand,
	} {
		for _, level := range []uint64{3, 4} {
			batch := commandsOf(line)
			reply := string(storeAt(level, Config{}).ApplyBatch(1, entryOf(1, 1, batch...), batch, nil))
			if strings.Contains(reply, unknown) != (level == 3) {
				t.Errorf("level %d: %s replies %q", level, line, reply)
			}
		}
	}
	for line, want := range map[string]uint64{"DIGEST k": 4, "REDOUBT ONCE 1-a DIGEST k": 4, "DELEX k": 0, "GET k": 0} {
		if c := commandsOf(line)[0]; LevelOf(c.Spec, c.Args) != want {
			t.Errorf("%s has the level %d, want %d", line, LevelOf(c.Spec, c.Args), want)
		}
	}
}

func TestOnlyNodesWriteBelowTheLowestLevel(t *testing.T) {
	for _, entry := range append(entriesOfNodes(), LevelEntry(3), nil) {
		if err := CheckEntryLevel(entry, firstLevel); err != nil {
			t.Errorf("%q: %v", entry, err)
		}
	}
	asNode := func(line string) Command {
		c := commandsOf(line)[0]
		c.User = acl.Node
		return c
	}
	for _, entry := range [][]byte{
		entryOf(1, 1, commandIn(0, "SET", "k", "v")),
		entryOf(1, 1, commandIn(1, "SET", "k", "v")),
		entryOf(1, 1, commandIn(0, "ACL", "SETUSER", "ann")),
		entryOf(1, 1, commandIn(0, "PUBLISH", "channel", "text")),
		entryOf(1, 1, transactionOf(1, "SET k v")),
		entryOf(1, 1, asNode("ACL SETUSER ann"), asNode("DEL k")),
		entryOf(1, 1, asNode("REDOUBT SET import-mode yes")),
		entryOf(1, 1, asNode("REDOUBT SET maxmemory-nodes 0 import-mode yes")),
		PieceEntry(Piece{Total: 1}),
	} {
		for level, want := range map[uint64]error{1: ErrOldLevel, 2: ErrOldLevel, 3: nil} {
			if err := CheckEntryLevel(entry, level); !errors.Is(err, want) {
				t.Errorf("level %d, %q: %v, want %v", level, entry, err, want)
			}
		}
	}
}

func TestSnapshotWithDataBelowTheLowestLevelIsRefused(t *testing.T) {
	waits := commandIn(0, "BLPOP", "k", "0")
	waits.Waiting = &Waiting{}
	for _, c := range append(commandsOf("SET k v", "SCRIPT LOAD return", "REDOUBT ONCE 1-a DEL k"), waits) {
		s, entry := newest(Config{}), entryOf(1, 1, c)
		SetOrigin(entry, Origin{Boot: 1, Seq: 1})
		s.Apply(1, entry, nil)
		for level, want := range map[uint64]error{1: ErrOldLevel, 2: ErrOldLevel, 3: nil} {
			s.level = level
			if _, err := Restore(bytes.NewReader(snapshotOf(s)), Config{}); !errors.Is(err, want) {
				t.Errorf("level %d, after %s: %v, want %v", level, c.Args, err, want)
			}
		}
	}
}

func TestReadsBelowTheLowestLevel(t *testing.T) {
	reads := commandsOf("GET k", "DBSIZE", "DIGEST k", "HSCAN h 0 NOVALUES", "EVAL_RO return(redis.call('digest','k')) 0")
	if got, want := New(Config{}).ReadBatch(reads, 1, nil), newest(Config{}).ReadBatch(reads, 1, nil); !bytes.Equal(got, want) {
		t.Errorf("the replies are %q, want %q", got, want)
	}
}

// A reply that was stored at level 1 has no owner. It is still the reply to its request.
func TestStoredReplyOfThePreview(t *testing.T) {
	s := newSession(2, func() int64 { return 1_000_000 })
	s.continueFrom(t, "once")
	expectReplies(t, s, `
REDOUBT ONCE 1000000-a INCR n -> :1
GET n -> "1"`)
}

// newest returns an empty store at the highest level.
func newest(c Config) *Store { return storeAt(HighestLevel, c) }

func storeAt(level uint64, c Config) *Store {
	s := New(c)
	s.level = level
	return s
}
