package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	_ "net/http/pprof" // adds its paths to http.DefaultServeMux
	"os"
	"os/signal"
	"syscall"

	"redoubt/node"
	"redoubt/node/tuning"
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
	disk func(dataDir string) wal.FS
}

func (c *serveCommand) run(ctx context.Context, stdout, stderr io.Writer) error {
	return failure{code: runNode(ctx, &c.Settings, c.disk, stdout, stderr)}
}

// runNode runs a node until ctx ends or the node stops by itself. disk returns the file system for its
// data directory.
func runNode(ctx context.Context, c *config.Settings, disk func(dataDir string) wal.FS, stdout, stderr io.Writer) int {
	// Without this, the process would end when the reader of its output ends.
	signal.Ignore(syscall.SIGPIPE)
	log, logOutput := openLog(c, stderr)
	defer logOutput.close(flushTimeout)
	greeting := newOutput(stdout, func(int) error { return nil })
	defer greeting.close(flushTimeout)
	for _, w := range c.Warnings() {
		log.Warn(w, "event", "config")
	}
	if err := tuning.DropRoot(c, log); err != nil {
		fmt.Fprintf(logOutput, "redoubt: %v\n", err)
		return exitError
	}
	if err := tuning.Fit(c, log); err != nil {
		return usageError(logOutput, err, "redoubt help serve")
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	hangUps := make(chan os.Signal, 1) // without this, SIGHUP would end the process
	signal.Notify(hangUps, syscall.SIGHUP)
	defer signal.Stop(hangUps)
	sysmon := tuning.NewSysmonThrottle()
	go sysmon.Run(ctx)
	go tuning.PaceGC(ctx)

	program := node.Program{
		Revision: revision(), Disk: disk(c.DataDir),
		Greeting: greeting, Log: log, LinesDropped: logOutput.dropped.Load,
		Reload: hangUps, Turned: sysmon.Turned,
	}
	if c.Pprof {
		program.Pprof = http.DefaultServeMux
	}
	err := node.Run(ctx, c, program)
	if err != nil {
		log.Error("stopped", "event", "stop", "err", err)
		fmt.Fprintf(logOutput, "redoubt: %v\n", err)
		if c.StrictPorts && errors.Is(err, syscall.EADDRINUSE) {
			return exitUsage
		}
		return exitCode(err)
	}
	return exitOK
}
