package fsm

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"redoubt/fsm/command"
)

// The clock of this test advances by 10 ms with each reading. So the list of slow commands
// shows when the stopwatch has read the clock.
func TestStopwatch(t *testing.T) {
	many := "MGET" + strings.Repeat(" k", 10)
	for _, test := range []struct {
		commands, want string
	}{
		{"GET k", "get 10ms"},
		{"SET k v", "set 10ms"},
		{"FLUSHALL, FLUSHDB", "flushall 10ms, flushdb 10ms"},
		// Fast commands share the time, so none of them is slow.
		{"GET k, GET k", ""},
		{"SET k v, SET k w", ""},
		// The time of a slow command does not count for the fast reads before it.
		{"GET k, KEYS *, GET k", "keys 10ms, get 10ms"},
		{"GET k, " + many, "mget 10ms"},
		{"GET k, GET long", "get 10ms"},
		// Each command of a transaction has its own time.
		{"GET k, exec FLUSHALL; GET k; FLUSHDB, GET k", "flushall 10ms, flushdb 10ms, get 10ms"},
		{"GET k, changed SET k v; INCR n, SET k v", "get 10ms, set 10ms"},
		{"literal, SET k v", "set 10ms"},
	} {
		const lookNs = 10e6
		nowNs := int64(0)
		w := &Stopwatch{LeastNs: lookNs, NowNs: func() int64 { nowNs += lookNs; return nowNs }}
		s := newest(Config{})
		s.Apply(1, entryOf(1, 1, commandIn(0, "SET", "long", strings.Repeat("x", 2*quickReplyBytes))), nil)
		s.Time(w)
		batch := timedBatch(test.commands)
		if hasWrites(batch) {
			s.ApplyBatch(2, entryOf(1, 1, batch...), batch, nil)
		} else {
			s.ReadBatch(batch, 1, nil)
		}
		var got []string
		w.Take(batch, func(c *Command, tookNs int64) {
			if c.Spec != nil {
				got = append(got, fmt.Sprint(c.Spec.Name, " ", time.Duration(tookNs)))
			}
		})
		if got := strings.Join(got, ", "); got != test.want {
			t.Errorf("%s: slow were %q, want %q", test.commands, got, test.want)
		}
	}
}

// The meter shows which writes have done little work.
func TestStopwatchNamesTheSlowWrite(t *testing.T) {
	s := newest(Config{})
	s.Apply(1, entryOf(1, 1, commandIn(0, strings.Fields("RPUSH list"+strings.Repeat(" x", 1000))...)), nil)
	dump := string(s.ReadBatch([]Command{commandIn(0, "DUMP", "list")}, 1, nil))
	_, dump, _ = strings.Cut(strings.TrimSuffix(dump, "\r\n"), "\r\n")
	for i, slow := range []Command{
		commandIn(0, "LREM", "list", "0", "y"),
		commandIn(0, "RESTORE", "copy", "0", dump),
		commandIn(0, "SET", "k", strings.Repeat("x", 100_000)),
		commandIn(0, "EVAL", "return 1", "1", "k"),
		commandIn(0, "FLUSHALL"),
	} {
		const lookNs = 10e6
		nowNs := int64(0)
		w := &Stopwatch{LeastNs: lookNs, NowNs: func() int64 { nowNs += lookNs; return nowNs }}
		s.Time(w)
		quick := timedBatch("SET a b, INCR n, HSET h f v, GET a")
		batch := slices.Concat(quick, []Command{slow}, quick)
		s.ApplyBatch(uint64(2+i), entryOf(1, 1, batch...), batch, nil)
		var got []string
		w.Take(batch, func(c *Command, _ int64) { got = append(got, c.Spec.Name) })
		if !slices.Equal(got, []string{slow.Spec.Name}) || nowNs != 3*lookNs {
			t.Errorf("slow were %q after %d readings of the clock, want %s after 3", got, nowNs/lookNs, slow.Spec.Name)
		}
	}
}

// timedBatch reads commands between commas; those of a transaction are between semicolons.
func timedBatch(text string) (batch []Command) {
	for _, words := range strings.Split(text, ", ") {
		kind, queue, _ := strings.Cut(words, " ")
		exec := &Exec{}
		switch kind {
		case "literal":
			batch = append(batch, Command{Literal: []byte("+PONG\r\n")})
			continue
		case "changed":
			exec.Watches = []Watch{{Key: []byte("long"), Version: 1}}
		case "exec":
		default:
			batch = append(batch, commandIn(0, strings.Fields(words)...))
			continue
		}
		for _, queued := range strings.Split(queue, "; ") {
			exec.Commands = append(exec.Commands, commandIn(0, strings.Fields(queued)...))
		}
		batch = append(batch, Command{Proto: 2, Exec: exec})
	}
	return batch
}

func hasWrites(batch []Command) bool {
	for i := range batch {
		if batch[i].Class() == command.Write {
			return true
		}
	}
	return false
}

// In a pipeline of fast reads, the clock is read only once for 16 of them.
func TestStopwatchReadsTheClockRarely(t *testing.T) {
	looks := 0
	w := &Stopwatch{LeastNs: 1, NowNs: func() int64 { looks++; return 0 }}
	s := newest(Config{})
	s.Time(w)
	s.ReadBatch(timedBatch(strings.Repeat("GET k, ", 159)+"GET k"), 1, nil)
	if looks != 11 {
		t.Errorf("160 GETs have read the clock %d times, want 11", looks)
	}
}

// The commands that a batch records for MONITOR take bounded memory.
func TestScriptedCommandsAreBounded(t *testing.T) {
	for name, batch := range map[string][]Command{
		"long arguments": {commandIn(0, "EVAL_RO", "local s = string.rep('x', 100000) for i = 1, 40 do redis.call('exists', s) end", "0")},
		"many arguments": {commandIn(0, "EVAL_RO", "local t = {} for i = 1, 1000 do t[i] = '' end for i = 1, 90 do redis.call('exists', unpack(t)) end", "0")},
		"many scripts":   slices.Repeat([]Command{commandIn(0, "EVAL_RO", "redis.call('exists', string.rep('x', 100000))", "0")}, 40),
	} {
		s, w := newest(Config{}), &Stopwatch{NowNs: func() int64 { return 0 }, Scripts: map[int][]ScriptedCommand{}}
		s.Time(w)
		for range 2 {
			s.ReadBatch(batch, 1, nil)
			recorded := 0
			for _, commands := range w.Scripts {
				for _, c := range commands {
					recorded += bytesOf(c.Args)
				}
			}
			if recorded == 0 || recorded > maxScriptedBytes {
				t.Errorf("%s: %d bytes are recorded", name, recorded)
			}
		}
	}
}
