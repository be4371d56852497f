package fsm

import (
	"bytes"
	"strings"
	"testing"
)

// TestLockExpires: when a lock expires, the next waiting client gets it, with a higher token.
// This happens in an entry without a command.
func TestLockExpires(t *testing.T) {
	s := newest(Config{})
	reply := func(timeMs int64, cmds ...Command) string {
		return string(s.Apply(s.Index()+1, entryOf(timeMs, s.Index(), cmds...), nil))
	}
	first := reply(1000, commandIn(0, "REDOUBT", "LOCK", "l", "anna", "500"))
	waiting := commandIn(0, "REDOUBT", "LOCK", "l", "bob", "500", "BLOCK", "0")
	waiting.Waiting = &Waiting{}
	reply(1000, waiting)
	since := s.Index()
	reply(1500)
	if len(s.Woken()) != 0 {
		t.Fatal("the lock has ended too early")
	}
	twin := restored(t, s)
	reply(1501)
	if woken := s.Woken(); len(woken) != 1 || woken[0] != since {
		t.Fatalf("woken: %v, want %d", woken, since)
	}
	twin.Apply(s.Index(), entryOf(1501, s.Index()-1), nil)
	if twin.Hash() != s.Hash() {
		t.Error("a restored node has served another client")
	}
	waiting.Waiting = &Waiting{Since: since}
	if second := reply(1600, waiting); len(first) != len(second) || second <= first {
		t.Errorf("the tokens are %q and then %q", first, second)
	}
	if got := s.ReadBatch([]Command{commandIn(0, "GET", "l"), commandIn(0, "PEXPIRETIME", "l")}, 1, nil); !bytes.Equal(got, []byte("$3\r\nbob\r\n:2001\r\n")) {
		t.Errorf("the lock is %q", got)
	}
}

// TestLostWaiterReleasesOnlyItsOwnLock: the node of a waiting client fails, and the client
// continues on another node. When the old waiter is removed, the lock goes to the next client only
// if no reply has said that the owner has it.
func TestLostWaiterReleasesOnlyItsOwnLock(t *testing.T) {
	const free, again, other = "REDOUBT UNLOCK k first", "REDOUBT LOCK k me 60000 BLOCK 0", "REDOUBT LOCK k other 60000 BLOCK 0"
	for name, tc := range map[string]struct {
		lines []string
		owner string
	}{
		"does not return":       {[]string{free, other}, "other"},
		"repeats":               {[]string{free, again, other}, "me"},
		"repeats and waits":     {[]string{again, other, free}, "me"},
		"repeats in a script":   {[]string{free, "EVAL redis.call(unpack(ARGV)) 0 REDOUBT LOCK k me 60000", other}, "me"},
		"extends":               {[]string{free, "REDOUBT EXTEND k me 60000", other}, "me"},
		"unlocks and locks":     {[]string{free, "REDOUBT UNLOCK k me", again, other}, "me"},
		"locks after a DEL":     {[]string{free, "DEL k", again, other}, "me"},
		"locks in database 1":   {[]string{free, "SWAPDB 0 1", again, other}, "me"},
		"has a shorter request": {[]string{again, "REDOUBT LOCK k me 1 BLOCK 0", other, free}, "me"},
	} {
		for _, restarts := range []bool{false, true} {
			q := &queueWorld{t: t, store: newest(Config{}), waiting: map[string]waitingClient{}}
			send := func(node uint64, line string) {
				q.send(line, node, q.command(commandIn(0, strings.Fields(line)...).Args))
				if restarts {
					q.store = restored(t, q.store)
				}
			}
			send(1, "REDOUBT LOCK k first 60000")
			send(3, again)
			for _, line := range tc.lines {
				send(2, line)
			}
			q.apply(AppendEntry(nil, []Command{{Gone: &Gone{Boot: 3}}}))
			got := q.store.ReadBatch([]Command{commandIn(0, "GET", "k"), commandIn(0, "PTTL", "k")}, 1, nil)
			if !strings.HasSuffix(string(got), tc.owner+"\r\n:60000\r\n") {
				t.Errorf("the client %s (restarts: %v): the lock is %q, want %s\n%s", name, restarts, got, tc.owner, &q.out)
			}
		}
	}
}
