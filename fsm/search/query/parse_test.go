package query

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"redoubt/fsm/search/schema"
	"redoubt/fsm/search/text"
)

const fields = "i SCHEMA t TEXT u TEXT NOSTEM g TAG INDEXMISSING n NUMERIC p GEO s GEOSHAPE FLAT " +
	"v VECTOR HNSW 6 TYPE INT8 DIM 2 DISTANCE_METRIC L2 f VECTOR FLAT 6 TYPE INT8 DIM 2 DISTANCE_METRIC L2"

// try calls work with an index that has fields. It returns the text of a refusal.
func try(dialect int, work func(schema.Context, *schema.Definition, *Options) string) (result string) {
	err := schema.Try(func(c schema.Context) {
		d := schema.Parse(c, bytes.Fields([]byte(fields)))
		synonymsOf := func(word []byte) (groups, others []string) {
			if string(word) == "boy" {
				return []string{"g1"}, []string{"lad"}
			}
			return nil, nil
		}
		d.WordRule = text.UnicodeRule
		params := map[string][]byte{"b": []byte("ab"), "k": []byte("7"), "e": []byte("0.5"), "s": []byte("POINT(1 2)")}
		result = work(c, d, &Options{Dialect: dialect, Params: params, Slop: AnySlop, SynonymsOf: synonymsOf})
	})
	if err != nil {
		return err.Error()
	}
	return result
}

func TestOptionsOfVectors(t *testing.T) {
	for query, want := range map[string]string{
		"*=>[KNN 2 @v $b]":                                                 "0 0 __v_score",
		"*=>[knn $k @v $b ef_runtime 30 as d]":                             "30 0 d",
		"(*)=>[KNN 2 @v $b EF_RUNTIME $k AS $b]":                           "7 0 ab",
		"*=>[KNN 2 @v $b]=>{$EF_RUNTIME: $k; $yield_distance_as: d;}":      "7 0 d",
		"x=>[KNN 2 @v $b HYBRID_POLICY BATCHES BATCH_SIZE 5 EF_RUNTIME 9]": "9 0 __v_score",
		"@v:[VECTOR_RANGE 1 $b]=>{$epsilon: 0.25}":                         "0 0.25 ",
		"(@v:[VECTOR_RANGE $k $b])=>{$EPSILON: $e}":                        "0 0.5 ",

		"*=>[KNN 2 @f $b EF_RUNTIME 5]":                        "parameters: Invalid option",
		"*=>[KNN 2 @v $b EF_FUNTIME 5]":                        "parameters: Invalid option",
		"@f:[VECTOR_RANGE 1 $b]=>{$epsilon: 1}":                "parameters: Invalid option",
		"@v:[VECTOR_RANGE 1 $b]=>{$ef_runtime: 1}":             "parameters: Invalid option",
		"*=>[KNN 2 @v $b EF_RUNTIME 0]":                        "Invalid value was given",
		"*=>[KNN 2 @v $b EF_RUNTIME $e]":                       "Invalid value was given",
		"@v:[VECTOR_RANGE 1 $b]=>{$epsilon: 0}":                "Invalid value was given",
		"x=>[KNN 2 @v $b BATCH_SIZE -6]":                       "Invalid value was given",
		"*=>[KNN 2 @v $b EF_RUNTIME 5]=>{$ef_runtime: 6}":      "Parameter was specified twice",
		"*=>[KNN 2 @v $b EPSILON 1]":                           "range query attributes were sent for a non-range query",
		"*=>[KNN 2 @v $b BATCH_SIZE 1]":                        "hybrid query attributes were sent for a non-hybrid query",
		"x=>[KNN 2 @v $b HYBRID_POLICY other]":                 "invalid hybrid policy was given",
		"x=>[KNN 2 @v $b HYBRID_POLICY ADHOC_BF BATCH_SIZE 1]": "'batch size' is irrelevant for the selected policy",
		"x=>[KNN 2 @v $b HYBRID_POLICY ADHOC_BF EF_RUNTIME 1]": "'EF_RUNTIME' is irrelevant for the selected policy",
		"*=>[KNN 2 @v $b AS c]=>{$yield_distance_as: d}":       "specified twice for vector query: c and d",
		"*=>[KNN 2 @v $b]=>{$shard_k_ratio: 2}":                "Invalid shard k ratio value '2'",
		"*=>[KNN $e @v $b]":                                    "Invalid numeric value (0.5) for parameter `e`",
		"@v:[VECTOR_RANGE -1 $b]":                              "negative radius (-1) given in a range query",
		"x=>{$ef_runtime: 5}":                                  "Invalid attribute ef_runtime",
	} {
		got := try(2, func(c schema.Context, d *schema.Definition, o *Options) string {
			q := Parse(c, d, []byte(query), o)
			n := q.Root
			if q.Nearest != nil {
				n = q.Nearest
			}
			return fmt.Sprint(n.EFRuntime, n.Epsilon, " "+n.DistanceName)
		})
		if !strings.HasSuffix(got, want) {
			t.Errorf("%s: got %q, want %q", query, got, want)
		}
	}
}

var explanations = []struct {
	dialect     int
	query, want string // each ; stands for a line feed, and each > for a step of the indentation
}{
	{2, "*", "<WILDCARD>"},
	{2, "the", "<empty>"},
	{2, "running", "UNION {;>running;>+run(expanded);>run(expanded);}"},
	{2, "@t:boy", "@t:UNION {;>@t:boy;>@t:~g1(expanded);>@t:+boy(expanded);}"},
	{2, "@u|t:'x'", "@t|u:EXACT {;>@t|u:x;}"},
	{1, `@u:x y "z"`, "INTERSECT {;>@u:INTERSECT {;>>@u:x;>>@u:y;>};>z;}"},
	{2, "1 (2 3) | -4* | ~%x%", "UNION {;>INTERSECT {;>>1;>>2;>>3;>};>PREFIX{-4*};>OPTIONAL{;>>FUZZY{x};>};}"},
	{2, `@g:{a\ b | x y | *c | *d* | w'e?'}`,
		`TAG:@g {;>a\ b;>INTERSECT {;>>x;>>y;>};>SUFFIX{*c};>INFIX{*d*};>WILDCARD{e?};}`},
	{2, "@n!=1", "NOT{;>NUMERIC {1.000000 <= @n <= 1.000000};}"},
	{2, "@n:[($k inf]", "NUMERIC {7.000000 < @n <= inf}"},
	{1, "@p:[1.5 2 3 km]", "GEO p:{1.500000,2.000000 --> 3.000000 km}"},
	{2, "ismissing(@g) @s:[within $s]", "INTERSECT {;>ISMISSING{g};>GEOSHAPE{2 POINT(1 2)};}"},
	{2, "(1 2)=>{$slop: 1; $weight: 2}", "INTERSECT {;>1;>2;} => { $weight: 2; $slop: 1; $inorder: false; }"},
	{2, "@v:[VECTOR_RANGE 0.1 $b]=>{$epsilon: $e}", "VECTOR {Vectors that are within 0.1 distance radius from `$b` " +
		"in vector index associated with field @v, epsilon = 0.5}"},
	{2, "1=>[KNN 3 @v $s]", "VECTOR {;>1;} => {K=3 nearest vectors to `$s` in vector index associated with field @v, " +
		"yields distance as `__v_score`}"},
}

func explain(dialect int, query string) string {
	return try(dialect, func(c schema.Context, d *schema.Definition, o *Options) string {
		return string(Explain(c, d, []byte(query), o))
	})
}

func TestExplain(t *testing.T) {
	lines := strings.NewReplacer("; ", "; ", ";>>", "\n    ", ";>", "\n  ", ";", "\n")
	for _, test := range explanations {
		if got, want := explain(test.dialect, test.query), lines.Replace(test.want)+"\n"; got != want {
			t.Errorf("%s:\n%s\nwant\n%s", test.query, got, want)
		}
	}
}

// FuzzExplain checks that FT.EXPLAIN has a tree for each query that FT.SEARCH accepts.
func FuzzExplain(f *testing.F) {
	for _, test := range explanations {
		f.Add(test.query, test.dialect == 1)
	}
	f.Add(`"吃苹果 a’b" *x手机* w'*好' @g:{*"a"* | $b}`, false)
	f.Fuzz(func(t *testing.T, query string, isDialect1 bool) {
		dialect := 2
		if isDialect1 {
			dialect = 1
		}
		refusal := try(dialect, func(c schema.Context, d *schema.Definition, o *Options) string {
			Parse(c, d, []byte(query), o)
			return ""
		})
		if tree := explain(dialect, query); refusal == "" && !strings.HasSuffix(tree, "\n") {
			t.Errorf("%q", tree)
		}
	})
}
