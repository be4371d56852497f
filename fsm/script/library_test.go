package script

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

func load(t testing.TB, m *Machine, source string) *Library {
	t.Helper()
	l, err := m.Load([]byte("#!lua name=lib\n" + source))
	if err != nil {
		t.Fatal(err)
	}
	return l
}

func callFunction(t testing.TB, m *Machine, l *Library, name string, args ...string) string {
	t.Helper()
	var keys [][]byte
	for _, arg := range args {
		keys = append(keys, []byte(arg))
	}
	reply, err := m.CallFunction(l, name, keys, nil, &testHost{}, 2, nil)
	if err != nil {
		t.Fatal(err)
	}
	return string(reply)
}

func TestLoadDescribesTheLibrary(t *testing.T) {
	l := load(t, New(testLimits), `
		redis.register_function('plain', function() end)
		redis.register_function{function_name='named', callback=function() end, description='does nothing', flags={'no-writes', 'allow-stale'}}`)
	if l.Name != "lib" || l.Engine != "LUA" || len(l.Functions) != 2 {
		t.Fatalf("got %+v", l)
	}
	if f := l.Functions[0]; f.Name != "plain" || f.HasDescription || f.Flags != 0 {
		t.Errorf("got %+v", f)
	}
	if f := l.Functions[1]; f.Name != "named" || f.Description != "does nothing" || strings.Join(f.Flags.Names(), " ") != "no-writes allow-stale" {
		t.Errorf("got %+v", f)
	}
}

// In Redis, a second call sees variables that the first one has changed. redoubt cannot allow this,
// because a snapshot does not contain them.
func TestCallsDoNotChangeTheLibrary(t *testing.T) {
	m := New(testLimits)
	l := load(t, m, `
		local count, seen = 0, {}
		redis.register_function('next', function(keys)
			count = count + 1
			seen[#seen + 1] = keys[1]
			return {count, #seen, keys[1]}
		end)`)
	for range 3 {
		if got, want := callFunction(t, m, l, "next", "k"), "*3\r\n:1\r\n:1\r\n$1\r\nk\r\n"; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

// testdata/libraries.txt contains libraries, each with two replies of Redis 7.0.15: to FUNCTION
// LOAD, and to a call of the library's function f.
func TestLibrariesAsRedisLoadsThem(t *testing.T) {
	const name = "testdata/libraries.txt"
	text, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	var redis *redisConn
	if *rewrite {
		redis = startRedis(t)(2)
	}
	m := New(testLimits)
	var written strings.Builder
	for _, entry := range readEntries(string(text)) {
		if *rewrite && entry.source != "" {
			redis.do(t, "FUNCTION", "FLUSH")
			entry.replies[0] = string(redis.do(t, "FUNCTION", "LOAD", entry.source))
			entry.replies[1] = string(redis.do(t, "FCALL", "f", "1", "key", "arg"))
			if strings.HasPrefix(entry.replies[1], "-ERR Function not found") {
				entry.replies[1] = entry.replies[0]
			}
		}
		entry.write(&written)
		if entry.source == "" {
			continue
		}
		l, err := m.Load([]byte(entry.source))
		if err != nil {
			if got := "-" + err.Error() + "\r\n"; got != entry.replies[0] {
				t.Errorf("%s\n got %q\nwant %q", entry.source, got, entry.replies[0])
			}
			continue
		}
		if l.function("f") == nil {
			continue
		}
		got, err := m.CallFunction(l, "f", [][]byte{[]byte("key")}, [][]byte{[]byte("arg")}, &testHost{}, 2, nil)
		if string(got) != entry.replies[1] || err != nil {
			t.Errorf("%s\n got %q, %v\nwant %q", entry.source, got, err, entry.replies[1])
		}
	}
	if *rewrite {
		if err := os.WriteFile(name, []byte(written.String()), 0o666); err != nil {
			t.Fatal(err)
		}
	}
}

func TestALibraryThatEndsNearItsLimitLoadsOrGetsAnError(t *testing.T) {
	const code = "#!lua name=l\nfor i=1,%d do local s=('x'):rep(1000) end redis.register_function('f', function() end)"
	hasLoaded, hasFailed := false, false
	for rounds := range 400 {
		_, err := New(Limits{}).LoadNew(fmt.Appendf(nil, code, rounds), 200<<10)
		hasLoaded, hasFailed = hasLoaded || err == nil, hasFailed || err != nil
	}
	if !hasLoaded || !hasFailed {
		t.Errorf("one has loaded: %v; one has failed: %v", hasLoaded, hasFailed)
	}
}

func TestALoadAfterACallCostsAsMuchAsTheFirst(t *testing.T) {
	for _, work := range []string{
		"for i = 1, 3000 do redis.register_function('f' .. i, function() end) end",
		"local s = ('1'):rep(700) for i = 1, 100 do local x = s + 1 end",
		"local t, s = {}, ('x'):rep(1e5) for i = 1, 100 do t[s] = i end",
	} {
		limits := testLimits
		limits.Instructions, limits.Surcharges = 1<<30, true
		m := New(limits)
		l := load(t, m, "local n = 0 redis.register_function('f', function() n = n + 1 end) "+work)
		if _, err := m.LoadNew(l.Code, 0); err != nil {
			t.Fatal(err)
		}
		first := m.LoadInstructions()
		callFunction(t, m, l, "f")
		if paid := limits.Instructions - m.InstructionsLeft(); paid < first*9/10 || paid > first*11/10 {
			t.Errorf("%s: the first load costs %d, and the call %d", work, first, paid)
		}
	}
}
