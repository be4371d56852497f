package fsm

import (
	"encoding/binary"
	"fmt"
	"math"
	"regexp"
	"strings"
	"testing"

	"redoubt/fsm/search"
	"unicode/utf8"

	"redoubt/fsm/registry"
	"redoubt/resp"
)

var wordOfLine = regexp.MustCompile("`[^`]*`|\\S+")

// searchCommand splits a line at spaces. Backquotes keep a word together, and <1,2> is a vector of FLOAT32.
func searchCommand(line string) Command {
	var args []string
	for _, word := range wordOfLine.FindAllString(line, -1) {
		var x, y float32
		if _, err := fmt.Sscanf(word, "<%g,%g>", &x, &y); err == nil {
			blob := binary.LittleEndian.AppendUint32(nil, math.Float32bits(x))
			args = append(args, string(binary.LittleEndian.AppendUint32(blob, math.Float32bits(y))))
		} else {
			args = append(args, strings.Trim(word, "`"))
		}
	}
	return commandIn(0, args...)
}

// timeInReply finds what depends on the steps.
var timeInReply = regexp.MustCompile(`([tT]ime) [0-9.e-]+`)

// checkSearches runs the lines of a transcript. A line that begins with → has the reply to the one before. There, a
// time is T, and … stands for any text. A line that begins with + goes on with the one before.
func checkSearches(t *testing.T, s *Store, transcript string) {
	t.Helper()
	var sent, got string
	for line := range strings.Lines(strings.ReplaceAll(transcript, "\n\t\t+ ", " ")) {
		want, isReply := strings.CutPrefix(strings.TrimSpace(line), "→ ")
		if isReply {
			pattern := "^" + strings.ReplaceAll(regexp.QuoteMeta(want), "…", ".*") + "$"
			if !regexp.MustCompile(pattern).MatchString(got) {
				t.Errorf("%s\n got %s\nwant %s", sent, got, want)
			}
		} else if want != "" {
			reply := applyAlone(s, searchCommand(want))
			checkOneReply(t, reply)
			sent, got = want, strings.TrimSpace(reply)
			if reply[0] != '-' {
				got = timeInReply.ReplaceAllString(fmt.Sprint(decodeReply([]byte(reply))), "$1 T")
			}
		}
	}
}

// ticks lets a raw string have backquotes.
func ticks(transcript string) string { return strings.ReplaceAll(transcript, "´", "`") }

func TestAFieldWithoutLoadHasTheValueThatItHasWithLoad(t *testing.T) {
	s := newest(Config{})
	checkSearches(t, s, `
		FT.CREATE i ON JSON SCHEMA $.t[*] AS each TAG $.t AS array TAG $.b AS b TAG $.n AS n NUMERIC $.x AS x TEXT
		JSON.SET k1 $ {"t":["X","y"],"b":true,"n":[2,1],"x":"Ab"}
		JSON.SET k2 $ {"t":["X"],"b":null,"n":1.5}
		FT.AGGREGATE i * GROUPBY 1 @each REDUCE COUNT 0 AS c DIALECT 3
		→ [1 [each ["X","y"] c 2]]`)
	for _, dialect := range []string{"2", "3"} {
		for _, field := range []string{"@each", "@array", "@b", "@n", "@x"} {
			for _, step := range []string{"GROUPBY 1 F", "SORTBY 1 F", "APPLY exists(F) AS e"} {
				rest := strings.Replace(step, "F", field, 1) + " DIALECT " + dialect
				got := applyAlone(s, searchCommand("FT.AGGREGATE i * "+rest))
				if want := applyAlone(s, searchCommand("FT.AGGREGATE i * LOAD 1 "+field+" "+rest)); got != want {
					t.Errorf("%s replies %q, and with LOAD %q", rest, got, want)
				}
			}
		}
	}
}

func TestStepsOfAnAggregationFollowRedis(t *testing.T) {
	checkSearches(t, newest(Config{}), ticks(`
		FT.CREATE j ON JSON PREFIX 1 j SCHEMA $.t[*] AS t TAG $.s AS s TAG SORTABLE $.t[*] AS u TAG SORTABLE UNF
		JSON.SET j1 $ {"t":["x","y"],"s":"A"}
		FT.AGGREGATE j * LOAD 1 @t FILTER @t=="x" APPLY upper(@t) AS up DIALECT 3
		→ [1 [t ["x","y"] up X]]
		FT.AGGREGATE j * GROUPBY 2 @s @u DIALECT 3
		→ [1 [s A u ["x","y"]]]
		FT.AGGREGATE j * LOAD * FILTER !exists(@t)
		→ -Property ´t´ not loaded nor in pipeline
		FT.AGGREGATE j * LOAD * GROUPBY 1 @t
		→ [1 [t x]]

		FT.CREATE i PREFIX 1 k SCHEMA name TEXT SORTABLE g TAG n NUMERIC
		HSET k1 name Bob g a n 1
		HSET k2 name ann n 1
		FT.AGGREGATE i * LOAD * FILTER @name=="Bob"
		→ [1 [name Bob …]]
		FT.AGGREGATE i * SORTBY 1 @name LOAD 1 @name
		→ [2 [name ann] [name Bob]]
		FT.AGGREGATE i * APPLY upper(@name) AS name LOAD 1 @name
		→ [2 [name BOB] [name ANN]]
		FT.AGGREGATE i * FILTER @g=="a"
		→ -Could not find the value for a parameter name, consider using EXISTS if applicable for g
		FT.AGGREGATE i * FILTER exists(@g)&&@g=="a"
		→ [1 [g a]]
		FT.AGGREGATE i * SORTBY 1 @g
		→ [2 [g a] []]
		FT.AGGREGATE i * GROUPBY 1 @g SORTBY 1 @g
		→ [2 [g <nil>] [g a]]
		FT.AGGREGATE i * APPLY split("") AS l GROUPBY 1 @l REDUCE COUNT 0 AS c
		→ [1 [l <nil> c 2]]
		FT.AGGREGATE i * LOAD 1 @__key SORTBY 2 @n DESC MAX 1
		→ [2 [__key k2 n 1]]
		FT.AGGREGATE i * APPLY split("1,2,3,4,5,6,7,8,9,10,11") AS l GROUPBY 1 @l SORTBY 0
		→ [11 … [l 11]]
		FT.AGGREGATE i * FILTER 0<@n<1
		→ -Syntax error at offset 4 near '<'

		FT.CREATE chain FILTER 0<@n<1 SCHEMA n NUMERIC
		→ -Syntax error at offset 4 near '<'
		FT.CREATE prefix FILTER startswith(@n,"1")&&!exists(@g) SCHEMA n NUMERIC
		FT.SEARCH prefix * NOCONTENT
		→ [1 k2]`))
}

func TestWhatIsLeftOutIsRefusedByName(t *testing.T) {
	checkSearches(t, newest(Config{}), `
		FT.CREATE i SCHEMA t TEXT
		FT.AGGREGATE i * GROUPBY 0 REDUCE COLLECT 2 FIELDS *
		→ -ERR redoubt does not support the reducer COLLECT
		FT.AGGREGATE i * GROUPBY 0 REDUCE HLL 1 @t
		→ -ERR redoubt does not support the reducer HLL
		FT.SEARCH i * EXPANDER x
		→ -ERR redoubt does not support EXPANDER
		FT.AGGREGATE i * HIGHLIGHT
		→ -HIGHLIGHT is not supported on FT.AGGREGATE`)
	for _, name := range []string{"ft.add", "FT.GET", "_FT.DEBUG"} {
		want := "ERR redoubt does not support " + strings.ToUpper(name)
		if _, got := registry.Commands.Resolve([][]byte{[]byte(name)}); got != want {
			t.Errorf("%s gets %q, want %q", name, got, want)
		}
	}
}

// storeOfProducts has four documents. Their distances from <0,0> are 1, 4, 9 and 16.
func storeOfProducts(t *testing.T) *Store {
	s := newest(Config{})
	checkSearches(t, s, ticks(`
		FT.CREATE i SCHEMA t TEXT g TAG n NUMERIC v VECTOR FLAT 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2
		HSET a t ´red hat´ g x n 1 v <1,0>
		HSET b t ´blue shoes´ g y n 2 v <2,0>
		HSET c t ´shoes shoes´ g x n 3 v <3,0>
		HSET d t ´green coat´ g y n 4 v <4,0>`))
	return s
}

func TestHybrid(t *testing.T) {
	checkSearches(t, storeOfProducts(t), ticks(strings.NewReplacer(
		"SHOES", "FT.HYBRID i SEARCH shoes SCORER DISMAX", " NEAR", " VSIM @v $q", "ORIGIN", "PARAMS 2 q <0,0>",
	).Replace(`
		FT.AGGREGATE i shoes ADDSCORES SCORER DISMAX
		→ [2 [__score 2] [__score 4]]
		SHOES NEAR ORIGIN
		→ [total_results 4 results [[__key c __score 0.0322664584…] [__key b __score 0.0322580645…] [__key a __score
		+ 0.0163934426…] [__key d __score 0.015625]] warnings [] execution_time T]
		SHOES NEAR COMBINE RRF 4 CONSTANT 1 WINDOW 1 ORIGIN
		→ [total_results 2 results [[__key a __score 0.5] [__key c __score 0.5]] …
		SHOES YIELD_SCORE_AS ts NEAR KNN 2 K 2 YIELD_SCORE_AS vs COMBINE LINEAR 6 ALPHA 1 BETA 10 YIELD_SCORE_AS s
		+ ORIGIN
		→ [total_results 3 results [[vs 0.5 __key a s 5] [ts 2 vs 0.2 __key b s 4] [ts 4 __key c s 4]] …
		SHOES NEAR RANGE 4 RADIUS 4 EPSILON 0.1 FILTER @g:{x} LOAD 1 @n SORTBY 1 @n ORIGIN
		→ [total_results 3 results [[n 1] [n 2] [n 3]] …
		SHOES NEAR KNN 2 K 1 FILTER 3 @n==4 POLICY ADHOC LOAD 1 @n LIMIT 1 5 ORIGIN
		→ [total_results 3 results [[n 4] [n 2]] …
		SHOES NEAR LOAD 1 @n FILTER @n>1 APPLY @n*2 AS m LIMIT 0 1 ORIGIN
		→ [total_results 3 results [[n 3 m 6]] …
		SHOES NEAR GROUPBY 1 @g REDUCE SUM 1 @n AS sum SORTBY 2 @sum DESC ORIGIN
		→ [total_results 2 results [[g y sum 6] [g x sum 4]] …
		SHOES NEAR LOAD * FILTER @__score<0.016 NOSORT ORIGIN
		→ [total_results 1 results [[__score 0.015625 …t green coat…]] …
		SHOES NEAR LIMIT 0 0 ORIGIN
		→ [total_results 4 results [] …

		SHOES ORIGIN
		→ -Unknown argument ´PARAMS´ in SEARCH
		SHOES VSIM @t $q ORIGIN
		→ -Expected a VECTOR field ´t´
		SHOES NEAR PARAMS 2 q short
		→ -Error parsing vector similarity query: …
		SHOES NEAR KNN 2 K 0 ORIGIN
		→ -Invalid K value
		SHOES NEAR KNN 4 K 1 K 2 ORIGIN
		→ -Duplicate K argument
		SHOES NEAR RANGE 2 EPSILON 1 ORIGIN
		→ -Missing required argument RADIUS
		SHOES NEAR FILTER ´*=>[KNN 1 @v $q]´ ORIGIN
		→ -Vector expressions are not allowed in FT.HYBRID VSIM FILTER
		SHOES NEAR FILTER hat=>{$weight:2} ORIGIN
		→ -Weight attributes are not allowed in FT.HYBRID VSIM FILTER
		SHOES NEAR COMBINE LINEAR 2 ALPHA 1 ORIGIN
		→ -Missing value for BETA
		SHOES YIELD_SCORE_AS s NEAR YIELD_SCORE_AS s ORIGIN
		→ -Could not create score alias, …
		SHOES NEAR SORTBY 1 @n NOSORT ORIGIN
		→ -NOSORT is not allowed with SORTBY
		SHOES NEAR DIALECT 2 ORIGIN
		→ -DIALECT is not supported in FT.HYBRID …
		SHOES NEAR WITHCURSOR ORIGIN
		→ -ERR redoubt does not support WITHCURSOR`)))
}

func TestHybridHasTenRowsUnlessItIsUnsorted(t *testing.T) {
	s := storeOfProducts(t)
	for n := range 30 {
		applyAlone(s, searchCommand(fmt.Sprintf("HSET k%d t sock", n)))
	}
	for option, want := range map[string]int{"": 10, "NOSORT": 24, "LIMIT 0 15": 15} {
		reply := applyAlone(s, searchCommand("FT.HYBRID i SEARCH sock VSIM @v $q PARAMS 2 q <0,0> "+option))
		if got := strings.Count(reply, "__key"); got != want {
			t.Errorf("%q gives %d rows, want %d", option, got, want)
		}
	}
}

// The commands follow the source of redisvl's HybridQuery, and that of redis-py: with the defaults, with KNN and a
// filter, and with RANGE and weights of words.
func TestHybridQueryOfRedisVL(t *testing.T) {
	checkSearches(t, storeOfProducts(t), ticks(`
		FT.HYBRID i SEARCH ´(~@t:(blue | shoes))´ SCORER BM25STD VSIM @v $vector LIMIT 0 10 PARAMS 2 vector <0,0>
		→ [total_results 4 results [[__key b …] [__key a …] [__key c …] [__key d …]] warnings [] execution_time T]
		FT.HYBRID i SEARCH ´(~@t:(shoes) (@g:{x}))´ SCORER BM25STD YIELD_SCORE_AS text_score VSIM @v $vector KNN 4 K
		+ 2 EF_RUNTIME 10 FILTER @g:{x} YIELD_SCORE_AS vector_similarity COMBINE LINEAR 6 ALPHA 0.3 BETA 0.7
		+ YIELD_SCORE_AS hybrid_score LOAD 2 @t @n LIMIT 0 2 PARAMS 2 vector <0,0>
		→ [total_results 2 results [[text_score 1.9… vector_similarity 0.1 hybrid_score 0.6… t shoes shoes n 3]
		+ [text_score 0 vector_similarity 0.5 hybrid_score 0.35 t red hat n 1]] …
		FT.HYBRID i SEARCH ´(~@t:(coat=>{$weight:5.0} | shoes))´ SCORER BM25STD VSIM @v $vector RANGE 4 RADIUS 1.5
		+ EPSILON 0.01 COMBINE RRF 4 WINDOW 20 CONSTANT 60 LOAD 1 @n LIMIT 0 2 PARAMS 2 vector <4,0>
		→ [total_results 4 results [[n 4] [n 3]] …`))
}

func TestHighlightAndSummarize(t *testing.T) {
	checkSearches(t, newest(Config{}), ticks(`
		FT.CREATE i SCHEMA t TEXT body AS b TEXT g TAG hidden TEXT NOINDEX
		HSET k t ´Running, the Runner runs´ body ´a run´ g run hidden run
		FT.SEARCH i run HIGHLIGHT RETURN 4 t b g hidden
		→ [1 k [t <b>Running</b>, the Runner <b>runs</b> b a <b>run</b> g run hidden run]]
		FT.SEARCH i run HIGHLIGHT TAGS ( )
		→ [1 k […body a (run)…]]
		FT.SEARCH i ´@t:runn* -cat´ HIGHLIGHT TAGS ( ) RETURN 2 t b
		→ [1 k [t (Running), the (Runner) runs b a run]]
		FT.SEARCH i %runer% HIGHLIGHT FIELDS 1 t TAGS ( )
		→ [1 k [t Running, the (Runner) runs …]]
		FT.SEARCH i run HIGHLIGHT FIELDS 1 t RETURN 1 b
		→ [1 k [b a run]]

		HSET k t ´one two cat three four five six seven eight nine ten eleven twelve dog   and cat, last word´
		FT.SEARCH i cat|dog SUMMARIZE LEN 4 RETURN 1 t
		→ [1 k [t two cat three four... twelve dog and cat, last... ]]
		FT.SEARCH i cat|dog SUMMARIZE FRAGS 1 LEN 0 SEPARATOR / HIGHLIGHT RETURN 1 t
		→ [1 k [t <b>dog</b> and <b>cat</b>/]]
		FT.SEARCH i * SUMMARIZE FRAGS 1 LEN 2 RETURN 2 t hidden
		→ [1 k [t one two cat three hidden run]]
		HSET k t ´Henry IV´
		FT.SEARCH i henry SUMMARIZE HIGHLIGHT RETURN 1 t
		→ [1 k [t <b>Henry</b> ... ]]

		FT.SEARCH i run HIGHLIGHT FIELDS 1 other
		→ -Property ´other´ is not in schema
		FT.SEARCH i run SUMMARIZE LEN x
		→ -Bad arguments for SUMMARIZE…
		FT.CREATE j ON JSON SCHEMA $.t TEXT
		FT.SEARCH j run HIGHLIGHT
		→ -HIGHLIGHT/SUMMARIZE is not supported with JSON indexes
		FT.CREATE short NOHL SCHEMA t TEXT
		FT.SEARCH short run SUMMARIZE
		→ -Cannot use HIGHLIGHT/SUMMARIZE because …`))
}

func TestProfile(t *testing.T) {
	checkSearches(t, storeOfProducts(t), ticks(`
		FT.PROFILE i SEARCH QUERY ´@g:{x} -hat´ NOCONTENT DIALECT 2
		→ [[1 c] [Shards [[Total profile time T Parsing time T Pipeline creation time T Warning [None] Iterators
		+ profile …]] Coordinator []]]
		→ …[Type INTERSECT Time T Number of reading operations 1 Child iterators [[Type TAG Term x Time T Number of
		+ reading operations 2] [Type NOT …operations 3 Child iterator [Type TEXT Term hat …operations 1]]]]…
		→ …[[Type Index Time T Results processed 1] [Type Sorter Time T Results processed 1] [Type Loader Time T
		+ Results processed 1]]…
		FT.PROFILE i AGGREGATE LIMITED QUERY hat|shoes FILTER @n>1 GROUPBY 0 REDUCE COUNT 0 AS c
		→ [[1 [c 2]] …The number of iterators in the union is 2…
		→ …[Type Loader Time T Results processed 3] [Type Filter Time T Results processed 2] [Type Grouper Time T
		+ Results processed 1]]…
		FT.PROFILE i HYBRID QUERY SEARCH shoes VSIM @v $q KNN 2 K 1 LIMIT 0 1 PARAMS 2 q <0,0>
		→ [total_results 3 … execution_time T [Shards [[SEARCH […Term shoes…] VSIM […Type VECTOR Time T Number of
		+ reading operations 1]…
		→ …Coordinator […[Type Hybrid Merger Time T Results processed 3] … [Type Pager/Limiter Time T Results
		+ processed 1]]]]]
		FT.PROFILE i SEARCH QUERY @n:[
		→ -Syntax error…
		FT.PROFILE i SEARCH LIMITED QUERY
		→ -The QUERY keyword is expected
		FT.PROFILE i AGGREGATE QUERY * WITHCURSOR
		→ -FT.PROFILE does not support cursor`))
}

func TestNewQueriesNeedTheRightToAllDocuments(t *testing.T) {
	s := storeOfProducts(t)
	applyAlone(s, searchCommand("ACL SETUSER ann on +@all ~a*"))
	for _, line := range []string{
		"FT.HYBRID i SEARCH * VSIM @v $q PARAMS 2 q <0,0>", "FT.PROFILE i SEARCH QUERY *",
		"FT.AGGREGATE i * _KEYS WITHCURSOR COUNT 1", "FT.AGGREGATE i * _ORIGIN 1anythingi _PAGE 1 b LOAD *",
	} {
		c := searchCommand(line)
		c.User = s.users.Named("ann").ID
		if reply := applyAlone(s, c); !strings.HasPrefix(reply, "-NOPERM") {
			t.Errorf("%s replies %q", line, reply)
		}
	}
}

func TestHybridStaysWholeAfterItsTimeout(t *testing.T) {
	s := storeOfProducts(t)
	for n := range 3000 {
		applyAlone(s, searchCommand(fmt.Sprintf("HSET k%d t sock", n)))
	}
	checkSearches(t, s, `
		FT.HYBRID i SEARCH sock VSIM @v $q COMBINE RRF 2 WINDOW 9999 TIMEOUT 1 PARAMS 2 q <0,0>
		→ [total_results 3004 … warnings [Timeout limit was reached] execution_time T]`)
}

func TestAPageOfACursorCostsNoMoreInALargerIndex(t *testing.T) {
	stepsWith := func(documents int, query string) int64 {
		s := storeOfProducts(t)
		for n := range documents {
			applyAlone(s, searchCommand(fmt.Sprintf("HSET k%d t sock%[1]d g x n %[1]d", n)))
		}
		page := searchCommand("FT.AGGREGATE i " + query + " LOAD 1 @n SORTBY 1 @n WITHCURSOR COUNT 2 DIALECT 2")
		args := page.Args
		page.Args = search.ForKeys(args)
		origin := decodeReply([]byte(applyAlone(s, page))).([]any)[0].([]any)[1].(string)
		page.Args = search.ForPage(args, []byte(origin), [][]byte{[]byte("k9"), []byte("k7")})
		reply := applyAlone(s, inTransaction(searchCommand("SET x 1"), page)) // the steps of an entry are kept
		if got := fmt.Sprint(decodeReply([]byte(reply))); got != "[OK [[2 [n 9] [n 7]] 0]]" {
			t.Fatalf("the page of %s is %s", query, got)
		}
		return s.quota.steps
	}
	for _, query := range []string{"*", "@g:{x}", "sock*", "-hat", "@n>5"} {
		if small, large := stepsWith(200, query), stepsWith(3000, query); small <= 0 || large > 2*small {
			t.Errorf("a page of %s takes %d steps in a small index, and %d in a large one", query, small, large)
		}
	}
}

// FuzzHybridAndProfile: each command has one reply in both protocols.
func FuzzHybridAndProfile(f *testing.F) {
	f.Add("SEARCH cat YIELD_SCORE_AS s VSIM @v $v KNN 2 K 1 FILTER @g:{a} COMBINE RRF 2 WINDOW 3 LOAD * NOSORT")
	f.Add("2 SEARCH * VSIM @v $v RANGE 2 RADIUS inf COMBINE LINEAR 4 ALPHA 1 BETA -1 GROUPBY 1 @g LIMIT 0 1")
	f.Add("~cat|-@n>1 SORTBY n WITHSCORES HIGHLIGHT")
	f.Add("c* APPLY @n AS m SORTBY 1 @m")
	s := storeForFuzzing()
	f.Fuzz(func(t *testing.T, options string) {
		for _, name := range []string{"hashes", "documents"} {
			for _, begin := range []string{
				"FT.HYBRID %s", "FT.PROFILE %s HYBRID QUERY", "FT.PROFILE %s SEARCH QUERY",
				"FT.PROFILE %s AGGREGATE QUERY",
			} {
				args := strings.Split(fmt.Sprintf(begin, name)+" "+options+" TIMEOUT 9 PARAMS 2 v", " ")
				c := commandIn(0, append(args, "twelve bytes")...)
				for c.Proto = 2; c.Proto <= 3; c.Proto++ {
					reply, rest, isWhole := resp.CutReply(s.ReadBatch([]Command{c}, 1, nil))
					if !isWhole || len(rest) > 0 || strings.Contains(string(reply), resp.ErrCommandFailed) {
						t.Fatalf("%q replies %.300q, and then %.300q", args, reply, rest)
					}
				}
			}
		}
	})
}

// FuzzMarkup: tags add nothing else to a text, and a summary cuts no character.
func FuzzMarkup(f *testing.F) {
	f.Add("größe, ça va? ça \\, und 我喜欢编程 ça", "ça|编程", uint8(4))
	f.Add("我喜欢编程我喜欢编程x", "*", uint8(0))
	f.Fuzz(func(t *testing.T, text, query string, words uint8) {
		s := newest(Config{})
		applyAlone(s, commandIn(0, "FT.CREATE", "i", "SCHEMA", "t", "TEXT"), commandIn(0, "HSET", "k", "t", text))
		valueWith := func(options ...string) (value string, isHit bool) {
			reply := applyAlone(s, commandIn(0, append([]string{"FT.SEARCH", "i", query}, options...)...))
			checkOneReply(t, reply)
			if !strings.HasPrefix(reply, "*3") {
				return "", false
			}
			return decodeReply([]byte(reply)).([]any)[2].([]any)[1].(string), true
		}
		if got, isHit := valueWith("HIGHLIGHT", "TAGS", "", ""); isHit && got != text {
			t.Errorf("empty tags give %q", got)
		}
		got, _ := valueWith("SUMMARIZE", "LEN", fmt.Sprint(words))
		if utf8.ValidString(text) && !utf8.ValidString(got) {
			t.Errorf("the summary is %q", got)
		}
	})
}
