package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"time"

	"redoubt/bench"
)

const benchSuiteUsage = `Measure redoubt and Redis side by side and write a report.

Usage: redoubt bench suite [--name value]…

It starts one node and three nodes of this program, and redis-server with
appendfsync always, alone and with two replicas. All run on loopback with their
data on disk. In each round, every system gets the same loads. The report has
medians, ratios and every run. If redis-server or valkey-server in the path
knows WAITAOF, it is also measured with that. The suite takes about
rounds × duration × 50.
`

type suiteCommand struct {
	Rounds   int           `placeholder:"N" default:"3" help:"In each round, every system gets every workload once."`
	Duration time.Duration `placeholder:"TIME" default:"2s" help:"Length of one run."`
	reportFlags
}

// reportFlags are the flags of the subcommands that start servers and write a report.
type reportFlags struct {
	DataDir     string `placeholder:"DIR" help:"Where the servers keep their data. It must be on a disk." shown:"a temporary directory"`
	RedisServer string `placeholder:"FILE" help:"The program of Redis." shown:"redis-server in the path; skipped if there is none"`
	Note        string `placeholder:"TEXT" help:"Remarks on the test environment, for the report."`
	Report      string `placeholder:"FILE" help:"Page with the lines \"<!-- generated: bench … -->\" and \"<!-- end -->\". The report is written between them." shown:"standard output"`
	JSON        string `placeholder:"FILE" help:"All results."`
}

// findPrograms finds this program, and redis-server if the user did not name one.
func findPrograms(o *bench.SuiteOptions) (err error) {
	if o.Redoubt, err = os.Executable(); err != nil {
		return err
	}
	o.Valkey, _ = exec.LookPath("valkey-server") // "" = skipped
	if o.Redis != "" {
		_, err = exec.LookPath(o.Redis)
		return err
	}
	o.Redis, _ = exec.LookPath("redis-server") // "" = skipped, and the report says so
	return nil
}

func (c *suiteCommand) run(ctx context.Context, stdout, stderr io.Writer) error {
	o, err := c.options(c.Rounds, c.Duration)
	if err != nil {
		return err
	}
	return c.write("bench suite", stdout, func() (markdowner, error) { return bench.RunSuite(ctx, o, sayTo(stderr)) })
}

func (c *reportFlags) options(rounds int, each time.Duration) (o bench.SuiteOptions, err error) {
	if rounds < 1 || each < 100*time.Millisecond {
		return o, wrongUsage("--rounds must be at least 1, --duration at least 100ms")
	}
	o = bench.SuiteOptions{Rounds: rounds, Each: each, Dir: c.DataDir, Redis: c.RedisServer, Note: c.Note}
	if err := findPrograms(&o); err != nil {
		return o, failure{exitUsage, err}
	}
	return o, nil
}

// sayTo returns a function that prints a line of progress.
func sayTo(w io.Writer) func(format string, args ...any) {
	began := time.Now()
	return func(format string, args ...any) {
		fmt.Fprintf(w, "%4.0f s  %s\n", time.Since(began).Seconds(), fmt.Sprintf(format, args...))
	}
}

type markdowner interface{ Markdown() string }

// write runs measure, and writes its report. name marks the place in the page.
func (c *reportFlags) write(name string, stdout io.Writer, measure func() (markdowner, error)) error {
	if c.Report != "" { // check the page now, not after minutes of measurements
		if _, err := c.pageWith(name, ""); err != nil {
			return err
		}
	}
	report, err := measure()
	if err != nil {
		return err
	}
	if c.JSON != "" {
		if err := writeTo(c.JSON, func(w io.Writer) error { return writeIndented(w, report) }); err != nil {
			return err
		}
	}
	if c.Report == "" {
		_, err := io.WriteString(stdout, report.Markdown())
		return err
	}
	page, err := c.pageWith(name, report.Markdown())
	if err != nil {
		return err
	}
	return os.WriteFile(c.Report, []byte(page), 0o666)
}

func (c *reportFlags) pageWith(name, report string) (string, error) {
	text, err := os.ReadFile(c.Report)
	if err != nil {
		return "", err
	}
	page, err := bench.ReplaceReport(string(text), name, report)
	if err != nil {
		return "", fmt.Errorf("%s: %w", c.Report, err)
	}
	return page, nil
}
