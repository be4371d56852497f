package fsm

import (
	"encoding/binary"
	"fmt"
	"hash/crc64"
	"strings"
	"testing"

	"redoubt/fsm/rdb"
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
			one, other := a.Apply(a.Index()+1, entry, nil), b.Apply(b.Index()+1, entry, nil)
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
