package bench

import (
	"fmt"
	"math"
	"math/rand/v2"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"redoubt/internal/await"
	"redoubt/resp"
)

// The key of a vector is its number. Its field n is that number modulo 100, so a filter can keep any percentage.

// storeVectors starts a node with an HNSW index on a dataset.
func (t *trial) storeVectors(d *dataset, memoryBytes int64) (s *server, insertUs float64) {
	s = t.redoubt(memoryBytes)
	t.call(s, slices.Concat(strings.Fields("FT.CREATE documents SCHEMA n NUMERIC v"), d.field("HNSW"))...)
	insertUs, _ = t.send(s, len(d.vectors), func(i int) []string {
		return []string{"HSET", strconv.Itoa(i), "v", blobOf(d.vectors[i]), "n", strconv.Itoa(i % 100)}
	})
	t.note("CPU of an insert, µs", insertUs)
	t.call(s, "SAVE") // or a snapshot would count for the searches
	return s, insertUs
}

func (d *dataset) field(algorithm string) []string {
	const format = "VECTOR %s 6 TYPE FLOAT32 DISTANCE_METRIC COSINE DIM %d"
	return strings.Fields(fmt.Sprintf(format, algorithm, len(d.vectors[0])))
}

func (d *dataset) search(query string, i int) []string {
	blob := blobOf(d.queries[i])
	return []string{"FT.SEARCH", "documents", query, "NOCONTENT", "PARAMS", "2", "q", blob, "DIALECT", "2"}
}

// knn returns the search for the nearest vectors among a percentage of them.
func (d *dataset) knn(field string, percent int) func(int) []string {
	filter := "*"
	if percent < 100 {
		filter = fmt.Sprintf("@n:[0 (%d]", percent)
	}
	return func(i int) []string {
		return d.search(fmt.Sprintf("%s=>[KNN %d @%s $q]", filter, neighbours, field), i)
	}
}

func keeping(percent int) func(int) bool {
	return func(number int) bool { return number%100 < percent }
}

// ask sends each query once. It returns the CPU time for one, and the share of the true neighbours in the replies.
func (t *trial) ask(s *server, truth [][]neighbour, query func(int) []string) (cpuUs, recall float64) {
	found, wanted := 0, 0
	cpuUs = t.sendEach(s, len(truth), query, func(i int, reply resp.Value) {
		for _, n := range truth[i] {
			wanted++
			if slices.ContainsFunc(reply.Array, func(v resp.Value) bool { return v.Str == strconv.Itoa(n.number) }) {
				found++
			}
		}
	})
	return cpuUs, float64(found) / float64(max(wanted, 1))
}

// inTurns returns the median of each of two measurements, which alternate.
func (t *trial) inTurns(own, other func() float64) (ownMedian, otherMedian float64) {
	var owns, others []float64
	for range t.Rounds {
		owns, others = append(owns, own()), append(others, other())
	}
	return median(owns), median(others)
}

// cpuOf returns a measurement that repeats the queries, because the CPU time of a process has coarse ticks.
func (t *trial) cpuOf(s *server, query func(int) []string) func() float64 {
	return func() float64 {
		count := max(queryCount, t.scaled(3*queryCount))
		cpuUs, _ := t.send(s, count, func(i int) []string { return query(i % queryCount) })
		return cpuUs
	}
}

// besideVectorSets compares with the graph of Redis 8, whose EF is raised until it has the same recall. What its
// quantization loses does not count against it: no EF finds that, and a huge one would flatter redoubt.
func (t *trial) besideVectorSets(d *dataset, quantization string) {
	const maxEF = 4000
	percents := []int{100, 30, 1}
	truths := d.nearest(keeping(100), keeping(30), keeping(1), func(number int) bool { return !d.isDeleted(number) })
	s, insertUs := t.storeVectors(d, noLimit)
	indexBytes := t.indexInfo(s, "total_index_memory_sz_mb") * (1 << 20)
	t.note("bytes of the index for a vector", indexBytes/float64(len(d.vectors)))
	redis := t.vectorSet(d, quantization, insertUs, indexBytes)
	vsim := func(options ...string) func(int) []string {
		return func(i int) []string {
			return append([]string{"VSIM", "v", "FP32", blobOf(d.queries[i])}, options...)
		}
	}
	var bestRecall float64
	if redis != nil {
		_, bestRecall = t.ask(redis, truths[0], vsim("TRUTH"))
		t.note("recall of VSIM TRUTH, %", 100*bestRecall)
	}
	for i, percent := range percents {
		with := fmt.Sprintf("%d %% pass the filter: ", percent)
		_, recall := t.ask(s, truths[i], d.knn("v", percent))
		t.note(with+"recall, %", 100*recall)
		if redis == nil {
			continue
		}
		similar, wanted := vsim(), recall*bestRecall
		for ef, theirs := float64(neighbours), 0.0; theirs < wanted && ef < maxEF && t.err == nil; ef *= 1.25 {
			options := []string{"EF", strconv.Itoa(int(ef))}
			if percent < 100 {
				options = append(options, "FILTER", fmt.Sprint(".n < ", percent), "FILTER-EF", "1000000")
			}
			similar = vsim(options...)
			_, theirs = t.ask(redis, truths[i], similar)
			t.say("%s  Redis has the recall %.3f with EF %d", t.name, theirs, int(ef))
		}
		ownUs, theirUs := t.inTurns(t.cpuOf(s, d.knn("v", percent)), t.cpuOf(redis, similar))
		t.note(with+"CPU of a search, µs", ownUs)
		t.note(with+"CPU of a search ÷ that of VSIM", ownUs/theirUs)
	}
	t.searchRanges(s, d, truths[0])
	t.searchExactly(s, d, truths[0])
	t.deleteHalf(s, d, truths[3])
}

// vectorSet returns nil if there is no Redis with vector sets.
func (t *trial) vectorSet(d *dataset, quantization string, insertUs, indexBytes float64) *server {
	if t.Redis == "" {
		return nil
	}
	s := t.other(t.Redis, noLimit, "--save", "")
	if t.err != nil || call(s.Node, "VCARD", "v") != nil {
		t.say("%s  skipping Redis: it has no vector sets", t.name)
		return nil
	}
	addUs, _ := t.send(s, len(d.vectors), func(i int) []string {
		attributes := fmt.Sprintf(`{"n":%d}`, i%100)
		return []string{"VADD", "v", "FP32", blobOf(d.vectors[i]), strconv.Itoa(i), quantization, "SETATTR", attributes}
	})
	t.note("CPU of an insert ÷ that of VADD "+quantization, insertUs/addUs)
	t.note("memory of the index ÷ that of the vector set", indexBytes/t.info(s, "used_memory"))
	return s
}

// searchRanges asks as a semantic cache does. Each radius ends between the nearest vector and the next one.
func (t *trial) searchRanges(s *server, d *dataset, truth [][]neighbour) {
	within := func(i int) []string {
		return d.search(fmt.Sprintf("@v:[VECTOR_RANGE %g $q]", (truth[i][0].distance+truth[i][1].distance)/2), i)
	}
	var first [][]neighbour
	for _, nearest := range truth {
		first = append(first, nearest[:1])
	}
	_, recall := t.ask(s, first, within)
	rangeUs, nearestUs := t.inTurns(t.cpuOf(s, within), t.cpuOf(s, d.knn("v", 100)))
	t.note("a range with one hit: recall, %", 100*recall)
	t.note("a range with one hit: CPU ÷ that of a search for ten", rangeUs/nearestUs)
}

// searchExactly adds a FLAT field for the same vectors.
func (t *trial) searchExactly(s *server, d *dataset, truth [][]neighbour) {
	const queries = 30
	t.call(s, slices.Concat(strings.Fields("FT.ALTER documents SCHEMA ADD v AS flat"), d.field("FLAT"))...)
	for t.indexInfo(s, "indexing") > 0 {
		t.check(await.Time(t.ctx, 200*time.Millisecond))
	}
	t.call(s, "SAVE")
	cpuUs, recall := t.ask(s, truth[:queries], d.knn("flat", 100))
	t.note("FLAT: recall, %", 100*recall)
	t.note("FLAT: CPU of a search, µs", cpuUs)
}

func (t *trial) deleteHalf(s *server, d *dataset, truth [][]neighbour) {
	t.send(s, len(d.vectors), func(i int) []string {
		if d.isDeleted(i) {
			return []string{"DEL", strconv.Itoa(i)}
		}
		return []string{"PING"}
	})
	_, recall := t.ask(s, truth, d.knn("v", 100))
	t.note("half are deleted: recall, %", 100*recall)
}

func (t *trial) realVectors() {
	if t.Vectors == "" {
		t.say("%s  skipping it: it needs --vectors", t.name)
	} else if d, err := readVectors(t.Vectors); t.check(err) {
		t.besideVectorSets(d, "Q8")
	}
}

func (t *trial) recallWithDeletions(d *dataset) {
	truths := d.nearest(keeping(100), keeping(30), keeping(1), func(number int) bool { return !d.isDeleted(number) })
	s, _ := t.storeVectors(d, noLimit)
	for i, percent := range []int{100, 30, 1} {
		cpuUs, recall := t.ask(s, truths[i], d.knn("v", percent))
		t.note(fmt.Sprintf("%d %% pass the filter: recall, %%", percent), 100*recall)
		t.note(fmt.Sprintf("%d %% pass the filter: CPU of a search, µs", percent), cpuUs)
	}
	t.deleteHalf(s, d, truths[3])
}

// coldVectors searches vectors most of which are on the disk.
func (t *trial) coldVectors() {
	d := hardVectors(t.scaled(100_000), false)
	truth := d.nearest(keeping(100))[0]
	s, _ := t.storeVectors(d, max(t.MemoryBytes/16, 128<<20))
	reads := func() float64 { return t.info(s, "value_cache_misses") + t.info(s, "value_blocking_reads") }
	before := reads()
	t.note("reads of the disk for an insert", before/float64(len(d.vectors)))
	cpuUs, recall := t.ask(s, truth, d.knn("v", 100))
	t.note("recall, %", 100*recall)
	t.note("CPU of a search, µs", cpuUs)
	t.note("reads of the disk for a search", (reads()-before)/queryCount)
}

// text compares searches for the best ten with those of SQLite's FTS5. Its time includes one start for all queries.
func (t *trial) text() {
	const queries = 50
	count := t.scaled(100_000)
	wordsOf := func(i int) string {
		rng, words := rand.New(rand.NewPCG(uint64(i), 0)), make([]string, 30)
		for j := range words { // by Zipf's law
			words[j] = fmt.Sprint("w", int(math.Pow(20_000, rng.Float64())))
		}
		return strings.Join(words, " ")
	}
	s, database := t.redoubt(noLimit), filepath.Join(t.newDir(), "text.db")
	t.call(s, "FT.CREATE", "documents", "SCHEMA", "text", "TEXT")
	t.send(s, count, func(i int) []string { return []string{"HSET", strconv.Itoa(i), "text", wordsOf(i)} })
	t.call(s, "SAVE")
	var inserts strings.Builder
	for i := range count {
		fmt.Fprintf(&inserts, "INSERT INTO d VALUES ('%s');\n", wordsOf(i))
	}
	t.sqlite(database, "CREATE VIRTUAL TABLE d USING fts5(text); BEGIN;\n"+inserts.String()+
		"COMMIT; INSERT INTO d(d) VALUES ('optimize');")
	for _, q := range []struct{ name, own, theirs string }{
		{"four words with OR", "w15|w16|w17|w18", "w15 OR w16 OR w17 OR w18"},
		{"two words with AND", "w16 w17", "w16 w17"},
		{"a prefix of 1,111 words", "w12*", "w12*"},
	} {
		ownUs, theirUs := t.inTurns(
			t.cpuOf(s, func(int) []string { return []string{"FT.SEARCH", "documents", q.own, "DIALECT", "2"} }),
			func() float64 {
				query := "SELECT rowid, text FROM d WHERE d MATCH '" + q.theirs + "' ORDER BY rank LIMIT 10;\n"
				return t.sqlite(database, strings.Repeat(query, queries)) / queries
			})
		t.note(q.name+": CPU, µs", ownUs)
		if theirUs > 0 {
			t.note(q.name+": CPU ÷ that of SQLite", ownUs/theirUs)
		}
	}
}

// sqlite returns the CPU time for some statements, or 0 without the program.
func (t *trial) sqlite(database, statements string) (cpuUs float64) {
	if t.SQLite == "" || t.err != nil {
		return 0
	}
	cmd := exec.CommandContext(t.ctx, t.SQLite, "-bail", database)
	cmd.Stdin = strings.NewReader("PRAGMA cache_size = -500000;\n" + statements)
	if !t.check(cmd.Run()) {
		return 0
	}
	return float64((cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()).Microseconds())
}
