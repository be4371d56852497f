package watch

import (
	"context"
	"encoding/json"
	"io"
	"time"

	"github.com/charmbracelet/x/ansi"

	"redoubt/admin/monitor"
	"redoubt/admin/screen"
)

// Source returns the present state of a cluster, as monitor.Collector.Collect does.
type Source func() monitor.Snapshot

// Run shows the cluster on the terminal until the user quits or ctx ends. It reads keys from in, which
// may be nil.
func Run(ctx context.Context, collect Source, interval time.Duration, in io.Reader, out io.Writer) error {
	t := screen.Terminal{Title: "redoubt watch", PollEvery: interval, DrawEvery: time.Second, Keys: in, Out: out}
	return t.Run(ctx, &watcher{collect: collect, screen: viewport{Interval: interval}})
}

// Once watches for one interval and returns a screen as plain text. answered is false if no member
// answers.
func Once(ctx context.Context, collect Source, interval time.Duration, width int) (text string, answered bool) {
	h, due := &history{}, time.After(interval)
	h.Add(collect())
	select {
	case <-due:
		h.Add(collect()) // rates need two
	case <-ctx.Done():
	}
	text = ansi.Strip(h.Frame(viewport{Width: width, At: time.Now(), Interval: interval}))
	return text + "\n", h.Last.MembersUp > 0
}

// line is one line of WriteJSON.
type line struct {
	monitor.Snapshot
	Events []monitor.Event `json:"events"` // since the previous line; never null
}

// WriteJSON writes one line of JSON for each interval until ctx ends.
func WriteJSON(ctx context.Context, collect Source, interval time.Duration, out io.Writer) error {
	h, due := &history{}, time.Tick(interval)
	for {
		events := append([]monitor.Event{}, h.Add(collect())...)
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

// watcher is the screen.Program of Run.
type watcher struct {
	collect Source
	history history
	screen  viewport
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
