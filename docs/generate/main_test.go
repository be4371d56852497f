package main

import (
	"bytes"
	"os"
	"strings"
	"testing"

	"redoubt/admin/check"
	"redoubt/fsm/command"
)

func TestPagesAreGenerated(t *testing.T) {
	for name, generate := range pages {
		want, err := generate()
		if err != nil {
			t.Fatal(err)
		}
		if got, err := os.ReadFile(name); err != nil || !bytes.Equal(got, want) {
			t.Errorf("%s differs from the code: run make docs (%v)", name, err)
		}
	}
}

func TestEveryGroupIsDocumented(t *testing.T) {
	eachCommand(func(s *command.Spec) {
		for _, g := range allGroups() {
			if g.name == s.Group {
				return
			}
		}
		t.Errorf("%s: docs/COMMANDS.md has no group %s", s.Name, s.Group)
	})
}

// redisCommands are all commands of Redis 7.2, subcommands as container|sub.
func redisCommands(t *testing.T) []string {
	text, err := os.ReadFile("testdata/redis-7.2-commands.txt")
	if err != nil {
		t.Fatal(err)
	}
	return strings.Fields(string(text))
}

// TestEveryRedisCommandIsAccountedFor: each command is in the table, or there is a reason why
// it is missing.
func TestEveryRedisCommandIsAccountedFor(t *testing.T) {
	has, reasons := map[string]bool{}, map[string]string{}
	eachCommand(func(s *command.Spec) { has[s.Name] = true })
	for _, row := range check.MissingCommands {
		for _, name := range strings.Fields(row.Commands) {
			if has[name] {
				t.Errorf("%s is there: strike it off the list of missing commands", name)
			}
			reasons[name] = row.Why
		}
	}
	for _, name := range redisCommands(t) {
		container, _, _ := strings.Cut(name, "|")
		if !has[name] && reasons[name] == "" && reasons[container] == "" {
			t.Errorf("%s of Redis 7.2 is missing: say why in the list of missing commands", name)
		}
	}
}
