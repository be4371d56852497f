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
medians, ratios and every run. The suite takes about rounds × duration × 40.
`

type suiteCommand struct {
	Rounds      int           `placeholder:"N" default:"3" help:"In each round, every system gets every workload once."`
	Duration    time.Duration `placeholder:"TIME" default:"2s" help:"Length of one run."`
	DataDir     string        `placeholder:"DIR" help:"Where the servers keep their data. It must be on a disk." shown:"a temporary directory"`
	RedisServer string        `placeholder:"FILE" help:"The program of Redis." shown:"redis-server in the path; skipped if there is none"`
	Note        string        `placeholder:"TEXT" help:"Remarks on the test environment, for the report."`
	Report      string        `placeholder:"FILE" help:"Page with the lines \"<!-- generated: bench suite -->\" and \"<!-- end -->\". The report is written between them." shown:"standard output"`
	JSON        string        `placeholder:"FILE" help:"All results."`
}

// findPrograms finds this program, and redis-server if the user did not name one.
func findPrograms(o *bench.SuiteOptions) (err error) {
	if o.Redoubt, err = os.Executable(); err != nil {
		return err
	}
	if o.Redis != "" {
		_, err = exec.LookPath(o.Redis)
		return err
	}
	o.Redis, _ = exec.LookPath("redis-server") // "" = skipped, and the report says so
	return nil
}

func (c *suiteCommand) run(ctx context.Context, stdout, stderr io.Writer) error {
	if c.Rounds < 1 || c.Duration < 100*time.Millisecond {
		return wrongUsage("--rounds must be at least 1, --duration at least 100ms")
	}
	o := bench.SuiteOptions{Rounds: c.Rounds, Each: c.Duration, Dir: c.DataDir, Redis: c.RedisServer, Note: c.Note}
	if err := findPrograms(&o); err != nil {
		return failure{exitUsage, err}
	}
	page := ""
	if c.Report != "" {
		text, err := os.ReadFile(c.Report)
		if err != nil {
			return err
		}
		page = string(text)
		// Check the page now, not after minutes of measurements.
		if _, err := bench.ReplaceReport(page, ""); err != nil {
			return fmt.Errorf("%s: %w", c.Report, err)
		}
	}
	began := time.Now()
	suite, err := bench.RunSuite(ctx, o, func(format string, args ...any) {
		fmt.Fprintf(stderr, "%4.0f s  %s\n", time.Since(began).Seconds(), fmt.Sprintf(format, args...))
	})
	if err != nil {
		return err
	}
	if c.JSON != "" {
		if err := writeTo(c.JSON, func(w io.Writer) error { return writeIndented(w, suite) }); err != nil {
			return err
		}
	}
	if c.Report == "" {
		_, err := io.WriteString(stdout, suite.Markdown())
		return err
	}
	if page, err = bench.ReplaceReport(page, suite.Markdown()); err != nil {
		return err
	}
	return os.WriteFile(c.Report, []byte(page), 0o666)
}
