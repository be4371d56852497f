package chaos

import (
	"slices"
	"strings"
	"testing"
	"time"

	"redoubt/resp"
)

// Each workload must report data that do not fit its replies, as a violation of its own kind.
func TestWorkloadsNoticeWrongData(t *testing.T) {
	c, config := layOut(t, false), Config{Seed: 1, Nodes: 3, Length: time.Second}
	for _, n := range c.Nodes {
		n.Args = config.args()
	}
	must(t, c.Start(t.Context()))
	r := newRun(config, c)
	r.number = 1
	if err := r.round(t.Context(), Round{}); err != nil || len(r.report.Violations) > 0 {
		t.Fatalf("without faults: %v, %+v", err, r.report.Violations)
	}
	for _, command := range []string{"RPUSH requests:1 stranger", "RPUSH queue:1 stranger", "INCR scripts:1:count"} {
		_, err := askUntilDone(t.Context(), c.Nodes[0], strings.Fields(command)...)
		must(t, err)
	}
	for _, w := range r.others {
		switch w := w.(type) {
		case *follower:
			_, err := w.copied.do(0, 0, "SET", "only in the copy", "1")
			must(t, err)
		case *documents:
			w.compare(&owner{confirmed: []string{"a", "b"}}, resp.Value{Array: []resp.Value{{Int: 1}, {Str: "a"}}})
		case *listeners:
			w.note("n1", "SUBSCRIBE", resp.Value{Array: []resp.Value{{Str: "message"}, {Str: "scripts:1"}, {Str: "3"}}}, 1)
		}
	}
	r.verifyOthers(t.Context(), nil)
	for _, kind := range []string{WrongRequest, WrongQueue, WrongScript, WrongSearch, WrongMessage, WrongChanges} {
		if !slices.ContainsFunc(r.report.Violations, func(v Violation) bool { return v.Kind == kind }) {
			t.Errorf("no %q in %+v", kind, r.report.Violations)
		}
	}
}
