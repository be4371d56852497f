package transfer

import (
	"strings"
	"testing"
)

func TestWhichPrefixesMayHaveAChosenKey(t *testing.T) {
	for _, c := range []struct {
		pattern, prefix string
		want            bool
	}{
		{"jobs:*", "", true}, {"jobs:*", "job", true}, {"jobs:*", "jobs:", true}, {"jobs:*", "jobs:mail:", true},
		{"jobs:*", "cart:", false}, {"jobs:*", "jobs2", false}, {"jobs", "jobs", true}, {"jobs", "jobs:", false},
		{"*:eu", "cart:", true}, {"?:1", "a:", true}, {"?:1", "ab", false},
		{"[ab]:*", "b:", true}, {"[ab]:*", "c:", false}, {"[^a]:*", "c:", true}, {`a\*b`, "a*", true}, {`a\*b`, "ax", false},
	} {
		if got := (Patterns{"other", c.pattern}).mayChoose([]string{"zzz", c.prefix}); got != c.want {
			t.Errorf("pattern %q and prefix %q: %v, want %v", c.pattern, c.prefix, got, c.want)
		}
	}
}

// The target has the index i with the alias x. The source also has o, for other keys.
func TestNarrowIndexes(t *testing.T) {
	const same, ours, other = "same", " PREFIX 2 b: a: SCHEMA t TAG", " PREFIX 1 b: SCHEMA t TAG"
	for commands, want := range map[string]string{
		"FT.ALTER x SCHEMA ADD u TAG; FT.SYNUPDATE i g a; FT.ALIASDEL x; FT.DROPINDEX i": same,
		"FT.ALTER o SCHEMA ADD u TAG; FT.SYNUPDATE o g a; FT.ALIASDEL y; FT.DROPINDEX o": "",
		"FT.CREATE n" + ours + "; FT.ALIASADD y n; FT.SYNUPDATE y g a":                   same,
		"FT.CREATE n" + other + "; FT.ALIASADD y n; FT.SYNUPDATE y g a":                  "",
		"FT._CREATEIFNX n" + other + "; FT._ALIASADDIFNX y n; FT._DROPIFX n":             "",
		"FT.CREATE n SCHEMA t TAG; FT.DICTADD o w; SET a:1 v":                            same,
		"FT.CREATE n TEMPORARY 9" + other:                                                same,
		"FT.ALIASUPDATE x o; FT.SYNUPDATE x g a; FT.ALIASDEL x":                          "FT.ALIASDEL x",
		"FT.DROPINDEX x; FT.CREATE i" + other + "; FT.ALIASADD x i; FT.DROPINDEX i":      "FT.DROPINDEX x",
		"FLUSHALL; FT.CREATE i" + other + "; FT.DROPINDEX i":                             "FLUSHALL",
	} {
		var sent []dbCommand
		for command := range strings.SplitSeq(commands, "; ") {
			sent = append(sent, in(0, strings.Fields(command)...))
		}
		var kept []string
		for _, c := range (Patterns{"a:*"}).narrowIndexes(sent, map[string]string{"i": "i", "x": "i"}) {
			kept = append(kept, strings.Join(c.args, " "))
		}
		if want == same {
			want = commands
		}
		if got := strings.Join(kept, "; "); got != want {
			t.Errorf("%s: %q, want %q", commands, got, want)
		}
	}
}
