package lua

import (
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

var rewrite = flag.Bool("rewrite", false, "write testdata again, with what redis-server answers")

// testLimits are higher than any test needs.
var testLimits = Limits{Instructions: 100_000_000, MemoryBytes: 64 << 20}

// eachCase reads testdata. Each source is followed by a line with its result, which begins with =>,
// and an empty line.
func eachCase(t *testing.T, do func(name, source, result string) string) {
	names, err := filepath.Glob("testdata/*.txt")
	if err != nil || len(names) == 0 {
		t.Fatalf("no cases: %v", err)
	}
	for _, name := range names {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		var out strings.Builder
		for _, block := range strings.Split(strings.TrimSpace(string(text)), "\n\n") {
			source, result, _ := strings.Cut(block, "\n=> ")
			out.WriteString(source + "\n=> " + do(name, source, result) + "\n\n")
		}
		if *rewrite {
			if err := os.WriteFile(name, []byte(strings.TrimSpace(out.String())+"\n"), 0o644); err != nil {
				t.Fatal(err)
			}
		}
	}
}

func oneLine(s string) string { return strings.ReplaceAll(s, "\n", `\n`) }

// The results in testdata come from Redis.
func TestLanguage(t *testing.T) {
	eachCase(t, func(name, source, want string) string {
		if got := oneLine(evalLikeRedis(t, source)); got != want && !*rewrite {
			t.Errorf("%s: %s\n got %s\nwant %s", name, source, got, want)
		}
		return want
	})
}

func TestCompatLanguage(t *testing.T) {
	eval := startRedis(t)
	eachCase(t, func(name, source, want string) string {
		got := oneLine(eval(source))
		if got != want && !*rewrite {
			t.Errorf("%s: %s\nRedis says %s\n and not   %s", name, source, got, want)
		}
		return got
	})
}
