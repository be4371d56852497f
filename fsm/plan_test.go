package fsm

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"redoubt/fsm/keyspace"
	"redoubt/internal/slow"
	"redoubt/resp"
)

func TestSharesAddUpToTheHeap(t *testing.T) {
	for heapBytes := int64(MinNodeBytes / 10 * 9); heapBytes < 1<<40; heapBytes += heapBytes/7 + 1 {
		full := PlanMemory(heapBytes)
		if ofLog := PlanForKeys(full.KeyBytes); ofLog.HeapBytes > heapBytes || ofLog.HeapBytes < heapBytes-16 {
			t.Errorf("the log turns a heap of %d bytes into %d", heapBytes, ofLog.HeapBytes)
		}
		for pinnedBytes := int64(0); pinnedBytes < heapBytes; pinnedBytes += heapBytes / 20 {
			p, sum := full.WithKeys(pinnedBytes), int64(0)
			for _, share := range []int64{
				p.KeyBytes, p.OverheadBytes, p.CommandBytes, p.InFlightBytes, p.ValueBytes, p.RuntimeBytes,
			} {
				sum += max(0, share)
			}
			budget := p.Budget()
			for rule, holds := range map[string]bool{
				"the shares add up":          sum == heapBytes,
				"a command fits its share":   p.MaxCommandBytes() == p.CommandBytes,
				"a script has room to work":  3*p.MaxKeptBytes()+p.MaxUserBytes()+p.MaxScriptBytes() < p.CommandBytes,
				"an entry fits its share":    p.MaxEntryBytes() <= p.InFlightBytes,
				"the values fit their share": budget.BufferBytes+budget.CommandBytes+p.MinCacheBytes() <= p.ValueBytes,
				"the garbage fits its share": p.GarbageBytes() <= p.RuntimeBytes,
			} {
				if !holds {
					t.Fatalf("not true: %s, in %+v", rule, p)
				}
			}
		}
	}
}

// Otherwise each full cache would be too small after an upgrade.
func TestKeysOfALargeNodeHaveHalfOfItsHeap(t *testing.T) {
	for _, heapBytes := range []int64{512 << 20 / 10 * 9, 1<<30 + 7, 1 << 40} {
		if keyBytes := PlanMemory(heapBytes).KeyBytes; keyBytes != heapBytes/2 {
			t.Errorf("%d of %d bytes", keyBytes, heapBytes)
		}
	}
}

// Each of these commands takes 12 MB or more, in its own way. They share one limit, which follows the keys.
func TestCommandsGetTheMemoryThatTheKeysLeave(t *testing.T) {
	slow.Test(t)
	const fill = `local r, v = redis.call, ('v'):rep(900)
		for i = ARGV[1], ARGV[1] + 999 do r('rpush', 'list', v) r('sadd', 'set', v .. i) r('set', i, v) end`
	filled, names := newest(Config{}), ""
	for first := 0; first < 14_000; first += 1000 {
		executeWords(filled, []string{"EVAL", fill, "0", fmt.Sprint(first)})
	}
	for i := range 14_000 {
		names += fmt.Sprint(" ", i)
	}
	for _, args := range [][]string{
		strings.Fields("LPOP list 7000"),
		strings.Fields("SPOP set 4500"),
		strings.Fields("SORT list ALPHA LIMIT 13000 1 STORE result"),
		strings.Fields("COPY list list DB 1"),
		strings.Fields("BITOP OR result" + names),
		strings.Fields("SINTERSTORE result" + strings.Repeat(" none", 50_000)),
		{"EVAL", "return #string.rep('x', 4e6)", "0"},
		{"EVAL", "local a " + strings.Repeat("a = function() end ", 10_000), "0"},
		{"EVAL", "for i = 1, 9 do redis.call('publish', 'c', string.rep('x', 1e6)) end", "0"},
	} {
		for unusedBytes, isRefused := range map[int64]bool{1 << 20: true, 32 << 20: false} {
			s := fork(filled)
			s.settings[maxPinned] = uint64(s.PinnedBytes() + unusedBytes)
			s.settings[scriptMaxMemory] = uint64(1<<64 + automatic)
			before := s.space.Digest()
			reply, _ := executeWords(s, args)
			if reply[0] == '-' != isRefused || isRefused && s.space.Digest() != before {
				t.Errorf("%.60s with %d unused bytes: %.100q", strings.Join(args, " "), unusedBytes, reply)
			}
		}
	}
}

func TestAWriteRunsAgainUntilValuesHaveGivenWay(t *testing.T) {
	slow.Test(t)
	for _, line := range []string{
		"SORT list ALPHA STORE result", "LPOP list 2000", "EVAL return#('x'):rep(2e6) 0", "RENAME list awaited",
	} {
		const neededBytes = 3 << 20
		var s *Store
		var coldBytes int64
		isShort, hasOverdrawn := false, false
		s = newest(Config{Values: &valuesElsewhere{}, Budget: Budget{PoolBytes: 1 << 30}, MakeRoom: func(*Requester, int, bool) bool {
			coldBytes = max(coldBytes, s.ColdBytes()) // a pop removes cold values too
			fits := !isShort || coldBytes >= neededBytes
			hasOverdrawn = hasOverdrawn || !fits && !s.room.mayEnd
			return fits
		}})
		roomy := newest(Config{})
		for _, each := range []*Store{s, roomy} {
			const fill = "for i = 1, 20000 do redis.call('set', i, ARGV[1]) end " +
				"for i = 1, 3000 do redis.call('rpush', 'list', ARGV[1] .. i) end"
			executeWords(each, []string{"EVAL", fill, "0", strings.Repeat("v", 900)})
			waiting := commandsOf("BLMPOP 0 1 awaited LEFT COUNT 2000")[0]
			waiting.Waiting = &Waiting{}
			applyAlone(each, waiting)
		}
		isShort = true
		reply, _ := executeWords(s, strings.Fields(line))
		want, _ := executeWords(roomy, strings.Fields(line))
		if reply != want || s.Hash() != roomy.Hash() || s.Stats().Commands != roomy.Stats().Commands {
			t.Errorf("%s has another result: %.100q", line, reply)
		}
		if hasOverdrawn || coldBytes < neededBytes || s.ColdBytes() > s.MemoryBytes()*2/3 {
			t.Errorf("%s: overdrawn %t, %d of %d bytes are cold", line, hasOverdrawn, s.ColdBytes(), s.MemoryBytes())
		}
	}
}

func TestAReadSaysHowMuchRoomItWants(t *testing.T) {
	s := storeWithHeap(Config{MakeRoom: func(*Requester, int, bool) bool { return false }}, 800, 3)
	for _, c := range commandsOf("GET k", "EVAL_RO return#redis.call('get','k') 0", "EVAL_RO return#('x'):rep(3e6) 0") {
		reply := s.ReadPart([]Command{c}, 1, ReadLimits{Steps: AllSteps, NeedsRoom: true}, nil).Replies
		if len(reply) > 0 || s.postponed != 1 || s.wantedBytes < 3e6 {
			t.Errorf("%q: %.50q, it wants %d bytes", c.Args, reply, s.wantedBytes)
		}
		if reply := s.ReadBatch([]Command{c}, 1, nil); string(reply) != "-"+resp.ErrNoMemoryForRead+"\r\n" {
			t.Errorf("%q in its last attempt: %.50q", c.Args, reply)
		}
	}
}

func TestAScriptCountsTheSameIfItIsCompiledAlready(t *testing.T) {
	s := storeWithHeap(Config{}, 115, 0)
	var counted []int64
	for range 2 {
		executeWords(s, []string{"EVAL", "local a " + strings.Repeat("a = function() end ", 100), "0"})
		counted = append(counted, s.meters.writes.memoryBytes())
	}
	if counted[0] != counted[1] || counted[0] < 100<<10 {
		t.Errorf("it counts %d bytes", counted)
	}
}

// An earlier command of a transaction may have counted more than the plan has.
func TestAScriptMeetsTheSameLimitIfItIsCompiledAlready(t *testing.T) {
	for _, isCompiled := range []bool{false, true} {
		s, text := storeWithHeap(Config{}, 115, 0), &keyspace.Record{Short: []byte("return 1")}
		c := &call{store: &s.executor}
		s.meter = currentMeter{new(s.newMeter())}
		if isCompiled {
			s.compiler.program(c, []byte("id"), text)
		}
		s.meter.heldBytes = 1 << 30
		func() {
			defer func() {
				if got := recover(); got != overLimit(resp.ErrTooMuchMemory) {
					t.Errorf("compiled: %t; the command ends with %v", isCompiled, got)
				}
			}()
			s.compiler.program(c, []byte("id"), text)
		}()
	}
}

func TestLoadedLibrariesCountTheirMemory(t *testing.T) {
	for _, functions := range []int{0, 5000} {
		const code = "#!lua name=l%d\nlocal f=function() end for i=0,%d do redis.register_function(%[1]d*1e4+i,f) end"
		s := newest(Config{})
		for i := range 20 {
			applyAlone(s, commandIn(0, "FUNCTION", "LOAD", fmt.Sprintf(code, i, functions)))
		}
		beforeBytes := liveBytes()
		for i := range 20 {
			applyAlone(s, commandIn(0, "FCALL", fmt.Sprint(i*10_000), "0"))
		}
		const globalsBytes = 48 << 10 // see cachedBytes
		bytes := liveBytes() - beforeBytes - 20*globalsBytes
		if len(s.compiler.libraries) != 20 || bytes > s.compiler.libraryBytes*5/4 {
			t.Errorf("%d functions: %d KB count as %d", functions, bytes>>10, s.compiler.libraryBytes>>10)
		}
	}
}

func TestANewEnvironmentCostsSteps(t *testing.T) {
	const library = "#!lua name=l\nlocal v redis.register_function('f', function() v = 1 end)"
	for _, c := range []Command{commandIn(0, "FCALL", "f", "0"), commandIn(0, "EVAL", "cjson.encode_max_depth(5)", "0")} {
		s := newest(Config{})
		applyAlone(s, commandIn(0, "FUNCTION", "LOAD", library))
		applyAlone(s, Command{Proto: 2, Exec: &Exec{Commands: slices.Repeat([]Command{c}, 100)}})
		if s.quota.steps < 100*loadSteps {
			t.Errorf("100 times %s count %d steps", c.Args[0], s.quota.steps)
		}
	}
}

func TestCompiledScriptsStayWithinThePlan(t *testing.T) {
	slow.Test(t)
	s := storeWithHeap(Config{}, 64, 0)
	before := liveBytes()
	for i := range 200 {
		executeWords(s, []string{"EVAL", fmt.Sprint("local a = ", i, strings.Repeat(" a=a+a+a+a+a+a+a+a+a", 1000)), "0"})
	}
	if taken := liveBytes() - before; taken > s.compiledBound()+s.codeBound() {
		t.Errorf("they take %d bytes", taken)
	}
}

func TestLREMRemovesManyElementsInParts(t *testing.T) {
	const matches = 3 * removedAtOnce
	for _, count := range []int{0, removedAtOnce, 2*removedAtOnce + 1, -removedAtOnce, -2*removedAtOnce - 1, -matches - 1} {
		s, all, kept := newest(Config{}), []string{"RPUSH", "all"}, []string{"RPUSH", "kept"}
		for i := range matches {
			all = append(all, "x")
			if count > 0 && i >= count || count < 0 && i < matches+count {
				kept = append(kept, "x")
			}
			if i%3 == 1 {
				all, kept = append(all, fmt.Sprint(i)), append(kept, fmt.Sprint(i))
			}
		}
		executeWords(s, all)
		executeWords(s, kept)
		reply, _ := executeWords(s, []string{"LREM", "all", fmt.Sprint(count), "x"})
		got, _ := executeWords(s, strings.Fields("LRANGE all 0 -1"))
		want, _ := executeWords(s, strings.Fields("LRANGE kept 0 -1"))
		if got != want || reply != fmt.Sprintf(":%d\r\n", len(all)-len(kept)) {
			t.Errorf("with the count %d: %q", count, reply)
		}
	}
}

func TestAFullNodePopsTheLongestValueThatItHasTaken(t *testing.T) {
	s := storeWithHeap(Config{}, 64, 7)
	s.settings[maxPinned] = uint64(s.PinnedBytes())
	if reply, _ := executeWords(s, []string{"GETDEL", "k"}); reply[0] == '-' {
		t.Error(reply)
	}
}

func TestALibraryLoadsOnlyIfAFullNodeCanLoadItAgain(t *testing.T) {
	const code = "#!lua name=l\nlocal s = ('x'):rep(1000) for i=1,%d do local u = s..i end " +
		"redis.register_function('f', function() end)"
	for _, tt := range []struct {
		nodeBytes int64
		garbageKB int
		loads     bool
	}{{MinNodeBytes, 4000, true}, {MinNodeBytes, 8000, false}, {1 << 30, 20_000, true}, {1 << 30, 30_000, false}} {
		s := newest(Config{})
		s.settings[maxPinned] = uint64(PlanMemory(tt.nodeBytes / 10 * 9).KeyBytes)
		reply, _ := executeWords(s, []string{"FUNCTION", "LOAD", fmt.Sprintf(code, tt.garbageKB)})
		if (reply[0] != '-') != tt.loads {
			t.Errorf("%+v: %q", tt, reply)
		}
	}
}

func TestUsersStayWithinThePlan(t *testing.T) {
	slow.Test(t)
	for _, tt := range []struct {
		rule            string
		rules, minUsers int
	}{
		{"~app:%d:*", 1, 2000}, {"(~%d)", 250, 10}, {"~%d", 600, 10}, {"&%d", 600, 10}, {">%d", 600, 10},
		{"+select|%d", 600, 10}, {"(+select|%d" + strings.Repeat(" ", 2000) + ")", 10, 10},
	} {
		s, rules := newest(Config{}), []string{"on", ">secret", "+@read"}
		s.settings[maxPinned] = uint64(PlanMemory(MinNodeBytes / 10 * 9).KeyBytes)
		for i := range tt.rules {
			rules = append(rules, fmt.Sprintf(tt.rule, i))
		}
		isTaken := func(words ...string) bool {
			reply, _ := executeWords(s, append([]string{"ACL"}, words...))
			return reply[0] != '-'
		}
		users, before := 0, liveBytes()
		for users < 3000 && isTaken(append([]string{"SETUSER", fmt.Sprint(users)}, rules...)...) {
			users++
		}
		if taken := liveBytes() - before; taken > s.usersBound()*5/4 || users < tt.minUsers {
			t.Fatalf("%.20s: %d users take %d bytes of %d", tt.rule, users, taken, s.usersBound())
		}
		file := strings.Split(s.users.File(nil)+"user more "+strings.Repeat("(~k) ", 300), "\n")
		if reply, _ := executeWords(s, append([]string{"REDOUBT", "USERS", "LOAD"}, file...)); reply[:4] != "-OOM" {
			t.Errorf("%.20s: a file with more users gets %q", tt.rule, reply)
		}
		restored := newest(Config{})
		if err := restored.ImportUsers(s.users.AppendTo(nil)); restored.users.MemoryBytes() != s.users.MemoryBytes() {
			t.Errorf("%.20s: restored users count differently: %v", tt.rule, err)
		}
		s.settings[maxPinned] /= 2
		if !isTaken("SETUSER", "0", "off", "resetpass", ">new") || !isTaken("DELUSER", "1") {
			t.Errorf("%.20s: above the limit, a user cannot be locked out or deleted", tt.rule)
		}
	}
}

func TestShortArgumentsOfBlockedClientsCount(t *testing.T) {
	q := &queueWorld{t: t, store: newest(Config{}), waiting: map[string]waitingClient{}}
	q.store.settings[maxPinned] = 32 << 20
	args := bytes.Fields([]byte("XREADGROUP GROUP g c" + strings.Repeat(" COUNT 1", 5000) + " BLOCK 0 STREAMS k >"))
	executeWords(q.store, strings.Fields("XGROUP CREATE k g 0 MKSTREAM"))
	for i := range 100 {
		q.send(fmt.Sprint("c", i), 1, q.command(args))
	}
	before := liveBytes()
	q.store.waiters = nil
	if taken := before - liveBytes(); taken > q.store.waitersBound() || taken < q.store.waitersBound()/4 {
		t.Errorf("they take %d bytes of %d", taken, q.store.waitersBound())
	}
}

func TestAPipelineEndsWhenItHasRewrittenItsShare(t *testing.T) {
	batch := slices.Repeat(commandsOf("LSET list 0 x"), 2000)
	for s, isPostponed := range map[*Store]bool{
		storeWithHeap(Config{}, 32, 0):   true,
		storeWithHeap(Config{}, 1024, 0): false,
	} {
		for range 13 {
			executeWords(s, []string{"EVAL", "for i = 1, 1000 do redis.call('rpush', 'list', ('v'):rep(900)) end", "0"})
		}
		s.ApplyBatch(s.Index()+1, entryOf(2, 2, batch...), batch, nil)
		if s.postponed > 0 != isPostponed {
			t.Errorf("%d bytes for keys: %d commands are postponed", s.MaxPinnedBytes(), s.postponed)
		}
	}
}

// A view would keep the values that must give way.
func TestAReadWithoutRoomRunsAgainAndGetsNoView(t *testing.T) {
	for valueBytes, reads := range map[int]int{3000: 100, 2 << 20: 2} {
		for _, waitHelps := range []bool{true, false} {
			hasRoom := true
			s := newest(Config{MakeRoom: func(_ *Requester, _ int, isNeeded bool) bool {
				hasRoom = hasRoom || isNeeded && waitHelps
				return hasRoom
			}})
			executeWords(s, []string{"SET", "k", strings.Repeat("v", valueBytes)})
			hasRoom = false
			batch := slices.Repeat(commandsOf("GET k", "INCR n"), reads)
			replies := string(s.ApplyBatch(s.Index()+1, entryOf(2, 2, batch...), batch, nil).Replies)
			values, refusals := strings.Count(replies, "$"), strings.Count(replies, "-OOM")
			if s.HoldsViews() || values+refusals != reads || refusals == 0 != waitHelps {
				t.Errorf("%d bytes, %t: %d views, %d values, %d refusals", valueBytes, waitHelps, s.settledViews, values, refusals)
			}
		}
	}
}

func TestAViewThatHasLetGoKeepsNoDroppedKeys(t *testing.T) {
	needsValuesInPages(t)
	s := newest(Config{})
	executeWords(s, []string{"EVAL", "for i = 1, 10000 do redis.call('set', i, ('v'):rep(900)) end", "0"})
	view, before := s.View(), liveBytes()
	s.DropKeys()
	view.LetGo()
	if freed := before - liveBytes(); freed < 8<<20 {
		t.Errorf("%d bytes are free", freed)
	}
	s.EndView(view)
}

// Each of these stays in memory, and is allowed while there are no keys. The keys come afterwards.
func TestKeysDoNotGrowIntoWhatCommandsHaveKept(t *testing.T) {
	slow.Test(t)
	const keyBytes = 32 << 20
	long := strings.Repeat("x", 500_000)
	wait := func(s *Store, key string) {
		c := commandIn(0, "BLPOP", key, "0")
		c.Waiting = &Waiting{}
		applyAlone(s, c)
	}
	for name, keep := range map[string]func(s *Store, id string){
		"blocked clients": func(s *Store, id string) { wait(s, id+long) },
		"their replies": func(s *Store, id string) {
			wait(s, id)
			applyAlone(s, commandIn(0, "RPUSH", id, long))
		},
		"scripts": func(s *Store, id string) { applyAlone(s, commandIn(0, "SCRIPT", "LOAD", "--"+id+long)) },
	} {
		s := storeWithKeyLimit(newest(Config{}), keyBytes, 0)
		for i := range 60 {
			keep(s, fmt.Sprint(i))
		}
		const fill = "for i = 1, 100 do redis.call('set', ARGV[1] .. i .. ('k'):rep(2000), 1) end"
		for i := range 300 {
			applyAlone(s, commandIn(0, "EVAL", fill, "0", fmt.Sprint(i, ":")))
		}
		for i := range 10_000 {
			applyAlone(s, commandIn(0, "SET", fmt.Sprintf("%02000d", i), "1"))
		}
		plan := s.settings.leastPlan()
		allowedBytes := keyBytes + keyOvershootBytes(keyBytes) + plan.MaxCommandBytes()/2 + 1<<20
		if bytes := s.space.PinnedBytes() + s.keptBytes(); bytes > allowedBytes || s.borrowedBytes() == 0 {
			t.Errorf("%s: %d bytes are kept, and with the keys %d of %d", name, s.keptBytes(), bytes, allowedBytes)
		}
		s.DropKeys() // the keys of a snapshot come next
		if s.keptBytes() > 0 {
			t.Errorf("%s: %d bytes stay during a load", name, s.keptBytes())
		}
	}
}

// XGROUP SETID adds nothing, but the client that it serves adds pending entries.
func TestServedClientsDoNotGrowAFullNodeWithoutEnd(t *testing.T) {
	slow.Test(t)
	const groups = 1500
	s := storeWithKeyLimit(newest(Config{}), 16<<20, 0)
	for range 300 {
		executeWords(s, strings.Fields("XADD s * a b"))
	}
	for group := range groups {
		executeWords(s, strings.Fields(fmt.Sprint("XGROUP CREATE s ", group, " $")))
		executeWords(s, strings.Fields(fmt.Sprint("XGROUP CREATECONSUMER s ", group, " c")))
	}
	s.Apply(s.Index()+1, MaxMemoryEntry(1<<20), nil)
	for group := range groups {
		c := commandIn(0, strings.Fields(fmt.Sprint("XREADGROUP GROUP ", group, " c BLOCK 0 STREAMS s >"))...)
		c.Waiting = &Waiting{}
		applyAlone(s, c)
		applyAlone(s, commandIn(0, "XGROUP", "SETID", "s", fmt.Sprint(group), "0"))
		for len(s.waiters.all) > 0 {
			s.waiters.remove(s.waiters.all[0])
		}
	}
	if s.MemoryBytes() > 16<<20 {
		t.Errorf("the data take %d MB", s.MemoryBytes()>>20)
	}
}

// The replies are in each snapshot until their clients have them. One entry can serve any number of groups.
func TestRepliesOfServedClientsFitOnAShortDisk(t *testing.T) {
	s := storeWithKeyLimit(newest(Config{}), 500<<20, 0)
	s.settings[maxMemoryOfNodes], s.settings[maxRewrite] = 18<<20, 10<<20
	for group := range 100 {
		executeWords(s, strings.Fields(fmt.Sprint("XGROUP CREATE s ", group, " $ MKSTREAM")))
		c := commandIn(0, strings.Fields(fmt.Sprint("XREADGROUP GROUP ", group, " c BLOCK 0 NOACK STREAMS s >"))...)
		c.Waiting = &Waiting{}
		applyAlone(s, c)
	}
	applyAlone(s, commandIn(0, "XADD", "s", "*", "f", strings.Repeat("v", 1<<20)))
	if woken := len(s.takeWoken()); woken != 100 || s.KeptBytes() > 6<<20 {
		t.Errorf("%d clients go on, and %d MB wait for them", woken, s.KeptBytes()>>20)
	}
}

func TestClientsThatAreSentAwayKnowTheLengthOfTheirReplies(t *testing.T) {
	for _, valueBytes := range []int{100 << 10, 1 << 20, 6 << 20} {
		s := storeWithKeyLimit(newest(Config{}), 500<<20, 0)
		s.settings[maxMemoryOfNodes], s.settings[maxRewrite] = 18<<20, 10<<20
		for group := range 200 {
			executeWords(s, strings.Fields(fmt.Sprint("XGROUP CREATE s", group%2, " ", group, " $ MKSTREAM")))
			c := commandIn(0, strings.Fields(fmt.Sprint("XREADGROUP GROUP ", group, " c BLOCK 0 STREAMS s", group%2, " >"))...)
			c.Waiting = &Waiting{}
			applyAlone(s, c)
		}
		for _, key := range []string{"s0", "s1"} { // the replies for the first leave no room for the second
			applyAlone(s, commandIn(0, "XADD", key, "*", "f", strings.Repeat("v", valueBytes)))
			woken := s.takeWoken()
			if len(woken) != 100 {
				t.Fatalf("a value of %d bytes in %s wakes %d clients", valueBytes, key, len(woken))
			}
			for _, since := range woken {
				bytes := len(s.finalReply(since))
				if s.waiters.find(since) == nil {
					bytes = int(s.longestServedBytes)
				}
				if bytes < valueBytes || bytes > 3*valueBytes {
					t.Fatalf("a value of %d bytes in %s: a client expects %d", valueBytes, key, bytes)
				}
			}
		}
	}
}

// The state would have the element twice: in the reply, and for its return.
func TestAClientFetchesALongElementItselfOnAShortDisk(t *testing.T) {
	s, pop := storeWithKeyLimit(newest(Config{}), 500<<20, 0), commandIn(0, "BLPOP", "q", "0")
	s.settings[maxMemoryOfNodes], s.settings[maxRewrite], pop.Waiting = 18<<20, 10<<20, &Waiting{}
	applyAlone(s, pop)
	applyAlone(s, commandIn(0, "RPUSH", "q", strings.Repeat("v", 8<<20)))
	if woken := len(s.takeWoken()); woken != 1 || s.KeptBytes() > 1<<20 {
		t.Errorf("%d clients go on, and %d MB wait for them", woken, s.KeptBytes()>>20)
	}
	if reply := applyAlone(s, pop); len(reply) < 8<<20 {
		t.Errorf("the client gets %.100q", reply)
	}
}

func TestAWaiterSharesTheMemoryWithTheWriteThatServesIt(t *testing.T) {
	for messages, isServed := range map[int]bool{0: true, 50: false} {
		s, pop := storeWithKeyLimit(newest(Config{}), 48<<20, 0), commandIn(0, "BLPOP", "q", "0")
		pop.Waiting = &Waiting{}
		applyAlone(s, commandIn(0, "RPUSH", "source", strings.Repeat("v", 7<<20)))
		applyAlone(s, pop)
		commands := slices.Repeat([]Command{commandIn(0, "PUBLISH", "c", strings.Repeat("x", 1<<20))}, messages)
		reply := applyAlone(s, Command{Proto: 2, Exec: &Exec{Commands: append(commands, commandsOf("RENAME source q")...)}})
		if reply[0] == '-' || len(s.takeWoken()) != 1 || s.waiters.replyBytes > 0 != isServed {
			t.Errorf("after %d messages: %.20q, and %d bytes wait for the client", messages, reply, s.waiters.replyBytes)
		}
		if !isServed && len(applyAlone(s, pop)) < 7<<20 {
			t.Error("the client does not get the element when it asks again")
		}
	}
}

func TestLargeWaitersLeaveRoomForSmallOnes(t *testing.T) {
	s := storeWithKeyLimit(newest(Config{}), 32<<20, 0)
	waits := func(nameBytes int) bool {
		pop := commandIn(0, "BLPOP", strings.Repeat("q", nameBytes), "0")
		pop.Waiting = &Waiting{}
		return applyAlone(s, pop) == ""
	}
	for waits(10_000) {
	}
	largeBytes := s.waitersBytes()
	s.settings[maxPinned] /= 2 // the bound falls, as when the keys grow
	for waits(1) {
	}
	if got, want := s.waitersBytes()-largeBytes, s.waitersBound()/4; got > want || got < want-1000 {
		t.Errorf("the small ones have %d bytes, want %d", got, want)
	}
}

// No node fetches the replies.
func TestRepliesOfServedClientsCountAsTheyAreInTheHeap(t *testing.T) {
	slow.Nightly(t)
	for wait, add := range map[string]string{
		"BLMPOP 0 1 KEY LEFT COUNT 1000000":                "'rpush', KEYS[1], item",
		"BZMPOP 0 1 KEY MIN COUNT 1000000":                 "'zadd', KEYS[1], i, item",
		"XREADGROUP GROUP g c NOACK BLOCK 0 STREAMS KEY >": "'xadd', KEYS[1], '*', 'f', item",
	} {
		for _, itemBytes := range []int{1, 30, 3000, 300_000} {
			s := storeWithKeyLimit(newest(Config{}), 16<<20, 0)
			script := fmt.Sprintf("for i = 1, %d do local item = ('v'):rep(%d) .. i %% 1e4 redis.call(%s) end",
				min(2000, 300_000/itemBytes), itemBytes, add)
			for key := range 60 {
				if strings.HasPrefix(wait, "X") {
					executeWords(s, strings.Fields(fmt.Sprint("XGROUP CREATE ", key, " g 0 MKSTREAM")))
				}
				c := commandIn(0, strings.Fields(strings.Replace(wait, "KEY", fmt.Sprint(key), 1))...)
				c.Waiting = &Waiting{}
				applyAlone(s, c)
				applyAlone(s, commandIn(0, "EVAL", script, "1", fmt.Sprint(key)))
			}
			counted, before := s.waiters.servedBytes(), liveBytes()
			s.waiters = nil
			taken, allowed := before-liveBytes(), s.settings.leastPlan().WithKeys(0).MaxCommandBytes()*2/3
			if taken > counted+counted/4 || taken > allowed || counted < 1<<20 {
				t.Errorf("%s with %d bytes: they take %d bytes, count %d, and may have %d", wait, itemBytes, taken, counted, allowed)
			}
		}
	}
}

// No deletion of keys frees these, and each snapshot has them.
func TestWhatCommandsKeepLeavesRoomOnAShortDisk(t *testing.T) {
	slow.Test(t)
	const roomBytes, growthBytes = 40 << 20, 100 << 20
	long := strings.Repeat("x", 60_000)
	for name, words := range map[string][]string{
		"blocked clients": {"BLPOP", "ID" + long, "0"},
		"blocked groups":  {"XREADGROUP", "GROUP", long, "c", "BLOCK", "0", "STREAMS", "s", ">"},
		"users":           {"ACL", "SETUSER", "ID", "~" + long},
		"scripts":         {"SCRIPT", "LOAD", "--ID" + long},
	} {
		s := storeWithKeyLimit(newest(Config{}), 1<<30, 0)
		s.settings[maxMemory], s.settings[maxMemoryOfNodes] = 2*growthBytes, 2*growthBytes
		s.Apply(s.Index()+1, MaxRewriteEntry(roomBytes+growthBytes), nil)
		applyAlone(s, commandIn(0, "XGROUP", "CREATE", "s", long, "$", "MKSTREAM"))
		for i := range 250 {
			c := commandIn(0, words...)
			for j, word := range words {
				c.Args[j] = []byte(strings.Replace(word, "ID", fmt.Sprint(i), 1))
			}
			if MayWait(c.Spec, c.Args) {
				c.Waiting = &Waiting{}
			}
			applyAlone(s, c)
		}
		if bytes := max(s.KeptBytes(), int64(s.waiters.imageBytes())); bytes > roomBytes/4+1<<20 || bytes < roomBytes/8 {
			t.Errorf("%s take %d bytes", name, bytes)
		}
	}
}

func TestTheDeletionOfEachKeyFitsIntoAnEntryOfAFullNode(t *testing.T) {
	plan := PlanMemory(115 << 20)
	maxEntryBytes := plan.WithKeys(plan.KeyBytes + keyOvershootBytes(plan.KeyBytes)).MaxEntryBytes()
	for nameBytes, isTaken := range map[int64]bool{plan.MaxKeyNameBytes(): true, maxEntryBytes: false} {
		name := strings.Repeat("k", int(nameBytes))
		for _, args := range [][]string{
			{"SET", name, "v"}, {"RPUSH", name, "v"}, {"RENAME", "k", name}, {"COPY", "k", name},
			{"EVAL", "return redis.call('incr', ('k'):rep(ARGV[1]))", "0", fmt.Sprint(nameBytes)},
		} {
			s := storeWithKeyLimit(newest(Config{}), plan.KeyBytes, 0)
			applyAlone(s, commandIn(0, "SET", "k", "v"))
			reply := applyAlone(s, commandIn(0, args...))
			if (reply[0] != '-') != isTaken {
				t.Errorf("%s with a name of %d bytes: %.100q", args[0], nameBytes, reply)
			}
		}
		deletion := entryOf(1, 1, commandIn(0, "UNLINK", name))
		if fits := int64(len(deletion)+2*ArgumentBytes) <= maxEntryBytes; fits != isTaken {
			t.Errorf("the deletion of a name of %d bytes fits is %t", nameBytes, fits)
		}
	}
}

// The compiler copies stored code, and that may be from a time with larger members.
func TestStoredCodeRunsOnlyIfItsCopiesFit(t *testing.T) {
	slow.Test(t)
	blanks := strings.Repeat(" ", 14<<20)
	body := "#!lua" + blanks + "flags=allow-oom\nreturn 1"
	s := storeWithKeyLimit(newest(Config{}), 512<<20, 0)
	applyAlone(s, commandIn(0, "SCRIPT", "LOAD", body))
	applyAlone(s, commandIn(0, "FUNCTION", "LOAD",
		"#!lua"+blanks+"name=l\nredis.register_function('f', function() return 1 end)"))
	uses := [][]string{{"EVALSHA", string(scriptID([]byte(body))), "0"}, {"FCALL", "f", "0"}}
	for _, keyBytes := range []int64{512 << 20, 48 << 20} {
		s.Apply(s.Index()+1, MaxPinnedEntry(keyBytes), nil)
		for _, use := range uses {
			reply := applyAlone(s, commandIn(0, use...))
			if isRefused := strings.Contains(reply, resp.ErrTooMuchMemory); isRefused != (keyBytes == 48<<20) {
				t.Errorf("with %d MB for keys, %s replies %.100q", keyBytes>>20, use[0], reply)
			}
		}
	}
	if reply := applyAlone(s, commandIn(0, "FUNCTION", "DELETE", "l")); reply != "+OK\r\n" {
		t.Errorf("the deletion replies %q", reply)
	}
}

// The leader chooses a limit by the state that it has applied. Entries that it has not applied may add scripts.
func TestAMuchLowerLimitForKeysNeedsRoomForTheScripts(t *testing.T) {
	slow.Test(t)
	for scriptBytes, want := range map[int]int64{10 << 20: 48 << 20, 40 << 20: 512 << 20} {
		s := storeWithKeyLimit(newest(Config{}), 512<<20, 0)
		applyAlone(s, commandIn(0, "SCRIPT", "LOAD", "#!lua"+strings.Repeat(" ", scriptBytes)+"\nreturn 1"))
		s.Apply(s.Index()+1, MaxPinnedEntry(48<<20), nil)
		if got := s.MaxPinnedBytes(); got != want {
			t.Errorf("with %d MB of scripts the limit is %d MB", scriptBytes>>20, got>>20)
		}
	}
}

// The limits of commands follow from these settings, and the leader would correct them too late.
func TestOnlyNodesChangeTheMeasuredSettings(t *testing.T) {
	s := storeWithHeap(Config{}, 128, 0)
	for i, row := range settingRows {
		if !isMeasured(i) {
			continue
		}
		present := s.settings[i]
		for value, isTaken := range map[uint64]bool{present: true, present + 1: false} {
			reply := applyAlone(s, commandsOf(fmt.Sprint("REDOUBT SET ", row.name, " ", value))...)
			if (reply == "+OK\r\n") != isTaken || s.settings[i] != present {
				t.Errorf("%s from %d to %d: %q", row.name, present, value, reply)
			}
		}
	}
}

// The leader compares a new maxmemory with the disks only after its entry.
func TestAHigherMaxmemoryKeepsTheOldOneForShortEntries(t *testing.T) {
	for value, want := range map[string]uint64{"auto": 0, "1mb": 0, "10gb": 1 << 30, "0": 1 << 30} {
		s := storeWithHeap(Config{}, 128, 0)
		applyAlone(s, commandsOf("REDOUBT SET maxmemory "+value)...)
		if got := s.settings[maxOnDisk]; got != want {
			t.Errorf("maxmemory %s: maxmemory-on-disk is %d, want %d", value, got, want)
		}
	}
}

// The cache and the budget must agree, or a transaction loads libraries again and again without paying.
func TestEachLoadOfALibraryIsPaid(t *testing.T) {
	slow.Test(t)
	const libraries, rounds, stepsToLoad = 95, 4, 5000
	s := newest(Config{})
	s.settings[maxPinned] = 16 << 20
	var calls []Command
	for i := range libraries {
		const code = "#!lua name=l%d%s\nfor i=1,%d do end redis.register_function('f%[1]d', function() end)"
		text := fmt.Sprintf(code, i, strings.Repeat(" ", 25_000), stepsToLoad*stepInstructions)
		applyAlone(s, commandIn(0, "FUNCTION", "LOAD", text))
		calls = append(calls, commandIn(0, "FCALL", fmt.Sprint("f", i), "0"))
	}
	applyAlone(s, Command{Proto: 2, Exec: &Exec{Commands: slices.Repeat(calls, rounds)}})
	if len(s.compiler.libraries) < libraries && s.scriptUsage.stepsTaken < (rounds-1)*libraries*stepsToLoad {
		t.Errorf("%d libraries stay loaded, and %d steps count", len(s.compiler.libraries), s.scriptUsage.stepsTaken)
	}
}

func TestASmallNodeKeepsManyShortLibrariesLoaded(t *testing.T) {
	const libraries = 90
	s := newest(Config{})
	s.settings[maxPinned] = 8 << 20
	for i := range libraries {
		applyAlone(s, commandIn(0, "FUNCTION", "LOAD", fmt.Sprintf("#!lua name=l%d\nredis.register_function('f%[1]d', function() end)", i)))
		applyAlone(s, commandIn(0, "FCALL", fmt.Sprint("f", i), "0"))
	}
	if loaded := len(s.compiler.libraries); loaded != libraries {
		t.Errorf("%d are loaded", loaded)
	}
}

func TestLibrariesThatNoLongerFitTogetherPayForEachLoad(t *testing.T) {
	const rounds, stepsToLoad = 10, 5000
	load := func(name string, bytes int) Command {
		const code = "#!lua name=%s\nlocal s=('x'):rep(%d) for i=1,%d do end redis.register_function('%[1]s', function() end)"
		return commandIn(0, "FUNCTION", "LOAD", "REPLACE", fmt.Sprintf(code, name, bytes, stepsToLoad*stepInstructions))
	}
	calls := commandsOf("FCALL a 0", "FCALL b 0")
	var addKeys []Command
	for i := range 350 {
		addKeys = append(addKeys, commandIn(0, "SUNIONSTORE", fmt.Sprint(i), "one"))
	}
	for name, test := range map[string]struct {
		firstBytes int
		between    []Command
	}{
		"larger libraries": {1, []Command{load("a", 5e6), load("b", 5e6)}},
		"more keys":        {3e6, addKeys},
	} {
		s := newest(Config{})
		s.settings[maxPinned] = 48 << 20
		applyAlone(s, load("a", test.firstBytes), load("b", test.firstBytes), evalOf("r('sadd','one',('m'):rep(1e5))"))
		commands := slices.Concat(calls, test.between, slices.Repeat(calls, rounds))
		reply := applyAlone(s, Command{Proto: 2, Exec: &Exec{Commands: commands}})
		if reply[0] == '-' || s.scriptUsage.stepsTaken < 2*rounds*stepsToLoad {
			t.Errorf("%s: %d steps count: %.50q", name, s.scriptUsage.stepsTaken, reply)
		}
	}
}
