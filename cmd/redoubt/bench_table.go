package main

import (
	"context"
	"io"
	"time"

	"redoubt/bench"
)

const benchAppsUsage = `Measure the CPU time for what applications send, beside Redis.

Usage: redoubt bench apps [--name value]…

It starts one node and one redis-server with appendfsync always. They get 21 ordinary
loads, whose sizes come from a seed. The geometric mean of these is the one figure for
speed. Then come large values, streams, scripts, the jobs of BullMQ, and an RDB file.
`

const benchZonesUsage = `Measure the latency of three nodes in three zones.

Usage: redoubt bench zones [--name value]…

It starts three nodes whose links have a delay. Clients at the leader and at a follower
send at a fixed rate, and do not wait for replies.
`

const benchShapesUsage = `Measure the memory for small collections, beside Redis.

Usage: redoubt bench shapes [--name value]…

It stores hashes, sets, sorted sets and lists in one node and in one redis-server. They
have 10, 100 or 200 numbers or short strings.
`

// tableFlags are the flags of the subcommands that measure one table.
type tableFlags struct {
	Only     []string `placeholder:"LIST" help:"Beginnings of the names of rows, with commas." shown:"all"`
	Rounds   int      `placeholder:"N" default:"5" help:"In each round, every system is measured once for a row."`
	Previous string   `placeholder:"FILE" help:"Another version of redoubt, to compare with." shown:"none"`
	reportFlags
}

type appsCommand struct {
	Duration time.Duration `placeholder:"TIME" default:"1s" help:"Length of one run, about."`
	Seed     uint64        `placeholder:"N" help:"Of the sizes and the requests." shown:"random"`
	NpmDir   string        `placeholder:"DIR" default:"lab/apps" help:"Where npm has installed BullMQ."`
	tableFlags
}

type zonesCommand struct {
	Duration  time.Duration `placeholder:"TIME" default:"1s" help:"Length of one run."`
	LinkDelay time.Duration `placeholder:"TIME" default:"5ms" help:"Delay between two nodes, in each direction."`
	tableFlags
}

type shapesCommand struct{ tableFlags }

func (c *appsCommand) run(ctx context.Context, stdout, stderr io.Writer) error {
	o := bench.TableOptions{Seed: c.Seed, BullMQDir: c.NpmDir}
	o.Each = c.Duration
	return c.measure(ctx, "bench apps", bench.RunApps, o, stdout, stderr)
}

func (c *zonesCommand) run(ctx context.Context, stdout, stderr io.Writer) error {
	o := bench.TableOptions{LinkDelay: c.LinkDelay}
	o.Each = c.Duration
	return c.measure(ctx, "bench zones", bench.RunZones, o, stdout, stderr)
}

func (c *shapesCommand) run(ctx context.Context, stdout, stderr io.Writer) error {
	o := bench.TableOptions{}
	o.Each = time.Second // it has no runs, but the options must be valid
	return c.measure(ctx, "bench shapes", bench.RunShapes, o, stdout, stderr)
}

type tableFunc func(context.Context, bench.TableOptions, func(format string, args ...any)) (*bench.Table, error)

// measure completes the options, and writes the table. name marks its place in the page.
func (c *tableFlags) measure(ctx context.Context, name string, run tableFunc, o bench.TableOptions,
	stdout, stderr io.Writer,
) (err error) {
	if o.SuiteOptions, err = c.options(c.Rounds, o.Each); err != nil {
		return err
	}
	o.Only, o.Previous = c.Only, c.Previous
	return c.write(name, stdout, func() (markdowner, error) { return run(ctx, o, sayTo(stderr)) })
}
