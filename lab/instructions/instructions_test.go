package main

import (
	"io"
	"maps"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"redoubt/lab/traffic"
)

func TestGateFailsIfARowHasRisen(t *testing.T) {
	recorded := []count{{"GET", 1000, 0, "a"}, {"SET", 1000, 100, "b"}}
	for _, tt := range []struct {
		now  []count
		want string
	}{
		{[]count{{"GET", 1030, 0, "a"}, {"SET", 500, 103, "other"}}, ""},
		{[]count{{"GET", 1031, 0, "a"}, recorded[1]}, "GET has risen"},
		{[]count{{"GET", 1000, 1, "a"}, recorded[1]}, "GET has risen"},
		{[]count{recorded[0], {"SET", 500, 104, "b"}}, "SET has risen"},
		{[]count{recorded[0], {"NEW", 1, 1, "c"}}, "NEW is not recorded, SET is gone"},
	} {
		err := compare(io.Discard, tt.now, recorded)
		if (err == nil) != (tt.want == "") || err != nil && !strings.HasPrefix(err.Error(), tt.want+".") {
			t.Errorf("%v: the error is %v, want %q", tt.now, err, tt.want)
		}
	}
}

func TestRecordIsReadAsItWasWritten(t *testing.T) {
	want := record{"go1 amd64 a processor", []count{{"GET", 1000, 0, "a/b"}, {"JSON.SET", 12345678901, 100, "c/d"}}}
	if got, err := parseRecord(want.String()); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %v: %v", got, err)
	}
}

func TestProfileCountsEachInstructionOnce(t *testing.T) {
	const text = "summary: 19\n\nfn=a\n1 2\ncfn=b\ncalls=1 7\n2 10\n3 3\n\nfn=b\n7 10\nfn=c\n9 4\n"
	if got := parseProfile(text, regexp.MustCompile("a|b")); !maps.Equal(got, map[string]int{"a": 5, "b": 10}) {
		t.Errorf("got %v", got)
	}
}

func TestRowWhoseCommandsFailIsNotCounted(t *testing.T) {
	for _, request := range []string{"incr|a", "multi&&get|a&&incr|a&&exec"} {
		err := runStore([]traffic.Load{row("wrong", 1, 2, 1, request, "set|a|text")}, io.Discard)
		if err == nil || !strings.Contains(err.Error(), "not an integer") {
			t.Errorf("%s: the error is %v", request, err)
		}
	}
}
