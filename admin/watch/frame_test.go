package watch

import (
	"errors"
	"flag"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"redoubt/admin/monitor"
	"redoubt/admin/monitor/monitortest"
	"redoubt/internal/slow"

	"charm.land/lipgloss/v2"
	"github.com/charmbracelet/x/ansi"
)

var update = flag.Bool("update", false, "update the screens in testdata")

// scenes returns histories of different clusters.
func scenes() map[string]*history {
	scenes := map[string]*history{}
	play := func(name string, w *monitortest.Cluster, steps ...func()) {
		h := &history{}
		h.Add(w.Snapshot())
		for _, step := range steps {
			step()
			h.Add(w.Snapshot())
		}
		scenes[name] = h
	}
	busy := func(w *monitortest.Cluster) []func() {
		var steps []func()
		for i := range 90 {
			steps = append(steps, func() {
				w.Second(uint64(4000 + 3000*math.Sin(float64(i)/9)))
				for _, n := range w.Nodes {
					n.LatencyP99Us = int64(2000 + 1500*math.Cos(float64(i)/5))
					n.Last, n.Commit, n.Applied = n.Last+4000, n.Commit+4000, n.Applied+4000
				}
				w.Node(3).Applied = w.Node(3).Commit - 17
			})
		}
		return steps
	}
	w := monitortest.Three()
	play("healthy", w, busy(w)...)

	w = monitortest.Three()
	play("down", w, append(busy(w), func() { w.Second(900); w.Dies(1); w.Leads(2, 8); w.Dies(1) }, func() { w.Second(1000) })...)

	w = monitortest.Three()
	play("election", w, append(busy(w), func() {
		w.Second(0)
		w.Leads(0, 8)
		w.Dies(1)
		w.Node(2).Role = "candidate"
	})...)

	w = monitortest.Three()
	play("gone", w, func() { w.Second(700) }, func() { w.Second(0); w.Dies(1); w.Dies(2); w.Dies(3) }, func() { w.Second(0) })

	w = monitortest.Three()
	w.Nodes = append(w.Nodes, monitortest.NewNode(4), monitortest.NewNode(5))
	for _, n := range w.Nodes {
		n.Term, n.Commit, n.Applied, n.Last = 123456, 987654321012, 987654321012, 987654321012
		n.UptimeSeconds, n.DiskFreeBytes, n.CommandsTotal = 400*86400, 1<<50, math.MaxInt64
		n.MemoryUsedBytes, n.MemoryMaxBytes, n.Keys, n.ConnectedClients = 1023<<30, 2<<40, 1e9, 1e6
		n.LatencyP50Us, n.LatencyP99Us = 999_900, 6_553_600
	}
	w.Node(5).Node, w.Node(5).Learner, w.Node(5).Role = "a-very-long-node-name", true, "learner"
	w.Node(4).Err = errors.New("a very long error that no line of a terminal has room for " + strings.Repeat("and more ", 30))
	play("extremes", w, func() { w.Second(1234567890) })

	h := &history{}
	for i := range 3 {
		h.Add(monitor.Snapshot{At: monitortest.Start.Add(time.Duration(i) * time.Second), Members: []monitor.Member{
			{Addr: "redoubt.example.com:6379", Role: monitor.RoleUnreachable, Error: "no such host"}}})
	}
	scenes["never"] = h
	return scenes
}

var sizes = []struct{ width, height int }{{80, 24}, {140, 40}}

// TestFrames compares whole screens with those of testdata.
func TestFrames(t *testing.T) {
	for name, h := range scenes() {
		for _, size := range sizes {
			t.Run(fmt.Sprintf("%s %dx%d", name, size.width, size.height), func(t *testing.T) {
				path := filepath.Join("testdata", fmt.Sprintf("%s-%dx%d.txt", name, size.width, size.height))
				got := ansi.Strip(h.Frame(viewport{
					Width: size.width, Height: size.height, At: h.Last.At.Add(400 * time.Millisecond), Interval: time.Second,
				})) + "\n"
				if *update {
					if err := os.WriteFile(path, []byte(got), 0o644); err != nil {
						t.Fatal(err)
					}
				}
				want, err := os.ReadFile(path)
				if err != nil {
					t.Fatal(err)
				}
				if got != string(want) {
					t.Errorf("the screen is\n%s\nwant\n%s", got, want)
				}
			})
		}
	}
}

// TestFramesFit: a frame always has the height of the terminal, and no line is wider than the terminal.
func TestFramesFit(t *testing.T) {
	slow.Test(t)
	for name, h := range scenes() {
		for _, width := range []int{1, 20, 40, 79, 80, 99, 100, 117, 118, 128, 138, 140, 160, 168, 250} {
			for _, height := range []int{1, 2, 5, 10, 24, 45, 100} {
				for _, help := range []bool{false, true} {
					frame := h.Frame(viewport{Width: width, Height: height, At: h.Last.At, Interval: time.Second, Paused: help, Help: help})
					lines := strings.Split(frame, "\n")
					if len(lines) != height {
						t.Errorf("%s at %dx%d: %d lines", name, width, height, len(lines))
					}
					for _, line := range lines {
						if w := lipgloss.Width(line); w > width {
							t.Errorf("%s at %dx%d: %d columns: %s", name, width, height, w, line)
						}
					}
				}
			}
		}
	}
}

// TestNothingMoves: the position of a value does not depend on the other values.
func TestNothingMoves(t *testing.T) {
	for _, size := range sizes {
		var at map[string]int
		for _, name := range []string{"healthy", "election", "down", "gone"} {
			lines := strings.Split(ansi.Strip(scenes()[name].Frame(viewport{Width: size.width, Height: size.height, At: monitortest.Start, Interval: time.Second})), "\n")
			places := map[string]int{}
			for _, word := range []string{"quorum", "leader ", "term ", "keys", "memory", "clients", "what happened", "q quit"} {
				for row, line := range lines {
					if column := strings.Index(line, word); column >= 0 {
						// Dashes have several bytes, so count columns.
						places[word] = row*1000 + lipgloss.Width(line[:column])
						break
					}
				}
			}
			if at == nil {
				at = places
			}
			for word, place := range at {
				if places[word] != place {
					t.Errorf("%d columns, %s: %q is at %d, was at %d", size.width, name, word, places[word], place)
				}
			}
		}
	}
}

// TestHeaderFits: the header is never wider than the terminal.
func TestHeaderFits(t *testing.T) {
	for width := 80; width <= 250; width++ {
		line, _ := header(width)
		if got := lipgloss.Width(line); got > width {
			t.Errorf("the header takes %d of %d columns", got, width)
		}
	}
}
