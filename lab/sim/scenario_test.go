package sim

import (
	"flag"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"redoubt/internal/slow"
)

var (
	scenarioSeeds = flag.Int("scenario-seeds", defaultScenarioSeeds, "number of seeds for each scenario")
	scenarioLong  = flag.Duration("scenario-long", 3*time.Minute, "duration of long scenarios")
	scenarioSeed  = flag.Int("scenario-seed", 0, "run scenarios only with this seed, and print a trace")
)

const defaultScenarioSeeds = 2

// TestScenarios runs the scenarios of testdata/scenarios. README.md describes their
// syntax.
//
//	go test ./lab/sim -run TestScenarios/s79 -scenario-seed 1 -v
func TestScenarios(t *testing.T) {
	slow.Test(t)
	files, err := filepath.Glob(scenarioDir + "/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatal(files, err)
	}
	var fronts []*frontEnd
	for range 9 {
		fronts = append(fronts, newFrontEnd())
	}
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txt"), func(t *testing.T) {
			scripts, err := readScripts(file)
			if err != nil {
				t.Fatal(err)
			}
			var marks Marks
			for _, s := range scripts {
				s.playAll(t, fronts, &marks)
			}
			for _, m := range scripts[0].reach {
				if marks.named(m)() == 0 && *scenarioSeeds >= defaultScenarioSeeds && *scenarioSeed == 0 {
					t.Errorf("no run reaches this mark: %s", m)
				}
			}
		})
	}
}

// playAll runs a script with several seeds.
func (s *script) playAll(t *testing.T, fronts []*frontEnd, marks *Marks) {
	t.Helper()
	first, last, out := 1, *scenarioSeeds, io.Writer(nil)
	if *scenarioSeed > 0 {
		first, last, out = *scenarioSeed, *scenarioSeed, os.Stderr
	}
	for seed := first; seed <= last; seed++ {
		w, err := s.play(uint64(seed), fronts[:s.plan.size()], out)
		if err != nil {
			t.Fatalf("%s.txt, seed %d %s: %v\nreplay: go test ./lab/sim -run TestScenarios/%s -scenario-seed %d -v", s.name, seed, s.value, err, s.name, seed)
		}
		marks.Add(&w.Marks)
		t.Logf("seed %d %s: %d events, %d elections, %.1f s", seed, s.value, w.Stats.Events, w.Stats.Elections, float64(w.nowUs)/1e6)
	}
}
