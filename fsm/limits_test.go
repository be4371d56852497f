package fsm

import (
	"bufio"
	"bytes"
	"fmt"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"testing"

	"redoubt/fsm/acl"
	"redoubt/fsm/command"
	"redoubt/fsm/script/lua"
	"redoubt/internal/slow"
	"redoubt/resp"
)

// limited is the node of a client, which has a listener, and another node. They have low limits.
type limited struct {
	t             *testing.T
	origin, other *Store
	events        int
}

func (l *limited) Published(*Message) int  { l.events++; return 12 }
func (l *limited) Changed(*Change)         { l.events++ }
func (l *limited) HearsChanges() bool      { return true }
func (l *limited) UsersChanged(*acl.Users) {}
func (l *limited) ChangesEnd()             {}

func (l *limited) Missed() { panic("the listener has missed reports") }

func newLimited(t *testing.T, shapeName string) *limited {
	sh := shapes[slices.IndexFunc(shapes, func(sh shape) bool { return sh.name == shapeName })]
	l := &limited{t: t, origin: sh.store(1000)}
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

// apply executes a pipeline on both nodes and returns the replies.
func (l *limited) apply(batch ...Command) (replies string) {
	l.t.Helper()
	for left := len(batch); left > 0; left = l.origin.postponed {
		part := batch[len(batch)-left:]
		if part[0].Settled == nil {
			replies += l.applyEntry(part)
			continue
		}
		replies += string(l.origin.ReadPart(part[:1], 1, ReadLimits{Steps: AllSteps}, nil).Replies)
		part[0].Settled.Release()
		return replies + l.apply(part[1:]...)
	}
	return replies
}

// applyEntry applies one entry on both nodes and returns the replies.
func (l *limited) applyEntry(batch []Command) string {
	l.t.Helper()
	index, entry := l.origin.Index()+1, entryOf(1000, 1, batch...)
	l.events = 0
	replies := l.origin.applyBatchHeard(index, entry, batch, nil).Replies
	l.other.BeginRound(index, RoundOptions{HasCommands: true})
	l.other.Replay(index, entry, nil)
	l.other.Commit(index, l.other.EndRound(), nil)
	if a, b := l.origin.meters.writes, l.other.meters.writes; l.origin.Hash() != l.other.Hash() || a.steps != b.steps || a.replyBytes != b.replyBytes {
		l.t.Fatalf("the nodes differ after %.200q: %+v, %+v", replies, a, b)
	}
	return string(replies)
}

// refuses checks that a command gets an error and has no effect.
func (l *limited) refuses(c Command, errText string) {
	l.t.Helper()
	before := l.origin.Hash()
	if reply := l.apply(c); reply != "-"+errText+"\r\n" || l.origin.Hash() != before || l.events > 0 {
		l.t.Errorf("the reply is %.100q, want %q; same state: %v; %d reports", reply, errText, l.origin.Hash() == before, l.events)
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

// The meter counts 1,008 bytes for an element that takes 1,009. A cut reply would lose the popped elements.
func TestAWriteIsRefusedIfOnlyTheHeadsOfItsReplyPassTheLimit(t *testing.T) {
	l := newLimited(t, shapes[0].name)
	for range 1040 {
		l.apply(commandIn(0, "RPUSH", "queue", strings.Repeat("x", 1000)))
	}
	l.refuses(commandsOf("LPOP queue 1040")[0], resp.ErrReplyTooLong)
}

// The commands of an entry may be those of several clients.
func TestAWriteIsPostponedIfItsReplyFitsOnlyAlone(t *testing.T) {
	const items, itemBytes = 6, 100 << 10
	pop := commandsOf(fmt.Sprint("LPOP queue ", items))[0]
	for name, c := range map[string]Command{
		"a command":     pop,
		"a script":      commandIn(0, "EVAL", "return redis.call('lpop','queue',ARGV[1])", "0", fmt.Sprint(items)),
		"a transaction": transactionOf(items, "LPOP queue"),
	} {
		t.Run(name, func(t *testing.T) {
			l := newLimited(t, shapes[0].name)
			for range 2 * items {
				l.apply(commandIn(0, "RPUSH", "queue", strings.Repeat("x", itemBytes)))
			}
			incr := commandsOf("INCR counter")[0]
			first := l.applyEntry([]Command{pop, c, incr})
			if l.origin.postponed != 2 || l.other.postponed != 2 {
				t.Fatalf("%d and %d commands are postponed after %.100q, want 2", l.origin.postponed, l.other.postponed, first)
			}
			if got := l.apply(c, incr); got != first+":1\r\n" {
				t.Errorf("the second part replies %.50q", got)
			}
		})
	}
}

// Such entries are accepted while the disks are full.
func TestEntryFrees(t *testing.T) {
	for name, tt := range map[string]struct {
		commands []Command
		want     command.Freeing
	}{
		"deletions":                    {commandsOf("DEL a", "LPOP b"), command.Items},
		"a transaction that reads too": {[]Command{transactionOf(1, "GET a", "DEL a")}, command.AtOnce},
		"a flush":                      {commandsOf("FLUSHALL", "FLUSHALL Async"), command.All},
		"a flush that will fail":       {commandsOf("FLUSHALL soon"), command.AtOnce},
		"a flush of code":              {commandsOf("SCRIPT FLUSH", "FUNCTION FLUSH sync"), command.Rest},
		"such a flush that will fail":  {commandsOf("SCRIPT FLUSH sync sync"), command.AtOnce},
		"a lower limit":                {commandsOf("REDOUBT SET maxmemory 1mb"), command.AtOnce},
		"a blocked client is gone":     {[]Command{{Gone: &Gone{Since: 1, Boot: 1}}}, command.Rest},
		"a consumer":                   {commandsOf("LMOVE a b LEFT LEFT", "DEL c"), command.Later},
		"a deletion that runs once":    {commandsOf("REDOUBT ONCE id DEL a"), command.Later},
		"a write that runs once":       {commandsOf("REDOUBT ONCE id SET a 1"), command.Never},
		"a write":                      {commandsOf("SET a 1"), command.Never},
		"a write beside a deletion":    {commandsOf("DEL a", "SET b 1"), command.Never},
		"a write in a transaction":     {[]Command{transactionOf(1, "DEL a", "SET b 1")}, command.Never},
		"a script":                     {commandsOf("EVAL return 0"), command.Perhaps},
		"a script in a transaction":    {[]Command{transactionOf(1, "DEL a", "EVAL return 0")}, command.Never},
		"a script that runs once":      {commandsOf("REDOUBT ONCE id EVAL return 0"), command.Never},
	} {
		if got := EntryFrees(AppendEntry(nil, tt.commands), DefaultDatabases); got != tt.want {
			t.Errorf("%s: %v", name, got)
		}
	}
}

// A command with much work and a short reply cannot be repeated without end.
func TestRepeatedWorkIsLimited(t *testing.T) {
	slow.Test(t)
	for _, tc := range [][2]string{
		{"many pending entries", "XAUTOCLAIM k g1 c2 3600000 0 COUNT 1000000"},
		{"many elements", "LREM k 0 x"},
		{"waiters", "FLUSHDB"},
		{"waiters", "SWAPDB 0 1"},
		{"long members", "SUNIONSTORE m k l"},
		{"long string", "BITOP NOT m k"},
		{"zeros", "BITPOS k 1"},
		{"long keys", "KEYS *aaaaaaaab*"},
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
			l.applyEntry(slices.Repeat([]Command{c}, 3*times))
			if l.origin.postponed == 0 {
				t.Error("one entry has executed the whole pipeline")
			}
			if c.Class() == command.Write {
				l.refuses(transactionOf(times, tc[1]), resp.ErrTooManySteps)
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
		if l.origin.Hash() != before || l.events > 0 {
			t.Fatalf("with %d steps the transaction has an effect (%d reports)", steps, l.events)
		}
	}
	checkStore(t, l.origin)
}

// Every write counts the same with and without a listener, and can be ended in its middle.
func TestEveryWriteCanBeEnded(t *testing.T) {
	slow.Test(t)
	for _, sh := range shapes {
		s := sh.store(100)
		if !isAtRest(s) {
			continue
		}
		for _, c := range sh.commands(100, 1) {
			if c.Class() != command.Write || c.RunsScripts() {
				continue
			}
			l := &limited{t: t, origin: fork(s), other: fork(s)}
			l.origin.Listen(l)
			if !c.Spec.Trims {
				l.set(scriptMaxSteps, 0)
				l.set(commandMaxSteps, uint64(measure(fork(s), c).steps*3/4))
				switch c.Spec.Name {
				case "restore": // it gets more steps
				case "xreadgroup": // it may deliver fewer entries instead
				default:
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
	l, c := newLimited(t, "long members"), transactionOf(1, "SET a 1", endless)
	l.refuses(c, resp.ErrReplyTooLong)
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
	l.origin.maxReplyBytes, l.other.maxReplyBytes = MaxReplyBytes, MaxReplyBytes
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
	if woken, kept := len(l.origin.takeWoken()), l.origin.waiters.replyBytes; woken != len(clients) || kept > l.origin.maxReplyBytes {
		t.Errorf("%d clients are woken, and their replies take %d bytes", woken, kept)
	}
	for i, c := range clients {
		if l.origin.waiters.find(c.Waiting.Since) == nil { // its node gets Woken.IsRemoved
			c.Waiting.Since = NoWaiter
		}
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
		return s.scriptSteps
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

// The node has let these commands pass before the memory was full. Each is a part of a pipeline.
func TestSmallEntriesCannotFillTheMemory(t *testing.T) {
	l := nearlyFull(t)
	var last string
	for i := range 100 {
		line := fmt.Sprint("SETRANGE k", i, " 50000 x")
		last = l.apply(commandsOf(line)...) + l.apply(transactionOf(1, line+"y", "DEL missing"))
	}
	if want := strings.Repeat("-"+resp.ErrOOM+"\r\n", 2); last != want {
		t.Errorf("at %d bytes, the replies are %q", l.origin.MemoryBytes(), last)
	}
	if reply := l.apply(commandsOf("DEL zeros", "SET k v")...); reply != ":1\r\n+OK\r\n" {
		t.Errorf("after a deletion: %q", reply)
	}
}

// A copy shares the memory of its source only until a node loads a snapshot.
func TestCopiesCountWithTheirFullSize(t *testing.T) {
	l := nearlyFull(t)
	l.apply(commandIn(0, "HSET", "h", "f", strings.Repeat("x", 700_000)))
	l.refuses(commandsOf("COPY h m")[0], resp.ErrTooMuchMemory)
}

// The 65th member of a sorted set builds its index. This counts whether or not the node has one already.
func TestIndexOfASortedSetCounts(t *testing.T) {
	const memberBytes = 10_000
	fill := "for i=1,65 do r('zadd','k',i,i..long) end r('zpopmax','k')"
	s := (&shape{fill: fill}).store(memberBytes / 20)
	for line, builds := range map[string]bool{"ZADD k 1 a": true, "ZINCRBY k 1 a": true, "GEOADD k 1 1 a": true, "ZADD k XX 1 a": false} {
		c := commandsOf(line)[0]
		with, without := measure(fork(s), c).steps, measure(restored(t, s), c).steps
		if with != without || (with > 64*memberBytes/copiedBytes) != builds {
			t.Errorf("%s takes %d steps with an index, and %d without", line, with, without)
		}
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

// weigher is a listener that adds up the memory of the events of an entry.
type weigher struct {
	limited
	bytes int64
}

func (w *weigher) Changed(c *Change) {
	w.events++
	w.bytes += wordBytes(c.Key) + wordBytes(c.Command...)
}

func (w *weigher) Published(m *Message) int {
	w.bytes += int64(max(len(m.Channel), len(m.Text)))
	return 0
}

// newWeigher returns two copies of s. The first one has the listener.
func newWeigher(t *testing.T, s *Store) *weigher {
	w := &weigher{limited: limited{t: t, origin: fork(s), other: fork(s)}}
	w.origin.Listen(w)
	return w
}

// A short request can make very long events. Then the listener gets all of them, or all nodes refuse the
// request.
func TestChangesAreReportedOrRefused(t *testing.T) {
	slow.Test(t)
	const allowedMB, limitMB = 72, 80
	key := strings.Repeat("k", 1<<19) // an event has it twice
	const pending = "for i=1,n do r('xadd',KEYS[1],i,'a','b') end " +
		"r('xgroup','create',KEYS[1],'g',0) r('xreadgroup','group','g','c','streams',KEYS[1],'>')"
	const inGroups = "r('xadd',KEYS[1],1,'a','b') for i=1,n do " +
		"r('xgroup','create',KEYS[1],i,0) r('xreadgroup','group',i,'c','streams',KEYS[1],'>') end"
	repeated := func(line string) func(int) Command { return func(n int) Command { return transactionOf(n, line) } }
	single := func(words ...string) func(int) Command { return func(int) Command { return commandIn(0, words...) } }
	for _, tc := range []struct {
		name, fill string
		request    func(mb int) Command
		errText    string
	}{
		{"LMOVE", "r('rpush','l',mb)", repeated("LMOVE l l LEFT LEFT"), resp.ErrReplyTooLong},
		{"SORT", "r('rpush','l',mb)", repeated("SORT l ALPHA STORE m"), resp.ErrTooManyChanges},
		{"COPY", "r('set','s',mb)", repeated("COPY s s DB 1 REPLACE"), resp.ErrTooManyChanges},
		{"GEOSEARCHSTORE", "r('geoadd','z',1,1,mb)", repeated("GEOSEARCHSTORE m z FROMLONLAT 1 1 BYRADIUS 1 km"), resp.ErrTooManyChanges},
		{"XTRIM", inGroups, single("XTRIM", key, "MAXLEN", "0", "DELREF"), resp.ErrTooManyChanges},
		{"XAUTOCLAIM", pending, single("XAUTOCLAIM", key, "g", "d", "0", "0", "COUNT", "1000", "JUSTID"), resp.ErrTooManyChanges},
		{"script", "r('set','s',mb) r('set','n',n)", single("EVAL",
			"local v=redis.call('get','s') for i=1,redis.call('get','n') do redis.pcall('set','t',v) end", "0"), resp.ErrTooManyChanges},
	} {
		for _, mb := range []int{allowedMB, 2*limitMB + 20} { // the entry has a key only once
			if testing.Short() && tc.name != "XTRIM" {
				continue
			}
			t.Run(fmt.Sprint(tc.name, mb), func(t *testing.T) {
				w := newWeigher(t, newest(Config{}))
				fill := commandIn(0, "EVAL", fmt.Sprint("local r,mb,n=redis.call,string.rep('x',2^20),", mb, " ", tc.fill), "1", key)
				for _, s := range []*Store{w.origin, w.other} {
					s.settings[scriptMaxMemory], s.settings[scriptMaxSteps] = 2<<30, 1e10
				}
				if reply := w.apply(fill); reply[0] == '-' {
					t.Fatal(reply)
				}
				w.set(scriptMaxMemory, 4<<20)
				w.origin.maxReplyBytes, w.other.maxReplyBytes, w.bytes = limitMB<<20, limitMB<<20, 0
				before := w.origin.space.Digest()
				reply := w.apply(tc.request(mb))
				if mb < limitMB && w.bytes < int64(mb)<<20 {
					t.Errorf("the listener gets %d bytes; the reply is %.100q", w.bytes, reply)
				}
				if mb > limitMB && (reply != "-"+tc.errText+"\r\n" || w.bytes > 0 || w.origin.space.Digest() != before) {
					t.Errorf("the listener gets %d bytes; the reply is %.100q, want %q and no effect", w.bytes, reply, tc.errText)
				}
			})
		}
	}
}

// The changes of an entry are bounded, because the feed keeps them together. One change must fit into a
// reply of the feed.
func TestLimitsOfEvents(t *testing.T) {
	l := &limited{t: t, origin: newest(Config{}), other: newest(Config{})}
	l.origin.Listen(l)
	l.apply(commandsOf("SETRANGE s 900000 x", "EVAL redis.call('rpush','l',('x'):rep(6e5),('y'):rep(6e5)) 0")...)
	l.set(scriptMaxMemory, 1<<20)
	l.origin.maxReplyBytes, l.other.maxReplyBytes = 1<<20, 1<<20
	copies := commandsOf("COPY s s DB 1 REPLACE")
	if got := l.applyEntry(slices.Repeat(copies, 9)); got != strings.Repeat(":1\r\n", 5) || l.origin.postponed != 4 {
		t.Errorf("the replies are %q, and %d commands are postponed", got, l.origin.postponed)
	}
	l.refuses(commandsOf("COPY l l DB 1")[0], resp.ErrTooManyChanges)
}

// TestCompilingCountsAsScripts: a transaction that only loads scripts and libraries, even if
// loading fails, ends at a limit of steps.
func TestCompilingCountsAsScripts(t *testing.T) {
	slow.Test(t)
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
			s.settings[scriptMaxSteps], s.settings[commandMaxSteps] = maxSteps, maxSteps
			var commands []Command
			for i := range 100 {
				commands = append(commands, commandOf("l"+strconv.Itoa(i)))
			}
			reply := executeAlone(s, Command{Proto: 2, Exec: &Exec{Commands: commands}})
			if refused := strings.Count(reply, resp.ScriptEnded(lua.ErrInstructions)); (refused < 90 || refused == 100) &&
				reply != "-"+resp.ErrTooManySteps+"\r\n" {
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
			s.settings[scriptMaxSteps], s.settings[commandMaxSteps] = 1_000_000, 1_000_000
			for _, c := range of.before {
				executeAlone(s, c)
			}
			var commands []Command
			for i := range 50 {
				commands = append(commands, of.calls[i%len(of.calls)], Command{Literal: []byte("+OK\r\n")})
			}
			if reply := executeAlone(s, Command{Proto: 2, Exec: &Exec{Commands: commands}}); !isOutOfSteps(reply) {
				t.Errorf("50 calls were executed: %.300q", reply)
			}
			for _, c := range of.calls {
				if reply := executeAlone(s, c); reply != ":1\r\n" {
					t.Errorf("a call by itself: %q", reply)
				}
			}
		})
	}
}

// A node keeps only some libraries loaded. Loading one takes far longer than its few instructions.
func TestLoadingSmallLibrariesCounts(t *testing.T) {
	s := newest(Config{})
	var calls []string
	for i := range maxLoaded + 1 {
		name := fmt.Sprint("l", i)
		executeAlone(s, commandIn(0, "FUNCTION", "LOAD", library(name, "")))
		calls = append(calls, "FCALL "+name+" 0")
	}
	if k, reply := runCounted(s, transactionOf(2, calls...)); k.steps < 2*maxLoaded*loadSteps {
		t.Errorf("%d steps: %.100q", k.steps, reply)
	}
}

func TestTheMemoryOfAScriptFollowsMaxmemory(t *testing.T) {
	s := New(Config{})
	for capacity, scriptBytes := range map[uint64]int64{0: 512 << 20, 1 << 20: 64 << 20, 400 << 20: 200 << 20, 1 << 40: 512 << 20} {
		s.settings[maxMemoryOfNodes] = capacity
		if got := s.scriptMemoryBytes(); got != scriptBytes {
			t.Errorf("with %d bytes for data, a script has %d, want %d", capacity, got, scriptBytes)
		}
	}
}

// What does not count as data takes only a part of a small node's memory.
func TestBoundsShrinkWithTheMemory(t *testing.T) {
	long := strings.Repeat("x", 60_000)
	for name, commandOf := range map[string]func(i string) Command{
		"scripts":  func(i string) Command { return commandIn(0, "SCRIPT", "LOAD", "--"+long+i) },
		"requests": func(i string) Command { return commandIn(0, "REDOUBT", "ONCE", "1000-"+i, "GETEX", "long") },
		"waiters": func(i string) Command {
			c := commandIn(0, "BLPOP", long+i, "0")
			c.Waiting = &Waiting{}
			return c
		},
	} {
		s := newest(Config{})
		s.settings[maxMemoryOfNodes] = 16 << 20
		applyAlone(s, commandIn(0, "SET", "long", long))
		for i := range 200 {
			applyAlone(s, commandOf(fmt.Sprint(i)))
		}
		if bytes := s.code.Bytes() + s.requests.Bytes() + int64(s.waiters.bytes); bytes < 7<<20 || bytes > 8<<20 {
			t.Errorf("%s take %d bytes", name, bytes)
		}
	}
}

func TestScriptSetsAHighBit(t *testing.T) {
	s := newest(Config{})
	const bloom = "for i=1,7 do redis.call('setbit',KEYS[1],i*600000000,1) end"
	if reply := applyAlone(s, commandIn(0, "EVAL", bloom, "1", "a")); reply != "$-1\r\n" {
		t.Errorf("one bitmap: %q", reply)
	}
	if reply := applyAlone(s, commandIn(0, "EVAL", bloom+" KEYS[1]='c' "+bloom, "1", "b")); reply[0] != '-' {
		t.Errorf("two bitmaps: %q", reply)
	}
}

// A consumer without COUNT gets each entry of a long backlog once, in as many calls as the limits need.
func TestBacklogIsDeliveredInParts(t *testing.T) {
	const n = 3000
	for _, valueBytes := range []int{1, 1000} {
		s := (&shape{fill: fmt.Sprintf("r('xgroup','create','k','g',0,'mkstream') "+
			"for i=1,n do r('xadd','k',i,'f',('x'):rep(%d)) end", valueBytes)}).store(n)
		s.settings[commandMaxSteps], s.settings[scriptMaxSteps], s.maxReplyBytes = 50_000+1000*uint64(valueBytes), 1000, 1<<20
		for _, options := range []string{"STREAMS k >", "STREAMS k 0", "CLAIM 0 STREAMS k >"} {
			read := commandsOf("XREADGROUP GROUP g c " + options)
			for got := 0; got < n; {
				reply := applyAlone(s, read...)
				entries := strings.Count(reply, "$1\r\nf\r\n")
				if entries == 0 || entries == n {
					t.Fatalf("%s after %d entries: %d more, %.100q", options, got, entries, reply)
				}
				got += entries
			}
		}
		if reply := applyAlone(s, commandsOf("XPENDING k g")...); !strings.HasPrefix(reply, fmt.Sprint("*4\r\n:", n)) {
			t.Errorf("XPENDING replies %q", reply)
		}
	}
}

// Pending entries are data. A worker must get its work however full the node is, or the queue would never shrink.
func TestAFullNodeDeliversABacklogInParts(t *testing.T) {
	slow.Test(t)
	const n = 30_000
	for name, limit := range map[string]func(s *Store){
		"a short disk":        func(s *Store) { s.useDisk(1 << 20) },
		"a full disk":         func(s *Store) { s.disk = DiskRoom{WriteBytes: 1 << 20} },
		"far above its limit": func(s *Store) { s.settings[maxPinned] = 1 << 20 },
	} {
		s := newest(Config{})
		applyAlone(s, evalOf(fmt.Sprintf("r('xgroup','create','k','g',0,'mkstream') for i=1,%d do r('xadd','k',i,'f',1) end", n)))
		s.settings[maxPinned], s.settings[maxMemoryOfNodes] = 200<<20, 900<<20
		limit(s)
		for got := 0; got < 1000; {
			reply := applyAlone(s, commandsOf("XREADGROUP GROUP g c STREAMS k >")...)
			entries := strings.Count(reply, "$1\r\nf\r\n")
			if entries == 0 || entries == n {
				t.Errorf("%s, after %d entries: %d more, %.100q", name, got, entries, reply)
				break
			}
			got += entries
		}
	}
}

// Each stream has one long entry. Together they exceed the limit of a write, or an eighth of maxmemory.
func TestBacklogOfManyStreamsIsDeliveredInParts(t *testing.T) {
	const n, valueBytes = 30, 100_000
	read := commandIn(0, expandedWords("XREADGROUP GROUP g c COUNT 1 STREAMS s#… >…", n)...)
	for _, c := range []struct{ proto, maxReplyBytes, maxMemory int }{{2, 1 << 20, 0}, {3, 64 << 20, 8 << 20}} {
		s := (&shape{fill: fmt.Sprintf("for i=1,n do r('xgroup','create','s'..i,'g',0,'mkstream') "+
			"r('xadd','s'..i,1,'f',('x'):rep(%d)) end", valueBytes)}).store(n)
		s.maxReplyBytes, s.settings[maxMemory], read.Proto = c.maxReplyBytes, uint64(c.maxMemory), c.proto
		for got := 0; got < n; {
			reply := applyAlone(s, read)
			streams := strings.Count(reply, "$1\r\nf\r\n")
			if streams == 0 || len(reply) > 1<<20 || !strings.HasPrefix(reply[1:], fmt.Sprint(streams, "\r\n")) {
				t.Fatalf("%+v, after %d streams: %d more in %d bytes, %.100q", c, got, streams, len(reply), reply)
			}
			got += streams
		}
	}
}

// Keys are evicted at the end of an entry. So an entry must end before it has added too much.
func TestPipelineOfLargeValuesEvicts(t *testing.T) {
	l := newLimited(t, "nothing")
	l.set(commandMaxSteps, 400_000_000)
	l.set(maxMemory, 32<<20)
	l.set(maxMemoryPolicy, allKeysRandom)
	var lines []string
	for i := range 200 {
		lines = append(lines, fmt.Sprint("SETBIT b", i, " 8000000 1"))
	}
	if replies := l.apply(commandsOf(lines...)...); replies != strings.Repeat(":0\r\n", len(lines)) {
		t.Errorf("the replies end with %q", replies[len(replies)-100:])
	}
}

// A script changes keys for which clients wait, again and again.
func TestRepeatedChangesAreNotedOnce(t *testing.T) {
	slow.Test(t)
	for _, change := range []string{
		"r('rpush','k',1) r('lpop','k')",
		"r('swapdb',0,1) r('swapdb',0,1)",
		"r('xgroup','create','m',i,0,'mkstream') r('xgroup','destroy','m',i) r('del','m')",
	} {
		s := (&shape{fill: "later('blpop','k','m',0)"}).store(1)
		most := 0
		s.OnPoll(func(bool) { most = max(most, len(s.waiters.changed)) })
		applyAlone(s, commandIn(0, "EVAL", "local r=redis.call for i=1,20000 do "+change+" end r('rpush','k','a')", "0"))
		if most == 0 || most > 100 || len(s.takeWoken()) != 1 {
			t.Errorf("%s: up to %d changes are noted; waiters: %+v", change, most, s.waiters.all)
		}
	}
}

// LCS counts its steps before it begins. That polls only twice.
func TestLCSCanBeInterrupted(t *testing.T) {
	s := newest(Config{})
	s.Apply(1, entryOf(1, 1, commandIn(0, "SETRANGE", "a", "2500", "x")), nil)
	for isScript, c := range map[bool]Command{
		false: commandIn(0, "LCS", "a", "a"),
		true:  commandIn(0, "EVAL_RO", "return redis.pcall('lcs','a','a')", "0"),
	} {
		polls := 0
		s.OnPoll(func(inScript bool) {
			polls++
			if polls > 4 && inScript == isScript {
				panic(Interruption("ERR interrupted"))
			}
		})
		if reply := s.ReadBatch([]Command{c}, 1, nil); string(reply) != "-ERR interrupted\r\n" {
			t.Errorf("%s replies %.50q", c.Args[0], reply)
		}
	}
}

func TestASortCanBeInterrupted(t *testing.T) {
	slow.Test(t)
	s := newest(Config{})
	applyAlone(s, evalOf("for i=1,1e5 do r('geoadd','z',i*7919%100003/1e5,1,i*104729%100003) end"))
	for _, line := range []string{"SORT_RO z ALPHA", "GEOSEARCH z FROMLONLAT 0.3 1 BYRADIUS 999 km ASC"} {
		isSorting := false
		s.OnPoll(func(bool) { isSorting = isSorting || bytes.Contains(debug.Stack(), []byte("slices.SortFunc")) })
		s.ReadBatch(commandsOf(line), 1, nil)
		if !isSorting {
			t.Errorf("%s does not poll while it sorts", line)
		}
	}
}

// A full node takes these commands. Each may add a little.
func TestNoCommandGrowsAFullNodeWithoutEnd(t *testing.T) {
	slow.Test(t)
	for name, test := range map[string]struct {
		keyBytes, maxBytes int64
		nameBytes          int
	}{"keys": {4 << 20, 1 << 30, 20_000}, "data": {16 << 20, 1 << 20, 10_000}} {
		for _, options := range []string{"", "BLOCK 1"} {
			s := storeWithKeyLimit(newest(Config{}), test.keyBytes, 0)
			executeWords(s, strings.Fields("XGROUP CREATE s g 0 MKSTREAM"))
			s.Apply(s.Index()+1, MaxMemoryEntry(test.maxBytes), nil)
			for i := range 3000 {
				line := fmt.Sprintf("XREADGROUP GROUP g %0*d %s STREAMS s >", test.nameBytes, i, options)
				c := commandIn(0, strings.Fields(line)...)
				if options != "" {
					c.Waiting = &Waiting{}
				}
				waiters := len(s.waiters.all)
				if reply := applyAlone(s, c); strings.HasPrefix(reply, "-") && len(s.waiters.all) > waiters {
					t.Fatalf("%s: a client waits after %q", name, reply)
				}
				for len(s.waiters.all) > 0 {
					s.waiters.remove(s.waiters.all[0])
				}
			}
			if s.MemoryBytes() > 20<<20 {
				t.Errorf("%s %s: the data take %d MB", name, options, s.MemoryBytes()>>20)
			}
		}
	}
}

func TestAReplyBeyondItsLimitAsksForRoomToo(t *testing.T) {
	for limitBytes := 2 << 20; limitBytes < 6<<20; limitBytes += 700_000 {
		mostBytes := 0
		s := storeWithHeap(Config{MakeRoom: func(_ *Requester, bytes int, _ bool) bool { mostBytes = max(mostBytes, bytes); return true }}, 800, 1)
		mostBytes = 0
		reply := s.ReadPart(commandsOf("MGET k k k k k k k k"), 1, ReadLimits{Steps: AllSteps, ReplyBytes: limitBytes}, nil).Replies
		if cap(reply) > mostBytes {
			t.Errorf("with a limit of %d bytes, the reply takes %d, and has asked for %d", limitBytes, cap(reply), mostBytes)
		}
	}
}
