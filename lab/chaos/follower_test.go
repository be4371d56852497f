package chaos

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"

	"redoubt/lab/cluster"
	"redoubt/lab/probe"
	"redoubt/replica/changes"
	"redoubt/resp"
)

// reported is a change in the form of a reply of REDOUBT CHANGES.
func reported(t *testing.T, position, command string) []resp.Value {
	t.Helper()
	words := strings.Fields(command)
	wire := fmt.Sprintf("*6\r\n+%s\r\n:1000\r\n:0\r\n+event\r\n+key\r\n", position)
	if len(words) == 0 {
		wire += "*-1\r\n"
	} else {
		wire += string(resp.AppendCommand(nil, words...))
	}
	v, err := resp.ReadValue(bufio.NewReader(strings.NewReader(wire)))
	if err != nil {
		t.Fatal(err)
	}
	return v.Array
}

// The follower must detect errors in the positions and commands of changes.
func TestFollowerNotices(t *testing.T) {
	for _, tt := range []struct {
		name    string
		changes []string // position and command
		want    string
	}{
		{"nothing wrong", []string{"5.0 SET a 1", "5.1 INCR a", "5.2", "9.0 DEL a"}, ""},
		{"a repetition", []string{"5.0 SET a 1", "5.0 SET a 1"}, "the change at 5.0 follows the one at 5.0"},
		{"another order", []string{"5.0 SET a 1", "4.0 SET a 1"}, "the change at 4.0 follows the one at 5.0"},
		{"a gap within an entry", []string{"5.0 SET a 1", "5.2 SET a 1"}, "the change at 5.2 follows the one at 5.0"},
		{"an entry without its beginning", []string{"5.0 SET a 1", "6.1 SET a 1"}, "the change at 6.1 follows the one at 5.0"},
		{"a command that fails", []string{"5.0 SET a x", "6.0 INCR a"}, `the change at 6.0: ["INCR" "a"]: ERR value is not an integer or out of range`},
	} {
		t.Run(tt.name, func(t *testing.T) {
			f := newFollower(1)
			for _, c := range tt.changes {
				position, command, _ := strings.Cut(c, " ")
				f.take(reported(t, position, command))
			}
			if got := strings.Join(f.mistakes, "; "); got != tt.want {
				t.Errorf("%q, want %q", got, tt.want)
			}
		})
	}
}

// The copy has only the last value of a key. So the follower must check each acknowledged write.
func TestFollowerMissesAWrite(t *testing.T) {
	f := newFollower(1)
	for i, value := range []string{"once", "twice", "twice"} {
		f.take(reported(t, fmt.Sprintf("%d.0", i+1), "SET a "+value))
	}
	f.verifyValues([]probe.Operation{
		{Verb: probe.Set, Key: "a", Arg: "once", Known: true}, {Verb: probe.Set, Key: "a", Arg: "twice", Known: true}, {Verb: probe.Set, Key: "a", Arg: "unknown"},
		{Verb: probe.Swap, Key: "a", Arg: "lost", Reply: "OK", Known: true}, {Verb: probe.Append, Key: "b", Arg: "elsewhere", Known: true},
	})
	if got := strings.Join(f.mistakes, "; "); !strings.HasPrefix(got, "there are 2 changes for a SET twice") ||
		!strings.HasSuffix(got, `there are 0 changes for a SWAP "" lost -> "OK"`) || len(f.mistakes) != 2 {
		t.Errorf("%q", got)
	}
}

// If the same log entry pushes and pops an element, a client was waiting for it.
func TestFollowerFindsElementsOfWaitingClients(t *testing.T) {
	f := newFollower(1)
	for i, command := range []string{"RPUSH queue:1 a b", "LPOP queue:1"} {
		f.take(reported(t, fmt.Sprintf("5.%d", i), command))
	}
	f.take(reported(t, "6.0", "LPOP queue:1"))
	if len(f.mistakes) > 0 || !f.atOnce["a"] || f.atOnce["b"] {
		t.Errorf("%v, %q", f.atOnce, f.mistakes)
	}
}

// Each node must have all changes of the round, or report a gap.
func TestAudit(t *testing.T) {
	page := func(position string, found ...string) string {
		return fmt.Sprintf("*2\r\n+%s\r\n*%d\r\n", position, len(found)) + strings.Join(found, "")
	}
	one, two, three := "+first\r\n", "+second\r\n", "+third\r\n"
	for _, tt := range []struct {
		name, answer, want string
		gaps               int
	}{
		{"the same", page("3", one, two, three), "", 0},
		{"with later changes", page("4", one, two, three, "+later\r\n"), "", 0},
		{"one is missing", page("3", one, three), "n1 has the change third where another node has second", 0},
		{"a reported gap", "-GAP this node has those after 2\r\n" + page("3", three), "", 1},
		{"wrong changes after a gap", "-GAP this node has those after 1\r\n" + page("3", three), "n1 has the change third where another node has second", 1},
	} {
		t.Run(tt.name, func(t *testing.T) {
			f := newFollower(1)
			for i, text := range []string{"first", "second", "third"} {
				f.round = append(f.round, seenChange{changes.Position{Index: uint64(i + 1)}, text})
			}
			got := ""
			if err := f.audit(t.Context(), server(t, tt.answer)); err != nil {
				got = err.Error()
			}
			if got != tt.want || f.counts[gapsTold] != tt.gaps {
				t.Errorf("%q and %d gaps, want %q and %d", got, f.counts[gapsTold], tt.want, tt.gaps)
			}
		})
	}
}

// server answers one connection with the text.
func server(t *testing.T, answer string) *cluster.Node {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	go func() {
		c, err := l.Accept()
		l.Close()
		if err != nil {
			return
		}
		defer c.Close()
		if _, err := c.Read(make([]byte, 4096)); err == nil {
			io.WriteString(c, answer)
		}
	}()
	return &cluster.Node{ID: "n1", Addr: l.Addr().String()}
}
