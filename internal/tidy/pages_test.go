package tidy

import (
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// Help texts, errors, comments, alerts and the console send people to a page or to a section of it.
func TestReferencesToPagesHaveTargets(t *testing.T) {
	t.Chdir(root)
	reference := regexp.MustCompile(`((?:docs/(?:dev/|operations/)?)?\b[A-Z_]+\.md)(?:#([\w-]+))?`)
	for _, name := range files(t, ".go", ".yml", ".yaml", ".json", ".js", ".html", ".py", ".sh", ".service", ".conf", ".tpl", "NOTES.txt", "Makefile", "Dockerfile") {
		for _, m := range reference.FindAllStringSubmatch(read(t, name), -1) {
			places := []string{path.Join(path.Dir(name), m[1]), m[1], "docs/" + m[1], "docs/dev/" + m[1],
				"docs/operations/" + m[1]}
			at := slices.IndexFunc(places, func(p string) bool { _, err := os.Stat(p); return err == nil })
			if at < 0 {
				t.Errorf("%s: %s does not exist", name, m[1])
			} else if m[2] != "" && !slices.Contains(anchors(read(t, places[at])), m[2]) {
				t.Errorf("%s: %s has no such heading", name, m[0])
			}
		}
	}
}

// forDevelopers lists the pages, and the directories of pages, that may use the words of the Raft paper and of the code.
var forDevelopers = strings.Fields(`CONTRIBUTING.md docs/dev lab/sim`)

// The pages for users have one word for one thing. Only a reader can tell whether a server or a
// replica is ours, so this test has the words that need no such decision.
func TestPagesUseTheWordsOfTheGlossary(t *testing.T) {
	t.Chdir(root)
	words := []struct {
		other, ours string
		exceptAt    string // a line with this text is about something that Redis names so
	}{
		{`(un)?acknowledg\w*`, "confirmed", "`X"},
		{`quorums?`, "majority", "Sentinel"},
		{`instances?`, "node", ""},
		{`peers?`, "node or member", ""},
		{`slaves?`, "follower, or replica for Redis", ""},
	}
	// Code, the targets of links, and the labels of metrics have names that programs read.
	names := regexp.MustCompile("(?s)```.*?```|`[^`]*`|\\]\\([^)]*\\)|\\| (counter|gauge|histogram) \\|[^|]*")
	for _, name := range files(t, ".md", "llms.txt") {
		if name == "docs/GLOSSARY.md" || slices.Contains(forDevelopers, name) ||
			slices.Contains(forDevelopers, path.Dir(name)) {
			continue
		}
		text := read(t, name)
		lines := strings.Split(text, "\n")
		prose := names.ReplaceAllStringFunc(text, func(s string) string { return " " + strings.Repeat("\n", strings.Count(s, "\n")) })
		for _, w := range words {
			for _, at := range regexp.MustCompile(`(?i)\b`+w.other+`\b`).FindAllStringIndex(prose, -1) {
				if n := strings.Count(prose[:at[0]], "\n"); w.exceptAt == "" || !strings.Contains(lines[n], w.exceptAt) {
					t.Errorf("%s:%d: docs/GLOSSARY.md says %s, not %s", name, n+1, w.ours, prose[at[0]:at[1]])
				}
			}
		}
	}
}

func read(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}
