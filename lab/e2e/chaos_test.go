package e2e

import (
	"bufio"
	"bytes"
	"encoding/json"
	"os"
	"os/exec"
	"strings"
	"testing"

	"redoubt/lab/chaos"
)

// With --json, standard output has only the report as JSON.
func TestChaosJSON(t *testing.T) {
	t.Parallel()
	var stdout, stderr bytes.Buffer
	run := exec.Command(program, strings.Fields("chaos --json --rounds 1 --round 1s --nodes 3 --seed 1 --faults kill-leader --out "+t.TempDir())...)
	run.Stdout, run.Stderr = &stdout, &stderr
	err := run.Run()
	var report chaos.Report
	if jsonErr := json.Unmarshal(stdout.Bytes(), &report); err != nil || jsonErr != nil {
		t.Fatalf("%v, %v\n%s%s", err, jsonErr, &stdout, &stderr)
	}
	if report.Verdict != chaos.NoViolation || report.Rounds != 1 || report.Faults[chaos.KillLeader] == 0 {
		t.Errorf("%+v", report)
	}
	if !strings.Contains(stderr.String(), "round 1/1  kill-leader") {
		t.Errorf("progress: %q", &stderr)
	}
}

// After Ctrl-C, the run prints a report of the rounds so far and deletes its files.
func TestChaosInterrupted(t *testing.T) {
	t.Parallel()
	temp := t.TempDir()
	run := exec.Command(program, strings.Fields("chaos --rounds 1000 --round 500ms --nodes 3 --faults kill-leader,pause-one")...)
	run.Env = append(os.Environ(), "TMPDIR="+temp)
	var stdout bytes.Buffer
	run.Stdout = &stdout
	progress, err := run.StderrPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := run.Start(); err != nil {
		t.Fatal(err)
	}
	lines := bufio.NewScanner(progress)
	for lines.Scan() {
		if strings.HasPrefix(lines.Text(), "round 1/") {
			run.Process.Signal(os.Interrupt)
		}
	}
	if err := run.Wait(); run.ProcessState.ExitCode() != exitError {
		t.Errorf("after Ctrl-C: %v", err)
	}
	if !strings.Contains(stdout.String(), "INTERRUPTED") {
		t.Errorf("report: %s", &stdout)
	}
	if left, err := os.ReadDir(temp); err != nil || len(left) > 0 {
		t.Errorf("left behind: %v, %v", left, err)
	}
}
