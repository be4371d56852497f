package main

import (
	"context"
	"io"

	"redoubt/admin"
)

const stateUsage = `Compare the states of two nodes, or give a node the state of another.

Usage: redoubt state diff STATE STATE
       redoubt state copy STATE DIR

A STATE is HOST:PORT of a running node, or a file that a node has saved in the folder
"diverged" of its data directory. Keep the name of such a file. The keys are loaded
into memory, and values that do not fit there into TMPDIR. A running node needs a leader,
unless it has the problem state_diverged.

diff lists the keys that differ, with the value in the first and in the second state.

copy replaces the state in the data directory DIR, whose node must not be running. The
node keeps its name and the log entries after the state.

--addr has no effect here, because each STATE names its node.

Exit code 0: equal, or copied. 1: an error, and the last line says why. 2: wrong usage.
3: the states differ.
`

type stateCommand struct {
	Words []string `arg:"" optional:""`
	remote
}

func (c *stateCommand) run(ctx context.Context, stdout, _ io.Writer) error {
	if len(c.Words) != 3 || c.Words[0] != "diff" && c.Words[0] != "copy" {
		return wrongUsage("state needs diff STATE STATE, or copy STATE DIR")
	}
	if c.Words[0] == "copy" {
		return admin.CopyState(ctx, c.servers(), c.Words[1], c.Words[2], stdout)
	}
	err := admin.DiffStates(ctx, c.servers(), c.Words[1], c.Words[2], stdout)
	if err == admin.ErrStatesDiffer {
		return failure{code: exitRefused}
	}
	return err
}
