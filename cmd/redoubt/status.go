package main

import (
	"context"
	"io"
	"slices"

	"redoubt/admin/monitor"
)

const statusUsage = `Show all members of a cluster, each with its own view.

Usage: redoubt status [--addr HOST:PORT] [--json]

It gets the list of members from the node at --addr, and then asks all of them at once.
A password without TLS goes only to --addr, and that node asks the others.
If --addr has several addresses, separated by commas, one answer is enough.

Exit code 0: there is a leader, and all members are ready and have no problem.
1: otherwise; the known facts are still printed. 2: wrong usage.
`

type statusCommand struct {
	JSON bool `help:"Print JSON for scripts: {\"members\":[{\"id\":…,\"role\":…},…],…}"`
	remote
}

func (c *statusCommand) run(_ context.Context, stdout, stderr io.Writer) (err error) {
	collector := monitor.Collector{Seeds: c.addrs(), Credentials: c.credentials(), Timeout: c.Timeout}
	defer collector.Close()
	s := collector.Collect()
	if c.JSON {
		err = writeIndented(stdout, s)
	} else {
		err = monitor.WriteTable(stdout, &s)
	}
	isDenied := func(m monitor.Member) bool { return m.Role == monitor.RoleDenied }
	if s.MembersUp == 0 && !slices.ContainsFunc(s.Members, isDenied) {
		c.explainSilence(stderr)
	}
	if level, _ := s.Verdict(); err == nil && level != monitor.LevelInfo {
		return failure{code: exitError}
	}
	return err
}
