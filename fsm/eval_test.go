package fsm

import (
	"math"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"

	"redoubt/fsm/command"
	"redoubt/resp"
)

// runsAll is a script that runs the commands in ARGV. Each command is preceded by the number of
// its words.
const runsAll = `local at = 1
while at <= #ARGV do
  redis.pcall(unpack(ARGV, at + 1, at + ARGV[at]))
  at = at + ARGV[at] + 1
end`

func scriptOf(commands [][][]byte) Command {
	args := words("EVAL", runsAll, "0")
	for _, command := range commands {
		args = append(append(args, []byte(strconv.Itoa(len(command)))), command...)
	}
	return Command{Proto: 2, Spec: command.Lookup(args[0]), Args: args}
}

// TestOldScriptsAreRemoved: if there are too many scripts, the least recently used ones are
// removed. Scripts of SCRIPT LOAD stay.
func TestOldScriptsAreRemoved(t *testing.T) {
	s := newest(Config{})
	loaded, hot, first := "return 'loaded'", "return 'hot'", "return 0"
	executeAlone(s, commandIn(0, "SCRIPT", "LOAD", loaded))
	executeAlone(s, commandIn(0, "EVAL", hot, "0"))
	for i := range maxScripts + 500 {
		executeAlone(s, commandIn(0, "EVAL", "return "+strconv.Itoa(i), "0"))
		if i%1000 == 0 {
			executeAlone(s, commandIn(0, "EVALSHA", string(scriptID([]byte(hot))), "0"))
		}
	}
	for script, want := range map[string]string{loaded: ":1\r\n", hot: ":1\r\n", first: ":0\r\n"} {
		if reply := executeAlone(s, commandIn(0, "SCRIPT", "EXISTS", string(scriptID([]byte(script))))); reply != "*1\r\n"+want {
			t.Errorf("SCRIPT EXISTS of %s: %q", script, reply)
		}
	}
	if n := s.Stats().Scripts; n != maxScripts {
		t.Errorf("%d scripts are known, want %d", n, maxScripts)
	}
}

// TestStoppedScriptsAreUndone stops random scripts after random numbers of steps. At every point, all
// changes of the script must be undone.
func TestStoppedScriptsAreUndone(t *testing.T) {
	cut := 0
	for range 50 {
		seed := rand.Uint64()
		rng := rand.New(rand.NewPCG(seed, 1))
		s, want := newest(Config{}), newest(Config{})
		heard := &heard{}
		s.Listen(heard)
		run := func(s *Store, c Command, steps uint64) (reply string) {
			s.settings[scriptMaxSteps] = steps
			reply = executeAlone(s, c)
			s.settings[scriptMaxSteps] = 0
			return reply
		}
		for _, pipeline := range randomPipelines(seed, func([][]byte, *compatSession) bool { return false }) {
			script, wantSteps := scriptOf(pipeline), uint64(math.MaxInt32)
			heard.changes, heard.messages = nil, nil
			if reply := run(s, script, 1+rng.Uint64N(400)); strings.Contains(reply, "too many instructions") {
				wantSteps = 1
				cut++
			}
			run(want, script, wantSteps)
			if s.Hash() != want.Hash() || wantSteps == 1 && len(heard.changes)+len(heard.messages) > 0 {
				t.Fatalf("seed %d: the script has changed the state, the listener got %d changes: %s", seed, len(heard.changes), quoteCommand(script.Args))
			}
			run(s, script, math.MaxInt32)
			run(want, script, math.MaxInt32)
		}
		checkStore(t, s)
	}
	if cut < 100 {
		t.Errorf("only %d scripts were cut", cut)
	}
}

// A script may ask for the rights of any command with any number of arguments.
func TestRightsOfIncompleteCommands(t *testing.T) {
	s := newest(Config{})
	executeAlone(s, commandIn(0, "ACL", "SETUSER", "default", "resetkeys", "resetchannels", "~app:*"))
	command.Each(func(spec *command.Spec) {
		args := append([]string{"EVAL", "return redis.acl_check_cmd(unpack(ARGV))", "0"}, strings.Split(spec.Name, "|")...)
		for range 8 {
			if reply := executeAlone(s, commandIn(0, args...)); reply[0] == '-' && !spec.Container() && spec.Level <= s.level {
				t.Errorf("%q: %s", args[3:], reply)
			}
			args = append(args, "1")
		}
	})
}

// A read that takes long runs again on a view. The node must keep the scripts of the whole batch.
func TestScriptsOfLongReadsAreKept(t *testing.T) {
	s := newest(Config{})
	scripts := []string{"for i = 1, 1e6 do end return 7", "return 7"}
	batch := []Command{commandIn(0, "EVAL_RO", scripts[0], "0"), commandIn(0, "EVAL_RO", scripts[1], "0")}
	if _, ok := s.TryReadBatch(batch, 1, MaxReadSteps, nil); ok {
		t.Fatal("the batch is short")
	}
	for _, text := range scripts {
		again := []Command{commandIn(0, "EVALSHA_RO", string(scriptID([]byte(text))), "0")}
		view := s.View()
		for _, store := range []*Store{s, view} {
			if reply := store.ReadBatch(again, 1, nil); string(reply) != ":7\r\n" {
				t.Errorf("%s: %q", text, reply)
			}
		}
		s.EndView(view)
	}
}

func TestFlagNoScriptSaysWhatScriptsCannotCall(t *testing.T) {
	s := newest(Config{})
	command.Each(func(spec *command.Spec) {
		if spec.Container() || spec.Level > s.level {
			return
		}
		args := strings.Split(spec.Name, "|")
		for len(args) < max(spec.Arity, -spec.Arity) {
			args = append(args, "1")
		}
		reply := executeAlone(s, commandIn(0, append([]string{"EVAL", "return redis.pcall(unpack(ARGV))", "0"}, args...)...))
		if hasFlag := strings.Contains(string(infoOf(spec)), "+noscript"); hasFlag != strings.Contains(reply, resp.ErrNotInScript) {
			t.Errorf("%s: noscript is %t, and a script gets %q", spec.Name, hasFlag, reply)
		}
	})
}

// Only one node knows a script of EVAL_RO. So a log entry must not find it.
func TestEntriesDoNotFindScriptsOfReads(t *testing.T) {
	s, id := newest(Config{}), string(scriptID([]byte("return 7")))
	again := commandIn(0, "EVALSHA_RO", id, "0")
	if replies := s.ReadBatch([]Command{commandIn(0, "EVAL_RO", "return 7", "0"), again}, 1, nil); string(replies) != ":7\r\n:7\r\n" {
		t.Errorf("the reads reply %q", replies)
	}
	for _, c := range []Command{
		commandIn(0, "REDOUBT", "ONCE", "1-x", "EVALSHA_RO", id, "0"),
		{Proto: 2, Exec: &Exec{Commands: []Command{again, commandIn(0, "SET", "a", "1")}}},
	} {
		if reply := executeAlone(s, c); !strings.Contains(reply, "-NOSCRIPT") {
			t.Errorf("an entry replies %q", reply)
		}
	}
}
