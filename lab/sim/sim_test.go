package sim

import (
	"bytes"
	"flag"
	"os"
	"path/filepath"
	"testing"

	"redoubt/internal/slow"
)

var (
	seedFlag  = flag.Uint64("seed", 0, "run only this seed, with a trace")
	seedsFlag = flag.Int("seeds", 50, "seeds that TestSeeds runs")
	firstFlag = flag.Uint64("first", 1, "the first of them")
)

// TestSeeds runs random plans. Many more are run by "make sim".
func TestSeeds(t *testing.T) {
	r := &Runner{}
	first, seeds := *firstFlag, uint64(*seedsFlag)
	if *seedFlag != 0 {
		first, seeds, r.Trace = *seedFlag, 1, os.Stderr
	}
	var total Stats
	for seed := first; seed < first+seeds; seed++ {
		res := r.Run(NewPlan(seed))
		total.Add(&res.Stats)
		if res.Violation != nil {
			t.Fatalf("seed %d: %v\nreplay: go test ./lab/sim -run TestSeeds -seed %d", seed, res.Violation, seed)
		}
	}
	if *seedFlag == 0 && (total.Operations < 10*int(seeds) || total.Elections < int(seeds)) {
		t.Fatalf("the clusters hardly worked: %+v", total)
	}
	t.Logf("%+v", total)
}

// TestSameSeedSameRun: a run depends only on its plan, and not on earlier runs of the same runner.
func TestSameSeedSameRun(t *testing.T) {
	slow.Test(t)
	used := &Runner{}
	for seed := uint64(1000); seed < 1010; seed++ {
		a, b := used.Run(NewPlan(seed)), (&Runner{}).Run(NewPlan(seed))
		if a.Hash != b.Hash || a.Stats != b.Stats || a.Marks != b.Marks {
			t.Fatalf("seed %d gave two runs: %016x %+v, %016x %+v", seed, a.Hash, a.Stats, b.Hash, b.Stats)
		}
	}
}

// TestTraceChangesNothing: a run with a trace is the same as one without.
func TestTraceChangesNothing(t *testing.T) {
	slow.Test(t)
	for seed := uint64(1); seed < 10; seed++ {
		var text bytes.Buffer
		silent, traced := (&Runner{}).Run(NewPlan(seed)), (&Runner{Trace: &text}).Run(NewPlan(seed))
		if silent.Hash != traced.Hash {
			t.Fatalf("seed %d: %016x without a trace, %016x with one", seed, silent.Hash, traced.Hash)
		}
		if !bytes.Contains(text.Bytes(), []byte("leads term")) {
			t.Fatalf("seed %d: the trace contains no leader", seed)
		}
	}
}

// TestPlansSurviveFiles: a plan that was written to a file and read again gives the same run.
func TestPlansSurviveFiles(t *testing.T) {
	slow.Test(t)
	for seed := uint64(1); seed < 10; seed++ {
		p := NewPlan(seed)
		file, err := p.Encode()
		if err != nil {
			t.Fatal(err)
		}
		read, err := DecodePlan(file)
		if err != nil {
			t.Fatal(err)
		}
		r := &Runner{}
		if a, b := r.Run(p), r.Run(read); a.Hash != b.Hash {
			t.Fatalf("seed %d: %016x, from a file %016x", seed, a.Hash, b.Hash)
		}
	}
}

// No oracle fails if nothing is evicted, so only a mark shows it.
func TestLeadersNameVictims(t *testing.T) {
	for seed := range uint64(100) {
		if p := NewPlan(seed); p.Evicts && (&Runner{}).Run(p).Marks.VictimsNamed > 0 {
			return
		}
	}
	t.Error("no leader has named victims")
}

func TestMarksHaveNames(t *testing.T) {
	names := map[string]bool{}
	for name := range new(Marks).All() {
		if name == "" || names[name] {
			t.Errorf("mark %d is called %q: that is no name, or that of another mark", len(names), name)
		}
		names[name] = true
	}
	if len(names) < 80 {
		t.Errorf("%d marks", len(names))
	}
}

func TestFaultsHaveNames(t *testing.T) {
	for k := range faultKinds {
		text, err := k.MarshalText()
		var again FaultKind
		if err != nil || len(text) == 0 || again.UnmarshalText(text) != nil || again != k {
			t.Errorf("fault %d is called %q and read as %d", k, text, again)
		}
	}
}

// TestPlansThatFailed runs the plans in testdata/plans. Each one once revealed a bug, nearly
// always in redoubt.
func TestPlansThatFailed(t *testing.T) {
	files, err := filepath.Glob("testdata/plans/*.json")
	if err != nil || len(files) == 0 {
		t.Fatalf("no plans: %v", err)
	}
	for _, file := range files {
		t.Run(filepath.Base(file), func(t *testing.T) {
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			plan, err := DecodePlan(text)
			if err != nil {
				t.Fatal(err)
			}
			if res := (&Runner{}).Run(plan); res.Violation != nil {
				t.Fatal(res.Violation)
			}
		})
	}
}

func TestStormIsAViolation(t *testing.T) {
	for _, children := range []int{1, 2} {
		w := &World{trace: &trace{}}
		w.Stats.Events = maxEvents - 2*maxScheduledEvents
		var storm func()
		storm = func() {
			for i := range children {
				w.after(int64(children-1-i)*(maxEvents-int64(w.Stats.Events)), storm)
			}
		}
		storm()
		w.runUntil(1)
		if w.failure == nil || w.failure.Oracle != "bounds" || w.Stats.Events > maxEvents+1 {
			t.Errorf("each event causes %d: %v after %d events", children, w.failure, w.Stats.Events)
		}
	}
}
