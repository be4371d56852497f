package fsm

import (
	"runtime"
	"runtime/debug"
	"testing"
)

// Nobody makes room for the stack of a goroutine, so no script may need a large one.
func TestDeepScriptsNeedLittleStack(t *testing.T) {
	const maxStackBytes = 3 << 20
	defer debug.SetGCPercent(debug.SetGCPercent(-1)) // a collection shrinks stacks
	for _, code := range []string{
		"local t = {} t[1] = t return t",
		"local t = {} t.map = {t} return t",
		"local t = {} t.map = {[t] = 1} return t",
		"local t = {} t.set = {[t] = 1} return t",
		"pcall(cjson.encode_max_depth, 1e6) local t = {} t[1] = t return cjson.encode(t)",
		"pcall(cjson.encode_max_depth, 1e6) local t = {} t.a = t return cjson.encode(t)",
		"pcall(cjson.decode_max_depth, 1e6) return cjson.decode(('['):rep(1e5))",
		`pcall(cjson.decode_max_depth, 1e6) return cjson.decode(('{"a":'):rep(1e5))`,
		`return cmsgpack.unpack(('\145'):rep(1e5))`,
		`return cmsgpack.unpack(('\129\1'):rep(1e5))`,
		"return ('a'):rep(1e4):match(('a?'):rep(1e4))",
		"local function f() return f() + 1 end return f()",
		"local function f() return (pcall(f)) end return f()",
		"local function f() return (('a'):gsub('a', f)) end return f()",
		"local function f() table.sort({1, 2}, f) end return f()",
		"local function f() return coroutine.wrap(f)() + 1 end return f()",
		"return loadstring('return ' .. ('{'):rep(1e4))",
		"return loadstring('return a' .. ('.a'):rep(1e5))",
		"return loadstring('return a' .. ('+a'):rep(1e5))",
		"local t = {} for i = 1, 1e5 do t = {t} end collectgarbage() return 1",
	} {
		s, grown := storeWithHeap(Config{}, 1024, 0), make(chan int64)
		go func() {
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			applyAlone(s, commandIn(0, "EVAL", code, "0"))
			runtime.ReadMemStats(&after)
			grown <- int64(after.StackInuse) - int64(before.StackInuse)
		}()
		if bytes := <-grown; bytes > maxStackBytes {
			t.Errorf("%d KB of stack: %s", bytes>>10, code)
		}
		runtime.GC()
	}
}
