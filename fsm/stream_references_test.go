package fsm

import (
	"strconv"
	"strings"
	"testing"

	"redoubt/resp"
)

// streamWith returns a store after a script of a shape, and a function that runs a command on it.
func streamWith(fill string, n int) (*Store, func(line string) string) {
	s := (&shape{fill: fill}).store(HighestLevel, n)
	return s, func(line string) string {
		c := commandIn(0, strings.Fields(line)...)
		return showReply(s.ApplyBatch(s.Index()+1, entryOf(1000, 1, c), []Command{c}, nil))
	}
}

// Other trimming runs to its end. That would be too long here, because each entry needs all groups.
func TestTrimmingWithReferencesIsLimited(t *testing.T) {
	s, run := streamWith(addEntries+"for i=2,n do r('xgroup','create','k','g'..i,'$') end r('xgroup','setid','k','g1','$')", 500)
	s.settings[commandMaxSteps], s.settings[scriptMaxSteps] = 100_000, 1000
	for _, line := range []string{"XTRIM k MAXLEN 0 DELREF", "XTRIM k MAXLEN 0 ACKED", "XADD k ACKED MAXLEN 0 * a b"} {
		if got := run(line); got != "-"+resp.ErrTooManySteps || run("XLEN k") != ":500" {
			t.Errorf("%s: %s, and the length is %s", line, got, run("XLEN k"))
		}
	}
	if got := run("XTRIM k MAXLEN ~ 0 LIMIT 3 ACKED"); got != ":3" {
		t.Errorf("with LIMIT: %s", got)
	}
}

func TestRoughTrimmingPassesFewPendingEntries(t *testing.T) {
	_, run := streamWith(addEntries+readAll+"r('xack','k','g1',1,n)", maxKeptEntries+2)
	if rough, exact := run("XTRIM k MAXLEN ~ 0 ACKED"), run("XTRIM k MAXLEN 0 ACKED"); rough != ":1" || exact != ":1" {
		t.Errorf("with ~ it removes %s, then without it %s", rough, exact)
	}
	if got, last := run("XINFO STREAM k"), strconv.Itoa(maxKeptEntries+2); !strings.Contains(got, `"max-deleted-entry-id" "`+last+`-0"`) {
		t.Errorf("the gap is not noted: %s", got)
	}
}
