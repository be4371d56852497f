package fsm

import (
	"bytes"
	"strings"
	"testing"

	"redoubt/fsm/acl"
	"redoubt/fsm/command"
	"redoubt/resp"
)

// TestWatch: a key has changed if its value or expiry differs. It has also changed if SWAPDB has
// moved it, although it has no new version then. A key that was missing and is missing again has
// not changed, no matter what happened in between.
func TestWatch(t *testing.T) {
	for _, test := range []struct {
		before, between string
		changed         bool
	}{
		{"0 SET k x", "0 SET k x", true},
		{"0 SET k x", "0 DEL k", true},
		{"0 SET k x", "0 DEL k; 0 SET k x", true},
		{"0 SET k x", "0 EXPIRE k 100", true},
		{"0 SET k x PX 10", "later", true},
		{"0 SET k x", "0 SWAPDB 0 1; 0 SWAPDB 0 1", true},
		{"1 SET k y", "0 SWAPDB 0 1", true},
		{"0 SET k x; 0 SET {k}2 y", "0 DEL {k}2", false},
		{"0 SET {k}2 x", "0 DEL {k}2", false},
		{"0 SET {k}2 x PX 10", "later", false},
		{"0 SET {k}2 x", "0 FLUSHALL", false},
		{"9 DEL none", "0 SET k x; 0 DEL k", false},
		{"1 SET k y; 0 SET k x; 0 DEL k", "0 SWAPDB 0 1; 0 SWAPDB 0 1", false},
	} {
		s := newest(Config{})
		now := int64(1000)
		run := func(script string) {
			for _, step := range strings.Split(script, "; ") {
				if step == "later" {
					now += 1000
					step = "9 DEL none"
				}
				args := words(strings.Fields(step)[1:]...)
				spec, _ := command.Resolve(args)
				c := Command{DB: int(step[0] - '0'), Proto: 2, Spec: spec, Args: args}
				entry := AppendEntry(nil, []Command{c})
				Stamp(entry, now, 1)
				s.Apply(s.Index()+1, entry, nil)
			}
		}
		run(test.before)
		watch := Watch{Key: []byte("k"), Version: s.watchVersion(0, []byte("k"))}
		run(test.between)
		exec := []Command{{Proto: 2, Exec: &Exec{Watches: []Watch{watch}}}}
		reply := s.ReadBatch(exec, 1, nil)
		if changed := bytes.Equal(reply, resp.AppendNullArray(nil, 2)); changed != test.changed {
			t.Errorf("%s | WATCH k | %s: EXEC replies %q", test.before, test.between, reply)
		}
	}
}

// The node watches keys for MIGRATE. It also notices the changes that the WATCH of a client ignores.
func TestWatchOfTheNodeNoticesEveryChange(t *testing.T) {
	for between, changed := range map[string]bool{"XLEN s": false, "XGROUP CREATE s g 0": true, "XSETID s 9": true, "DEL s": true} {
		s := newest(Config{})
		executeAlone(s, commandIn(0, "XADD", "s", "1", "f", "v"))
		watch, exec := commandIn(0, "WATCH", "s"), &Exec{Commands: []Command{commandIn(0, "DEL", "s")}}
		watch.User, watch.Watched = acl.Node, &exec.Watches
		s.ReadBatch([]Command{watch}, 1, nil)
		executeAlone(s, commandIn(0, strings.Fields(between)...))
		if reply := executeAlone(s, Command{Proto: 2, Exec: exec}); (reply == "*-1\r\n") != changed {
			t.Errorf("after %s, EXEC replies %q", between, reply)
		}
	}
}
