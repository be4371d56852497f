package main

import (
	"bytes"
	"context"
	"strings"
	"testing"
)

// A variable that the shell does not know must not choose another cluster, or allow the loss of keys.
func TestEmptyValuesThatCouldLoseData(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel() // a command that accepts its flags must not wait for a node
	for _, line := range []string{
		"import dump.rdb --replace=",
		"import --backup b --replace=",
		"import dump.rdb --replace --addr=",
		"follow --to redis://127.0.0.1:1 --replace=name --addr=",
		"member remove nobody --addr=",
	} {
		var out bytes.Buffer
		if code := dispatch(ctx, strings.Fields(line), &out, &out); code != exitUsage || !strings.Contains(out.String(), "the value is empty") {
			t.Errorf("%s: exit code %d: %s", line, code, &out)
		}
	}
}
