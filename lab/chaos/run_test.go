package chaos

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"redoubt/lab/cluster/testprogram"
)

// program is built once for all tests.
var program string

func TestMain(m *testing.M) { testprogram.Main(m, &program) }

func chaos(t *testing.T, config Config) *Report {
	t.Helper()
	config.Program, config.Dir, config.Length = program, t.TempDir(), 1500*time.Millisecond
	report, err := Run(context.Background(), config)
	if err != nil {
		t.Fatal(err)
	}
	var text bytes.Buffer
	report.Write(&text)
	t.Log(text.String())
	return report
}

// logHistory logs the operations on the key of a violation. The files of the run are deleted after
// the test.
func logHistory(t *testing.T, dir string, v Violation) {
	key := v.Text[strings.LastIndex(v.Text, " ")+1:]
	history, err := os.ReadFile(filepath.Join(dir, fmt.Sprintf("round-%d.jsonl", v.Round)))
	if err != nil || !strings.Contains(key, ":") {
		return
	}
	for line := range strings.Lines(string(history)) {
		if strings.Contains(line, strconv.Quote(key)) {
			t.Log(strings.TrimSpace(line))
		}
	}
}

// TestChaos runs three random rounds. `make chaos` runs more.
func TestChaos(t *testing.T) {
	t.Run("behind proxies", func(t *testing.T) { someRounds(t, Config{}) })
	t.Run("in namespaces", func(t *testing.T) {
		testprogram.NeedNamespaces(t)
		someRounds(t, Config{Namespaces: true})
	})
	t.Run("with TLS and redoubt follow", func(t *testing.T) { someRounds(t, Config{TLS: true, Follow: true}) })
	t.Run("members change behind delayed links", func(t *testing.T) {
		kinds := []Kind{ReplaceLeader, ReplaceDead, KillLeader, PauseOne}
		someRounds(t, Config{Kinds: kinds, LinkDelay: time.Millisecond})
	})
}

func someRounds(t *testing.T, config Config) {
	seed := rand.Uint64() >> 32
	t.Logf("seed %d", seed)
	config.Seed, config.Rounds, config.Nodes = seed, 3, 5
	r := chaos(t, config)
	if !r.AsExpected() || r.Rounds != 3 {
		t.Errorf("seed %d: %s in round %d: %+v", seed, r.Verdict, r.Rounds, r.Violations)
		for _, v := range r.Violations {
			logHistory(t, r.Kept, v)
		}
	}
	if r.Operations.Acknowledged == 0 || r.Ledger == 0 || r.HistoryKeys == 0 || r.Availability.Available == 0 {
		t.Errorf("nothing was checked: %+v", r)
	}
}

// The checks must find the violations of a misconfigured cluster.
func TestCanaries(t *testing.T) {
	for _, canary := range []string{CanaryNoFsync, CanaryStaleReads} {
		t.Run(canary, func(t *testing.T) {
			r := chaos(t, Config{Seed: 1, Rounds: 3, Nodes: 3, Canary: canary})
			if r.Verdict != Violated || !r.AsExpected() {
				t.Errorf("%s, %+v", r.Verdict, r.Violations)
			}
			if histories, err := filepath.Glob(filepath.Join(r.Kept, "round-*.jsonl")); err != nil || len(histories) == 0 {
				t.Errorf("no history in %q: %v", r.Kept, err)
			}
		})
	}
}

// The results before an interruption are reported and kept.
func TestInterruptedRun(t *testing.T) {
	for _, tt := range []struct {
		name    string
		report  Report
		verdict Verdict
		kept    bool
	}{
		{"nothing found", Report{}, Interrupted, false},
		{"an undecided history", Report{Undecided: []string{"k"}}, Interrupted, true},
		{"a violation", Report{Violations: []Violation{{1, LostWrite, ""}}}, Violated, true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c := layOut(t, false)
			r := newRun(Config{Rounds: 1, Nodes: 3, Kinds: []Kind{PauseOne}, Length: time.Second}, c)
			r.report.Undecided, r.report.Violations = tt.report.Undecided, tt.report.Violations
			ctx, interrupt := context.WithCancel(t.Context())
			interrupt()
			if err := r.rounds(ctx); err != nil || r.report.Verdict != tt.verdict || (r.report.Kept != "") != tt.kept {
				t.Errorf("%v: %s, kept %q", err, r.report.Verdict, r.report.Kept)
			}
		})
	}
}
