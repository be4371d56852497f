package main

import (
	"context"
	"fmt"
	"io"
	"runtime"
	"runtime/debug"
	"sync"
	"time"

	"redoubt/sim/transfers"
)

// runTransferSeeds is redoubt sim --transfers.
func runTransferSeeds(ctx context.Context, o *simOptions, stdout io.Writer) int {
	defer runtime.KeepAlive(make([]byte, 64<<20)) // as in runSeeds
	debug.SetGCPercent(300)
	var (
		mu           sync.Mutex
		total        transfers.Result
		runs, failed uint64
		trace        io.Writer
		wg           sync.WaitGroup
	)
	if o.trace {
		trace = stdout
	}
	began := time.Now()
	for range o.workers {
		wg.Go(func() {
			mu.Lock()
			defer mu.Unlock()
			for runs < o.seeds && total.Violation == nil && ctx.Err() == nil {
				seed := o.seed + runs
				runs++
				mu.Unlock()
				r := transfers.Run(seed, trace)
				mu.Lock()
				total.Processes, total.Faults, total.Hash = total.Processes+r.Processes, total.Faults+r.Faults, total.Hash^r.Hash
				if r.Violation != nil && (total.Violation == nil || seed < failed) {
					total.Violation, failed = r.Violation, seed
				}
			}
		})
	}
	wg.Wait()
	violations, code := 0, exitOK
	if total.Violation != nil {
		violations = 1
		defer fmt.Fprintf(stdout, "violation: %v\nreplay: redoubt sim --transfers --seed %d --trace\n", total.Violation, failed)
	}
	if total.Violation != nil || ctx.Err() != nil {
		code = exitError
	}
	fmt.Fprintf(stdout, "seeds %d, processes %d, faults %d, violations %d, seeds per second %.1f, hash %016x\n",
		runs, total.Processes, total.Faults, violations, float64(runs)/time.Since(began).Seconds(), total.Hash)
	return code
}
