package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"strings"
	"time"

	"redoubt/admin"
)

const stateUsage = `Compare the states of two nodes, or give a node the state of another.

Usage: redoubt state diff STATE STATE
       redoubt state copy STATE DIR

A STATE is HOST:PORT of a running node, or a file that a node has saved in the folder
"diverged" of its data directory. Keep the name of such a file. The states are loaded
into memory. A running node needs a leader, unless it has the problem state_diverged.

diff lists the keys that differ, with the value in the first and in the second state.

copy replaces the state in the data directory DIR, whose node must not be running. The
node keeps its name and the log entries after the state.

Options follow the arguments:

%s
Exit code 0: equal, or copied. 1: an error, and the last line says why. 2: wrong usage.
3: the states differ.
`

func runState(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	const timeout = 30 * time.Second
	var t remote
	f := flag.NewFlagSet("state", flag.ContinueOnError)
	f.SetOutput(io.Discard)
	t.flags(f, timeout)
	words := 0
	for words < len(args) && !strings.HasPrefix(args[words], "-") {
		words++
	}
	if code, done := parseRemote(f, &t, args[words:], fmt.Sprintf(stateUsage, fmt.Sprintf(loginUsage, timeout)), stdout, stderr); done {
		return code
	}
	var err error
	switch {
	case words == 3 && args[0] == "diff":
		err = admin.DiffStates(ctx, t.servers(), args[1], args[2], stdout)
	case words == 3 && args[0] == "copy":
		err = admin.CopyState(ctx, t.servers(), args[1], args[2], stdout)
	default:
		return usageError(stderr, "state needs diff STATE STATE, or copy STATE DIR", "redoubt help state")
	}
	switch {
	case err == nil:
		return exitOK
	case err == admin.ErrStatesDiffer:
		return exitRefused
	}
	fmt.Fprintf(stderr, "redoubt: %v\n", err)
	return exitError
}
