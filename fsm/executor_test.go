package fsm

import (
	"bytes"
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"redoubt/fsm/acl"
	"redoubt/fsm/command"
	"redoubt/fsm/keyspace"
	"redoubt/fsm/registry"
	"redoubt/fsm/search"
	"redoubt/internal/slow"
	"redoubt/resp"
)

// TestEngine runs transcripts with a simulated clock. Directives:
//
//	run              one command per line, each in a separate entry
//	changes          like run, but shows the changes that a listener receives
//	batch            one command per line, all in one batch
//	now ms=N         sets the clock of the leader
//	tick             an entry without commands
//	stats            numbers of keys, expiries and expired keys
//	restore          continues with stores that are restored from a snapshot
func TestEngine(t *testing.T) {
	paths, err := filepath.Glob("testdata/engine/*.txt")
	if err != nil || len(paths) == 0 {
		t.Fatalf("no transcripts: %v", err)
	}
	for _, path := range paths {
		t.Run(strings.TrimSuffix(filepath.Base(path), ".txt"), func(t *testing.T) {
			now := int64(1_000_000)
			s := newSession(2, func() int64 { return now })
			datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
				return runEngine(t, s, &now, d)
			})
			checkStore(t, s.origin)
			checkStore(t, s.replica)
		})
	}
}

func runEngine(t *testing.T, s *session, now *int64, d *datadriven.TestData) string {
	var b strings.Builder
	switch d.Cmd {
	case "run":
		for _, args := range parseTranscript(t, d.Input) {
			for _, reply := range s.run(t, [][][]byte{args}) {
				fmt.Fprintln(&b, showReply(reply))
			}
		}
	case "changes":
		s.listen()
		s.run(t, parseTranscript(t, d.Input))
		h := s.forget(t)
		for i := range h.changes {
			fmt.Fprintln(&b, h.changes[i].text())
		}
		for _, message := range h.messages {
			fmt.Fprintln(&b, message)
		}
	case "batch":
		for _, reply := range s.run(t, parseTranscript(t, d.Input)) {
			fmt.Fprintln(&b, showReply(reply))
		}
	case "now":
		var text string
		d.ScanArgs(t, "ms", &text)
		n, err := strconv.ParseInt(text, 10, 64)
		if err != nil {
			t.Fatal(err)
		}
		*now = n
	case "tick":
		s.apply(t, nil)
	case "stats":
		st := s.replica.Stats()
		next, _ := s.replica.NextExpiry()
		fmt.Fprintf(&b, "keys=%d expires=%d expired=%d next=%d\n", st.Keys, st.Expires, st.ExpiredKeys, next)
	case "restore":
		s.origin, s.replica = restored(t, s.origin), restored(t, s.replica)
	default:
		d.Fatalf(t, "unknown directive %s", d.Cmd)
	}
	return b.String()
}

// snapshotOf takes a snapshot in small parts.
func snapshotOf(s *Store) []byte { return finish(s.Snapshot(), nil) }

// finish appends the rest of a snapshot to image.
func finish(n *Snapshot, image []byte) []byte {
	for last := false; !last; {
		image, last = next(n, image, 100)
	}
	return image
}

func next(n *Snapshot, image []byte, maxBytes int) ([]byte, bool) {
	image, last, err := n.Next(image, maxBytes)
	if err != nil {
		panic(err)
	}
	return image, last
}

func restored(t interface{ Fatal(...any) }, s *Store) *Store {
	r, err := Restore(bytes.NewReader(snapshotOf(s)), s.config)
	if err != nil {
		t.Fatal(err)
	}
	if r.Hash() != s.Hash() || r.Index() != s.Index() || r.Now() != s.Now() {
		t.Fatal("the restored store differs")
	}
	return r
}

// checkStore checks that the parts of a store are consistent.
func checkStore(t interface{ Fatalf(string, ...any) }, s *Store) {
	if err := s.space.Check(); err != nil {
		t.Fatalf("%v", err)
	}
	for db := range s.space.Databases() {
		s.space.Walk(db, 0, func(_ keyspace.Place, r *keyspace.Record) bool {
			if r.Version == 0 || r.Version > s.version {
				t.Fatalf("key %q has version %d, the last given is %d", r.Key, r.Version, s.version)
			}
			return true
		})
	}
}

func TestEveryRowHasExactlyOneHandler(t *testing.T) {
	rows := 0
	registry.Commands.Each(func(s *command.Spec) {
		isExecuted := s.Class != command.Session
		if hasHandler := handlerByNumber[s.Number()] != nil; hasHandler != isExecuted {
			t.Errorf("%s has the class %s; has a handler: %t", s.Name, s.Class, hasHandler)
		}
		if isExecuted && registry.OfGroup(s.Group) == nil && s.Group != search.Group {
			rows++
		}
	})
	if len(handlerByName) != rows {
		t.Errorf("there are %d handlers for %d rows", len(handlerByName), rows)
	}
}

// infoOf returns what COMMAND INFO says about a row, which need not be in the table.
func infoOf(s *command.Spec) []byte {
	c := call{store: &newest(Config{}).executor, proto: 2}
	c.commandInfo(s)
	return c.out
}

// TestRepliesOfCommandAreWhole splits the replies, which detects every wrong length.
func TestRepliesOfCommandAreWhole(t *testing.T) {
	for _, proto := range []int{2, 3} {
		for _, line := range []string{
			"command", "command info", "command info get nosuch", "command docs", "command docs set nosuch client|kill",
			"command count", "command list", "command list filterby aclcat write", "command help",
			"command getkeysandflags mset a 1 b 2",
		} {
			reply := AppendCommandReply([]byte("+before\r\n"), proto, words(strings.Fields(line)...), nil)
			splitReplies(t, reply, 2)
		}
		registry.Commands.Each(func(s *command.Spec) {
			if s.Container() {
				splitReplies(t, AppendHelp(nil, s), 1)
			}
		})
	}
}

// Commands whose reply changes without a write need the current time.
func TestRepliesThatDependOnTheTime(t *testing.T) {
	var names []string
	for _, line := range []string{"TTL k", "PTTL k", "OBJECT IDLETIME k", "GET k", "EXPIRETIME k", "OBJECT FREQ k", "EXISTS k"} {
		if c := commandIn(0, strings.Fields(line)...); c.NeedsClock() {
			names = append(names, line)
		}
	}
	if want := []string{"TTL k", "PTTL k", "OBJECT IDLETIME k"}; !slices.Equal(names, want) {
		t.Errorf("got %q, want %q", names, want)
	}
}

// outerCommand returns a command that executes other commands in order, each in its own database.
// Its reply contains their replies and then a number.
func outerCommand(s *Store, class command.Class, inner ...Command) Command {
	return madeUp(s, class, func(c *call) {
		for i := range inner {
			c.out = c.nested(&inner[i], c.out)
		}
		c.int(int64(c.db))
	})
}

// madeUp returns a command that only this store knows. Its row has the number 0, which belongs to a
// container and so has no handler.
func madeUp(s *Store, class command.Class, handle handler) Command {
	s.handlers = slices.Clone(s.handlers)
	s.handlers[0] = handle
	return Command{DB: 7, Proto: 2, Spec: &command.Spec{Name: "outer", Arity: 1, Class: class}, Args: words("OUTER")}
}

// executeAlone runs a command in a separate entry.
func executeAlone(s *Store, c Command) string {
	s.index++
	s.collectEvents()
	s.resetReads()
	s.resetMeters()
	seeds := seeds{s.index}
	defer s.deliverCollected()
	s.quota.repliedBytes = 0
	reply, _ := s.applyWrite(&c, &seeds, nil)
	return string(reply)
}

// TestNested: a nested command has its own database, protocol and reply. The outer command then
// continues unchanged.
func TestNested(t *testing.T) {
	s := newest(Config{})
	inRESP3 := commandIn(2, "HGETALL", "h")
	inRESP3.Proto = 3
	reply := executeAlone(s, outerCommand(s, command.Write,
		commandIn(2, "HSET", "h", "f", "v"), commandIn(3, "EXISTS", "h"), inRESP3, commandIn(2, "HGETALL", "h")))
	if want := ":1\r\n:0\r\n%1\r\n$1\r\nf\r\n$1\r\nv\r\n*2\r\n$1\r\nf\r\n$1\r\nv\r\n:7\r\n"; reply != want {
		t.Errorf("replied %q, want %q", reply, want)
	}
	if reply := s.ReadBatch([]Command{outerCommand(s, command.Read, commandIn(2, "HLEN", "h"))}, 1, nil); string(reply) != ":1\r\n:7\r\n" {
		t.Errorf("a read within a read replied %q", reply)
	}
}

// TestNestedVersions: nested commands get versions and seeds as if they were separate commands.
func TestNestedVersions(t *testing.T) {
	s := newest(Config{})
	executeAlone(s, outerCommand(s, command.Write, commandIn(0, "SET", "a", "1"), commandIn(0, "SET", "b", "1")))
	if a, b := s.watchVersion(0, []byte("a")), s.watchVersion(0, []byte("b")); a == 0 || a >= b {
		t.Errorf("the first has version %d, the second %d", a, b)
	}
	var members []string
	for _, m := range "abcdefghijklmnopqrstuvwxyz" {
		members = append(members, string(m))
	}
	executeAlone(s, commandIn(0, append([]string{"SADD", "s"}, members...)...))
	drawn := executeAlone(s, outerCommand(s, command.Write, slices.Repeat([]Command{commandIn(0, "SRANDMEMBER", "s")}, 10)...))
	if first := drawn[:len("$1\r\na\r\n")]; strings.Count(drawn, first) == 10 {
		t.Errorf("all commands have got the same random numbers: %q", drawn)
	}
}

// TestNestedDoesNotWait: a nested blocking command replies immediately. Clients that wait for
// changes of the outer command are served after it has ended.
func TestNestedDoesNotWait(t *testing.T) {
	s := newest(Config{})
	if reply := executeAlone(s, outerCommand(s, command.Write, commandIn(0, "BLPOP", "l", "0"))); reply != "*-1\r\n:7\r\n" || s.wait != nil {
		t.Errorf("BLPOP replied %q, Wait is %v", reply, s.wait)
	}
	waiting := commandIn(0, "BLPOP", "l", "0")
	waiting.Waiting = &Waiting{}
	executeAlone(s, waiting)
	reply := executeAlone(s, outerCommand(s, command.Write, commandIn(0, "RPUSH", "l", "a"), commandIn(0, "RPUSH", "l", "b"), commandIn(0, "LPOP", "l")))
	if reply != ":1\r\n:2\r\n$1\r\na\r\n:7\r\n" {
		t.Errorf("replied %q", reply)
	}
	if woken := s.takeWoken(); len(woken) != 1 {
		t.Fatalf("woken: %v", woken)
	}
	waiting.Waiting = &Waiting{Since: s.index - 1}
	if reply := executeAlone(s, waiting); !bytes.Contains([]byte(reply), []byte("\r\nb\r\n")) {
		t.Errorf("the waiting client got %q", reply)
	}
}

// undone returns a command that executes other commands and then undoes all their changes.
func undone(s *Store, inner []Command) Command {
	return madeUp(s, command.Write, func(c *call) {
		var before savepoint
		c.store.save(&before)
		for i := range inner {
			c.nested(&inner[i], nil)
		}
		c.store.rollBack(&before)
		c.int(0)
	})
}

// TestUndo: when the changes of commands are undone, the state is the same as before, and the
// listener receives nothing. A read that began earlier still sees the old state.
func TestUndo(t *testing.T) {
	slow.Test(t)
	for range runsOf(50) {
		seed := rand.Uint64()
		rng := rand.New(rand.NewPCG(seed, 1))
		s, want := newest(Config{}), newest(Config{})
		heard := &heard{}
		s.Listen(heard)
		both := func(c Command) {
			executeAlone(s, c)
			executeAlone(want, c)
		}
		for i := range 300 {
			n := fmt.Sprintf("member %d", i)
			both(commandIn(0, "RPUSH", "a", n))
			both(commandIn(0, "HSET", "b", n, n))
			both(commandIn(0, "SADD", "c", n))
			both(commandIn(0, "ZADD", "d", fmt.Sprint(i), n))
			both(commandIn(0, "XADD", "e", fmt.Sprintf("%d-1", i+1), n, n))
			both(commandIn(0, "APPEND", "g", n+n+n+n))
		}
		for _, pipeline := range randomPipelines(seed, func([][]byte, *compatSession) bool { return false }) {
			var inner []Command
			for _, args := range pipeline {
				if spec, _ := registry.Commands.Resolve(args); spec != nil && spec.Class == command.Write && spec.Flags&command.FlagNoScript == 0 {
					inner = append(inner, Command{DB: rng.IntN(2), Proto: 2, Spec: spec, Args: args})
				}
			}
			heard.changes, heard.messages = nil, nil
			view, hash := s.View(), s.Hash()
			executeAlone(s, undone(s, inner))
			executeAlone(want, undone(want, nil))
			if s.Hash() != want.Hash() || len(heard.changes)+len(heard.messages) > 0 {
				t.Fatalf("seed %d: state %x, want %x, after %d commands were undone; the listener got %d changes and %d messages",
					seed, s.Hash(), want.Hash(), len(inner), len(heard.changes), len(heard.messages))
			}
			checkStore(t, s)
			if view.Hash() != hash {
				t.Fatalf("seed %d: the state that a long read sees has changed", seed)
			}
			s.EndView(view)
			for _, c := range inner[:len(inner)/2] {
				both(c)
			}
		}
	}
}

// TestUndoManyChanges: after very many changes, undo keeps a clone instead of single keys.
func TestUndoManyChanges(t *testing.T) {
	s, want := newest(Config{}), newest(Config{})
	var inner []Command
	for i := range 40 {
		key := fmt.Sprint("key", i)
		executeAlone(s, commandIn(0, "SETRANGE", key, "1000000", "x"))
		executeAlone(want, commandIn(0, "SETRANGE", key, "1000000", "x"))
		inner = append(inner, commandIn(0, "APPEND", key, "more"), commandIn(0, "SET", key, "other"))
	}
	inner = append(inner, commandIn(0, "SWAPDB", "0", "1"))
	executeAlone(s, undone(s, inner))
	executeAlone(want, undone(want, nil))
	if s.Hash() != want.Hash() {
		t.Error("something is left")
	}
	checkStore(t, s)
}

const callsArgs = "return redis.pcall(unpack(ARGV))"

// waysIn returns all forms in which a client can send a command to the log. The store needs
// prepareWaysIn.
func waysIn(id string, args ...string) []Command {
	once := []string{"REDOUBT", "ONCE", "1000-" + id}
	all := []Command{
		commandIn(0, append([]string{"EVAL", callsArgs, "0"}, args...)...),
		commandIn(0, append([]string{"FCALL", "calls", "0"}, args...)...),
		commandIn(0, append(once, args...)...),
	}
	if spec, _ := registry.Commands.Resolve(words(args...)); spec != nil && spec.Class != command.Session {
		c := commandIn(0, args...)
		all = append(all, Command{Proto: 3, Exec: &Exec{Commands: []Command{commandIn(0, "PUBLISH", "a", "b"), c}}},
			Command{Proto: 2, Exec: &Exec{Commands: []Command{commandIn(0, "REDOUBT", "ONCE", "999-"+id), c}}})
		if MayWait(spec, c.Args) {
			c.Waiting = &Waiting{}
		}
		all = append(all, c)
	}
	return all
}

func prepareWaysIn(s *Store) {
	applyAlone(s, commandIn(0, "FUNCTION", "LOAD", "#!lua name=ways\nredis.register_function('calls', function(_, ARGV) "+callsArgs+" end)"))
}

func applyAlone(s *Store, batch ...Command) string {
	return string(s.applyBatchHeard(s.Index()+1, entryOf(1000, 1, batch...), batch, nil).Replies)
}

// plantPanic makes a command panic after its work.
func plantPanic(t *testing.T, name string) {
	number := registry.Commands.Lookup([]byte(name)).Number()
	run := handlerByNumber[number]
	handlerByNumber[number] = func(c *call) {
		run(c)
		if c.waiter == nil || !c.waiter.waits {
			panic("planted")
		}
	}
	t.Cleanup(func() { handlerByNumber[number] = run })
}

// A command that panics has no effect, gets an error, and is reported. Later commands work.
func TestPanicIsUndone(t *testing.T) {
	const failed = "-" + resp.ErrCommandFailed + "\r\n"
	for _, name := range []string{"ltrim", "lmove", "flushall", "llen", "blpop"} {
		plantPanic(t, name)
	}
	s, l, failures := (&shape{fill: "for i=1,n do r('rpush','k',i) end"}).store(2000), &tally{hears: true}, 0
	prepareWaysIn(s)
	s.Listen(l)
	s.OnFailure(func(Failure) { failures++ })
	for _, line := range []string{"LTRIM k 5 500", "LMOVE k l LEFT RIGHT", "FLUSHALL"} {
		for _, c := range waysIn("a", strings.Fields(line)...) {
			before := s.Hash()
			failures = 0
			replies := applyAlone(s, c, commandIn(0, "EXISTS", "k"))
			if replies != failed+":1\r\n" || s.Hash() != before || l.events > 0 || failures != 1 {
				t.Errorf("%s: same state %v, %d reports, %d failures", describeBatch([]Command{c}), s.Hash() == before, l.events, failures)
			}
		}
	}
	if got := string(s.View().ReadBatch(commandsOf("LLEN k", "EXISTS k"), 1, nil)); got != failed+":1\r\n" {
		t.Errorf("reads reply %q", got)
	}
	waits := commandIn(0, "BLPOP", "jobs", "0")
	waits.Waiting = &Waiting{}
	applyAlone(s, waits)
	if got := applyAlone(s, commandsOf("FCALL calls 0 RPUSH jobs a", "LINDEX jobs 0")...); got != ":1\r\n$1\r\na\r\n" || len(s.takeWoken()) != 1 {
		t.Errorf("with a waiter that panics the replies are %q", got)
	}
	if got := applyAlone(s, commandsOf("LTRIM k 5 500", "RPUSH k x")...); got != failed+":2001\r\n" {
		t.Errorf("with a later write the replies are %q", got)
	}
	checkStore(t, s)
}

var hostileTries = flag.Int("hostile.tries", 12, "how many forms of each command TestHostileArguments sends")

var extremeArguments = append(strings.Fields(`0 1 -1 2 64 -2147483649 2147483647 4294967296 4611686018427387904 -4611686018427387904
	9223372036854775807 -9223372036854775807 -9223372036854775808 18446744073709551615 18446744073709551615-18446744073709551615
	(18446744073709551615-18446744073709551615 (0-0 0-* nan inf -inf 1e308 -1e308 5e-324 ( [ - + * $ > ~ # #-1 i64 u63 \ *-> k l`),
	"", "\x00\r\n", strings.Repeat("9", 1500))

// No command panics with wrong, missing or extreme arguments, whichever way it comes in, on any
// type of value, and for a user whose rights must be checked.
func TestHostileArguments(t *testing.T) {
	slow.Test(t)
	seed := rand.Uint64()
	c, forms := newTraffic(seed), registry.Commands.Forms()
	c.g = generatorOfShapes(c.rng)
	stores := map[string][]*Store{} // by group of commands
	for _, sh := range shapes {
		s := sh.store(80)
		prepareWaysIn(s)
		applyAlone(s, commandsOf("ACL SETUSER default resetkeys resetchannels ~?* &?*")...)
		s.settings[commandMaxSteps], s.settings[scriptMaxSteps] = 20_000, 10_000
		for _, group := range append(strings.Fields(sh.groups), "") {
			stores[group] = append(stores[group], s)
		}
	}
	registry.Commands.Each(func(spec *command.Spec) {
		for range *hostileTries {
			args := strings.Split(spec.Name, "|")
			name := len(args)
			for i := range forms {
				if forms[i].Name == spec.Name {
					args = texts(c.g.Make(&forms[i]))
				}
			}
			for len(args) < max(spec.Arity, -spec.Arity) {
				args = append(args, pickOf(c.rng, extremeArguments...))
			}
			args = spoil(c.rng, args, name)
			from := pickOf(c.rng, append(slices.Clip(stores[spec.Group]), pickOf(c.rng, stores[""]...))...)
			asks := commandIn(0, append([]string{"EVAL", "return redis.acl_check_cmd(unpack(ARGV))", "0"}, args...)...)
			s := fork(from)
			s.Listen(&tally{hears: true})
			s.OnFailure(func(f Failure) { t.Errorf("seed %d: %.60q: %v\n%s", seed, args, f.Cause, debug.Stack()) })
			ways := append(waysIn("a", args...), asks)
			for _, i := range c.rng.Perm(len(ways)) {
				applyAlone(s, ways[i])
			}
			from.EndView(s)
		}
	})
}

// spoil removes, adds or replaces some arguments from position first on.
func spoil(rng *rand.Rand, args []string, first int) []string {
	for range 1 + rng.IntN(2) {
		switch at, how := first+rng.IntN(len(args)-first+1), rng.IntN(8); {
		case how == 0:
			args = args[:at]
		case how == 1 || at == len(args):
			args = slices.Insert(args, at, pickOf(rng, pickOf(rng, extremeArguments...), pickOf(rng, args...)))
		case how == 2:
			args = slices.Delete(args, at, at+1)
		default:
			args[at] = pickOf(rng, extremeArguments...)
		}
	}
	return args
}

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
				spec, _ := registry.Commands.Resolve(args)
				c := Command{DB: int(step[0] - '0'), Proto: 2, Spec: spec, Args: args}
				entry := AppendEntry(nil, []Command{c})
				Stamp(entry, now, 1)
				s.applyHeard(s.Index()+1, entry, nil)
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

// TestSettings: a command changes settings of the cluster. They determine the encoding of new
// values, and are part of a snapshot.
func TestSettings(t *testing.T) {
	s := newSession(2, func() int64 { return transcriptAt })
	for _, line := range strings.Split(strings.TrimSpace(`
HSET h a 1 b 2 c 3 -> :3
OBJECT ENCODING h -> "listpack"
REDOUBT SET hash-max-listpack-entries 2 SET-MAX-INTSET-ENTRIES 1 -> OK
OBJECT ENCODING h -> "listpack"
HSET h a 2 -> :0
OBJECT ENCODING h -> "hashtable"
SADD s 1 -> :1
SADD s 2 -> :1
OBJECT ENCODING s -> "hashtable"
REDOUBT SET zset-max-ziplist-value 1kb zset-max-ziplist-entries 1 -> OK
ZADD z 1 `+strings.Repeat("m", 1024)+` -> :1
OBJECT ENCODING z -> "listpack"
ZADD z 2 b -> :1
OBJECT ENCODING z -> "skiplist"
REDOUBT SET stream-node-max-entries 2 hll-sparse-max-bytes 0 list-max-ziplist-size -5 -> OK
XADD x 1-0 a 1 -> "1-0"
XADD x 2-0 a 1 -> "2-0"
XADD x 3-0 a 1 -> "3-0"
XTRIM x MAXLEN ~ 2 -> :0
XTRIM x MAXLEN ~ 1 -> :2
PFADD p a -> :1
STRLEN p -> :12304
REDOUBT SET list-max-listpack-size -3000000000 -> -ERR CONFIG SET failed (possibly related to argument 'list-max-listpack-size') - argument must be between -2147483648 and 2147483647 inclusive
REDOUBT SET hash-max-listpack-entries x -> -ERR CONFIG SET failed (possibly related to argument 'hash-max-listpack-entries') - argument couldn't be parsed into an integer
REDOUBT SET notify-keyspace-events KEA -> OK
REDOUBT SET notify-keyspace-events Kx! -> -ERR CONFIG SET failed (possibly related to argument 'notify-keyspace-events') - Invalid event class character. Use 'Ag$lshzxeKEtmdn'.
REDOUBT SET hash-max-listpack-entries 3 nosuch 1 -> -ERR Unknown option or number of arguments for CONFIG SET - 'nosuch'
`), "\n") {
		command, want, _ := strings.Cut(line, " -> ")
		if got := showReply(s.run(t, parseTranscript(t, command))[0]); got != want {
			t.Errorf("%.100s: got %s, want %s", command, got, want)
		}
	}
	restored, err := Restore(strings.NewReader(string(snapshotOf(s.origin))), Config{})
	if err != nil || restored.Hash() != s.origin.Hash() || restored.limit(hashMaxEntries) != 2 {
		t.Errorf("%v: a snapshot has %d for 2", err, restored.limit(hashMaxEntries))
	}
}

// TestEventClasses: CONFIG GET shows the classes as Redis does.
func TestEventClasses(t *testing.T) {
	for text, want := range map[string]string{
		"": "", "KEA": "AKE", "Elg$": "g$lE", "g$lshzxetd": "A", "mEKn": "nKEm", "AnK": "AnK", "KK": "K",
	} {
		classes, ok := parseEventClasses(text)
		if got := classes.String(); !ok || got != want {
			t.Errorf("%q is %q, want %q", text, got, want)
		}
	}
}

func TestLongDouble(t *testing.T) {
	for _, test := range []struct{ in, want string }{
		{"0", "0"}, {"-0", "0"}, {"3.0e3", "3000"}, {".5", "0.5"}, {"5.", "5"}, {"+1.25", "1.25"},
		{"0.1", "0.1"}, {"0x10", "16"}, {"0X.8p1", "1"}, {"0x1p-2", "0.25"}, {"1e-30", "0"}, {"-1e-30", "0"},
		{"18446744073709551616", "18446744073709551616"}, // 2^64
		{"18446744073709551617", "18446744073709551616"}, // needs 65 bits
		{"36893488147419103233", "36893488147419103232"}, // a tie goes to even
		{"1e4932", ""}, {"1e-4950", "0"},
	} {
		f, ok := parseLongDouble([]byte(test.in))
		if !ok {
			t.Errorf("parseLongDouble(%q) failed", test.in)
			continue
		}
		if got := string(formatLongDouble(f)); test.want != "" && got != test.want {
			t.Errorf("%q is printed %s, want %s", test.in, got, test.want)
		}
	}
	for _, in := range []string{
		"", "+", "-", ".", "e1", "1e", "1e+", "0x", "0x.", "0x1p", " 1", "1 ", "1\x00", "nan", "NaN", "-nan", "nan(1)",
		"1_0", "++1", "--1", "1e1.5", "1e--1", "1e+-1", "0b1", "0o7", "1p1", "infinit",
		"1e5000", "1e99999999999999999999", "1e-4951", "1e-5000", "1e-99999999999999999999", "0x1p16384",
	} {
		if f, ok := parseLongDouble([]byte(in)); ok {
			t.Errorf("parseLongDouble(%q) = %v, want an error", in, f)
		}
	}
	for _, in := range []string{"inf", "-INF", "+Infinity"} {
		if f, ok := parseLongDouble([]byte(in)); !ok || !f.IsInf() {
			t.Errorf("parseLongDouble(%q) is not infinite", in)
		}
	}
}

// FuzzParseLongDouble compares with strconv where strconv can represent the value. Its float64 has
// fewer bits, but the grammar is the same.
func FuzzParseLongDouble(f *testing.F) {
	for _, seed := range []string{"1", "-1.5", "1e10", "0x1p3", "inf", "nan", "1e-400", "1e400", ".e1", "0x_1p0"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		got, ok := parseLongDouble(b)
		want, err := strconv.ParseFloat(string(b), 64)
		if err != nil || math.IsNaN(want) || math.IsInf(want, 0) || want == 0 {
			return
		}
		for _, c := range b {
			if c == '_' {
				return // Go's digit separator
			}
		}
		if !ok {
			t.Fatalf("%q is refused; strconv reads %g", b, want)
		}
		if near, _ := got.Float64(); math.Abs(near-want) > math.Abs(want)*1e-15 && math.Abs(want) > 1e-300 {
			t.Fatalf("%q is %v; strconv reads %g", b, got, want)
		}
		formatLongDouble(got)
	})
}

// A node without room runs a command again, and the node of the client runs it from its own copy. So a command that
// changed its arguments would have another effect there.
func TestNoCommandChangesItsArguments(t *testing.T) {
	slow.Test(t)
	more := commandsOf("XREAD STREAMS k $", "XREAD BLOCK 0 STREAMS k m + +", "XADD k * a b", "XGROUP SETID k g1 $", "SET k 1 EX 9")
	for _, sh := range shapes {
		s := sh.store(20)
		for _, c := range append(sh.commands(20, 4), more...) {
			want := cloneAll(c.Args)
			c.Args = cloneAll(c.Args)
			runCounted(fork(s), Command{Proto: 2, Exec: &Exec{Commands: []Command{c}}})
			if !slices.EqualFunc(c.Args, want, bytes.Equal) {
				t.Errorf("%.12q on %s becomes %.12q", want, sh.name, c.Args)
			}
		}
	}
}
