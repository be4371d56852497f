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

// Each row has what dialect 1 finds, and what the later ones find.
var formsOfQueries = func() [][3]string {
	const syntax, escape, all = "!Syntax error", "!in a tag needs an escape", "a b c d"
	return [][3]string{
		// Quotes in tags.
		{`@mail:{ann\@shop\.example}`, "a", "a"},
		{`@mail:{"ann@shop.example"}`, syntax, "a"},
		{`@mail:{'ann@shop.example'}`, escape, "a"},
		{`@mail:{*"@shop.example"}`, syntax, "a"},
		{`-@mail:{*"@shop.example"}`, syntax, "b c d"},
		{`@mail:{"ann@"*}`, syntax, "a"},
		{`@mail:{*'@post'* | "x y"}`, syntax, "b c"},
		{`@mail:{"ann*"}`, syntax, ""},
		{`@mail:{"$m"}¦PARAMS¦2¦m¦x y`, syntax, ""},
		{`@mail:{w'*@????.example'}`, escape, "a b"},
		{`@mail:{w"b*"}`, syntax, "b"},
		{`@mail:{""}`, syntax, "!INDEXEMPTY"},
		// Signs and spaces in tags.
		{`@mail:{ x   y }`, "c", "c"},
		{`@mail:{x\ y|-1.5}`, "c", "c"},
		{`@mail:{ann@shop.example}`, syntax, syntax},
		{`@mail:{x.y}`, escape, escape},
		{`@mail:{x,y}`, escape, escape},
		{`@mail:{x-y}`, syntax, syntax},
		{`@mail:{x-1}`, syntax, syntax},
		{`@mail:{-x}`, syntax, syntax},
		{`@mail:{%ann%}`, syntax, syntax},
		{`@mail:{(x y)}`, syntax, syntax},
		{`@mail:{x y*}`, syntax, syntax},
		{`@mail:{*}`, syntax, syntax},
		{`@mail:{}`, syntax, syntax},
		{`@mail:{the end}`, syntax, "b"},
		{`@mail:{ann*} | green`, syntax, "a b"},
		// Parameters.
		{`@mail:{$m}¦PARAMS¦2¦m¦ann\@shop\.example`, syntax, "a"},
		{`@mail:{$m}¦PARAMS¦2¦m¦ann@shop.example`, syntax, "a"},
		{`@mail:{*$m}¦PARAMS¦2¦m¦t\.example`, syntax, "b"},
		{`@mail:{x $m}¦PARAMS¦2¦m¦Y`, syntax, "c"},
		{`@mail:{$m}¦PARAMS¦2¦m¦ann*`, syntax, ""},
		{`@mail:{$m*}¦PARAMS¦2¦m¦`, syntax, ""},
		{`$w¦PARAMS¦2¦w¦e\-mail`, syntax, "c"},
		{`%$w%¦PARAMS¦2¦w¦e\-mall`, syntax, "c"},
		{`w'$w'¦PARAMS¦2¦w¦gr?en`, "!Syntax error", "b"},
		{`red $w¦PARAMS¦2¦w¦is`, syntax, ""},
		{`"$w"¦PARAMS¦2¦w¦red`, syntax, ""},
		{`$none`, syntax, "!No such parameter `none`"},
		// Phrases.
		{`"red apple"`, "", ""},
		{`'red apple'`, "a", ""},
		{`'green pear'`, "b", "b"},
		{`"green pear"=>{$slop: 5; $inorder: false}`, "b", "b"},
		{`"red apple"=>{$slop: 5; $inorder: false}`, "", ""},
		{`"green-pear"`, syntax, "b"},
		{`"gre*"`, syntax, ""},
		{`"gre"*`, syntax, "b"},
		{`*'een'`, syntax, "b"},
		{`*"ree"*`, syntax, "b"},
		{`"apple is red"`, syntax, "a"},
		{`-"..."`, syntax, all},
		{`"red`, syntax, syntax},
		{`red'apple`, "a", "a"},
		// What binds more tightly.
		{`@t:green fruit`, "", "b"},
		{`@t:green fru*`, "b", ""},
		{`@t:green the fruit`, "b", "b"},
		{`@t:(green) 7`, "b", ""},
		{`@t:red|fruit`, "a", "a b"},
		{`@t|u:(pear fruit)`, "b", "b"},
		{`-red pear`, all, "b"},
		{`-red pea*`, all, all},
		{`(-red) pea*`, "b", "b"},
		{`--red`, "a", "a"},
		{`(red) apple | pear`, "a", "a b"},
		{`-info`, all, all},
		{`@t:(green @u:fruit)`, "", syntax},
		// A star alone.
		{`*`, all, all},
		{`(*)`, all, all},
		{`@t:*`, syntax, syntax},
		{`@t:(*)`, syntax, syntax},
		{`red *`, syntax, syntax},
		{`* red`, syntax, syntax},
		// Slop.
		{`apple red¦SLOP¦0¦INORDER`, "a", "a"},
		{`(red apple) | pear¦INORDER`, "b", "b"},
		{`-(red apple)¦INORDER`, all, all},
		{`(red apple)=>{$inorder: true}`, "", ""},
		{`(red apple)=>{$slop: 1 $inorder: true}`, syntax, syntax},
		{`red=>{$slop: -2}`, "!Invalid value (-2) for `slop`", "!Invalid value (-2) for `slop`"},
		{`red=>{$other: 1}`, "!Invalid attribute other", "!Invalid attribute other"},
		// Numbers, and fields that a document lacks.
		{`@n:[-inf +inf]`, "a b c", "a b c"},
		{`@n:[(1,1e1]`, "b", "b"},
		{`@n:[-5 - 1]`, "c", "c"},
		{`@n:[1]`, syntax, "a"},
		{`@n:[(1]`, syntax, syntax},
		{`@n:[1 2 3]`, syntax, syntax},
		{`@n:[2 1]`, "!(min > max): @n:[2.000000 1.000000]", "!(min > max)"},
		{`@n:[-$x +$x]¦PARAMS¦2¦x¦2`, syntax, "a c"},
		{`@n:[$x 5]¦PARAMS¦2¦x¦one`, syntax, "!Invalid numeric value (one) for parameter `x`"},
		{`@n >= 1`, syntax, "a b"},
		{`@n<-$x¦PARAMS¦2¦x¦1`, syntax, "c"},
		{`@n!=1`, syntax, "b c d"},
		{`@n=1`, syntax, syntax},
		{`-@n:[1 1]`, "b c d", "b c d"},
		{`~@n:[1 1]`, all, all},
		{`ISMISSING (@mail)`, syntax, "d"},
		{`-ismissing(@mail)`, syntax, "a b c"},
		{`ismissing(@n)`, syntax, "!INDEXMISSING"},
		// Fields that the index lacks.
		{`@none:{x}`, "", "!Unknown field"},
		{`@none:red`, "", "!Unknown field"},
		{`-@none:{x}`, "!Unknown field at offset 1 near none", "!Unknown field"},
		{`red @none:[1 2]`, "!Unknown field", "!Unknown field"},
		{`@t:{red}`, "", "!Expected a TAG field"},
		// Shapes and vectors.
		{`@s:[WITHIN $s]¦PARAMS¦2¦s¦POLYGON((0 0, 0 5, 5 5, 5 0, 0 0))`, syntax, "a"},
		{`@s:[contains $s]¦PARAMS¦2¦s¦POINT(8 7)`, syntax, "b"},
		{`@s:[DISJOINT $s]¦PARAMS¦2¦s¦POINT(1 1)`, syntax, "b"},
		{`-@s:[INTERSECTS $s]¦PARAMS¦2¦s¦POINT(1 1)`, syntax, "b c d"},
		{`@s:[NEAR $s]¦PARAMS¦2¦s¦POINT(1 1)`, syntax, "!Expecting a geoshape predicate"},
		{`@s:[WITHIN $s]¦PARAMS¦2¦s¦CIRCLE(1 1)`, syntax, "!unknown geometry type"},
		{`the=>[KNN 1 @v $v]¦PARAMS¦2¦v¦ab`, syntax, "a"},
	}
}()

func TestFormsOfQueries(t *testing.T) {
	s := storeWith(t, newest(Config{}),
		"FT.CREATE i SCHEMA mail TAG INDEXMISSING t TEXT u TEXT n NUMERIC s GEOSHAPE FLAT "+
			"v VECTOR FLAT 6 TYPE INT8 DIM 2 DISTANCE_METRIC L2",
		"HSET¦a¦mail¦ann@shop.example¦t¦apple is red¦n¦1¦s¦POINT(1 1)¦v¦aa",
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
