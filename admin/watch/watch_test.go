package watch

import (
	"bytes"
	"context"
	"io"
	"strings"
	"testing"
	"time"

	"redoubt/admin/monitor"
	"redoubt/admin/monitor/monitortest"
)

// TestKeys presses keys and checks the screen.
func TestKeys(t *testing.T) {
	w := monitortest.Three()
	m := &watcher{collect: w.Snapshot, screen: viewport{Interval: time.Second}}
	screen := func() string { return m.Frame(80, 24) }
	press := m.Press
	poll := func() {
		if job := m.Poll(); job != nil {
			job()()
		}
	}
	if !strings.Contains(screen(), "asking the members") {
		t.Errorf("before the first answer the screen is %q", screen())
	}
	poll()
	if !strings.Contains(screen(), "healthy") {
		t.Errorf("after it the screen is %q", screen())
	}
	press("?")
	if !strings.Contains(screen(), "what it means") {
		t.Errorf("? does not explain: %q", screen())
	}
	press("?")
	if !strings.Contains(screen(), "what happened") {
		t.Errorf("a second ? does not end it: %q", screen())
	}

	press("p")
	m.screen.At = monitortest.Start
	paused := screen()
	w.Dies(3)
	poll()
	if !strings.Contains(paused, "PAUSED   every 1s   12:00:0") || screen() != paused {
		t.Errorf("p does not stop the screen: %q, then %q", paused, screen())
	}
	press("p")
	poll()
	if strings.Contains(screen(), "PAUSED") || !strings.Contains(screen(), "n3 does not answer") {
		t.Errorf("a second p does not go on: %q", screen())
	}
}

// TestWatchEnds: the end of the context ends the program without an error.
func TestWatchEnds(t *testing.T) {
	ctx, cancel := context.WithCancel(context.Background())
	collect := func() monitor.Snapshot {
		cancel()
		return monitortest.Three().Snapshot()
	}
	in, _ := io.Pipe()
	var out bytes.Buffer
	if err := Run(ctx, collect, 100*time.Millisecond, in, &out); err != nil {
		t.Error(err)
	}
}

func TestWriteJSONEndsWithItsReader(t *testing.T) {
	out, in := io.Pipe()
	out.Close()
	if err := WriteJSON(context.Background(), monitortest.Three().Snapshot, time.Millisecond, in); err != io.ErrClosedPipe {
		t.Errorf("writing to a closed pipe: %v", err)
	}
}
