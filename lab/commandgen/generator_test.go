package commandgen

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"regexp"
	"testing"

	"redoubt/fsm/syntax"
)

func testConfig(forms ...syntax.Form) Config {
	return Config{
		Forms: forms, Keys: []string{"k1", "k2"}, Databases: 4,
		Value:      func() string { return "text" },
		DurationMs: func() int64 { return 5000 },
		MomentMs:   func() int64 { return 9000 },
	}
}

// TestGenerator checks the commands made from a syntax. Each must match the pattern, and every
// word of the syntax must occur.
func TestGenerator(t *testing.T) {
	for _, test := range []struct{ syntax, want, rare string }{
		{"key", `k[12]`, "k1"},
		{"key seconds:integer [NX | XX]", `k[12] 6( (NX|XX))?`, "XX"},
		{"key [start:integer end:integer [BYTE | BIT]]", `k[12]( -?\d+ -?\d+( (BYTE|BIT))?)?`, "BIT"},
		{"[PX milliseconds:integer | KEEPTTL] [GET]", `( ?(PX 5000|KEEPTTL|GET))*`, "GET PX"},
		{"numkeys:integer key ... [WEIGHTS <weight:integer ...>]",
			`(1 k.|2 k. k.|3 k. k. k.)( WEIGHTS( -?[\d.]+)+)?`, "3 k1"},
		{"key [GET pattern:pattern ...]", `k[12]( GET \S*)*`, "GET"},
		{"key [<MAXLEN | MINID> [= | ~] threshold] <* | id> <field value> ...",
			`k[12]( (MAXLEN|MINID)( [=~])? \d)? (\*|[-\d*]+)( \S+ \S+)+`, "MINID ~"},
		{"[BLOCK milliseconds:integer] STREAMS <key ... id ...>", `(BLOCK [15] )?STREAMS (k. \S+|k. k. \S+ \S+|k. k. k. \S+ \S+ \S+)`, "BLOCK"},
	} {
		form := syntax.Form{Name: "x", Group: "string", Arguments: syntax.Parse(test.syntax)}
		if names := Unmakeable(&form); names != nil {
			t.Errorf("%s: no maker for %q", test.syntax, names)
			continue
		}
		g := NewGenerator(rand.New(rand.NewPCG(1, 2)), testConfig(form))
		want := regexp.MustCompile("^(?i:" + test.want + ")$")
		seen := false
		for range 500 {
			args := bytes.Join(g.Make(&form)[1:], []byte(" "))
			if !want.Match(args) {
				t.Errorf("%s: made %q", test.syntax, args)
				break
			}
			seen = seen || bytes.Contains(args, []byte(test.rare))
		}
		if !seen {
			t.Errorf("%s: never made %q", test.syntax, test.rare)
		}
	}
}

func TestArgumentsWithoutMaker(t *testing.T) {
	form := syntax.Form{Name: "x", Arguments: syntax.Parse("key [colour | SIZE size:integer]")}
	if got := fmt.Sprint(Unmakeable(&form)); got != "[colour:string]" {
		t.Errorf("got %s", got)
	}
}

// TestGeneratorIsRepeatable: the output depends only on the source of random numbers.
func TestGeneratorIsRepeatable(t *testing.T) {
	config := testConfig(
		syntax.Form{Name: "set", Group: "string", Arguments: syntax.Parse("key value [GET]")},
		syntax.Form{Name: "lpush", Group: "list", Arguments: syntax.Parse("key element ...")},
		syntax.Form{Name: "flushall", Group: "server", Sweeping: true},
	)
	config.OddShare = 0.5
	for seed := range uint64(20) {
		a, b := NewGenerator(rand.New(rand.NewPCG(seed, 0)), config), NewGenerator(rand.New(rand.NewPCG(seed, 0)), config)
		for range 100 {
			if x, y := fmt.Sprintf("%q", a.Command()), fmt.Sprintf("%q", b.Command()); x != y {
				t.Fatalf("seed %d: made %s and %s", seed, x, y)
			}
		}
	}
}
