package fsm

import (
	"bufio"
	"cmp"
	"encoding/binary"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"redoubt/fsm/rdb"
	"redoubt/fsm/registry"
	"redoubt/fsm/syntax"
	"redoubt/internal/slow"
	"redoubt/resp/redistest"
)

// vectorSetTest has a store, and perhaps a Redis 8, which has vector sets without a module.
type vectorSetTest struct {
	*typeTest
	store *Store
	redis *redisConn
}

func newVectorSetTest(t *testing.T) *vectorSetTest {
	seed := cmp.Or(*compatSeed, rand.Uint64())
	t.Logf("replay with -compat.seed=%d", seed)
	return &vectorSetTest{typeTest: newTypeTest(t, registry.OfGroup("vectorset"), seed), store: newest(Config{})}
}

func (t *vectorSetTest) withRedis() *vectorSetTest {
	slow.Test(t.T)
	t.forms = slices.DeleteFunc(t.forms, func(f syntax.Form) bool { return f.Name == "vset.load" })
	conn := redistest.Dial(t.T, redistest.StartVersion(t.T, redistest.Redis8))
	t.redis = &redisConn{conn, bufio.NewReader(conn)}
	return t
}

func (t *vectorSetTest) ours(args ...string) any {
	t.Helper()
	return decodeReply([]byte(t.must(t.store, commandIn(0, args...))))
}

func (t *vectorSetTest) theirs(args ...string) any {
	t.Helper()
	reply := t.ask(t.redis, args...)
	if reply[0] == '-' {
		t.Fatalf("Redis replies %s to %s", reply, args[0])
	}
	return decodeReply(reply)
}

func (t *vectorSetTest) wantSameReply(args ...string) {
	t.Helper()
	if got, want := applyAlone(t.store, commandIn(0, args...)), string(t.ask(t.redis, args...)); got != want {
		t.Fatalf("%.300q replies %.300q, and in Redis %.300q", args, got, want)
	}
}

// clustered returns a function that makes blobs near the centres of 20 clusters, which are far apart.
func (t *vectorSetTest) clustered(dimensions int) func(cluster int) string {
	centres := make([]float64, 20*dimensions)
	for i := range centres {
		centres[i] = t.rng.NormFloat64()
	}
	return func(cluster int) string {
		var blob []byte
		for _, x := range centres[cluster%20*dimensions:][:dimensions] {
			blob = binary.LittleEndian.AppendUint32(blob, math.Float32bits(float32(x+t.rng.NormFloat64()/2)))
		}
		return string(blob)
	}
}

// fillVectorSet adds one cluster after the other. The attribute n is the number of the element.
func fillVectorSet(server func(...string) any, size int, blob func(int) string, quantization string) {
	for i := range size {
		server("VADD", "k", "FP32", blob(i*20/size), fmt.Sprintf("e%06d", i), quantization,
			"SETATTR", fmt.Sprintf(`{"n":%d}`, i))
	}
}

// wantRecall counts the hits that are as good as the last one of TRUTH, because many are equally good with BIN.
func (t *vectorSetTest) wantRecall(server func(...string) any, blob func(int) string, options ...string) {
	t.Helper()
	found, wanted := 0, 0
	for cluster := range 60 {
		query := append([]string{"VSIM", "k", "FP32", blob(cluster), "WITHSCORES"}, options...)
		truth, hits := server(append(query, "TRUTH")...).([]any), server(query...).([]any)
		wanted += len(truth) / 2
		for pair := range slices.Chunk(hits, 2) {
			if pair[1].(string) >= truth[len(truth)-1].(string) { // both begin with "0."
				found++
			}
		}
	}
	t.Logf("%q: %d of %d", options, found, wanted)
	if wanted == 0 || found*100 < wanted*95 || found > wanted {
		t.Errorf("%q finds %d of the %d nearest", options, found, wanted)
	}
}

func TestVectorSetsHaveTheTranscriptsOfRedis(t *testing.T) {
	test := newVectorSetTest(t).withRedis()
	test.transcriptsOf(test.redis)
	test.exchangeWith(test.redis)
}

// sortedWords hides the order of equal hits.
func sortedWords(reply string) []string { return slices.Sorted(strings.FieldsSeq(reply)) }

func TestVectorSetsReplyToRandomCommandsAsRedis(t *testing.T) {
	test := newVectorSetTest(t).withRedis()
	next := test.generator(test.forms, 0.2, "a", "b")
	for i := range 1000 * runsOf(30) {
		if i%100 == 0 {
			test.wantSameReply("FLUSHALL")
		}
		c := next()
		c.Proto = 2 + i/100%2
		test.ask(test.redis, "HELLO", fmt.Sprint(c.Proto))
		line := strings.ToUpper(quoteCommand(c.Args))
		if strings.Contains(line, "922337203685477") || strings.Contains(line, "4294967296") ||
			strings.Contains(line, "4611686018427387904") || strings.Contains(line, "2147483649") {
			continue // Redis would try to allocate so much
		}
		got, want := applyAlone(test.store, c), string(test.redis.pipeline(t, [][][]byte{c.Args})[0])
		isSame := got == want
		switch name := c.Spec.Name; {
		case strings.HasPrefix(got, "-ERR wrong number"): // the engine has all names in lower case
			isSame = strings.EqualFold(got, want)
		case isSame || got[0] == '-' || want[0] == '-':
		case name == "vlinks":
			isSame = got[0] == want[0]
		case name == "vrandmember":
			isSame = strings.Count(got, "\n") == strings.Count(want, "\n")
		case name == "vinfo":
			isSame = strings.Split(got, "max-level")[0] == strings.Split(want, "max-level")[0]
		case name == "vsim" && (strings.Contains(line, "FILTER-EF") || strings.Contains(line, " EF ")):
			isSame = got[0] == want[0] // Redis may stop early
		case name == "vsim" && strings.Contains(line, "COUNT"):
			isSame = strings.Fields(got)[0] == strings.Fields(want)[0]
		case name == "vsim":
			isSame = slices.Equal(sortedWords(got), sortedWords(want))
		}
		if !isSame {
			t.Fatalf("%s replies %.300q, and in Redis %.300q", quoteCommand(c.Args), got, want)
		}
	}
}

func firstScore(reply any) float64 {
	score, err := strconv.ParseFloat(reply.([]any)[1].(string), 64)
	if err != nil {
		return math.NaN()
	}
	return score
}

// Above 15 dimensions, the last digits of Redis's scores depend on its processor.
func TestVectorSetsHaveTheNumbersOfRedis(t *testing.T) {
	test := newVectorSetTest(t).withRedis()
	for i := range 300 {
		dimensions, quantization := 1+test.rng.IntN(200), pickOf(test.rng, "NOQUANT", "Q8", "BIN")
		key, blob, reduced := fmt.Sprint(i), test.clustered(dimensions), 1+test.rng.IntN(15)
		reduce := []string{"REDUCE", fmt.Sprint(reduced)}[:i%2*2]
		rest := []string{"FP32", blob(0), "a", quantization}
		test.wantSameReply(slices.Concat([]string{"VADD", key}, reduce, rest)...)
		test.wantSameReply("VEMB", key, "a")
		test.wantSameReply("VEMB", key, "a", "RAW")
		if len(reduce) > 0 || quantization == "BIN" {
			test.wantSameReply("VSIM", key, "FP32", blob(1), "WITHSCORES")
			test.wantSameReply("VSIM", key, "ELE", "a", "WITHSCORES")
		}
		query := []string{"VSIM", key, "FP32", blob(0), "WITHSCORES"}
		got, want := firstScore(test.ours(query...)), firstScore(test.theirs(query...))
		if !(math.Abs(got-want) < 1e-6) {
			t.Fatalf("%s in %d dimensions has the score %v, and in Redis %v", quantization, dimensions, got, want)
		}
	}
}

func TestVectorSetsFilterAsRedis(t *testing.T) {
	test := newVectorSetTest(t).withRedis()
	operands := strings.Fields(`.a .a .b .b .c-d 0 1 2 -3 1.5 1e1 "x" 'xy' "2" "" "a\"b" null ` +
		`[] [1,"x"] [-3,] (.a) !.b`)
	operators := strings.Fields(`+ - * / % ** > >= < <= == == != in in and && or ||`)
	odd := strings.Fields(`( ( ) ) ! not . " [ ] , - 1e 1.2.3 true # = nul`)
	values := strings.Fields(`0 1 2 -3 +1.5 1e1 1e "x" "xy" "2" "0x2" "" "a\"b" "\u0078" true false null ` +
		`nullx {"a":1} [] [1,"x"] [[2],null] [1,] [{}] "]" [`)
	join := func(parts ...string) (text string) {
		for _, part := range parts {
			if test.rng.IntN(40) == 0 {
				part = pickOf(test.rng, odd...)
			}
			text += part + pickOf(test.rng, "", " ", " ")
		}
		return text
	}
	for range 50 * runsOf(30) {
		a, b := pickOf(test.rng, values...), pickOf(test.rng, values...)
		attributes := join("{", `"a"`, ":", a, ",", `"b"`, ":", b, `,"c-d":2}`)
		test.wantSameReply("VADD", "k", "VALUES", "1", "1", "e", "SETATTR", attributes)
		for range 20 {
			parts := []string{pickOf(test.rng, operands...)}
			for range test.rng.IntN(4) {
				parts = append(parts, pickOf(test.rng, operators...), pickOf(test.rng, operands...))
				if test.rng.IntN(4) == 0 {
					parts = slices.Concat([]string{"("}, parts, []string{")"})
				}
			}
			test.wantSameReply("VSIM", "k", "ELE", "e", "NOTHREAD", "FILTER", join(parts...))
		}
	}
}

func (t *vectorSetTest) read(payload any, visit func(*rdb.ModuleReader)) {
	v, ok := rdb.OpenAnyVersion([]byte(payload.(string)), rdb.MaxPayloadBytes)
	if !ok {
		t.Fatal("the payload is damaged")
	}
	if err := v.ReadModule(visit); err != nil {
		t.Fatal(err)
	}
}

func (t *vectorSetTest) contentOf(payload any) (content string) {
	t.read(payload, func(r *rdb.ModuleReader) { content = string(t.dataType.Content(r, nil)) })
	return content
}

func TestVectorSetsAreRebuiltExactly(t *testing.T) {
	for _, quantization := range []string{"NOQUANT", "Q8", "BIN"} {
		test := newVectorSetTest(t)
		blob := test.clustered(70)
		fillVectorSet(test.ours, 50, blob, quantization)
		test.ours("VADD", "reduced", "REDUCE", "5", "FP32", blob(0), "", quantization, "M", "7")
		want := payloads(test.store)
		test.store = newest(Config{})
		for key, payload := range want {
			test.read(payload, func(r *rdb.ModuleReader) {
				test.dataType.Rebuild(r, func(name string, args ...string) {
					test.ours(append([]string{name, key}, args...)...)
				})
			})
		}
		test.wantSame(quantization, payloads(test.store), want)
	}
}

func TestVectorSetsMoveBothWaysWithRedis(t *testing.T) {
	for _, quantization := range []string{"NOQUANT", "Q8", "BIN"} {
		t.Run(quantization, func(t *testing.T) {
			test := newVectorSetTest(t).withRedis()
			blob := test.clustered(64)
			fillVectorSet(test.theirs, 5000, blob, quantization)
			original := test.theirs("DUMP", "k")
			test.ours("RESTORE", "k", "0", original.(string))
			test.wantRecall(test.ours, blob)

			test.theirs("RESTORE", "k", "0", payloads(test.store)["k"], "REPLACE")
			if test.contentOf(test.theirs("DUMP", "k")) != test.contentOf(original) {
				t.Error("the content has changed on its way")
			}
			test.wantRecall(test.theirs, blob)
			for i := range 1000 { // Redis must be able to go on with our graph
				test.theirs("VREM", "k", fmt.Sprintf("e%06d", 5*i))
				test.theirs("VADD", "k", "FP32", blob(i), fmt.Sprint(i), quantization)
			}
			test.wantRecall(test.theirs, blob)
		})
	}
}

type uncounted struct{}

func (uncounted) Count(int)    {}
func (uncounted) Allocate(int) {}

func TestVectorSetsWithoutAGraphNeedOneForRedis(t *testing.T) {
	test := newVectorSetTest(t).withRedis()
	fillVectorSet(test.ours, 1000, test.clustered(8), "Q8")
	linked := payloads(test.store)["k"]
	test.store.settings[commandMaxSteps], test.store.settings[scriptMaxSteps] = 100_000, 10_000
	bare := payloads(test.store)["k"]
	if reply := test.ask(test.redis, "RESTORE", "k", "0", bare); reply[0] != '-' {
		t.Errorf("Redis replies %q to a set without a graph", reply)
	}
	var w rdb.Writer
	w.Module(test.dataType.Module, test.dataType.RDBVersion, rdb.MaxPayloadBytes, func(w *rdb.ModuleWriter) {
		test.read(bare, func(r *rdb.ModuleReader) { test.dataType.ForRedis(uncounted{}, r, w) })
	})
	if string(w.Payload()) != linked {
		t.Error("the graph that is added later is another one")
	}
	test.store = newest(Config{})
	test.ours("RESTORE", "k", "0", bare)
	if payloads(test.store)["k"] != linked {
		t.Error("the set has changed on its way")
	}
}

func TestVectorSetsFindTheNearestAfterChanges(t *testing.T) {
	slow.Test(t)
	test := newVectorSetTest(t)
	blob := test.clustered(64)
	fillVectorSet(test.ours, 6000, blob, "Q8")
	for i := range 2000 {
		test.ours("VREM", "k", fmt.Sprintf("e%06d", i))
		test.ours("VADD", "k", "FP32", blob(i), fmt.Sprintf("e%06d", 2000+2*i))
	}
	for _, options := range [][]string{
		{}, {"COUNT", "100"}, {"EPSILON", "0.1"}, {"FILTER", ".n % 2"}, {"FILTER", ".n % 20 == 3"},
		{"FILTER", ".n > 5700"}, {"FILTER", ".n == 4001"}, {"FILTER", ".n % 7 == 0", "EPSILON", "0.1"},
	} {
		test.wantRecall(test.ours, blob, options...)
	}
}

func TestVectorSetsGiveEachRandomMemberOnceAndEquallyOften(t *testing.T) {
	test := newVectorSetTest(t)
	fillVectorSet(test.ours, 10, test.clustered(2), "Q8")
	counts := map[any]int{}
	for range 1000 {
		reply := test.store.ReadBatch(commandsOf("VRANDMEMBER k 5"), test.rng.Uint64(), nil)
		members := decodeReply(reply).([]any)
		for i, member := range members {
			if slices.Index(members, member) != i {
				t.Fatalf("the reply is %q", members)
			}
			counts[member]++
		}
	}
	for member, n := range counts {
		if len(counts) != 10 || n < 400 || n > 600 {
			t.Errorf("%s is one of %d members, and comes %d times in 1000 halves", member, len(counts), n)
		}
	}
}
