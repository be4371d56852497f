package fsm

import (
	"fmt"
	"strings"
	"testing"
)

// The tests of go-redis and redis-py expect these replies.
func TestSearchRepliesThatClientsExpect(t *testing.T) {
	const (
		vectors = "FT.CREATE i SCHEMA v VECTOR FLAT 6 TYPE FLOAT16 DIM 1 DISTANCE_METRIC IP,"
		words   = "FT.CREATE i PREFIX 1 k SCHEMA t TEXT WEIGHT 5 INDEXEMPTY n NUMERIC,HSET k1 t a.b.b,HSET k2 t b,"
	)
	for _, test := range []struct{ name, lines, want string }{
		{"TFIDF without words", words + "FT.SEARCH i * SCORER TFIDF WITHSCORES NOCONTENT", "[2 k2 0.2 k1 0.1]"},
		{"all digits of BM25", words + "FT.SEARCH i b SCORER BM25 WITHSCORES NOCONTENT LIMIT 0 1", "k1 0.86956521"},
		{"an offset without a count", words + "FT.SEARCH i * LIMIT 1 0", "must be 0 when `num` is 0"},
		{"an empty text", words + "HSET k3 t ,FT.SEARCH i @t:'' NOCONTENT DIALECT 2", "[1 k3]"},
		{"FT.MGET", words + "HSET x t b,HSET k3 n wrong,FT.MGET i k2 x k3 k4", "[[t b] <nil> <nil> <nil>]"},
		{"FT.DEL", words + "HSET x t b,FT.DEL i k1 DD,FT.DEL i x,EXISTS k1 x x", "2"},
		{"FT.DEL and a search", words + "FT.DEL i k1,FT.SEARCH i b NOCONTENT", "[1 k2]"},
		{"SORTBY a vector", vectors + "HSET c v ac,HSET a v aa,HSET d v ad,HSET b v ab,FT.SEARCH i * SORTBY v NOCONTENT",
			"[4 a b c d]"},
		{"an undefined distance", vectors + "HSET a v \xff\xff,HSET b v \x00\x40," +
			"FT.SEARCH i *=>[KNN\t2\t@v\t$q\tAS\td] RETURN 1 d DIALECT 2 PARAMS 2 q \x00\x40", "[2 b [d -3] a [d nan]]"},
		{"averages of nothing", vectors + "FT.INFO i", "records_per_doc_avg nan bytes_per_record_avg nan"},
		{"statistics of fields", vectors + "FT.INFO i", "field statistics [[identifier v attribute v Index Errors ["},
	} {
		s, reply := newest(Config{}), ""
		for line := range strings.SplitSeq(test.lines, ",") {
			reply = applyAlone(s, commandIn(0, strings.Split(line, " ")...))
		}
		if got := fmt.Sprint(decodeReply([]byte(reply))); !strings.Contains(got, test.want) {
			t.Errorf("%s: %q lacks %q", test.name, got, test.want)
		}
	}
}
