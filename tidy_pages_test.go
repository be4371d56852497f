package redoubt

import (
	"os"
	"path"
	"regexp"
	"slices"
	"testing"
)

// Help texts, errors, comments, alerts and the console send people to a page or to a section of it.
func TestReferencesToPagesHaveTargets(t *testing.T) {
	reference := regexp.MustCompile(`((?:docs/)?\b[A-Z_]+\.md)(?:#([\w-]+))?`)
	for _, name := range files(t, ".go", ".yml", ".yaml", ".json", ".js", ".html", ".py", ".sh", ".service", ".conf", ".tpl", "NOTES.txt", "Makefile", "Dockerfile") {
		for _, m := range reference.FindAllStringSubmatch(read(t, name), -1) {
			places := []string{path.Join(path.Dir(name), m[1]), m[1], "docs/" + m[1]}
			at := slices.IndexFunc(places, func(p string) bool { _, err := os.Stat(p); return err == nil })
			if at < 0 {
				t.Errorf("%s: %s does not exist", name, m[1])
			} else if m[2] != "" && !slices.Contains(anchors(read(t, places[at])), m[2]) {
				t.Errorf("%s: %s has no such heading", name, m[0])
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
