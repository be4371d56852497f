package fsm

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"redoubt/fsm/search/index"
	"redoubt/internal/slow"
)

// vectorWorld has a leader with two followers, and a plain copy of the documents. The field v is approximate, and the
// field exact has the same vectors.
type vectorWorld struct {
	*testing.T
	rng     *rand.Rand
	cluster *effectsCheck
	nowMs   int64
	isJSON  bool
	vectors map[string][][]float64
	expiry  map[string]int64
}

const worldDimensions = 6

func newVectorWorld(t *testing.T, s *Store, isJSON bool) *vectorWorld {
	seed := cmp.Or(*compatSeed, rand.Uint64())
	t.Logf("replay with -compat.seed=%d", seed)
	w := &vectorWorld{
		T: t, rng: rand.New(rand.NewPCG(seed, 0)), cluster: checkEffectsOf(t, s), nowMs: 1000, isJSON: isJSON,
		vectors: map[string][][]float64{}, expiry: map[string]int64{},
	}
	const options = " 6 TYPE FLOAT64 DIM 6 DISTANCE_METRIC L2"
	schema := "SCHEMA n NUMERIC v VECTOR HNSW" + options + " v AS exact VECTOR FLAT" + options
	if isJSON {
		schema = "ON JSON SCHEMA $.n AS n NUMERIC $.v[*] AS v VECTOR HNSW" + options + " $.v[*] AS exact VECTOR FLAT" + options
	}
	w.apply(commandsOf("FT.CREATE i "+schema, "REDOUBT SET script-max-memory 4mb")...)
	return w
}

func (w *vectorWorld) apply(batch ...Command) string {
	w.Helper()
	return string(w.cluster.apply(w.cluster.leader.Index()+1, entryOf(w.nowMs, w.rng.Uint64(), batch...)).Replies)
}

func (w *vectorWorld) vector() []float64 {
	v, cluster := make([]float64, worldDimensions), w.rng.IntN(64)
	for i := range v {
		v[i] = float64(3*(cluster>>i&1)) + w.rng.NormFloat64()
	}
	return v
}

func blobOfFloats(v []float64) string {
	blob, _ := binary.Append(nil, binary.LittleEndian, v)
	return string(blob)
}

// write returns a command that gives a key new vectors.
func (w *vectorWorld) write(key string) (_ Command, vectors [][]float64) {
	n, _ := strconv.Atoi(key)
	vectors = [][]float64{w.vector()}
	if !w.isJSON {
		return commandIn(0, "HSET", key, "v", blobOfFloats(vectors[0]), "n", fmt.Sprint(n%100)), vectors
	}
	for w.rng.IntN(3) == 0 {
		vectors = append(vectors, w.vector())
	}
	return commandIn(0, "JSON.SET", key, "$", fmt.Sprintf(`{"n":%d,"v":%s}`, n%100, strings.ReplaceAll(fmt.Sprint(vectors), " ", ","))), vectors
}

// change applies one entry, in which a share of the commands are deletions. It returns the last key that has got vectors.
func (w *vectorWorld) change(keys int, deletions float64) (written string) {
	var batch []Command
	w.nowMs++
	maps.DeleteFunc(w.expiry, func(key string, ms int64) bool {
		if ms < w.nowMs {
			delete(w.vectors, key)
		}
		return ms < w.nowMs
	})
	for range w.rng.IntN(60) {
		switch key := fmt.Sprint(w.rng.IntN(keys)); {
		case w.rng.Float64() < deletions:
			batch = append(batch, commandIn(0, "DEL", key))
			delete(w.vectors, key)
			delete(w.expiry, key)
		case w.rng.IntN(50) == 0 && w.vectors[key] != nil:
			w.expiry[key] = w.nowMs + 1 + w.rng.Int64N(5)
			batch = append(batch, commandIn(0, "PEXPIREAT", key, fmt.Sprint(w.expiry[key])))
		default:
			var c Command
			c, w.vectors[key] = w.write(key)
			batch, written = append(batch, c), key
		}
	}
	if reply := w.apply(inTransaction(batch...)); strings.Contains(reply, "\r\n-") {
		w.Fatal(reply)
	}
	return written
}

// undo lets a script write so many vectors that partitions split, and then pass its limit.
func (w *vectorWorld) undo(keys int) {
	args := []string{"EVAL", "for i = 1, #ARGV, 6 do redis.call(unpack(ARGV, i, i + ARITY - 1)) end string.rep('x', 2^30)", "0"}
	for range 300 {
		c, _ := w.write(fmt.Sprint(w.rng.IntN(keys)))
		args[1] = strings.Replace(args[1], "ARITY", fmt.Sprint(len(c.Args)), 1)
		args = append(args, append(texts(c.Args), "", "")[:6]...)
	}
	if reply := w.apply(commandIn(0, args...)); reply[0] != '-' {
		w.Fatalf("the script replies %.100q", reply)
	}
}

// failOver starts a follower again, which then leads.
func (w *vectorWorld) failOver() {
	follower := w.cluster.followers[w.rng.IntN(2)]
	if follower.config.Values != nil {
		follower.config = withColdValues(Config{}) // the old disk frees nothing
	}
	w.cluster = checkEffectsOf(w.T, restored(w.T, follower))
}

func (w *vectorWorld) distance(key string, query []float64) float64 {
	least := math.Inf(1)
	for _, v := range w.vectors[key] {
		sum := 0.0
		for i := range v {
			sum += float64((v[i] - query[i]) * (v[i] - query[i]))
		}
		least = min(least, sum)
	}
	return least
}

// search checks that each hit exists and has its present distance.
func (w *vectorWorld) search(text string, query []float64) (keys []string) {
	w.Helper()
	c := commandIn(0, "FT.SEARCH", "i", text, "RETURN", "1", "d", "SORTBY", "d", "LIMIT", "0", "9999", "PARAMS", "2", "q",
		blobOfFloats(query), "DIALECT", "2")
	reply, isArray := decodeReply(w.cluster.leader.ReadBatch([]Command{c}, 1, nil)).([]any)
	if !isArray {
		w.Fatalf("%s is refused", text)
	}
	for hit := range slices.Chunk(reply[1:], 2) {
		key := hit[0].(string)
		got, _ := strconv.ParseFloat(hit[1].([]any)[1].(string), 64)
		if want := w.distance(key, query); !(math.Abs(got-want) < 1e-6) {
			w.Fatalf("%s finds %s at the distance %v, but it has %v", text, key, got, want)
		}
		keys = append(keys, key)
	}
	return keys
}

// compare returns how many of the nearest documents the approximate field finds, and how many there are.
func (w *vectorWorld) compare(query []float64) (found, wanted int) {
	w.Helper()
	percent, filter := pickOf(w.rng, 100, 100, 30, 1), "*"
	if percent < 100 {
		filter = fmt.Sprintf("@n:[0 (%d]", percent)
	}
	distances := map[string]float64{}
	for key := range w.vectors {
		if n, _ := strconv.Atoi(key); n%100 < percent {
			distances[key] = w.distance(key, query)
		}
	}
	want := slices.SortedFunc(maps.Keys(distances), func(a, b string) int { return cmp.Compare(distances[a], distances[b]) })
	want = want[:min(len(want), pickOf(w.rng, 1, 10, 50))]
	text := fmt.Sprintf("%s=>[KNN %d @FIELD $q AS d]", filter, len(want))
	if len(want) > 0 && w.rng.IntN(3) == 0 {
		text = fmt.Sprintf("@n:[0 (%d] @FIELD:[VECTOR_RANGE %v $q]=>{$yield_distance_as:d}", percent, distances[want[len(want)-1]]+1e-9)
	}
	if got := w.search(strings.Replace(text, "FIELD", "exact", 1), query); !slices.Equal(got, want) {
		w.Fatalf("%s finds %v exactly, want %v", text, got, want)
	}
	for _, key := range w.search(strings.Replace(text, "FIELD", "v", 1), query) {
		if _, passes := distances[key]; !passes {
			w.Fatalf("%s finds %s", text, key)
		}
		if slices.Contains(want, key) {
			found++
		}
	}
	return found, len(want)
}

func (w *vectorWorld) finishBackgroundWork() (entries int) {
	for ; w.cluster.leader.HasBackgroundWork(); entries++ {
		w.apply()
	}
	return entries
}

// The index begins at level 6 with codes, grows, and shrinks to nothing.
func TestApproximateSearchesFollowAllChanges(t *testing.T) {
	slow.Test(t)
	for _, isJSON := range []bool{false, true} {
		const keys, entries = 9000, 600
		w := newVectorWorld(t, New(Config{}), isJSON)
		found, wanted, backgroundEntries := 0, 0, 0
		for i := range entries {
			written := w.change(keys, float64(i/(entries*2/3))*0.9+0.05)
			if i == entries/10 {
				for _, s := range append(w.cluster.followers[:], w.cluster.leader) {
					s.level = HighestLevel
				}
			}
			switch chance := w.rng.IntN(100); {
			case chance < 2:
				w.undo(keys)
			case chance < 4:
				w.failOver()
			case chance < 20 && w.cluster.leader.HasBackgroundWork():
				w.cluster.leader.UseTimeBudget(&somePieces{left: w.rng.IntN(12)})
				w.apply()
				backgroundEntries++
			}
			if vectors := w.vectors[written]; vectors != nil {
				if got := w.search("*=>[KNN 1 @v $q AS d]", vectors[len(vectors)-1]); !slices.Equal(got, []string{written}) {
					t.Fatalf("the vector of %s finds %v", written, got)
				}
			}
			if i%2 == 0 {
				some, all := w.compare(w.vector())
				found, wanted = found+some, wanted+all
			}
		}
		t.Logf("%d of %d were found", found, wanted)
		if found*100 < wanted*98 || backgroundEntries == 0 {
			t.Errorf("that is too little, or no partition has split")
		}
		w.cluster.leader.UseTimeBudget(nil)
		for key := range keys {
			w.apply(commandIn(0, "DEL", fmt.Sprint(key)))
		}
		w.finishBackgroundWork()
		s := w.cluster.leader
		if size := index.SizeOf(s.space, s.indexDB(), s.indexes.Named("i")); size.PinnedBytes+size.RowBytes > 200 {
			t.Errorf("an empty index has %+v", size)
		}
		w.apply(commandsOf("FT.DROPINDEX i")...)
		if s.space.Len(s.indexDB()) > 0 {
			t.Errorf("%d hidden keys stay", s.space.Len(s.indexDB()))
		}
	}
}

// somePieces is a TimeBudget.
type somePieces struct{ left int }

func (*somePieces) BeginJob() {}

func (b *somePieces) HasTime() bool {
	b.left--
	return b.left >= 0
}

// A member with 0.4.0 must be able to lead, so it must know all that the index has.
func TestAnIndexGetsItsPartitionsWhenTheLevelRises(t *testing.T) {
	w := newVectorWorld(t, New(Config{}), false)
	for range 40 {
		w.change(5000, 0)
	}
	s := w.cluster.leader
	if s.HasBackgroundWork() || s.space.Len(s.indexDB()) != len("drp") {
		t.Fatalf("at level 6 there is work, or there are %d hidden keys", s.space.Len(s.indexDB()))
	}
	for _, s := range append(w.cluster.followers[:], s) {
		s.level = HighestLevel
	}
	for s.HasBackgroundWork() {
		if found, wanted := w.compare(w.vector()); found != wanted {
			t.Fatalf("%d of %d are found", found, wanted)
		}
		s.UseTimeBudget(&somePieces{left: 3})
		w.apply()
	}
	if s.space.Len(s.indexDB()) != len("drpvx") {
		t.Errorf("at level 7 there are %d hidden keys", s.space.Len(s.indexDB()))
	}
}

func stepsOfSearch(t *testing.T, s *Store, args ...string) (steps int64, reply string) {
	t.Helper()
	reply = applyAlone(s, inTransaction(commandIn(0, "DEL", "none"), commandIn(0, append([]string{"FT.SEARCH", "i"}, args...)...)))
	return s.quota.steps, strings.TrimPrefix(reply, "*2\r\n:0\r\n")
}

func TestAnAddedFieldSlowsOnlyItsOwnQueries(t *testing.T) {
	const hashes = 3000
	s := newest(Config{})
	applyAlone(s, commandsOf("FT.CREATE i SCHEMA g TAG t TEXT")...)
	before, want := stepsOfSearch(t, withHashes(s, hashes), "word7")
	applyAlone(s, commandsOf("FT.ALTER i SCHEMA ADD n NUMERIC")...)
	for s = restored(t, s); s.HasBackgroundWork(); tick(s, 1000) {
		if steps, got := stepsOfSearch(t, s, "word7"); steps > 2*before || got != want {
			t.Fatalf("a search on old fields takes %d steps and replies %q; before, %d and %q", steps, got, before, want)
		}
		_, last := stepsOfSearch(t, s, "@g:{a}", "SORTBY", "n", "DESC", "NOCONTENT", "LIMIT", "0", "2")
		if count := countOf(t, s, "@n:[10 inf]"); count != hashes-10 || !strings.HasSuffix(last, "k2999\r\n$5\r\nk2998\r\n") {
			t.Fatalf("the new field finds %d documents, and the highest are %q", count, last)
		}
	}
}

func TestASearchIsRefusedWhileVeryManyDocumentsWait(t *testing.T) {
	slow.Test(t)
	const hashes = 30_000
	s := withHashes(newest(Config{}), hashes)
	applyAlone(s, commandsOf("FT.CREATE other PREFIX 1 k1 SCHEMA g TAG", "FT.CREATE i SCHEMA g TAG")...)
	if steps, reply := stepsOfSearch(t, s, "*"); !strings.Contains(reply, "being built, and 0 % of that") || steps > 2*hashes {
		t.Errorf("after %d steps, the reply is %.100q", steps, reply)
	}
	if reply := applyAlone(s, commandsOf("FT.SEARCH other * LIMIT 0 0")...); reply != "*1\r\n:11111\r\n" {
		t.Errorf("an index with fewer documents replies %q", reply)
	}
	dropping := restored(t, s)
	applyAlone(dropping, commandsOf("FT.DROPINDEX i DD")...)
	if dropping.space.Len(0) > 0 {
		t.Error("the index cannot be dropped with its documents")
	}
	for documentsOf(s) < hashes/2 {
		tick(s, 1000)
	}
	if count := countOf(t, s, "*"); count != hashes {
		t.Errorf("a search finds %d documents", count)
	}
}
