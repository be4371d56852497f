package fsm

import (
	"encoding/binary"
	"fmt"
	"math/bits"
	"math/rand/v2"
	"strings"
	"testing"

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
