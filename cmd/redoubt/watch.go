package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/charmbracelet/x/term"

	"redoubt/monitor"
)

const watchUsage = `Watch a cluster: its members, their figures, and a log of events.

Usage: redoubt watch [--addr HOST:PORT] [--interval DURATION] [--once | --json]

It continues when members stop answering, and keeps asking them.
Keys: q quits, p pauses, ? explains. NO_COLOR in the environment turns colours off.

  --interval DURATION time between two updates (default 1s)
  --once              watch for one interval, print the result as plain text and stop;
                      exit code 1 if no member answers
  --json              print a line of JSON for each interval: the output of "redoubt
                      status --json", and the events since the previous line
` + remoteUsage

func runWatch(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	const timeout = time.Second
	var t remote
	f := flag.NewFlagSet("watch", flag.ContinueOnError)
	f.SetOutput(io.Discard)
	t.flags(f, timeout)
	interval := f.Duration("interval", time.Second, "")
	once := f.Bool("once", false, "")
	asJSON := f.Bool("json", false, "")
	usage := fmt.Sprintf(watchUsage, "any member, or several, separated by commas", timeout)
	if code, done := parseRemote(f, &t, args, usage, stdout, stderr); done {
		return code
	}
	switch {
	case *interval < 100*time.Millisecond:
		return usageError(stderr, "--interval must be at least 100ms", "redoubt help watch")
	case *once && *asJSON:
		return usageError(stderr, "--once and --json exclude each other", "redoubt help watch")
	case !*once && !*asJSON && !isTerminal(stdout):
		return usageError(stderr, "watch needs a terminal; without one use --once or --json", "redoubt help watch")
	}
	c := &monitor.Collector{Seeds: t.addrs(), Credentials: t.credentials(), Timeout: t.timeout}
	var err error
	switch {
	case *once:
		text, answered := monitor.Once(ctx, c, *interval, terminalWidth(stdout))
		if _, err = io.WriteString(stdout, text); !answered {
			return exitError
		}
	case *asJSON:
		err = monitor.WriteJSON(ctx, c, *interval, stdout)
	default:
		var keys io.Reader
		if isTerminal(os.Stdin) { // otherwise there are no keys
			keys = os.Stdin
		}
		err = monitor.Watch(ctx, c, *interval, keys, stdout)
	}
	if err != nil {
		fmt.Fprintf(stderr, "redoubt: %v\n", err)
		return exitError
	}
	return exitOK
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
