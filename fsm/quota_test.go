package fsm

import (
	"bytes"
	"fmt"
	"runtime"
	"slices"
	"sort"
	"strings"
	"testing"

	"redoubt/internal/slow"
)

// The memory of a command has many parts, and each asks for its room. This file tests that together they make the command
// large before they pass its share.

// A sharePart returns commands that need one kind of memory. They need about n units of shareUnitBytes.
type sharePart struct {
	name     string
	commands func(n int) []Command
}

const (
	shareUnitBytes = 128 << 10
	shareUnits     = 160 // more than fit
	shareLibraries = 12
)

func repeated(line string, times int) []Command { return slices.Repeat(commandsOf(line), times) }

func scriptPart(name, text string) sharePart {
	return sharePart{name, func(n int) []Command { return []Command{evalOf(fmt.Sprint("local n, t = ", n, ", {} ", text))} }}
}

// sparseObjects keeps few objects of each size. So they hold many spans of the heap.
const sparseObjects = "for _, new in ipairs{function() return {} end, function() return function() end end, " +
	"function() return function() return t end end} do " +
	"local all = {} for i=1,n*600 do all[i] = new() end for i=1,#all,70 do t[#t+1] = all[i] end end "

var shareParts = []sharePart{
	{"queued commands", func(n int) []Command { return repeated("DBSIZE", n*shareUnitBytes/(queuedCopies*QueuedBytes)) }},
	{"short replies", func(n int) []Command { return repeated("GETRANGE long 0 16383", 4*n) }},
	{"a long reply", func(n int) []Command { return commandsOf(fmt.Sprint("GETRANGE long 0 ", n*shareUnitBytes)) }},
	{"a reply of many items", func(n int) []Command { return commandsOf(fmt.Sprint("LRANGE list 0 ", n*100)) }},
	{"open keys", func(n int) []Command {
		return commandsOf("SUNION" + strings.Repeat(" set", n*shareUnitBytes/openedBytes))
	}},
	{"a served client", func(n int) []Command {
		commands := commandsOf(fmt.Sprint("BLMPOP 0 1 queue LEFT COUNT ", n*100), "RENAME jobs queue")
		commands[0].Waiting = &Waiting{}
		return commands
	}},
	{"compiled scripts", func(n int) (commands []Command) {
		for i := range n {
			commands = append(commands, evalOf(fmt.Sprint("if r then return ", i, " end ", strings.Repeat("r=r<r<r<r ", 300))))
		}
		return commands
	}},
	{"a long script", func(n int) []Command {
		return []Command{evalOf("if r then return end " + strings.Repeat("r=r<r<r<r ", 300*n))}
	}},
	{"called libraries", func(n int) (commands []Command) {
		for i := range min(n, shareLibraries) {
			commands = append(commands, commandsOf(fmt.Sprint("FCALL f", i, " 0"))...)
		}
		return commands
	}},
	scriptPart("messages", "local s = ('x'):rep(16384) for i=1,8*n do r('publish','c',s) end"),
	scriptPart("strings", "for i=1,4*n do t[i] = ('x'):rep(32769)..i end"),
	scriptPart("tables", "for i=1,1000*n do t[i] = {} end"),
	scriptPart("sparse objects", sparseObjects),
	scriptPart("coroutines", "local function f(d) if d > 0 then f(d-1) else coroutine.yield() end return 1 end "+
		"for i=1,16*n do t[i] = coroutine.create(f) coroutine.resume(t[i], 100) end"),
	scriptPart("a reply in a script", "t = r('lrange','list',0,n*100)"),
	scriptPart("a long command in a script", sparseObjects+"r('getrange','long',0,n*2^15)"),
	scriptPart("the result of a script", "local s = ('x'):rep(16384) for i=1,8*n do t[i] = s end return t"),
}

// shareStore has the data that shareParts need. Its keys are far from their limit.
func shareStore() *Store {
	s := storeWithKeyLimit(newest(Config{}), 12<<20, 0)
	for range shareUnits + 1 {
		applyAlone(s, evalOf(fmt.Sprint("local v = ('x'):rep(", shareUnitBytes/100, ") r('append','long',v:rep(100)) ",
			"for i=1,100 do r('rpush','list',v) r('rpush','jobs',v) end")))
	}
	for i := range shareLibraries {
		applyAlone(s, libraryOf(fmt.Sprint("l", i), fmt.Sprintf(
			"local t = {} for i=1,3000 do t[i] = {} end redis.register_function('f%d', function() return #t end)", i)))
	}
	s.compiler.reset()
	return s
}

// runParts executes commands as one transaction in a copy of s. Clients that wait come before it.
func runParts(s *Store, commands []Command, makeRoom func(bytes int, _ bool) bool) (fits bool) {
	s, isWaiting := fork(s), func(c Command) bool { return c.Waiting != nil }
	s.Listen(idleFeed{})
	for _, c := range commands {
		if isWaiting(c) {
			applyAlone(s, c)
		}
	}
	s.room = newRoom(makeRoom, false)
	s.observer.room, s.room.asked = s.room, s.checkWrite
	s.collectEvents()
	queued := append(slices.DeleteFunc(commands, isWaiting), commandsOf("SET k v")...)
	if int64(len(queued)) > s.plan().MaxQueuedCommands() {
		return false
	}
	_, reply := runCounted(s, Command{Proto: 2, Exec: &Exec{Commands: queued}})
	s.room.take(longBytes)
	runtime.KeepAlive([]any{s, queued})
	isRefused := func(w *waiter) bool { return len(w.reply) == 0 || w.reply[0] == '-' }
	return reply[0] == '*' && !bytes.Contains(reply, []byte("\r\n-")) && !slices.ContainsFunc(s.waiters.all, isRefused)
}

// mostUnits returns the largest size of a part that fits behind other commands.
func mostUnits(s *Store, before []Command, p sharePart) int {
	return sort.Search(shareUnits, func(n int) bool { return !runParts(s, slices.Concat(before, p.commands(n+1)), nil) })
}

// peakOfParts returns by how much the commands grow the heap, with its gaps.
func peakOfParts(s *Store, commands []Command) (peakBytes int64) {
	baseBytes, askedBytes := spanBytes(), 0
	runParts(s, commands, func(bytes int, _ bool) bool {
		askedBytes += bytes
		if askedBytes >= longBytes {
			askedBytes, peakBytes = 0, max(peakBytes, spanBytes()-baseBytes)
		}
		return true
	})
	return peakBytes
}

// Each part gets all that another one leaves. In the short form the pairs take turns.
func TestThePartsOfACommandFitIntoItsShare(t *testing.T) {
	slow.Test(t)
	needsValuesInPages(t)
	s, turn := shareStore(), 0
	maxBytes := s.plan().MaxCommandBytes() + s.plan().InFlightBytes/2 // the reply is in flight
	for _, first := range shareParts {
		firstUnits := mostUnits(s, nil, first) * 2 / 3
		if firstUnits == 0 {
			t.Fatalf("%s: nothing fits", first.name)
		}
		before := first.commands(firstUnits)
		for _, second := range shareParts {
			turn++
			if testing.Short() && turn%13 != 0 {
				continue
			}
			units := max(mostUnits(s, before, second), 1)
			if bytes := peakOfParts(s, slices.Concat(before, second.commands(units))); bytes > maxBytes {
				t.Errorf("%s (%d) and %s (%d) take %d KB of %d", first.name, firstUnits, second.name, units, bytes>>10, maxBytes>>10)
			}
		}
	}
}

// Time is no bound for the memory: an entry removes a key for each of its arguments, and a script can have millions.
func TestTheExpiryOfShortNamesFitsIntoTheShare(t *testing.T) {
	slow.Test(t)
	s := storeWithKeyLimit(newest(Config{}), 32<<20, 0)
	applyAlone(s, commandsOf("REDOUBT SET notify-keyspace-events KEA")...)
	for first := 0; first < 400_000; first += 20_000 {
		applyAlone(s, evalOf(fmt.Sprint("for i=1,2e4 do r('set',struct.pack('I3',i+", first, "),'','px',1) end")))
	}
	s.UseTimeBudget(fixedTime(true))
	s.BeginRound(s.index+1, RoundOptions{HasCommands: true})
	tick(s, s.now+1000)
	if bytes := int64(len(s.EndRound())); s.expired == 0 || bytes > s.settings.leastPlan().MaxCommandBytes()/2 {
		t.Errorf("the reports of %d keys take %d KB", s.expired, bytes>>10)
	}
}
