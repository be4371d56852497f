package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	_ "net/http/pprof" // adds its paths to http.DefaultServeMux
	"os"
	"os/signal"
	"strings"
	"syscall"

	"redoubt/internal/cli"
	"redoubt/internal/heap"
	"redoubt/node"
	"redoubt/node/tuning"
	"redoubt/replica"
	"redoubt/server/config"
	"redoubt/wal"
)

const serveUsage = `Run one node.

Usage: redoubt serve [--name value]…

Without settings, the node listens on 127.0.0.1:6379 and keeps its data in
./redoubt-data. Each setting can also be an environment variable (--data-dir is
REDOUBT_DATA_DIR) or a line in the file of --config (data-dir /srv/redoubt). A
flag has priority over the environment, and the environment over the file.
"redoubt config show" prints the effective settings and their sources.
`

type serveCommand struct {
	nodeFlags
	disk      func(dataDir string) wal.FS
	spillsAll bool
}

func (c *serveCommand) run(ctx context.Context, stdout, stderr io.Writer) error {
	if mustDaemonize(&c.Settings) {
		return daemonize(ctx, nil, stderr)
	}
	program := node.Program{Disk: c.disk(c.DataDir), SpillsAll: c.spillsAll}
	return failure{code: runNode(ctx, &c.Settings, program, stdout, stderr)}
}

const redisServerUsage = `Run one node with the command line of redis-server.

Usage: redoubt redis-server [FILE] [--name value…]… [-]

FILE has the format of redis.conf, and "-" reads such lines from standard input.
If the program has the name redis-server or valkey-server, it is this subcommand.

The defaults are those of Redis. The data is in the working directory, and the
node imports the files of Redis that it finds there. It listens on all addresses,
but without a password it accepts only clients of this machine. It opens no port
for HTTP or for other nodes, unless a setting asks for one.

All settings of "redoubt help serve" work too.
`

type redisServerCommand struct {
	name     string
	settings *config.Settings // nil: print the version
	stdin    bytes.Buffer     // what the settings have read
}

func (c *redisServerCommand) load(args []string) (err error) {
	switch strings.Join(args, " ") {
	case "-h", "--help":
		return cli.ErrHelp
	case "-v", "--version":
		return nil
	}
	c.settings, err = config.LoadAsRedis(args, os.Environ(), io.TeeReader(os.Stdin, &c.stdin))
	if err == nil && c.name == "valkey-server" {
		c.settings.ReplacesValkey = true
	}
	return err
}

func (c *redisServerCommand) run(ctx context.Context, stdout, stderr io.Writer) error {
	switch {
	case c.settings == nil:
		product := map[string]string{"redis-server": "Redis", "valkey-server": "Valkey"}[c.name]
		version := config.Default().RedisVersion
		_, err := fmt.Fprintf(stdout, "%s server v=%s (redoubt %s)\n", product, version, node.Version)
		return err
	case mustDaemonize(c.settings):
		return daemonize(ctx, &c.stdin, stderr)
	}
	return failure{code: runNode(ctx, c.settings, node.Program{Disk: wal.OS()}, stdout, stderr)}
}

// runNode runs a node until ctx ends or the node stops by itself. It completes the program.
func runNode(ctx context.Context, c *config.Settings, program node.Program, stdout, stderr io.Writer) int {
	// Without this, the process would end when the reader of its output ends.
	signal.Ignore(syscall.SIGPIPE)
	process, fatal := c.Process(), io.Discard
	if process.LogFile != "" {
		file, err := openLogFile(process.LogFile)
		if err != nil {
			return usageError(stderr, fmt.Errorf("logfile: %w", err), "redoubt help serve")
		}
		defer file.Close()
		fatal, stdout, stderr = stderr, file, file
	}
	log, logOutput := openLog(c, stderr)
	defer logOutput.close(flushTimeout)
	log = withRateLimit(log, func() { logOutput.dropped.Add(1) })
	fatal = io.MultiWriter(logOutput, fatal)
	greeting := newOutput(stdout, func(int) error { return nil })
	defer greeting.close(flushTimeout)
	for _, w := range c.Warnings() {
		log.Warn(w, "event", "config")
	}
	if err := tuning.DropRoot(c, log); err != nil {
		fmt.Fprintf(fatal, "redoubt: %v\n", err)
		return exitError
	}
	if err := tuning.Fit(c, log); err != nil {
		return usageError(fatal, err, "redoubt help serve")
	}
	defer writePIDFile(process.PIDFile, log)()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	hangUps := make(chan os.Signal, 1) // without this, SIGHUP would end the process
	signal.Notify(hangUps, syscall.SIGHUP)
	defer signal.Stop(hangUps)
	sysmon := tuning.NewSysmonThrottle()
	go sysmon.Run(ctx)
	go tuning.PaceGC(ctx)

	program.Revision, program.Runtime = revision(), heap.Runtime{}
	program.FollowMemory = tuning.FollowMemory(c.ProcessBytes, log)
	program.Greeting, program.Log, program.LinesDropped = greeting, log, logOutput.dropped.Load
	program.Reload, program.Turned = hangUps, sysmon.Turned
	program.Started = func() { reportStart(c, greeting, log) }
	if c.Pprof {
		program.Pprof = http.DefaultServeMux
	}
	err := node.Run(ctx, c, program)
	if errors.Is(err, replica.ErrRemoved) {
		log.Info("stopped, because this node was removed from the cluster", "event", "stop")
		return exitRefused
	}
	if err != nil {
		log.Error("stopped", "event", "stop", "err", err)
		fmt.Fprintf(fatal, "redoubt: %v\n", err)
		if c.StrictPorts && errors.Is(err, syscall.EADDRINUSE) {
			return exitUsage
		}
		return exitCode(err)
	}
	return exitOK
}
