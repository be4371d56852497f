package lua

import (
	"slices"
	"testing"
	"time"

	"redoubt/resp"
	"redoubt/resp/redistest"
)

// startRedis starts a Redis server. It returns a function that runs a source there, as
// evalLikeRedis does in this package.
func startRedis(t testing.TB) (eval func(source string) string) {
	t.Helper()
	client := resp.NewClient(redistest.Dial(t, redistest.Start(t)), time.Minute)
	return func(source string) string {
		t.Helper()
		reply, err := client.Do("EVAL", wrapper, "0", source)
		if err != nil {
			t.Fatalf("%v\n%s", err, source)
		}
		return reply.Str
	}
}

// wrapper runs a source and describes what it returns. It uses no library.
const wrapper = `
local show
function show(v, depth)
	if type(v) == 'string' then return '"' .. v .. '"' end
	if type(v) == 'table' and depth < 3 then
		local out = '{'
		for _, k in ipairs({1, 2, 3, 'x', 'y', 'z'}) do
			local e = rawget(v, k)
			if e ~= nil then out = out .. k .. '=' .. show(e, depth + 1) .. ' ' end
		end
		return out .. '}'
	end
	if type(v) == 'table' or type(v) == 'function' or type(v) == 'thread' then return type(v) end
	return tostring(v)
end
local function showAll(ok, ...)
	local out = ok and '' or 'error'
	for i = 1, select('#', ...) do
		out = out .. (out == '' and '' or ' ') .. show((select(i, ...)), 0)
	end
	return out
end
local f, message = loadstring(ARGV[1], '@t')
if not f then return 'not compiled: ' .. message end
return showAll(pcall(f))`

// evalLikeRedis runs a source with protected globals, as Redis does.
func evalLikeRedis(t testing.TB, source string) string {
	t.Helper()
	m := New()
	g := m.Globals()
	arguments := m.NewTable(1, 0)
	arguments.SetInt(1, String(source))
	g.SetString("ARGV", arguments.Value())
	protect := m.NewTable(0, 1)
	protect.SetString("__index", m.NewFunction(func(c *Call) {
		c.Errorf("Script attempted to access nonexistent global variable '%s'", c.String(2))
	}))
	g.SetMetatable(protect)
	g.SetReadonly(true)
	methods := m.NewTable(0, 1)
	methods.SetString("len", m.NewFunction(func(c *Call) { c.Push(Number(float64(len(c.String(1))))) }))
	meta := m.NewTable(0, 1)
	meta.SetString("__index", methods.Value())
	m.SetStringMetatable(meta)
	m.Start(Run, testLimits)
	p, err := m.Compile("@user_script", wrapper)
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		m.End()
		stack := m.main.stack[:cap(m.main.stack)]
		if at := slices.IndexFunc(stack, func(v Value) bool { return v != Nil }); at >= 0 {
			t.Errorf("%s leaves a value at position %d of the stack", source, at)
		}
	}()
	results, err := m.Call(m.Load(p))
	if err != nil {
		return err.Error()
	}
	return results[0].text()
}
