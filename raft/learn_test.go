package raft

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

// TestLearnPage compares docs/dev/LEARN_RAFT.md with the code. The traces on the page must be parts of
// those in testdata, and its functions must be in the files that it names.
func TestLearnPage(t *testing.T) {
	read := func(path string) string {
		t.Helper()
		b, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		return string(b)
	}
	page := read("../docs/dev/LEARN_RAFT.md")
	traces := regexp.MustCompile("(?s)```text ([^\n]+)\n(.*?)```").FindAllStringSubmatch(page, -1)
	functions := regexp.MustCompile("\\| \\[([a-z]+\\.go)\\]\\([^)]+\\) \\| `(\\w+)` \\|").FindAllStringSubmatch(page, -1)
	if len(traces) < 5 || len(functions) < 5 {
		t.Fatalf("the page has %d traces and %d functions", len(traces), len(functions))
	}
	for _, m := range traces {
		if !strings.Contains(read("testdata/"+m[1]), m[2]) {
			t.Errorf("testdata/%s does not have\n%s", m[1], m[2])
		}
	}
	for _, m := range functions {
		if !strings.Contains(read(m[1]), ") "+m[2]+"(") {
			t.Errorf("%s has no function %s", m[1], m[2])
		}
	}
}
