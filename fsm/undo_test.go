package fsm

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"redoubt/fsm/command"
)

// undone returns a command that executes other commands and then undoes all their changes.
func undone(s *Store, inner []Command) Command {
	return madeUp(s, command.Write, func(c *call) {
		var before savepoint
		c.store.save(&before)
		for i := range inner {
			c.nested(&inner[i], nil)
		}
		c.store.rollBack(&before)
		c.int(0)
	})
}

// TestUndo: when the changes of commands are undone, the state is the same as before, and the
// listener receives nothing. A read that began earlier still sees the old state.
func TestUndo(t *testing.T) {
	for range 50 {
		seed := rand.Uint64()
		rng := rand.New(rand.NewPCG(seed, 1))
		s, want := newest(Config{}), newest(Config{})
		heard := &heard{}
		s.Listen(heard)
		both := func(c Command) {
			executeAlone(s, c)
			executeAlone(want, c)
		}
		for i := range 300 {
			n := fmt.Sprintf("member %d", i)
			both(commandIn(0, "RPUSH", "a", n))
			both(commandIn(0, "HSET", "b", n, n))
			both(commandIn(0, "SADD", "c", n))
			both(commandIn(0, "ZADD", "d", fmt.Sprint(i), n))
			both(commandIn(0, "XADD", "e", fmt.Sprintf("%d-1", i+1), n, n))
			both(commandIn(0, "APPEND", "g", n+n+n+n))
		}
		for _, pipeline := range randomPipelines(seed, func([][]byte, *compatSession) bool { return false }) {
			var inner []Command
			for _, args := range pipeline {
				if spec, _ := command.Resolve(args); spec != nil && spec.Class == command.Write && spec.Flags&command.FlagNoScript == 0 {
					inner = append(inner, Command{DB: rng.IntN(2), Proto: 2, Spec: spec, Args: args})
				}
			}
			heard.changes, heard.messages = nil, nil
			view, hash := s.View(), s.Hash()
			executeAlone(s, undone(s, inner))
			executeAlone(want, undone(want, nil))
			if s.Hash() != want.Hash() || len(heard.changes)+len(heard.messages) > 0 {
				t.Fatalf("seed %d: state %x, want %x, after %d commands were undone; the listener got %d changes and %d messages",
					seed, s.Hash(), want.Hash(), len(inner), len(heard.changes), len(heard.messages))
			}
			checkStore(t, s)
			if view.Hash() != hash {
				t.Fatalf("seed %d: the state that a long read sees has changed", seed)
			}
			s.EndView(view)
			for _, c := range inner[:len(inner)/2] {
				both(c)
			}
		}
	}
}

// TestUndoManyChanges: after very many changes, undo keeps a clone instead of single keys.
func TestUndoManyChanges(t *testing.T) {
	s, want := newest(Config{}), newest(Config{})
	var inner []Command
	for i := range 40 {
		key := fmt.Sprint("key", i)
		executeAlone(s, commandIn(0, "SETRANGE", key, "1000000", "x"))
		executeAlone(want, commandIn(0, "SETRANGE", key, "1000000", "x"))
		inner = append(inner, commandIn(0, "APPEND", key, "more"), commandIn(0, "SET", key, "other"))
	}
	inner = append(inner, commandIn(0, "SWAPDB", "0", "1"))
	executeAlone(s, undone(s, inner))
	executeAlone(want, undone(want, nil))
	if s.Hash() != want.Hash() {
		t.Error("something is left")
	}
	checkStore(t, s)
}
