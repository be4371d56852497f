package main

import (
	"context"
	"io"
	"os"
	"time"

	"github.com/charmbracelet/x/term"

	"redoubt/admin/monitor"
	"redoubt/admin/watch"
)

const watchUsage = `Watch a cluster: its members, their figures, and a log of events.

Usage: redoubt watch [--addr HOST:PORT] [--interval DURATION] [--once | --json]

It continues when members stop answering, and keeps asking them.
Keys: q quits, p pauses, ? explains. NO_COLOR in the environment turns colours off.
`

type watchCommand struct {
	Interval time.Duration `placeholder:"DURATION" default:"1s" help:"Time between two updates."`
	Once     bool          `help:"Watch for one interval, print the result as plain text and stop. The exit code is 1 if no member answers."`
	JSON     bool          `help:"Print a line of JSON for each interval: the output of \"redoubt status --json\", and the events since the previous line."`
	remote
}

func (c *watchCommand) run(ctx context.Context, stdout, stderr io.Writer) error {
	collector := &monitor.Collector{Seeds: c.addrs(), Credentials: c.credentials(), Timeout: c.Timeout}
	switch {
	case c.Interval < 100*time.Millisecond:
		return wrongUsage("--interval must be at least 100ms")
	case c.Once && c.JSON:
		return wrongUsage("--once and --json exclude each other")
	case c.Once:
		text, answered := watch.Once(ctx, collector.Collect, c.Interval, terminalWidth(stdout))
		if _, err := io.WriteString(stdout, text); answered {
			return err
		}
		c.explainSilence(stderr)
		return failure{code: exitError}
	case c.JSON:
		return watch.WriteJSON(ctx, collector.Collect, c.Interval, stdout)
	case !isTerminal(stdout):
		return wrongUsage("watch needs a terminal; without one use --once or --json")
	}
	var keys io.Reader
	if isTerminal(os.Stdin) { // otherwise there are no keys
		keys = os.Stdin
	}
	return watch.Run(ctx, collector.Collect, c.Interval, keys, stdout)
}

// terminalWidth returns 80 if w is not a terminal.
func terminalWidth(w io.Writer) int {
	if f, ok := w.(*os.File); ok {
		if width, _, err := term.GetSize(f.Fd()); err == nil && width > 0 {
			return width
		}
	}
	return 80
}
