package script

import (
	"errors"
	"testing"

	"redoubt/fsm/script/lua"
)

var fuzzLimits = Limits{Instructions: 300_000, MemoryBytes: 4 << 20}

// runTwice runs a script in two machines and compares the results.
func runTwice(t *testing.T, source string, args ...string) {
	t.Helper()
	var list [][]byte
	for _, arg := range args {
		list = append(list, []byte(arg))
	}
	var replies [2]string
	var left [2]int64
	for i := range replies {
		m := New(fuzzLimits)
		p, err := m.Compile("", []byte(source))
		if err != nil {
			replies[i] = err.Error()
			continue
		}
		reply, err := m.Run(p, nil, list, &testHost{}, 3, nil)
		var over *lua.OverLimit
		if err != nil && !errors.As(err, &over) {
			t.Fatal(err)
		}
		replies[i], left[i] = string(reply), m.InstructionsLeft()
	}
	if replies[0] != replies[1] || left[0] != left[1] {
		t.Errorf("got %q with %d instructions left, and then %q with %d", replies[0], left[0], replies[1], left[1])
	}
}

func FuzzScript(f *testing.F) {
	for _, source := range []string{
		"return {1, 2.5, 'a', {x = 1}}", "local t = {} for i = 1, 10 do t[i] = i end return table.concat(t, ',')",
		"return cjson.encode(cjson.decode('[1,{\"a\":null}]'))", "return pcall(function() error({err = 'x'}) end)",
		"redis.setresp(3) return redis.call('hgetall', 'hash')", "return string.gsub('abc', '%w', function(c) return c:upper() end)",
		"#!lua flags=no-writes\nreturn KEYS", "for k, v in pairs(redis) do redis.log(1, k) end",
	} {
		f.Add(source)
	}
	f.Fuzz(func(t *testing.T, source string) { runTwice(t, source, "a", "5") })
}

// FuzzLibraries calls the functions that parse a format with random arguments.
func FuzzLibraries(f *testing.F) {
	calls := []string{
		"cjson.decode(ARGV[1])", "cjson.encode(cjson.decode(ARGV[1]))", "cmsgpack.unpack(ARGV[1])", "cmsgpack.pack(cmsgpack.unpack(ARGV[1]))",
		"cmsgpack.unpack_limit(ARGV[1], 3, #ARGV[2])", "struct.unpack(ARGV[1], ARGV[2])", "struct.pack(ARGV[1], ARGV[2], #ARGV[2], 1.5, ARGV[2])",
		"struct.size(ARGV[1])", "string.format(ARGV[1], ARGV[2], #ARGV[2], 1.5, ARGV[2])", "string.find(ARGV[2], ARGV[1])",
		"string.gsub(ARGV[2], ARGV[1], ARGV[2])", "string.gsub(ARGV[2], ARGV[1], string.upper)", "tonumber(ARGV[1])", "loadstring(ARGV[1])",
		"redis.error_reply(ARGV[1])", "redis.call(ARGV[1], ARGV[2])",
	}
	for i := range calls {
		f.Add(byte(i), `{"a":[1,2.5,null,"x\u00e9"]}`, "abc")
		f.Add(byte(i), "\x92\x01\x81\xa1a\xc0", "abc")
		f.Add(byte(i), ">!4bhi3sc0d", "\x01\x02\x03\x04abc\x00")
		f.Add(byte(i), "%5.2f%-10s%q%x", "12")
		f.Add(byte(i), "^(%w+)%s*[^a-]-%b()()%f[%W]$", "abc (def)")
	}
	f.Fuzz(func(t *testing.T, i byte, first, second string) {
		runTwice(t, "return {"+calls[int(i)%len(calls)]+"}", first, second)
	})
}
