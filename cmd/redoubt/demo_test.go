package main

import (
	"bytes"
	"strings"
	"testing"
)

func TestDemoUsage(t *testing.T) {
	for args, want := range map[string]string{
		"":                 "demo needs a terminal",
		"--nodes 2 --auto": "--nodes must be between 3 and 9",
		"--nodes 10":       "--nodes must be between 3 and 9",
		"--speed 0 --auto": "--speed must be more than 0",
		"--speed x":        `--speed: expected a float but got "x"`,
		"extra":            `demo takes no argument "extra"`,
	} {
		var stdout, stderr bytes.Buffer
		if code := runCommand(t.Context(), "demo", strings.Fields(args), &stdout, &stderr); code != exitUsage || !strings.Contains(stderr.String(), want) {
			t.Errorf("demo %s: code %d, %q", args, code, &stderr)
		}
	}
}
