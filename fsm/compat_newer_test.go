package fsm

import (
	"flag"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"redoubt/fsm/command"
	"redoubt/fsm/syntax"
	"redoubt/resp"
	"redoubt/resp/redistest"
)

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
	redis := startRedis(t)(2)
	for _, f := range newerFamilies {
		for seed := range uint64(*newerSeeds) {
			compareChanges(t, redis, seed, f.pipelines(t, seed))
		}
	}
}

func (f *newerFamily) pipelines(t *testing.T, seed uint64) (pipelines [][][][]byte) {
	rng := rand.New(rand.NewPCG(seed, 0))
	g := syntax.NewGenerator(rng, syntax.Config{
		Forms: slices.DeleteFunc(command.Forms(), func(form syntax.Form) bool { return !slices.Contains(strings.Fields(f.forms), form.Name) }),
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
	"ENTRY", "(1|2|3|4|5)", "GROUPS", "(g1|g1|g2)", "REFS", "(|KEEPREF|DELREF|ACKED|ACKED)")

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
	command.Each(func(s *command.Spec) {
		switch {
		case s.Name == "delifeq":
			compareRow(t, valkey, s)
		case s.Name == "xadd": // Redis 8.6 also has IDMP
		case newOptions[s.Name] != nil || s.Level == 3 && s.Class != command.Session:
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
	s := command.LookupArgs(args)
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

// hasReferenceOption reports whether an XADD has one of referenceWords before its id.
func hasReferenceOption(args [][]byte) bool {
	for rest := arguments(args[min(2, len(args)):]); len(rest) > 0; {
		switch {
		case rest.option("MAXLEN", 1), rest.option("MINID", 1):
			_ = rest.option("~", 1) || rest.option("=", 1)
			rest.next()
		case rest.option("LIMIT", 1):
			rest.next()
		case !rest.option("NOMKSTREAM", 0):
			return wordAmong(rest[0], referenceWords) >= 0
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
