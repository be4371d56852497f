package bench

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"redoubt/internal/await"
	"redoubt/resp"
)

// The documents are like the checkpoints of an agent. Twenty of them belong to one thread.
const (
	sixFields = "$.thread AS thread TAG $.space AS space TAG $.source AS source TAG $.parent AS parent TAG " +
		"$.time AS time NUMERIC $.step AS step NUMERIC"
	textField          = " $.text AS text TEXT"
	documentsPerThread = 20
)

func createIndex(schema string) []string {
	return strings.Fields("FT.CREATE documents ON JSON PREFIX 1 doc: SCHEMA " + schema)
}

// setDocument returns the command that stores a document with 50 words, and so many bytes that are not indexed.
func setDocument(i, extraBytes int) []string {
	rng := rand.New(rand.NewPCG(uint64(i), 0))
	var words []string
	for range 50 { // by Zipf's law
		rank := int64(math.Pow(20_000, rng.Float64()))
		words = append(words, "w"+strconv.FormatInt(rank, 36)+[]string{"", "", "s", "ing"}[rank%4])
	}
	return []string{"JSON.SET", fmt.Sprint("doc:", i), "$", fmt.Sprintf(
		`{"thread":"t%d","space":"main","source":"s%d","parent":"p%d","time":%d,"step":%d,"text":%q,"extra":%q}`,
		i/documentsPerThread, i%3, i/2, 1_700_000_000_000+i, i%documentsPerThread, strings.Join(words, " "),
		strings.Repeat("x", extraBytes))}
}

// send executes commands in pipelines. It returns the server's CPU time for one command, and the last reply.
func (t *trial) send(s *server, count int, command func(i int) []string) (cpuUs float64, last resp.Value) {
	cpuUs = t.sendEach(s, count, command, func(_ int, reply resp.Value) { last = reply })
	return cpuUs, last
}

// sendEach is send with a function for each reply.
func (t *trial) sendEach(s *server, count int, command func(int) []string, visit func(int, resp.Value)) float64 {
	const pipeline, cpuTickSeconds = 64, 0.01
	if t.err != nil {
		return 0
	}
	c, err := s.Dial(diskTimeout)
	if !t.check(err) {
		return 0
	}
	defer c.Close()
	before := s.cpuSeconds()
	for first := 0; first < count && t.err == nil; first += pipeline {
		end := min(first+pipeline, count)
		for i := first; i < end; i++ {
			c.Send(command(i)...)
		}
		t.check(c.Flush())
		for i := first; i < end && t.err == nil; i++ {
			if reply, err := c.Receive(); t.check(cmp.Or(err, reply.Err())) {
				visit(i, reply)
			}
		}
	}
	return 1e6 * max(s.cpuSeconds()-before, cpuTickSeconds) / float64(count)
}

func (t *trial) call(s *server, args ...string) resp.Value {
	_, reply := t.send(s, 1, func(int) []string { return args })
	return reply
}

// indexInfo returns a number of FT.INFO.
func (t *trial) indexInfo(s *server, name string) float64 {
	for pair := range slices.Chunk(t.call(s, "FT.INFO", "documents").Array, 2) {
		if pair[0].Str == name {
			value, _ := strconv.ParseFloat(pair[1].Str, 64) // an integer has no text
			return value + float64(pair[1].Int)
		}
	}
	t.check(fmt.Errorf("FT.INFO lacks %s", name))
	return 0
}

// documentCosts are those of one document, and the time of a start with all of them.
type documentCosts struct{ insertUs, bytes, startSeconds float64 }

// documents measures what an index costs while all data are in memory.
func (t *trial) documents() {
	count := t.scaled(100_000)
	measure := func(schema string) (c documentCosts, s *server) {
		t.stopAll()
		s = t.redoubt(noLimit)
		if schema != "" {
			t.call(s, createIndex(schema)...)
		}
		c.insertUs, _ = t.send(s, count, func(i int) []string { return setDocument(i, 0) })
		c.bytes = t.info(s, "used_memory_dataset") / float64(count)
		t.terminate(s)
		c.startSeconds = t.start(s)
		return c, s
	}
	without, s := measure("")
	t.note("CPU of an insert without an index, µs", without.insertUs)
	t.backfillAndExpire(s, count)
	t.updateDocuments(s)
	withText, _ := measure(sixFields + textField)
	with, s := measure(sixFields)
	t.note("six fields: CPU of an insert ÷ that without an index", with.insertUs/without.insertUs)
	t.note("and 50 words: CPU of an insert ÷ that without an index", withText.insertUs/without.insertUs)
	t.note("six fields: bytes of the index for a document", with.bytes-without.bytes)
	t.note("and 50 words: bytes of the index for a document", withText.bytes-without.bytes)
	t.note("and 50 words: start ÷ that without an index", withText.startSeconds/without.startSeconds)
	t.note("CPU to find the newest of 20 documents by two tags, µs", t.findNewest(s, count))
}

// findNewest returns the CPU time of LangGraph's most frequent search.
func (t *trial) findNewest(s *server, documents int) (cpuUs float64) {
	cpuUs, last := t.send(s, t.scaled(50_000), func(int) []string {
		query := fmt.Sprintf("@thread:{t%d} @space:{main}", rand.IntN(documents/documentsPerThread))
		return []string{"FT.SEARCH", "documents", query, "SORTBY", "time", "DESC", "LIMIT", "0", "1"}
	})
	if t.err == nil && last.Array[0].Int != documentsPerThread {
		t.check(fmt.Errorf("a search has found %d documents of a thread", last.Array[0].Int))
	}
	return cpuUs
}

// backfillAndExpire creates an index on existing documents. Then all of them expire at one moment.
func (t *trial) backfillAndExpire(s *server, count int) {
	longestReadUntil := func(isDone func() bool) (ms float64) {
		o := t.options(1, 16, Share{"get", 1})
		o.Connections, o.Pipeline, o.Duration = 1, 1, diskTimeout
		t.fill(s, o)
		ctx, cancel := context.WithCancel(t.ctx)
		load := t.begin(ctx, s, o)
		for t.check(await.Time(ctx, 100*time.Millisecond)) && !isDone() {
		}
		cancel()
		return load().maxUs / 1000
	}
	t.call(s, createIndex(sixFields+textField)...)
	ms := longestReadUntil(func() bool { return t.indexInfo(s, "indexing") == 0 })
	t.note("longest GET during a backfill, ms", ms)
	deadline := fmt.Sprint(time.Now().Add(time.Second + time.Duration(count)*100*time.Microsecond).UnixMilli())
	t.send(s, count, func(i int) []string { return []string{"PEXPIREAT", fmt.Sprint("doc:", i), deadline} })
	ms = longestReadUntil(func() bool { return t.indexInfo(s, "num_docs") == 0 })
	t.note("longest GET while all documents expire, ms", ms)
}

func (t *trial) updateDocuments(s *server) {
	measure := func(messages int) (cpuUs float64) {
		message := `{"read":0,"text":"` + strings.Repeat("x", 180) + `"}`
		t.call(s, "JSON.SET", "chat", "$", `{"messages":[`+strings.Repeat(message+",", messages-1)+message+`]}`)
		cpuUs, _ = t.send(s, t.scaled(100_000), func(i int) []string {
			return []string{"JSON.SET", "chat", fmt.Sprintf("$.messages[%d].read", rand.IntN(messages)), fmt.Sprint(i)}
		})
		return cpuUs
	}
	t.note("CPU of an update in 1 MB ÷ that in 1 KB", measure(5000)/measure(5))
}

// coldDocuments has a million documents of 4 KB in a node of 2 GB.
func (t *trial) coldDocuments() {
	const extraBytes = 3700
	count := t.scaled(1e6)
	s := t.redoubt(max(t.MemoryBytes*2/3, 128<<20))
	t.call(s, createIndex(sixFields)...)
	t.send(s, count, func(i int) []string { return setDocument(i, extraBytes) })
	allBytes := float64(count * len(setDocument(0, extraBytes)[3]))
	writtenBytes := t.info(s, "value_written_bytes")
	t.note("bytes written to value files ÷ bytes of the documents", writtenBytes/allBytes)
	t.note("CPU to find the newest of 20 documents by two tags, µs", t.findNewest(s, count))
	t.note("peak of resident memory, MB", s.peakBytes()/(1<<20))
	t.terminate(s)
	t.note("seconds until it is ready after a stop", t.start(s))
	t.note("documents that the index lacks then", float64(count)-t.indexInfo(s, "num_docs"))
	t.note("documents that it has indexed again", t.indexInfo(s, "max_doc_id")-float64(count))
}
