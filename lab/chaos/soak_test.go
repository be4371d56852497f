package chaos

import (
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"redoubt/lab/cluster"
)

// TestSoak is too short to fill the nodes. It shows that the workloads of `make soak` work, and their last checks.
func TestSoak(t *testing.T) {
	if testing.Short() {
		t.Skip("make nightly runs it")
	}
	if err := exec.Command("npm", "ls", "--prefix", "../apps", "bullmq").Run(); err != nil {
		t.Skip("it needs: npm install --prefix lab/apps")
	}
	c, err := cluster.New(cluster.Config{Nodes: 1, Machine: &soakMachine})
	if err != nil {
		t.Skip(err) // it needs root
	}
	must(t, c.Close())
	r := chaos(t, Config{Soak: true, Apps: "../apps", Nodes: 3, Rounds: keptRounds + 2, Kinds: []Kind{KillOne, ReplaceDead}})
	if !r.AsExpected() {
		t.Fatal(r.Violations)
	}
	for name, count := range map[string]string{
		"shop": "compared", "bullmq": "jobs", "backup": "keys restored",
		"meters": "compared", "embeddings": "compared", "producers": "compared",
	} {
		if r.Workloads[name][count] == 0 {
			t.Errorf("%s: no %s", name, count)
		}
	}
}

func TestProcessesOfASoakGetOld(t *testing.T) {
	endsProcess := func(r Round) bool {
		return slices.ContainsFunc([]string{"kill", "stop", "restart", "replace"}, func(word string) bool {
			return strings.Contains(r.String(), word)
		})
	}
	plan := soakPlan(1, 4*stretchRounds, 3, time.Minute)
	for i, stretch := range slices.Collect(slices.Chunk(plan, stretchRounds)) {
		if got := slices.ContainsFunc(stretch, endsProcess); got != (i%2 == 0) {
			t.Errorf("in stretch %d a process ends: %v", i, got)
		}
	}
}

func TestRisingCurves(t *testing.T) {
	for _, tt := range []struct {
		name   string
		files  func(minute float64) float64
		rising bool
	}{
		{"flat", func(float64) float64 { return 100 }, false},
		{"it rises while the cluster fills", func(minute float64) float64 { return 10 + 3*min(minute, 30) }, false},
		{"one peak", func(minute float64) float64 { return max(100, 1000-200*max(minute-110, 110-minute)) }, false},
		{"a dip", func(minute float64) float64 { return min(100, 70+30*max(0, minute-78, 53-minute)) }, false},
		{"a leak", func(minute float64) float64 { return 50 + minute }, true},
	} {
		v := &curves{notes: newNotes("curves", RisingCurve)}
		for minute := 0.0; minute <= 120; minute++ {
			v.samples = append(v.samples, sample{60 * minute, "n1", map[string]float64{"process_open_fds": tt.files(minute)}})
		}
		must(t, v.finish(t.Context(), nil))
		if (len(v.mistakes) > 0) != tt.rising {
			t.Errorf("%s: %q", tt.name, v.mistakes)
		}
	}
}

func TestAProductMatchesOnlyItsOwnVersion(t *testing.T) {
	k := newCopy()
	for number := range uint64(10) {
		p := product{number, 1}
		_, err := k.do(0, 1000, p.write()...)
		must(t, err)
		reply, err := k.do(0, 1000, p.read()...)
		must(t, err)
		if !p.matches(reply) || (product{number, 0}).matches(reply) || (product{number, 2}).matches(reply) {
			t.Errorf("%s: %.100s", p.key(), reply)
		}
	}
}
