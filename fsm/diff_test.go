package fsm

import (
	"bytes"
	"strings"
	"testing"

	"redoubt/fsm/command"
)

func TestDiff(t *testing.T) {
	stateAfter := func(lines string) *Store {
		s := newest(Config{})
		for i, line := range strings.Split(lines, ";") {
			c := Command{Proto: 2, Args: bytes.Fields([]byte(line))}
			c.Spec, _ = command.Resolve(c.Args)
			entry := AppendEntry(nil, []Command{c})
			Stamp(entry, 1000, 1)
			s.Apply(uint64(i+1), entry, nil)
		}
		return s
	}
	long := strings.Repeat("x", 5000)
	for _, tc := range [][3]string{
		{"RPUSH l a " + long, "RPUSH l a " + long, ""},
		{"RPUSH l a b " + long, "RPUSH l b a " + long, `db 0 key "l": list of 3 | list of 3, first in "a" | "b"`},
		{"ZADD z 1 a", "ZADD z 2 a", `db 0 key "z": zset of 1 | zset of 1, first in 1 "a" | 2 "a"`},
		{"SADD a 1", "HSET b f v", `db 0 key "a": set of 1 | missing;db 0 key "b": missing | hash of 1`},
		{"SET a 1", "SET a 1 PX 5", `db 0 key "a": string of 1 bytes "1" | string of 1 bytes "1", expires at 1005`},
		{"SET a 1;SET b 1", "SET b 1;SET a 1", "the versions of 2 keys with equal values"},
		{"SADD a 1", "SADD a 2;SET later 1", `db 0 key "a": set of 1 | set of 1, first in "1" | "2"`},
		{"EVAL return 0", "EVAL return(1) 0", "scripts or functions"},
	} {
		var got []string
		Diff(stateAfter(tc[0]), stateAfter(tc[1]), func(line string) { got = append(got, line) })
		if strings.Join(got, ";") != tc[2] {
			t.Errorf("%.30s and %.30s: got %q, want %q", tc[0], tc[1], got, tc[2])
		}
	}
}
