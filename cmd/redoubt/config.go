package main

import (
	"context"
	"fmt"
	"io"
	"os"

	"redoubt/server/config"
)

const configUsage = `Check or show the settings of a node without starting it.

Usage: redoubt config check [--name value]…
       redoubt config show  [--name value]…

Both accept the settings of "redoubt serve" and read the same environment and file.
check prints "ok" or what is wrong. show lists every setting with its value and the
source of that value.
`

// nodeFlags are the flags of the subcommands that take the settings of a node.
type nodeFlags struct{ config.Settings }

// load also reads the environment and the file, and checks the settings.
func (n *nodeFlags) load(args []string) error {
	s, err := config.Load(args, os.Environ())
	if err == nil {
		n.Settings = *s
	}
	return err
}

// configCommand is config without a known second word.
type configCommand struct {
	Words []string `arg:"" optional:""`
}

func (*configCommand) run(context.Context, io.Writer, io.Writer) error {
	return wrongUsage("config needs check or show")
}

type configCheckCommand struct{ nodeFlags }

func (c *configCheckCommand) run(_ context.Context, stdout, stderr io.Writer) error {
	for _, w := range c.Warnings() {
		fmt.Fprintln(stderr, "warning:", w)
	}
	if c.IsOpenToAll() {
		fmt.Fprintln(stderr, "warning:", config.OpenToAllWarning+config.OpenToAllAdvice)
	}
	fmt.Fprintln(stdout, "ok")
	return nil
}

type configShowCommand struct{ nodeFlags }

func (c *configShowCommand) run(_ context.Context, stdout, _ io.Writer) error {
	c.FitVolume()
	c.Show(stdout)
	return nil
}
