package fsm

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math/bits"
	"math/rand/v2"
	"strings"
	"testing"

	"redoubt/fsm/keyspace"
	"redoubt/resp"
)

// TestOnce: a request is executed once, even if it is sent again to a node that was restored
// from a snapshot.
func TestOnce(t *testing.T) {
	s := newest(Config{})
	s.Apply(1, entryOf(1_000_000, 1), nil)
	for _, line := range strings.Split(strings.TrimSpace(`
REDOUBT ONCE 1000000-a INCR n -> :1
REDOUBT ONCE 1000000-a INCR n -> :1
REDOUBT ONCE 1000000-b INCR n -> :2
REDOUBT ONCE 1000000-b INCR m -> -ERR The request id belongs to another command, which was executed before
REDOUBT ONCE 1000000-c LPUSH n x -> -WRONGTYPE Operation against a key holding the wrong kind of value
DEL n -> :1
REDOUBT ONCE 1000000-c LPUSH n x -> -WRONGTYPE The command was executed before, and failed
REDOUBT ONCE 1000000-a INCR n -> :1
EXISTS n -> :0
REDOUBT ONCE 1000000-d GET n -> nil
REDOUBT ONCE 1000000-d GET n -> nil
REDOUBT ONCE 1000000-e MSET a 1 b 2 -> OK
REDOUBT ONCE 1000000-f MGET a b c -> ["1" "2" nil]
SET b 3 -> OK
REDOUBT ONCE 1000000-f MGET a b c -> ["1" "2" nil]
REDOUBT ONCE 1000000-g BLPOP l 0 -> nil-array
REDOUBT ONCE x INCR n -> -ERR Invalid request id. It is the time in milliseconds, a dash, and what makes it unique: 1700000000000-7f3a9c
REDOUBT ONCE 1000000- INCR n -> -ERR Invalid request id. It is the time in milliseconds, a dash, and what makes it unique: 1700000000000-7f3a9c
REDOUBT ONCE 1060001-a INCR n -> -ERR The time in the request id is more than a minute ahead of the cluster; the command was not executed
REDOUBT ONCE 1000000-h INCR -> -ERR wrong number of arguments for 'incr' command
REDOUBT ONCE 1000000-h PING -> -ERR REDOUBT ONCE cannot execute this command: it does not work on keys
REDOUBT ONCE 1000000-h REDOUBT ONCE 1000000-i INCR n -> -ERR REDOUBT ONCE cannot execute this command: it does not work on keys
REDOUBT ONCE 1000000-h -> -ERR REDOUBT ONCE needs a command, unless it is the first one of a transaction
EXISTS n -> :0
`), "\n") {
		request, want, _ := strings.Cut(line, " -> ")
		s = restored(t, s)
		if got := showReply([]byte(executeAlone(s, commandIn(0, strings.Fields(request)...)))); got != want {
			t.Errorf("%s replied %s, want %s", request, got, want)
		}
	}
}

// TestOnceForTransactions: a transaction can be a request, too. If a watched key has changed,
// it does not count as executed.
func TestOnceForTransactions(t *testing.T) {
	s := newest(Config{})
	s.Apply(1, entryOf(1_000_000, 1, commandIn(0, "SET", "k", "v")), nil)
	transaction := func(watched uint64) Command {
		return Command{Proto: 3, Exec: &Exec{Watches: []Watch{{Key: []byte("k"), Version: watched}}, Commands: []Command{
			commandIn(0, "REDOUBT", "ONCE", "1000000-a"), commandIn(0, "INCR", "n"), commandIn(0, "APPEND", "k", "x")}}}
	}
	version := s.watchVersion(0, []byte("k"))
	for i, want := range []string{"_\r\n", "*3\r\n+OK\r\n:1\r\n:2\r\n", "*3\r\n+OK\r\n:1\r\n:2\r\n"} {
		if i == 1 {
			version++ // the client repeats the WATCH
		}
		if got := executeAlone(s, transaction(version-1)); got != want {
			t.Errorf("attempt %d replied %q, want %q", i+1, got, want)
		}
	}
}

// TestOnceUnderPressure: no request is executed twice, even if it is repeated late, and the
// memory stays bounded.
func TestOnceUnderPressure(t *testing.T) {
	seed := rand.Uint64()
	rng := rand.New(rand.NewPCG(seed, 0))
	s, nowMs := newest(Config{}), int64(1_700_000_000_000)
	const maxBytes = 20_000
	var ids []string
	executed, refused := 0, 0
	for range 20_000 {
		nowMs += rng.Int64N(3 * onceMs / 10_000)
		var id string
		if len(ids) > 0 && rng.IntN(2) == 0 {
			id = ids[len(ids)-1-min(len(ids)-1, int(rng.ExpFloat64()*100))]
		} else {
			id = fmt.Sprintf("%d-%d", nowMs+rng.Int64N(2*onceAheadMs)-onceAheadMs, len(ids))
			ids = append(ids, id)
		}
		reply := string(s.Apply(s.Index()+1, entryOf(nowMs, rng.Uint64(), commandIn(0, "REDOUBT", "ONCE", id, "HINCRBY", "h", id, "1")), nil))
		switch {
		case reply == ":1\r\n":
			executed++
		case strings.HasPrefix(reply, "-FORGOTTEN"):
			refused++
		default:
			t.Fatalf("seed %d: request %s replied %q", seed, id, reply)
		}
		s.forgetRequests(maxBytes)
		if rng.IntN(1000) == 0 {
			s = restored(t, s)
		}
	}
	if executed == 0 || refused == 0 || s.requests.Bytes() > maxBytes {
		t.Errorf("seed %d: %d executed, %d refused, %d bytes", seed, executed, refused, s.requests.Bytes())
	}
}

// TestOnceOfAnotherUser: the checksum is linear, so a user can make a command with the checksum of
// another user's request. He must not get the stored reply.
func TestOnceOfAnotherUser(t *testing.T) {
	for _, inTransaction := range []bool{false, true} {
		s := newSession(2, wallClock)
		s.expect(t, "default", "SET secret classified", "OK")
		s.expect(t, "default", "ACL SETUSER eve on ~eve:* +@all", "OK")
		id := fmt.Sprint(s.origin.Date(), "-a")
		get := func(user uint64, key string) Command {
			c := commandIn(0, "GET", key)
			c.User = user
			return c
		}
		once := func(c Command) string {
			first := commandIn(0, "REDOUBT", "ONCE", id)
			first.User = c.User
			if inTransaction {
				first = Command{Proto: 2, Exec: &Exec{Commands: []Command{first, c}}}
			} else {
				first.Args = append(first.Args, c.Args...)
			}
			return showReply(s.apply(t, []Command{first})[0])
		}
		victim := get(0, "secret")
		forged := withChecksumOf(victim, func(bits uint64) Command {
			return get(s.origin.users.Named("eve").ID, fmt.Sprintf("eve:%s", binary.LittleEndian.AppendUint64(nil, bits)))
		})
		if first, other, again := once(victim), once(forged), once(victim); !strings.Contains(first, "classified") ||
			other != "-"+resp.ErrOnceOther || again != first {
			t.Errorf("transaction %v: %s, %s, %s", inTransaction, first, other, again)
		}
	}
}

// withChecksumOf finds the bits for which build returns a command with the checksum of c.
func withChecksumOf(c Command, build func(bits uint64) Command) Command {
	sum := func(c Command) uint64 {
		var r onceRequest
		r.add(&c)
		return r.sum
	}
	type row struct{ sum, bits uint64 }
	var basis [65]row // by the length of sum
	reduce := func(r row) row {
		for b := basis[bits.Len64(r.sum)]; b.sum != 0; b = basis[bits.Len64(r.sum)] {
			r = row{r.sum ^ b.sum, r.bits ^ b.bits}
		}
		return r
	}
	for i := range 64 {
		r := reduce(row{sum(build(1<<i)) ^ sum(build(0)), 1 << i})
		basis[bits.Len64(r.sum)] = r
	}
	return build(reduce(row{sum: sum(c) ^ sum(build(0))}).bits)
}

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

const (
	renew       = "REDOUBT IMPORT RENEW 1000"
	importWrite = "MULTI; DEL mark; SET a 1; " + renew + "; SET mark 1 PX 1000; EXEC"
	someLibrary = `"#!lua name=lib\nredis.register_function('f', function() return 1 end)"`
)

// REDOUBT IMPORT FLUSH deletes the data only if the import has written all of it. The commands of a
// row share an entry where they can.
func TestImportOwnsData(t *testing.T) {
	const began = renew + "; " + importWrite + "; "
	for commands, want := range map[string]bool{
		"PING":                                  false,
		renew:                                   true,
		began + importWrite:                     true,
		importWrite:                             false,
		"SET b 1; " + renew:                     false,
		"REDOUBT SET import-mode yes":           false,
		"SELECT 3; SET b 1; SELECT 0; " + renew: false,
		"FUNCTION LOAD " + someLibrary + "; " + renew:                                 false,
		"SCRIPT LOAD return; " + renew:                                                true,
		began + "SET b 1; " + importWrite:                                             false,
		began + "SET a 1":                                                             false,
		began + "DEL a":                                                               false,
		began + "SWAPDB 0 1":                                                          false,
		began + "FLUSHDB":                                                             false,
		began + "FLUSHDB; " + renew:                                                   true,
		began + "FUNCTION LOAD " + someLibrary:                                        false,
		began + "MULTI; SET b 1; EXEC":                                                false,
		began + "MULTI; SET b 1; REDOUBT IMPORT RENEW x; EXEC":                        false,
		began + `EVAL "redis.call('SET','b',1)" 0`:                                    false,
		began + "REDOUBT IMPORT RENEW 0; " + renew:                                    false,
		began + "REDOUBT SET import-mode no; " + renew:                                false,
		began + "MULTI; REDOUBT IMPORT RENEW 0; " + renew + "; EXEC":                  false,
		began + "MULTI; DEL mark; REDOUBT IMPORT FLUSH; SET b 1; " + renew + "; EXEC": true,
		began + "GET a; DEL none; SET a 2 NX; LPUSH a x; PUBLISH c m; SCRIPT LOAD return; EVAL return 0": true,
		began + "ACL SETUSER u on; REDOUBT SET maxmemory 0; REDOUBT SET import-mode yes":                 true,
		began + `EVAL "redis.call('SET','b',1) while true do end" 0`:                                     true, // undone
	} {
		s := newSession(2, func() int64 { return 1_000_000 })
		s.run(t, parseTranscript(t, "REDOUBT SET script-max-steps 1000\n"+strings.ReplaceAll(commands, "; ", "\n")))
		s.origin, s.replica = restored(t, s.origin), restored(t, s.replica)
		before := dataOf(s.origin)
		reply := showReply(s.run(t, parseTranscript(t, "REDOUBT IMPORT FLUSH"))[0])
		if got := reply == "OK"; got != want || got && !s.origin.isEmpty() || !got && dataOf(s.origin) != before {
			t.Errorf("%s: FLUSH replies %s and leaves %d keys; want success: %v", commands, reply, s.origin.Stats().Keys, want)
		}
	}
}

// dataOf returns a hash of the keys and functions.
func dataOf(s *Store) uint64 {
	h := s.space.Digest()
	s.code.Walk(libraryCode, 0, func(_ keyspace.Place, r *keyspace.Record) bool {
		for _, b := range r.Bytes() {
			h = mix(h ^ uint64(b))
		}
		return true
	})
	return h
}

// No command changes the data behind the back of an import.
func TestEveryChangeEndsOwnershipOfImport(t *testing.T) {
	s, c, changes := newest(propertyConfig), newTraffic(1), 0
	for index := uint64(1); index <= 5000; index++ {
		cmd := c.command(s)
		entry := entryOf(c.ms, index, cmd)
		if strings.Contains(strings.ToLower(string(entry)), "renew") {
			continue
		}
		s.settings[importMode], s.imports.ownsData = 1, 1
		before := dataOf(s)
		s.Apply(index, entry, nil)
		if dataOf(s) == before {
			continue
		}
		changes++
		if s.Import().OwnsData {
			t.Fatalf("the import still owns the data after %q", entry)
		}
	}
	if changes < 500 {
		t.Errorf("only %d entries have changed the data", changes)
	}
}

func TestRightsOfImport(t *testing.T) {
	for rules, want := range map[string]string{
		"+@all":                     "OK OK",
		"+@admin":                   "OK -NOPERM",
		"+@all -flushall":           "OK -NOPERM",
		"+redoubt|import +flushall": "-NOPERM -NOPERM",
		"+redoubt|import +flushall +function|flush +config|set": "OK OK",
		"+@write +@read +@keyspace":                             "-NOPERM -NOPERM",
		"+@all -@admin":                                         "-NOPERM -NOPERM",
		"+@all -@dangerous":                                     "-NOPERM -NOPERM",
	} {
		s := newSession(2, func() int64 { return 1_000_000 })
		s.run(t, parseTranscript(t, "ACL SETUSER u on ~* "+rules))
		s.user = s.origin.users.Named("u").ID
		var got []string
		for _, reply := range s.run(t, parseTranscript(t, renew+"\nREDOUBT IMPORT FLUSH")) {
			got = append(got, strings.Fields(showReply(reply))[0])
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%s: RENEW and FLUSH reply %s, want %s", rules, got, want)
		}
	}
}
