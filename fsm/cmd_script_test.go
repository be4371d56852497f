package fsm

import (
	"fmt"
	"math"
	"math/rand/v2"
	"runtime"
	"strconv"
	"strings"
	"testing"

	"redoubt/fsm/command"
	"redoubt/fsm/rdb"
	"redoubt/fsm/script/lua"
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
	s.ReadPart(batch, 1, ReadLimits{Steps: MaxReadSteps}, nil)
	if s.Postponed() < len(batch) {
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

// heavyLibrary is a short library that keeps 4 MB while it is loaded.
func heavyLibrary(n int) string {
	return fmt.Sprintf("#!lua name=l%d\nlocal s = ('x'):rep(4e6) redis.register_function('f%[1]d', function() return #s end)", n)
}

func heapBytes() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

// Short code can take much memory when it is compiled or loaded. All nodes keep it, and maxmemory
// does not count it. So it has bounds of its own.
func TestMemoryOfCompiledCode(t *testing.T) {
	const libraries = 40
	for name, tc := range map[string]struct {
		maxBytes int64
		use      func(s *Store) (kept any)
	}{
		"EVAL": {16 << 20, func(s *Store) any {
			for i := range 5 * maxScripts {
				s.Apply(s.index+1, entryOf(1, 1, commandIn(0, "EVAL", fmt.Sprint("return ", i), "0")), nil)
			}
			return s
		}},
		"FCALL": {72 << 20, func(s *Store) any {
			for i := range libraries {
				s.Apply(s.index+1, entryOf(1, 1, commandIn(0, "FUNCTION", "LOAD", heavyLibrary(i)), commandIn(0, "FCALL", fmt.Sprint("f", i), "0")), nil)
			}
			return s
		}},
		"FUNCTION RESTORE": {8 << 20, func(s *Store) any {
			var w rdb.Writer
			for i := range libraries {
				w.Library([]byte(heavyLibrary(i)))
			}
			payload, _ := rdb.OpenLibraries(w.Payload(), maxCodeBytes)
			all := (&call{store: &s.executor}).loadAll(payload)
			if len(all) != libraries {
				t.Errorf("%d libraries are loaded", len(all))
			}
			return all
		}},
	} {
		before := heapBytes()
		kept := tc.use(newest(Config{}))
		if bytes := heapBytes() - before; bytes > tc.maxBytes {
			t.Errorf("%s keeps %d MB, want at most %d", name, bytes>>20, tc.maxBytes>>20)
		}
		runtime.KeepAlive(kept)
	}
}

// A transaction pays for each load of libraries that do not stay loaded together.
func TestLibrariesThatDisplaceEachOtherCount(t *testing.T) {
	for libraries, wantEnd := range map[int]bool{10: false, 20: true} {
		s, calls := newest(Config{}), &Exec{}
		for i := range libraries {
			s.Apply(s.index+1, entryOf(1, 1, commandIn(0, "FUNCTION", "LOAD", heavyLibrary(i))), nil)
		}
		for i := range 10 * libraries {
			calls.Commands = append(calls.Commands, commandIn(0, "FCALL", fmt.Sprint("f", i%libraries), "0"))
		}
		reply := s.Apply(s.index+1, entryOf(1, 1, commandIn(0, "REDOUBT", "SET", "script-max-steps", "600000"), Command{Proto: 2, Exec: calls}), nil)
		if ended := strings.Contains(string(reply), resp.ScriptEnded(lua.ErrInstructions)); ended != wantEnd {
			t.Errorf("%d libraries: the transaction passes the limit: %v, want %v", libraries, ended, wantEnd)
		}
	}
}

// BenchmarkEval compares scripts with the commands that they run.
func BenchmarkEval(b *testing.B) {
	for _, test := range []struct {
		name  string
		words []string
	}{
		{"plain SET", []string{"SET", "key", value16}},
		{"nothing", []string{"EVAL", "return 1", "0"}},
		{"GET and SET", []string{"EVAL", "local v = redis.call('GET', KEYS[1]); redis.call('SET', KEYS[1], ARGV[1]); return v", "1", "key", value16}},
		{"loop of 1000", []string{"EVAL", "local n = 0; for i = 1, 1000 do n = n + i end; return n", "0"}},
	} {
		b.Run(test.name, func(b *testing.B) {
			s := filled(10_000)
			entry := entryOf(1, 1, commandIn(0, test.words...))
			var out []byte
			b.ReportAllocs()
			for b.Loop() {
				out = s.Apply(s.Index()+1, entry, out[:0])
			}
		})
	}
}
