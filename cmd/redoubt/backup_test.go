package main

import (
	"bytes"
	"context"
	"strings"
	"testing"
)

// TestBackupUsage checks that wrong usage is reported before anything happens.
func TestBackupUsage(t *testing.T) {
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	dir := t.TempDir()
	for line, want := range map[string]string{
		"backup":                  "backup needs --to PLACE",
		"backup --to x --keep 7w": `"7w" is not an age such as 7d or 12h, or a number of full states`,
		"backup list":             "backup list needs a PLACE",
		"backup verify " + dir:    "there is no backup in " + dir,
		"backup verify s3:///x":   "s3:// needs the name of a bucket",
		"restore --from x":        "restore needs --from, --data-dir, --id and --announce",
		"restore --from x --data-dir d --id n --announce h:1 --until noon": "neither an index nor a time",
		"import --backup x --replace --until noon":                         "neither an index nor a time",
		"import --backup x --replace --until=":                             "neither an index nor a time",
	} {
		var out bytes.Buffer
		if code := dispatch(ctx, strings.Fields(line), &out, &out); code == exitOK || !strings.Contains(out.String(), want) {
			t.Errorf("redoubt %s: code %d: %s", line, code, &out)
		}
	}
}
