package transfer

import (
	"strings"
	"testing"
)

func TestNarrow(t *testing.T) {
	const crosses = "crosses"
	for command, want := range map[string]string{
		"SET a:1 b:1":                    "SET a:1 b:1",
		"SET b:1 a:1":                    "",
		"SET jobs 1":                     "SET jobs 1",
		"RENAME a:1 jobs":                "RENAME a:1 jobs",
		"RENAME b:1 b:2":                 "",
		"MOVE a:1 3":                     "MOVE a:1 3",
		"FLUSHALL":                       "FLUSHALL",
		"SWAPDB 0 1":                     "SWAPDB 0 1",
		"del b:1 a:1 b:2 a:2":            "DEL a:1 a:2",
		"MSET b:1 a:0 a:1 b:0":           "MSET a:1 b:0",
		"MSETNX a:1 x b:1 y":             "MSET a:1 x",
		"RENAME b:1 a:1":                 crosses,
		"RENAME a:1 b:1":                 crosses,
		"COPY b:1 a:1 DB 2":              crosses,
		"LMOVE b:1 a:1 LEFT LEFT":        crosses,
		"SUNIONSTORE a:1 a:2 b:1":        crosses,
		"SORT a:1 by b:* STORE a:2":      crosses,
		"SORT a:1 GET a* STORE a:2":      crosses,
		"SORT a:1 GET jobs* STORE a:2":   crosses,
		"SORT a:1 BY a:w* STORE a:2":     "SORT a:1 BY a:w* STORE a:2",
		"SORT a:1 BY no GET # STORE a:2": "SORT a:1 BY no GET # STORE a:2",
		"SORT b:1 STORE a:2":             crosses,
		"SORT b:1 GET a:* STORE b:2":     "",
		"SORT a:1 ALPHA DESC STORE a:2":  "SORT a:1 ALPHA DESC STORE a:2",
	} {
		args, ok := Patterns{"a:*", "jobs"}.narrow(in(0, strings.Fields(command)...))
		got := strings.Join(args, " ")
		if !ok {
			got = crosses
		}
		if got != want {
			t.Errorf("%s: %q, want %q", command, got, want)
		}
	}
}

func TestTheMarkKeepsThePatterns(t *testing.T) {
	if a, b := (Patterns{"a", "b"}).id(), (Patterns{"b", "a"}).id(); a != b || a == (Patterns{"a b"}).id() {
		t.Errorf("the ids are %s and %s", a, b)
	}
	m := mark{position: position{history: "h"}, state: following, match: Patterns{"a *"}.id(), owner: "second"}
	taken := m
	taken.owner = "first"
	if got := parseMark(taken.String() + " second"); got != m {
		t.Errorf("%+v, want %+v", got, m)
	}
}
