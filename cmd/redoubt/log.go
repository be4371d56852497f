package main

import (
	"context"
	"io"
	"log/slog"
	"os"
	"time"

	"github.com/charmbracelet/x/term"

	"redoubt/server/config"
)

// openLog returns the log of a node and its output, which the caller must close.
func openLog(c *config.Settings, stderr io.Writer) (*slog.Logger, *output) {
	asText := c.LogFormat == "text" || c.LogFormat == "auto" && isTerminal(stderr)
	direct := newLogger(c, stderr, asText)
	out := newOutput(stderr, func(lines int) error {
		const text = "lines of the log are missing here: standard error did not take them"
		r := slog.NewRecord(time.Now(), slog.LevelWarn, text, 0)
		r.Add("event", "log", "lines", lines)
		return direct.Handler().Handle(context.Background(), r)
	})
	return newLogger(c, out, asText), out
}

func newLogger(c *config.Settings, w io.Writer, asText bool) *slog.Logger {
	opts := &slog.HandlerOptions{Level: c.Leveler()}
	var h slog.Handler = slog.NewJSONHandler(w, opts)
	if asText {
		h = slog.NewTextHandler(w, opts)
	}
	return slog.New(h).With("node", c.ID)
}

func isTerminal(w any) bool {
	f, ok := w.(*os.File)
	return ok && term.IsTerminal(f.Fd())
}
