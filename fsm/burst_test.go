package fsm

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"redoubt/internal/slow"
)

func TestWritesThatHaveWaitedBehindABurstArePostponed(t *testing.T) {
	const nowMs = 1_000_000
	heavy := commandIn(0, "EVAL", "for i = 1, 4e6 do end return redis.call('incr', 'n')", "0") // it counts 5 ms
	forfeits := commandIn(0, "EVAL", "return string.rep(('a'):rep(1000), 1e9)", "0")
	incr := commandIn(0, "INCR", "n")
	begins, leaves := commandIn(0, "BLPOP", "q", "0"), commandIn(0, "BLPOP", "q", "0")
	begins.Waiting, leaves.Waiting = &Waiting{}, &Waiting{Since: 1, Stop: true}
	sentAway := commandIn(0, "BLPOP", "q", "0")
	sentAway.Waiting = &Waiting{Since: 1}
	origin := withCommandsInLog(storeWithHeap(Config{}, 1024, 0))
	origin.burst = burst{maxQueuedUs - 1000, nowMs}
	for i, step := range []struct {
		stampMs   int64
		batch     []Command
		want      string
		postponed int
	}{
		{nowMs, []Command{forfeits}, "-ERR the script", 0},
		{nowMs, []Command{heavy}, ":1\r\n", 0},
		{nowMs, []Command{heavy}, "", 1},
		{nowMs, []Command{commandIn(0, "EVAL_RO", "return 7", "0"), incr, commandIn(0, "GET", "n")}, ":7\r\n", 2},
		{nowMs, []Command{begins}, "", 1},
		{nowMs, []Command{sentAway}, "", 1},
		{nowMs, []Command{leaves}, "", 0},
		{nowMs, commandsOf("SUNIONSTORE a b"), "", 1},
		{nowMs + 5, []Command{heavy}, ":2\r\n", 0},
		{nowMs + 5, []Command{heavy, incr}, "", 2},
		{nowMs - 60_000, []Command{heavy}, "", 1},
		{nowMs - 60_000 + 5, []Command{heavy}, ":3\r\n", 0},
	} {
		other, err := Restore(bytes.NewReader(snapshotOf(origin)), Config{})
		if err != nil {
			t.Fatal(err)
		}
		index, entry := origin.Index()+1, entryOf(step.stampMs, 1, step.batch...)
		reply := string(origin.ApplyBatch(index, entry, step.batch, nil).Replies)
		other.Apply(index, entry, nil)
		if !strings.HasPrefix(reply, step.want) || origin.postponed != step.postponed || origin.Hash() != other.Hash() {
			t.Errorf("step %d: %q, %d are postponed, or the hashes differ", i, reply, origin.postponed)
		}
	}
}

func TestABurstCountsOnlyTheWorkThatWasDone(t *testing.T) {
	slow.Test(t)
	const limitSteps = 4_000_000
	merge := commandIn(0, append([]string{"PFMERGE", "h"}, slices.Repeat([]string{"x"}, 830)...)...) // about a quota
	keys := commandIn(0, "KEYS", "*"+strings.Repeat("a", 2000)+"b")
	merges, tooLong := slices.Repeat([]Command{merge}, 10), commandIn(0, "SETRANGE", "k", "500000000", "x")
	gets := slices.Repeat([]Command{commandIn(0, "GET", "long")}, 30)
	for name, test := range map[string]struct {
		command Command
		wantMs  uint64
	}{
		"a short command":             {merge, 0},
		"a transaction":               {Command{Proto: 2, Exec: &Exec{Commands: merges}}, 5},
		"one that lacks memory":       {Command{Proto: 2, Exec: &Exec{Commands: append(merges, tooLong)}}, 5},
		"one with too long a reply":   {Command{Proto: 2, Exec: &Exec{Commands: slices.Concat(merges, gets)}}, 67},
		"a long reply":                {commandIn(0, "GETEX", "long", "PERSIST"), 4},
		"a script that drops one":     {commandIn(0, "EVAL", "return #redis.call('get', 'long')", "0"), 4},
		"a few bytes of a long value": {commandIn(0, "SETRANGE", "long", "5", "x"), 0},
		"a command that never begins": {tooLong, 0},
		"one that works to its limit": {Command{Proto: 2, Exec: &Exec{Commands: []Command{merge, keys}}}, 8},
		"a script that calls it":      {commandIn(0, "EVAL", "redis.call('keys', ARGV[1])", "0", string(keys.Args[1])), 4},
		"a loop of Lua":               {commandIn(0, "EVAL", "for i = 1, 2e7 do end", "0"), 20},
		"an endless one":              {commandIn(0, "EVAL", "while true do end", "0"), 40},
		"one before a refusal":        {commandIn(0, "EVAL", "for i = 1, 2e7 do end redis.call('setrange', 'k', 3e8, 'x')", "0"), 20},
		"a charge in advance":         {commandIn(0, "EVAL", "redis.call('setrange', 'k', 3e8, 'x')", "0"), 0},
	} {
		s := withCommandsInLog(storeWithHeap(Config{}, 1024, 0))
		applyAlone(s, commandIn(0, "SET", strings.Repeat("a", 200_000), "1"))
		applyAlone(s, commandIn(0, "SETRANGE", "long", "9000000", "x"))
		s.settings[commandMaxSteps], s.settings[scriptMaxSteps] = limitSteps, limitSteps/2
		reply := s.Apply(s.Index()+1, entryOf(1000, 1, test.command), nil).Replies
		if ms := s.burst.queuedUs / 1000; ms != test.wantMs {
			t.Errorf("%s counts %d ms: %.80q", name, ms, reply)
		}
	}
}

func TestABurstCountsTheReadsThatMayWaitForTheDisk(t *testing.T) {
	s := withCommandsInLog(storeWithHeap(Config{}, 115, 0))
	for i := range 90 {
		applyAlone(s, commandIn(0, "SET", fmt.Sprint(i), strings.Repeat("v", 1<<20)))
	}
	for name, test := range map[string]struct {
		batch  []Command
		wantUs uint64
	}{
		"a script":       {[]Command{evalOf("for i = 1, 502 do r('getbit', 1, i) end")}, 2000},
		"plain commands": {slices.Repeat(commandsOf("BITFIELD 1 GET u1 0"), 502), 7}, // only their steps
	} {
		s.burst = burst{}
		for i := range test.batch {
			test.batch[i].User = s.users.Default().ID
		}
		s.Apply(s.Index()+1, entryOf(1000, 1, test.batch...), nil)
		if s.burst.queuedUs != test.wantUs {
			t.Errorf("%s: %d µs", name, s.burst.queuedUs)
		}
	}
}

func TestABurstCountsAWholeCompilationIfTheCacheMayLackIt(t *testing.T) {
	const textBytes, wholeUs = 50_000, 50_000 / fastestStepsPerUs
	padded := func(text string) string { return text + strings.Repeat(" ", textBytes-len(text)) }
	library := padded("#!lua name=l\nredis.register_function('f', function() end)")
	for name, test := range map[string]struct {
		command     Command
		others      int
		countsWhole bool
	}{
		"a script":              {commandIn(0, "EVAL", padded("return 1"), "0"), 0, false},
		"one of many":           {commandIn(0, "EVAL", padded("return 1"), "0"), 30, true},
		"one with an error":     {commandIn(0, "EVAL", padded("("), "0"), 0, true},
		"a function":            {commandIn(0, "FCALL", "f", "0"), 0, false},
		"one beside much code":  {commandIn(0, "FCALL", "f", "0"), 30, true},
		"one that loads slowly": {commandIn(0, "FCALL", "slow", "0"), 0, true},
	} {
		s := withCommandsInLog(storeWithHeap(Config{}, 115, 0))
		applyAlone(s, commandIn(0, "FUNCTION", "LOAD", library))
		applyAlone(s, slowLibrary("slow"))
		for i := range test.others {
			applyAlone(s, commandIn(0, "SCRIPT", "LOAD", padded(fmt.Sprint("return -", i))))
		}
		s.burst = burst{}
		reply := s.Apply(s.Index()+1, entryOf(1000, 1, test.command), nil).Replies
		if s.burst.queuedUs >= wholeUs != test.countsWhole {
			t.Errorf("%s counts %d µs: %.80q", name, s.burst.queuedUs, reply)
		}
	}
}

// slowLibrary returns a library that takes almost cachedSteps to load.
func slowLibrary(name string) Command {
	code := "#!lua name=%s\nfor i = 1, 700000 do end " +
		"redis.register_function{function_name = '%[1]s', callback = function() return 1 end, flags = {'no-writes'}}"
	return commandIn(0, "FUNCTION", "LOAD", "REPLACE", fmt.Sprintf(code, name))
}

// Each call may miss the cache, so one batch must not execute all of them.
func TestCallsThatDisplaceEachOtherEndABatch(t *testing.T) {
	slow.Test(t)
	for _, name := range []string{"FCALL", "FCALL_RO", "EVALSHA", "EVALSHA_RO"} {
		s := newest(Config{})
		var calls []Command
		for i := range maxLoaded + 5 {
			id, text := fmt.Sprint("f", i), fmt.Sprint("return ", i, strings.Repeat(" ", cachedSteps-100))
			load := slowLibrary(id)
			if strings.HasPrefix(name, "EVAL") {
				id, load = string(scriptID([]byte(text))), commandIn(0, "SCRIPT", "LOAD", text)
			}
			applyAlone(s, load)
			calls = append(calls, commandIn(0, name, id, "0"))
		}
		calls = slices.Repeat(calls, 3)
		if strings.HasSuffix(name, "_RO") {
			s.ReadPart(calls, 1, ReadLimits{Steps: AllSteps}, nil)
		} else {
			s.ApplyBatch(s.Index()+1, entryOf(1, 1, calls...), calls, nil)
		}
		if done := len(calls) - s.postponed; done > maxLoaded+5 {
			t.Errorf("one batch executes %d calls of %s", done, name)
		}
	}
}

func TestAChangeOfALibraryKeepsTheOthersLoaded(t *testing.T) {
	s := newest(Config{})
	for _, name := range []string{"stays", "replaced", "deleted"} {
		applyAlone(s, slowLibrary(name))
		applyAlone(s, commandIn(0, "FCALL", name, "0"))
	}
	applyAlone(s, commandIn(0, "FUNCTION", "DELETE", "deleted"))
	applyAlone(s, commandIn(0, "FUNCTION", "LOAD", "REPLACE", "#!lua name=replaced\nredis.register_function('f', function() end)"))
	if kept := s.compiler.libraries["stays"]; len(s.compiler.libraries) != 1 || s.compiler.libraryBytes != cachedBytes(kept.result) {
		t.Errorf("%d libraries with %d bytes stay loaded", len(s.compiler.libraries), s.compiler.libraryBytes)
	}
}

func TestAReadThatEndsWithinAFunctionLeavesNothingInItsLibrary(t *testing.T) {
	const code = `#!lua name=l
		local n, text = 0, ('x'):rep(2e6)
		redis.register_function{function_name = 'read', flags = {'no-writes'},
			callback = function() n = n + 1 redis.call('echo', text) end}
		redis.register_function('count', function() return n end)`
	s := newest(Config{})
	applyAlone(s, commandIn(0, "FUNCTION", "LOAD", code))
	s.settings[maxPinned] = smallestKeyBytes / 4
	applyAlone(s, commandIn(0, "FCALL", "count", "0"))
	s.ReadPart([]Command{commandIn(0, "FCALL_RO", "read", "0")}, 1, ReadLimits{Steps: 10 * MaxReadSteps}, nil)
	if reply := applyAlone(s, commandIn(0, "FCALL", "count", "0")); reply != ":0\r\n" {
		t.Errorf("the next call replies %q", reply)
	}
}

func TestAScriptGetsNoCutReply(t *testing.T) {
	s := newest(Config{})
	s.maxReplyBytes = 1 << 20
	applyAlone(s, commandIn(0, "SETRANGE", "k", "400000", "x"))
	if reply := applyAlone(s, evalOf("return #r('mget','k','k','k','k')")); !strings.HasPrefix(reply, "-ERR the script") {
		t.Errorf("the script replies %q", reply)
	}
}

func TestEachRuleOfAUserCountsForTheOthers(t *testing.T) {
	const rules = 4000
	words := []string{"ACL", "SETUSER", "u"}
	for i := range rules {
		words = append(words, fmt.Sprint("+get|", i))
	}
	s := newest(Config{})
	applyAlone(s, commandIn(0, words...))
	if steps := s.EntrySteps(); steps < rules*rules/20 {
		t.Errorf("%d rules count %d steps", rules, steps)
	}
}

func TestManyShortEntriesAreABurstToo(t *testing.T) {
	merge := commandIn(0, append([]string{"PFMERGE", "h"}, slices.Repeat([]string{"x"}, 100)...)...)
	for entriesPerMs, wantsPostponed := range map[int]bool{10: false, 10_000: true} {
		s := withCommandsInLog(storeWithHeap(Config{}, 1024, 0))
		for i := 0; i < 4000 && s.postponed == 0; i++ {
			s.ApplyBatch(s.Index()+1, entryOf(int64(1000+i/entriesPerMs), 1, merge), []Command{merge}, nil)
		}
		if s.postponed > 0 != wantsPostponed {
			t.Errorf("%d entries in a millisecond: %d are postponed", entriesPerMs, s.postponed)
		}
	}
}

// Each node may have ten thousand clients.
func TestShortPipelinesOfACrowdAreABurst(t *testing.T) {
	slow.Test(t)
	const clients = 10_000
	s, batch := withCommandsInLog(storeWithHeap(Config{}, 1024, 0)), slices.Repeat(commandsOf("PFMERGE h"), 30)
	for i := 0; i < clients && s.postponed == 0; i++ {
		s.ApplyBatch(s.Index()+1, entryOf(1000, 1, batch...), batch, nil)
	}
	if steps := s.WorkSteps(); steps > 2*maxQueuedUs*fastestStepsPerUs {
		t.Errorf("the entries take %d steps", steps)
	}
}

func TestAValueDoesNotVisitEachClientOfACrowdThatHasLeft(t *testing.T) {
	s := withCommandsInLog(storeWithHeap(Config{}, 1024, 0))
	var gone []Command
	for range 20 {
		pop := commandIn(0, "BLMPOP", "0", "1", "q", "LEFT", "COUNT", "1000")
		pop.Waiting = &Waiting{}
		applyAlone(s, pop)
		gone = append(gone, Command{Gone: &Gone{Since: s.Index()}})
	}
	applyAlone(s, commandIn(0, append([]string{"RPUSH", "q"}, slices.Repeat([]string{"x"}, 1000)...)...))
	s.Woken()
	reply := applyAlone(s, append(gone[:19:19], commandIn(0, "LPOP", "q"))...)
	if woken := s.Woken(); len(woken) != 20 || reply != "$-1\r\n" {
		t.Errorf("%d clients are woken, want each once; a later LPOP gets %q, want nothing", len(woken), reply)
	}
}

func TestOneEntryTriesOnlyAFewLongCommandsOfWaiters(t *testing.T) {
	slow.Nightly(t)
	const clients = 200
	s := withCommandsInLog(storeWithHeap(Config{}, 128, 0))
	for range 8 {
		applyAlone(s, commandIn(0, append([]string{"RPUSH", "long"}, slices.Repeat([]string{strings.Repeat("x", 80)}, 50_000)...)...))
	}
	for range clients { // the reply is too long
		pop := commandIn(0, "BLMPOP", "0", "1", "q", "LEFT", "COUNT", "3000000")
		pop.Waiting = &Waiting{}
		applyAlone(s, pop)
	}
	applyAlone(s, commandIn(0, "RENAME", "long", "q"))
	if steps, woken := s.EntrySteps(), len(s.Woken()); woken != clients || steps < 10e6 || steps > 30e6 {
		t.Errorf("%d clients must send their commands again, after %d steps", woken, steps)
	}
}

func TestAPopWhoseUndoCannotFitEndsAtOnce(t *testing.T) {
	slow.Test(t)
	s := withCommandsInLog(storeWithHeap(Config{}, 128, 0))
	for range 20 {
		applyAlone(s, commandIn(0, append([]string{"RPUSH", "long"}, slices.Repeat([]string{"x"}, 100_000)...)...))
	}
	pop := commandIn(0, "BLMPOP", "0", "1", "q", "LEFT", "COUNT", "3000000")
	pop.Waiting = &Waiting{}
	applyAlone(s, pop)
	applyAlone(s, commandIn(0, "RENAME", "long", "q"))
	if steps, woken := s.EntrySteps(), len(s.Woken()); woken != 1 || steps > 1000 {
		t.Errorf("%d clients are woken after %d steps", woken, steps)
	}
}
