package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"time"

	"redoubt/lab/sim"
	"redoubt/lab/sim/sweep"
	"redoubt/lab/sim/transfers"
)

const simUsage = `Test simulated clusters with every kind of fault.

Usage: redoubt sim [--seed S] [--seeds N] [--workers W] [--marks]
                   [--require-marks] [--trace] [--plan FILE] [--shrink SECONDS]
                   [--out DIR] [--transfers]

Every seed is a cluster of three or five nodes. They run the real code in one
goroutine, with a simulated clock, network and disks. The same seed always gives the
same run. The command runs the seeds S to S+N-1 and prints one line of figures. After
the first violation it stops with exit code 1 and prints the command that repeats it.
`

type simCommand struct {
	Seed         uint64 `placeholder:"S" default:"1" help:"First seed."`
	Seeds        uint64 `placeholder:"N" default:"1" help:"Number of seeds."`
	Workers      int    `placeholder:"W" help:"Number of parallel runs." shown:"one per core"`
	Marks        bool   `help:"List the interesting states and how often each was reached."`
	RequireMarks bool   `help:"Fail if one of them was never reached."`
	Trace        bool   `help:"Print every step; only with one seed or a plan."`
	Plan         string `placeholder:"FILE" help:"Run a plan that an earlier run wrote, instead of seeds."`
	Shrink       int    `placeholder:"SECONDS" default:"60" help:"How long to look for a smaller plan that fails."`
	Out          string `placeholder:"DIR" help:"Directory for the small plan, its trace and the picture of the history." shown:"sim-<seed> in the current directory"`
	Transfers    bool   `help:"Simulate import, follow and export instead of clusters; only with --seed, --seeds, --workers and --trace."`
}

func (o *simCommand) run(ctx context.Context, stdout, stderr io.Writer) error {
	switch {
	case o.Workers < 1 || o.Seeds < 1:
		return wrongUsage("--workers and --seeds must be at least 1")
	case o.Trace && o.Seeds > 1:
		return wrongUsage("--trace is for one seed")
	case o.Transfers && (o.Marks || o.RequireMarks || o.Plan != "" || o.Out != ""):
		return wrongUsage("--transfers has no marks and no plans")
	case o.Plan != "":
		return failure{code: runPlan(o, stdout, stderr)}
	}
	return failure{code: runSeeds(ctx, o, stdout, stderr)}
}

// runPlan runs a plan from a file.
func runPlan(o *simCommand, stdout, stderr io.Writer) int {
	b, err := os.ReadFile(o.Plan)
	if err != nil {
		return usageError(stderr, err, "redoubt help sim")
	}
	plan, err := sim.DecodePlan(b)
	if err != nil {
		return usageError(stderr, fmt.Sprintf("%s: %v", o.Plan, err), "redoubt help sim")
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
func (o *simCommand) traceTo(stdout io.Writer) io.Writer {
	if o.Trace {
		return stdout
	}
	return nil
}

// runSeeds runs seeds of one of the two simulators.
func runSeeds(ctx context.Context, o *simCommand, stdout, stderr io.Writer) int {
	// Runs are short and keep little memory. With this unused block the size of the heap is steady,
	// so the runtime does not return pages to the system that it needs again at once.
	defer runtime.KeepAlive(make([]byte, 64<<20))
	debug.SetGCPercent(300)
	began := time.Now()
	seeds := sweep.Seeds{First: o.Seed, Count: o.Seeds, Workers: o.Workers}
	total := seeds.Run(ctx, func(r *sim.Runner, seed uint64) sim.Result {
		if o.Transfers {
			return transfers.Run(seed, o.traceTo(stdout))
		}
		r.Trace = o.traceTo(stdout)
		return r.Run(sim.NewPlan(seed))
	})
	printTotal(o, total, time.Since(began), stdout)
	switch {
	case total.Failed != nil && o.Transfers:
		fmt.Fprintf(stdout, "violation: %v\nreplay: redoubt sim --transfers --seed %d --trace\n",
			total.Failed.Violation, total.FailedSeed)
		return exitError
	case total.Failed != nil:
		return reportViolation(o, total.Failed, stdout, stderr)
	case ctx.Err() != nil:
		return exitError
	case o.RequireMarks:
		return requireMarks(&total.Marks, stdout)
	}
	return exitOK
}

func printTotal(o *simCommand, total *sweep.Total, took time.Duration, stdout io.Writer) {
	if o.Marks {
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
	if o.Transfers {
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
func reportViolation(o *simCommand, res *sim.Result, stdout, stderr io.Writer) int {
	seed := res.Plan.Seed
	fmt.Fprintf(stdout, "violation: %v\nreplay: redoubt sim --seed %d --trace\n", res.Violation, seed)
	if o.Shrink <= 0 {
		return exitError
	}
	until := time.Now().Add(time.Duration(o.Shrink) * time.Second)
	r := sim.Runner{}
	small := r.Shrink(*res, func() bool { return time.Now().Before(until) })
	dir := cmp.Or(o.Out, fmt.Sprintf("sim-%d", seed))
	if err := small.Plan.Save(dir); err != nil {
		fmt.Fprintf(stderr, "redoubt: %v\n", err)
		return exitError
	}
	fmt.Fprintf(stdout, "smaller: %d faults, %d clients, %d nodes: redoubt sim --plan %s --trace\n",
		len(small.Plan.Faults), len(small.Plan.Clients), small.Plan.Nodes, filepath.Join(dir, "plan.json"))
	return exitError
}
