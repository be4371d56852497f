package main

import (
	"fmt"
	"os"
	"regexp"
	"strings"
)

// table is a generated part of a page that is otherwise written by hand.
type table struct {
	name string
	text func() string
}

// written returns the function that renews the tables of a page, and then its table of contents.
func written(file string, tables ...table) func() ([]byte, error) {
	return func() ([]byte, error) {
		text, err := os.ReadFile(file)
		if err != nil {
			return nil, err
		}
		page := string(text)
		for _, t := range append(tables, table{"contents", func() string { return contents(page) }}) {
			begin, end := "<!-- generated: "+t.name+" -->\n", "<!-- end -->\n"
			head, rest, ok := strings.Cut(page, begin)
			_, tail, ok2 := strings.Cut(rest, end)
			if !ok || !ok2 {
				return nil, fmt.Errorf("%s has no place for the table of %s", file, t.name)
			}
			page = head + begin + t.text() + "\n" + end + tail
		}
		return []byte(page), nil
	}
}

var (
	heading     = regexp.MustCompile(`(?m)^(###?) (.+)$`)
	notInAnchor = regexp.MustCompile(`[^\w -]`)
)

// contents returns a list with an item for each section. The item also links the subsections.
func contents(page string) string {
	var b strings.Builder
	separator := ""
	for _, m := range heading.FindAllStringSubmatch(page, -1) {
		anchor := strings.ReplaceAll(notInAnchor.ReplaceAllString(strings.ToLower(m[2]), ""), " ", "-")
		if m[1] == "##" {
			fmt.Fprintf(&b, "\n- **[%s](#%s)**", m[2], anchor)
			separator = ":"
		} else {
			fmt.Fprintf(&b, "%s\n  [%s](#%s)", separator, m[2], anchor)
			separator = " ·"
		}
	}
	return b.String() + "\n"
}
