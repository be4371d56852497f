package fsm

import (
	"bytes"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"

	"redoubt/fsm/rdb"
	"redoubt/internal/heap"
	"redoubt/internal/slow"
	"redoubt/resp"
)

// smallestKeyBytes gives commands about the memory that they have on the smallest node when it is full.
const smallestKeyBytes = 4 << 20

// TestRepeatedCommandsKeepWhatTheyCount repeats each command, also one that fails or only reads, on each shape. Before
// the undo ends, it compares the real heap with the count. In the short form the commands take turns.
func TestRepeatedCommandsKeepWhatTheyCount(t *testing.T) {
	slow.Test(t)
	needsValuesInPages(t)
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1)) // collections of a small heap are faster
	turn := 0
	for _, sh := range shapes {
		s := sh.store(100)
		s.settings[maxPinned] = smallestKeyBytes
		for _, c := range sh.commands(100, 2) {
			turn++
			if testing.Short() && turn%31 != 0 {
				continue
			}
			c.Proto = 2 + turn/2%2
			once, _ := runCounted(fork(s), c)
			times := int(min(1000, 1+20_000/(1+once.steps)))
			name := fmt.Sprintf("%d times %.12q on %s", times, c.Args, sh.name)
			transaction := Command{Proto: c.Proto, Exec: &Exec{Commands: slices.Repeat([]Command{c}, times)}}
			checkKept(t, name+" in a transaction", fork(s), &transaction)
			loop := commandIn(0, "EVAL", fmt.Sprintf("for i=1,%d do redis.pcall(unpack(ARGV)) end", times), "0")
			loop.Args = append(loop.Args, c.Args...)
			checkKept(t, name+" in a script", fork(s), &loop)
		}
	}
}

// withShortJournal leaves out the journal, which has its own budget. TestOneEntryStaysWithinThePool covers that.
func withShortJournal(s *Store) *Store {
	for _, space := range s.spaces() {
		space.UseValues(nil, Budget{CommandBytes: 8 << 10})
	}
	return s
}

func checkKept(t *testing.T, name string, s *Store, c *Command) {
	withShortJournal(s).Listen(idleFeed{})
	s.collectEvents()
	baseBytes := liveBytes()
	s.save(&savepoint{})
	counts, reply := runCounted(s, *c)
	repliedBytes := s.meters.writes.replied() + s.limits.replyBytes
	if c.Exec != nil && reply[0] != '-' && int64(len(reply)) > repliedBytes+replyHeadBytes {
		t.Errorf("%s: the reply has %d bytes, and counts %d", name, len(reply), repliedBytes)
	}
	countedBytes := counts.bytes + s.space.Bytes() + s.keptBytes() + s.compiler.memoryBytes + s.compiler.libraryBytes
	if grownBytes := liveBytes() - baseBytes; grownBytes > 2*countedBytes+2*slackBytes {
		t.Errorf("%s: the heap grows by %d KB, and %d KB count", name, grownBytes>>10, countedBytes>>10)
	}
	runtime.KeepAlive([]any{s, c, reply})
}

func TestAReadAsksForTheRoomOfItsNumbers(t *testing.T) {
	for _, line := range []string{"HTTL no FIELDS 99999 f…", "GEOPOS z m…"} {
		askedBytes := 0
		s := newest(Config{MakeRoom: func(_ *Requester, bytes int, _ bool) bool { askedBytes += bytes; return true }})
		applyAlone(s, commandIn(0, "GEOADD", "z", "1", "1", "m"))
		c := commandIn(0, expandedWords(line, 99999)...)
		c.Proto = 3
		if reply := s.ReadBatch([]Command{c}, 1, nil); askedBytes < len(reply) {
			t.Errorf("%s: the reply has %d bytes, and has asked for %d", line, len(reply), askedBytes)
		}
	}
}

func smallestStore() *Store {
	s := newest(Config{})
	s.settings[maxPinned] = smallestKeyBytes
	return s
}

func libraryOf(name, code string) Command {
	return commandIn(0, "FUNCTION", "LOAD", "#!lua name="+name+"\n"+code)
}

func TestLongErrorsEndAPipeline(t *testing.T) {
	const code = "redis.register_function(('f'):rep(3e5), function() end)"
	s := smallestStore()
	applyAlone(s, libraryOf("first", code))
	if reply := applyAlone(s, slices.Repeat([]Command{libraryOf("second", code)}, 100)...); len(reply) > 2*quotaBytes {
		t.Errorf("the replies have %d bytes", len(reply))
	}
}

func TestDenialsCountInATransaction(t *testing.T) {
	s := smallestStore()
	applyAlone(s, commandIn(0, "ACL", "SETUSER", "default", "resetkeys", "~b**"+strings.Repeat("a", 60_000)))
	reply := applyAlone(s, transactionOf(1000, "DEL "+strings.Repeat("a", 1000)))
	if !strings.Contains(reply, resp.ErrTooManySteps) {
		t.Errorf("the reply is %.100q", reply)
	}
}

// Each entry is shorter than the one before. So a list that entries reuse has a rest of each.
func TestEntriesLeaveLittleBehind(t *testing.T) {
	slow.Test(t)
	long := strings.Repeat("v", 200_000)
	called := func(n int, code string) []Command {
		name := fmt.Sprint("f", n)
		return []Command{libraryOf(name, fmt.Sprintf(code, name)), commandIn(0, "FCALL", name, "0")}
	}
	for name, next := range map[string]func(n int) []Command{
		"arguments": func(n int) []Command { return commandsOf("DEL " + strings.Repeat("k ", n) + long) },
		"outcomes": func(n int) []Command {
			return commandsOf(fmt.Sprint("HGETDEL k FIELDS ", n+1, strings.Repeat(" f", n), " ", long, long))
		},
		"transactions": func(n int) []Command {
			return append(slices.Repeat(commandsOf("DEL k"), n/4), transactionOf(5000, "DEL k"))
		},
		"scripts that read": func(n int) []Command { return commandsOf(fmt.Sprint("EVAL_RO --", long[70_000:], n, " 0")) },
		"changed libraries": func(n int) []Command {
			return called(n, "local s redis.register_function('%s', function() s = ('x'):rep(1e6) end)")
		},
		"loaded libraries": func(n int) []Command {
			return called(n, "do local s = ('x'):rep(1e6) redis.register_function('%s', function() return #s end) end "+
				"for i=1,30 do local s = ('x'):rep(1e5) end")
		},
	} {
		s, baseBytes := smallestStore(), liveBytes()
		s.Listen(idleFeed{})
		for n := 60; n > 0; n-- {
			batch := next(n)
			s.NoteEntry(entryOf(1, 1, batch...))
			if reply := applyAlone(s, batch...); strings.Contains(reply, "ERR") {
				t.Fatalf("%s: %.100q", name, reply)
			}
		}
		if grownBytes := liveBytes() - baseBytes; grownBytes > s.plan().MaxCommandBytes()/3 {
			t.Errorf("%s: %d KB stay", name, grownBytes>>10)
		}
	}
}

func (idleFeed) Changed(*Change) {}
func (idleFeed) ChangesEnd()     {}

func restoreOf(stream rdb.Stream, fields int) Command {
	var w rdb.Writer
	stream.Entries = 1
	w.Stream(&stream, func(yield func(rdb.StreamID, [][]byte) bool) { yield(rdb.StreamID{}, make([][]byte, fields)) })
	return commandIn(0, "RESTORE", "k", "0", string(w.Payload()))
}

// These commands could allocate many times their length before anything counted.
func TestRefusalsComeBeforeTheMemory(t *testing.T) {
	slow.Test(t)
	selector := "(" + strings.Join(expandedWords("~#…", 500), " ") + ")"
	busy := rdb.Group{Consumers: make([]rdb.Consumer, 1), Pending: make([]rdb.Pending, 500_000)}
	for i := range busy.Pending {
		busy.Pending[i].ID.Ms = uint64(i)
	}
	for name, c := range map[string]Command{
		"pending":      restoreOf(rdb.Stream{Groups: []rdb.Group{busy}}, 2),
		"fields":       restoreOf(rdb.Stream{}, 1e6),
		"groups":       restoreOf(rdb.Stream{Groups: make([]rdb.Group, 300_000)}, 2),
		"consumers":    restoreOf(rdb.Stream{Groups: []rdb.Group{{Consumers: make([]rdb.Consumer, 400_000)}}}, 2),
		"locals":       commandIn(0, "EVAL", strings.Repeat("do local a"+strings.Repeat(",a", 198)+" end ", 1000), "0"),
		"a long group": restoreOf(rdb.Stream{Groups: []rdb.Group{{Name: make([]byte, 2<<20)}}}, 2),
		"rules":        commandIn(0, append([]string{"ACL", "SETUSER", "u"}, slices.Repeat([]string{selector}, 900)...)...),
	} {
		s := smallestStore()
		if k := measure(s, c); !k.isError || k.allocated > 3*s.plan().MaxCommandBytes() {
			t.Errorf("%s: %+v", name, k)
		}
	}
}

func TestAServedClientCountsItsUndo(t *testing.T) {
	for pop, add := range map[string]string{"BLMPOP 0 1 k LEFT": "'rpush','l'", "BZMPOP 0 1 k MIN": "'zadd','l',i"} {
		s := newest(Config{})
		applyAlone(s, evalOf("for i=1,3000 do r("+add+",('v'):rep(9000)..i) end"))
		s.settings[maxPinned] = uint64(s.PinnedBytes())
		waiting := commandsOf(pop + " COUNT 9999")[0]
		waiting.Waiting = &Waiting{}
		applyAlone(s, waiting)
		if k := measure(s, commandIn(0, "RENAME", "l", "k")); k.isError || k.allocated > 2*s.plan().MaxCommandBytes() {
			t.Errorf("%s: %+v", pop, k)
		}
	}
}

func TestScriptsThatDisplaceEachOtherCount(t *testing.T) {
	s := smallestStore()
	s.settings[scriptMaxSteps], s.settings[commandMaxSteps] = 1e6, 2e6
	var lines []string
	for i := range 16 {
		body := fmt.Sprint("--", strings.Repeat("x", 70_000), i)
		applyAlone(s, commandIn(0, "SCRIPT", "LOAD", body))
		lines = append(lines, fmt.Sprintf("EVALSHA %s 0", scriptID([]byte(body))))
	}
	for scripts, isEnded := range map[int]bool{2: false, 16: true} {
		if reply := applyAlone(s, transactionOf(100, lines[:scripts]...)); isOutOfSteps(reply) != isEnded {
			t.Errorf("%d scripts: the reply is %.100q", scripts, reply)
		}
	}
}

func TestTheUndoOfFunctionsIsSmall(t *testing.T) {
	load := libraryOf(strings.Repeat("l", 5000), "for i=1,100 do redis.register_function('f'..i, function() end) end")
	round := []Command{load, commandIn(0, "FUNCTION", "FLUSH")}
	s, baseBytes := smallestStore(), liveBytes()
	applyAlone(s)
	s.save(&savepoint{})
	runCounted(s, Command{Proto: 2, Exec: &Exec{Commands: slices.Repeat(round, 50)}})
	if grownBytes := liveBytes() - baseBytes; grownBytes > s.plan().MaxCommandBytes()/3 {
		t.Errorf("it has %d KB", grownBytes>>10)
	}
}

func TestALibraryCountsTheWorkToRegister(t *testing.T) {
	const many = "for i=1,25000 do redis.register_function('f'..i, f) end "
	for _, loop := range []string{
		many + "for i=1,8e6 do end", // each of the two fits alone
		"for i=1,9000 do t[i] = 'no-writes' end " +
			"for i=1,2000 do redis.register_function{function_name='f'..i, callback=f, flags=t} end",
	} {
		reply := applyAlone(newest(Config{}), libraryOf("l", "local t, f = {}, function() end "+loop))
		if !strings.Contains(reply, "too many instructions") {
			t.Errorf("%s: %q", loop, reply)
		}
	}
}

// For Lua's limit the string counts once.
func TestAScriptRepeatsALongArgument(t *testing.T) {
	const script = "local s = ('1'):rep(3e5) for i=1,100 do ARGV[#ARGV+1] = s end return redis.pcall(unpack(ARGV))"
	state := smallestStore()
	for _, c := range append(shapes[0].commands(100, 1), commandsOf("XADD k * f v")...) {
		eval := commandIn(0, "EVAL", script, "0")
		eval.Args = append(eval.Args, c.Args...)
		if k := measure(fork(state), eval); k.allocated > 2*state.plan().MaxCommandBytes() {
			t.Errorf("%.12q: %+v", c.Args, k)
		}
	}
}

func TestACallCountsTheNameOfItsLibrary(t *testing.T) {
	s := smallestStore()
	applyAlone(s, libraryOf(strings.Repeat("l", 400_000), "redis.register_function('f', function() end)"))
	if k := measure(s, commandIn(0, "FCALL", "f", "0")); k.isError || k.steps < 400_000/hashedBytes {
		t.Errorf("%+v", k)
	}
}

// The node of these clients is away, so nobody takes their replies.
func TestRepliesOfEarlierEntriesCountForWaiters(t *testing.T) {
	const clients = 30
	s := smallestStore()
	for range clients {
		waiting := commandsOf("BLPOP k 0")[0]
		waiting.Waiting = &Waiting{}
		applyAlone(s, waiting)
	}
	for range clients {
		applyAlone(s, commandIn(0, "RPUSH", "k", strings.Repeat("v", 1<<20)))
	}
	applyAlone(s, commandIn(0, "DEL", "k"))
	if bytes := int64(len(snapshotOf(s))); bytes > min(s.plan().MaxCommandBytes(), s.KeptBytes())+slackBytes {
		t.Errorf("the waiters have %d KB, and %d KB count", bytes>>10, s.KeptBytes()>>10)
	}
}

// Each script changes a value of the transaction in place, spills its journal, and deletes the value.
func TestATransactionKeepsNoValuesThatItHasMadeAndDeleted(t *testing.T) {
	config, _ := measuredConfig(1)
	s := newest(config)
	applyAlone(s, evalOf("for i=1,50 do r('sadd','pinned',('m'):rep(17000)..i) end"))
	for s.Spill() {
	}
	round := append(commandsOf("SUNIONSTORE k pinned"), evalOf("r('sadd','k',1) for i=1,2000 do r('set',1,i) end r('del','k')"))
	baseBytes := liveBytes()
	s.save(&savepoint{})
	runCounted(s, Command{Proto: 2, Exec: &Exec{Commands: slices.Repeat(round, 20)}})
	if grownBytes := liveBytes() - baseBytes; grownBytes > 3*s.MemoryBytes() {
		t.Errorf("it keeps %d KB", grownBytes>>10)
	}
}

func TestAScriptOverItsLimitUndoesItsTransaction(t *testing.T) {
	for script, wantKeys := range map[string]string{"while true do end": ":1\r\n", "error('own')": ":3\r\n"} {
		s := newest(Config{})
		s.settings[scriptMaxSteps] = 10_000
		queued := slices.Concat(commandsOf("SET a 1"), []Command{evalOf(script)}, commandsOf("SET b 1"))
		reply := applyAlone(s, Command{Proto: 2, Exec: &Exec{Commands: queued}}, transactionOf(1, "SET c 1"))
		if keys := applyAlone(s, commandsOf("DEL a b c")...); keys != wantKeys {
			t.Errorf("%s: %q leaves %q keys", script, reply, keys)
		}
	}
}

func TestATemporaryCollectionGivesItsRoomBack(t *testing.T) {
	s := smallestStore()
	applyAlone(s, evalOf("for i=1,10 do r('sadd',0,('m'):rep(33000)..i) end"))
	if reply := applyAlone(s, evalOf("for k=1,40 do r('copy',0,1) r('del',1) end")); reply[0] == '-' {
		t.Error(reply)
	}
}

func TestScriptsAndStoredRepliesFitOnAShortDisk(t *testing.T) {
	s, text := newest(Config{}), strings.Repeat("v", 50_000)
	s.settings[maxPinned] = 1 << 30
	s.useDisk(20 << 20)
	applyAlone(s, commandIn(0, "SET", "k", text))
	for i := range 400 {
		applyAlone(s, evalOf(fmt.Sprint("--", i, text)))
		applyAlone(s, commandIn(0, "REDOUBT", "ONCE", fmt.Sprint(s.Date()+int64(i), "-", i), "GETEX", "k"))
	}
	if keptBytes := s.KeptBytes(); keptBytes > 11<<20 {
		t.Errorf("each snapshot has %d MB besides the keys", keptBytes>>20)
	}
}

// The limit for the data leaves half of their size to the log. Two snapshots take that room if the rest is a quarter.
func TestAllThatCommandsLeaveBehindFitsOnTheSmallestVolume(t *testing.T) {
	const dataBytes = 18 << 20
	s := newest(Config{})
	s.settings[maxPinned], s.settings[maxMemoryOfNodes] = 1<<30, dataBytes
	s.useDisk(1 << 20)
	if bytes := s.waitersBound() + s.requestsBound() + s.codeBound() + s.usersBound(); bytes > dataBytes/4 {
		t.Errorf("a snapshot may have %d KB besides the keys", bytes>>10)
	}
}

func TestASnapshotMakesNoCopyOfAllWaiters(t *testing.T) {
	s := newest(Config{})
	for range 100 {
		c := commandIn(0, "BLPOP", strings.Repeat("k", 50_000), "0")
		c.Waiting = &Waiting{}
		applyAlone(s, c)
	}
	baseBytes, snapshot := liveBytes(), s.Snapshot()
	for range 3 {
		_, _, _ = snapshot.Next(nil, 4096)
	}
	if grownBytes := liveBytes() - baseBytes; grownBytes > s.KeptBytes()/10 {
		t.Errorf("it keeps %d KB", grownBytes>>10)
	}
	runtime.KeepAlive(snapshot)
}

func allocatedBy(work func()) int64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	work()
	runtime.ReadMemStats(&after)
	return int64(after.TotalAlloc - before.TotalAlloc)
}

// One client waits on, and the others are served.
func TestRepliesOfWaitersGoThroughASnapshotWithoutASecondCopy(t *testing.T) {
	slow.Test(t)
	for _, shape := range []struct{ clients, elements int }{{1, 1}, {1, 200}, {20, 1}} {
		s := newest(Config{})
		for key := range shape.clients + 1 {
			c := commandIn(0, "BLMPOP", "0", "1", fmt.Sprint(key), "LEFT", "COUNT", "1000")
			c.Waiting = &Waiting{}
			applyAlone(s, c)
		}
		elements := slices.Repeat([]string{strings.Repeat("v", 20<<20/shape.clients/shape.elements)}, shape.elements)
		for key := range shape.clients {
			applyAlone(s, commandIn(0, append([]string{"RPUSH", fmt.Sprint(key)}, elements...)...))
		}
		image, servedBytes := snapshotOf(s), s.waiters.servedBytes()
		written := allocatedBy(func() {
			var piece []byte
			for snapshot, isLast := s.Snapshot(), false; !isLast; {
				piece, isLast, _ = snapshot.Next(piece[:0], 64<<10)
			}
		})
		var loaded *Store
		read := allocatedBy(func() { loaded, _ = Restore(bytes.NewReader(image), Config{}) })
		if servedBytes < 40<<20 || written > servedBytes/10 || read > servedBytes*3/2 || loaded.Hash() != s.Hash() {
			t.Errorf("%+v: %d MB take %d MB to write and %d MB to read", shape, servedBytes>>20, written>>20, read>>20)
		}
		baseBytes := liveBytes()
		for loaded.waiters.all[0].isServed() {
			loaded.waiters.remove(loaded.waiters.all[0])
		}
		if freedBytes := baseBytes - liveBytes(); freedBytes < servedBytes*9/10 {
			t.Errorf("%+v: the last waiter keeps all but %d MB", shape, freedBytes>>20)
		}
		runtime.KeepAlive([]any{s, loaded, image, elements})
	}
}

func TestReadsOfCodeAskForTheirMemory(t *testing.T) {
	askedBytes := int64(0)
	s := newest(Config{MakeRoom: func(_ *Requester, bytes int, _ bool) bool { askedBytes += int64(bytes); return true }})
	for i := range 40 {
		code := fmt.Sprintf("#!lua name=l%d\nredis.register_function('f%d', function() end) --%0200000d", i, i, 0)
		applyAlone(s, commandIn(0, "FUNCTION", "LOAD", code))
	}
	for _, line := range []string{"FUNCTION DUMP", "FUNCTION LIST WITHCODE"} {
		askedBytes = 0
		bytes := allocatedBy(func() { s.ReadBatch(commandsOf(line), 1, nil) })
		if bytes > askedBytes*3/2 || bytes < 8e6 {
			t.Errorf("%s allocates %d KB, and asks for %d KB", line, bytes>>10, askedBytes>>10)
		}
	}
}

func TestAReadAsksForACopyOfItsArguments(t *testing.T) {
	s := newest(Config{MakeRoom: func(*Requester, int, bool) bool { return false }})
	reply := s.ReadBatch([]Command{commandIn(0, "ZRANK", "k", strings.Repeat("m", 1<<20))}, 1, nil)
	if s.wantedBytes < 1<<20 {
		t.Errorf("it wants %d bytes: %q", s.wantedBytes, reply)
	}
}

func TestAReadLeavesNoRequestBehind(t *testing.T) {
	s := newest(Config{})
	baseBytes := liveBytes()
	s.ReadBatch([]Command{commandIn(0, "ZRANK", "k", strings.Repeat("m", 8<<20))}, 1, nil)
	if grownBytes := liveBytes() - baseBytes; grownBytes > 1<<20 {
		t.Errorf("it keeps %d KB", grownBytes>>10)
	}
	runtime.KeepAlive(s)
}

type idleSet map[*Settled]bool

func (s idleSet) Add(d *Settled)    { s[d] = true }
func (s idleSet) Remove(d *Settled) { delete(s, d) }

func TestADroppedViewFreesItsPagesAndFailsOnlyItsRead(t *testing.T) {
	needsValuesInPages(t)
	idle := idleSet{}
	s := newest(Config{IdleViews: idle})
	applyAlone(s, evalOf("r('sadd','s',1) for i=1,2000 do r('set',i,('v'):rep(1e4)) end"))
	batch := commandsOf("SRANDMEMBER s -300000", "FLUSHALL")
	s.applyBatchHeard(s.Index()+1, entryOf(2, 1, batch...), batch, nil)
	before := liveBytes()
	for read := range idle {
		read.DropView()
	}
	if freedBytes := before - liveBytes(); freedBytes < 18e6 {
		t.Errorf("%d bytes are freed", freedBytes)
	}
	reply := s.ReadBatch(batch, 1, nil)
	batch[0].Settled.Release()
	if string(reply) != "-"+resp.ErrNoMemoryForRead+"\r\n+OK\r\n" || len(idle) > 0 || s.HoldsViews() {
		t.Errorf("the replies are %.200q, and %d views are left", reply, len(idle))
	}
}

// A list that grows with the data is copied again and again. The node must know that before, so that values give way.
func TestCommandsAskForTheirLongLists(t *testing.T) {
	slow.Test(t)
	needsValuesInPages(t)
	const items, maxBytesPerItem = 30_000, 3 * sliceHeaderBytes
	for _, sh := range shapes {
		isCollection := sh.groups != "" && sh.groups != "server"
		if sh.grows != itemCount || !isCollection || testing.Short() && sh.name != "many scores" {
			continue
		}
		filled := sh.store(items)
		filled.settings[maxPinned] = 1 << 30
		for _, c := range append(sh.commands(items, 2), commandIn(0, "RESTORE", "restored", "0", payloadOfKey(filled, "k"))) {
			if bytes := unaskedBytes(withShortJournal(fork(filled)), c) / items; bytes > maxBytesPerItem {
				t.Errorf("%.12q on %s: %d bytes for each item", c.Args[:min(8, len(c.Args))], sh.name, bytes)
			}
		}
	}
}

// Small objects add up too, and the collector may be slower than a command. So the node must look at its heap before a
// command has allocated a third of what the smallest node keeps for garbage. The journal may grow by nearly that at once.
func TestTheNodeLooksAtItsHeapDuringACommand(t *testing.T) {
	slow.Test(t)
	needsValuesInPages(t)
	const manyItems, maxUnaskedBytes = 39_000, 4 << 20
	var askedUntilBytes, mostBytes int64
	look := func(bytes int64) {
		now := heap.Runtime{}.Usage().AllocatedBytes
		mostBytes, askedUntilBytes = max(mostBytes, now-askedUntilBytes), max(now, askedUntilBytes)+bytes
	}
	config := Config{Values: &sweptValues{}, Budget: PlanMemory(MinNodeBytes).Budget()}
	config.Budget.Pool = func(_, _ int64) int64 { look(0); return 1 << 30 }
	config.MakeRoom = func(_ *Requester, bytes int, _ bool) bool { look(int64(bytes)); return true }
	for _, sh := range shapes {
		if sh.grows == itemLength || testing.Short() && sh.name != "waiters" {
			continue
		}
		items := manyItems
		if sh.name == "many rules" {
			items /= 4 // a user may not have more rules
		}
		filled := sh.store(items)
		snapshot := snapshotOf(filled)
		for _, c := range append(sh.commands(items, 1), commandIn(0, "RESTORE", "restored", "0", payloadOfKey(filled, "k"))) {
			s, err := Restore(bytes.NewReader(snapshot), config)
			if err != nil {
				t.Fatal(err)
			}
			s.settings[maxPinned], s.now = 1<<30, filled.now
			askedUntilBytes, mostBytes = heap.Runtime{}.Usage().AllocatedBytes, 0
			runCounted(s, c)
			look(0)
			if mostBytes > maxUnaskedBytes {
				t.Errorf("%.12q on %s: %d KB", c.Args[:min(8, len(c.Args))], sh.name, mostBytes>>10)
			}
		}
	}
}

func payloadOfKey(s *Store, key string) string {
	_, payload, _ := strings.Cut(string(s.ReadBatch(commandsOf("DUMP "+key), 1, nil)), "\n")
	return strings.TrimSuffix(payload, "\r\n")
}

func TestCommandsAskForTheirCopiesOfALongValue(t *testing.T) {
	const valueBytes = 8 << 20
	long := strings.Repeat("1", valueBytes)
	filled := storeWithHeap(Config{}, 256, 0)
	for _, args := range [][]string{
		{"RPUSH", "short", "a"}, {"SET", "wa", long}, {"HSET", "ha", "f", long}, {"RPUSH", "list", long},
		{"SADD", "set", long}, {"GEOADD", "places", "1", "1", long},
	} {
		applyAlone(filled, commandIn(0, args...))
	}
	for _, line := range []string{
		"SORT short BY w* ALPHA STORE d", "SORT short BY h*->f ALPHA STORE d", "SORT list BY w* STORE d",
		"SORT list ALPHA LIMIT 1 1", "SORT set BY w* LIMIT 1 1", "SORT list BY nosort GET w* STORE d",
		"GEOSEARCHSTORE d places FROMLONLAT 1 1 BYRADIUS 1 km",
	} {
		if bytes := unaskedBytes(fork(filled), commandIn(0, strings.Fields(line)...)); bytes > valueBytes/2 {
			t.Errorf("%s takes %d MB for which it has not asked", line, bytes>>20)
		}
	}
}

func TestLongCodeAsksForItsCopies(t *testing.T) {
	const codeBytes = 3 << 20
	long := strings.Repeat("x", codeBytes)
	restore := func(code string) Command {
		var w rdb.Writer
		w.Library([]byte(code))
		return commandIn(0, "FUNCTION", "RESTORE", string(w.Payload()), "FLUSH")
	}
	library := "#!lua name=l\nredis.register_function('f', function() end) --" + long
	s := storeWithHeap(Config{}, 1024, 0)
	applyAlone(s, restore(library))
	id := strings.Fields(applyAlone(s, commandIn(0, "SCRIPT", "LOAD", "return --"+long)))[1]
	for _, c := range append(commandsOf("FCALL f 0", "FUNCTION LIST", "EVALSHA "+id+" 0"), restore(library), restore("#!lua "+long+"\n")) {
		s.compiler.reset()
		if bytes := unaskedBytes(fork(s), c); bytes > codeBytes/2 {
			t.Errorf("%.30q takes %d MB for which it has not asked", c.Args, bytes>>20)
		}
	}
}

func TestAWaiterGetsALongElementWhoseUndoDoesNotFit(t *testing.T) {
	long := strings.Repeat("x", 20<<20)
	for pop, add := range map[string][]string{"BLPOP": {"RPUSH", "from", long}, "BZPOPMIN": {"ZADD", "from", "1", long}} {
		s, c := storeWithHeap(Config{}, 256, 0), commandIn(0, pop, "q", "0")
		applyAlone(s, commandIn(0, add...))
		s.Apply(s.Index()+1, MaxPinnedEntry(PlanMemory(115<<20).KeyBytes), nil)
		c.Waiting = &Waiting{}
		applyAlone(s, c)
		c.Waiting = &Waiting{Since: s.Index()}
		applyAlone(s, commandIn(0, "RENAME", "from", "q"))
		if bytes := s.waiters.servedBytes(); bytes > 0 {
			t.Errorf("%s: the state keeps %d MB for the client", pop, bytes>>20)
		}
		if reply := applyAlone(s, c); !strings.Contains(reply, long) {
			t.Errorf("%s, sent again: %.80q", pop, reply)
		}
	}
}

func spanBytes() int64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapInuse)
}

func TestASettledReadKeepsNoMemoryOfItsRun(t *testing.T) {
	for _, read := range []string{"GET long", "EVAL_RO return(1) 0", "FCALL_RO f 0"} {
		s := newest(Config{})
		applyAlone(s, commandIn(0, "SET", "long", strings.Repeat("x", 200_000)), libraryOf("l", "local s = ('x'):rep(2e5) "+
			"redis.register_function{function_name='f', callback=function() return #s end, flags={'no-writes'}}"))
		batch := slices.Repeat(commandsOf(read), 100)
		for i := range batch {
			s.settle(&batch[i], &localReads{})
		}
		baseBytes := liveBytes()
		for i := range batch {
			if reply := s.ReadBatch(batch[i:i+1], 1, nil); reply[0] == '-' {
				t.Fatalf("%s: %q", read, reply)
			}
		}
		if keptBytes := (liveBytes() - baseBytes) / 100; keptBytes > SettledBytes {
			t.Errorf("%s keeps %d bytes", read, keptBytes)
		}
		runtime.KeepAlive(batch)
	}
}

// measuringFeed calls measure for each change.
type measuringFeed struct {
	idleFeed
	measure func()
}

func (f measuringFeed) Changed(*Change) { f.measure() }

// The description of the changes must ask for its memory too.
func TestEventsOfManyShortPartsTakeWhatTheyCount(t *testing.T) {
	slow.Test(t)
	needsValuesInPages(t)
	const (
		entries   = "r('xadd','k','9999999999999999999-9999999999999'..(1e5+i),'f',1) "
		oneIsLeft = "if i==n then r('xgroup','create','k','g',0) r('xreadgroup','group','g','c','count',1,'streams','k','>') " +
			"r('xgroup','setid','k','g','$') end"
		first = "r('xgroup','create','k','g',0,'mkstream') "
	)
	for _, c := range []struct{ before, each, line string }{
		{"", "r('xgroup','create','k',i,0,'mkstream')", "COPY k m DB 1"},
		{first, "r('xgroup','createconsumer','k','g',i)", "COPY k m DB 1"},
		{"local t={} for i=1,7000 do t[i]='123456789' end", "if i<=100 then r('xadd','k',i,unpack(t,1,#t-2*i)) end", "COPY k m DB 1"},
		{"", entries + oneIsLeft, "XTRIM k MAXLEN 1 ACKED"},
		{"", entries + oneIsLeft, "XADD k ACKED MAXLEN 1 * f v"},
	} {
		var peakBytes int64
		measure := func() { peakBytes = max(peakBytes, liveBytes()) }
		s := newest(Config{MakeRoom: func(*Requester, int, bool) bool {
			if peakBytes > 0 {
				measure()
			}
			return true
		}})
		applyAlone(s, evalOf(fmt.Sprintf("local n=60000 %s for i=1,n do %s end", c.before, c.each)))
		s.Listen(measuringFeed{measure: measure})
		baseBytes := liveBytes()
		peakBytes = baseBytes
		reply := applyAlone(s, commandsOf(c.line)...)
		countedBytes := s.room.takenBytes
		if grownBytes := peakBytes - baseBytes; reply[0] == '-' || grownBytes > 2*countedBytes+slackBytes {
			t.Errorf("%s after %s: the heap grows by %d KB, and %d KB count: %q", c.line, c.each, grownBytes>>10, countedBytes>>10, reply)
		}
	}
}

// A list of words takes far more memory than short words do.
func TestEventsAskForTheirListsOfWords(t *testing.T) {
	slow.Test(t)
	const words = 80_000
	for _, line := range []string{"SPOP set 79999", "HGETDEL hash FIELDS 80000 #…", "SREM set #…"} {
		askedBytes := int64(0)
		s := newest(Config{})
		applyAlone(s, evalOf(fmt.Sprintf("for i=1,%d do r('sadd','set',i) r('hset','hash',i,1) end", words)))
		c := commandIn(0, expandedWords(line, words)...)
		unasked := func(l Listener) int64 {
			s := fork(s)
			s.room = newRoom(func(bytes int, _ bool) bool { askedBytes += int64(bytes); return true }, true)
			s.observer.room = s.room
			s.Listen(l)
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			askedBytes = 0
			applyAlone(s, c)
			runtime.ReadMemStats(&after)
			return int64(after.TotalAlloc-before.TotalAlloc) - askedBytes
		}
		if bytes := unasked(measuringFeed{measure: func() {}}) - unasked(nil); bytes > 1<<20 {
			t.Errorf("%s: the report takes %d MB for which it has not asked", line, bytes>>20)
		}
	}
}

// A field takes more bytes in a payload than in a stream. If the buffer were too short, it would double.
func TestThePayloadOfAStreamFitsIntoWhatWasCounted(t *testing.T) {
	slow.Test(t)
	for _, c := range []struct{ entries, fields, fieldBytes int }{
		{3000, 900, 0}, {50, 7000, 1}, {100, 400, 70}, {100, 100, 300}, {100, 4, 5000}, {30_000, 2, 0},
	} {
		const fill = "local t={} for i=1,%d+4 do t[i]=('x'):rep(%d) end " +
			"for i=1,%d do r('xadd','s',i..'000-'..i..'000',unpack(t,1,#t-2*(i%%3))) end"
		s := newest(Config{})
		s.settings[maxPinned] = 400 << 20
		applyAlone(s, evalOf(fmt.Sprintf(fill, c.fields, c.fieldBytes, c.entries)))
		payloadBytes := int64(len(payloadOfKey(s, "s")))
		counts, _ := runCounted(s, commandIn(0, "DUMP", "s"))
		if bytes := counts.bytes; bytes < payloadBytes {
			t.Errorf("%+v: the payload has %d KB, and counts %d", c, payloadBytes>>10, bytes>>10)
		}
	}
}

// Keys may take all memory later, and no limit counts what these commands leave.
func TestLittleMemoryStaysAfterItsCause(t *testing.T) {
	long := strings.Repeat("x", 900_000)
	for name, load := range map[string]func(s *Store, id string){
		"libraries": func(s *Store, id string) {
			applyAlone(s, libraryOf(id+long, "redis.register_function('f', function() end)"))
			applyAlone(s, commandsOf("FCALL f 0", "FUNCTION FLUSH")...)
		},
		"scripts that read": func(s *Store, id string) { executeWords(s, []string{"EVAL_RO", "( --" + id + long, "0"}) },
	} {
		s := storeWithKeyLimit(newest(Config{}), 48<<20, 0)
		baseBytes := liveBytes()
		for i := range 7 {
			load(s, fmt.Sprint(i))
		}
		executeWords(s, []string{"SET", "k", "1"})
		if keptBytes := liveBytes() - baseBytes; keptBytes > 2400<<10 {
			t.Errorf("%s: %d KB stay", name, keptBytes>>10)
		}
		runtime.KeepAlive(s)
	}
}

func TestAFlushFreesTheCompiledScripts(t *testing.T) {
	s := newest(Config{})
	applyAlone(s, commandIn(0, "EVAL", "return 1", "0"), commandIn(0, "SCRIPT", "FLUSH"))
	if kept := len(s.compiler.programs); kept > 0 {
		t.Errorf("%d scripts stay", kept)
	}
}

// isOutOfSteps reports whether a reply has the error of command-max-steps, or of a script that has got only the rest.
func isOutOfSteps(reply string) bool {
	return strings.Contains(reply, resp.ErrTooManySteps) || strings.Contains(reply, "too many instructions")
}

// The heap answers for the present moment. It keeps no room for what a command allocates after its next request.
func TestAServedClientAsksForEachCopyWhenItMakesIt(t *testing.T) {
	needsValuesInPages(t)
	const elementBytes = 2 << 20
	for pop, add := range map[string]string{"BLMPOP 0 1 q LEFT": "'rpush','l'", "BZMPOP 0 1 q MIN": "'zadd','l',i"} {
		var allowedBytes, excessBytes int64
		s := newest(Config{MakeRoom: func(_ *Requester, bytes int, _ bool) bool {
			if allowedBytes > 0 {
				excessBytes = max(excessBytes, largeObjectBytes()-allowedBytes)
				allowedBytes = largeObjectBytes() + int64(bytes)
			}
			return true
		}})
		applyAlone(s, evalOf(fmt.Sprintf("for i=1,8 do r(%s,('v'):rep(%d)..i) end", add, elementBytes)))
		waiting := commandsOf(pop + " COUNT 8")[0]
		waiting.Waiting = &Waiting{}
		applyAlone(s, waiting)
		allowedBytes = largeObjectBytes()
		applyAlone(s, commandIn(0, "RENAME", "l", "q"))
		if excessBytes > 2*elementBytes || s.waiters.servedBytes() == 0 {
			t.Errorf("%s allocates %d MB without asking", pop, excessBytes>>20)
		}
	}
}
