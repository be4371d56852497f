package fsm

import (
	"cmp"
	"encoding/binary"
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"testing"

	"redoubt/fsm/registry"
	"redoubt/fsm/search/index"
	"redoubt/internal/slow"
	"redoubt/resp"
)

var (
	indexEntries = flag.Int("index.entries", 0, "the number of entries of TestIndexEqualsScan")
	indexSparse  = flag.Int("index.sparse", 1, "TestIndexEqualsScan scans so many times less often")
)

// indexSchemas are the arguments of FT.CREATE after the name. Both have the attributes t, u, g, n, p and v.
var indexSchemas = map[string]string{
	"hashes": "PREFIX 2 k h SCORE_FIELD score LANGUAGE_FIELD language SCHEMA t TEXT WEIGHT 2 INDEXEMPTY u TEXT NOSTEM " +
		"g TAG INDEXMISSING INDEXEMPTY SORTABLE n NUMERIC p GEO v VECTOR FLAT 6 TYPE FLOAT32 DIM 3 DISTANCE_METRIC L2",
	"documents": "ON JSON PREFIX 1 k FILTER @__key!='k1' SCHEMA $.t AS t TEXT INDEXEMPTY $..u AS u TEXT " +
		"$.g[*] AS g TAG INDEXMISSING INDEXEMPTY $.n AS n NUMERIC SORTABLE $.p AS p GEO " +
		"$.v[*] AS v VECTOR HNSW 6 TYPE FLOAT32 DIM 3 DISTANCE_METRIC COSINE",
}

// indexWorld gives the same entries to a store in memory, and to one whose values are cold and that often restarts.
type indexWorld struct {
	*testing.T
	effects    *effectsCheck
	rng        *rand.Rand
	warm, cold *Store
	nowMs      int64
	keys       int
}

// TestIndexEqualsScan compares the answers of an index with those of a new one, whose backfill has not begun. That
// reads every document, and uses no posting.
func TestIndexEqualsScan(t *testing.T) {
	slow.Test(t)
	seed := cmp.Or(*compatSeed, rand.Uint64())
	t.Logf("replay with -compat.seed=%d", seed)
	w := &indexWorld{T: t, rng: rand.New(rand.NewPCG(seed, 0)), nowMs: 1000, keys: 30}
	w.warm, w.cold = newest(Config{}), newest(withColdValues(Config{}))
	w.effects = checkEffectsOf(t, newest(Config{}))
	for i := range cmp.Or(*indexEntries, runsOf(4000)) {
		if i%1000 == 0 {
			w.keys = pickOf(w.rng, 8, 30, 30, 600)
		}
		w.apply(w.randomEntry()...)
		if w.rng.IntN(*indexSparse*(1+w.keys/10)) == 0 {
			w.compareWithScan(pickOf(w.rng, "hashes", "documents"))
		}
		if i%200 == 199 {
			checkStore(t, w.warm)
			checkStore(t, w.cold)
			w.cold.config = withColdValues(Config{}) // the old disk frees nothing
			w.cold = restored(t, w.cold)
		}
	}
	t.Logf("the hash is %016x", w.warm.Hash())
	w.checkNothingStays()
}

func (w *indexWorld) apply(batch ...Command) string {
	w.Helper()
	var replies [2]string
	seed := w.rng.Uint64()
	for i, s := range []*Store{w.warm, w.cold} {
		replies[i] = string(s.ApplyBatch(s.Index()+1, entryOf(w.nowMs, seed, batch...), batch, nil).Replies)
	}
	hasSameCounts := w.warm.quota.steps == w.cold.quota.steps
	hasSameCounts = hasSameCounts || slices.ContainsFunc(batch, func(c Command) bool { return c.RunsScripts() }) // one may compile
	if replies[0] != replies[1] || w.warm.Hash() != w.cold.Hash() || !hasSameCounts {
		w.Fatalf("warm and cold differ: %.300q, %.300q", replies[0], replies[1])
	}
	w.effects.follow(w.warm, entryOf(w.nowMs, seed, batch...))
	for w.cold.Spill() {
	}
	return replies[0]
}

func createIndex(name, schema string) Command {
	return commandIn(0, append([]string{"FT.CREATE", name}, strings.Fields(indexSchemas[schema])...)...)
}

func inTransaction(commands ...Command) Command {
	return Command{Proto: 2, Exec: &Exec{Commands: commands}}
}

func (w *indexWorld) key() string {
	return pickOf(w.rng, "k", "k", "k", "h", "x") + fmt.Sprint(w.rng.IntN(w.keys))
}

func (w *indexWorld) randomEntry() (batch []Command) {
	w.nowMs += int64(w.rng.IntN(3))
	for name := range slices.Values([]string{"hashes", "documents"}) {
		if w.warm.indexes.Named(name) == nil && w.rng.IntN(10) == 0 {
			batch = append(batch, createIndex(name, name))
		}
	}
	for range w.rng.IntN(3 + w.keys/50) {
		batch = append(batch, w.randomWrite())
	}
	if w.rng.IntN(8) == 0 && len(batch) > 0 {
		return []Command{inTransaction(batch...)}
	}
	return batch
}

func (w *indexWorld) randomWrite() Command {
	key, field := w.key(), pickOf(w.rng, "t", "u", "g", "n", "p", "v", "score", "language")
	soon := fmt.Sprint(1 + w.rng.IntN(30))
	choices := [][]string{
		{"HSET", key, "t", w.hashValue("t"), "g", w.hashValue("g"), "n", w.hashValue("n"), "v", w.hashValue("v")},
		{"HSET", key, field, w.hashValue(field)},
		{"JSON.SET", key, "$", w.document()},
	}
	if w.rng.IntN(2) == 0 {
		choices = [][]string{
			{"JSON.SET", key, "$." + field, w.jsonValue(field)}, {"JSON.DEL", key, "$." + field},
			{"JSON.MERGE", key, "$", w.document()}, {"JSON.ARRAPPEND", key, "$.g", `"b"`}, {"HDEL", key, field},
			{"HINCRBY", key, "n", "1"}, {"DEL", key, w.key()}, {"SET", key, "text"}, {"RENAME", key, w.key()},
			{"COPY", key, w.key(), "REPLACE"}, {"MOVE", key, "1"}, {"PEXPIRE", key, soon},
			{"HPEXPIRE", key, soon, "FIELDS", "1", field},
			{"FT.DEL", "hashes", key}, {"EVAL", "return redis.pcall('FT.MGET', 'hashes', KEYS[1])", "1", key},
			{"EVAL", "redis.call('HSET', KEYS[1], 't', 'undone') string.rep('x', 2^30)", "1", key},
			{"EVAL", "redis.call('DEL', KEYS[1]) return redis.pcall('FT.SEARCH', 'hashes', 'run*', 'WITHSCORES')", "1", key},
		}
	}
	if w.rng.IntN(20*w.keys) == 0 {
		choices = [][]string{
			{"FLUSHALL"}, {"SWAPDB", "0", "1"}, {"FT.DROPINDEX", "hashes"}, {"FT.DROPINDEX", "documents", "DD"},
			{"FT.ALTER", "hashes", "SCHEMA", "ADD", "n", "AS", "more" + soon, "TAG", "INDEXMISSING"},
			{"CONFIG", "SET", "maxmemory", fmt.Sprint(w.warm.MemoryBytes()), "maxmemory-policy", "allkeys-random"},
			{"CONFIG", "SET", "maxmemory", "0"}, {"CONFIG", "SET", "maxmemory", "0"},
		}
	}
	args := pickOf(w.rng, choices...)
	if args[0] == "CONFIG" {
		args[0] = "REDOUBT"
	}
	return commandIn(0, args...)
}

var indexWords = strings.Fields("run runs running Runner walk walked the cat cats Häuser haus a\\-b 7 zebra \x01")

func (w *indexWorld) words(most int) string {
	var list []string
	for range w.rng.IntN(most + 1) {
		list = append(list, pickOf(w.rng, indexWords...))
	}
	return strings.Join(list, " ")
}

func (w *indexWorld) number() int { return w.rng.IntN(21) - 10 }

func (w *indexWorld) vector() (blob []byte) {
	for range 3 {
		blob = binary.LittleEndian.AppendUint32(blob, math.Float32bits(float32(w.number())+w.rng.Float32()))
	}
	return blob
}

func (w *indexWorld) hashValue(field string) string {
	if w.rng.IntN(40) == 0 {
		return "wrong"
	}
	switch field {
	case "t", "u":
		return w.words(pickOf(w.rng, 6, 6, 6, 400))
	case "g":
		return pickOf(w.rng, "a", "b", "a, B", "ab,c\x00", "", fmt.Sprint("tag", w.number()))
	case "p":
		return fmt.Sprintf("%d,%d", w.number(), w.number())
	case "v":
		return string(w.vector())
	case "language":
		return pickOf(w.rng, "german", "english")
	}
	return fmt.Sprint(float64(w.number()) / 2)
}

func (w *indexWorld) jsonValue(field string) string {
	vector := func() string { return fmt.Sprintf("[%d,%d,%v]", w.number(), w.number(), w.rng.Float32()) }
	text := func(s string) string { return strings.ReplaceAll(fmt.Sprintf("%q", s), `\x0`, `\u000`) }
	switch field {
	case "g":
		return pickOf(w.rng, `["a"]`, `["a","B"]`, `[""]`, `[]`, `[true,7]`, `["ab",null]`)
	case "n":
		return pickOf(w.rng, fmt.Sprint(w.number()), fmt.Sprintf("[%d,%d]", w.number(), w.number()), "null")
	case "v":
		return pickOf(w.rng, "["+vector()+"]", "["+vector()+","+vector()+"]", "[]")
	case "u":
		return "[" + text(w.words(4)) + "," + text(w.words(4)) + "]"
	case "t", "p":
		return text(w.hashValue(field))
	}
	return text(strings.Repeat("long ", 4000)) // the next partial write cuts the document into pieces
}

func (w *indexWorld) document() string {
	var members []string
	for _, field := range []string{"t", "u", "g", "n", "p", "v"} {
		if w.rng.IntN(4) > 0 {
			members = append(members, fmt.Sprintf("%q:%s", field, w.jsonValue(field)))
		}
	}
	return "{" + strings.Join(members, ",") + "}"
}

func (w *indexWorld) query(depth int) string {
	word := func() string { return pickOf(w.rng, indexWords[:len(indexWords)-1]...) }
	if depth > 0 && w.rng.IntN(3) > 0 {
		a, b := w.query(depth-1), w.query(depth-1)
		return pickOf(w.rng, "("+a+" "+b+")", "("+a+" "+b+")", "("+a+"|"+b+")", "-("+a+")", "("+a+" ~("+b+"))")
	}
	return pickOf(w.rng,
		word(), word(), "@t:"+word(), "@u:"+word(), "ru*", "*at", "*unn*", "%cut%", "w'?a*'", `@t:""`, "(*)",
		`"`+word()+" "+word()+`"`, "("+word()+" "+word()+")=>{$slop:1}", "(run* "+word()+")=>{$inorder:true;$weight:3}",
		"@g:{a}", "@g:{b|ab}", "@g:{a*}", "@g:{*1}", `@g:{""}`, "ismissing(@g)",
		fmt.Sprintf("@n:[%d (%d]", w.number(), w.number()), fmt.Sprintf("@n>=%d", w.number()), "@n:[-inf inf]",
		fmt.Sprintf("@p:[%d %d 700 km]", w.number(), w.number()), "@v:[VECTOR_RANGE "+pickOf(w.rng, "0.3", "80")+" $v]")
}

// compareWithScan runs both searches in one transaction, after some writes whose keys may have expired already.
func (w *indexWorld) compareWithScan(name string) {
	if w.warm.indexes.Named(name) == nil {
		return
	}
	query, options := w.query(2), []string{"WITHSCORES", "SCORER", pickOf(w.rng, "BM25STD", "TFIDF"), "LIMIT", "0", "9999"}
	isByValue := w.rng.IntN(3) == 0
	if isByValue { // equal values have another order, so only the values are compared
		options = []string{"NOCONTENT", "WITHSORTKEYS", "SORTBY", pickOf(w.rng, "n", "n", "g"), pickOf(w.rng, "ASC", "DESC")}
	}
	if w.rng.IntN(5) == 0 {
		query, isByValue = "("+query+")=>[KNN 3 @v $v AS d]", true
		options = []string{"NOCONTENT", "WITHSORTKEYS", "SORTBY", "d"}
	}
	options = append(options, "DIALECT", "2", "PARAMS", "2", "v", string(w.vector()))
	search := func(index string) Command {
		return commandIn(0, append([]string{"FT.SEARCH", index, query}, options...)...)
	}
	tags := func(index string) Command { return commandIn(0, "FT.TAGVALS", index, "g") }

	s := w.warm.View()
	defer w.warm.EndView(s)
	s.now += pickOf[int64](w.rng, 0, 0, 15) // as if expiry were behind
	reply := executeAlone(s, inTransaction(createIndex("scan", name), search(name), search("scan"), tags(name), tags("scan")))
	replies, _ := decodeReply([]byte(reply)).([]any)
	if len(replies) != 5 || strings.Contains(reply, "\r\n-") && fmt.Sprintf("%T", replies[1]) != "[]interface {}" {
		w.Fatalf("%s: %.300q", query, reply)
	}
	got, want := comparableHits(replies[1].([]any), isByValue), comparableHits(replies[2].([]any), isByValue)
	if !slices.Equal(got, want) || fmt.Sprint(replies[3]) != fmt.Sprint(replies[4]) {
		w.Fatalf("%s %s %q:\nindex %.2000q %q\n scan %.2000q %q", name, query, options, got, replies[3], want, replies[4])
	}
}

func comparableHits(reply []any, isByValue bool) []string {
	hits := []string{fmt.Sprint(reply[0])}
	if isByValue {
		for hit := range slices.Chunk(reply[1:], 2) {
			hits = append(hits, fmt.Sprint(hit[1]))
		}
		return hits
	}
	for hit := range slices.Chunk(reply[1:], 3) {
		hits = append(hits, fmt.Sprintf("%s %.12s", hit[0], hit[1]))
	}
	slices.Sort(hits)
	return hits
}

// checkNothingStays deletes all keys one by one.
func (w *indexWorld) checkNothingStays() {
	w.apply(commandIn(0, "REDOUBT", "SET", "maxmemory", "0"))
	for _, key := range decodeReply(w.warm.ReadBatch(commandsOf("KEYS *"), 1, nil)).([]any) {
		w.apply(commandIn(0, "DEL", key.(string)))
	}
	for range 100 {
		w.nowMs++
		w.apply()
	}
	for _, d := range w.warm.indexes.Definitions() {
		x := w.warm.openIndexes().Open(d)
		size := index.SizeOf(w.warm.space, w.warm.indexDB(), d)
		for _, f := range d.Fields {
			size.PinnedBytes -= 100 * int64(min(1, x.FieldStats(f).Failures)) // its last error
		}
		if x.Documents != 0 || x.Words != 0 || x.Terms != 0 || x.Postings != 0 || size.RowBytes > 0 || size.PinnedBytes > 200 {
			w.Errorf("%s has %+v and %+v", d.Name, x.Stats, size)
		}
	}
}

// withHashes returns a store with so many hashes k0, k1, … that have the fields t, g and n.
func withHashes(s *Store, hashes int) *Store {
	for i := range hashes {
		applyAlone(s, commandIn(0, "HSET", fmt.Sprint("k", i), "t", fmt.Sprint("word", i, " all"), "g", "a", "n", fmt.Sprint(i)))
	}
	return s
}

func countOf(t *testing.T, s *Store, query string) int {
	t.Helper()
	reply := s.ReadBatch([]Command{commandIn(0, "FT.SEARCH", "i", query, "LIMIT", "0", "0")}, 1, nil)
	var count int
	if _, err := fmt.Sscanf(string(reply), "*1\r\n:%d", &count); err != nil {
		t.Fatalf("%s: %q", query, reply)
	}
	return count
}

// tick applies an entry without commands.
func tick(s *Store, timeMs int64) { s.Apply(s.Index()+1, entryOf(timeMs, 1), nil) }

func documentsOf(s *Store) int { return s.openIndexes().Open(s.indexes.Named("i")).Documents }

func TestASearchIsCompleteDuringABackfill(t *testing.T) {
	const hashes = 3000
	s := withHashes(newest(Config{}), hashes)
	applyAlone(s, createIndex("i", "hashes"))
	entries := 0
	for s.HasBackgroundWork() {
		before := documentsOf(s)
		if count := countOf(t, s, "@g:{a} all"); count != hashes {
			t.Fatalf("a search finds %d documents while %d are indexed", count, before)
		}
		s = restored(t, s)
		tick(s, 1000)
		entries++
	}
	if entries < 3 || documentsOf(s) != hashes {
		t.Errorf("%d entries have indexed %d documents", entries, documentsOf(s))
	}
}

func TestDefinitionsCountTheirMemory(t *testing.T) {
	slow.Test(t)
	for name, options := range map[string]string{
		"a filter":     "FILTER " + strings.Repeat("1+", 5000) + "1 SCHEMA f TAG",
		"calls":        "FILTER " + strings.Repeat("abs(@a)+", 2000) + "1 SCHEMA f TAG",
		"a path":       "ON JSON SCHEMA $" + strings.Repeat(".a", 5000) + " AS f TAG",
		"a union":      "ON JSON SCORE_FIELD $[" + strings.Repeat("1,", 5000) + "1] SCHEMA f TAG",
		"a condition":  "ON JSON SCHEMA $[?(" + strings.Repeat("@.a<1||", 2000) + "@.b)] AS f TAG",
		"a pattern":    `ON JSON SCHEMA $[?(@=~"a{1000}a{1000}a{1000}")] AS f TAG`,
		"a short one":  "ON JSON SCHEMA $.a AS f TAG",
		"prefixes":     "PREFIX 5000 " + strings.Repeat("p# ", 5000) + "SCHEMA f TAG",
		"stop words":   "STOPWORDS 5000 " + strings.Repeat("w# ", 5000) + "SCHEMA f TAG",
		"short fields": "SCHEMA " + strings.Repeat("f# TAG ", 999) + "f TAG",
	} {
		s := newest(Config{})
		before := liveBytes()
		for i := range 20 {
			args := strings.Fields("FT.CREATE i# " + options)
			for at := range args {
				args[at] = strings.Replace(args[at], "#", fmt.Sprint(i, "-", at), 1)
			}
			if reply := applyAlone(s, commandIn(0, args...)); reply[0] == '-' {
				t.Fatalf("%s: %s", name, reply)
			}
		}
		if grown, counted := liveBytes()-before, s.space.Bytes()+s.indexes.MemoryBytes(); grown > counted+4*slackBytes {
			t.Errorf("%s: the heap has grown by %d bytes, and %d are counted", name, grown, counted)
		}
		runtime.KeepAlive(s)
	}
}

func TestABackfillWaitsForMemory(t *testing.T) {
	const hashes = 2000
	s := withHashes(newest(Config{}), hashes)
	limitBytes := s.MemoryBytes() + 20_000
	applyAlone(s, commandIn(0, "REDOUBT", "SET", "maxmemory", fmt.Sprint(limitBytes)), createIndex("i", "hashes"))
	for range 10 {
		tick(s, 1000)
	}
	if _, isDue := s.NextExpiry(); isDue || s.HasBackgroundWork() || s.MemoryBytes() > limitBytes ||
		countOf(t, s, "all") != hashes {
		t.Fatalf("a full node has %d bytes of %d, asks for entries, or misses documents", s.MemoryBytes(), limitBytes)
	}
	applyAlone(s, commandIn(0, "REDOUBT", "SET", "maxmemory", "0"))
	for s.HasBackgroundWork() {
		tick(s, 1000)
	}
	if documentsOf(s) != hashes {
		t.Errorf("%d documents are indexed", documentsOf(s))
	}
}

func TestAMassExpiryTakesManyEntries(t *testing.T) {
	const hashes = 1500
	s := newest(Config{})
	applyAlone(s, createIndex("i", "hashes"))
	for i := range withHashes(s, hashes).space.Len(0) {
		applyAlone(s, commandIn(0, "PEXPIREAT", fmt.Sprint("k", i), "2000"))
	}
	tick(s, 3000)
	if left := documentsOf(s); left == hashes || left < hashes/2 || countOf(t, s, "*") != 0 {
		t.Errorf("one entry has left %d documents, and a search finds %d", left, countOf(t, s, "*"))
	}
}

// The loss of a wrong field lets a document in. No limit may refuse that deletion, and no deletion may take much memory.
func TestADocumentBeyondTheLimitsIsFoundWithoutTheIndex(t *testing.T) {
	slow.Test(t)
	var text strings.Builder
	for i := range 500_000 {
		fmt.Fprint(&text, "w", i, " ")
	}
	for name, commands := range map[string][]Command{
		"a deletion": {
			createIndex("i", "hashes"), commandIn(0, "HSET", "h", "t", text.String(), "n", "wrong"), commandIn(0, "HDEL", "h", "n"),
		},
		"a backfill": {commandIn(0, "HSET", "h", "t", text.String()), createIndex("i", "hashes")},
	} {
		s := storeWithHeap(Config{}, 100, 0)
		for i, c := range commands {
			if i == len(commands)-1 {
				s.withFullHeap()
			}
			if reply := applyAlone(s, c); reply[0] == '-' {
				t.Fatalf("%s: %s", name, reply)
			}
		}
		if documentsOf(s) != 0 || countOf(t, s, "w499999") != 1 {
			t.Errorf("%s: the document is indexed, or is not found", name)
		}
		if reply := applyAlone(s, commandIn(0, "HSET", "h", "g", "a")); !strings.Contains(reply, resp.ErrNoMemoryOnLeader) {
			t.Errorf("%s: a write replies %q", name, reply)
		}
		applyAlone(s, commandIn(0, "HSET", "h", "t", "short"))
		if documentsOf(s) != 1 || countOf(t, s, "*") != 1 {
			t.Errorf("%s: the short document is not indexed, or is found twice", name)
		}
	}
}

// Each index alone would take little of it.
func TestARemovalAddsLittleToAllIndexesTogether(t *testing.T) {
	slow.Test(t)
	const indexes = 100
	var text strings.Builder
	for i := range 500 {
		fmt.Fprint(&text, "w", i, " ")
	}
	for _, removal := range []string{"HDEL h n", "HPEXPIREAT h 1500 FIELDS 1 n"} {
		for maxmemory, maxGrowthBytes := range map[string]int64{"0": 200_000, "1": 2000} {
			s := newest(Config{})
			applyAlone(s, commandIn(0, "HSET", "h", "t", text.String(), "n", "wrong"), createIndex("i", "hashes"))
			for i := range indexes - 1 {
				applyAlone(s, createIndex(fmt.Sprint("a", i), "hashes"))
			}
			applyAlone(s, commandIn(0, "REDOUBT", "SET", "maxmemory", maxmemory))
			before := s.MemoryBytes()
			applyAlone(s, commandIn(0, strings.Fields(removal)...))
			s.Apply(s.Index()+1, entryOf(2000, 1, commandIn(0, "DEL", "other")), nil)
			if grown := s.MemoryBytes() - before; grown > maxGrowthBytes || countOf(t, s, "w499") != 1 {
				t.Errorf("%s with maxmemory %s adds %d bytes, or the document is not found", removal, maxmemory, grown)
			}
			applyAlone(s, commandIn(0, "REDOUBT", "SET", "maxmemory", "0"))
			for s.canBackfill() {
				tick(s, 2000)
			}
			if documentsOf(s) != 1 {
				t.Errorf("%s: no backfill has indexed the document", removal)
			}
		}
	}
}

// Rows may be cold, so the copies of a key in them are cheap.
func TestNoIndexPinsACopyOfAKey(t *testing.T) {
	slow.Test(t)
	s, key := newest(withColdValues(Config{})), strings.Repeat("k", 500_000)
	applyAlone(s, commandIn(0, "HSET", key, "n", "1", "x", "1"))
	for i := range 100 {
		applyAlone(s, createIndex(fmt.Sprint("a", i), "hashes"))
	}
	applyAlone(s, createIndex("i", "hashes"))
	before := s.PinnedBytes()
	applyAlone(s, commandIn(0, "HDEL", key, "x"))
	if grown := s.PinnedBytes() - before; grown > 100_000 || documentsOf(s) != 0 || countOf(t, s, "@n:[1 1]") != 1 {
		t.Errorf("%d more bytes are pinned, %d documents are indexed, or the document is not found", grown, documentsOf(s))
	}
}

func TestPostingsStayInMemoryAndRowsDoNot(t *testing.T) {
	s := newest(withColdValues(Config{}))
	applyAlone(s, createIndex("i", "hashes"))
	pinnedBefore := s.PinnedBytes()
	for _, s := range []*Store{withHashes(s, 1000), restored(t, s)} {
		for s.Spill() {
		}
		size := index.SizeOf(s.space, s.indexDB(), s.indexes.Named("i"))
		if grown := s.PinnedBytes() - pinnedBefore; grown < size.PinnedBytes || s.HotBytes() < size.PinnedBytes {
			t.Errorf("%d bytes are pinned and %d are in memory, but the postings have %d", grown, s.HotBytes(), size.PinnedBytes)
		}
		waits := s.space.Waits()
		if count := countOf(t, s, "@g:{a} all @n:[0 499]"); count != 500 || s.space.Waits() != waits {
			t.Errorf("a count of %d has waited %d times for the disk", count, s.space.Waits()-waits)
		}
	}
}

// No FT command names a key, so the usual check would let every document out.
func TestIndexesNeedTheRightToAllTheirKeys(t *testing.T) {
	reads := []string{
		"FT.SEARCH i *", "FT.SEARCH alias *", "FT.AGGREGATE i * LOAD *", "FT.INFO i", "FT.TAGVALS i g", "FT.MGET i k0",
	}
	writes := []string{
		"FT.CREATE j PREFIX 2 k h SCHEMA a TAG", "FT.ALTER i SCHEMA ADD x TAG", "FT.ALIASADD other i",
		"FT.ALIASUPDATE alias i", "FT.ALIASDEL alias", "FT.DROPINDEX i", "FT.DROP i KEEPDOCS", "FT._DROPINDEXIFX i",
	}
	deletions := []string{"FT.DROPINDEX i DD", "FT.DROP i", "FT._DROPIFX i", "FT.DEL i k0"}
	for rules, allowed := range map[string][]string{
		"+@all ~*":                     slices.Concat(reads, writes, deletions),
		"+@search ~k* ~h*":             slices.Concat(reads, writes, deletions),
		`+@all ~\\k* ~h*`:              slices.Concat(reads, writes, deletions),
		"+@all %R~k* %R~h*":            slices.Concat(reads, writes),
		"+@read +ft.info +ft._list ~*": reads,
		"+@all -@search ~*":            nil,
		"+@all ~k*":                    nil,
		"+@all ~k ~h":                  nil,
		"+@all ~k1* ~h*":               nil,
		"+@all ~k?* ~h*":               nil,
		"+@all %W~*":                   nil,
		"+get ~* (+@all ~x*)":          nil,
		"+@all ~k* (+@all ~h*)":        nil,
		"+get ~x* (+@read +ft.info +ft._list ~k* %R~h*)": reads,
	} {
		for _, line := range slices.Concat(reads, writes, deletions, []string{"FT._LIST"}) {
			s := withHashes(newest(Config{}), 1)
			applyAlone(s, createIndex("i", "hashes"), commandIn(0, "FT.ALIASADD", "alias", "i"))
			first, selector, _ := strings.Cut(strings.ReplaceAll(rules, `\\`, `\`), " (")
			args := append([]string{"ACL", "SETUSER", "ann", "on", "+eval"}, strings.Fields(first)...)
			if selector != "" {
				args = append(args, "("+selector)
			}
			applyAlone(s, commandIn(0, args...))
			c := commandIn(0, strings.Fields(line)...)
			c.User = s.users.Named("ann").ID
			reply := applyAlone(s, c)
			isAllowed, want := reply[0] != '-', slices.Contains(allowed, line)
			if line == "FT._LIST" {
				isAllowed, want = strings.HasPrefix(reply, "*1"), allowed != nil
			}
			if isAllowed != want || reply[0] == '-' && !strings.HasPrefix(reply, "-NOPERM") {
				t.Errorf("with %s, %s replies %q", rules, line, reply)
			}
		}
	}
}

func TestAFollowerOfTheFeedGetsTheIndexes(t *testing.T) {
	s, follower, feed := withHashes(newest(Config{}), 3), withHashes(newest(Config{}), 3), &heard{}
	s.Listen(feed)
	for _, line := range []string{
		"FT.CREATE i PREFIX 1 k SCHEMA g TAG", "FT.CREATE j PREFIX 1 k1 SCHEMA g TAG", "FT.ALTER i SCHEMA ADD n NUMERIC",
		"FT.ALIASADD a j", "FT.ALIASUPDATE a i", "FT.DROPINDEX j DD", "FT.CREATE i SCHEMA x TAG",
	} {
		applyAlone(s, commandsOf(line)...)
	}
	for _, change := range feed.changes {
		c := Command{Proto: 2, Spec: registry.Commands.LookupArgs(change.Command), Args: change.Command}
		if reply := applyAlone(follower, c); reply[0] == '-' {
			t.Errorf("%s: %s", quoteCommand(c.Args), reply)
		}
	}
	reads := commandsOf("FT._LIST", "FT.SEARCH a @n:[0,5] SORTBY n")
	if got, want := follower.ReadBatch(reads, 1, nil), s.ReadBatch(reads, 1, nil); string(got) != string(want) {
		t.Errorf("the follower replies %q, want %q", got, want)
	}
}

func TestUpdatesOfIndexesStayWithinThePool(t *testing.T) {
	slow.Test(t)
	const create = "redis.pcall('ft.create','i','schema','1','text','2','tag','3','numeric') "
	checkPool(t, []coldShape{
		{"indexed hashes", "hash", 1000, 2, create + "r('hset',k,i,v(900),3,#k)", "HSET K 1 V,HDEL K 2,DEL K,HSET K 3 #"},
	})
}
