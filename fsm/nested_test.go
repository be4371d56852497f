package fsm

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"redoubt/fsm/command"
)

// outerCommand returns a command that executes other commands in order, each in its own database.
// Its reply contains their replies and then a number.
func outerCommand(s *Store, class command.Class, inner ...Command) Command {
	return madeUp(s, class, func(c *call) {
		for i := range inner {
			c.out = c.nested(&inner[i], c.out)
		}
		c.int(int64(c.db))
	})
}

// madeUp returns a command that only this store knows. Its row has the number 0, which belongs to a
// container and so has no handler.
func madeUp(s *Store, class command.Class, handle handler) Command {
	s.handlers = slices.Clone(s.handlers)
	s.handlers[0] = handle
	return Command{DB: 7, Proto: 2, Spec: &command.Spec{Name: "outer", Arity: 1, Class: class}, Args: words("OUTER")}
}

// executeAlone runs a command in a separate entry.
func executeAlone(s *Store, c Command) string {
	s.index++
	s.budget.entrySteps = 0
	s.beginReports()
	s.resetReads()
	s.resetMeters()
	seeds := seeds{s.index}
	return string(s.report(s.executeLogged(&c, &seeds, nil)))
}

// TestNested: a nested command has its own database, protocol and reply. The outer command then
// continues unchanged.
func TestNested(t *testing.T) {
	s := newest(Config{})
	inRESP3 := commandIn(2, "HGETALL", "h")
	inRESP3.Proto = 3
	reply := executeAlone(s, outerCommand(s, command.Write,
		commandIn(2, "HSET", "h", "f", "v"), commandIn(3, "EXISTS", "h"), inRESP3, commandIn(2, "HGETALL", "h")))
	if want := ":1\r\n:0\r\n%1\r\n$1\r\nf\r\n$1\r\nv\r\n*2\r\n$1\r\nf\r\n$1\r\nv\r\n:7\r\n"; reply != want {
		t.Errorf("replied %q, want %q", reply, want)
	}
	if reply := s.ReadBatch([]Command{outerCommand(s, command.Read, commandIn(2, "HLEN", "h"))}, 1, nil); string(reply) != ":1\r\n:7\r\n" {
		t.Errorf("a read within a read replied %q", reply)
	}
}

// TestNestedVersions: nested commands get versions and seeds as if they were separate commands.
func TestNestedVersions(t *testing.T) {
	s := newest(Config{})
	executeAlone(s, outerCommand(s, command.Write, commandIn(0, "SET", "a", "1"), commandIn(0, "SET", "b", "1")))
	if a, b := s.watchVersion(0, []byte("a")), s.watchVersion(0, []byte("b")); a == 0 || a >= b {
		t.Errorf("the first has version %d, the second %d", a, b)
	}
	var members []string
	for _, m := range "abcdefghijklmnopqrstuvwxyz" {
		members = append(members, string(m))
	}
	executeAlone(s, commandIn(0, append([]string{"SADD", "s"}, members...)...))
	drawn := executeAlone(s, outerCommand(s, command.Write, slices.Repeat([]Command{commandIn(0, "SRANDMEMBER", "s")}, 10)...))
	if first := drawn[:len("$1\r\na\r\n")]; strings.Count(drawn, first) == 10 {
		t.Errorf("all commands have got the same random numbers: %q", drawn)
	}
}

// TestNestedDoesNotWait: a nested blocking command replies immediately. Clients that wait for
// changes of the outer command are served after it has ended.
func TestNestedDoesNotWait(t *testing.T) {
	s := newest(Config{})
	if reply := executeAlone(s, outerCommand(s, command.Write, commandIn(0, "BLPOP", "l", "0"))); reply != "*-1\r\n:7\r\n" || s.Wait() != nil {
		t.Errorf("BLPOP replied %q, Wait is %v", reply, s.Wait())
	}
	waiting := commandIn(0, "BLPOP", "l", "0")
	waiting.Waiting = &Waiting{}
	executeAlone(s, waiting)
	reply := executeAlone(s, outerCommand(s, command.Write, commandIn(0, "RPUSH", "l", "a"), commandIn(0, "RPUSH", "l", "b"), commandIn(0, "LPOP", "l")))
	if reply != ":1\r\n:2\r\n$1\r\na\r\n:7\r\n" {
		t.Errorf("replied %q", reply)
	}
	if woken := s.Woken(); len(woken) != 1 {
		t.Fatalf("woken: %v", woken)
	}
	waiting.Waiting = &Waiting{Since: s.index - 1}
	if reply := executeAlone(s, waiting); !bytes.Contains([]byte(reply), []byte("\r\nb\r\n")) {
		t.Errorf("the waiting client got %q", reply)
	}
}
