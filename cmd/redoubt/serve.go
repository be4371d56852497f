package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"

	"redoubt/cli"
	"redoubt/config"
	"redoubt/node"
	"redoubt/wal"
)

// runServe runs a node until ctx ends or the node stops by itself.
func runServe(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	return runNode(ctx, args, func(string) wal.FS { return wal.OS() }, stdout, stderr)
}

// runNode runs a node. disk returns the file system for its data directory.
func runNode(ctx context.Context, args []string, disk func(dataDir string) wal.FS, stdout, stderr io.Writer) int {
	c, err := config.Load(args, os.Environ())
	if errors.Is(err, cli.ErrHelp) {
		writeHelp(stdout)
		return exitOK
	}
	if err != nil {
		return usageError(stderr, err, "redoubt help serve")
	}
	// Without this, the process would end when the reader of its output ends.
	signal.Ignore(syscall.SIGPIPE)
	log, logOutput := openLog(c, stderr)
	defer logOutput.close(lastWordsTimeout)
	greeting := newOutput(stdout, func(int) error { return nil })
	defer greeting.close(lastWordsTimeout)
	for _, w := range c.Warnings() {
		log.Warn(w, "event", "config")
	}
	if err := node.Fit(c, log); err != nil {
		return usageError(logOutput, err, "redoubt help serve")
	}
	err = node.Run(ctx, c, node.Program{
		Version: version, Revision: revision(), Disk: disk(c.DataDir),
		Greeting: greeting, Log: log, LinesDropped: logOutput.dropped.Load,
	})
	if err != nil {
		log.Error("stopped", "event", "stop", "err", err)
		fmt.Fprintf(logOutput, "redoubt: %v\n", err)
		return exitCode(err)
	}
	return exitOK
}
