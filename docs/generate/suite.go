package main

import (
	"bytes"
	"fmt"
	"os"
	"strings"
)

// skipLists are the files with the tests of Redis that redoubt does not pass. After a head, each
// paragraph contains a reason, in lines that begin with #, and the names of tests.
var skipLists = []struct{ versions, file string }{
	{"7.0 and 7.2", "redis-suite.skip"},
	{"7.2", "redis-suite-7.2.skip"},
	{"7.0", "redis-suite-7.0.skip"},
}

func suitePage() ([]byte, error) {
	b := bytes.NewBufferString("# Redis's own tests\n\n<!-- Generated from the lists in lab by make docs. -->\n")
	for _, list := range skipLists {
		text, err := os.ReadFile("../../lab/" + list.file)
		if err != nil {
			return nil, err
		}
		head, rest, _ := strings.Cut(string(text), "\n\n")
		if _, counts, ok := strings.Cut(head, "\n#\n"); ok {
			fmt.Fprintf(b, "\n%s `make redis-suite` runs the tests.\n", withoutMarks(counts))
		}
		fmt.Fprintf(b, "\n| Tests of Redis %s that are left out | Why |\n|---|---|\n", list.versions)
		writeReasons(b, rest)
	}
	return b.Bytes(), nil
}

func writeReasons(b *bytes.Buffer, paragraphs string) {
	for paragraph := range strings.SplitSeq(strings.TrimSpace(paragraphs), "\n\n") {
		var reason, tests []string
		for line := range strings.SplitSeq(paragraph, "\n") {
			if strings.HasPrefix(line, "#") {
				reason = append(reason, line)
			} else {
				tests = append(tests, "`"+strings.ReplaceAll(line, "|", `\|`)+"`")
			}
		}
		fmt.Fprintf(b, "| %s | %s |\n", strings.Join(tests, "<br>"), withoutMarks(strings.Join(reason, "\n")))
	}
}

// withoutMarks converts a comment to one line of text.
func withoutMarks(comment string) string {
	return strings.TrimPrefix(strings.ReplaceAll(comment, "\n# ", " "), "# ")
}
