package fsm

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"redoubt/fsm/acl"
	"redoubt/fsm/command"
	"redoubt/resp"
)

// limited is the node of a client, which has a listener, and another node. They have low limits.
type limited struct {
	t             *testing.T
	origin, other *Store
	reports       int
}

func (l *limited) Published(*Message) int  { l.reports++; return 12 }
func (l *limited) Changed(*Change)         { l.reports++ }
func (l *limited) HearsChanges() bool      { return true }
func (l *limited) UsersChanged(*acl.Users) {}
func (l *limited) ChangesEnd()             {}

func (l *limited) Missed() { panic("the listener has missed reports") }

func newLimited(t *testing.T, shapeName string) *limited {
	sh := shapes[slices.IndexFunc(shapes, func(sh shape) bool { return sh.name == shapeName })]
	l := &limited{t: t, origin: sh.store(HighestLevel, 1000)}
	l.other = restored(t, l.origin)
	l.origin.Listen(l)
	l.set(commandMaxSteps, 100_000)
	l.set(scriptMaxSteps, 50_000)
	l.origin.maxReplyBytes, l.other.maxReplyBytes = 1<<20, 1<<20
	return l
}

func (l *limited) set(setting int, value uint64) {
	l.origin.settings[setting], l.other.settings[setting] = value, value
}

// apply applies one entry on both nodes and returns the replies.
func (l *limited) apply(batch ...Command) string {
	l.t.Helper()
	index, entry := l.origin.Index()+1, entryOf(1000, 1, batch...)
	l.reports = 0
	replies := l.origin.ApplyBatch(index, entry, batch, nil)
	l.other.Replay(index, entry, nil)
	if a, b := l.origin.meters.writes, l.other.meters.writes; l.origin.Hash() != l.other.Hash() || a.steps != b.steps || a.replyBytes != b.replyBytes || a.freeBytes != b.freeBytes {
		l.t.Fatalf("the nodes differ after %.200q: %+v, %+v", replies, a, b)
	}
	return string(replies)
}

// refuses checks that a command gets an error and has no effect.
func (l *limited) refuses(c Command, errText string) {
	l.t.Helper()
	before := l.origin.Hash()
	if reply := l.apply(c); reply != "-"+errText+"\r\n" || l.origin.Hash() != before || l.reports > 0 {
		l.t.Errorf("the reply is %.100q, want %q; same state: %v; %d reports", reply, errText, l.origin.Hash() == before, l.reports)
	}
}

func commandsOf(lines ...string) (all []Command) {
	for _, line := range lines {
		all = append(all, commandIn(0, strings.Fields(line)...))
	}
	return all
}

func transactionOf(times int, lines ...string) Command {
	return Command{Proto: 2, Exec: &Exec{Commands: slices.Repeat(commandsOf(lines...), times)}}
}

// A command with much work and a short reply cannot be repeated without end.
func TestRepeatedWorkIsLimited(t *testing.T) {
	for _, tc := range [][2]string{
		{"many pending entries", "XAUTOCLAIM k g1 c2 3600000 0 COUNT 1000000"},
		{"many elements", "LREM k 0 x"},
		{"waiters", "FLUSHDB"},
		{"waiters", "SWAPDB 0 1"},
		{"long members", "SUNIONSTORE m k l"},
		{"long string", "BITOP NOT m k"},
		{"zeros", "BITPOS k 1"},
		{"long keys", "KEYS *aaaaaaaab"},
		{"many scores", "ZINTERCARD 2 k l"},
		{"sparse HyperLogLog", "PFMERGE m k"},
		{"nothing", "INCRBYFLOAT m 1e-4900"},
	} {
		t.Run(tc[1], func(t *testing.T) {
			const times = 200
			l, c := newLimited(t, tc[0]), commandsOf(tc[1])[0]
			script := []string{"EVAL", fmt.Sprint("for i=1,", times, " do redis.pcall(unpack(ARGV)) end"), "0"}
			if reply := l.apply(commandIn(0, append(script, texts(c.Args)...)...)); !strings.Contains(reply, "too many") {
				t.Errorf("a script replies %q", reply)
			}
			once := transactionOf(times, tc[1])
			once.Exec.Commands[0] = commandIn(0, "REDOUBT", "ONCE", "1000-a")
			l.refuses(once, resp.ErrTooManySteps)
			last := resp.ErrTooManySteps
			if c.Class() == command.Write {
				l.refuses(transactionOf(times, tc[1]), resp.ErrTooManySteps)
				last = resp.ErrPipelineOverLimit
			}
			if replies := l.apply(slices.Repeat([]Command{c}, times)...); !strings.HasSuffix(replies, last+"\r\n") {
				t.Errorf("a pipeline ends with %q", replies[len(replies)-100:])
			}
		})
	}
}

// Wherever the limit ends a transaction, it has no effect.
func TestTransactionIsUndoneAtEveryStep(t *testing.T) {
	l := newLimited(t, "many pending entries")
	c := transactionOf(1, "REDOUBT SET hash-max-listpack-entries 3", "ACL SETUSER ann on", "PUBLISH a b", "REDOUBT ONCE 1000-a INCR n",
		"XAUTOCLAIM k g1 c2 0 0 COUNT 3", "XADD k * a b", "XREADGROUP GROUP g1 c3 STREAMS k >", "RENAME l m", "RPUSH l 2 1", "SORT l STORE o",
		"GET n", "EVAL redis.call('xdel','k',5) 0", "COPY o o DB 1", "SWAPDB 0 1", "PUBLISH a b", "FLUSHDB")
	l.set(scriptMaxSteps, 100)
	c.Exec.Commands = slices.Insert(c.Exec.Commands, 0, commandIn(0, "GETSET", "first", strings.Repeat("x", 20_000)))
	for steps := uint64(200); ; steps++ {
		l.set(commandMaxSteps, steps)
		before := l.origin.Hash()
		if reply := l.apply(c); reply[0] == '*' {
			if steps == 200 || strings.Count(reply, ":12\r\n") != 2 || strings.Contains(reply, "\n-") {
				t.Errorf("with %d steps the reply is %q", steps, reply)
			}
			break
		}
		if l.origin.Hash() != before || l.reports > 0 {
			t.Fatalf("with %d steps the transaction has an effect (%d reports)", steps, l.reports)
		}
	}
	checkStore(t, l.origin)
}

// Every write counts the same with and without a listener, and can be ended in its middle.
func TestEveryWriteCanBeEnded(t *testing.T) {
	for _, sh := range shapes {
		if sh.name == "waiters" {
			continue
		}
		s := sh.store(HighestLevel, 100)
		for _, c := range sh.commands(100, 1) {
			if c.Class() != command.Write || c.RunsScripts() {
				continue
			}
			l := &limited{t: t, origin: fork(s), other: fork(s)}
			l.origin.Listen(l)
			if !c.Spec.Trims {
				l.set(scriptMaxSteps, 0)
				l.set(commandMaxSteps, uint64(measure(fork(s), c).steps*3/4))
				if c.Spec.Name != "restore" { // it gets more steps
					l.refuses(c, resp.ErrTooManySteps)
				}
				l.set(commandMaxSteps, 1e9)
			}
			l.apply(c)
		}
	}
}

func TestLongRepliesInEntries(t *testing.T) {
	const endless = "SRANDMEMBER k -1000000000"
	l := newLimited(t, "long members")
	c, before := transactionOf(1, "SET a 1", endless), l.other.observer.commands
	if got, want := l.apply(c, c), strings.Repeat("*2\r\n+OK\r\n-"+resp.ErrReplyTooLong+"\r\n", 2); got != want {
		t.Errorf("the replies are %.200q, want %q", got, want)
	}
	if n := l.other.observer.commands - before; n != 2 {
		t.Errorf("the other node has executed %d commands, want only the writes", n)
	}
	l = newLimited(t, "long members")
	l.refuses(commandsOf("REDOUBT ONCE 1000-a " + endless)[0], resp.ErrReplyTooLong)
	l.refuses(transactionOf(100, "REDOUBT ONCE 1000-a SRANDMEMBER k"), resp.ErrReplyTooLong)
	l.refuses(transactionOf(20, "EVAL return('x'):rep(1e5) 0"), resp.ErrReplyTooLong)
	l.set(scriptMaxMemory, 1<<20)
	if reply := l.apply(commandsOf("EVAL redis.pcall(unpack(ARGV)) 0 " + endless)...); reply != "-"+resp.ErrScriptMemory+"\r\n" {
		t.Errorf("a script replies %.100q", reply)
	}
}

// One entry cannot take the data far beyond maxmemory.
func TestMemoryOfAnEntry(t *testing.T) {
	l := newLimited(t, "many elements")
	l.set(commandMaxSteps, 1e9)
	l.set(maxMemory, 1<<20)
	l.apply(commandsOf("SETRANGE zeros 63000000 x", "SETRANGE a 100000 x")...) // it takes little real memory
	l.refuses(commandsOf("SORT k BY nothing GET * STORE m")[0], resp.ErrTooMuchMemory)
	l.refuses(commandsOf("BITOP NOT m zeros")[0], resp.ErrTooMuchMemory)
	l.refuses(transactionOf(1, "COPY zeros m", "COPY zeros n"), resp.ErrTooMuchMemory)
	if replies := l.apply(commandsOf("SETBIT m 4000000000 1", "DEL a")...); replies != "-"+resp.ErrTooMuchMemory+"\r\n:1\r\n" {
		t.Errorf("the replies are %q", replies)
	}
}

// The replies that the state keeps for waiting clients are bounded. The other clients repeat
// their commands, and miss nothing.
func TestRepliesOfWaitersAreBounded(t *testing.T) {
	l := newLimited(t, "many groups")
	var clients []Command
	for i := range 30 {
		c := commandsOf(fmt.Sprint("XREADGROUP GROUP g", i+1, " c BLOCK 0 STREAMS k >"))[0]
		c.Waiting = &Waiting{}
		l.apply(c)
		c.Waiting.Since = l.origin.Index()
		clients = append(clients, c)
	}
	value := strings.Repeat("x", 100_000)
	l.apply(commandIn(0, "XADD", "k", "*", "a", value))
	if woken, kept := len(l.origin.Woken()), l.origin.waiters.replyBytes; woken != len(clients) || kept > l.origin.maxReplyBytes {
		t.Errorf("%d clients are woken, and their replies take %d bytes", woken, kept)
	}
	for i, c := range clients {
		if reply := l.apply(c); !strings.Contains(reply, value) {
			t.Errorf("client %d gets %.100q", i, reply)
		}
	}
}

// Lua's slow conversions and comparisons count as many instructions.
func TestSlowWorkOfScriptsCounts(t *testing.T) {
	steps := func(code, argument string) int64 {
		s := newest(Config{})
		executeAlone(s, commandIn(0, "ACL", "SETUSER", "default", "resetkeys", "~*xxy"))
		executeAlone(s, commandIn(0, "EVAL", "for i = 1, 100 do "+code+" end", "0", argument, argument))
		return s.ScriptSteps()
	}
	quickNumbers := strings.NewReplacer("e-310", "e-1", "e-308", "e-1")
	for _, code := range []string{
		"tonumber('1e-310')", "cjson.decode('1e-310')", "('%.99e'):format(1e-308)", "rawequal(ARGV[1], ARGV[2])",
		"loadstring('return 1e-310,2e-310')", "redis.acl_check_cmd('get', ARGV[1])",
	} {
		quick, slow := steps(quickNumbers.Replace(code), "x"), steps(code, strings.Repeat("x", 20_000))
		if slow < 5*quick {
			t.Errorf("%s: %d steps, and %d with simple arguments", code, slow, quick)
		}
	}
}

// nearlyFull returns nodes whose commands may take about 1 MB.
func nearlyFull(t *testing.T) *limited {
	l := newLimited(t, "nothing")
	l.set(commandMaxSteps, 1e9)
	l.set(maxMemory, 1<<20)
	l.apply(commandsOf("SETRANGE zeros 66000000 x")...)
	return l
}

// A copy shares the memory of its source only until a node loads a snapshot.
func TestCopiesCountWithTheirFullSize(t *testing.T) {
	l := nearlyFull(t)
	l.apply(commandIn(0, "HSET", "h", "f", strings.Repeat("x", 700_000)))
	l.refuses(commandsOf("COPY h m")[0], resp.ErrTooMuchMemory)
}

// A command unpacks a small collection again for each time that it names the key.
func TestUnpackedCollectionsCount(t *testing.T) {
	l, long := nearlyFull(t), strings.Repeat("x", 700)
	l.apply(commandsOf("ZADD one 1 a", "ZADD z 1 a 2 "+long, "XADD s 1 a "+long, "XGROUP CREATE s g $")...)
	for _, c := range commandsOf(
		"ZINTERSTORE m 3001 one"+strings.Repeat(" z", 3000),
		"XREADGROUP GROUP g c STREAMS"+strings.Repeat(" s", 3000)+strings.Repeat(" >", 3000),
	) {
		l.refuses(c, resp.ErrTooMuchMemory)
	}
}

// The memory that a command of a transaction has replaced or released does not count for the next.
func TestTransactionReusesMemory(t *testing.T) {
	l := nearlyFull(t)
	if reply := l.apply(transactionOf(200, "SET a "+strings.Repeat("x", 12_000))); reply[0] != '*' {
		t.Errorf("the reply is %q", reply)
	}
}

// Only scores cost the time for parsing. Many members look like long numbers.
func TestMembersAreNotCountedAsNumbers(t *testing.T) {
	const number = "1.0000000000000000000001"
	for line, isScore := range map[string]bool{
		"ZADD k 1 ?": false, "ZREM k ?": false, "ZSCORE k ?": false,
		"ZADD k ? a": true, "ZCOUNT k 0 ?": true, "ZCOUNT k (? 2": true, "ZUNION 1 k WEIGHTS ?": true,
	} {
		l := newLimited(t, "nothing")
		l.apply(commandsOf("REDOUBT ONCE 1000-a " + strings.Replace(line, "?", number, 1))...)
		if steps := l.origin.newMeter().steps - l.origin.meters.writes.steps; (steps > 200) != isScore {
			t.Errorf("%s takes %d steps", line, steps)
		}
	}
}
