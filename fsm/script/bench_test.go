package script

import (
	"strings"
	"testing"
)

// fixedHost replies the same to all commands.
type fixedHost struct{ testHost }

func (*fixedHost) Call([][]byte, int, int64) ([]byte, int64) { return fixedReply, 0 }

var fixedReply = []byte("$3\r\nabc\r\n")

func BenchmarkScripts(b *testing.B) {
	for _, bench := range []struct{ name, source string }{
		{"constant", "return 1"},
		{"one call", "return redis.call('get', KEYS[1])"},
		{"lock", "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) else return 0 end"},
		{"format", "local s = '' for i = 1, 1000 do s = string.format('%d:%s:%5.2f', i, 'abc', i / 3) end return s"},
		{"gsub", "local s = ('hello world '):rep(100) return #s:gsub('%w+', string.upper)"},
		{"gsub text", "local s = ('hello world '):rep(100) return #s:gsub('o', '0')"},
		{"gmatch", "local n = 0 for w in (('hello world '):rep(100)):gmatch('%a+') do n = n + 1 end return n"},
		{"find", "local s, n = ('x'):rep(1000) .. 'needle', 0 for i = 1, 100 do n = n + s:find('needle') end return n"},
		{"json", `local v = cjson.decode('{"id":1,"name":"abc","tags":["a","b","c"],"nested":{"x":1.5,"y":null}}') return cjson.encode(v)`},
		{"msgpack", `return #cmsgpack.pack(cmsgpack.unpack(cmsgpack.pack({1, 2, 3, {a = 'b', c = {1.5, true}}})))`},
		{"sort", "local t = {} for i = 1, 1000 do t[i] = i * 7919 % 1009 end table.sort(t) return t[1]"},
		{"sort by function", "local t = {} for i = 1, 1000 do t[i] = i * 7919 % 1009 end table.sort(t, function(a, b) return a > b end) return t[1]"},
		{"insert", "local t = {} for i = 1, 1000 do table.insert(t, i) end for i = 1, 1000 do table.remove(t) end return #t"},
		{"concat", "local t = {} for i = 1, 1000 do t[i] = 'abc' end return #table.concat(t, ',')"},
		{"sub", "local s, n = ('abcdefgh'):rep(10), 0 for i = 1, 1000 do n = n + #s:sub(i % 80, i % 80 + 5) end return n"},
		{"floor", "local n = 0 for i = 1, 1000 do n = n + math.floor(i / 3) end return n"},
	} {
		b.Run(strings.ReplaceAll(bench.name, " ", "_"), func(b *testing.B) {
			m := New(testLimits)
			p, err := m.Compile("", []byte(bench.source))
			if err != nil {
				b.Fatal(err)
			}
			keys, args, host := [][]byte{[]byte("key")}, [][]byte{[]byte("abc")}, &fixedHost{}
			var dst []byte
			for b.Loop() {
				if dst, err = m.Run(p, keys, args, host, 2, dst[:0]); err != nil || dst[0] == '-' {
					b.Fatalf("%v %s", err, dst)
				}
			}
		})
	}
}
