package lua

import (
	"testing"
	"time"
)

// benchmarks are typical loops of scripts.
var benchmarks = []struct{ name, source string }{
	{"modulo", "local x = 0 for i = 1, 1000000 do x = x + i % 7 end return x"},
	{"while", "local i, x = 0, 0 while i < 1000000 do i = i + 1 if i > 500 and i ~= 700 then x = x + 2 end end return x"},
	{"array", "local t = {} for i = 1, 1000 do t[i] = i end local x = 0 for j = 1, 500 do for i = 1, 1000 do x = x + t[i] t[i] = j end end return x"},
	{"append", "for j = 1, 20 do local t = {} for i = 1, 20000 do t[#t + 1] = i end end"},
	{"fields", "local t = {count = 0, step = 1} for i = 1, 500000 do t.count = t.count + t.step end return t.count"},
	{"keys", "local k = {} for i = 1, 1000 do k[i] = 'key:' .. i end local t = {} for j = 1, 200 do for i = 1, 1000 do t[k[i]] = (t[k[i]] or 0) + 1 end end return t['key:7']"},
	{"pairs", "local t = {} for i = 1, 1000 do t['key:' .. i] = i end local x = 0 for j = 1, 300 do for k, v in pairs(t) do x = x + v end end return x"},
	{"ipairs", "local t = {} for i = 1, 1000 do t[i] = i end local x = 0 for j = 1, 300 do for k, v in ipairs(t) do x = x + v end end return x"},
	{"concat", "local s for i = 1, 200000 do s = 'user:' .. i .. ':name' end return s"},
	{"fib", "local function fib(n) if n < 2 then return n end return fib(n - 1) + fib(n - 2) end return fib(24)"},
	{"closures", "local x = 0 for i = 1, 200000 do local f = function() x = x + i end f() end return x"},
	{"objects", "local P = {} P.__index = P function P.new(x, y) return setmetatable({x = x, y = y}, P) end function P:sum() return self.x + self.y end local s = 0 for i = 1, 100000 do s = s + P.new(i, 1):sum() end return s"},
	{"builtins", "local n = 0 for i = 1, 300000 do if type(i) == 'number' then n = n + tonumber(i) end end return n"},
}

func BenchmarkMachine(b *testing.B) {
	for _, bench := range benchmarks {
		b.Run(bench.name, func(b *testing.B) {
			m := New()
			m.Start(Run, testLimits)
			p, err := m.Compile("@bench", bench.source)
			if err != nil {
				b.Fatal(err)
			}
			for b.Loop() {
				m.Start(Run, testLimits)
				if _, err := m.Call(m.Load(p)); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

// BenchmarkAgainstRedis runs each loop in this package and in Redis, and reports how many times
// longer it takes in this package.
func BenchmarkAgainstRedis(b *testing.B) {
	redis := startRedis(b)
	for _, bench := range benchmarks {
		b.Run(bench.name, func(b *testing.B) {
			m := New()
			m.Start(Run, testLimits)
			p, err := m.Compile("@bench", bench.source)
			if err != nil {
				b.Fatal(err)
			}
			here, there := time.Duration(1<<62), time.Duration(1<<62)
			for b.Loop() {
				start := time.Now()
				m.Start(Run, testLimits)
				if _, err := m.Call(m.Load(p)); err != nil {
					b.Fatal(err)
				}
				here = min(here, time.Since(start))
				start = time.Now()
				redis(bench.source)
				there = min(there, time.Since(start))
			}
			b.ReportMetric(float64(here.Microseconds()), "µs-here")
			b.ReportMetric(float64(there.Microseconds()), "µs-redis")
			b.ReportMetric(float64(here)/float64(there), "times-redis")
		})
	}
}
