package lua

import (
	"errors"
	"fmt"
	"strings"
	"testing"
)

// FuzzMachine compiles and runs any text twice. Both runs must end within the limits and with the
// same result.
func FuzzMachine(f *testing.F) {
	f.Add("return 1")
	f.Add("local t = setmetatable({}, {__index = function(t, k) return k end}) return t.x .. #t")
	f.Add("local s = 'x' while true do s = s .. s end")
	f.Add("local function f(...) return f(1, ...) end f()")
	f.Add("return coroutine.wrap(function() for i = 1, 3 do coroutine.yield(i) end end)()")
	for seed := range uint64(20) {
		f.Add(randomProgram(seed))
	}
	f.Fuzz(func(t *testing.T, source string) {
		run := func() (string, int64) {
			m := New()
			m.Start(Run, Limits{Instructions: 300_000, MemoryBytes: 4 << 20})
			p, err := m.Compile("@t", source)
			if err != nil {
				return err.Error(), m.InstructionsLeft()
			}
			results, err := m.Call(m.Load(p))
			if err != nil {
				return err.Error(), m.InstructionsLeft()
			}
			var out strings.Builder
			for _, v := range results {
				out.WriteString(v.text() + " ")
			}
			return out.String(), m.InstructionsLeft()
		}
		first, left := run()
		if second, leftAgain := run(); first != second || left != leftAgain {
			t.Fatalf("%s (%d left) and then %s (%d left)", first, left, second, leftAgain)
		}
	})
}

// A script that would run without end or use all memory ends with an error that pcall cannot catch.
func TestLimits(t *testing.T) {
	for _, test := range []struct {
		source string
		want   error
	}{
		{"while true do end", ErrInstructions},
		{"repeat until false", ErrInstructions},
		{"for i = 1, 1e18 do end", ErrInstructions},
		{"for i = 1, 1, 0 do end", ErrInstructions},
		{"local function f() return f() end f()", ErrInstructions},
		{"while true do pcall(error, 'x') end", ErrInstructions},
		{"while true do pcall(function() while true do end end) end", ErrInstructions},
		{"for k in function() return 1 end do end", ErrInstructions},
		{"for k, v in pairs(setmetatable({1}, {__index = 1})) do while true do end end", ErrInstructions},
		{"local co = coroutine.wrap(function() while true do coroutine.yield() end end) while true do co() end", ErrInstructions},
		{"while true do coroutine.wrap(function() end)() end", ErrInstructions},
		{"local s = 'x' while true do s = s .. s end", errMemory},
		{"local s = 'x' pcall(function() while true do s = s .. s end end)", errMemory},
		{"local t = {} for i = 1, 1e9 do t[i] = i end", errMemory},
		{"local t = {} for i = 1, 1e9 do t['k' .. i] = i end", errMemory},
		{"local t = {} while true do t = {t} end", errMemory},
		{"local t = {} while true do t[#t + 1] = {} end", errMemory},
		{"local f while true do local g = f f = function() return g end end", errMemory},
		{"local t = {} while true do t[#t + 1] = coroutine.create(function() end) end", errMemory},
		{"local t = {} while true do local s = 'x' for i = 1, 15 do s = s .. s end t[#t + 1] = s end", errMemory},
		{"local t = {} local function f(...) t[#t + 1] = {...} return f(1, ...) end f()", errMemory},
		{"local s = 'x' for i = 1, 20 do s = s .. s end for i = 1, 1e5 do s = s .. 'x' end", ErrInstructions},
	} {
		m := New()
		m.Start(Run, Limits{Instructions: 3_000_000, MemoryBytes: 4 << 20})
		p, err := m.Compile("@t", test.source)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := m.Call(m.Load(p)); !errors.Is(err, test.want) {
			t.Errorf("%s: got %v, want %v", test.source, err, test.want)
		}
	}
}

// Only a free search may be remembered. Otherwise the next run would cost less than on a node that has just started.
func TestASearchThatCostsInstructionsIsNeverRemembered(t *testing.T) {
	m := New()
	for left := range int64(100) {
		m.Start(Run, Limits{Instructions: 1 << 30, MemoryBytes: 1 << 30, Surcharges: true})
		meta := m.NewTable(0, 64)
		for i, keys := 0, 0; keys < 40; i++ {
			if key := fmt.Sprint("k", i); (hashString(key)^eventHashes[eventIndex])%64 == 0 {
				meta.SetString(key, True)
				keys++
			}
		}
		m.instructions, m.reserve = 10, left
		_ = m.Protect(func() { meta.event(eventIndex) })
		if meta.absent != 0 {
			t.Fatalf("with a reserve of %d instructions the search is remembered", left)
		}
	}
}

// Memory that the script no longer references is not counted.
func TestGarbageIsFree(t *testing.T) {
	for _, source := range []string{
		"local s for i = 1, 1e5 do s = 'value:' .. i end",
		"for i = 1, 1e5 do local t = {i} end",
		"local t = {} for i = 1, 1e5 do t[i % 10] = {i} end",
		"local t = {} for i = 1, 1e5 do t['k' .. i] = i t['k' .. i] = nil end",
		"local s = 'x' for i = 1, 18 do s = s .. s end local t = {} for i = 1, 1e4 do t[i] = s end",
		"local function f(n) local s = 'x' for i = 1, 17 do s = s .. s end if n > 0 then return f(n - 1) end end f(200)",
		"local s = 'x' for i = 1, 17 do s = s .. s end local function f(n) if n > 0 then f(n - 1) end local x = s .. n end f(200)",
	} {
		m := New()
		m.Start(Run, Limits{Instructions: 1 << 40, MemoryBytes: 8 << 20})
		p, err := m.Compile("@t", source)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := m.Call(m.Load(p)); err != nil {
			t.Errorf("%s: %v", source, err)
		}
	}
}
