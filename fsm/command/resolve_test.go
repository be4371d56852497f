package command

import (
	"strings"
	"testing"

	"redoubt/resp"
)

var table = NewTable()

func TestLookupIgnoresCase(t *testing.T) {
	table.Each(func(s *Spec) {
		container, sub, isSub := strings.Cut(s.Name, "|")
		args := words(container)
		if isSub {
			args = words(container, sub)
		}
		for _, change := range []func(string) string{strings.ToLower, strings.ToUpper, strings.ToTitle} {
			found := table.Lookup([]byte(change(container)))
			if isSub {
				found = found.Subcommand([]byte(change(sub)))
			}
			if found != s {
				t.Errorf("%s is not found as %s", s.Name, change(s.Name))
			}
		}
		if table.LookupArgs(args) != s {
			t.Errorf("%s is not found by its arguments", s.Name)
		}
	})
	for _, name := range []string{"", "nosuch", "get ", "get\x00", "config|get", strings.Repeat("get", 20), "ſet", "Key"} {
		if s := table.Lookup([]byte(name)); s != nil {
			t.Errorf("Lookup(%q) found %s", name, s.Name)
		}
	}
}

func TestLookupDoesNotAllocate(t *testing.T) {
	name := []byte("GetRange")
	if n := testing.AllocsPerRun(100, func() { table.Lookup(name) }); n > 0 {
		t.Errorf("Lookup allocates %v times", n)
	}
	args := words("SET", "key", "value")
	if n := testing.AllocsPerRun(100, func() { table.Resolve(args) }); n > 0 {
		t.Errorf("Resolve allocates %v times", n)
	}
}

func TestResolve(t *testing.T) {
	for _, test := range []struct{ line, name, errText string }{
		{"GET k", "get", ""},
		{"command", "command", ""},
		{"Command Count", "command|count", ""},
		{"config GET a b", "config|get", ""},
		{"GET", "", resp.WrongArity("get")},
		{"SET k", "", resp.WrongArity("set")},
		{"CONFIG", "", resp.WrongArity("config")},
		{"CONFIG GET", "", resp.WrongArity("config|get")},
		{"config nosuch", "", "ERR unknown subcommand 'nosuch'. Try CONFIG HELP."},
		{"nosuch a b", "", "ERR unknown command 'nosuch', with args beginning with: 'a' 'b' "},
	} {
		s, errText := table.Resolve(words(strings.Fields(test.line)...))
		if errText != test.errText || s != nil && s.Name != test.name || (s == nil) != (test.name == "") {
			t.Errorf("Resolve(%s) = %v, %q", test.line, s, errText)
		}
	}
}

// TestKeys uses all kinds of key specs, including those that the table does not use.
func TestKeys(t *testing.T) {
	one := []KeySpec{{Index: 1, Step: 1}}
	streams := []KeySpec{{Index: 1, Keyword: "STREAMS", Last: -1, Step: 1, Limit: 2}}
	counted := []KeySpec{{Index: 1, Step: 1}, {Index: 2, Counted: true, Step: 1}}
	last := []KeySpec{{Index: 1, Step: 1}, {Index: -2, Keyword: "STORE", Step: 1}}
	optional := []KeySpec{{Index: 1, Step: 1}, {Index: 6, Keyword: "STORE", Step: 1}}
	for _, test := range []struct {
		specs      []KeySpec
		line, want string
	}{
		{one, "get a", "a"},
		{one, "get", "error"},
		{[]KeySpec{{Index: 1, Last: -1, Step: 2}}, "mset a 1 b 2", "a b"},
		{[]KeySpec{{Index: 1, Last: -1, Step: 2}}, "mset a 1 b", "a b"},
		{[]KeySpec{{Index: 1, Last: -2, Step: 1}}, "blpop a b 0", "a b"},
		{[]KeySpec{{Index: 1, Last: 1, Step: 1}}, "lcs a b LEN", "a b"},
		{[]KeySpec{{Index: 2, Step: 1}, {Index: 3, Last: -1, Step: 1}}, "bitop and d a b", "d a b"},
		{streams, "xread COUNT 2 streams a b 0 0", "a b"},
		{streams, "xread COUNT 2", "error"},
		{optional, "georadius a store x y km STORE d", "a d"},
		{optional, "georadius a 0 0 1 km", "a"},
		{optional, "georadius a 0 0 1 km STORE", "a"},
		{[]KeySpec{{Index: -2, Keyword: "STORE", Step: 1}}, "georadius store x STORE d", "d"},
		{last, "sort store STORE a STORE b", "store b"},
		{last, "sort store a", "store"},
		{counted, "zunionstore d 2 a b WEIGHTS 1 2", "d a b"},
		{streams, "xread B STREAMS 0", "error"},
		{counted, "zunionstore d 0", "error"},
		{counted, "zunionstore d 3 a b", "error"},
		{counted, "zunionstore d -1 a", "error"},
		{counted, "zunionstore d x a", "error"},
		{counted, "zunionstore d 99999999999 a", "error"},
		{counted, "zunionstore d", "error"},
	} {
		keys, err := (&Spec{KeySpecs: test.specs}).Keys(words(strings.Fields(test.line)...))
		var got []string
		for _, key := range keys {
			got = append(got, string(key))
		}
		if err != nil {
			got = []string{"error"}
		}
		if strings.Join(got, " ") != test.want {
			t.Errorf("keys of %q: %q, want %q", test.line, got, test.want)
		}
	}
}

func FuzzResolve(f *testing.F) {
	for _, line := range []string{"get k", "object encoding k", "config nosuch", "mset a b c", "lcs a b", "memory usage k"} {
		f.Add(line)
	}
	f.Fuzz(func(t *testing.T, line string) {
		args := words(strings.Split(line, " ")...)
		s, errText := table.Resolve(args)
		if (s == nil) != (errText != "") {
			t.Fatalf("Resolve(%q) = %v, %q", args, s, errText)
		}
		if s != nil {
			if _, err := s.Keys(args); err != nil {
				t.Fatalf("%s was resolved but has no keys: %v", s.Name, err)
			}
		}
	})
}

func words(texts ...string) (args [][]byte) {
	for _, text := range texts {
		args = append(args, []byte(text))
	}
	return args
}
