package main

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"slices"
	"time"

	"github.com/charmbracelet/x/ansi"

	"redoubt/lab/chaos"
)

const chaosUsage = `Test a real cluster with every kind of fault while clients use it.

Usage: redoubt chaos [--rounds N] [--seed S] [--nodes N] [--round DURATION]
                     [--faults LIST] [--canary NAME] [--netns] [--tls] [--follow]
                     [--duration DURATION] [--out DIR] [--plan] [--json]
       redoubt chaos node [--name value]…

It starts nodes of this program on this machine. In each round, clients write and
read through all nodes, while nodes are killed, paused, disconnected, slowed down or
run out of disk space. Then all faults end, and five things are checked: every node
accepts writes again; all nodes have the same state; every acknowledged write is
there; all replies are linearizable; and a queue, the feed of changes, scripts,
subscribers and repeated requests have neither lost nor repeated anything. The seed
determines the faults, but not how the processes react to them. The report counts the
elections that no fault has caused.

After the first violation, it stops with exit code 1 and keeps histories, logs and
data. If a history cannot be checked in time, the report says so, and the run does
not count as a success.

  --rounds N        number of rounds (default 10)
  --duration DURATION
                    begin new rounds for this time, instead of --rounds
  --seed S          seed of the faults (default: a new one, which is printed)
  --nodes N         number of nodes (default 5)
  --round DURATION  time with faults in each round (default 2s)
  --faults LIST     kinds of faults, separated by commas (default: all)
  --canary NAME     deliberately misconfigure the nodes, and succeed only if a
                    violation is found. nofsync: nothing is synced, and all nodes
                    lose power. stale-reads: each node reads its own state
  --netns           give each node a network namespace and lose packets, instead of
                    using proxies between the nodes. Needs Linux and root, and has
                    no slow links
  --tls             use TLS for clients, and with --netns also between the nodes
  --follow          run "redoubt follow" to another node, sometimes kill both, and
                    compare all keys after each round
  --out DIR         directory for data, logs and histories (default: a temporary one,
                    deleted unless there was a violation)
  --plan            print the planned faults as JSON, and stop
  --json            print the report as JSON

"redoubt chaos node" runs one node like "redoubt serve" and has the same settings.
Its disk loses all data that was not synced when the process is killed, as in a power
failure.
`

type chaosOptions struct {
	config chaos.Config
	faults string
	plan   bool
	json   bool
}

func runChaos(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	if len(args) > 0 && args[0] == "node" {
		return runNode(ctx, args[1:], chaos.NewDisk, stdout, stderr)
	}
	var o chaosOptions
	f := flag.NewFlagSet("chaos", flag.ContinueOnError)
	f.SetOutput(io.Discard)
	f.IntVar(&o.config.Rounds, "rounds", 10, "")
	f.Uint64Var(&o.config.Seed, "seed", uint64(rand.Uint32()), "")
	f.IntVar(&o.config.Nodes, "nodes", 5, "")
	f.DurationVar(&o.config.Length, "round", 2*time.Second, "")
	f.DurationVar(&o.config.Duration, "duration", 0, "")
	f.StringVar(&o.faults, "faults", "", "")
	f.StringVar(&o.config.Canary, "canary", "", "")
	f.BoolVar(&o.config.Namespaces, "netns", false, "")
	f.BoolVar(&o.config.TLS, "tls", false, "")
	f.BoolVar(&o.config.Follow, "follow", false, "")
	f.StringVar(&o.config.Dir, "out", "", "")
	f.BoolVar(&o.plan, "plan", false, "")
	f.BoolVar(&o.json, "json", false, "")
	err := f.Parse(args)
	switch c := &o.config; {
	case err == flag.ErrHelp:
		io.WriteString(stdout, chaosUsage)
		return exitOK
	case err != nil:
	case f.NArg() > 0:
		err = fmt.Errorf("chaos takes no argument %q", f.Arg(0))
	case c.Rounds < 1:
		err = fmt.Errorf("--rounds must be at least 1")
	case c.Duration < 0 || c.Duration > 240*time.Hour:
		err = fmt.Errorf("--duration must be between 0 and 240h")
	case c.Nodes < 3 || c.Nodes > 9:
		err = fmt.Errorf("--nodes must be between 3 and 9")
	case c.Length < 500*time.Millisecond:
		err = fmt.Errorf("--round must be at least 500ms")
	case c.Canary != "" && c.Canary != chaos.CanaryNoFsync && c.Canary != chaos.CanaryStaleReads:
		err = fmt.Errorf("--canary is %s or %s", chaos.CanaryNoFsync, chaos.CanaryStaleReads)
	case o.faults != "":
		c.Kinds, err = chaos.ParseKinds(o.faults)
	}
	if err == nil && o.config.Namespaces && slices.Contains(o.config.Kinds, chaos.Slow) {
		err = fmt.Errorf("--netns has no %s links", chaos.Slow)
	}
	if err != nil {
		return usageError(stderr, err, "redoubt help chaos")
	}
	if c := &o.config; c.Duration > 0 {
		c.Rounds = int(c.Duration/c.Length) + 1 // at most, because checks take time, too
	}
	ok := true
	if o.plan {
		err = writeIndented(stdout, o.config.Plan())
	} else {
		ok, err = breakCluster(ctx, &o, stdout, stderr)
	}
	if err != nil {
		fmt.Fprintf(stderr, "redoubt: %v\n", err)
	}
	if err != nil || !ok {
		return exitError
	}
	return exitOK
}

// breakCluster runs all rounds and reports. It returns whether the result was as expected.
func breakCluster(ctx context.Context, o *chaosOptions, stdout, stderr io.Writer) (ok bool, err error) {
	if o.config.Program, err = os.Executable(); err != nil {
		return false, err
	}
	fmt.Fprintf(stderr, "seed %d, %d nodes, %d rounds\n", o.config.Seed, o.config.Nodes, o.config.Rounds)
	o.config.Progress = func(p chaos.Progress) { showChaosProgress(stderr, p) }
	report, err := chaos.Run(ctx, o.config)
	if err != nil {
		return false, err
	}
	if o.json {
		return report.AsExpected(), writeIndented(stdout, report)
	}
	report.Write(stdout)
	return report.AsExpected(), nil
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
		fmt.Fprintf(w, "round %d/%d  %s  %d acknowledged, %d unknown, available %.1f %%, %d violations\n", p.Round, p.Rounds, p.Faults,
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
