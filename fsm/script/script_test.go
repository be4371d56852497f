package script

import (
	"bytes"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
)

var rewrite = flag.Bool("rewrite", false, "write the replies of redis-server into testdata")

var testLimits = Limits{Instructions: 100_000_000, MemoryBytes: 256 << 20}

// testHost implements the commands that the scripts in testdata run, with the replies of Redis.
type testHost struct {
	logged []string
}

// prepared contains the commands that bring Redis into the same state as testHost.
var prepared = []string{"FLUSHALL", "SET text abc", "HSET hash a 1", "ZADD zset 1.5 a", "SADD set a"}

func (h *testHost) Call(args [][]byte, proto int, _ int64) (reply []byte, instructions int64) {
	return h.answer(args, proto), 0
}

func (h *testHost) answer(args [][]byte, proto int) []byte {
	replies := map[string][2]string{
		"ping":              {"+PONG\r\n", "+PONG\r\n"},
		"get text":          {"$3\r\nabc\r\n", "$3\r\nabc\r\n"},
		"get missing":       {"$-1\r\n", "_\r\n"},
		"strlen text":       {":3\r\n", ":3\r\n"},
		"incr hash":         {"-WRONGTYPE Operation against a key holding the wrong kind of value\r\n", "-WRONGTYPE Operation against a key holding the wrong kind of value\r\n"},
		"hgetall hash":      {"*2\r\n$1\r\na\r\n$1\r\n1\r\n", "%1\r\n$1\r\na\r\n$1\r\n1\r\n"},
		"zscore zset a":     {"$3\r\n1.5\r\n", ",1.5\r\n"},
		"smembers set":      {"*1\r\n$1\r\na\r\n", "~1\r\n$1\r\na\r\n"},
		"mget text missing": {"*2\r\n$3\r\nabc\r\n$-1\r\n", "*2\r\n$3\r\nabc\r\n_\r\n"},
	}
	command := string(bytes.ToLower(bytes.Join(args, []byte(" "))))
	if value, isEcho := strings.CutPrefix(command, "echo "); isEcho {
		return fmt.Appendf(nil, "$%d\r\n%s\r\n", len(value), value)
	}
	if reply, ok := replies[command]; ok {
		return []byte(reply[proto-2])
	}
	return []byte("-ERR Unknown Redis command called from script\r\n")
}

func (h *testHost) MayCall(args [][]byte) (allowed, exists bool, instructions int64) {
	return string(args[0]) != "flushall", string(args[0]) != "nosuch", 0
}

func (h *testHost) Log(level int, message string) {
	h.logged = append(h.logged, strconv.Itoa(level)+" "+message)
}

func (h *testHost) Seed() uint32 { return 7 }

func (h *testHost) MemoryLeft() int64 { return 1 << 62 }

// Compile is CompileWithin without a bound.
func (m *Machine) Compile(sha string, body []byte) (*Program, error) {
	return m.CompileWithin(sha, body, func(int) {})
}

// eval runs a script with an empty list of keys.
func eval(t testing.TB, m *Machine, source string, proto int, args ...string) string {
	t.Helper()
	p, err := m.Compile(SHA1([]byte(source)), []byte(source))
	if err != nil {
		return "-" + err.Error() + "\r\n"
	}
	var list [][]byte
	for _, arg := range args {
		list = append(list, []byte(arg))
	}
	reply, err := m.Run(p, nil, list, &testHost{}, proto, nil)
	if err != nil {
		t.Errorf("%.1000s: %v", source, err)
	}
	return string(reply)
}

// The files in testdata/scripts contain scripts, each followed by the replies of Redis 7.2 in
// RESP2 and in RESP3. If the two are equal, the second is omitted.
func TestScriptsAsRedisRunsThem(t *testing.T) {
	names, err := filepath.Glob("testdata/scripts/*.txt")
	if err != nil || len(names) == 0 {
		t.Fatal(names, err)
	}
	var redis [2]*redisConn
	if *rewrite {
		dial := startRedis(t)
		redis = [2]*redisConn{dial(2), dial(3)}
		for _, command := range prepared {
			redis[0].do(t, strings.Fields(command)...)
		}
	}
	for _, name := range names {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		var written strings.Builder
		m := New(testLimits)
		for _, entry := range readEntries(string(text)) {
			if *rewrite && entry.source != "" {
				for i := range redis {
					entry.replies[i] = string(redis[i].do(t, "EVAL", script(entry.source), "0"))
				}
			}
			entry.write(&written)
			for i, want := range entry.replies {
				if entry.source == "" {
					break
				}
				if got := eval(t, m, script(entry.source), i+2); got != want {
					t.Errorf("%s: RESP%d: %s\n got %q\nwant %q", name, i+2, entry.source, got, want)
				}
			}
		}
		if *rewrite {
			if err := os.WriteFile(name, []byte(written.String()), 0o666); err != nil {
				t.Fatal(err)
			}
		}
	}
}

// entry is a script with its replies in RESP2 and RESP3, or a comment.
type entry struct {
	comment string
	source  string
	replies [2]string
}

// prelude makes a script show all results of an expression, or its error.
const prelude = `
local function text(v)
	if type(v) == 'number' then return string.format('%.17g', v) end
	if type(v) == 'string' then return "'" .. v .. "'" end
	if type(v) ~= 'table' then return v == cjson.null and 'null' or type(v) == 'boolean' and tostring(v) or type(v) end
	local all = {}
	for k, e in pairs(v) do all[#all + 1] = text(k) .. '=' .. text(e) end
	table.sort(all)
	return '{' .. table.concat(all, ' ') .. '}'
end
local function show(isDone, ...)
	local all = {}
	for i = 1, select('#', ...) do all[i] = text((select(i, ...))) end
	return (isDone and '' or 'error: ') .. table.concat(all, ', ')
end
return show(pcall(function() return `

// script returns the source of a line in testdata. A line that begins with = contains an
// expression.
func script(line string) string {
	if expression, ok := strings.CutPrefix(line, "= "); ok {
		return prelude + expression + " end))"
	}
	return line
}

// readEntries parses lines. A line is "# comment", or a script in which \n means a new line,
// followed by a tab and the replies with Go's escapes.
func readEntries(text string) (entries []*entry) {
	seen := 0 // replies of the last script
	for line := range strings.Lines(text) {
		line = strings.TrimSuffix(line, "\n")
		switch quoted, isReply := strings.CutPrefix(line, "\t"); {
		case isReply:
			reply, err := strconv.Unquote(`"` + strings.ReplaceAll(quoted, `"`, `\"`) + `"`)
			if err != nil {
				panic(line)
			}
			for ; seen < 2; seen++ {
				entries[len(entries)-1].replies[seen] = reply
			}
			seen = 1
		case line == "" || strings.HasPrefix(line, "#"):
			entries = append(entries, &entry{comment: line})
		default:
			entries = append(entries, &entry{source: strings.ReplaceAll(line, "⏎", "\n")})
			seen = 0
		}
	}
	return entries
}

func (e *entry) write(to *strings.Builder) {
	if e.source == "" {
		to.WriteString(e.comment + "\n")
		return
	}
	to.WriteString(strings.ReplaceAll(e.source, "\n", "⏎") + "\n")
	for i, reply := range e.replies {
		if i == 0 || reply != e.replies[0] {
			quoted := strconv.Quote(reply)
			to.WriteString("\t" + strings.ReplaceAll(quoted[1:len(quoted)-1], `\"`, `"`) + "\n")
		}
	}
}

func TestClockCountsInstructions(t *testing.T) {
	m := New(testLimits)
	if got := eval(t, m, "local start = os.clock() while os.clock() < start + 0.01 do end return {start < 0.001, os.clock() < 0.02}", 2); got != "*2\r\n:1\r\n:1\r\n" {
		t.Errorf("got %q", got)
	}
}

func TestNothingSurvivesAScript(t *testing.T) {
	m := New(testLimits)
	for _, test := range []struct{ first, then, want string }{
		{"cjson.encode_max_depth(5)", "return cjson.encode_max_depth()", ":1000\r\n"},
		{"cjson.encode_number_precision(3)", "return cjson.encode(1/3)", "$16\r\n0.33333333333333\r\n"},
		{"math.randomseed(1)", "return tostring(math.random())", eval(t, New(testLimits), "return tostring(math.random())", 2)},
		{"redis.setresp(3)", "return redis.call('get', 'missing') == false", ":1\r\n"},
		{"KEYS[1] = 'x'", "return #KEYS", ":0\r\n"},
		{"KEYS.x = 1 ARGV.x = 1", "return {KEYS.x or 5, ARGV.x or 5}", "*2\r\n:5\r\n:5\r\n"},
	} {
		eval(t, m, test.first, 2)
		if got := eval(t, m, test.then, 2); got != test.want {
			t.Errorf("%s after %s: got %q, want %q", test.then, test.first, got, test.want)
		}
	}
}
