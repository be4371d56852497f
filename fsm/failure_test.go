package fsm

import (
	"flag"
	"math/rand/v2"
	"runtime/debug"
	"slices"
	"strings"
	"testing"

	"redoubt/fsm/command"
	"redoubt/resp"
)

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
	if spec, _ := command.Resolve(words(args...)); spec != nil && spec.Class != command.Session {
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
	return string(s.ApplyBatch(s.Index()+1, entryOf(1000, 1, batch...), batch, nil))
}

// plantPanic makes a command panic after its work.
func plantPanic(t *testing.T, name string) {
	number := command.Lookup([]byte(name)).Number()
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
	s, l, failures := (&shape{fill: "for i=1,n do r('rpush','k',i) end"}).store(HighestLevel, 2000), &tally{hears: true}, 0
	prepareWaysIn(s)
	s.Listen(l)
	s.OnFailure(func(Failure) { failures++ })
	for _, line := range []string{"LTRIM k 5 500", "LMOVE k l LEFT RIGHT", "FLUSHALL"} {
		for _, c := range waysIn("a", strings.Fields(line)...) {
			before := s.Hash()
			failures = 0
			if applyAlone(s, c, commandIn(0, "EXISTS", "k")) != failed+":1\r\n" || s.Hash() != before || l.reports > 0 || failures != 1 {
				t.Errorf("%s: same state %v, %d reports, %d failures", describeBatch([]Command{c}), s.Hash() == before, l.reports, failures)
			}
		}
	}
	if got := string(s.View().ReadBatch(commandsOf("LLEN k", "EXISTS k"), 1, nil)); got != failed+":1\r\n" {
		t.Errorf("reads reply %q", got)
	}
	waits := commandIn(0, "BLPOP", "jobs", "0")
	waits.Waiting = &Waiting{}
	applyAlone(s, waits)
	if got := applyAlone(s, commandsOf("FCALL calls 0 RPUSH jobs a", "LINDEX jobs 0")...); got != ":1\r\n$1\r\na\r\n" || len(s.Woken()) != 1 {
		t.Errorf("with a waiter that panics the replies are %q", got)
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
	seed := rand.Uint64()
	c, forms := newTraffic(seed), command.Forms()
	c.g = generatorOfShapes(c.rng)
	stores := map[string][]*Store{} // by group of commands
	for _, sh := range shapes {
		s := sh.store(HighestLevel, 80)
		prepareWaysIn(s)
		applyAlone(s, commandsOf("ACL SETUSER default resetkeys resetchannels ~?* &?*")...)
		s.settings[commandMaxSteps], s.settings[scriptMaxSteps] = 20_000, 10_000
		for _, group := range append(strings.Fields(sh.groups), "") {
			stores[group] = append(stores[group], s)
		}
	}
	command.Each(func(spec *command.Spec) {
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
			s := from.View()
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
