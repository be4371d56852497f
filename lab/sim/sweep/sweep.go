package sweep

import (
	"context"
	"sync"

	"redoubt/lab/sim"
)

// Seeds are the seeds First to First+Count-1.
type Seeds struct {
	First, Count uint64
	Workers      int // number of parallel runs
}

// Total is the sum of all runs.
type Total struct {
	Runs  uint64
	Stats sim.Stats
	Marks sim.Marks
	Hash  uint64
	// Failed is the run of the lowest seed with a violation; nil: none.
	Failed     *sim.Result
	FailedSeed uint64
}

// Run runs the seeds until one fails or ctx ends. Each worker calls run with a Runner of its own.
func (s Seeds) Run(ctx context.Context, run func(r *sim.Runner, seed uint64) sim.Result) *Total {
	var (
		mu    sync.Mutex
		total Total
		wg    sync.WaitGroup
	)
	next := func() (seed uint64, ok bool) {
		mu.Lock()
		defer mu.Unlock()
		if total.Runs == s.Count || total.Failed != nil || ctx.Err() != nil {
			return 0, false
		}
		total.Runs++
		return s.First + total.Runs - 1, true
	}
	for range min(uint64(s.Workers), s.Count) {
		wg.Go(func() {
			var r sim.Runner
			for seed, ok := next(); ok; seed, ok = next() {
				res := run(&r, seed)
				mu.Lock()
				total.add(seed, &res)
				mu.Unlock()
			}
		})
	}
	wg.Wait()
	return &total
}

func (t *Total) add(seed uint64, res *sim.Result) {
	t.Stats.Add(&res.Stats)
	t.Marks.Add(&res.Marks)
	t.Hash ^= res.Hash
	if res.Violation != nil && (t.Failed == nil || seed < t.FailedSeed) {
		t.Failed, t.FailedSeed = res, seed
	}
}
