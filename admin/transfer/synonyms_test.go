package transfer

import (
	"slices"
	"testing"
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
