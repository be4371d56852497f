package main

import (
	"bytes"
	"strings"
	"testing"
)

func TestDevUsage(t *testing.T) {
	for args, want := range map[string]string{
		"--port 60000":           "--port 60000: the highest port that follows from it",
		"--port 55534 --nodes 3": "--port 55534",
		"--port -1":              "--port -1",
		"--nodes 0":              "--nodes must be between 1 and 9",
		"now":                    `dev takes no argument "now"`,
	} {
		var out, errs bytes.Buffer
		if code := runCommand(t.Context(), "dev", strings.Fields(args), &out, &errs); code != exitUsage || !strings.Contains(errs.String(), want) {
			t.Errorf("%s: code %d, %s%s", args, code, &out, &errs)
		}
	}
}
