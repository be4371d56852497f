package main

import (
	"context"
	"io"
	"os/exec"
	"strings"
	"time"

	"redoubt/bench"
)

func benchDiskUsage() string {
	return `Measure a node whose data are larger than its memory, and write a report.

Usage: redoubt bench disk [--name value]…

Each scenario starts its own servers, with a memory cgroup that also counts the page
cache. That needs Linux and root. The size of the data follows from --memory-mb. With
the default, it needs 60 GB on the disk, 10 GB of memory and about an hour.

Scenarios: ` + strings.Join(bench.DiskScenarios(), ", ") + `.
`
}

type diskCommand struct {
	MemoryMB int           `name:"memory-mb" placeholder:"N" default:"3072" help:"Memory of a node."`
	Only     []string      `placeholder:"LIST" help:"Scenarios, separated by commas." shown:"all"`
	Rounds   int           `placeholder:"N" default:"3" help:"How often each speed is measured."`
	Duration time.Duration `placeholder:"TIME" default:"10s" help:"Length of one run."`
	Previous string        `placeholder:"FILE" help:"The program of the release before, to compare starts with." shown:"none"`
	Kvrocks  string        `placeholder:"FILE" help:"The program of Kvrocks." shown:"kvrocks in the path; skipped if there is none"`
	Vectors  string        `placeholder:"FILE" help:"Vectors in the format fvecs, for real-vectors." shown:"none"`
	reportFlags
}

func (c *diskCommand) run(ctx context.Context, stdout, stderr io.Writer) error {
	if c.MemoryMB < 128 {
		return wrongUsage("--memory-mb must be at least 128")
	}
	suite, err := c.options(c.Rounds, c.Duration)
	if err != nil {
		return err
	}
	o := bench.DiskOptions{SuiteOptions: suite, Kvrocks: c.Kvrocks, MemoryBytes: int64(c.MemoryMB) << 20, Only: c.Only}
	o.Previous, o.Vectors = c.Previous, c.Vectors
	o.SQLite, _ = exec.LookPath("sqlite3") // "" = skipped
	if o.Kvrocks == "" {
		o.Kvrocks, _ = exec.LookPath("kvrocks") // "" = skipped
	}
	return c.write("bench disk", stdout, func() (markdowner, error) { return bench.RunDisk(ctx, o, sayTo(stderr)) })
}
