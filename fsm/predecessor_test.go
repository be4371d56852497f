package fsm

import (
	"fmt"
	"strings"
	"testing"

	"redoubt/fsm/registry"
)

// proposal is an entry with a predecessor, and with one command or more.
type proposal struct {
	boot, seq, predecessor uint64
	lines                  string // with commas between them
}

func (p proposal) commands() (commands []Command) {
	for line := range strings.SplitSeq(p.lines, ",") {
		c := Command{Proto: 2}
		for word := range strings.FieldsSeq(line) {
			c.Args = append(c.Args, []byte(word))
		}
		c.Spec, _ = registry.Commands.Resolve(c.Args)
		commands = append(commands, c)
	}
	return commands
}

func (p proposal) entry() []byte {
	entry := NewSuccessorEntry(p.commands())
	Stamp(entry, 1000, p.seq)
	SetOrigin(entry, Origin{p.boot, p.seq})
	SetPredecessor(entry, p.predecessor)
	return entry
}

func TestEntryRunsOnlyAfterItsPredecessor(t *testing.T) {
	const write = "SET k v"
	full := "PFMERGE long" + strings.Repeat(" x", 900)
	long := fmt.Sprint("SETRANGE s ", 2*ReservedReplyBytes, " x,GETDEL s")
	var crowd []proposal
	for boot := range uint64(maxSequences) {
		crowd = append(crowd, proposal{100 + boot, 1, 0, write})
	}
	for name, test := range map[string]struct {
		before []proposal // proposal 5 of process 1 follows them, with the predecessor 3
		runs   bool
	}{
		"all have run":             {[]proposal{{1, 3, 0, write}, {1, 4, 0, write}}, true},
		"trouble before it":        {[]proposal{{1, 1, 0, full}, {1, 3, 0, write}, {1, 4, 3, write}}, true},
		"trouble of another node":  {[]proposal{{1, 3, 0, write}, {2, 4, 0, full}, {1, 4, 0, write}}, true},
		"it is lost":               {[]proposal{{1, 2, 0, write}, {1, 4, 0, write}}, false},
		"one in between is lost":   {[]proposal{{1, 3, 0, write}}, false},
		"it has ended early":       {[]proposal{{1, 3, 0, full + "," + write}, {1, 4, 0, write}}, false},
		"it lacks its predecessor": {[]proposal{{1, 3, 2, write}, {1, 4, 0, write}}, false},
		"it has long replies":      {[]proposal{{1, 3, 0, long}, {1, 4, 0, write}}, false},
		"only another node has it": {[]proposal{{2, 3, 0, write}, {2, 4, 0, write}}, false},
		"the state has forgotten":  {append([]proposal{{1, 3, 0, write}, {1, 4, 0, write}}, crowd...), false},
	} {
		own := New(Config{})
		for i, p := range test.before {
			own.ApplyBatch(uint64(i+1), p.entry(), p.commands(), nil)
		}
		other := restored(t, own)
		last := proposal{1, 5, 3, "GET n,INCR n,GET n"}
		result := own.ApplyBatch(100, last.entry(), last.commands(), nil)
		if runs := result.Postponed == 0; runs != test.runs || !runs && (result.Postponed != 3 || !result.StopsSuccessors) {
			t.Errorf("%s: %+v", name, result)
		}
		if other.ApplyBatch(100, last.entry(), last.commands(), nil).Postponed != 3 {
			t.Errorf("%s: a new leader runs it", name)
		}
	}
}
