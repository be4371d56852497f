package fsm

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc64"
	"math"
	"math/bits"
	"math/rand/v2"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"

	"redoubt/fsm/command"
	"redoubt/fsm/keyspace"
	"redoubt/fsm/rdb"
	"redoubt/fsm/registry"
	"redoubt/internal/slow"
	"redoubt/resp"
)

// tagged returns a store whose n keys are in one slot.
func tagged(n int) *Store {
	s := newest(Config{})
	for i := range n {
		s.Apply(s.Index()+1, entryOf(1, 1, commandIn(0, "SET", fmt.Sprintf("{t}%d", i), "v")), nil)
	}
	return s
}

// TestRandomKeyIsFair: after many calls, every key was returned about equally often.
func TestRandomKeyIsFair(t *testing.T) {
	for name, test := range map[string]struct {
		store *Store
		keys  int
	}{
		"many slots": {filled(100), 100},
		"one slot":   {tagged(50), 50},
		"many pages": {tagged(300), 300},
	} {
		seen := map[string]int{}
		const each = 60
		for i := range each * test.keys {
			_, key, _ := strings.Cut(string(test.store.ReadBatch([]Command{commandIn(0, "RANDOMKEY")}, uint64(i), nil)), "\r\n")
			seen[key]++
		}
		for key, n := range seen {
			if n < each/3 || n > each*3 {
				t.Errorf("%s: %q came %d times, %d on average", name, key, n, each)
			}
		}
		if len(seen) != test.keys {
			t.Errorf("%s: %d keys came of %d", name, len(seen), test.keys)
		}
	}
}

// A node that was restored from a snapshot returns the same random keys as a node that has
// executed the whole log, although the sizes of its tables differ. This is necessary because a
// transaction with RANDOMKEY is in the log.
func TestRandomKeyDoesNotDependOnHistory(t *testing.T) {
	for _, keys := range []int{4, 40, 300} {
		a := tagged(keys)
		for i := range keys / 2 {
			a.Apply(a.Index()+1, entryOf(1, 1, commandIn(0, "DEL", fmt.Sprintf("{t}%d", i))), nil)
		}
		b := restored(t, a)
		draw := Command{Proto: 2, Exec: &Exec{Commands: []Command{commandIn(0, "SET", "x", "1"), commandIn(0, "RANDOMKEY")}}}
		for seed := range uint64(50) {
			entry := entryOf(1, seed, draw)
			one, other := a.Apply(a.Index()+1, entry, nil).Replies, b.Apply(b.Index()+1, entry, nil).Replies
			if string(one) != string(other) || a.Hash() != b.Hash() {
				t.Fatalf("%d keys: one node replies %q, the other %q", keys, one, other)
			}
		}
	}
}

// The keyspace stores a long key in another form than a short one. A value keeps its content on every
// way from one form to the other.
func TestValuesMoveBetweenShortAndLongKeys(t *testing.T) {
	values := []struct{ write, read string }{
		{"SET %s v", "GET %s"},
		{"RPUSH %s a b", "LRANGE %s 0 -1"},
		{"HSET %s f v", "HGETALL %s"},
		{"SADD %s a", "SMEMBERS %s"},
		{"ZADD %s 1 a 2 b", "ZRANGE %s 0 -1 WITHSCORES"},
		{"XADD %s 1-1 f v", "XRANGE %s - +"},
	}
	long := strings.Repeat("k", 1500)
	for _, v := range values {
		for _, way := range []string{"COPY", "RENAME", "RENAMENX", "RESTORE"} {
			s := newest(Config{Databases: 1})
			s.OnFailure(func(f Failure) { t.Errorf("%s after %s: %v", way, v.write, f.Cause) })
			run := func(format string, args ...any) string {
				return applyAlone(s, commandsOf(fmt.Sprintf(format, args...))...)
			}
			run(v.write, "first")
			from, want := "first", run(v.read, "first")
			for _, to := range []string{long, long + "2", "last"} {
				if way == "RESTORE" {
					_, dump, _ := strings.Cut(run("DUMP %s", from), "\r\n")
					applyAlone(s, commandIn(0, way, to, "0", strings.TrimSuffix(dump, "\r\n")))
				} else {
					run("%s %s %s", way, from, to)
				}
				if got := run(v.read, to); got != want {
					t.Errorf("%s after %s, to a key of %d bytes: got %q, want %q", way, v.write, len(to), got, want)
				}
				from = to
			}
			if err := s.space.Check(); err != nil {
				t.Errorf("%s after %s: %v", way, v.write, err)
			}
		}
	}
}

// longValueBytes is more than the replies of writes may have with a maxmemory of up to 128 MB.
const longValueBytes = minSpareBytes + 2<<20

// However a value was built, a write can reply with it if it is no longer than maxmemory.
func TestLongValuesCanBePopped(t *testing.T) {
	slow.Test(t)
	long := strings.Repeat("x", longValueBytes)
	half := long[:len(long)/2]
	for _, tc := range []struct {
		fill  []string
		lines string
	}{
		{[]string{"RPUSH", "k", long}, "LPOP k,BLPOP k 0,LMPOP 1 k LEFT,LMOVE k m LEFT LEFT"},
		{[]string{"SET", "k", long}, "GETDEL k,GETEX k EX 100,SET k a GET"},
		{[]string{"HSET", "k", "f", long}, "HGETDEL k FIELDS 1 f"},
		{[]string{"SADD", "k", long}, "SPOP k,SPOP k 1"},
		{[]string{"ZADD", "k", "1", long}, "ZPOPMIN k,BZPOPMAX k 0"},
		{[]string{"XADD", "k", "1", "a", half, "b", half}, "XREADGROUP GROUP g c STREAMS k >"},
	} {
		s := newest(Config{})
		executeAlone(s, commandIn(0, tc.fill...))
		executeAlone(s, commandIn(0, "XGROUP", "CREATE", "k", "g", "0"))
		s.settings[maxMemory], s.settings[scriptMaxMemory] = 100<<20, 1<<20
		for _, c := range commandsOf(strings.Split(tc.lines, ",")...) {
			f := fork(s)
			f.Listen(&limited{})
			if reply := executeAlone(f, c); len(reply) < len(long) {
				t.Errorf("%s replies %q", c.Args, reply)
			}
			if testing.Short() {
				return
			}
		}
	}
}

// Only one value is free, and a script does not get it.
func TestOneLongValueInAReply(t *testing.T) {
	s := newest(Config{})
	s.settings[maxMemory] = 100 << 20
	executeAlone(s, commandIn(0, "SETRANGE", "k", "68000000", "x"))
	for want, c := range map[string]Command{
		resp.ErrReplyTooLong: transactionOf(2, "GETEX k PERSIST"),
		resp.ErrScriptMemory: commandIn(0, "EVAL", "redis.call('getex','k','persist')", "0"),
	} {
		if reply := executeAlone(s, c); reply != "-"+want+"\r\n" {
			t.Errorf("the reply is %.100q, want %q", reply, want)
		}
	}
}

// No command makes a value that is longer than maxmemory, although the data may exceed that limit.
func TestValueIsNoLongerThanMaxmemory(t *testing.T) {
	slow.Test(t)
	source := newest(Config{})
	executeAlone(source, commandIn(0, "RPUSH", "k", strings.Repeat("x", longValueBytes)))
	_, payload, _ := strings.Cut(strings.TrimSuffix(executeAlone(source, commandIn(0, "DUMP", "k")), "\r\n"), "\r\n")
	for _, c := range []Command{commandIn(0, "RESTORE", "k", "0", payload), commandIn(0, "SETRANGE", "k", "69000000", "x")} {
		for limit, fits := range map[uint64]bool{65 << 20: false, 67 << 20: true} {
			s := newest(Config{})
			s.settings[maxMemory] = limit
			if reply := executeAlone(s, c); (reply[0] != '-') != fits {
				t.Errorf("with a maxmemory of %d, %s replies %q", limit, c.Args[0], reply)
			}
		}
	}
}

// Old versions of Redis have written streams with a wrong length, and Redis loads them. RESTORE counts
// the entries that are there.
func TestRestoreStreamWithWrongLength(t *testing.T) {
	for entries := range uint64(4) {
		for length := range uint64(5) {
			restore := commandIn(0, "RESTORE", "s", "0", streamPayload(entries, length))
			s := newest(Config{})
			got := fmt.Sprintf("%s%s%s", executeAlone(s, restore), executeAlone(s, commandIn(0, "XLEN", "s")),
				executeAlone(s, commandIn(0, "EVAL", "return redis.call('XINFO', 'STREAM', 's')[12]", "0")))
			if want := fmt.Sprintf("+OK\r\n:%d\r\n:%d\r\n", entries, max(entries, length)); got != want {
				t.Errorf("%d entries, length %d: RESTORE, XLEN and entries-added are %q, want %q", entries, length, got, want)
			}
			checkStore(t, s)
		}
	}
}

// streamPayload returns a stream that claims a length, and that as many entries were ever added.
func streamPayload(entries, length uint64) string {
	var w rdb.Writer
	w.Stream(&rdb.Stream{Entries: entries, Added: length, Last: rdb.StreamID{Ms: 9}}, func(yield func(rdb.StreamID, [][]byte) bool) {
		for i := range entries {
			yield(rdb.StreamID{Ms: i + 1}, words("f", "v"))
		}
	})
	b := w.Payload()
	b = b[:len(b)-8]
	b[len(b)-11] = byte(length) // three ids, two numbers and the version follow
	return string(binary.LittleEndian.AppendUint64(b, ^crc64.Update(^uint64(0), crc64.MakeTable(0x95ac9329ac4bc9b5), b)))
}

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
		reply := string(s.Apply(s.Index()+1, entryOf(nowMs, rng.Uint64(), commandIn(0, "REDOUBT", "ONCE", id, "HINCRBY", "h", id, "1")), nil).Replies)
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
		return string(s.Apply(s.Index()+1, entryOf(timeMs, s.Index(), cmds...), nil).Replies)
	}
	first := reply(1000, commandIn(0, "REDOUBT", "LOCK", "l", "anna", "500"))
	waiting := commandIn(0, "REDOUBT", "LOCK", "l", "bob", "500", "BLOCK", "0")
	waiting.Waiting = &Waiting{}
	reply(1000, waiting)
	since := s.Index()
	reply(1500)
	if len(s.takeWoken()) != 0 {
		t.Fatal("the lock has ended too early")
	}
	twin := restored(t, s)
	reply(1501)
	if woken := s.takeWoken(); len(woken) != 1 || woken[0] != since {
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

// runsAll is a script that runs the commands in ARGV. Each command is preceded by the number of
// its words.
const runsAll = `local at = 1
while at <= #ARGV do
  redis.pcall(unpack(ARGV, at + 1, at + ARGV[at]))
  at = at + ARGV[at] + 1
end`

func scriptOf(commands [][][]byte) Command {
	args := words("EVAL", runsAll, "0")
	for _, command := range commands {
		args = append(append(args, []byte(strconv.Itoa(len(command)))), command...)
	}
	return Command{Proto: 2, Spec: registry.Commands.Lookup(args[0]), Args: args}
}

// TestOldScriptsAreRemoved: if there are too many scripts, the least recently used ones are
// removed. Scripts of SCRIPT LOAD stay.
func TestOldScriptsAreRemoved(t *testing.T) {
	s := newest(Config{})
	loaded, hot, first := "return 'loaded'", "return 'hot'", "return 0"
	executeAlone(s, commandIn(0, "SCRIPT", "LOAD", loaded))
	executeAlone(s, commandIn(0, "EVAL", hot, "0"))
	for i := range maxScripts + 500 {
		executeAlone(s, commandIn(0, "EVAL", "return "+strconv.Itoa(i), "0"))
		if i%1000 == 0 {
			executeAlone(s, commandIn(0, "EVALSHA", string(scriptID([]byte(hot))), "0"))
		}
	}
	for script, want := range map[string]string{loaded: ":1\r\n", hot: ":1\r\n", first: ":0\r\n"} {
		if reply := executeAlone(s, commandIn(0, "SCRIPT", "EXISTS", string(scriptID([]byte(script))))); reply != "*1\r\n"+want {
			t.Errorf("SCRIPT EXISTS of %s: %q", script, reply)
		}
	}
	if n := s.Stats().Scripts; n != maxScripts {
		t.Errorf("%d scripts are known, want %d", n, maxScripts)
	}
}

func TestEvalTellsScriptsWithOneQuickHashApart(t *testing.T) {
	s, start := newest(Config{}), strings.Repeat(" ", longBytes)
	for _, n := range []string{"1", "2", "1", "1", "2"} {
		text := start + "return " + n
		for _, c := range []Command{commandIn(0, "EVAL", text, "0"), commandIn(0, "EVALSHA", string(scriptID([]byte(text))), "0")} {
			if reply := executeAlone(s, c); reply != ":"+n+"\r\n" {
				t.Errorf("%s of script %s replies %q", c.Spec.Name, n, reply)
			}
		}
	}
}

// TestStoppedScriptsAreUndone stops random scripts after random numbers of steps. At every point, all
// changes of the script must be undone.
func TestStoppedScriptsAreUndone(t *testing.T) {
	slow.Test(t)
	cut := 0
	for range 50 {
		seed := rand.Uint64()
		rng := rand.New(rand.NewPCG(seed, 1))
		s, want := newest(Config{}), newest(Config{})
		heard := &heard{}
		s.Listen(heard)
		run := func(s *Store, c Command, steps uint64) (reply string) {
			s.settings[scriptMaxSteps] = steps
			reply = executeAlone(s, c)
			s.settings[scriptMaxSteps] = 0
			return reply
		}
		for _, pipeline := range randomPipelines(seed, func([][]byte, *compatSession) bool { return false }) {
			script, wantSteps := scriptOf(pipeline), uint64(math.MaxInt32)
			heard.changes, heard.messages = nil, nil
			if reply := run(s, script, 1+rng.Uint64N(400)); strings.Contains(reply, "too many instructions") {
				wantSteps = 1
				cut++
			}
			run(want, script, wantSteps)
			if s.Hash() != want.Hash() || wantSteps == 1 && len(heard.changes)+len(heard.messages) > 0 {
				t.Fatalf("seed %d: the script has changed the state, the listener got %d changes: %s", seed, len(heard.changes), quoteCommand(script.Args))
			}
			run(s, script, math.MaxInt32)
			run(want, script, math.MaxInt32)
		}
		checkStore(t, s)
	}
	if cut < 100 {
		t.Errorf("only %d scripts were cut", cut)
	}
}

// A script may ask for the rights of any command with any number of arguments.
func TestRightsOfIncompleteCommands(t *testing.T) {
	s := newest(Config{})
	executeAlone(s, commandIn(0, "ACL", "SETUSER", "default", "resetkeys", "resetchannels", "~app:*"))
	registry.Commands.Each(func(spec *command.Spec) {
		args := append([]string{"EVAL", "return redis.acl_check_cmd(unpack(ARGV))", "0"}, strings.Split(spec.Name, "|")...)
		for range 8 {
			if reply := executeAlone(s, commandIn(0, args...)); reply[0] == '-' && !spec.Container() {
				t.Errorf("%q: %s", args[3:], reply)
			}
			args = append(args, "1")
		}
	})
}

// A read that takes long runs again on a view. The node must keep the scripts of the whole batch.
func TestScriptsOfLongReadsAreKept(t *testing.T) {
	s := newest(Config{})
	scripts := []string{"for i = 1, 1e6 do end return 7", "return 7"}
	batch := []Command{commandIn(0, "EVAL_RO", scripts[0], "0"), commandIn(0, "EVAL_RO", scripts[1], "0")}
	batch = slices.Insert(batch, 0, commandIn(0, "EVALSHA_RO", string(scriptID([]byte(scripts[0]))), "0"))
	s.ReadPart(batch, 1, ReadLimits{Steps: MaxReadSteps}, nil)
	if s.postponed < len(batch) {
		t.Fatal("the batch is short")
	}
	long := s.ViewFor(batch)
	s.KeepScriptsOf(batch)
	if replies := long.ReadBatch(batch, 1, nil); !bytes.HasPrefix(replies, []byte("-NOSCRIPT")) {
		t.Errorf("a command finds the script of a later one: %q", replies)
	}
	s.EndView(long)
	for _, text := range scripts {
		again := []Command{commandIn(0, "EVALSHA_RO", string(scriptID([]byte(text))), "0")}
		view := s.View()
		for _, store := range []*Store{s, view} {
			if reply := store.ReadBatch(again, 1, nil); string(reply) != ":7\r\n" {
				t.Errorf("%s: %q", text, reply)
			}
		}
		s.EndView(view)
	}
}

func TestASettledReadBringsNoScriptBackAfterAFlush(t *testing.T) {
	s, batch := newest(Config{}), commandsOf("EVAL_RO return(7) 0")
	s.settle(&batch[0], &localReads{})
	applyAlone(s, commandIn(0, "SCRIPT", "FLUSH"))
	s.KeepScriptsOf(batch)
	again := []Command{commandIn(0, "EVALSHA_RO", string(scriptID([]byte("return(7)"))), "0")}
	if reply := s.ReadBatch(again, 1, nil); !bytes.HasPrefix(reply, []byte("-NOSCRIPT")) {
		t.Errorf("the reply is %q", reply)
	}
}

func TestFlagNoScriptSaysWhatScriptsCannotCall(t *testing.T) {
	s := newest(Config{})
	registry.Commands.Each(func(spec *command.Spec) {
		if spec.Container() {
			return
		}
		args := strings.Split(spec.Name, "|")
		for len(args) < max(spec.Arity, -spec.Arity) {
			args = append(args, "1")
		}
		reply := executeAlone(s, commandIn(0, append([]string{"EVAL", "return redis.pcall(unpack(ARGV))", "0"}, args...)...))
		if hasFlag := strings.Contains(string(infoOf(spec)), "+noscript"); hasFlag != strings.Contains(reply, resp.ErrNotInScript) {
			t.Errorf("%s: noscript is %t, and a script gets %q", spec.Name, hasFlag, reply)
		}
	})
}

// Only one node knows a script of EVAL_RO. So a log entry must not find it.
func TestEntriesDoNotFindScriptsOfReads(t *testing.T) {
	s, id := newest(Config{}), string(scriptID([]byte("return 7")))
	again := commandIn(0, "EVALSHA_RO", id, "0")
	if replies := s.ReadBatch([]Command{commandIn(0, "EVAL_RO", "return 7", "0"), again}, 1, nil); string(replies) != ":7\r\n:7\r\n" {
		t.Errorf("the reads reply %q", replies)
	}
	for _, c := range []Command{
		commandIn(0, "REDOUBT", "ONCE", "1-x", "EVALSHA_RO", id, "0"),
		{Proto: 2, Exec: &Exec{Commands: []Command{again, commandIn(0, "SET", "a", "1")}}},
	} {
		if reply := executeAlone(s, c); !strings.Contains(reply, "-NOSCRIPT") {
			t.Errorf("an entry replies %q", reply)
		}
	}
}

// heavyLibrary is a short library that keeps 4 MB while it is loaded.
func heavyLibrary(n int) string {
	return fmt.Sprintf("#!lua name=l%d\nlocal s = ('x'):rep(4e6) redis.register_function('f%[1]d', function() return #s end)", n)
}

func heapBytes() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

// Short code can take much memory when it is compiled or loaded. All nodes keep it, and maxmemory
// does not count it. So it has bounds of its own.
func TestMemoryOfCompiledCode(t *testing.T) {
	slow.Test(t)
	const libraries = 40
	for name, tc := range map[string]struct {
		maxBytes int64
		use      func(s *Store) (kept any)
	}{
		"EVAL": {16 << 20, func(s *Store) any {
			for i := range 5 * maxScripts {
				s.Apply(s.index+1, entryOf(1, 1, commandIn(0, "EVAL", fmt.Sprint("return ", i), "0")), nil)
			}
			return s
		}},
		"FCALL": {72 << 20, func(s *Store) any {
			for i := range libraries {
				s.Apply(s.index+1, entryOf(1, 1, commandIn(0, "FUNCTION", "LOAD", heavyLibrary(i)), commandIn(0, "FCALL", fmt.Sprint("f", i), "0")), nil)
			}
			return s
		}},
		"FUNCTION RESTORE": {8 << 20, func(s *Store) any {
			var w rdb.Writer
			for i := range libraries {
				w.Library([]byte(heavyLibrary(i)))
			}
			payload, _ := rdb.OpenLibraries(w.Payload(), maxCodeBytes)
			all := (&call{store: &s.executor}).loadAll(payload)
			if len(all) != libraries {
				t.Errorf("%d libraries are loaded", len(all))
			}
			return all
		}},
	} {
		before := heapBytes()
		kept := tc.use(newest(Config{}))
		if bytes := heapBytes() - before; bytes > tc.maxBytes {
			t.Errorf("%s keeps %d MB, want at most %d", name, bytes>>20, tc.maxBytes>>20)
		}
		runtime.KeepAlive(kept)
	}
}

// A transaction pays for each load of libraries that do not stay loaded together.
func TestLibrariesThatDisplaceEachOtherCount(t *testing.T) {
	for libraries, wantEnd := range map[int]bool{10: false, 20: true} {
		s, calls := newest(Config{}), &Exec{}
		for i := range libraries {
			s.Apply(s.index+1, entryOf(1, 1, commandIn(0, "FUNCTION", "LOAD", heavyLibrary(i))), nil)
		}
		for i := range 10 * libraries {
			calls.Commands = append(calls.Commands, commandIn(0, "FCALL", fmt.Sprint("f", i%libraries), "0"))
		}
		reply := s.Apply(s.index+1, entryOf(1, 1, commandIn(0, "REDOUBT", "SET", "script-max-steps", "300000", "command-max-steps", "600000"), Command{Proto: 2, Exec: calls}), nil).Replies
		if ended := isOutOfSteps(string(reply)); ended != wantEnd {
			t.Errorf("%d libraries: the transaction passes the limit: %v, want %v", libraries, ended, wantEnd)
		}
	}
}

// BenchmarkEval compares scripts with the commands that they run.
func BenchmarkEval(b *testing.B) {
	for _, test := range []struct {
		name  string
		words []string
	}{
		{"plain SET", []string{"SET", "key", value16}},
		{"nothing", []string{"EVAL", "return 1", "0"}},
		{"GET and SET", []string{"EVAL", "local v = redis.call('GET', KEYS[1]); redis.call('SET', KEYS[1], ARGV[1]); return v", "1", "key", value16}},
		{"loop of 1000", []string{"EVAL", "local n = 0; for i = 1, 1000 do n = n + i end; return n", "0"}},
	} {
		b.Run(test.name, func(b *testing.B) {
			s := filled(10_000)
			entry := entryOf(1, 1, commandIn(0, test.words...))
			var out []byte
			b.ReportAllocs()
			for b.Loop() {
				out = s.Apply(s.Index()+1, entry, out[:0]).Replies
			}
		})
	}
}
