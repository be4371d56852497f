package main

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"time"

	"redoubt/monitor"
)

const statusUsage = `Show all members of a cluster, each with its own view.

Usage: redoubt status [--addr HOST:PORT] [--json]

It gets the list of members from the node at --addr, and then asks all of them at once.
A password without TLS goes only to --addr, and that node asks the others.
If --addr has several addresses, separated by commas, one answer is enough.

  --json              print JSON for scripts: {"members":[{"id":…,"role":…},…],…}
` + remoteUsage + `
Exit code 0: there is a leader, and all members are ready and have no problem.
1: otherwise; the known facts are still printed. 2: wrong usage.
`

func runStatus(_ context.Context, args []string, stdout, stderr io.Writer) int {
	const timeout = 2 * time.Second
	var t remote
	f := flag.NewFlagSet("status", flag.ContinueOnError)
	f.SetOutput(io.Discard)
	t.flags(f, timeout)
	asJSON := f.Bool("json", false, "")
	if code, done := parseRemote(f, &t, args, fmt.Sprintf(statusUsage, "any member, or several", timeout), stdout, stderr); done {
		return code
	}
	c := monitor.Collector{Seeds: t.addrs(), Credentials: t.credentials(), Timeout: t.timeout}
	defer c.Close()
	s := c.Collect()
	var err error
	if *asJSON {
		encoder := json.NewEncoder(stdout)
		encoder.SetIndent("", "  ")
		err = encoder.Encode(s)
	} else {
		err = monitor.WriteTable(stdout, &s)
	}
	if level, _ := s.Verdict(); err != nil || level != monitor.LevelInfo {
		return exitError
	}
	return exitOK
}

// parseRemote reads the options of a command. done means that there is nothing more to do.
func parseRemote(f *flag.FlagSet, t *remote, args []string, usage string, stdout, stderr io.Writer) (code int, done bool) {
	err := f.Parse(args)
	switch {
	case err == flag.ErrHelp:
		io.WriteString(stdout, usage)
		return exitOK, true
	case err == nil && f.NArg() > 0:
		err = fmt.Errorf("%s takes no argument %q", f.Name(), f.Arg(0))
	case err == nil:
		err = t.resolve()
	}
	if err != nil {
		return usageError(stderr, err, "redoubt help "+f.Name()), true
	}
	return exitOK, false
}
