package transfer

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func TestDictionariesAndSuggestionsOfAFile(t *testing.T) {
	var many []string
	for i := range 500 {
		many = append(many, fmt.Sprint(1000+i))
	}
	dump := dumpOf(t, "FT.DICTADD d b a; FT.SUGADD k Hello 2 PAYLOAD p; FT.DICTADD long "+strings.Join(many, " "))
	store, err := loadVolume(t, volume("appendonly.aof", dump+aof("FT.DICTADD d c")), withAppendOnly("yes"), usualCapacity)
	if err != nil {
		t.Fatal(err)
	}
	for line, want := range map[string][]string{
		"FT.DICTDUMP d": {"a", "b", "c"}, "FT.DICTDUMP long": many, "FT.SUGGET k h WITHPAYLOADS": {"Hello", "p"},
	} {
		if got := texts(query(store, 0, strings.Fields(line)...)); !slices.Equal(got, want) {
			t.Errorf("%s replies %q, want %q", line, got, want)
		}
	}
}
