package main

import (
	"strings"
	"testing"
)

func TestResetUserRefusals(t *testing.T) {
	dir := t.TempDir()
	say(t, exitUsage, "reset-user", "--data-dir", dir)
	say(t, exitUsage, "reset-user", "--data-dir", dir, "--user", "default")
	if out := say(t, exitError, "reset-user", "--data-dir", dir, "--user", "rescue"); !strings.Contains(out, "not a data directory") {
		t.Errorf("got %s", out)
	}
}
