package monitor

import (
	"bytes"
	"context"
	"io"
	"strings"
	"testing"
	"time"
)

// TestKeys presses keys and checks the screen.
func TestKeys(t *testing.T) {
	w := three()
	m := &watcher{collect: w.snapshot, screen: Screen{Interval: time.Second}}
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
	m.screen.At = start
	paused := screen()
	w.dies(3)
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
	first := listen(t, func() string { cancel(); return pageOf(three().node(1)) })
	c := &Collector{Seeds: []string{first.addr()}, Timeout: time.Second}
	in, _ := io.Pipe()
	var out bytes.Buffer
	if err := Watch(ctx, c, 100*time.Millisecond, in, &out); err != nil {
		t.Error(err)
	}
}

func TestWriteJSONEndsWithItsReader(t *testing.T) {
	first := listen(t, func() string { return pageOf(three().node(1)) })
	c := &Collector{Seeds: []string{first.addr()}, Timeout: time.Second}
	out, in := io.Pipe()
	out.Close()
	if err := WriteJSON(context.Background(), c, time.Millisecond, in); err != io.ErrClosedPipe {
		t.Errorf("writing to a closed pipe: %v", err)
	}
}
