package fsm

import (
	"strings"
	"testing"

	"redoubt/resp"
)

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
