package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"redoubt/bench"
	"redoubt/internal/cli"
)

func benchUsage() string {
	return `Measure a server that speaks RESP: redoubt or Redis.

Usage: redoubt bench [--addr LIST] [--name value]…
       redoubt bench suite [--name value]…   (redoubt bench suite --help)
       redoubt bench disk [--name value]…    (redoubt bench disk --help)
       redoubt bench apps|zones|shapes [--name value]…

It writes and reads keys with prefixes such as bench: and may overwrite data, so
do not use it on a server with important data. Errors are counted by kind, and
never as successes. Ctrl-C ends the run early and prints the results so far.

--commands can have:
  ` + strings.Join(cli.Wrap(strings.Join(bench.CommandNames(), ", "), 76), "\n  ") + "\n"
}

type benchCommand struct {
	bench.Options
	JSON string `group:"Results" placeholder:"FILE" help:"All results. \"-\" writes them to standard output instead of the text."`
	CSV  string `placeholder:"FILE" help:"One line per interval. \"-\" works as for --json."`
	SVG  string `placeholder:"FILE" help:"Chart of throughput and latency over time."`
	tlsOptions
}

func (c *benchCommand) run(ctx context.Context, stdout, stderr io.Writer) error {
	node, err := nodeOfEnvironment()
	if err == nil {
		c.Dialer, err = c.dialerFor(node)
	}
	if err := errors.Join(err, c.Check()); err != nil {
		return failure{exitUsage, err}
	}
	p := newBenchProgress(stderr, &c.Options)
	res, err := bench.Run(ctx, c.Options, p.show)
	p.end()
	if err == nil {
		err = c.write(res, stdout)
	}
	if err == nil && res.OK == 0 {
		err = errors.New("no request succeeded")
	}
	return err
}

// write writes the files that the user asked for. It writes the text to standard output, unless a
// file goes there.
func (c *benchCommand) write(res *bench.Result, stdout io.Writer) error {
	for _, form := range []struct {
		file  string
		write func(io.Writer) error
	}{{c.JSON, res.WriteJSON}, {c.CSV, res.WriteCSV}, {c.SVG, res.WriteSVG}} {
		var err error
		if form.file == "-" {
			err = form.write(stdout)
		} else if form.file != "" {
			err = writeTo(form.file, form.write)
		}
		if err != nil {
			return err
		}
	}
	if c.JSON != "-" && c.CSV != "-" && c.SVG != "-" {
		res.WriteText(stdout)
	}
	return nil
}

func writeTo(path string, write func(io.Writer) error) error {
	file, err := os.Create(path)
	if err != nil {
		return err
	}
	if err := write(file); err != nil {
		file.Close()
		return fmt.Errorf("writing %s: %w", path, err)
	}
	return file.Close()
}
