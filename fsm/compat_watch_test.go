package fsm

import (
	"bytes"
	"strconv"
	"strings"
	"testing"
)

// verdict says what an EXEC does.
type verdict string

const (
	runs   verdict = "runs"
	aborts verdict = "aborts"
	// The key was missing and is missing again, but existed in between.
	abortsInRedis verdict = "aborts only in Redis"
)

// watchCases: one client runs stage, and another one then runs between. GONE waits until a key has
// expired.
var watchCases = []struct {
	stage, between string
	want           verdict
}{
	{"WATCH k", "GET k", runs},
	{"WATCH k", "SET k 1", aborts},
	{"SET k 1; WATCH k", "SET k 1", aborts},
	{"SET k 1; WATCH k", "SET k 2 NX", runs},
	{"SET k 1; WATCH k", "SET k 2 NX GET", runs},
	{"SET k 1; WATCH k", "GET k; STRLEN k; TOUCH k; COPY k other", runs},
	{"SET k 1; WATCH k", "GETEX k", runs},
	{"SET k 1; WATCH k", "GETEX k PERSIST; PERSIST k", runs},
	{"SET k 1; WATCH k", "GETEX k EX 100", aborts},
	{"SET k 1 EX 100; WATCH k", "GETEX k PERSIST", aborts},
	{"SET k 1 EX 100; WATCH k", "PERSIST k", aborts},
	{"SET k 1; WATCH k", "EXPIRE k 100 XX", runs},
	{"SET k 1; WATCH k", "EXPIRE k 100 NX", aborts},
	{"SET k 1; WATCH k", "EXPIRE k -1", aborts},
	{"SET k 1; WATCH k", `APPEND k ""`, aborts},
	{"SET k 1; WATCH k", `SETRANGE k 5 ""`, runs},
	{"SET k 1; WATCH k", "SETRANGE k 0 1", aborts},
	{"SET k 1; WATCH k", "SETBIT k 7 1", runs},
	{"SET k 1; WATCH k", "SETBIT k 6 1", aborts},
	{"SET k 1; WATCH k", "SETBIT k 8 0", aborts},
	{"WATCH k", "SETBIT k 0 0", aborts},
	{"SET k 1; WATCH k", "INCRBY k 0", aborts},
	{"SET k x; WATCH k", "INCR k", runs},
	{"SET k 1; WATCH k", "INCRBYFLOAT k 0", aborts},
	{"SET k 1; WATCH k", "MSETNX k 2 other 2", runs},
	{"SET k 1; WATCH k", "MSET other 2", runs},
	{"SET k 1; WATCH k", "RENAME k k", runs},
	{"SET k 1; WATCH k", "RENAME k other; RENAME other k", aborts},
	{"SET k 1; SET other 2; WATCH k", "RENAME other k", aborts},
	{"SET k 1; SET other 2; WATCH k", "RENAMENX other k", runs},
	{"SET k 1; SET other 2; WATCH k", "COPY other k", runs},
	{"SET k 1; SET other 2; WATCH k", "COPY other k REPLACE", aborts},
	{"SET k 1; WATCH k", "MOVE k 1", aborts},
	{"SET k 1; WATCH k", "MOVE k 1; SELECT 1; MOVE k 0", aborts},
	{"WATCH k", "DEL k", runs},
	{"WATCH k", "SET k 1; DEL k", abortsInRedis},
	{"SET k 1; WATCH k", "DEL k; SET k 1", aborts},
	{"SET k 1; WATCH k", "GETDEL k", aborts},
	{"WATCH k", "SET {k}2 1", runs},
	{"SET {k}2 1; WATCH k", "DEL {k}2", runs},
	{"SET k 1; SET {k}2 1; WATCH k", "DEL {k}2", runs},
	{"SET other 1; WATCH k", "FLUSHALL", runs},
	{"SET {k}2 1; WATCH k", "FLUSHALL", runs},
	{"SET k 1; WATCH k", "FLUSHDB", aborts},
	{"SET k 1; WATCH k", "SELECT 1; FLUSHDB", runs},
	{"SET k 1; WATCH k", "SWAPDB 0 0; SWAPDB 1 2", runs},
	{"SET k 1; WATCH k", "SWAPDB 0 1", aborts},
	{"SET k 1; WATCH k", "SWAPDB 0 1; SWAPDB 0 1", aborts},
	{"SELECT 1; SET k 1; SELECT 0; WATCH k", "SWAPDB 0 1", aborts},
	{"SELECT 1; SET k 1; SELECT 0; WATCH k", "SWAPDB 0 1; SWAPDB 0 1", abortsInRedis},
	{"SELECT 1; SET k 1; SELECT 0; SET k 1; DEL k; WATCH k", "SWAPDB 0 1; FLUSHALL", abortsInRedis},
	{"SELECT 1; SET {k}2 1; SELECT 0; WATCH k", "SWAPDB 0 1", runs},
	{"SET k 1 PXAT 1000; WATCH k", "GET k", runs},
	{"SET k 1 PXAT 1000; WATCH k", "SET k 2 PXAT 1000", abortsInRedis},
	{"SET k 1; WATCH k", "SET k 2 PXAT 1000", aborts},
	{"SET k 1 PXAT 1000; WATCH k", "SET k 2", aborts},
	{"SET k 1 PXAT 1000; SET {k}2 1 PXAT 1000; WATCH k", "DEL k", runs},
	{"SET k 1 PX 3; WATCH k", "GONE k", aborts},
	{"SET k 1 PX 3; WATCH k", "GONE k; SET k 1", aborts},
	{"SET k 1 PXAT 1000; WATCH k", "DEL k", runs},
	{"SET {k}2 1 PX 3; WATCH k", "GONE {k}2", runs},
	{"SET other 1 PX 3; WATCH k", "GONE other", runs},
}

// TestWhatAbortsATransaction needs no Redis. TestCompatWatch shows that the cases are right.
func TestWhatAbortsATransaction(t *testing.T) {
	for _, test := range watchCases {
		nowMs := int64(transcriptAt)
		s := newSession(2, func() int64 { return nowMs })
		send := func(args ...string) []byte { return s.run(t, [][][]byte{words(args...)})[0] }
		aborted := playWatchCase(test.stage, test.between, send, func() { nowMs++ })
		if aborted != (test.want == aborts) {
			t.Errorf("%s | %s: aborted is %v, but the transaction %s", test.stage, test.between, aborted, test.want)
		}
	}
}

func TestCompatWatch(t *testing.T) {
	dial := startRedis(t)
	for _, test := range watchCases {
		redis := dial(2)
		send := func(args ...string) []byte { return redis.pipeline(t, [][][]byte{words(args...)})[0] }
		send("DEBUG", "SET-ACTIVE-EXPIRE", "0")
		// The key must not expire before the WATCH, also on a busy machine.
		stage := strings.ReplaceAll(test.stage, "PX 3", "PX 300")
		if aborted := playWatchCase(stage, test.between, send, func() {}); aborted != (test.want != runs) {
			t.Errorf("%s | %s: Redis aborts: %v, but the transaction %s", test.stage, test.between, aborted, test.want)
		}
	}
}

// playWatchCase reports whether the EXEC aborts. For a WATCH it does not matter which client writes.
func playWatchCase(stage, between string, send func(args ...string) []byte, wait func()) (aborted bool) {
	for text := range strings.SplitSeq(stage+";"+between+"; MULTI", ";") {
		args := strings.Fields(text)
		for i := range args {
			args[i] = strings.Trim(args[i], `"`)
		}
		if args[0] != "GONE" {
			send(args...)
			continue
		}
		for string(send("EXISTS", args[1])) != ":0\r\n" {
			wait()
		}
	}
	return string(send("EXEC")) == "*-1\r\n"
}

// TestCompatTime compares when a key expires, and how TTL is rounded. Redis runs a command at some
// time between two readings of the clock. A store must agree for at least one time between them.
func TestCompatTime(t *testing.T) {
	redis := startRedis(t)(2)
	for i := range int64(200) {
		deadline := strconv.FormatInt(wallClock()+i*37%1000*(i%2)+i%3, 10) // now, or within a second
		redis.pipeline(t, [][][]byte{words("SET", "k", "v", "PXAT", deadline)})
		for _, name := range []string{"TTL", "PTTL", "GET", "EXPIRETIME"} {
			before := wallClock()
			theirs := redis.pipeline(t, [][][]byte{words(name, "k")})[0]
			after := wallClock()
			s := newest(Config{})
			s.Apply(1, entryOf(1, 1, commandIn(0, "SET", "k", "v", "PXAT", deadline)), nil)
			var ours []byte
			for ms := before; ms <= after && !bytes.Equal(ours, theirs); ms++ {
				s.Apply(s.Index()+1, entryOf(ms, 1), nil)
				ours = s.ReadBatch([]Command{commandIn(0, name, "k")}, 1, nil)
			}
			if !bytes.Equal(ours, theirs) {
				t.Fatalf("%s with the deadline %s between %d and %d: Redis %q, redoubt %q", name, deadline, before, after, theirs, ours)
			}
		}
	}
}
