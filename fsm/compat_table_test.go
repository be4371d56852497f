package fsm

import (
	"bytes"
	"flag"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"redoubt/fsm/command"
	"redoubt/fsm/registry"
	"redoubt/fsm/syntax"
	"redoubt/internal/slow"
	"redoubt/lab/commandgen"
	"redoubt/resp"
	"redoubt/resp/redistest"
)

// TestCompatTable compares every row of the table with Redis's description of the command:
// arity, flags, categories, tips, keys, group, release and arguments.
func TestCompatTable(t *testing.T) {
	redis := startRedis(t)(2)
	registry.Commands.Each(func(s *command.Spec) {
		if s.Since > comparedVersion || newOptions[s.Name] != nil {
			return // newer than the Redis version that is compared
		}
		if s.Group == "sentinel" {
			return // only Sentinel has them
		}
		compareRow(t, redis, s)
	})
}

func compareRow(t *testing.T, redis *redisConn, s *command.Spec) {
	// Redis describes these arguments in another way: with a group around a single argument,
	// without a group around several, not at all, as required although they are optional, or
	// with names that only programs see. It has no complexity for XREAD.
	otherwise := []string{"config|get", "command|getkeys", "command|getkeysandflags", "pfmerge", "xinfo|stream",
		"zinter", "zinterstore", "zunion", "zunionstore", "geohash", "geopos", "geosearch", "geosearchstore", "georadius", "georadiusbymember", "sort", "sort_ro", "psubscribe", "monitor", "lolwut", "bitop", "client|kill", "client|list", "cluster|setslot", "xgroup|setid", "xread", "migrate", "psync", "replconf", "sync"}
	for _, about := range []string{"INFO", "DOCS"} {
		command := words("COMMAND", about, s.Name)
		theirs := decodeReply(redis.pipeline(t, [][][]byte{command})[0])
		ours := decodeReply(AppendCommandReply(nil, 2, command, nil))
		describe := describeInfo
		if about == "DOCS" {
			describe = describeDocs
		} else if !s.Container() && !scriptsMayCall(s) { // see TestFlagNoScriptSaysWhatScriptsCannotCall
			info := theirs.([]any)[0].([]any)
			if flags := info[2].([]any); !slices.Contains(flags, any("noscript")) {
				info[2] = append(flags, "noscript")
			}
		}
		isKnown := about == "DOCS" && slices.Contains(otherwise, s.Name) || s.Name == "sort" // Redis does not say where the key of STORE is
		if r, o := describe(theirs), describe(ours); r != o && !isKnown {
			t.Errorf("COMMAND %s %s\nredis   %s\nredoubt %s", about, s.Name, r, o)
		}
	}
}

// decodeReply turns a RESP2 reply into string, int64, nil and []any.
func decodeReply(raw []byte) any {
	v, _ := decodeOne(raw)
	return v
}

func decodeOne(raw []byte) (v any, rest []byte) {
	end := bytes.Index(raw, []byte("\r\n"))
	line, rest := string(raw[1:end]), raw[end+2:]
	n, _ := strconv.Atoi(line)
	switch raw[0] {
	case ':':
		return int64(n), rest
	case '$':
		if n < 0 {
			return nil, rest
		}
		return string(rest[:n]), rest[n+2:]
	case '*':
		list := make([]any, max(n, 0))
		for i := range list {
			list[i], rest = decodeOne(rest)
		}
		return list, rest
	}
	return line, rest
}

// pairs reads a map, which is a flat array in RESP2.
func pairs(v any) map[string]any {
	list, _ := v.([]any)
	m := map[string]any{}
	for i := 0; i+1 < len(list); i += 2 {
		m[list[i].(string)] = list[i+1]
	}
	return m
}

// describeInfo omits the subcommands, which have their own rows, and the notes of key specs. It
// sorts everything that has no order.
func describeInfo(reply any) string {
	entry := reply.([]any)[0].([]any)
	for _, i := range []int{2, 6, 7} {
		slices.SortFunc(entry[i].([]any), func(a, b any) int { return strings.Compare(a.(string), b.(string)) })
	}
	var keys []any
	for _, k := range entry[8].([]any) {
		m := pairs(k)
		keys = append(keys, m["flags"], m["begin_search"], m["find_keys"])
	}
	return fmt.Sprint(entry[:8], keys, len(entry))
}

func describeDocs(reply any) string {
	m := pairs(reply.([]any)[1])
	for _, text := range []string{"summary", "complexity"} {
		if m[text] == "" || m[text] == nil {
			return "no " + text
		}
	}
	return fmt.Sprint(m["since"], m["group"], m["doc_flags"], m["deprecated_since"], m["replaced_by"], describeArguments(m["arguments"]))
}

// describeArguments omits the names that Redis generates for groups.
func describeArguments(v any) string {
	list, _ := v.([]any)
	var all []string
	for _, a := range list {
		m := pairs(a)
		kind := m["type"].(string)
		text := fmt.Sprint(m["name"], ":", kind, m["key_spec_index"], m["token"])
		if inner := m["arguments"]; inner != nil {
			text = fmt.Sprint(kind, m["token"], "(", describeArguments(inner), ")")
		}
		if flags, _ := m["flags"].([]any); flags != nil {
			text += fmt.Sprint(flags)
		}
		all = append(all, text)
	}
	return strings.Join(all, " ")
}

// TestCompatKeySpecs checks the reply of COMMAND INFO for each kind of key spec.
func TestCompatKeySpecs(t *testing.T) {
	redis := startRedis(t)(2)
	for _, name := range []string{"xread", "zunion", "zunionstore", "sintercard", "blpop", "smove", "pfmerge"} {
		s := registry.Commands.Lookup([]byte(name))
		reply := redis.pipeline(t, [][][]byte{words("COMMAND", "INFO", s.Name)})[0]
		theirs := decodeReply(reply).([]any)[0].([]any)
		ours := decodeReply(infoOf(s)).([]any)
		movable := func(flags any) bool { return slices.Contains(flags.([]any), any("movablekeys")) }
		r := fmt.Sprint(theirs[3:6], theirs[8], movable(theirs[2]))
		o := fmt.Sprint(ours[3:6], ours[8], movable(ours[2]))
		if r != o {
			t.Errorf("%s\nredis   %s\nredoubt %s", s.Name, r, o)
		}
	}
}

// Tests that compare commands and options that Redis 7.2 does not have with newer servers.

var newerSeeds = flag.Int("newer.seeds", 8, "runs of TestCompatNewerRandom for each family")

// newerFamily describes the random commands for one comparison.
type newerFamily struct {
	name    string
	version redistest.Version
	// forms are the commands that are generated from the table. They reach the errors.
	forms string
	// lines are templates, see fillTemplate. They use few values, so that they reach the effects.
	lines []string
}

// groupLines make streams with groups, and show them.
var groupLines = []string{
	"DEL a\nXADD a 1 f v\nXADD a 2 f v\nXADD a 3 f v\nXADD a 4 f v\nXADD a 5 f v\nXGROUP CREATE a g1 (0|0|2)\nXREADGROUP GROUP g1 c1 COUNT ENTRY STREAMS a >",
	"COPY a b REPLACE", "XGROUP CREATE KEY g2 (0|3|$)", "XREADGROUP GROUP GROUPS c1 COUNT ENTRY (NOACK||) STREAMS KEY >", "XACK KEY GROUPS ENTRY ENTRY",
	"XRANGE KEY - +\nXPENDING KEY GROUPS - + 100",
}

var releaseLines = []string{
	"XNACK KEY GROUPS (SILENT|FAIL|FATAL) IDS 2 ENTRY ENTRY (RETRYCOUNT 7||) (FORCE|)", "XNACK a g1 (SILENT|FAIL) (FORCE|) IDS 3 ENTRY ENTRY 9",
	"XREADGROUP GROUP GROUPS c2 (COUNT 1|COUNT 2|) CLAIM 50000 STREAMS KEY >", "XREADGROUP GROUP g1 (c1|c2) STREAMS a 0",
	"XCLAIM KEY GROUPS c2 50000 ENTRY ENTRY (JUSTID|)", "XAUTOCLAIM KEY GROUPS c1 50000 0 COUNT 2 (JUSTID|)",
	"XPENDING a g1\nXPENDING a g1 IDLE 50000 - + 100\nXPENDING a g1 - + 100 (c1|\"\")\nXINFO GROUPS a", "XGROUP DELCONSUMER KEY g1 (c1|c2)",
}

// producerLines use the id *. It is the same on both servers, because the last id of the streams is in the future.
var producerLines = []string{
	"DEL a\nXADD a 4102444800000-1 f v", "COPY a b REPLACE", "XINFO STREAM KEY", "XINFO STREAM a FULL", "XDEL KEY 4102444800000-ENTRY",
	"XADD KEY NOMKSTREAM IDMP (p|q|pp) ENTRY (||MAXLEN 2|MAXLEN 0|ACKED MAXLEN 1) * f VALUE", "XADD a NOMKSTREAM IDMP p ENTRY * f v",
	"XADD KEY IDMPAUTO (p|q) NOMKSTREAM * (f v|f v g w|g w f v|fv \"\"|f v f v)",
	"XADD KEY NOMKSTREAM (IDMP \"\" i|IDMP p \"\"|IDMPAUTO \"\"|IDMP p i IDMPAUTO p|IDMPAUTO p IDMP p i|IDMP p|IDMP p i) (*|5|5-*|x) f v",
	"XCFGSET KEY (IDMP-MAXSIZE 2|IDMP-MAXSIZE 3|) (IDMP-DURATION 100|IDMP-DURATION 7000|)", "XIDMPRECORD KEY (p|q) ENTRY 4102444800000-ENTRY",
}

var newerFamilies = []newerFamily{
	{"strings", redistest.Redis8, "set delex digest msetex get", []string{
		"SET KEY VALUE", "SET KEY VALUE (EX 9000|)", "DEL KEY", "RPUSH KEY x", "APPEND KEY (|1)", "DIGEST KEY", "PEXPIRETIME KEY",
		"SET KEY VALUE (IFEQ|IFNE) VALUE (GET|) (KEEPTTL|EX 7000|)", "SET KEY VALUE (GET|) (IFDEQ|IFDNE) HASH (KEEPTTL|)",
		"DELEX KEY (IFEQ|IFNE) VALUE", "DELEX KEY (IFDEQ|IFDNE) HASH", "DELEX KEY",
		"MSETEX 2 KEY VALUE KEY VALUE (NX|XX|) (KEEPTTL|EX 5000|PXAT 4102444800000|)",
	}},
	{"bits", redistest.Redis8, "bitop", []string{
		"SET (a|b|c) (1|abc|zzzzzzzzzzz|K)", "DEL (a|b|c)", "SETBIT (a|b|c) (3|32767|32768|70000) 1", "GET d",
		"BITOP (AND|OR|XOR|DIFF|DIFF1|ANDOR|ONE) (a|d|d|d) (a|b|c) (a|b|c|) (a|b|c|) (a|b|c|)",
	}},
	{"hashes", redistest.Redis8, "hscan", []string{"HSET KEY (1|2|novalues) VALUE", "DEL KEY", "HSCAN KEY 0 (NOVALUES|) (MATCH novalues|MATCH 1|) (NOVALUES|)"}},
	{"deletions", redistest.Redis8, "xadd xtrim xdelex xackdel", slices.Concat(groupLines, []string{
		"XDELEX KEY REFS IDS 2 ENTRY ENTRY", "XACKDEL KEY GROUPS REFS IDS 2 ENTRY ENTRY", "XACKDEL KEY GROUPS ACKED IDS 3 1 2 3",
		"XTRIM KEY (MAXLEN|MINID) ENTRY REFS", "XADD KEY REFS (MAXLEN|MINID) ENTRY 7-* f v", "XTRIM KEY (ACKED|DELREF) (MAXLEN|MINID) ~ ENTRY",
	})},
	{"claims", redistest.Redis8, "xlen", slices.Concat(groupLines, []string{
		// The idle times are far from each other and from the limits, because the clocks differ.
		"XCLAIM KEY GROUPS c1 0 (1 IDLE 300000|2 IDLE 900000|3 IDLE 100000|4 IDLE 700000|5 IDLE 500000) FORCE\n" +
			"XCLAIM a g1 c1 0 (1 IDLE 300000|2 IDLE 900000|3 IDLE 100000|4 IDLE 700000|5 IDLE 500000) FORCE",
		"XREADGROUP GROUP GROUPS (c1|c2) (COUNT 1|COUNT 2|) CLAIM (50000|400000) (NOACK|) STREAMS (a >|b >|a b > >|a b > 0)", // after an id, Redis 8.6 forgets CLAIM
		"XDEL KEY ENTRY", "XREAD (COUNT 2|) STREAMS a b + (+|0)",
	})},
	{"increx", redistest.Redis88, "increx", []string{
		"SET KEY (5|-7|1.5|x|inf|1e4932|-1e4932|NUMBER) (PXAT 4102444801000|)", "DEL KEY", "RPUSH KEY x", "PEXPIRETIME KEY", "GET KEY\nOBJECT ENCODING KEY",
		"INCREX KEY (|BYINT 3|BYINT -4) (|LBOUND 0|LBOUND 6) (|UBOUND 8|UBOUND -2) (SATURATE|) (PXAT 4102444800000|EXAT 1000|PERSIST||) (ENX||)",
		"INCREX KEY BYINT (NUMBER) LBOUND (NUMBER) UBOUND (NUMBER) (SATURATE|)", "INCREX KEY BYINT (NUMBER) (SATURATE|)",
		"INCREX KEY BYFLOAT (0.1|-2.5|1e4932|-1e4932) (|LBOUND 0.25|LBOUND inf|LBOUND -inf) (|UBOUND 3.3|UBOUND inf|UBOUND -1e4932) (SATURATE|) (EX 9000||)",
	}},
	{"releases", redistest.Redis88, "xnack", slices.Concat(groupLines, releaseLines, releaseLines)},
	{"producers", redistest.Redis8, "xcfgset xidmprecord", producerLines},
	{"valkey", redistest.Valkey9, "delifeq", []string{"SET KEY VALUE", "RPUSH KEY x", "DEL KEY", "DELIFEQ KEY VALUE", "SET KEY VALUE IFEQ VALUE (GET|)"}},
}

// newerUnsent lists what is not sent to the newer servers.
var newerUnsent = []struct {
	reason string
	is     func(args [][]byte) bool
}{
	{"SET with GET and a digest of a wrong length: Redis replies twice", func(args [][]byte) bool {
		return isCommand(args, "set") && hasOption(args, "GET") && (hasOption(args, "IFDEQ") || hasOption(args, "IFDNE"))
	}},
	{"cursors other than 0: Redis 8 reads them in another way", func(args [][]byte) bool { return isCommand(args, "hscan") && string(args[2]) != "0" }},
	{"XADD *: the ids are those of each server's clock", func(args [][]byte) bool { return isCommand(args, "xadd") && hasOption(args, "*") }},
	{"trimming with ~: it depends on the nodes of Redis's tree", func(args [][]byte) bool {
		return hasOption(args, "~") && (hasOption(args, "LIMIT") || !hasOption(args, "ACKED") && !hasOption(args, "DELREF"))
	}},
	{"short expiries: the clocks differ", func(args [][]byte) bool {
		for i := 1; i < len(args); i++ {
			if n, _ := resp.ParseInt(args[i]); wordAmong(args[i-1], []string{"EX", "PX", "EXAT", "PXAT"}) >= 0 && n > 0 && n < 1000 {
				return true
			}
		}
		return false
	}},
}

// TestCompatNewerRandom is TestCompatRandom for the newer commands.
func TestCompatNewerRandom(t *testing.T) {
	slow.Test(t)
	for _, f := range newerFamilies {
		t.Run(f.name, func(t *testing.T) {
			dial := startRedisVersion(t, f.version)
			conns, subscriber, sent := [...]*redisConn{dial(2), dial(3)}, dial(2), 0
			subscriber.subscribe(t)
			for seed := range uint64(*newerSeeds) {
				r := &comparison{t: t, proto: 2 + int(seed%2), redis: conns[seed%2], subscriber: subscriber, isNewer: true}
				pipelines := f.pipelines(t, seed)
				if d := r.run(pipelines); d != nil {
					t.Fatalf("RESP%d, seed %d. The shortest transcript that was found:\n\n%s\n%s", r.proto, seed, strings.Join(r.shrink(pipelines, d), "\n"), d.text)
				}
				sent += r.sent
			}
			t.Logf("%d commands", sent)
		})
	}
}

// TestNewerChangesAreOldCommands: a Redis 7.2 that executes the commands of all changes gets the
// same data.
func TestNewerChangesAreOldCommands(t *testing.T) {
	slow.Test(t)
	redis := startRedis(t)(2)
	newest := startRedisVersion(t, redistest.Redis88)(2)
	for _, f := range newerFamilies {
		redis := redis
		if f.name == "releases" || f.name == "producers" { // no old command has their effects
			redis = newest
		}
		for seed := range uint64(*newerSeeds) {
			compareChanges(t, redis, seed, f.pipelines(t, seed))
		}
	}
}

func (f *newerFamily) pipelines(t *testing.T, seed uint64) (pipelines [][][][]byte) {
	rng := rand.New(rand.NewPCG(seed, 0))
	g := commandgen.NewGenerator(rng, commandgen.Config{
		Forms: slices.DeleteFunc(registry.Commands.Forms(), func(form syntax.Form) bool { return !slices.Contains(strings.Fields(f.forms), form.Name) }),
		Keys:  []string{"a", "b"}, Databases: 1, OddShare: 0.6,
		Value:      func() string { return randomValue(rng) },
		DurationMs: func() int64 { return 1_000_000 },
		MomentMs:   func() int64 { return 4_102_444_800_000 },
	})
	for range 10 {
		var pipeline [][][]byte
		for len(pipeline) < 30 {
			args := g.Command()
			switch {
			case rng.IntN(3) > 0:
				pipeline = append(pipeline, parseTranscript(t, fillTemplate(rng, f.lines[rng.IntN(len(f.lines))]))...)
			case rng.IntN(10) == 0:
				pipeline = append(pipeline, append(words("COMMAND", "GETKEYSANDFLAGS"), args...))
			case !isUnsentToNewer(args):
				pipeline = append(pipeline, args)
			}
		}
		pipelines = append(pipelines, pipeline)
	}
	return pipelines
}

func isUnsentToNewer(args [][]byte) bool {
	for _, u := range newerUnsent {
		if u.is(args) {
			return true
		}
	}
	return false
}

// templateWords are the words of templates that stand for alternatives.
var templateWords = strings.NewReplacer("KEY", "(a|b)", "VALUE", `(1|11|"")`, "HASH", "(65cd25028f98f158|2D06800538D394C2)",
	"NUMBER", "9223372036854775807|-9223372036854775808|-1|4", "ENTRY", "(1|2|3|4|5)", "GROUPS", "(g1|g1|g2)", "REFS", "(|KEEPREF|DELREF|ACKED|ACKED)")

// fillTemplate replaces each "(a|b)" by one of its alternatives.
func fillTemplate(rng *rand.Rand, template string) (line string) {
	for rest := templateWords.Replace(template); rest != ""; {
		before, group, _ := strings.Cut(rest, "(")
		group, rest, _ = strings.Cut(group, ")")
		choices := strings.Split(group, "|")
		line += before + choices[rng.IntN(len(choices))]
	}
	return line
}

// TestCompatNewerTable is TestCompatTable for the newer commands.
func TestCompatNewerTable(t *testing.T) {
	redis, valkey := startRedisVersion(t, redistest.Redis8)(2), startRedisVersion(t, redistest.Valkey9)(2)
	newest := startRedisVersion(t, redistest.Redis88)(2)
	registry.Commands.Each(func(s *command.Spec) {
		switch {
		case s.Name == "delifeq":
			compareRow(t, valkey, s)
		case s.Since == "8.8.0", strings.HasPrefix(s.Since, "8.6."), s.Name == "xadd":
			compareRow(t, newest, s)
		case newOptions[s.Name] != nil || slices.Contains(strings.Fields("digest delex msetex xdelex xackdel"), s.Name):
			compareRow(t, redis, s)
		}
	})
}

// versionOfTranscript returns the server that a transcript is compared with. Its name may begin with
// that of a newer one.
func versionOfTranscript(path string) redistest.Version {
	switch prefix, _, _ := strings.Cut(filepath.Base(path), "_"); prefix {
	case "redis8":
		return redistest.Redis8
	case "valkey9":
		return redistest.Valkey9
	}
	return redistest.Redis72
}

// isNewer reports whether a command has a name or an option that the compared Redis does not know.
func isNewer(args [][]byte) bool {
	s := registry.Commands.LookupArgs(args)
	return s != nil && (s.Since > comparedVersion || newOptions[s.Name] != nil && newOptions[s.Name](args))
}

// newOptions has the old commands with options that the compared Redis does not know. Each function
// reports whether the arguments have such an option.
var newOptions = map[string]func(args [][]byte) bool{
	"bitop":      isNewBitOperation,
	"hscan":      hasNoValues,
	"set":        anyWordFrom(3, command.ConditionWords...),
	"xadd":       hasReferenceOption,
	"xread":      hasNewReadOption,
	"xreadgroup": hasNewReadOption,
	"xtrim":      anyWordFrom(2, referenceWords...),
}

// hasReferenceOption reports whether an XADD has IDMP, IDMPAUTO or one of referenceWords before its id.
func hasReferenceOption(args [][]byte) bool {
	for rest := arguments(args[min(2, len(args)):]); len(rest) > 0; {
		switch {
		case rest.option("MAXLEN", 1), rest.option("MINID", 1):
			_ = rest.option("~", 1) || rest.option("=", 1)
			rest.next()
		case rest.option("LIMIT", 1):
			rest.next()
		case !rest.option("NOMKSTREAM", 0):
			return wordAmong(rest[0], append([]string{"IDMP", "IDMPAUTO"}, referenceWords...)) >= 0
		}
	}
	return false
}

// hasNewReadOption reports whether an XREAD or XREADGROUP has the option CLAIM or the id +.
func hasNewReadOption(args [][]byte) bool {
	for rest := arguments(args[1:]); len(rest) > 0; {
		switch {
		case rest.option("CLAIM", 1):
			return true
		case rest.option("STREAMS", 1):
			return slices.ContainsFunc(rest[len(rest)/2:], func(id []byte) bool { return string(id) == "+" })
		case rest.option("GROUP", 2):
			rest = rest[2:]
		default: // NOACK, or COUNT, BLOCK or their number
			rest.next()
		}
	}
	return false
}

// anyWordFrom returns a function that reports whether one of the words is among the arguments from a
// position on.
func anyWordFrom(position int, words ...string) func(args [][]byte) bool {
	return func(args [][]byte) bool {
		return slices.ContainsFunc(args[min(position, len(args)):], func(arg []byte) bool { return wordAmong(arg, words) >= 0 })
	}
}

// versionDifferences has commands whose last reply differs between Redis 7.0 and 7.2. Of a long reply
// it has a part.
var versionDifferences = []struct{ commands, in70, in72 string }{
	{"ZINCRBY z 0.1 a", `"0.10000000000000001"`, `"0.1"`},
	{"ZINCRBY z 1e18 a", `"1e+18"`, `"1000000000000000000"`},
	{"ZADD z 0.1 a; ZSCAN z 0", `"0.10000000000000001"`, `"0.1"`},
	{`EVAL "return redis.call('ECHO', 0.1)" 0`, `"0.10000000000000001"`, `"0.1"`},
	{`EVAL "return redis.call('ECHO', -tonumber('0'))" 0`, `"-0"`, `"0"`},
	{`EVAL "return {double = 0.1}" 0`, `"0.10000000000000001"`, `"0.1"`},
	{`EVAL "return {double = 0/0}" 0`, `"-nan"`, `"nan"`},
	{`EVAL "redis.set_repl()" 0`, "requires two arguments", "requires one argument"},
	{`EVAL "return redis.call('BLPOP', 'l', 0)" 0`, "not allowed from script", "nil"},
	{`EVAL "return redis.call('BRPOP', 'l', 0)" 0`, "not allowed from script", "nil"},
	{`EVAL "return redis.call('BRPOPLPUSH', 'l', 'm', 0)" 0`, "not allowed from script", "nil"},
	{`RPUSH l a; EVAL "return redis.call('BLMOVE', 'l', 'm', 'LEFT', 'LEFT', 0)" 0`, "not allowed from script", `"a"`},
	{`EVAL "return redis.call('BZPOPMIN', 'z', 0)" 0`, "not allowed from script", "nil"},
	{`EVAL "return redis.call('BZPOPMAX', 'z', 0)" 0`, "not allowed from script", "nil"},
	{`EVAL "return redis.call('WAIT', 1, 0)" 0`, "not allowed from script", ":0"},
	{`EVAL "return redis.call('WAIT', 1, -1)" 0`, "not allowed from script", "timeout is negative"},
	{"BLPOP l 1e17", "-ERR timeout is", "timeout is out of range"},
	{"XADD s 1 a b; XREAD BLOCK 9223372036854775807 STREAMS s 0", `"1-0"`, "timeout is out of range"},
	{`RESTORE k 9223372036854775807 "\x00\x01b\n\x00\x16$\xb8\x91\xa6\xe3\x12\x83"; EXISTS k`, ":0", ":1"},
	{"XREAD STREAMS s t 0", "Unbalanced XREAD list", "Unbalanced 'xread' list"},
	{"XREADGROUP GROUP g c STREAMS s t 0", "an ID or '$'", "an ID or '>'"},
	{"XADD s 5 a b; XDEL s 5; XSETID s 4", "OK", "smaller than current max_deleted_entry_id"},
	{"XGROUP CREATE s g 0 MKSTREAM; XREADGROUP GROUP g c STREAMS s >; XGROUP CREATECONSUMER s g c", ":1", ":0"},
	{"XGROUP CREATE s g 0 MKSTREAM; XCLAIM s g c 0 1; XGROUP CREATECONSUMER s g c", ":1", ":0"},
	{"XGROUP CREATE s g 0 MKSTREAM; XAUTOCLAIM s g c 0 0; XGROUP CREATECONSUMER s g c", ":1", ":0"},
	{"XGROUP CREATE s g 5 MKSTREAM; XADD s MINID 5 1 a b; XINFO GROUPS s", `"lag" nil`, `"lag" :0`},
	{trimmedBeforeRead + "XINFO GROUPS s", `"lag" :2`, `"lag" :1`},
	{trimmedBeforeRead + "XREADGROUP GROUP g c STREAMS s >; XINFO GROUPS s", `"entries-read" :1 "lag" :1`, `"entries-read" :2 "lag" :0`},
	{"ACL SETUSER u; ACL DRYRUN u GET a", "This user has no", "User u has no"},
	{"ACL SETUSER u; ACL DRYRUN u COMMAND GETKEYS GET", "wrong number of arguments", "no permissions"},
	{"ACL SETUSER u; ACL GETUSER u", `["off"]`, `["off" "sanitize-payload"]`},
	{"ACL SETUSER u; ACL LIST", "default on nopass ~*", "default on nopass sanitize-payload ~*"},
	{"ACL SETUSER default -get; GET a", "this user has no permissions to run", "User default has no permissions to run"},
	{"ACL SETUSER default resetkeys; GET a", "one of the keys used", "No permissions to access a key"},
	{"ACL SETUSER default resetchannels; PUBLISH a b", "one of the channels used", "No permissions to access a channel"},
	{`ACL SETUSER default -get; EVAL "redis.call('GET', 'a')" 0`, "ERR The user executing the script can't run", "ERR ACL failure in script: User default has no"},
	{`ACL SETUSER default resetkeys; EVAL "redis.call('GET', 'a')" 0`, "can't access at least one", "ERR ACL failure in script: No permissions to access a key"},
	{`ACL SETUSER default resetchannels; EVAL "redis.call('PUBLISH', 'a', 'b')" 0`, "can't publish", "ERR ACL failure in script: No permissions to access a channel"},
}

const trimmedBeforeRead = "XGROUP CREATE s g 0 MKSTREAM ENTRIESREAD 0; XADD s 1 a b; XADD s MAXLEN 1 2 a b; "

// checkVersion checks the replies of a server that run starts anew for each pipeline.
func checkVersion(t *testing.T, is70 bool, run func(pipeline [][][]byte) (replies [][]byte)) {
	for _, d := range versionDifferences {
		want := d.in72
		if is70 {
			want = d.in70
		}
		replies := run(parseTranscript(t, strings.ReplaceAll(d.commands, "; ", "\n")))
		if got := showReply(replies[len(replies)-1]); !strings.Contains(got, want) {
			t.Errorf("7.0: %v: %s\n got %s\nwant %s", is70, d.commands, got, want)
		}
	}
}

func TestCommandsBehaveAsInRedis72(t *testing.T) {
	checkVersion(t, false, func(pipeline [][][]byte) [][]byte { return newSession(2, wallClock).run(t, pipeline) })
}

func TestCompatVersions(t *testing.T) {
	for _, v := range []redistest.Version{redistest.Redis70, redistest.Redis72} {
		t.Run(string(v), func(t *testing.T) {
			redis := startRedisVersion(t, v)(2)
			checkVersion(t, v == redistest.Redis70, func(pipeline [][][]byte) [][]byte {
				redis.pipeline(t, parseTranscript(t, "ACL SETUSER default +@all allkeys allchannels\nFLUSHALL"))
				return redis.pipeline(t, pipeline)
			})
		})
	}
}

// A client that has waited gets the errors of a new command.
func TestErrorsAfterWaiting(t *testing.T) {
	const group = "XGROUP CREATE s g $ MKSTREAM; XREADGROUP GROUP g c BLOCK 0 STREAMS s >"
	for _, c := range []struct{ before, then, want string }{
		{group, "DEL s", "a: -NOGROUP"},
		{group, "SET s x", "a: -WRONGTYPE"},
		{"DEL k; BLPOP k l 0", "SET k x; RPUSH l e", "a: -WRONGTYPE"},
		{group, "XGROUP DELCONSUMER s g c; XGROUP CREATECONSUMER s g c", "p: :1"}, // no change of the stream creates the consumer
	} {
		q := &queueWorld{t: t, store: newest(Config{}), waiting: map[string]waitingClient{}}
		send := func(client, commands string) {
			for _, args := range parseTranscript(t, strings.ReplaceAll(commands, "; ", "\n")) {
				q.send(client, 1, q.command(args))
				q.take()
			}
		}
		send("a", c.before)
		send("p", c.then)
		if !strings.Contains(q.out.String(), c.want) {
			t.Errorf("%s; %s\n got %s\nwant %s", c.before, c.then, &q.out, c.want)
		}
	}
}

// TestCompatUsers gives the same random rules to a user of Redis and to a user of redoubt. It
// compares which commands the two users may run.
func TestCompatUsers(t *testing.T) {
	slow.Test(t)
	dial := startRedis(t)
	runs := uint64(40)
	if testing.Short() {
		runs = 5
	}
	denied, asked := 0, 0
	for seed := range runs {
		seed += uint64(*compatSeed)
		rng := rand.New(rand.NewPCG(seed, 0))
		redis, ours := dial(2), newSession(2, wallClock)
		ask := func(pipeline [][][]byte) {
			t.Helper()
			theirs, mine := redis.pipeline(t, pipeline), ours.run(t, pipeline)
			for i := range pipeline {
				if string(theirs[i]) != string(mine[i]) {
					t.Fatalf("seed %d: %s\nredis   %s\nredoubt %s\nhis rules: %s", seed, quoteCommand(pipeline[i]),
						showReply(theirs[i]), showReply(mine[i]), ours.origin.users.Named("bob"))
				}
				if mine[i][0] == '$' {
					denied++
				}
			}
			asked += len(pipeline)
		}
		commands := randomRequests(rng)
		redis.pipeline(t, [][][]byte{words("ACL", "DELUSER", "bob")})
		ask([][][]byte{words("ACL", "SETUSER", "bob")})
		for range 30 {
			set := words("ACL", "SETUSER", "bob")
			for range 1 + rng.IntN(4) {
				set = append(set, []byte(randomRule(rng)))
			}
			pipeline := [][][]byte{set}
			for range 100 {
				pipeline = append(pipeline, append(words("ACL", "DRYRUN", "bob"), commands()...))
			}
			ask(pipeline)
			compareUser(t, redis.pipeline(t, [][][]byte{words("ACL", "GETUSER", "bob")})[0], ours.run(t, [][][]byte{words("ACL", "GETUSER", "bob")})[0])
		}
	}
	t.Logf("%d requests, %d%% of them denied", asked, 100*denied/asked)
}

func compareUser(t *testing.T, redis, ours []byte) {
	t.Helper()
	describe := func(reply []byte) string {
		u := pairs(decodeReply(reply))
		text := fmt.Sprint(u["flags"], u["passwords"], u["commands"], u["keys"], u["channels"])
		for _, s := range u["selectors"].([]any) {
			text += fmt.Sprint(pairs(s)["commands"], pairs(s)["keys"], pairs(s)["channels"])
		}
		return text
	}
	if r, o := describe(redis), describe(ours); r != o {
		t.Errorf("ACL GETUSER\nredis   %s\nredoubt %s", r, o)
	}
}

// comparedSpecs are the commands that both servers have.
func comparedSpecs() (specs []*command.Spec) {
	registry.Commands.Each(func(s *command.Spec) {
		if s.Since <= comparedVersion && s.Group != "sentinel" {
			specs = append(specs, s)
		}
	})
	return specs
}

func randomRule(rng *rand.Rand) string {
	pick := func(choices ...string) string { return choices[rng.IntN(len(choices))] }
	specs := comparedSpecs()
	name := specs[rng.IntN(len(specs))].Name
	pattern := pick("a*", "b", "*", "[ab]*", "news", "x y", "")
	switch rng.IntN(12) {
	case 0, 1:
		return pick("+", "-") + "@" + pick(command.NewTable().Categories()...) // without registered types
	case 2, 3:
		return pick("+", "-") + name
	case 4:
		return pick("+get|a", "+select|1", "+SELECT|0", "-select|1", "+nosuch", "-@nosuch", "+config|nosuch", "+get|a|b", "+config|get|a")
	case 5, 6:
		return pick("~", "%R~", "%W~", "%RW~", "%WR~", "%~", "%X~", "%R") + pattern
	case 7:
		return "&" + pattern
	case 8:
		var inner []string
		for range rng.IntN(4) {
			if rule := randomRule(rng); !strings.ContainsAny(rule, "()<>#!") && strings.HasPrefix(rule, "+") {
				inner = append(inner, rule)
			}
		}
		return "(" + strings.Join(append(inner, pick("~a*", "%R~b", "allkeys", "allchannels")), " ") + ")"
	case 9:
		return pick("on", "off", "nopass", "resetpass", ">secret", ">other", "#12", "reset", "clearselectors", "sanitize-payload")
	}
	return pick("allkeys", "resetkeys", "allchannels", "resetchannels", "+@all", "-@all", "allcommands", "nocommands", "", "nosuch")
}

// randomRequests returns a function that generates commands, including Session commands.
func randomRequests(rng *rand.Rand) func() [][]byte {
	g := commandgen.NewGenerator(rng, commandgen.Config{
		Forms: registry.Commands.Forms(), Keys: []string{"a", "a1", "b", "b1", "c"}, Databases: 3, OddShare: 0.1,
		Value: func() string { return "value" }, DurationMs: func() int64 { return 1000 }, MomentMs: func() int64 { return 1000 },
	})
	specs := comparedSpecs()
	return func() [][]byte {
		for {
			args := g.Command()
			if rng.IntN(3) == 0 {
				s := specs[rng.IntN(len(specs))]
				args = words(strings.Split(s.Name, "|")...)
				for len(args) < max(s.Arity, -s.Arity)+rng.IntN(2) {
					args = append(args, []byte([]string{"a", "news", "b", "1"}[rng.IntN(4)]))
				}
			}
			s := registry.Commands.LookupArgs(args)
			if s != nil && !isNewer(args) && !isUnsentRequest(s, args) {
				return args
			}
		}
	}
}

// isUnsentRequest: Redis does not find all keys of some commands. redoubt does, see optionKeys in package command.
func isUnsentRequest(s *command.Spec, args [][]byte) bool {
	if findsOwnKeys(s) {
		found, err := s.FindKeys(args)
		return err != nil || !slices.Equal(found, s.AccessedKeys(args))
	}
	return s.Name == "pfmerge" && len(args) == 2
}

// findsOwnKeys reports whether the row has keys that only the options of the command show.
func findsOwnKeys(s *command.Spec) bool {
	return slices.Contains([]string{"georadius", "georadiusbymember", "migrate", "sort", "xread", "xreadgroup"}, s.Name)
}

func isNewBitOperation(args [][]byte) bool {
	return len(args) > 1 && wordAmong(args[1], []string{"DIFF", "DIFF1", "ANDOR", "ONE"}) >= 0
}
