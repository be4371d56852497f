package sweep

import (
	"testing"

	"redoubt/lab/sim"
)

func TestEachSeedRunsOnce(t *testing.T) {
	for _, workers := range []int{1, 3, 100} {
		total := Seeds{First: 5, Count: 20, Workers: workers}.Run(t.Context(), func(_ *sim.Runner, seed uint64) sim.Result {
			return sim.Result{Hash: 1 << seed, Stats: sim.Stats{Faults: 2}}
		})
		if want := uint64(1<<20-1) << 5; total.Runs != 20 || total.Hash != want || total.Stats.Faults != 40 || total.Failed != nil {
			t.Errorf("%d workers: %d runs with the seeds %b and %d faults", workers, total.Runs, total.Hash, total.Stats.Faults)
		}
	}
}

func TestTheLowestSeedThatFailsIsReported(t *testing.T) {
	const workers = 4
	total := Seeds{First: 1, Count: 1000, Workers: workers}.Run(t.Context(), func(_ *sim.Runner, seed uint64) (res sim.Result) {
		if seed >= 7 {
			res.Violation = &sim.Violation{}
		}
		return res
	})
	if total.Failed == nil || total.FailedSeed != 7 || total.Runs >= 7+workers {
		t.Errorf("seed %d has failed after %d runs, want seed 7 and no further run for any worker", total.FailedSeed, total.Runs)
	}
}
