package chaos

import (
	"errors"
	"strings"
	"testing"
)

// compare must find each kind of difference, and only the position of redoubt follow may be extra.
func TestCompare(t *testing.T) {
	filled := func(commands string) keyspace {
		k := newCopy()
		for command := range strings.SplitSeq(commands, ",") {
			_, err := k.do(0, 1000, strings.Fields(command)...)
			must(t, err)
		}
		return k.read
	}
	for _, tt := range []struct{ copied, want string }{
		{"SET b 2,SET a 1", ""},
		{"SET a 1,SET b 2,SET redoubt:follow 7", ""},
		{"SET b 2", "the cluster has 2 keys, but the copy has 1: one of them lacks a"},
		{"SET a 1,SET b 2,SET c 3", "the cluster has 2 keys, but the copy has 3"},
		{"SET a 1,SET b 3", "b is "},
		{"SET a 1,RPUSH b 2", "b is "},
	} {
		keys, err := compare(t.Context(), filled("SET a 1,SET b 2"), filled(tt.copied))
		if tt.want == "" && (err != nil || keys != 2) || tt.want != "" && !(errors.Is(err, errDifferent) && strings.Contains(err.Error(), tt.want)) {
			t.Errorf("%s: %d keys, %v; want %q", tt.copied, keys, err, tt.want)
		}
	}
}

func TestCompareIgnoresTheOrderOfFields(t *testing.T) {
	withHash := func(fields string) keyspace {
		k := newCopy()
		_, err := k.do(0, 1000, strings.Fields("HSET h "+fields)...)
		must(t, err)
		return k.read
	}
	for fields, want := range map[string]error{"b 2 a 1": nil, "a 2 b 1": errDifferent, "a 1": errDifferent} {
		if _, err := compare(t.Context(), withHash("a 1 b 2"), withHash(fields)); !errors.Is(err, want) {
			t.Errorf("%s: %v, want %v", fields, err, want)
		}
	}
}
