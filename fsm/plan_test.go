package fsm

import (
	"bytes"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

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

// All parts of a node take their whole budgets at once.
func TestBudgetsAddUpToAtMostTheMemory(t *testing.T) {
	for memoryBytes := int64(MinNodeBytes); memoryBytes < 1<<40; memoryBytes += memoryBytes/7 + 1 {
		full := PlanMemory(HeapBytesOf(memoryBytes))
		for pinnedBytes := int64(0); pinnedBytes < memoryBytes; pinnedBytes += memoryBytes / 20 {
			p := full.WithKeys(pinnedBytes)
			sum := p.KeyBytes + p.OverheadBytes + p.ValueBytes + p.MaxCommandBytes() + p.ClientBytes() +
				p.GarbageBytes() + programBytes
			if sum > UsableBytesOf(memoryBytes)+memoryBytes/1000 || sum > memoryBytes {
				t.Fatalf("the budgets of %d bytes add up to %d: %+v", memoryBytes, sum, p)
			}
		}
		leftByPages := full.HeapBytes - full.MaxPageBytes() - full.RuntimeBytes
		if leftByPages < full.CommandBytes+full.InFlightBytes {
			t.Fatalf("the pages borrow the shares of commands and clients: %+v", full)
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

// Each of these commands takes 12 MB or more, in its own way. That is more than their share.
func TestLargeCommandsGetWhatTheHeapHasFree(t *testing.T) {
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
		for _, isRefused := range []bool{true, false} {
			s := fork(filled)
			s.settings[maxPinned], s.settings[scriptMaxMemory] = 40<<20, 32<<20
			if isRefused {
				s.withFullHeap()
			}
			before := s.space.Digest()
			reply := applyAlone(s, commandIn(0, args...))
			if reply[0] == '-' != isRefused || isRefused && s.space.Digest() != before {
				t.Errorf("%.60s on a full heap (%t): %.100q", strings.Join(args, " "), isRefused, reply)
			}
		}
	}
}

func TestAReadSaysHowMuchRoomItWants(t *testing.T) {
	s := storeWithHeap(Config{MakeRoom: func(_ *Requester, bytes int, _ bool) bool { return bytes < 1e6 }}, 800, 3)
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

func TestAPipelineEndsWhenItHasTakenItsShareOfTheDisk(t *testing.T) {
	warm := newest(Config{})
	applyAlone(warm, evalOf("for i = 1, 13000 do r('rpush', 'list', ('v'):rep(900)) end"))
	cold, _ := onShortDisk(t, snapshotOf(warm))
	var batch []Command
	for i := range 2000 {
		batch = append(batch, commandIn(0, "LSET", "list", fmt.Sprint(6*i), strings.Repeat("x", 900)))
	}
	for s, isPostponed := range map[*Store]bool{cold: true, warm: false} {
		replies := s.ApplyBatch(s.Index()+1, entryOf(2, 2, batch...), batch, nil).Replies
		if s.postponed > 0 != isPostponed || strings.Contains(string(replies), "-") {
			t.Errorf("with %d cold bytes, %d commands are postponed: %.100q", s.ColdBytes(), s.postponed, replies)
		}
	}
}

// Otherwise values that could leave the memory would keep the write out for ever.
func TestValuesGiveWayAfterAWriteHasFoundNoRoom(t *testing.T) {
	var s *Store
	s = newest(Config{Values: &valuesElsewhere{}, Budget: Budget{PoolBytes: 1 << 30}, MakeRoom: func(*Requester, int, bool) bool {
		if s.MaxPinnedBytes() > 0 && s.ColdBytes() == 0 {
			s.endIfLarge()
		}
		return true
	}})
	applyAlone(s, evalOf("for i = 1, 20000 do r('set', i, ('v'):rep(900)) end r('rpush', 'l', ('v'):rep(5e6))"))
	s.settings[maxPinned] = 16 << 20
	move, before := commandIn(0, "LMOVE", "l", "m", "LEFT", "LEFT"), s.space.Digest()
	if reply := applyAlone(s, move); reply != "-"+resp.ErrNoMemoryOnLeader+"\r\n" || s.space.Digest() != before {
		t.Fatalf("the first reply is %.100q", reply)
	}
	if reply := applyAlone(s, move); reply[0] != '$' {
		t.Errorf("the second reply is %.100q", reply)
	}
}

func TestTheMeterStaysSmall(t *testing.T) {
	if fields := reflect.TypeFor[meter]().NumField(); fields > 12 {
		t.Errorf("it has %d fields: measure, and do not count", fields)
	}
}

func TestAReadWithoutRoomBetweenWritesIsAnsweredLater(t *testing.T) {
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
			result := s.ApplyBatch(s.Index()+1, entryOf(2, 2, batch...), batch, nil)
			replies := string(s.ReadBatch(batch[len(batch)-result.Postponed:], 1, result.Replies))
			values, refusals := strings.Count(replies, "$"), strings.Count(replies, "-OOM")
			if values+refusals != reads || refusals == 0 != waitHelps || !strings.HasSuffix(replies, fmt.Sprintf(":%d\r\n", reads)) {
				t.Errorf("%d bytes, %t: %d values, %d refusals", valueBytes, waitHelps, values, refusals)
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
	s.settings[maxMemoryOfNodes] = 18 << 20
	s.useDisk(10 << 20)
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
		s.settings[maxMemoryOfNodes] = 18 << 20
		s.useDisk(10 << 20)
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
	s.settings[maxMemoryOfNodes], pop.Waiting = 18<<20, &Waiting{}
	s.useDisk(10 << 20)
	applyAlone(s, pop)
	applyAlone(s, commandIn(0, "RPUSH", "q", strings.Repeat("v", 8<<20)))
	if woken := len(s.takeWoken()); woken != 1 || s.KeptBytes() > 1<<20 {
		t.Errorf("%d clients go on, and %d MB wait for them", woken, s.KeptBytes()>>20)
	}
	if reply := applyAlone(s, pop); len(reply) < 8<<20 {
		t.Errorf("the client gets %.100q", reply)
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
		s.useDisk(roomBytes + growthBytes)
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
			s.compiler.reset()
			reply := applyAlone(s.withFullHeap(), commandIn(0, use...))
			if isRefused := strings.Contains(reply, resp.ErrNoMemoryOnLeader); isRefused != (keyBytes == 48<<20) {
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
	if len(s.compiler.libraries) < libraries && s.quota.steps < (rounds-1)*libraries*stepsToLoad {
		t.Errorf("%d libraries stay loaded, and %d steps count", len(s.compiler.libraries), s.quota.steps)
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

// Each member holds an entry in its memory, however short its commands are. Where it ends must not depend on the feed.
func TestAPipelineEndsWhenItHasMovedItsShare(t *testing.T) {
	for _, line := range []string{"BITOP NOT t s", "EVAL redis.call('publish','c',redis.call('get','s')) 0"} {
		s := newest(Config{})
		applyAlone(s, commandIn(0, "SET", "s", strings.Repeat("v", 1<<20)))
		applyAlone(s, slices.Repeat(commandsOf(line), 20)...)
		if s.quota.commands > 5 {
			t.Errorf("one entry has %d times %s", s.quota.commands, line)
		}
	}
}
