package main

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"

	"redoubt/lab/chaos"
)

func TestChaosUsage(t *testing.T) {
	for _, args := range []string{
		"--rounds 0", "--nodes 2", "--nodes 10", "--round 1ms", "--canary bird", "--faults meteor",
		"--netns --faults slow,lossy", "--link-delay -1ms", "--netns --link-delay 5ms", "--no-such", "extra",
		"--soak lab/apps --cold",
	} {
		var stdout, stderr bytes.Buffer
		if code := runCommand(t.Context(), "chaos", strings.Fields(args), &stdout, &stderr); code != exitUsage || stderr.Len() == 0 {
			t.Errorf("chaos %s: code %d, %q", args, code, &stderr)
		}
	}
}

func TestChaosPlan(t *testing.T) {
	var outputs [2]bytes.Buffer
	for i := range outputs {
		if code := runCommand(t.Context(), "chaos", strings.Fields("--plan --seed 7 --rounds 5"), &outputs[i], &outputs[i]); code != exitOK {
			t.Fatalf("code %d: %s", code, &outputs[i])
		}
	}
	var plan []chaos.Round
	if err := json.Unmarshal(outputs[0].Bytes(), &plan); err != nil || len(plan) != 5 || outputs[0].String() != outputs[1].String() {
		t.Errorf("%v, %d rounds", err, len(plan))
	}
}

func TestChaosLineFitsATerminal(t *testing.T) {
	report := &chaos.Report{Availability: chaos.Availability{Share: 0.987}}
	for _, c := range []struct {
		at   chaos.Progress
		want string
	}{
		{chaos.Progress{Round: 1, Rounds: 4, Faults: "slow"}, "[····················] 1/4  0 violations, available 98.7 %  slow"},
		{chaos.Progress{Round: 2, Rounds: 4, Done: true, Faults: "deafen-leader + cut-off-leader"},
			"[██████████··········] 2/4  0 violations, available 98.7 %  deafen-leader + cu…"},
	} {
		c.at.Report = report
		if got := chaosLine(c.at); got != c.want {
			t.Errorf("%q, want %q", got, c.want)
		}
	}
}
