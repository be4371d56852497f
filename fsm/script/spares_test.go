package script

import (
	"strings"
	"testing"
)

func TestAShortScriptLeavesNoGarbage(t *testing.T) {
	const source = `local call, key = redis.call, KEYS[1] .. ':' .. 7
		local function get() return {key = key, value = call('get', key)} end
		return get().value`
	m := New(testLimits)
	p, err := m.Compile("", []byte(source))
	if err != nil {
		t.Fatal(err)
	}
	keys, host, reply := [][]byte{[]byte("key")}, &fixedHost{}, []byte(nil)
	allocations := testing.AllocsPerRun(100, func() { reply, err = m.Run(p, keys, keys, host, 2, reply[:0]) })
	if string(reply) != "$3\r\nabc\r\n" || err != nil || allocations > 0 {
		t.Errorf("it replies %q and %v, with %v allocations", reply, err, allocations)
	}
}

func TestNewObjectsHaveNothingOfEarlierRuns(t *testing.T) {
	const fill = `for i = 1, 90 do
			local t = setmetatable({'secret', 'secret', 'secret', a = 'secret', [0.5] = 'secret'}, {__index = string})
			t.f = function() return t, i end
		end `
	const look = `local found = 0
		for i = 1, 90 do
			local t = {nil, nil, nil, a = nil, b = nil}
			if next(t) or getmetatable(t) or t[2] or t.a or t[0.5] or t.rep then found = found + 1 end
			local x
			if (function() return x end)() then found = found + 1 end
		end
		return found`
	m := New(testLimits)
	for _, end := range []string{"return 1", "error({})", "cjson.encode_max_depth(5)", "return ('x'):rep(1e6)"} {
		for range 3 {
			eval(t, m, fill+end, 2)
		}
		if got := eval(t, m, look, 2); got != ":0\r\n" {
			t.Errorf("after %s, new objects with a content: %q", end, got)
		}
	}
}

// keepingHost keeps the arguments of all commands, which no host may do.
type keepingHost struct {
	fixedHost
	kept []string
	args [][]byte
}

func (h *keepingHost) Call(args [][]byte, proto int, left int64) ([]byte, int64) {
	h.kept, h.args = append(h.kept, string(args[0])), append(h.args, args[0])
	return h.fixedHost.Call(args, proto, left)
}

func TestNoRunOverwritesTheStringsOfAnEarlierOne(t *testing.T) {
	m, host := New(testLimits), &keepingHost{}
	p, err := m.Compile("", []byte("redis.call(ARGV[1]) redis.call(ARGV[1] .. '!')"))
	if err != nil {
		t.Fatal(err)
	}
	for i := range 1000 {
		if _, err := m.Run(p, nil, [][]byte{[]byte(strings.Repeat(string(rune('a'+i%26)), i))}, host, 2, nil); err != nil {
			t.Fatal(err)
		}
	}
	for i, arg := range host.args {
		if string(arg) != host.kept[i] {
			t.Fatalf("%q has become %q", host.kept[i], arg)
		}
	}
}

func TestReusedTablesKeepNoGarbageAlive(t *testing.T) {
	const source = `for i = 1, 80 do local t = {} t[1] = ('x'):rep(100000) end redis.log(0, 'end')`
	m, host := New(Limits{Instructions: testLimits.Instructions, MemoryBytes: smallLimitBytes}), &heapHost{}
	p, err := m.Compile("", []byte(source))
	if err != nil {
		t.Fatal(err)
	}
	eval(t, m, "return 1", 2) // the next run has spares
	before := liveBytes()
	if _, err := m.Run(p, nil, nil, host, 2, nil); err != nil {
		t.Fatal(err)
	}
	if grown := host.mostBytes - before; host.mostBytes == 0 || grown > smallLimitBytes {
		t.Errorf("the script holds %d KB", grown>>10)
	}
}
