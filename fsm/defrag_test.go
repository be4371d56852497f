package fsm

import (
	"testing"
	"unsafe"

	"redoubt/fsm/keyspace"
)

func TestAllThatClientsLeaveBehindIsDefragmented(t *testing.T) {
	s, isWanted := storeWithHeap(Config{}, 1024, 0), false
	s.space.UseValues(nil, Budget{WantsDefrag: func() bool { return isWanted }})
	pop := commandIn(0, "BLPOP", "queue", "0")
	pop.Waiting = &Waiting{}
	applyAlone(s, commandIn(0, "SCRIPT", "LOAD", "return 1"), commandIn(0, "REDOUBT", "ONCE", "1000-a", "INCR", "n"), pop)
	since := s.Index()
	const library = "#!lua name=l\nredis.register_function('f', function() return 1 end)"
	applyAlone(s, commandIn(0, "FUNCTION", "LOAD", library))
	const scriptID = "e0e1f9fabfc9d4800c877a703b823ac0578ff8db"
	firstKey := func(space *keyspace.Space) (key *byte) {
		space.Walk(0, 0, func(_ keyspace.Place, r *keyspace.Record) bool {
			key = &r.Key[0]
			return false
		})
		return key
	}
	objects := func() map[string]*byte {
		w := s.waiters.all[0]
		s.ReadBatch(commandsOf("FCALL_RO f 0", "EVALSHA_RO "+scriptID+" 0"), 1, nil)
		return map[string]*byte{
			"a loaded library": &s.compiler.libraries["l"].text[0], "a program": &s.compiler.programs[scriptID].text[0],
			"a script": firstKey(s.code), "a request": firstKey(s.requests),
			"the command of a waiter": &w.command.Args[1][0], "its key": &w.keys[0][0],
			"a user": unsafe.StringData(s.users.Default().Name),
		}
	}
	before, hash := objects(), s.Hash()
	isWanted = true
	s.Spill()
	for name, object := range objects() {
		if object == before[name] {
			t.Errorf("%s has not moved", name)
		}
	}
	if s.Hash() != hash {
		t.Error("the state has changed")
	}
	applyAlone(s, commandIn(0, "RPUSH", "queue", "job"))
	if woken := s.takeWoken(); len(woken) != 1 || woken[0] != since {
		t.Errorf("a push wakes %v, want %d", woken, since)
	}
}
