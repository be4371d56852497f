package fsm

import (
	"bufio"
	"strconv"
	"strings"
	"testing"

	"redoubt/fsm/script/lua"
	"redoubt/resp"
)

// TestCompilingCountsAsScripts: a transaction that only loads scripts and libraries, even if
// loading fails, may take no more steps than one script.
func TestCompilingCountsAsScripts(t *testing.T) {
	const maxSteps = 200_000
	lines := strings.Repeat(" ", maxSteps/5)
	const loop = "for i = 1, 800000 do end "
	for name, commandOf := range map[string]func(name string) Command{
		"SCRIPT LOAD":                  func(name string) Command { return commandIn(0, "SCRIPT", "LOAD", "--"+name+lines) },
		"EVAL of what is no Lua":       func(name string) Command { return commandIn(0, "EVAL", "x x--"+name+lines, "0") },
		"FUNCTION LOAD":                func(name string) Command { return commandIn(0, "FUNCTION", "LOAD", library(name, loop)) },
		"FUNCTION LOAD without effect": func(name string) Command { return commandIn(0, "FUNCTION", "LOAD", library(name, loop+"error('no')")) },
	} {
		t.Run(name, func(t *testing.T) {
			s := newest(Config{})
			s.settings[scriptMaxSteps] = maxSteps
			var commands []Command
			for i := range 100 {
				commands = append(commands, commandOf("l"+strconv.Itoa(i)))
			}
			reply := executeAlone(s, Command{Proto: 2, Exec: &Exec{Commands: commands}})
			if refused := strings.Count(reply, resp.ScriptEnded(lua.ErrInstructions)); refused < 90 || refused == 100 {
				t.Errorf("%d of 100 commands were refused: %.300q", refused, reply)
			}
		})
	}
	t.Run("FUNCTION RESTORE", func(t *testing.T) {
		s := newest(Config{})
		for i := range 100 {
			executeAlone(s, commandIn(0, "FUNCTION", "LOAD", library("l"+strconv.Itoa(i), loop)))
		}
		dump, err := resp.ReadValue(bufio.NewReader(strings.NewReader(executeAlone(s, commandIn(0, "FUNCTION", "DUMP")))))
		if err != nil {
			t.Fatal(err)
		}
		s.settings[scriptMaxSteps] = maxSteps
		if reply := executeAlone(s, commandIn(0, "FUNCTION", "RESTORE", dump.Str, "REPLACE")); reply != "-"+resp.ScriptEnded(lua.ErrInstructions)+"\r\n" {
			t.Errorf("the reply is %q", reply)
		}
	})
}

// TestScriptsOfEntryAreOverdue: when the scripts of a pipeline have together taken as many steps as
// one script may, the remaining scripts are refused. The client can send them again. Other commands
// are executed.
func TestScriptsOfEntryAreOverdue(t *testing.T) {
	s, other := newest(Config{}), newest(Config{})
	s.settings[scriptMaxSteps], other.settings[scriptMaxSteps] = 1_000_000, 1_000_000
	script := commandIn(0, "EVAL", "for i = 1, 8000000 do end return redis.call('INCR', 'n')", "0")
	again := "-" + resp.ErrScriptsTookLong + "\r\n"
	batch := []Command{
		script, commandIn(0, "EVAL_RO", "for i = 1, 15000000 do end return 1", "0"), script, script, script, commandIn(0, "INCR", "n"),
		{Proto: 2, Exec: &Exec{Commands: []Command{commandIn(0, "INCR", "n"), script}}},
		commandIn(0, append([]string{"REDOUBT", "ONCE", "4102445900000-a"}, texts(script.Args)...)...),
	}
	entry := entryOf(1, 1, batch...)
	if reply, want := string(s.ApplyBatch(1, entry, batch, nil)), ":1\r\n:1\r\n:2\r\n:3\r\n"+again+":4\r\n"+again+again; reply != want {
		t.Errorf("the replies are %q, want %q", reply, want)
	}
	other.Apply(1, entry, nil)
	if other.Hash() != s.Hash() {
		t.Error("the other node has another state")
	}
	if reply := string(s.ApplyBatch(2, entryOf(1, 2, script), []Command{script}, nil)); reply != ":5\r\n" {
		t.Errorf("in the next entry the reply is %q", reply)
	}
}

// library returns a library with one function. It runs code when it is loaded.
func library(name, code string) string {
	return "#!lua name=" + name + "\n" + code + "redis.register_function('" + name + "', function() return 1 end)"
}

// TestScriptsOfTransactionShareTheirLimit: the limit of steps for one script applies to all scripts
// and functions of a transaction together.
func TestScriptsOfTransactionShareTheirLimit(t *testing.T) {
	const loop = "for i = 1, 500000 do x = x + 1 end "
	long := func(name string) string { return "--" + name + strings.Repeat(" ", 400_000) + "\nreturn 1" }
	for name, of := range map[string]struct {
		before []Command
		calls  []Command
	}{
		"scripts": {
			calls: []Command{commandIn(0, "EVAL", "local x = 0 "+loop+"return 1", "0")},
		},
		"a library that is loaded anew because a call changes it": {
			before: []Command{commandIn(0, "FUNCTION", "LOAD", "#!lua name=l\nlocal x = 0 "+loop+
				"redis.register_function('f', function() x = x + 1 return 1 end)")},
			calls: []Command{commandIn(0, "FCALL", "f", "0")},
		},
		"long scripts, more than are kept compiled": {
			calls: func() (calls []Command) {
				for i := range 26 {
					calls = append(calls, commandIn(0, "EVAL", long(string(rune('a'+i))), "0"))
				}
				return calls
			}(),
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newest(Config{})
			s.settings[scriptMaxSteps] = 1_000_000
			for _, c := range of.before {
				executeAlone(s, c)
			}
			var commands []Command
			for i := range 100 {
				commands = append(commands, of.calls[i%len(of.calls)], Command{Literal: []byte("+OK\r\n")})
			}
			reply := executeAlone(s, Command{Proto: 2, Exec: &Exec{Commands: commands}})
			if done := strings.Count(reply, ":1\r\n"); done == 0 || done > 50 {
				t.Errorf("%d of 100 calls were executed: %.300q", done, reply)
			}
			for _, c := range of.calls {
				if reply := executeAlone(s, c); reply != ":1\r\n" {
					t.Errorf("a call by itself: %q", reply)
				}
			}
		})
	}
}
