package main

import (
	"bytes"
	"context"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"redoubt/internal/slow"
)

const nowhere = "127.0.0.1:1"

// helpExamples returns the arguments of the examples at the end of "redoubt help PATH".
func helpExamples(t *testing.T, path string) (all [][]string) {
	t.Helper()
	var help bytes.Buffer
	if code := runCommand(t.Context(), "help", strings.Fields(path), &help, &help); code != exitOK {
		t.Fatalf("exit code %d: %s", code, &help)
	}
	end := regexp.MustCompile(`\nExamples?\n(  \S.*:\n(    .*\n)+)+$`).FindString(help.String())
	for line := range strings.Lines(end) {
		if len(line) > 81 {
			t.Errorf("wider than a terminal: %s", line)
		}
	}
	for _, m := range regexp.MustCompile(`(?m)^    .*?redoubt ([^|)\n]*)`).FindAllStringSubmatch(strings.ReplaceAll(end, "\\\n", ""), -1) {
		all = append(all, strings.Fields(m[1]))
	}
	return all
}

// Each subcommand and each of its verbs has an example, and the program accepts its arguments.
func TestHelpEndsWithAnExample(t *testing.T) {
	slow.Test(t)
	t.Chdir(t.TempDir())
	t.Setenv("REDOUBT_ADDR", nowhere)
	if err := os.WriteFile("redoubt.conf", nil, 0o600); err != nil {
		t.Fatal(err)
	}
	paths := map[string]bool{}
	for _, c := range commands() {
		paths[c.name] = true
	}
	for _, c := range completions() {
		paths[c.Path] = true
	}
	for name := range examples() {
		if !paths[name] {
			t.Errorf("examples.go names %q, which is no subcommand", name)
		}
	}
	for path := range paths {
		t.Run(path, func(t *testing.T) {
			shown := false
			for _, args := range helpExamples(t, path) {
				shown = shown || strings.HasPrefix(strings.Join(args, " ")+" ", path+" ")
				checkExample(t, args)
			}
			if !shown {
				t.Errorf("the help does not end with an example of %q: add one to examples.go", path)
			}
		})
	}
}

func checkExample(t *testing.T, args []string) {
	c, rest, ok := findCommand(args)
	if !ok {
		t.Fatalf("%q: no such subcommand", args)
	}
	if err := c.parse(rest); err != nil {
		t.Fatalf("%q: %v", args, err)
	}
	// These check their operands only when they run. They must not reach a real node, so they get an
	// address at which nothing listens.
	if slices.Contains([]string{"member", "backup", "state", "completion", "config", "help"}, c.name) {
		ended, cancel := context.WithCancel(t.Context())
		cancel()
		args = strings.Fields(regexp.MustCompile(`[\d.]+:\d+`).ReplaceAllString(strings.Join(args, " "), nowhere))
		var said bytes.Buffer
		if dispatch(ended, args, io.Discard, &said) == exitUsage {
			t.Errorf("%q: %s", args, &said)
		}
	}
}
