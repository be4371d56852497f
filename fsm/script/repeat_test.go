package script

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
)

// Nodes start at different times, so each has run other scripts before. Therefore the result of a
// script and the memory and time that it uses must not depend on earlier scripts.
func TestEarlierRunsHaveNoEffect(t *testing.T) {
	long := bytes.Repeat([]byte("x"), 300_000)
	steps := []struct {
		source string
		args   [][]byte
	}{
		{"return 1", nil},
		{"return #ARGV", [][]byte{long}},
		{"return #ARGV", [][]byte{long, long, long}},
		{"return #ARGV[1]", [][]byte{bytes.Repeat(long, 5)}}, // more than the limit
		{"return #KEYS + #ARGV", bytes.SplitAfter(long[:5000], []byte("x"))},
		{"local function f(n) if n == 0 then return 0 end return 1 + f(n - 1) end return f(5000)", nil},
		{"local function f(...) return 1 end return f(unpack({}, 1, 100))", nil}, // its stack grows once, and is kept
		{"local function f(n) return 1 + f(n + 1) end return f(1)", nil},
		{"local t = {} for i = 1, 1e9 do t[i] = {} end", nil},
		{"while true do end", nil},
		{"local s = 'x' while true do s = s .. s end", nil},
		{"return string.rep('ab', 200000)", nil},
		{"return tostring({}) .. tostring(print)", nil},
		{"local t = {} for k in pairs(_G) do t[#t + 1] = tostring(k) end return t", nil},
		{"cjson.encode_max_depth(3) return cjson.encode({{{{{}}}}})", nil},
		{"return cjson.encode({{{{{}}}}})", nil},
		{"return {math.random(1000), math.random(1000)}", nil},
		{"math.randomseed(3) return math.random(1000)", nil},
		{"return coroutine.wrap(function() local x = coroutine.yield(1) end)()", nil},
		{"local c = coroutine.wrap(function() error('x') end) c()", nil},
		{"table.sort({3, 2, 1}, function() return true end) return 1", nil},
		{"return setmetatable({}, {__index = function(t, k) return k end}).abc", nil},
		{"return ('x'):rep(100):gsub('x', {x = 'yy'})", nil},
		{"return redis.call('get', 'text')", nil},
		{"return redis.sha1hex(ARGV[1])", [][]byte{long}},
		{"return nosuch", nil},
		{"return select('#', unpack({}, 1, 7000))", nil},
	}
	limits := Limits{Instructions: 300_000, MemoryBytes: 1 << 20}
	used := New(limits)
	run := func(m *Machine, source string, args [][]byte) string {
		p, err := m.Compile(SHA1([]byte(source)), []byte(source))
		if err != nil {
			t.Fatal(err)
		}
		reply, err := m.Run(p, nil, args, &testHost{}, 2, nil)
		return fmt.Sprintf("%q, error %v, %d instructions left", reply, err, m.InstructionsLeft())
	}
	for _, round := range []string{"first", "second"} {
		for _, s := range steps {
			got, want := run(used, s.source, s.args), run(New(limits), s.source, s.args)
			if got != want {
				t.Errorf("%s round: %s:\nreturns %.300s\na new machine: %.300s", round, strings.TrimSpace(s.source), got, want)
			}
		}
	}
}
