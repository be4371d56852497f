package main

import (
	"context"
	"io"
	"regexp"
	"strings"

	"redoubt/admin/client"
	"redoubt/internal/cli"
)

const completionUsage = `Print a script for completion of subcommands and flags in the shell.

Usage: redoubt completion bash
       redoubt completion zsh
       redoubt completion fish
`

type completionCommand struct {
	Shell []string `arg:"" optional:""`
}

func (c *completionCommand) run(_ context.Context, stdout, _ io.Writer) error {
	scripts := map[string]func([]cli.Completion) string{
		"bash": cli.BashScript, "zsh": cli.ZshScript, "fish": cli.FishScript,
	}
	script := scripts[strings.Join(c.Shell, " ")]
	if script == nil {
		return wrongUsage("completion needs bash, zsh or fish")
	}
	_, err := io.WriteString(stdout, script(completions()))
	return err
}

// completions lists the subcommands, also with each word that may follow them in their usage.
func completions() (all []cli.Completion) {
	for _, c := range listedCommands() {
		first := cli.Completion{Path: c.name, Summary: c.summary, Flags: cli.Flags(c.flags)}
		if c.name == "cli" {
			first.Flags = client.Flags()
		}
		if c.name == "help" {
			for _, other := range listedCommands() {
				first.Words = append(first.Words, other.name)
			}
		}
		usage := regexp.MustCompile(`(?m)^(?:Usage:|      ) redoubt ` + c.name + ` ([a-z]+)`)
		for _, m := range usage.FindAllStringSubmatch(c.usage, -1) {
			first.Words = append(first.Words, m[1])
			below, _, _ := findCommand([]string{c.name, m[1]})
			all = append(all, cli.Completion{Path: c.name + " " + m[1], Flags: cli.Flags(below.flags)})
		}
		all = append(all, first)
	}
	return all
}
