package monitor

import (
	"context"
	"encoding/json"
	"io"
	"time"

	"github.com/charmbracelet/x/ansi"

	"redoubt/admin/screen"
)

// Watch shows the cluster on the terminal until the user quits or ctx ends. It reads keys from in, which
// may be nil.
func Watch(ctx context.Context, c *Collector, interval time.Duration, in io.Reader, out io.Writer) error {
	t := screen.Terminal{Title: "redoubt watch", PollEvery: interval, DrawEvery: time.Second, Keys: in, Out: out}
	return t.Run(ctx, &watcher{collect: c.Collect, screen: Screen{Interval: interval}})
}

// Once watches for one interval and returns a screen as plain text. answered is false if no member
// answers.
func Once(ctx context.Context, c *Collector, interval time.Duration, width int) (text string, answered bool) {
	h, due := &History{}, time.After(interval)
	h.Add(c.Collect())
	select {
	case <-due:
		h.Add(c.Collect()) // rates need two
	case <-ctx.Done():
	}
	text = ansi.Strip(h.Frame(Screen{Width: width, At: time.Now(), Interval: interval}))
	return text + "\n", h.Last.MembersUp > 0
}

// line is one line of WriteJSON.
type line struct {
	Snapshot
	Events []Event `json:"events"` // since the previous line; never null
}

// WriteJSON writes one line of JSON for each interval until ctx ends.
func WriteJSON(ctx context.Context, c *Collector, interval time.Duration, out io.Writer) error {
	h, due := &History{}, time.Tick(interval)
	for {
		events := append([]Event{}, h.Add(c.Collect())...)
		if err := json.NewEncoder(out).Encode(line{h.Last, events}); err != nil {
			return err
		}
		select {
		case <-due:
		case <-ctx.Done():
			return nil
		}
	}
}

// watcher is the screen.Program of Watch.
type watcher struct {
	collect func() Snapshot
	history History
	screen  Screen
}

func (w *watcher) Poll() screen.Job {
	if w.screen.Paused {
		return nil
	}
	return func() func() {
		s := w.collect()
		return func() { w.history.Add(s) }
	}
}

func (w *watcher) Press(key string) screen.Job {
	switch key {
	case "p", "space":
		w.screen.Paused = !w.screen.Paused
	case "?", "h":
		w.screen.Help = !w.screen.Help
	}
	return nil
}

func (w *watcher) Frame(width, height int) string {
	w.screen.Width, w.screen.Height = width, height
	if !w.screen.Paused {
		w.screen.At = time.Now()
	}
	if len(w.history.Ops) == 0 {
		return " asking the members …"
	}
	return w.history.Frame(w.screen)
}
