package e2e

import (
	"context"
	"os/exec"
	"strings"
	"testing"
	"time"
)

// The limit is checked before any file is opened.
func TestServeWithTooFewOpenFiles(t *testing.T) {
	t.Parallel()
	dir := t.TempDir() + "/data"
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	out, err := exec.CommandContext(ctx, "sh", "-c", `ulimit -n 100 && exec "$0" serve --data-dir "$1"`, program, dir).CombinedOutput()
	exit, ok := err.(*exec.ExitError)
	if !ok || exit.ExitCode() != exitUsage || !strings.Contains(string(out), "the limit of 100 open files") {
		t.Errorf("%v: %s", err, out)
	}
}
