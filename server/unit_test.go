package server

import (
	"net"
	"slices"
	"testing"

	"redoubt/fsm"
	"redoubt/server/config"
	"redoubt/server/netpoll"
)

func TestEverySessionCommandHasAHandler(t *testing.T) {
	rows := map[string]bool{}
	for _, r := range handlers() {
		if rows[r.name] {
			t.Errorf("two handlers for %s", r.name)
		}
		rows[r.name] = true
	}
	for _, top := range fsm.Table() {
		specs := top.Subcommands
		if !top.Container() || top.Name == "command" {
			specs = append([]*fsm.Spec{top}, specs...)
		}
		for _, s := range specs {
			if s.Class == fsm.Session && !rows[s.Name] {
				t.Errorf("no handler for %s", s.Name)
			}
			delete(rows, s.Name)
		}
	}
	for name := range rows {
		t.Errorf("%s has a handler, but is not in the command table", name)
	}
}

func TestReplyLen(t *testing.T) {
	for _, reply := range []string{
		"+OK\r\n", "-ERR x\r\n", ":12\r\n", "$-1\r\n", "$0\r\n\r\n", "$4\r\na\r\nb\r\n", "*-1\r\n", "*0\r\n",
		"*2\r\n$1\r\na\r\n*1\r\n:1\r\n", "_\r\n", "#t\r\n", ",1.5\r\n", "%1\r\n+a\r\n*2\r\n+b\r\n+c\r\n", "~2\r\n:1\r\n:2\r\n",
		"=7\r\ntxt:a\r\n\r\n", "(123\r\n", "|1\r\n+a\r\n+b\r\n:1\r\n", "%0\r\n", ">2\r\n+a\r\n+b\r\n",
	} {
		if got := replyLen([]byte(reply + "+NEXT\r\n")); got != len(reply) {
			t.Errorf("%q has %d bytes, replyLen returned %d", reply, len(reply), got)
		}
	}
	if got := replyLen(nil); got != 0 {
		t.Errorf("the length of an empty reply is %d", got)
	}
}

// The replies come from the state machine. An error there must not cause an endless loop or a panic here.
func FuzzReplyLen(f *testing.F) {
	f.Add([]byte("*2\r\n$1\r\na\r\n*1\r\n:1\r\n"))
	f.Add([]byte("*9999999999999999999999\r\n"))
	f.Add([]byte("$99999999999999999999\r\n"))
	f.Fuzz(func(t *testing.T, b []byte) {
		if n := replyLen(b); n < 0 || n > len(b) || n == 0 && len(b) > 0 {
			t.Fatalf("%d of %d bytes", n, len(b))
		}
	})
}

func TestParseMemory(t *testing.T) {
	for text, want := range map[string]int64{
		"0": 0, "17": 17, "1b": 1, "1k": 1000, "1kb": 1024, "1KB": 1024, "3m": 3e6, "3mb": 3 << 20, "1g": 1e9, "1Gb": 1 << 30,
	} {
		if got, ok := fsm.ParseMemory(text); !ok || got != want {
			t.Errorf("%s: %d, %t", text, got, ok)
		}
	}
	for _, text := range []string{"", "k", "-1", "1x", "1bb", "1kk", "1.5g", "x1", "99999999999gb", "1 k"} {
		if got, ok := fsm.ParseMemory(text); ok {
			t.Errorf("%q: %d", text, got)
		}
	}
}

func TestPasswords(t *testing.T) {
	v := NewSettings(config.Settings{RequirePass: "secret"}).load()
	for pass, want := range map[string]bool{"secret": true, "Secret": false, "": false, "secret\x00": false, "secretsecret": false} {
		if got := v.accepts([]byte(pass)); got != want {
			t.Errorf("%q: %t", pass, got)
		}
	}
}

// A killed connection is not in the list, even if its goroutine still runs.
func TestKilledConnectionIsNotListed(t *testing.T) {
	in := start(t, nil)
	_, nc := net.Pipe()
	c := newConn(in.Server, netpoll.NewSocket(nc))
	if !in.register(c) || !slices.Contains(in.connections(), c) {
		t.Fatal("a new connection is not in the list")
	}
	c.kill()
	if slices.Contains(in.connections(), c) {
		t.Error("a killed connection is in the list")
	}
	in.unregister(c)
}
