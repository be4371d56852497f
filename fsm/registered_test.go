package fsm

import (
	"bufio"
	"bytes"
	"cmp"
	"flag"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"redoubt/fsm/command"
	"redoubt/fsm/datatype"
	"redoubt/fsm/registry"
	"redoubt/fsm/syntax"
	"redoubt/internal/slow"
	"redoubt/lab/commandgen"
	"redoubt/resp/redistest"
)

// TestRegisteredTypes takes each type of package registry through all that the engine does with a value. For one type:
//
//	go test ./fsm -run TestRegisteredTypes/bloom
func TestRegisteredTypes(t *testing.T) {
	slow.Test(t)
	for _, dataType := range registry.Types {
		t.Run(dataType.Group, func(t *testing.T) {
			if (dataType.Info == "") == (dataType.Text == "") || dataType.Example == "" {
				t.Fatal("a type needs Example, and either Info or Text")
			}
			seed := cmp.Or(*compatSeed, rand.Uint64())
			t.Logf("replay with -compat.seed=%d", seed)
			for _, part := range []struct {
				name string
				run  func(*typeTest)
			}{
				{"description", (*typeTest).description},
				{"transcripts", (*typeTest).transcripts},
				{"undo, cold values, snapshots and the feed", (*typeTest).randomCommands},
				{"DUMP, export and import", (*typeTest).dumps},
				{"COPY", (*typeTest).copying},
				{"damaged dumps", (*typeTest).damagedDumps},
				{"commands of other types", (*typeTest).otherCommands},
				{"large sizes", (*typeTest).largeSizes},
				{"the pool", (*typeTest).pool},
				{"rights", (*typeTest).rights},
			} {
				t.Run(part.name, func(t *testing.T) { part.run(newTypeTest(t, dataType, seed)) })
			}
		})
	}
}

type typeTest struct {
	*testing.T
	dataType *datatype.Type
	rng      *rand.Rand
	forms    []syntax.Form // of the type
}

func newTypeTest(t *testing.T, dataType *datatype.Type, seed uint64) *typeTest {
	forms := slices.DeleteFunc(registry.Commands.Forms(), func(f syntax.Form) bool { return f.Group != dataType.Group })
	return &typeTest{t, dataType, rand.New(rand.NewPCG(seed, 0)), forms}
}

func isOfRegisteredType(args [][]byte) bool {
	spec := registry.Commands.Lookup(args[0])
	return spec != nil && registry.OfGroup(spec.Group) != nil
}

// generator returns a function that makes commands of the forms.
func (t *typeTest) generator(forms []syntax.Form, oddShare float64, keys ...string) func() Command {
	g := commandgen.NewGenerator(t.rng, commandgen.Config{
		Forms: forms, Keys: keys, Databases: 1, OddShare: oddShare,
		Value:      func() string { return randomValue(t.rng) },
		DurationMs: func() int64 { return 1e9 },
		MomentMs:   func() int64 { return 1e13 },
	})
	return func() Command {
		args := g.Make(&forms[t.rng.IntN(len(forms))])
		return Command{Proto: 2 + t.rng.IntN(2), Spec: registry.Commands.LookupArgs(args), Args: args}
	}
}

func (t *typeTest) example(key string, bytes int) Command {
	return commandIn(0, "EVAL", t.dataType.Example, "1", key, fmt.Sprint(bytes))
}

// exampleKeys have values in their page, in one block and in several blocks. One name is too long for a page.
var exampleKeys = []string{"small", "medium", "large", strings.Repeat("k", 1500)}

func (t *typeTest) examples() (all []Command) {
	for i, bytes := range []int{200, 6000, 100_000, 200} {
		all = append(all, t.example(exampleKeys[i], bytes))
	}
	return all
}

func (t *typeTest) withExamples(s *Store) *Store {
	for _, c := range t.examples() {
		t.must(s, c)
	}
	return s
}

func (t *typeTest) must(s *Store, c Command) string {
	t.Helper()
	reply := applyAlone(s, c)
	if reply[0] == '-' {
		t.Fatalf("%.200s: %s", quoteCommand(c.Args), reply)
	}
	return reply
}

// payloads returns the DUMP of each key.
func payloads(s *Store) map[string]string {
	all := map[string]string{}
	for _, key := range decodeReply(s.ReadBatch(commandsOf("KEYS *"), 1, nil)).([]any) {
		all[key.(string)] = decodeReply(s.ReadBatch([]Command{commandIn(0, "DUMP", key.(string))}, 1, nil)).(string)
	}
	return all
}

func (t *typeTest) wantSame(what string, got, want map[string]string) {
	t.Helper()
	for key := range want {
		if got[key] != want[key] {
			t.Fatalf("%s: the key %.20q has %.200q, want %.200q", what, key, got[key], want[key])
		}
	}
	if len(got) != len(want) {
		t.Fatalf("%s: %d keys, want %d", what, len(got), len(want))
	}
}

func (t *typeTest) description() {
	d := t.dataType
	if !d.Kind.IsRegistered() || registry.OfKind(d.Kind) != d || registry.Named(d.Name) != d {
		t.Error("the Kind is below 8, or another type has the Kind or the Name: see grep -r Kind: fsm/types")
	}
	if !regexp.MustCompile(`^[-\w]{9}$`).MatchString(d.Name) || d.Title == "" {
		t.Fatal("the Name has not nine characters, or the Title is missing")
	}
	for _, form := range t.forms {
		if names := commandgen.Unmakeable(&form); names != nil {
			t.Fatalf("%s: Samples lacks %q", form.Name, names)
		}
	}
	s := t.withExamples(newest(Config{}))
	for line, want := range map[string]string{
		"TYPE large": "+" + d.Name, "SCAN 0 MATCH l* TYPE " + d.Name: "large", "OBJECT ENCODING small": "raw",
	} {
		if reply := t.must(s, commandsOf(line)[0]); !strings.Contains(reply, want) {
			t.Errorf("%s replies %q, want %s", line, reply, want)
		}
	}
	reply := decodeReply([]byte(t.must(s, commandIn(0, cmp.Or(d.Info, d.Text), "large"))))
	_, isLength := reply.(int64)
	if pairs, _ := reply.([]any); d.Info != "" && !isLength && (len(pairs) == 0 || len(pairs)%2 != 0) {
		t.Errorf("%s replies %q, and neither pairs nor a number", d.Info, pairs)
	}
	if text, _ := reply.(string); d.Text != "" && text == "" {
		t.Errorf("%s replies %q, and not a text", d.Text, reply)
	}
}

// eachTranscript calls run for the files testdata/*.txt of the package. They are like those of TestTranscripts.
func (t *typeTest) eachTranscript(run func(path string)) {
	paths, _ := filepath.Glob("types/" + t.dataType.Group + "/testdata/*.txt")
	if len(paths) == 0 {
		t.Fatalf("fsm/types/%s/testdata has no transcript", t.dataType.Group)
	}
	for _, path := range paths {
		run(path)
	}
}

func (t *typeTest) transcripts() {
	t.eachTranscript(func(path string) { runTranscript(t.T, path) })
}

// randomCommands gives the same commands to a store in memory, and to one whose values are cold and that often restarts.
// A third one follows the feed.
func (t *typeTest) randomCommands() {
	warm, cold, follower := newest(Config{}), newest(withColdValues(Config{})), newest(Config{})
	feed, effects := &heard{}, checkEffectsOf(t, newest(Config{}))
	cold.Listen(feed)
	apply := func(c Command) {
		before := warm.space.Digest()
		executeAlone(warm, undone(warm, []Command{c, c}))
		executeAlone(cold, undone(cold, []Command{c, c}))
		if warm.space.Digest() != before {
			t.Fatalf("%.200s is not undone", quoteCommand(c.Args))
		}
		a, b := applyAlone(warm, c), applyAlone(cold, c)
		if a != b || warm.Hash() != cold.Hash() || c.Class() == command.Read && warm.space.Digest() != before {
			t.Fatalf("%.200s: the replies are %.200q and %.200q, or a state is wrong", quoteCommand(c.Args), a, b)
		}
		effects.apply(effects.leader.Index()+1, entryOf(1000, 1, c))
		for _, change := range feed.changes {
			if change.Command == nil {
				continue
			}
			fed := Command{Proto: 2, Spec: registry.Commands.LookupArgs(change.Command), Args: change.Command}
			if reply := applyAlone(follower, fed); reply[0] == '-' && a[0] != '-' {
				t.Fatalf("the follower of the feed replies %q to %.200s", reply, quoteCommand(fed.Args))
			}
		}
		feed.changes = nil
		for cold.Spill() {
		}
	}
	keys := append([]string{"a", "b"}, exampleKeys...)
	next := t.generator(t.forms, 0.1, keys...)
	for range runsOf(20) {
		apply(commandIn(0, "FLUSHALL"))
		for _, c := range t.examples() {
			apply(c)
		}
		view, before := warm.View(), payloads(warm)
		for range 150 {
			apply(next())
			if t.rng.IntN(20) == 0 {
				to := pickOf(t.rng, keys...)
				apply(commandIn(0, pickOf(t.rng, "RENAME", "COPY", "DEL"), pickOf(t.rng, keys...), to))
				// The feed has a COPY as RESTORE, and a restored t-digest compresses at other moments than its original.
				if payload, ok := payloads(warm)[to]; ok && t.dataType.Group == "tdigest" {
					apply(commandIn(0, "RESTORE", to, "0", payload, "REPLACE"))
				}
			}
		}
		t.wantSame("a view", payloads(view), before)
		warm.EndView(view)
		t.wantSame("the follower of the feed", payloads(follower), payloads(warm))
		checkStore(t, warm)
		checkStore(t, cold)
		cold = restored(t, cold)
		cold.Listen(feed)
	}
}

func (t *typeTest) dumps() {
	s := t.withExamples(newest(Config{}))
	next := t.generator(t.forms, 0, append([]string{"a", "b", "c"}, exampleKeys[:2]...)...)
	for range 500 {
		applyAlone(s, next())
	}
	want, copies := payloads(s), newest(withColdValues(Config{}))
	for key, payload := range want {
		t.must(copies, commandIn(0, "RESTORE", key, "0", payload))
		c := &call{store: &s.executor}
		r := c.lookup([]byte(key))
		if counted := c.registeredPayloadBytes(&r); len(payload) > counted {
			t.Errorf("a payload of %d bytes counts as %d", len(payload), counted)
		}
	}
	for copies.Spill() {
	}
	checkStore(t, copies)
	t.wantSame("RESTORE", payloads(copies), want)

	var file bytes.Buffer
	err := copies.WriteRDB(RDBOptions{}, func(piece []byte) error {
		_, err := file.Write(piece)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	t.wantSame("an RDB file", payloads(load(t.T, file.Bytes())), want)
}

// damagedDumps have a right checksum. RESTORE refuses them, or the commands work with the result. A panic fails the test.
func (t *typeTest) damagedDumps() {
	s := storeWithHeap(Config{}, 100, 0)
	t.must(s, t.example("k2", 100))
	next := t.generator(t.forms, 0, "k2")
	for range 20 {
		applyAlone(s, next())
	}
	if applyAlone(s, commandIn(0, "EXISTS", "k2")) == ":0\r\n" { // a command has removed it
		t.must(s, t.example("k2", 100))
	}
	intact := payloadOfKey(s, "k2")
	for range 100 * runsOf(30) {
		payload := []byte(intact)
		const footBytes = 10
		at := t.rng.IntN(len(payload) - footBytes)
		switch t.rng.IntN(5) {
		case 0:
			payload = slices.Delete(payload, at, len(payload)-footBytes)
		case 1: // if it hits a short number, that becomes a long one
			number := pickOf(t.rng, "\x80\x7f\xff\xff\xff", "\x80\xff\xff\xff\xff", "\x81\xff\xff\xff\xff\xff\xff\xff\xff")
			payload = slices.Replace(payload, at, at+1, []byte(number)...)
		default:
			payload[at] = pickOf(t.rng, 0, 1, 0x3f, 0x7f, 0xff, byte(t.rng.Uint32()))
		}
		if t.withinMemory(s, commandIn(0, "RESTORE", "k2", "0", withVersion(string(payload), 10), "REPLACE"))[0] == '-' {
			continue
		}
		for range 10 {
			t.withinMemory(s, next())
		}
		t.withinMemory(s, commandIn(0, "DUMP", "k2"))
	}
	checkStore(t, s)
}

// withinMemory executes a command on a store with a heap of 100 MB.
func (t *typeTest) withinMemory(s *Store, c Command) (reply string) {
	if c.Class() == command.Write && s.MemoryIsFull() {
		t.must(s, commandIn(0, "FLUSHALL"))
	}
	if bytes := allocatedBy(func() { reply = applyAlone(s, c) }); bytes > 100<<20 {
		t.Fatalf("%.300s allocates %d MB", quoteCommand(c.Args), bytes>>20)
	}
	return reply
}

// largeSizes gives each argument in turn numbers that would take much memory.
func (t *typeTest) largeSizes() {
	needsValuesInPages(t.T)
	s := storeWithHeap(Config{}, 100, 0)
	next := t.generator(t.forms, 0, "a", "b")
	for range 20 * runsOf(30) {
		c := next()
		for range 1 + t.rng.IntN(2) {
			size := pickOf(t.rng, "30000", "5000000", "1000000000", "4294967295", "9223372036854775807", "1e-9", "1e-300")
			c.Args[1+t.rng.IntN(len(c.Args)-1)] = []byte(size)
		}
		t.withinMemory(s, c)
		for range 3 {
			t.withinMemory(s, next())
		}
		if t.rng.IntN(3) == 0 {
			t.must(s, commandIn(0, "FLUSHALL"))
		}
	}
}

// The undo saves each write into a long value, and that takes far more memory than the written bytes.
func TestOneCommandWithVeryManyWritesFitsIntoTheHeap(t *testing.T) {
	needsValuesInPages(t)
	slow.Test(t)
	for _, test := range []struct {
		create, change string
		repeated       string // %d counts from 0
		times          int
	}{
		{"CMS.INITBYDIM k 1 2000000", "CMS.INCRBY k", " %d 1", 1},
		{"CMS.INITBYDIM k 1000 50", "CMS.INCRBY k", " %d 1", 20_000},
		{"BF.RESERVE k 1e-9 100000", "BF.MADD k", " %d", 40_000},
		{"SETRANGE k 200000 x", "BITFIELD k", " SET u8 #%d 1", 150_000},
	} {
		t.Run(test.create, func(t *testing.T) {
			line := []byte(test.change)
			for i := range test.times {
				line = fmt.Appendf(line, test.repeated, i)
			}
			s, tt := storeWithHeap(Config{}, 100, 0), &typeTest{T: t}
			tt.must(s, commandsOf("DEL k")[0])
			tt.must(s, commandsOf(test.create)[0])
			before, change := payloadOfKey(s, "k"), commandsOf(string(line))[0]
			executeAlone(s, undone(s, []Command{change}))
			if payloadOfKey(s, "k") != before {
				t.Error("the command is not undone")
			}
			if reply := tt.withinMemory(s, change); reply[0] != '*' {
				t.Errorf("the reply is %.100q", reply)
			}
			checkStore(t, s)
		})
	}
}

// otherCommands never change a value of the type, and the commands of the type change no other value.
func (t *typeTest) otherCommands() {
	others := slices.DeleteFunc(registry.Commands.Forms(), func(f syntax.Form) bool {
		return f.Group == t.dataType.Group || f.Group == "scripting" || f.Group == "server" || f.Name == "restore"
	})
	s, next := newest(Config{}), t.generator(others, 0, "k")
	t.must(s, t.example("k", 200))
	want := payloadOfKey(s, "k")
	for range 100 * runsOf(30) {
		c := next()
		applyAlone(s, c)
		if applyAlone(s, commandIn(0, "TYPE", "k")) != "+"+t.dataType.Name+"\r\n" { // it has replaced or removed the key
			t.must(s, commandIn(0, "RESTORE", "k", "0", want, "REPLACE"))
		} else if payloadOfKey(s, "k") != want {
			t.Fatalf("%s has changed the value", quoteCommand(c.Args))
		}
	}
	t.must(s, commandIn(0, "SET", "k", "text"))
	next = t.generator(t.forms, 0, "k")
	for range 300 {
		c := next()
		applyAlone(s, c)
		if reply := applyAlone(s, commandIn(0, "GET", "k")); reply != "$4\r\ntext\r\n" {
			t.Fatalf("%s has changed a string", quoteCommand(c.Args))
		}
	}
}

// copying: the modules of Redis refuse COPY, so the feed must have the value.
func (t *typeTest) copying() {
	s, listener := newest(Config{}), &heard{}
	t.must(s, t.example("k", 200))
	s.Listen(listener)
	t.must(s, commandIn(0, "COPY", "k", "copy"))
	if got := listener.changes[0].Command; string(got[0]) != "RESTORE" || string(got[3]) != payloadOfKey(s, "k") {
		t.Errorf("the feed has %s", quoteCommand(got))
	}
}

func TestEveryPackageWithATypeIsRegistered(t *testing.T) {
	paths, _ := filepath.Glob("types/*/type.go") // the pattern is valid
	for _, path := range paths {
		if group := filepath.Base(filepath.Dir(path)); registry.OfGroup(group) == nil {
			t.Errorf("%s: package registry has no type with the Group %s", path, group)
		}
	}
}

// RedisBloom sends an incomplete reply to such a command, and redoubt follow would wait for the rest.
func TestTheFeedHasNoWrongIncrement(t *testing.T) {
	s, listener := newest(Config{}), &heard{}
	applyAlone(s, commandIn(0, "TOPK.RESERVE", "k", "3"))
	s.Listen(listener)
	applyAlone(s, commandIn(0, "TOPK.INCRBY", "k", "a", "x", "b", "1"))
	applyAlone(s, commandIn(0, "TOPK.INCRBY", "k", "a", "1", "b", "x", "c", "1"))
	if len(listener.changes) != 1 || string(bytes.Join(listener.changes[0].Command, []byte(" "))) != "topk.incrby k a 1" {
		t.Errorf("the feed has %v", listener.changes)
	}
}

// A reader of the feed may speak RESP2 to its server, which refuses FORMAT then.
func TestTheFeedHasNoFormatOfAReply(t *testing.T) {
	for line, want := range map[string]string{
		"JSON.ARRPOP k FORMAT STRINGS":      "json.arrpop k",
		"JSON.ARRPOP k format EXPAND $":     "json.arrpop k $",
		"JSON.ARRPOP k FORMAT EXPAND1 $ -2": "json.arrpop k $ -2",
	} {
		s, listener := newest(Config{}), &heard{}
		applyAlone(s, commandIn(0, "JSON.SET", "k", "$", "[1,2,3]"))
		s.Listen(listener)
		pop := commandIn(0, strings.Fields(line)...)
		pop.Proto = 3
		applyAlone(s, pop)
		if len(listener.changes) != 1 || string(bytes.Join(listener.changes[0].Command, []byte(" "))) != want {
			t.Errorf("%s: the feed has %q, want %s", line, listener.changes[0].Command, want)
		}
	}
}

// pool is TestOneEntryStaysWithinThePool for the type.
func (t *typeTest) pool() {
	slow.Test(t)
	for _, size := range []struct{ keys, bytes int }{{250, 8000}, {1, 2_000_000}} {
		fill := fmt.Sprintf("(function(KEYS, ARGV) %s end)({k}, {%d})", t.dataType.Example, size.bytes)
		shape := coldShape{fmt.Sprint(size.keys, " keys"), t.dataType.Group, size.keys, 1, fill, ""}
		checkPool(t.T, []coldShape{shape})
	}
}

func (t *typeTest) rights() {
	group := t.dataType.Group
	if t.dataType.Module == "search" {
		group = "search"
	}
	for _, form := range t.forms {
		c := t.generator([]syntax.Form{form}, 0, "k")()
		if t.dataType.Labels != nil && !c.Spec.HasKeys() { // see TestLabelsShowOnlyKeysThatTheUserMayRead
			continue
		}
		for len(c.Spec.AccessedKeys(c.Args)) == 0 { // such as JSON.DEBUG HELP
			c = t.generator([]syntax.Form{form}, 0, "k")()
		}
		for rules, isAllowed := range map[string]bool{
			"~* +@all": true, "~* +@" + group: true, "~* +" + form.Name: true, "~k +@read +@write": true,
			"~* +@all -@" + group: false, "~* +@all -" + form.Name: false, "~other +@all": false,
			"%R~k +@all": c.Class() == command.Read, "~* +@read": c.Spec.Flags&command.FlagReadonly != 0,
		} {
			s := newest(Config{})
			t.must(s, commandsOf("ACL SETUSER ann on " + rules)[0])
			c.User = s.users.Named("ann").ID
			for _, s := range []*Store{s, restored(t, s)} {
				if reply := applyAlone(s, c); strings.HasPrefix(reply, "-NOPERM") == isAllowed {
					t.Errorf("with %s, %s replies %q", rules, quoteCommand(c.Args), reply)
				}
			}
		}
	}
}

var moduleFile = flag.String("module", "", "compare registered types with Redis 8 and this module, such as redisbloom.so")

// TestRegisteredTypesMatchTheirModule needs a module that no distribution has. docs/dev/TESTING.md says how to get it.
// It sends the transcripts to Redis, except those whose names begin with "own". Then each server restores the values of
// the other one.
func TestRegisteredTypesMatchTheirModule(t *testing.T) {
	if *moduleFile == "" {
		t.Skip("it needs -module")
	}
	conn := redistest.Dial(t, redistest.StartVersion(t, redistest.Redis8, "--loadmodule", *moduleFile))
	redis := &redisConn{conn, bufio.NewReader(conn)}
	for _, dataType := range registry.Types {
		if dataType.Module != "" {
			t.Run(dataType.Group, func(t *testing.T) {
				test := newTypeTest(t, dataType, cmp.Or(*compatSeed, rand.Uint64()))
				test.transcriptsOf(redis)
				test.exchangeWith(redis)
			})
		}
	}
}

func (t *typeTest) ask(redis *redisConn, args ...string) []byte {
	return redis.pipeline(t.T, [][][]byte{words(args...)})[0]
}

func (t *typeTest) transcriptsOf(redis *redisConn) {
	t.eachTranscript(func(path string) {
		if strings.HasPrefix(filepath.Base(path), "own") {
			return
		}
		t.ask(redis, "FLUSHALL")
		datadriven.RunTest(t.T, path, func(_ *testing.T, d *datadriven.TestData) (text string) {
			t.ask(redis, "HELLO", map[bool]string{false: "2", true: "3"}[d.HasArg("resp3")])
			for _, reply := range redis.pipeline(t.T, parseTranscript(t.T, d.Input)) {
				text += showReply(reply) + "\n"
			}
			return text
		})
	})
}

// exchangeWith lets both servers execute random writes. Each result must give the same answers on the other server.
func (t *typeTest) exchangeWith(redis *redisConn) {
	t.ask(redis, "HELLO", "2")
	next := t.generator(t.forms, 0, "k")
	for round := range 200 {
		s := newest(Config{})
		t.ask(redis, "FLUSHALL")
		writes := []Command{t.example("k", pickOf(t.rng, 200, 100_000))}[:round/2%2]
		for range 60 {
			// After VADD with CAS, Redis 8.6 may leave the attributes out of its own DUMP.
			if c := next(); !slices.ContainsFunc(c.Args, func(arg []byte) bool { return bytes.EqualFold(arg, []byte("CAS")) }) {
				writes = append(writes, c)
			}
		}
		for _, c := range writes {
			applyAlone(s, c)
			redis.pipeline(t.T, [][][]byte{c.Args})
		}
		if payload := t.ask(redis, "DUMP", "k"); round%2 == 0 && isBulk(payload) {
			t.must(s, commandIn(0, "RESTORE", "k", "0", decodeReply(payload).(string), "REPLACE"))
		} else if payload, ok := payloads(s)["k"]; ok {
			if reply := t.ask(redis, "RESTORE", "k", "0", payload, "REPLACE"); reply[0] == '-' {
				t.Fatalf("Redis refuses %.300q: %s", payload, reply)
			}
		}
		for range 60 {
			c := next()
			if c.Class() != command.Read || c.Spec.Differences != "" {
				continue
			}
			c.Proto = 2
			if got, want := applyAlone(s, c), redis.pipeline(t.T, [][][]byte{c.Args})[0]; got != string(want) {
				t.Fatalf("%s replies %.300q, and in Redis %.300q", quoteCommand(c.Args), got, want)
			}
		}
	}
}
