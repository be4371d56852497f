package transfer

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"redoubt/fsm/search/schema"
	"redoubt/resp"
)

func TestSynonymsAndShapesTravelInAFile(t *testing.T) {
	dump := dumpOf(t, "FT.CREATE i LANGUAGE chinese SCHEMA t TEXT s GEOSHAPE FLAT; FT.SYNUPDATE i g apple 苹果; "+
		"HSET a t 吃苹果 s 'POINT(500 1)'")
	store, err := loadVolume(t, volume("appendonly.aof", dump), withAppendOnly("yes"), usualCapacity)
	if err != nil {
		t.Fatal(err)
	}
	reply := query(store, 0, "FT.SEARCH", "i", "apple @s:[WITHIN $s]", "PARAMS", "2", "s", "POINT(500 1)", "NOCONTENT",
		"DIALECT", "2")
	if !slices.Contains(texts(reply), "a") {
		t.Errorf("the search replies %+v", reply)
	}
}

// A cluster below level 7 creates the index, and refuses only its synonyms.
func TestRefusedSynonymsAreADifference(t *testing.T) {
	var d *schema.Definition
	if err := schema.Try(func(c schema.Context) { d = schema.Parse(c, bytes.Fields([]byte("i SCHEMA t TEXT"))) }); err != nil {
		t.Fatal(err)
	}
	d = d.WithSynonyms([]schema.Synonym{{Word: "a", Group: "g"}})
	l := &loader{target: &target{link: link{process: &process{}}}}
	replies := []resp.Value{{Type: '+', Str: "OK"}, {Type: '-', Str: resp.ErrLevel}}
	l.verifyIndex(d, []outline{outlineOf(d)}, createIndex(d), replies)
	if got := fmt.Sprint(l.differences); !strings.Contains(got, "FT.SYNUPDATE: "+resp.ErrLevel) {
		t.Errorf("the differences are %s", got)
	}
}
