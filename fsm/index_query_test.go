package fsm

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// storeWith executes commands whose arguments have a ¦ between them, or else a space.
func storeWith(t *testing.T, s *Store, lines ...string) *Store {
	t.Helper()
	for _, line := range lines {
		args := strings.Split(line, "¦")
		if len(args) == 1 {
			args = strings.Fields(line)
		}
		if reply := applyAlone(s, commandIn(0, args...)); reply[0] == '-' {
			t.Fatalf("%s: %s", line, reply)
		}
	}
	return s
}

// checkHits searches the index i. A query may have options after it, each with a ¦ before it. want has the sorted keys,
// or a ! and a part of the error.
func checkHits(t *testing.T, s *Store, dialect int, query, want string) {
	t.Helper()
	args := slices.Concat([]string{"FT.SEARCH", "i"}, strings.Split(query, "¦"),
		[]string{"NOCONTENT", "LIMIT", "0", "1000", "DIALECT", fmt.Sprint(dialect)})
	reply := s.ReadBatch([]Command{commandIn(0, args...)}, 1, nil)
	if part, isError := strings.CutPrefix(want, "!"); isError || reply[0] == '-' {
		if !isError || reply[0] != '-' || !strings.Contains(string(reply), part) {
			t.Errorf("dialect %d: %s replies %q, want %q", dialect, query, reply, want)
		}
		return
	}
	var keys []string
	for _, key := range decodeReply(reply).([]any)[1:] {
		keys = append(keys, key.(string))
	}
	slices.Sort(keys)
	if got := strings.Join(keys, " "); got != want {
		t.Errorf("dialect %d: %s finds %q, want %q", dialect, query, got, want)
	}
}

const wantSyntax, wantEscape, wantAll = "!Syntax error", "!in a tag needs an escape", "a b c d"

// Each row has what dialect 1 finds, and what the later ones find.
var formsOfQueries = [][3]string{
	// Quotes in tags.
	{`@mail:{ann\@shop\.example}`, "a", "a"},
	{`@mail:{"ann@shop.example"}`, wantSyntax, "a"},
	{`@mail:{'ann@shop.example'}`, wantEscape, "a"},
	{`@mail:{*"@shop.example"}`, wantSyntax, "a"},
	{`-@mail:{*"@shop.example"}`, wantSyntax, "b c d"},
	{`@mail:{"ann@"*}`, wantSyntax, "a"},
	{`@mail:{*'@post'* | "x y"}`, wantSyntax, "b c"},
	{`@mail:{"ann*"}`, wantSyntax, ""},
	{`@mail:{"$m"}¦PARAMS¦2¦m¦x y`, wantSyntax, ""},
	{`@mail:{w'*@????.example'}`, wantEscape, "a b"},
	{`@mail:{w"b*"}`, wantSyntax, "b"},
	{`@mail:{""}`, wantSyntax, "!INDEXEMPTY"},
	// Signs and spaces in tags.
	{`@mail:{ x   y }`, "c", "c"},
	{`@mail:{x\ y|-1.5}`, "c", "c"},
	{`@mail:{ann@shop.example}`, wantSyntax, wantSyntax},
	{`@mail:{x.y}`, wantEscape, wantEscape},
	{`@mail:{x,y}`, wantEscape, wantEscape},
	{`@mail:{x-y}`, wantSyntax, wantSyntax},
	{`@mail:{x-1}`, wantSyntax, wantSyntax},
	{`@mail:{-x}`, wantSyntax, wantSyntax},
	{`@mail:{%ann%}`, wantSyntax, wantSyntax},
	{`@mail:{(x y)}`, wantSyntax, wantSyntax},
	{`@mail:{x y*}`, wantSyntax, wantSyntax},
	{`@mail:{*}`, wantSyntax, wantSyntax},
	{`@mail:{}`, wantSyntax, wantSyntax},
	{`@mail:{the end}`, wantSyntax, "b"},
	{`@mail:{ann*} | green`, wantSyntax, "a b"},
	// Parameters.
	{`@mail:{$m}¦PARAMS¦2¦m¦ann\@shop\.example`, wantSyntax, "a"},
	{`@mail:{$m}¦PARAMS¦2¦m¦ann@shop.example`, wantSyntax, "a"},
	{`@mail:{*$m}¦PARAMS¦2¦m¦t\.example`, wantSyntax, "b"},
	{`@mail:{x $m}¦PARAMS¦2¦m¦Y`, wantSyntax, "c"},
	{`@mail:{$m}¦PARAMS¦2¦m¦ann*`, wantSyntax, ""},
	{`@mail:{$m*}¦PARAMS¦2¦m¦`, wantSyntax, ""},
	{`$w¦PARAMS¦2¦w¦e\-mail`, wantSyntax, "c"},
	{`%$w%¦PARAMS¦2¦w¦e\-mall`, wantSyntax, "c"},
	{`w'$w'¦PARAMS¦2¦w¦gr?en`, "!Syntax error", "b"},
	{`red $w¦PARAMS¦2¦w¦is`, wantSyntax, ""},
	{`"$w"¦PARAMS¦2¦w¦red`, wantSyntax, ""},
	{`$none`, wantSyntax, "!No such parameter `none`"},
	// Phrases.
	{`"red apple"`, "", ""},
	{`'red apple'`, "a", ""},
	{`'green pear'`, "b", "b"},
	{`"green pear"=>{$slop: 5; $inorder: false}`, "b", "b"},
	{`"red apple"=>{$slop: 5; $inorder: false}`, "", ""},
	{`"green-pear"`, wantSyntax, "b"},
	{`"gre*"`, wantSyntax, ""},
	{`"gre"*`, wantSyntax, "b"},
	{`*'een'`, wantSyntax, "b"},
	{`*"ree"*`, wantSyntax, "b"},
	{`"apple is red"`, wantSyntax, "a"},
	{`-"..."`, wantSyntax, wantAll},
	{`"red`, wantSyntax, wantSyntax},
	{`red'apple`, "a", "a"},
	// What binds more tightly.
	{`@t:green fruit`, "", "b"},
	{`@t:green fru*`, "b", ""},
	{`@t:green the fruit`, "b", "b"},
	{`@t:(green) 7`, "b", ""},
	{`@t:red|fruit`, "a", "a b"},
	{`@t|u:(pear fruit)`, "b", "b"},
	{`-red pear`, wantAll, "b"},
	{`-red pea*`, wantAll, wantAll},
	{`(-red) pea*`, "b", "b"},
	{`--red`, "a", "a"},
	{`(red) apple | pear`, "a", "a b"},
	{`-info`, wantAll, wantAll},
	{`@t:(green @u:fruit)`, "", wantSyntax},
	// A star alone.
	{`*`, wantAll, wantAll},
	{`(*)`, wantAll, wantAll},
	{`@t:*`, wantSyntax, wantSyntax},
	{`@t:(*)`, wantSyntax, wantSyntax},
	{`red *`, wantSyntax, wantSyntax},
	{`* red`, wantSyntax, wantSyntax},
	// Slop.
	{`apple red¦SLOP¦0¦INORDER`, "a", "a"},
	{`(red apple) | pear¦INORDER`, "b", "b"},
	{`-(red apple)¦INORDER`, wantAll, wantAll},
	{`(red apple)=>{$inorder: true}`, "", ""},
	{`(red apple)=>{$slop: 1 $inorder: true}`, wantSyntax, wantSyntax},
	{`red=>{$slop: -2}`, "!Invalid value (-2) for `slop`", "!Invalid value (-2) for `slop`"},
	{`red=>{$other: 1}`, "!Invalid attribute other", "!Invalid attribute other"},
	// Numbers, and fields that a document lacks.
	{`@n:[-inf +inf]`, "a b c", "a b c"},
	{`@n:[(1,1e1]`, "b", "b"},
	{`@n:[-5 - 1]`, "c", "c"},
	{`@n:[1]`, wantSyntax, "a"},
	{`@n:[(1]`, wantSyntax, wantSyntax},
	{`@n:[1 2 3]`, wantSyntax, wantSyntax},
	{`@n:[2 1]`, "", ""},
	{`@n:[-$x +$x]¦PARAMS¦2¦x¦2`, wantSyntax, "a c"},
	{`@n:[$x 5]¦PARAMS¦2¦x¦one`, wantSyntax, "!Invalid numeric value (one) for parameter `x`"},
	{`@n >= 1`, wantSyntax, "a b"},
	{`@n<-$x¦PARAMS¦2¦x¦1`, wantSyntax, "c"},
	{`@n!=1`, wantSyntax, "b c d"},
	{`@n=1`, wantSyntax, wantSyntax},
	{`-@n:[1 1]`, "b c d", "b c d"},
	{`~@n:[1 1]`, wantAll, wantAll},
	{`ISMISSING (@mail)`, wantSyntax, "d"},
	{`-ismissing(@mail)`, wantSyntax, "a b c"},
	{`ismissing(@n)`, wantSyntax, "!INDEXMISSING"},
	// Fields that the index lacks.
	{`@none:{x}`, "", "!Unknown field"},
	{`@none:red`, "", "!Unknown field"},
	{`-@none:{x}`, "!Unknown field at offset 1 near none", "!Unknown field"},
	{`red @none:[1 2]`, "!Unknown field", "!Unknown field"},
	{`@t:{red}`, "", "!Expected a TAG field"},
	// Places, shapes and vectors.
	{`@p:[1,1 1.5km]`, "a", "a"},
	{`-@p:[1 1 5 km]`, "b c d", "b c d"},
	{`@p:[1 1 inf km]`, "!Invalid GeoFilter radius", "!Invalid GeoFilter radius"},
	{`@s:[WITHIN $s]¦PARAMS¦2¦s¦POLYGON((0 0, 0 5, 5 5, 5 0, 0 0))`, wantSyntax, "a"},
	{`@s:[contains $s]¦PARAMS¦2¦s¦POINT(8 7)`, wantSyntax, "b"},
	{`@s:[DISJOINT $s]¦PARAMS¦2¦s¦POINT(1 1)`, wantSyntax, "b"},
	{`-@s:[INTERSECTS $s]¦PARAMS¦2¦s¦POINT(1 1)`, wantSyntax, "b c d"},
	{`@s:[NEAR $s]¦PARAMS¦2¦s¦POINT(1 1)`, wantSyntax, "!Expecting a geoshape predicate"},
	{`@s:[WITHIN $s]¦PARAMS¦2¦s¦CIRCLE(1 1)`, wantSyntax, "!unknown geometry type"},
	{`the=>[KNN 1 @v $v]¦PARAMS¦2¦v¦ab`, wantSyntax, "a"},
}

func TestFormsOfQueries(t *testing.T) {
	s := storeWith(t, newest(Config{}),
		"FT.CREATE i SCHEMA mail TAG INDEXMISSING t TEXT u TEXT n NUMERIC p GEO s GEOSHAPE FLAT "+
			"v VECTOR FLAT 6 TYPE INT8 DIM 2 DISTANCE_METRIC L2",
		"HSET¦a¦mail¦ann@shop.example¦t¦apple is red¦n¦1¦s¦POINT(1 1)¦v¦aa¦p¦1,1",
		"HSET¦b¦mail¦bo@post.example,the end¦t¦green pear¦u¦fruit 7¦n¦10¦s¦POLYGON((6 6, 9 6, 9 9, 6 6))",
		`HSET¦c¦mail¦x y¦t¦e\-mail w¦n¦-2`,
		"HSET d other 1",
		"HSET¦invalid¦s¦POLYGON((0 0, 1 1))")
	for _, form := range formsOfQueries {
		for dialect := 1; dialect <= 4; dialect++ {
			checkHits(t, s, dialect, form[0], form[min(dialect, 2)])
		}
	}
}
