package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"github.com/charmbracelet/x/ansi"

	"redoubt/lab/chaos"
)

const chaosUsage = `Test a real cluster with every kind of fault while clients use it.

Usage: redoubt chaos [--rounds N] [--seed S] [--nodes N] [--round DURATION]
                     [--faults LIST] [--canary NAME] [--netns] [--tls] [--follow]
                     [--leases] [--cold] [--duration DURATION] [--out DIR] [--plan]
                     [--link-delay DURATION] [--soak APPS] [--json]
       redoubt chaos node|cold-node|slow-node [--name value]…

It starts nodes of this program on this machine. In each round, clients write and
read through all nodes, while nodes are killed, paused, disconnected, slowed down or
run out of disk space. Then all faults end, and five things are checked: every node
accepts writes again; all nodes have the same state; every confirmed write is
there; all replies are linearizable; and a queue, the feed of changes, scripts,
subscribers, pipelines and repeated requests have neither lost nor repeated anything.
The seed determines the faults, but not how the processes react to them. The report
counts the elections that no fault has caused.

After the first violation, it stops with exit code 1 and keeps histories, logs and
data. If a history cannot be checked in time, the report says so, and the run does
not count as a success.

"redoubt chaos node" runs one node like "redoubt serve" and has the same settings.
Its disk loses all data that was not synced when the process is killed, as in a power
failure. "redoubt chaos cold-node" also keeps nearly all values on the disk.
"redoubt chaos slow-node" has a normal disk. But while a file with the name of its data
directory and the ending .disk-slow exists, each read of a value takes 10 ms longer.
`

type chaosCommand struct {
	Rounds   int           `placeholder:"N" default:"10" help:"Number of rounds."`
	Duration time.Duration `placeholder:"DURATION" help:"Begin new rounds for this time, instead of --rounds."`
	Seed     uint64        `placeholder:"S" help:"Seed of the faults." shown:"a new one, which is printed"`
	Nodes    int           `placeholder:"N" default:"5" help:"Number of nodes."`
	Round    time.Duration `placeholder:"DURATION" default:"2s" help:"Time with faults in each round."`
	Faults   string        `placeholder:"LIST" help:"Kinds of faults, separated by commas." shown:"all"`
	Canary   string        `placeholder:"NAME" help:"Deliberately misconfigure the nodes, and succeed only if a violation is found. nofsync: nothing is synced, and all nodes lose power. stale-reads: each node reads its own state."`
	Delay    time.Duration `name:"link-delay" placeholder:"DURATION" help:"Delay between nodes, each way."`
	Netns    bool          `help:"Give each node a network namespace and lose packets, instead of using proxies between the nodes. Needs Linux and root, and has no slow links."`
	TLS      bool          `help:"Use TLS for clients, and with --netns also between the nodes."`
	Follow   bool          `help:"Run \"redoubt follow\" to another node, sometimes kill both, and compare all keys after each round."`
	Leases   bool          `help:"Run the nodes with --reads lease."`
	Cold     bool          `help:"Give the nodes little memory, and keep even short values on the disk."`
	Soak     string        `placeholder:"APPS" help:"Fill nodes with default settings on small machines, with a backup and the BullMQ of this directory, lab/apps. Needs Linux and root. Use \"make soak\"."`
	Out      string        `placeholder:"DIR" help:"Directory for data, logs and histories." shown:"a temporary one, deleted unless there was a violation"`
	Plan     bool          `help:"Print the planned faults as JSON, and stop."`
	JSON     bool          `help:"Print the report as JSON."`
}

// config checks the flags.
func (c *chaosCommand) config() (o chaos.Config, err error) {
	o = chaos.Config{
		Rounds: c.Rounds, Duration: c.Duration, Seed: c.Seed, Nodes: c.Nodes, Length: c.Round,
		Canary: c.Canary, Namespaces: c.Netns, TLS: c.TLS, Follow: c.Follow, Leases: c.Leases, Dir: c.Out,
		Cold: c.Cold, LinkDelay: c.Delay, Soak: c.Soak != "", Apps: c.Soak,
	}
	switch {
	case c.Rounds < 1:
		return o, errors.New("--rounds must be at least 1")
	case c.Duration < 0 || c.Duration > 240*time.Hour:
		return o, errors.New("--duration must be between 0 and 240h")
	case c.Nodes < 3 || c.Nodes > 9:
		return o, errors.New("--nodes must be between 3 and 9")
	case c.Round < 500*time.Millisecond:
		return o, errors.New("--round must be at least 500ms")
	case c.Delay < 0 || c.Delay > 0 && c.Netns:
		return o, errors.New("--link-delay must not be negative, and excludes --netns")
	case c.Canary != "" && c.Canary != chaos.CanaryNoFsync && c.Canary != chaos.CanaryStaleReads:
		return o, fmt.Errorf("--canary is %s or %s", chaos.CanaryNoFsync, chaos.CanaryStaleReads)
	case o.Soak && (c.Canary != "" || c.Netns || c.TLS || c.Follow || c.Leases || c.Cold):
		return o, errors.New("--soak excludes --canary, --netns, --tls, --follow, --leases and --cold")
	case c.Faults != "":
		o.Kinds, err = chaos.ParseKinds(c.Faults)
	}
	if err == nil && c.Netns && slices.Contains(o.Kinds, chaos.Slow) {
		err = fmt.Errorf("--netns has no %s links", chaos.Slow)
	}
	if c.Duration > 0 {
		o.Rounds = int(c.Duration/c.Round) + 1 // at most, because checks take time, too
	}
	return o, err
}

func (c *chaosCommand) run(ctx context.Context, stdout, stderr io.Writer) error {
	o, err := c.config()
	if err != nil {
		return failure{exitUsage, err}
	}
	if c.Plan {
		return writeIndented(stdout, o.Plan())
	}
	if o.Program, err = os.Executable(); err != nil {
		return err
	}
	fmt.Fprintf(stderr, "seed %d, %d nodes, %d rounds\n", o.Seed, o.Nodes, o.Rounds)
	o.Progress = func(p chaos.Progress) { showChaosProgress(stderr, p) }
	report, err := chaos.Run(ctx, o)
	if err != nil {
		return err
	}
	if c.JSON {
		err = writeIndented(stdout, report)
	} else {
		report.Write(stdout)
	}
	if err == nil && !report.AsExpected() {
		return failure{code: exitError}
	}
	return err
}

// writeIndented writes v as JSON.
func writeIndented(w io.Writer, v any) error {
	out := json.NewEncoder(w)
	out.SetIndent("", "  ")
	return out.Encode(v)
}

// showChaosProgress updates one line on a terminal. Otherwise it writes a line for each round.
func showChaosProgress(w io.Writer, p chaos.Progress) {
	switch r := p.Report; {
	case isTerminal(w):
		fmt.Fprint(w, eraseLine, chaosLine(p))
		if p.Done && (p.Round == p.Rounds || len(r.Violations) > 0) {
			fmt.Fprintln(w)
		}
	case p.Done:
		fmt.Fprintf(w, "round %d/%d  %s  %d confirmed, %d unknown, available %.1f %%, %d violations\n",
			p.Round, p.Rounds, p.Faults,
			r.Operations.Acknowledged, r.Operations.Unknown, 100*r.Availability.Share, len(r.Violations))
	}
}

// chaosLineWidth is less than the width of a terminal, so that the line does not wrap.
const chaosLineWidth = 79

// chaosLine is the line for a terminal.
func chaosLine(p chaos.Progress) string {
	done := p.Round - 1
	if p.Done {
		done++
	}
	line := fmt.Sprintf("%s %d/%d  %d violations, available %.1f %%  %s", progressBar(float64(done), float64(p.Rounds)),
		p.Round, p.Rounds, len(p.Report.Violations), 100*p.Report.Availability.Share, p.Faults)
	return ansi.Truncate(line, chaosLineWidth, "…")
}
