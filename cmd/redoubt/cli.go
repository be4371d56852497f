package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"

	"redoubt/admin/client"
	"redoubt/internal/cli"
	"redoubt/node"
	"redoubt/server/config"
)

func cliUsage() string {
	return `Send commands to a node, or to any Redis.

Usage: redoubt cli [OPTION]… [COMMAND [ARGUMENT]…]

Without a command, it reads commands from standard input, or shows a prompt.
The options, the output and the exit codes are those of redis-cli. If the
program has the name redis-cli or valkey-cli, it is this subcommand.

Exit code 0: done, also if the reply is an error. 1: no connection, a wrong
option, or an error with -e.

` + client.OptionsHelp()
}

type cliCommand struct {
	name string // of the program that it replaces
	args []string
}

// load leaves the options to run, because a wrong one has the exit code of redis-cli.
func (c *cliCommand) load(args []string) error {
	c.args = args
	if options, _ := client.Parse(args); options.Help {
		return cli.ErrHelp
	}
	return nil
}

func (c *cliCommand) run(_ context.Context, stdout, stderr io.Writer) error {
	options, err := client.Parse(c.args)
	if err != nil {
		usageError(stderr, err, "redoubt help cli")
		return failure{code: exitError}
	}
	if options.Version {
		_, err := fmt.Fprintf(stdout, "%s %s (redoubt %s)\n", c.name, config.Default().RedisVersion, node.Version)
		return err
	}
	signal.Reset(syscall.SIGINT, syscall.SIGTERM) // a client has nothing to finish
	process := client.Process{Name: c.name, Stdin: os.Stdin, Stdout: stdout, Stderr: stderr, LookupEnv: os.LookupEnv}
	return failure{code: client.Run(options, process)}
}
