package main

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"redoubt/bench"
)

func TestBenchArguments(t *testing.T) {
	nobody := nowhere
	dir := t.TempDir()
	page := filepath.Join(dir, "page.md")
	if err := os.WriteFile(page, []byte("no place\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct {
		args string
		code int
		says string
	}{
		{"--help", exitOK, "ping, get, set"},
		{"--nonsense", exitUsage, "nonsense"},
		{"extra", exitUsage, "no argument"},
		{"--commands fly", exitUsage, "there are ping"},
		{"--value-bytes many", exitUsage, "neither a number nor a range"},
		{"--fill perhaps", exitUsage, "must be true, 1, yes, false, 0 or no"},
		{"--zipf 0.5 --pipeline 0", exitUsage, "pipeline 0"},
		{"--addr " + nobody, exitError, "connection refused"},
		{"--addr " + nobody + " --compat", exitError, "connection refused"},
		{"suite --help", exitOK, "Usage: redoubt bench suite"},
		{"suite extra", exitUsage, "no argument"},
		{"suite --rounds 0", exitUsage, "at least 1"},
		{"suite --redis-server /does/not/exist", exitUsage, "no such file"},
		{"suite --report /does/not/exist", exitError, "no such file"},
		{"suite --report " + page, exitError, "no place for the report"},
	} {
		var out, errs bytes.Buffer
		code := runCommand(t.Context(), "bench", strings.Fields(tt.args), &out, &errs)
		if text := out.String() + errs.String(); code != tt.code || !strings.Contains(text, tt.says) {
			t.Errorf("bench %s: code %d, %.300q", tt.args, code, text)
		}
	}
}

func TestBenchHelpFitsATerminal(t *testing.T) {
	for _, args := range []string{"--help", "suite --help"} {
		var help bytes.Buffer
		runCommand(t.Context(), "bench", strings.Fields(args), &help, &help)
		for line := range strings.Lines(help.String()) {
			if n := len([]rune(strings.TrimRight(line, "\n"))); n > 80 {
				t.Errorf("%d columns: %s", n, line)
			}
		}
	}
}

// A terminal shows one line, which is updated. Other outputs get several lines.
func TestBenchProgress(t *testing.T) {
	points := []bench.Point{{Seconds: -1}, {Seconds: 5, OKPerSecond: 1234, P50: 100, P99: 200}, {Seconds: 7}, {Seconds: 10, OKPerSecond: 1000, Errors: 2, Uncertain: 1}}
	var terminal, file bytes.Buffer
	o := bench.DefaultOptions()
	for _, w := range []*bytes.Buffer{&terminal, &file} {
		p := newBenchProgress(w, &o)
		p.terminal = w == &terminal
		for _, at := range points {
			p.show(at)
		}
		p.end()
	}
	lines := strings.Split(terminal.String(), "\r\x1b[K")
	if len(lines) != 6 || !strings.Contains(lines[1], "warming up") || !strings.HasPrefix(lines[2], "[██████████··········]   5.0 s        1234/s") ||
		!strings.HasSuffix(lines[3], "0/s  p50     –  p99     –") ||
		!strings.HasPrefix(lines[4], "[████████████████████]") || !strings.HasSuffix(lines[4], "3 errors") || lines[5] != "" {
		t.Errorf("%q", lines)
	}
	if text := file.String(); !strings.HasPrefix(text, "warming up\n") || strings.ContainsAny(text, "\r\x1b") {
		t.Errorf("%q", text)
	}
}
