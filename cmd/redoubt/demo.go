package main

import (
	"context"
	"io"
	"os"
	"os/signal"
	"syscall"

	"redoubt/lab/demo"
)

const demoUsage = `Take a tour: a cluster of real processes whose nodes fail.

Usage: redoubt demo [--nodes N] [--auto] [--speed X]

It starts the nodes on this machine, with clients that write all the time. The tour
has seven steps. Enter starts each one: the leader is killed, the network is split, a
follower returns by snapshot. At the end, it checks that every node has every
confirmed write. At any time, you can also kill, disconnect or freeze nodes by
keys. All data is deleted at the end.
`

type demoCommand struct {
	Nodes int     `placeholder:"N" default:"5" help:"Number of nodes, 3 to 9."`
	Auto  bool    `help:"Run the whole tour without a terminal and without keys, with lines of text as output. The exit code is 1 if a step or the final check fails."`
	Speed float64 `placeholder:"X" default:"1" help:"With --auto, divide the pauses for reading by X."`
}

func (c *demoCommand) run(ctx context.Context, stdout, _ io.Writer) error {
	switch {
	case c.Nodes < 3 || c.Nodes > 9:
		return wrongUsage("--nodes must be between 3 and 9")
	case !(c.Speed > 0):
		return wrongUsage("--speed must be more than 0")
	case !c.Auto && !(isTerminal(os.Stdin) && isTerminal(stdout)):
		return wrongUsage("demo needs a terminal; without one use --auto")
	}
	program, err := os.Executable()
	if err != nil {
		return err
	}
	// Also clean up when the terminal is closed.
	ctx, stop := signal.NotifyContext(ctx, syscall.SIGHUP)
	defer stop()
	tour := demo.Config{Nodes: c.Nodes, Program: program}
	if c.Auto {
		return demo.Play(ctx, tour, c.Speed, stdout)
	}
	return demo.Run(ctx, tour, os.Stdin, stdout)
}
