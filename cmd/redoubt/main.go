package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"syscall"
)

// Exit codes; doc.go and docs/OPERATIONS.md list them.
const (
	exitOK      = 0
	exitError   = 1
	exitUsage   = 2
	exitRefused = 3
	exitLevel   = 4
	exitDisk    = 74 // EX_IOERR of sysexits.h
	exitFull    = 75 // EX_TEMPFAIL of sysexits.h
)

// command is one subcommand. run returns the exit code.
type command struct {
	name    string
	summary string
	run     func(ctx context.Context, args []string, stdout, stderr io.Writer) int
}

// commands lists the subcommands in the order of the help text.
func commands() []command {
	return []command{
		{"serve", "run a node (the default)", runServe},
		{"watch", "watch a cluster live in the terminal", runWatch},
		{"status", "show all members of a cluster", runStatus},
		{"member", "show and change the members of a cluster", runMember},
		{"health", "check whether a node is ready", runHealth},
		{"config", "check or show the settings of a node without starting it", runConfig},
		{"import", "load an RDB file into a cluster, or migrate a running Redis", runImport},
		{"export", "save all data as an RDB file for Redis", runExport},
		{"follow", "keep another Redis up to date with a cluster", runFollow},
		{"backup", "back up a running cluster, and check backups", runBackup},
		{"restore", "create a new cluster from any moment of a backup", runRestore},
		{"dev", "run a cluster on this machine, for development", runDev},
		{"demo", "take a tour: a local cluster whose nodes fail", runDemo},
		{"bench", "measure redoubt or Redis, or compare them", runBench},
		{"sim", "test simulated clusters with every kind of fault", runSim},
		{"chaos", "test a real cluster with every kind of fault while clients use it", runChaos},
		{"recover", "create a new cluster from one surviving node", runRecover},
		{"reset-user", "create an administrator, if nobody can log in any more", runResetUser},
		{"state", "compare the states of nodes that differ, and choose one", runState},
		{"completion", "print a script for completion in the shell", runCompletion},
		{"version", "print the version", runVersion},
		{"help", "show help for a subcommand", runHelp},
	}
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	// The first signal stops the program gracefully, the second one kills it.
	context.AfterFunc(ctx, stop)
	os.Exit(dispatch(ctx, hideSecrets(os.Args[1:]), os.Stdout, os.Stderr))
}

// dispatch runs the subcommand at the beginning of args, or serve.
func dispatch(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	switch {
	case len(args) == 0:
		return runServe(ctx, nil, stdout, stderr)
	case args[0] == "--help" || args[0] == "-h":
		return runHelp(ctx, nil, stdout, stderr)
	case args[0] == "--version" || args[0] == "-v":
		return runVersion(ctx, nil, stdout, stderr)
	case strings.HasPrefix(args[0], "-"):
		return runServe(ctx, args, stdout, stderr)
	}
	for _, c := range commands() {
		if c.name == args[0] {
			return c.run(ctx, args[1:], stdout, stderr)
		}
	}
	if strings.ContainsAny(args[0], "./") { // redis-server takes its settings in this way
		return usageError(stderr, "to start a node with a file of settings, run: redoubt --config "+args[0], "redoubt help serve")
	}
	return usageError(stderr, fmt.Sprintf("unknown subcommand %q", args[0]), "redoubt help")
}

// usageError prints each error on its own line, and which help text to read.
func usageError(stderr io.Writer, err any, help string) int {
	for line := range strings.Lines(fmt.Sprintln(err)) {
		fmt.Fprintf(stderr, "redoubt: %s", line)
	}
	fmt.Fprintf(stderr, "\nSee %q.\n", help)
	return exitUsage
}

func runHelp(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	if len(args) > 0 && args[0] != "help" {
		return dispatch(ctx, []string{args[0], "--help"}, stdout, stderr)
	}
	io.WriteString(stdout, "redoubt is a Redis-protocol-compatible replicated datastore.\n\nUsage: redoubt [subcommand] [--name value]…\n\n")
	for _, c := range commands() {
		fmt.Fprintf(stdout, "  %-11s%s\n", c.name, c.summary)
	}
	io.WriteString(stdout, "\nWithout a subcommand it runs a node: \"redoubt\" is \"redoubt serve\".\n\"redoubt help serve\" lists the settings.\n")
	return exitOK
}
