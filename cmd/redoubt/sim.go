package main

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"time"

	"redoubt/sim"
	"redoubt/sim/sweep"
	"redoubt/sim/transfers"
)

const simUsage = `Test simulated clusters with every kind of fault.

Usage: redoubt sim [--seed S] [--seeds N] [--workers W] [--marks]
                   [--require-marks] [--trace] [--plan FILE] [--shrink SECONDS]
                   [--out DIR] [--transfers]

Every seed is a cluster of three or five nodes. They run the real code in one
goroutine, with a simulated clock, network and disks. The same seed always gives the
same run. The command runs the seeds S to S+N-1 and prints one line of figures. After
the first violation it stops with exit code 1 and prints the command that repeats it.

  --seed S          first seed (default 1)
  --seeds N         number of seeds (default 1)
  --workers W       number of parallel runs (default: one per core)
  --marks           list the interesting states and how often each was reached
  --require-marks   fail if one of them was never reached
  --trace           print every step; only with one seed or a plan
  --plan FILE       run a plan that an earlier run wrote, instead of seeds
  --shrink SECONDS  how long to look for a smaller plan that fails (default 60)
  --out DIR         directory for the small plan, its trace and the picture of the
                    history (default: sim-<seed> in the current directory)
  --transfers       simulate import, follow and export instead of clusters; only
                    with --seed, --seeds, --workers and --trace
`

type simOptions struct {
	seed, seeds uint64
	workers     int
	marks       bool
	require     bool
	trace       bool
	plan        string
	shrink      int
	out         string
	transfers   bool
}

func runSim(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	var o simOptions
	f := flag.NewFlagSet("sim", flag.ContinueOnError)
	f.SetOutput(io.Discard)
	f.Uint64Var(&o.seed, "seed", 1, "")
	f.Uint64Var(&o.seeds, "seeds", 1, "")
	f.IntVar(&o.workers, "workers", runtime.GOMAXPROCS(0), "")
	f.BoolVar(&o.marks, "marks", false, "")
	f.BoolVar(&o.require, "require-marks", false, "")
	f.BoolVar(&o.trace, "trace", false, "")
	f.StringVar(&o.plan, "plan", "", "")
	f.IntVar(&o.shrink, "shrink", 60, "")
	f.StringVar(&o.out, "out", "", "")
	f.BoolVar(&o.transfers, "transfers", false, "")
	switch err := f.Parse(args); {
	case err == flag.ErrHelp:
		io.WriteString(stdout, simUsage)
		return exitOK
	case err != nil:
		return usageError(stderr, err, "redoubt help sim")
	case f.NArg() > 0:
		return usageError(stderr, fmt.Sprintf("sim takes no argument %q", f.Arg(0)), "redoubt help sim")
	case o.workers < 1 || o.seeds < 1:
		return usageError(stderr, "--workers and --seeds must be at least 1", "redoubt help sim")
	case o.trace && o.seeds > 1:
		return usageError(stderr, "--trace is for one seed", "redoubt help sim")
	case o.transfers && (o.marks || o.require || o.plan != "" || o.out != ""):
		return usageError(stderr, "--transfers has no marks and no plans", "redoubt help sim")
	}
	if o.plan != "" {
		return runPlan(&o, stdout, stderr)
	}
	return runSeeds(ctx, &o, stdout, stderr)
}

// runPlan runs a plan from a file.
func runPlan(o *simOptions, stdout, stderr io.Writer) int {
	b, err := os.ReadFile(o.plan)
	if err != nil {
		return usageError(stderr, err, "redoubt help sim")
	}
	plan, err := sim.DecodePlan(b)
	if err != nil {
		return usageError(stderr, fmt.Sprintf("%s: %v", o.plan, err), "redoubt help sim")
	}
	res := (&sim.Runner{Trace: o.traceTo(stdout)}).Run(plan)
	if res.Violation != nil {
		fmt.Fprintf(stdout, "violation: %v\n", res.Violation)
		return exitError
	}
	fmt.Fprintf(stdout, "no violation, trace hash %016x\n", res.Hash)
	return exitOK
}

// traceTo returns where the trace goes; nil: nowhere.
func (o *simOptions) traceTo(stdout io.Writer) io.Writer {
	if o.trace {
		return stdout
	}
	return nil
}

// runSeeds runs seeds of one of the two simulators.
func runSeeds(ctx context.Context, o *simOptions, stdout, stderr io.Writer) int {
	// Runs are short and keep little memory. With this unused block the size of the heap is steady,
	// so the runtime does not return pages to the system that it needs again at once.
	defer runtime.KeepAlive(make([]byte, 64<<20))
	debug.SetGCPercent(300)
	began := time.Now()
	total := sweep.Seeds{First: o.seed, Count: o.seeds, Workers: o.workers}.Run(ctx, func(r *sim.Runner, seed uint64) sim.Result {
		if o.transfers {
			return transfers.Run(seed, o.traceTo(stdout))
		}
		r.Trace = o.traceTo(stdout)
		return r.Run(sim.NewPlan(seed))
	})
	printTotal(o, total, time.Since(began), stdout)
	switch {
	case total.Failed != nil && o.transfers:
		fmt.Fprintf(stdout, "violation: %v\nreplay: redoubt sim --transfers --seed %d --trace\n", total.Failed.Violation, total.FailedSeed)
		return exitError
	case total.Failed != nil:
		return reportViolation(o, total.Failed, stdout, stderr)
	case ctx.Err() != nil:
		return exitError
	case o.require:
		return requireMarks(&total.Marks, stdout)
	}
	return exitOK
}

func printTotal(o *simOptions, total *sweep.Total, took time.Duration, stdout io.Writer) {
	if o.marks {
		for name, count := range total.Marks.All() {
			fmt.Fprintf(stdout, "%10d  %s\n", count, name)
		}
	}
	st, violations := &total.Stats, 0
	if total.Failed != nil {
		violations = 1
	}
	counts := fmt.Sprintf("simulated seconds %d, operations %d, faults %d, crashes %d, elections %d",
		st.SimulatedUs/1e6, st.Operations, st.Faults, st.Crashes, st.Elections)
	if o.transfers {
		counts = fmt.Sprintf("processes %d, faults %d", st.Processes, st.Faults)
	}
	fmt.Fprintf(stdout, "seeds %d, %s, violations %d, seeds per second %.1f, hash %016x\n",
		total.Runs, counts, violations, float64(total.Runs)/took.Seconds(), total.Hash)
}

// requireMarks fails if the runs never reached one of the interesting states.
func requireMarks(marks *sim.Marks, stdout io.Writer) int {
	code := exitOK
	for name, count := range marks.All() {
		if count == 0 {
			fmt.Fprintf(stdout, "never reached: %s\n", name)
			code = exitError
		}
	}
	return code
}

// reportViolation prints how to repeat the run, and looks for the smallest plan that shows the
// violation.
func reportViolation(o *simOptions, res *sim.Result, stdout, stderr io.Writer) int {
	seed := res.Plan.Seed
	fmt.Fprintf(stdout, "violation: %v\nreplay: redoubt sim --seed %d --trace\n", res.Violation, seed)
	if o.shrink <= 0 {
		return exitError
	}
	until := time.Now().Add(time.Duration(o.shrink) * time.Second)
	r := sim.Runner{}
	small := r.Shrink(*res, func() bool { return time.Now().Before(until) })
	dir := cmp.Or(o.out, fmt.Sprintf("sim-%d", seed))
	if err := small.Plan.Save(dir); err != nil {
		fmt.Fprintf(stderr, "redoubt: %v\n", err)
		return exitError
	}
	fmt.Fprintf(stdout, "smaller: %d faults, %d clients, %d nodes: redoubt sim --plan %s --trace\n",
		len(small.Plan.Faults), len(small.Plan.Clients), small.Plan.Nodes, filepath.Join(dir, "plan.json"))
	return exitError
}
