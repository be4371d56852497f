package server

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"redoubt/resp/redistest"
)

// MONITOR shows the executed commands in order, without passwords. Redis shows the same.
func TestMonitor(t *testing.T) {
	t.Run("redoubt", func(t *testing.T) { checkMonitor(t, "tcp", start(t, nil).addr) })
	t.Run("redis", func(t *testing.T) { checkMonitor(t, "unix", redistest.Start(t)) })
}

func checkMonitor(t *testing.T, network, addr string) {
	m, w := dial(t, network, addr), dial(t, network, addr)
	m.want(t, "MONITOR", "+OK\r\n")
	w.do(t, `SET k "a\"b\n\x01\xff\\"`, "NOSUCH", "GET", "SELECT 3", "GET k", "CONFIG GET x", "CLIENT ID")
	for _, line := range []string{"AUTH secret", "AUTH joe secret", "HELLO 3 AUTH joe secret SETNAME x"} {
		w.do(t, line) // in a pipeline, Redis 7.2 does not reply to a wrong password
	}
	w.do(t, "HELLO 2",
		"MULTI", "SET k v", "SELECT 4", "CONFIG GET x", "GET k", "EXEC",
		"MULTI", "NOSUCH", "EXEC", "EXEC",
		"WATCH k", "SET k v", "MULTI", "GET k", "EXEC", "PING",
		`EVAL "redis.call('set', KEYS[1], 'v'); redis.pcall('nosuch'); return redis.call('SELECT', 5)" 1 k`,
		"MULTI", `EVAL "return redis.call('get', 'k')" 0`, "PING", "EXEC")
	line := regexp.MustCompile(`^\+\d{10}\.\d{6} \[(\d+) \S+\] (.*)\r\n$`)
	for _, want := range []string{
		`0 "SET" "k" "a\"b\n\x01\xff\\"`, `3 "SELECT" "3"`, `3 "GET" "k"`, `3 "CLIENT" "ID"`,
		`3 "AUTH" "(redacted)"`, `3 "AUTH" "(redacted)" "(redacted)"`,
		`3 "HELLO" "3" "AUTH" "(redacted)" "(redacted)" "SETNAME" "x"`, `3 "HELLO" "2"`,
		`3 "MULTI"`, `3 "SET" "k" "v"`, `4 "SELECT" "4"`, `4 "GET" "k"`, `4 "EXEC"`,
		`4 "MULTI"`, `4 "EXEC"`, `4 "EXEC"`,
		`4 "WATCH" "k"`, `4 "SET" "k" "v"`, `4 "MULTI"`, `4 "EXEC"`, `4 "PING"`,
		`4 "EVAL" "redis.call('set', KEYS[1], 'v'); redis.pcall('nosuch'); return redis.call('SELECT', 5)" "1" "k"`, `4 "set" "k" "v"`, `5 "SELECT" "5"`,
		`4 "MULTI"`, `4 "EVAL" "return redis.call('get', 'k')" "0"`, `4 "get" "k"`, `4 "PING"`, `4 "EXEC"`,
	} {
		got := m.reply(t)
		if parts := line.FindStringSubmatch(got); parts == nil || strings.Join(slices.Delete(parts, 0, 1), " ") != want {
			t.Fatalf("got %q, want %s", got, want)
		}
	}
	if got := w.do(t, "CLIENT LIST"); !strings.Contains(got, " flags=O") {
		t.Errorf("CLIENT LIST shows no monitor: %s", got)
	}
	m.want(t, "RESET", "+RESET\r\n")
	w.do(t, "PING")
	m.want(t, "ECHO nothing", "$7\r\nnothing\r\n")
}
