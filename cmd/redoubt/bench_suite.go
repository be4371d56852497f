package main

import (
	"context"
	"flag"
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

  --rounds N           in each round, every system gets every workload once [3]
  --duration TIME      of one run [2s]
  --data-dir DIR       where the servers keep their data; must be on a disk
                       [a temporary directory]
  --redis-server FILE  [redis-server in the path; skipped if there is none]
  --note TEXT          remarks on the test environment, for the report
  --report FILE        page with the lines "<!-- generated: bench suite -->"
                       and "<!-- end -->"; the report is written between them
                       [standard output]
  --json FILE          all results
`

type suiteOutputs struct{ report, json string }

func runBenchSuite(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	o := bench.SuiteOptions{}
	var out suiteOutputs
	f := flag.NewFlagSet("bench suite", flag.ContinueOnError)
	f.SetOutput(io.Discard)
	f.IntVar(&o.Rounds, "rounds", 3, "")
	f.DurationVar(&o.Each, "duration", 2*time.Second, "")
	f.StringVar(&o.Dir, "data-dir", "", "")
	f.StringVar(&o.Redis, "redis-server", "", "")
	f.StringVar(&o.Note, "note", "", "")
	f.StringVar(&out.report, "report", "", "")
	f.StringVar(&out.json, "json", "", "")
	const help = "redoubt bench suite --help"
	switch err := f.Parse(args); {
	case err == flag.ErrHelp:
		io.WriteString(stdout, benchSuiteUsage)
		return exitOK
	case err != nil:
		return usageError(stderr, err, help)
	case f.NArg() > 0:
		return usageError(stderr, fmt.Sprintf("bench suite takes no argument %q", f.Arg(0)), help)
	case o.Rounds < 1 || o.Each < 100*time.Millisecond:
		return usageError(stderr, "--rounds must be at least 1, --duration at least 100ms", help)
	}
	if err := findPrograms(&o); err != nil {
		return usageError(stderr, err, help)
	}
	if err := suiteReport(ctx, o, &out, stdout, stderr); err != nil {
		fmt.Fprintf(stderr, "redoubt: %v\n", err)
		return exitError
	}
	return exitOK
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

func suiteReport(ctx context.Context, o bench.SuiteOptions, out *suiteOutputs, stdout, stderr io.Writer) error {
	page := ""
	if out.report != "" {
		text, err := os.ReadFile(out.report)
		if err != nil {
			return err
		}
		page = string(text)
		// Check the page now, not after minutes of measurements.
		if _, err := bench.ReplaceReport(page, ""); err != nil {
			return fmt.Errorf("%s: %w", out.report, err)
		}
	}
	began := time.Now()
	suite, err := bench.RunSuite(ctx, o, func(format string, args ...any) {
		fmt.Fprintf(stderr, "%4.0f s  %s\n", time.Since(began).Seconds(), fmt.Sprintf(format, args...))
	})
	if err != nil {
		return err
	}
	if out.json != "" {
		if err := writeTo(out.json, func(w io.Writer) error { return writeIndented(w, suite) }); err != nil {
			return err
		}
	}
	if out.report == "" {
		_, err := io.WriteString(stdout, suite.Markdown())
		return err
	}
	if page, err = bench.ReplaceReport(page, suite.Markdown()); err != nil {
		return err
	}
	return os.WriteFile(out.report, []byte(page), 0o666)
}
