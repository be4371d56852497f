package main

import (
	"context"
	"strings"
	"testing"

	"redoubt/admin/transfer"
)

// TestInterruptionKeepsTheRemedy: a signal during the release leaves keys that do not expire.
func TestInterruptionKeepsTheRemedy(t *testing.T) {
	ctx, stop := context.WithCancel(t.Context())
	stop()
	var said strings.Builder
	out := transferOutput{stdout: &said, stderr: &said}
	out.exit(ctx, &transfer.Refusal{Text: "run redoubt follow --release"})
	if !strings.Contains(said.String(), "--release") || !strings.Contains(said.String(), "interrupted") {
		t.Errorf("got %q", &said)
	}
}
