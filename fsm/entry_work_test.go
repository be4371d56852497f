package fsm

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"redoubt/internal/slow"
)

// slowLibrary returns a library that takes almost quickCompileSteps to load.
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
			id, text := fmt.Sprint("f", i), fmt.Sprint("return ", i, strings.Repeat(" ", quickCompileSteps-100))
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
	if steps := s.quota.steps; steps < rules*rules/20 {
		t.Errorf("%d rules count %d steps", rules, steps)
	}
}

func TestAValueDoesNotVisitEachClientOfACrowdThatHasLeft(t *testing.T) {
	s := storeWithHeap(Config{}, 1024, 0)
	var gone []Command
	for range 20 {
		pop := commandIn(0, "BLMPOP", "0", "1", "q", "LEFT", "COUNT", "1000")
		pop.Waiting = &Waiting{}
		applyAlone(s, pop)
		gone = append(gone, Command{Gone: &Gone{Since: s.Index()}})
	}
	applyAlone(s, commandIn(0, append([]string{"RPUSH", "q"}, slices.Repeat([]string{"x"}, 1000)...)...))
	s.takeWoken()
	reply := applyAlone(s, append(gone[:19:19], commandIn(0, "LPOP", "q"))...)
	if woken := s.takeWoken(); len(woken) != 20 || reply != "$-1\r\n" {
		t.Errorf("%d clients are woken, want each once; a later LPOP gets %q, want nothing", len(woken), reply)
	}
}

func TestOneEntryTriesOnlyAFewLongCommandsOfWaiters(t *testing.T) {
	slow.Nightly(t)
	const elements = 400_000
	stepsFor := func(clients int) int64 {
		s := storeWithHeap(Config{}, 128, 0)
		push := append([]string{"RPUSH", "long"}, slices.Repeat([]string{strings.Repeat("x", 80)}, elements/8)...)
		for range 8 {
			applyAlone(s, commandIn(0, push...))
		}
		for range clients { // the reply is too long
			pop := commandIn(0, "BLMPOP", "0", "1", "q", "LEFT", "COUNT", "3000000")
			pop.Waiting = &Waiting{}
			applyAlone(s, pop)
		}
		applyAlone(s, commandIn(0, "RENAME", "long", "q"))
		if woken := len(s.takeWoken()); woken != clients {
			t.Errorf("%d of %d clients must send their commands again", woken, clients)
		}
		return int64(s.quota.steps)
	}
	if one, crowd := stepsFor(1), stepsFor(200); one < elements || crowd > 3*one {
		t.Errorf("one client takes %d steps, and 200 take %d", one, crowd)
	}
}

func TestAPopWhoseUndoCannotFitEndsAtOnce(t *testing.T) {
	slow.Test(t)
	s := storeWithHeap(Config{}, 128, 0)
	for range 20 {
		applyAlone(s, commandIn(0, append([]string{"RPUSH", "long"}, slices.Repeat([]string{"x"}, 100_000)...)...))
	}
	pop := commandIn(0, "BLMPOP", "0", "1", "q", "LEFT", "COUNT", "3000000")
	pop.Waiting = &Waiting{}
	applyAlone(s, pop)
	applyAlone(s.withFullHeap(), commandIn(0, "RENAME", "long", "q"))
	if steps, woken := s.quota.steps, len(s.takeWoken()); woken != 1 || steps > 1000 {
		t.Errorf("%d clients are woken after %d steps", woken, steps)
	}
}
