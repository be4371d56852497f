package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"os"
	"os/signal"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"time"

	// The image has no root certificates, and a backup to object storage needs them.
	_ "golang.org/x/crypto/x509roots/fallback"

	"redoubt/bench"
	"redoubt/internal/cli"
	"redoubt/lab/chaos"
	"redoubt/node/tuning"
	"redoubt/wal"
)

// Exit codes; doc.go and docs/PROBLEMS.md list them.
const (
	exitOK      = 0
	exitError   = 1
	exitUsage   = 2
	exitRefused = 3
	exitLevel   = 4
	exitDisk    = 74 // EX_IOERR of sysexits.h
	exitFull    = 75 // EX_TEMPFAIL of sysexits.h
)

// command is one subcommand.
type command struct {
	name    string // one word or two
	summary string // "": the list of subcommands does not show it
	usage   string // the help text, without the flags
	flags   runner
}

// runner points to a struct with the flags of a subcommand, as package cli describes it.
type runner interface {
	// run does the work. An error gives exitError, unless it is a failure.
	run(ctx context.Context, stdout, stderr io.Writer) error
}

// commands lists the subcommands in the order of the help text.
func commands() []command {
	return []command{
		{"serve", "run a node (the default)", serveUsage, &serveCommand{disk: func(string) wal.FS { return wal.OS() }}},
		{"redis-server", "", redisServerUsage, &redisServerCommand{name: "redis-server"}},
		{"valkey-server", "", redisServerUsage, &redisServerCommand{name: "valkey-server"}},
		{"keydb-server", "", redisServerUsage, &redisServerCommand{name: "redis-server"}},
		{"dragonfly", "", redisServerUsage, &redisServerCommand{name: "redis-server"}},
		{"cli", "send commands, as redis-cli does", cliUsage(), &cliCommand{name: "redis-cli"}},
		{"redis-cli", "", cliUsage(), &cliCommand{name: "redis-cli"}},
		{"valkey-cli", "", cliUsage(), &cliCommand{name: "valkey-cli"}},
		{"keydb-cli", "", cliUsage(), &cliCommand{name: "redis-cli"}},
		{"watch", "watch a cluster live in the terminal", watchUsage,
			&watchCommand{remote: remote{Timeout: time.Second}}},
		{"status", "show all members of a cluster", statusUsage,
			&statusCommand{remote: remote{Timeout: 2 * time.Second}}},
		{"member", "show and change the members of a cluster", memberUsage,
			&memberCommand{remote: remote{Timeout: 2 * time.Minute}}},
		{"init", "let nodes that wait for it start a new cluster", initUsage, &initCommand{}},
		{"health", "check whether a node is ready", healthUsage, &healthCommand{}},
		{"config", "check or show the settings of a node without starting it", configUsage, &configCommand{}},
		{"config check", "", configUsage, &configCheckCommand{}},
		{"config show", "", configUsage, &configShowCommand{}},
		{"check", "say what would fail or differ in the place of a running Redis", checkUsage, &checkCommand{}},
		{"import", "load an RDB file into a cluster, or migrate a running Redis", importUsage,
			&importCommand{remote: remote{Timeout: time.Minute}}},
		{"export", "save all data as an RDB file for Redis", exportUsage,
			&exportCommand{remote: remote{Timeout: 30 * time.Second}}},
		{"follow", "keep another Redis up to date with a cluster", followUsage,
			&followCommand{remote: remote{Timeout: followTimeout}}},
		{"backup", "back up a running cluster, and check backups", backupUsage,
			&backupCommand{remote: remote{Timeout: 30 * time.Second}}},
		{"restore", "create a new cluster from any moment of a backup", restoreUsage, &restoreCommand{}},
		{"dev", "run a cluster on this machine, for development", devUsage, &devCommand{}},
		{"demo", "take a tour: a local cluster whose nodes fail", demoUsage, &demoCommand{}},
		{"bench", "measure redoubt or Redis, or compare them", benchUsage(),
			&benchCommand{Options: bench.DefaultOptions()}},
		{"bench suite", "", benchSuiteUsage, &suiteCommand{}},
		{"bench disk", "", benchDiskUsage(), &diskCommand{}},
		{"bench apps", "", benchAppsUsage, &appsCommand{Seed: uint64(rand.Uint32())}},
		{"bench zones", "", benchZonesUsage, &zonesCommand{}},
		{"bench shapes", "", benchShapesUsage, &shapesCommand{}},
		{"sim", "test simulated clusters with every kind of fault", simUsage,
			&simCommand{Workers: runtime.GOMAXPROCS(0)}},
		{"chaos", "test a real cluster with every kind of fault while clients use it", chaosUsage,
			&chaosCommand{Seed: uint64(rand.Uint32())}},
		{"chaos node", "", serveUsage, &serveCommand{disk: chaos.NewDisk}},
		{"chaos cold-node", "", serveUsage, &serveCommand{disk: chaos.NewDisk, spillsAll: true}},
		{"chaos slow-node", "", serveUsage, &serveCommand{disk: chaos.NewSlowDisk}},
		{"prove", "count what redoubt, Redis or any such server loses when nodes fail", proveUsage, &proveCommand{}},
		{"recover", "create a new cluster from one surviving node", recoverUsage, &recoverCommand{}},
		{"reset-user", "create an administrator, if nobody can log in any more", resetUserUsage, &resetUserCommand{}},
		{"state", "compare the states of nodes that differ, and choose one", stateUsage,
			&stateCommand{remote: remote{Timeout: 30 * time.Second}}},
		{"completion", "print a script for completion in the shell", completionUsage, &completionCommand{}},
		{"version", "print the version", versionLine(), &versionCommand{}},
		{"help", "show help for a subcommand", "", &helpCommand{}},
	}
}

func listedCommands() []command {
	return slices.DeleteFunc(commands(), func(c command) bool { return c.summary == "" })
}

// findCommand returns the subcommand with the longest name at the beginning of args.
func findCommand(args []string) (found command, rest []string, ok bool) {
	for _, c := range commands() {
		if name := strings.Fields(c.name); len(name) <= len(args) && slices.Equal(name, args[:len(name)]) {
			found, rest, ok = c, args[len(name):], true
		}
	}
	return found, rest, ok
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	// The first signal stops the program gracefully, the second one kills it.
	context.AfterFunc(ctx, stop)
	commandLine = hideSecrets(os.Args)
	os.Exit(dispatch(ctx, withProgramName(commandLine[0], commandLine[1:]), os.Stdout, os.Stderr))
}

// withProgramName makes the name of the program its subcommand, if that is a program of Redis or a similar server.
func withProgramName(path string, args []string) []string {
	name := filepath.Base(path)
	product, _, _ := strings.Cut(name, "-")
	if slices.Contains([]string{"redis", "valkey", "keydb", "dragonfly"}, product) {
		return append([]string{name}, args...)
	}
	return args
}

// holdsState reports whether a subcommand may load all data of a node, which may be more than the memory.
func holdsState(name string) bool {
	first, _, _ := strings.Cut(name, " ")
	return slices.Contains([]string{"backup", "restore", "recover", "state", "import", "export"}, first)
}

// dispatch runs the subcommand at the beginning of args, or serve. It returns the exit code.
func dispatch(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	switch {
	case len(args) == 0:
		args = []string{"serve"}
	case args[0] == "--help" || args[0] == "-h":
		args = []string{"help", "--help"}
	case args[0] == "--version" || args[0] == "-v":
		args = []string{"version"}
	case strings.HasPrefix(args[0], "-"):
		args = append([]string{"serve"}, args...)
	}
	c, rest, ok := findCommand(args)
	if !ok && strings.ContainsAny(args[0], "./") { // redis-server takes its settings in this way
		hint := "to start a node with a file of settings, run: redoubt --config " + args[0]
		return usageError(stderr, hint, "redoubt help serve")
	}
	if !ok {
		return usageError(stderr, unknownCommand(args[0]), "redoubt help")
	}
	if err := c.parse(rest); errors.Is(err, cli.ErrHelp) {
		c.writeHelp(stdout)
		return exitOK
	} else if err != nil {
		return usageError(stderr, err, "redoubt help "+c.name)
	}
	if holdsState(c.name) {
		tuning.LimitMemory(0, slog.New(slog.DiscardHandler))
	}
	err := c.flags.run(ctx, stdout, stderr)
	if err == nil {
		return exitOK
	}
	f, ok := err.(failure)
	if !ok {
		f = failure{exitError, err}
	}
	if f.code == exitUsage && f.error != nil {
		return usageError(stderr, f.error, "redoubt help "+c.name)
	}
	if f.error != nil {
		fmt.Fprintf(stderr, "redoubt: %v\n", f.error)
	}
	return f.code
}

func unknownCommand(name string) string {
	var known []string
	for _, c := range listedCommands() {
		known = append(known, c.name)
	}
	return fmt.Sprintf("unknown subcommand %q%s", name, cli.SuggestWord(known, name, ""))
}

// parse reads the flags, and what the environment adds to them.
func (c command) parse(args []string) error {
	if node, ok := c.flags.(interface{ load(args []string) error }); ok {
		return node.load(args)
	}
	err := cli.Parse(c.flags, args)
	if errors.As(err, new(*cli.UnknownError)) {
		return fmt.Errorf("%s %w", c.name, err)
	}
	if remote, ok := c.flags.(interface{ resolve() error }); ok && err == nil {
		return remote.resolve()
	}
	return err
}

// failure is an error with its exit code. The error is nil if the subcommand has said everything.
type failure struct {
	code int
	error
}

func wrongUsage(format string, args ...any) error {
	return failure{exitUsage, fmt.Errorf(format, args...)}
}

// withExitCode gives an error of a node or of a disk its exit code.
func withExitCode(err error) error {
	if err == nil {
		return nil
	}
	return failure{exitCode(err), err}
}

// usageError prints each error on its own line, and which help text to read.
func usageError(stderr io.Writer, err any, help string) int {
	for line := range strings.Lines(fmt.Sprintln(err)) {
		fmt.Fprintf(stderr, "redoubt: %s", line)
	}
	fmt.Fprintf(stderr, "\nSee %q.\n", help)
	return exitUsage
}

func (c command) writeHelp(w io.Writer) {
	if c.name == "help" {
		writeOverview(w)
	} else {
		io.WriteString(w, c.usage)
		cli.WriteFlags(w, cli.Flags(c.flags))
	}
	writeExamples(w, examples()[c.name])
}

func writeOverview(w io.Writer) {
	io.WriteString(w, "redoubt is a Redis-protocol-compatible replicated datastore.\n\n"+
		"Usage: redoubt [subcommand] [--name value]…\n\n")
	for _, c := range listedCommands() {
		fmt.Fprintf(w, "  %-11s%s\n", c.name, c.summary)
	}
	io.WriteString(w, "\nWithout a subcommand it runs a node: \"redoubt\" is \"redoubt serve\".\n"+
		"\"redoubt help serve\" lists the settings.\n")
}

type helpCommand struct {
	Name []string `arg:"" optional:""`
}

func (h *helpCommand) run(ctx context.Context, stdout, stderr io.Writer) error {
	return failure{code: dispatch(ctx, append(h.Name, "--help"), stdout, stderr)}
}
