package transfer

import (
	"fmt"
	"strings"
	"testing"

	"redoubt/resp"
)

func TestDelayedExpiry(t *testing.T) {
	for command, want := range map[string]string{
		"SET k v":                         "SET k v",
		"SET k v PXAT 1000":               "SET k v PXAT 35184372089832",
		"PEXPIREAT k 1000":                "PEXPIREAT k 35184372089832",
		"RESTORE k 1000 p REPLACE ABSTTL": "RESTORE k 35184372089832 p REPLACE ABSTTL",
		"RESTORE k 0 p REPLACE ABSTTL":    "RESTORE k 0 p REPLACE ABSTTL",
		"PEXPIREAT k 9223372036854775807": "PEXPIREAT k 9223372036854775807",
		"HPEXPIREAT k 1000 FIELDS 1 f":    "HPEXPIREAT k 35184372089832 FIELDS 1 f",
		"HSETEX k PXAT 1000 FIELDS 1 f v": "HSETEX k PXAT 35184372089832 FIELDS 1 f v",
		"HSETEX k KEEPTTL FIELDS 1 f v":   "HSETEX k KEEPTTL FIELDS 1 f v",
	} {
		if got := strings.Join(delayExpiry(strings.Fields(command)), " "); got != want {
			t.Errorf("%s: got %s, want %s", command, got, want)
		}
	}
}

func TestWithoutLimit(t *testing.T) {
	for command, want := range map[string]string{
		"XADD s MAXLEN = 5 LIMIT 4 1-1 f v":             "XADD s MAXLEN = 5 1-1 f v",
		"XADD s NOMKSTREAM MINID = 5-0 LIMIT 4 1-1 f v": "XADD s NOMKSTREAM MINID = 5-0 1-1 f v",
		"XTRIM s MAXLEN = 5 LIMIT 4":                    "XTRIM s MAXLEN = 5",
		"XADD s MAXLEN = 5 1-1 LIMIT 4":                 "XADD s MAXLEN = 5 1-1 LIMIT 4",
		"XADD s 1-1 MINID = 5 LIMIT 4 x":                "XADD s 1-1 MINID = 5 LIMIT 4 x",
		"XADD s acked MAXLEN = 5 LIMIT 4 1-1 f v":       "XADD s acked MAXLEN = 5 1-1 f v",
		"XTRIM s LIMIT 4 MINID = 5-0 DELREF":            "XTRIM s MINID = 5-0 DELREF",
		"XTRIM s MAXLEN = 5 KEEPREF LIMIT 4":            "XTRIM s MAXLEN = 5 KEEPREF",
		"XTRIM s MAXLEN = 5":                            "XTRIM s MAXLEN = 5",
	} {
		if got := strings.Join(withoutLimit(strings.Fields(command)), " "); got != want {
			t.Errorf("%s: got %s, want %s", command, got, want)
		}
	}
}

// TestKeysOfCommands checks the keys that a comparison reads again after a command in database 1.
func TestKeysOfCommands(t *testing.T) {
	for text, want := range map[string]string{
		"SET a 1":               "1:a",
		"MSET a 1 b 2":          "1:a 1:b",
		"RENAME a b":            "1:a 1:b",
		"MOVE a 3":              "1:a 3:a",
		"COPY a b REPLACE DB 3": "1:a 1:b 3:b",
		"SORT a STORE b":        "1:a 1:b",
		"XGROUP SETID a g 0":    "1:a",
		"SPUBLISH c m":          "",
		"TS.ADD a 1 1":          "1:a",
		"GRAPH.DELETE a":        "",
	} {
		var got []string
		for _, k := range in(1, strings.Fields(text)...).keys() {
			got = append(got, fmt.Sprintf("%d:%s", k.db, k.name))
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%s: got %s, want %s", text, got, want)
		}
	}
}

func TestMarks(t *testing.T) {
	m := mark{position{"h", 12, 3, 1700000000000}, 7, partial, 5, 9, 0xab, "", "first"}
	taken := m
	taken.owner = "second"
	for text, want := range map[string]mark{
		m.String():             m,
		m.String() + " second": taken,
		"":                     {},
		" second":              {}, // APPEND has created the key
	} {
		if got := parseMark(text); got != want {
			t.Errorf("%q: got %v, want %v", text, got, want)
		}
	}
}

func TestOnlyAFullTargetGetsAHint(t *testing.T) {
	for text, hasHint := range map[string]bool{resp.ErrOOM: true, resp.ErrLoading: false} {
		err := classify(describeRefusal([]string{"SET", "k"}, resp.ErrorReply(text)))
		if hint := hintFor(err); (hint != "") != hasHint {
			t.Errorf("%v: %q", err, hint)
		}
	}
}

func TestOnlyErrorsThatRedisReplicatesAreAccepted(t *testing.T) {
	for _, c := range []struct {
		name, errText string
		want          bool
	}{
		{"BF.ADD", "ERR non scaling filter is full", true},
		{"cf.addnx", "Filter is full", true},
		{"BF.ADD", resp.ErrWrongType, false},
		{"EVAL", "Filter is full", false},
		{"UNKNOWN", "Filter is full", false},
	} {
		if got := isReplicatedError(c.name, c.errText); got != c.want {
			t.Errorf("%s with %q: %v", c.name, c.errText, got)
		}
	}
}
