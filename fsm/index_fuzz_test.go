package fsm

import (
	"strings"
	"testing"

	"redoubt/resp"
)

// storeForFuzzing has both indexes of indexSchemas, and a document for each.
func storeForFuzzing() *Store {
	s := newest(Config{})
	applyAlone(s, createIndex("hashes", "hashes"), createIndex("documents", "documents"),
		commandIn(0, "HSET", "h", "t", "running cats", "g", "a,b", "n", "1", "p", "1,2", "v", "twelve bytes"),
		commandIn(0, "JSON.SET", "k", "$", `{"t":"a cat runs","g":["a"],"n":[2,3],"p":"1,2","v":[[1,2,3]]}`))
	return s
}

// checkOneReply fails if a command has met a bug, or has replied something else than one value.
func checkOneReply(t *testing.T, reply string) {
	t.Helper()
	_, rest := decodeOne([]byte(reply))
	if len(rest) > 0 || strings.Contains(reply, resp.ErrCommandFailed) {
		t.Fatalf("%.300q", reply)
	}
}

func FuzzQuery(f *testing.F) {
	for _, query := range []string{
		`-(run* | "a cat") ~%dog% w'c?t*'`, `@g:{a | b\ c*} @n:[(1 inf] @n>=$v @p:[1 2 3 km] ismissing(@g)`,
		`(@t|u:(a b)=>{$slop:1;$inorder:true})=>[KNN 2 @v $v AS d]`, `@v:[VECTOR_RANGE 1 $v]=>{$yield_distance_as:d}`,
	} {
		f.Add(query, uint8(1))
	}
	s := storeForFuzzing()
	f.Fuzz(func(t *testing.T, query string, dialect uint8) {
		for _, name := range []string{"hashes", "documents"} {
			c := commandIn(0, "FT.SEARCH", name, query, "WITHSCORES", "PARAMS", "2", "v", "twelve bytes",
				"DIALECT", string(rune('1'+dialect%3)))
			checkOneReply(t, string(s.ReadBatch([]Command{c}, 1, nil)))
		}
	})
}

func FuzzOptionsOfQueries(f *testing.F) {
	f.Add("RETURN 3 $.n AS x SORTBY n DESC LIMIT 0 1 WITHSORTKEYS INKEYS 1 k FILTER n 0 5 GEOFILTER p 1 2 3 km")
	f.Add("LOAD * APPLY split(@t) AS w GROUPBY 1 @w REDUCE QUANTILE 2 @n 0.5 AS q FILTER @q>0 SORTBY 2 @q ASC MAX 3")
	f.Add("_KEYS LOAD * FILTER @n>0 WITHCURSOR COUNT 1")
	f.Add("_ORIGIN 1anythingi _PAGE 2 h k SORTBY 1 @n WITHCURSOR")
	s := storeForFuzzing()
	f.Fuzz(func(t *testing.T, options string) {
		for _, begin := range []string{"FT.SEARCH hashes", "FT.SEARCH documents", "FT.AGGREGATE hashes", "FT.AGGREGATE documents"} {
			c := commandIn(0, strings.Split(begin+" * "+options, " ")...)
			checkOneReply(t, string(s.ReadBatch([]Command{c}, 1, nil)))
		}
	})
}

// FuzzDefinition: each definition that is accepted indexes documents, and loads from a snapshot as it was.
func FuzzDefinition(f *testing.F) {
	f.Add(indexSchemas["hashes"], "weight NUMERIC")
	f.Add(indexSchemas["documents"], "$.x AS AS TAG SEPARATOR ;")
	f.Add("STOPWORDS 1 A NOFREQS SCHEMA t TEXT", "weight TEXT SORTABLE")
	f.Add("SCHEMA g TAG SORTABLE", "AS AS TAG TAG")
	f.Fuzz(func(t *testing.T, definition, added string) {
		s := storeForFuzzing()
		for _, line := range []string{"FT.CREATE i " + definition, "FT.ALTER i SCHEMA ADD " + added} {
			if args := strings.Split(line, " "); len(args) > 5 { // the server refuses fewer
				checkOneReply(t, applyAlone(s, commandIn(0, args...)))
			}
		}
		reads := commandsOf("FT.INFO i", "FT.SEARCH i *")
		if got, want := restored(t, s).ReadBatch(reads, 1, nil), s.ReadBatch(reads, 1, nil); string(got) != string(want) {
			t.Fatalf("after a restart, the replies are %q, want %q", got, want)
		}
	})
}
