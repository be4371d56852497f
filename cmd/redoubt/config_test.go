package main

import (
	"bytes"
	"strings"
	"testing"

	"redoubt/server/config"
)

func TestHelpFitsATerminal(t *testing.T) {
	var b bytes.Buffer
	dispatch(t.Context(), []string{"help", "serve"}, &b, &b)
	for line := range strings.Lines(b.String()) {
		if n := len([]rune(strings.TrimRight(line, "\n"))); n > 80 {
			t.Errorf("%d columns: %s", n, line)
		}
	}
	for _, s := range config.Rows() {
		if !strings.Contains(b.String(), "--"+s.Name+" ") {
			t.Errorf("--%s is not in the help text", s.Name)
		}
	}
}
