package demo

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

	"charm.land/lipgloss/v2"
	"github.com/charmbracelet/x/ansi"

	"redoubt/admin/monitor"
	"redoubt/lab/cluster"
	"redoubt/server/status"
)

var update = flag.Bool("update", false, "rewrite the screens in testdata")

var noon = time.Date(2026, 11, 30, 12, 0, 0, 0, time.UTC)

// cast returns a cluster whose leader is n1.
func cast(nodes int) Look {
	var l Look
	l.PerSecond = map[string]int{}
	for i := 1; i <= nodes; i++ {
		id := fmt.Sprint("n", i)
		l.Nodes = append(l.Nodes, NodeLook{id, fmt.Sprintf("127.0.0.1:%d", 20000+i), Up})
		l.Members = append(l.Members, monitor.Member{ID: id, Role: "follower", Voter: true, Figures: &monitor.Figures{
			Page: &status.Page{Term: 3, First: 1, Last: 12345, Commit: 12344, Applied: 12344, Ready: true},
		}})
		l.PerSecond[id] = 40
	}
	l.Members[0].Role = monitor.RoleLeader
	l.Leader, l.Quorum, l.MembersUp = "n1", true, nodes
	l.Confirmed, l.Refused, l.Unknown, l.LongestGap = 12012, 6, 2, 187*time.Millisecond
	for i := range 200 {
		l.Curve = append(l.Curve, math.Round(20+6*math.Sin(float64(i)/4)))
	}
	return l
}

func (l *Look) die(i int, state State) {
	l.Nodes[i].State = state
	l.Members[i].Figures = nil
	l.PerSecond[l.Nodes[i].ID] = 0
}

// scenes returns screens of the story with five nodes.
func scenes() map[string]*scene {
	s := &Stage{Cluster: &cluster.Cluster{}}
	for _, n := range cast(5).Nodes {
		s.Cluster.Nodes = append(s.Cluster.Nodes, &cluster.Node{ID: n.ID, Addr: n.Addr})
	}
	at := func(step, act int, nodes int) *scene {
		return &scene{story: s.Story(), step: step, act: act, selected: "n1", look: cast(nodes)}
	}
	said := func(sc *scene, level monitor.Level, text string) {
		sc.events = append(sc.events, monitor.Event{At: noon.Add(time.Duration(len(sc.events)) * 137 * time.Millisecond), Level: level, Text: text})
	}
	all := map[string]*scene{}

	start := at(0, 0, 5)
	start.look.Curve = start.look.Curve[:12]
	said(start, monitor.LevelInfo, "n1 leads in term 3")
	all["start"] = start

	killed := at(1, 0, 5)
	killed.running, killed.runningFor = "kill the leader", 1200*time.Millisecond
	killed.look.die(0, Down)
	killed.look.Leader, killed.look.Members[2].Role = "", monitor.RoleCandidate
	killed.look.Curve = append(killed.look.Curve, 0, 0, 0)
	said(killed, monitor.LevelInfo, "n1 leads in term 3")
	said(killed, monitor.LevelWarn, "n1 was killed: SIGKILL to process 4711")
	all["killed"] = killed

	split := at(3, 1, 5)
	split.result = "n3 leads the majority. The longest time without a confirmed write was 189 ms. n1, the old leader, replies CLUSTERDOWN: the write was not executed."
	split.selected = "n2"
	for i := range 2 {
		split.look.Nodes[i].State, split.look.Members[i].Role = Cut, monitor.RoleCandidate
		split.look.Members[i].Lag, split.look.Members[i].Ready = 754, false
		split.look.Members[i].NotReady = []string{"leader: none known"}
	}
	split.look.Members[2].Role = monitor.RoleLeader
	for i := range 8 {
		said(split, monitor.LevelInfo, fmt.Sprintf("n%d leads in term %d", i%5+1, i+1))
	}
	said(split, monitor.LevelWarn, "n1> SET side minority   (error) CLUSTERDOWN No leader with a majority can be reached; the command was not executed")
	all["split"] = split

	joining := at(5, 0, 6)
	joining.running, joining.runningFor = "add a node", 300*time.Millisecond
	joining.look.Members[5].Role, joining.look.Members[5].Lag = "joining", 7311
	joining.look.PerSecond["n6"] = 0
	said(joining, monitor.LevelInfo, "n6 is started with an empty disk and --join")
	said(joining, monitor.LevelInfo, "n6: a member of the cluster")
	said(joining, monitor.LevelInfo, "n6: joining, with 5,034 of 12,345 entries")
	all["joining"] = joining

	proof := at(6, 0, 5)
	proof.over = true
	proof.result = "Proved. 16,706 confirmed writes, read through each of 5 nodes: all are there. 1 refused: none is there. 5 with unknown outcome: 3 took effect. All states have the same hash, 0e4b507b6b09fc1e."
	for i := range proof.look.Members {
		proof.look.Members[i].Figures.Page.First = 12001
		proof.look.Members[i].Figures.Page.Snapshot = 12000
	}
	all["proof"] = proof

	failed := at(6, 0, 9)
	failed.failed, failed.look.Quorum = true, false
	failed.result = errors.New("the proof has failed: demo:n1:0000017 was confirmed and is not there, read through n1; " +
		strings.Repeat("demo:n1:0000018 was confirmed and is not there, read through n1; ", 9)).Error()
	failed.look.die(8, Paused)
	failed.look.Confirmed, failed.look.Refused, failed.look.Unknown, failed.look.LongestGap = 123456789, 123456, 1234, time.Hour
	for _, m := range failed.look.Members[:8] {
		m.Term, m.First, m.Page.Last, m.Commit, m.Lag = 123456, 123456789012, 123456789012, 123456789012, 1234567
	}
	said(failed, monitor.LevelInfo, strings.Repeat("a long word ", 30))
	all["failed"] = failed
	return all
}

// TestFrames compares whole screens with the files in testdata.
func TestFrames(t *testing.T) {
	for name, s := range scenes() {
		for _, size := range []struct{ width, height int }{{80, 24}, {120, 35}} {
			t.Run(fmt.Sprintf("%s %dx%d", name, size.width, size.height), func(t *testing.T) {
				path := filepath.Join("testdata", fmt.Sprintf("%s-%dx%d.txt", name, size.width, size.height))
				got := ansi.Strip(s.frame(size.width, size.height)) + "\n"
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

// Only the sixteen colours of the terminal may be used.
func TestColours(t *testing.T) {
	s := scenes()["split"]
	frame := s.frame(120, 35)
	for _, want := range []string{"\x1b[32m", "\x1b[31m", "\x1b[33m", "\x1b[36m"} {
		if !strings.Contains(frame, want) {
			t.Errorf("no %q", want)
		}
	}
	if strings.Contains(frame, "[38;") {
		t.Error("another colour than the sixteen of the terminal")
	}
}

// For each scene and size of the terminal, the frame must have the right height, and no line may be
// too wide.
func TestFramesFit(t *testing.T) {
	for name, s := range scenes() {
		for _, width := range []int{1, 20, 79, 80, 99, 100, 140, 250} {
			for _, height := range []int{1, 3, 10, 24, 45, 100} {
				lines := strings.Split(s.frame(width, height), "\n")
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

// At 80x24, the texts of the story, the results and the keys must not be cut.
func TestTextsFit(t *testing.T) {
	for _, line := range keyLines {
		if w := lipgloss.Width(line); w > 80 {
			t.Errorf("%d columns: %s", w, line)
		}
	}
	s := &Stage{Cluster: &cluster.Cluster{}}
	for i := range 9 {
		s.Cluster.Nodes = append(s.Cluster.Nodes, &cluster.Node{ID: fmt.Sprint("n", i+1), Addr: "127.0.0.1:32767"})
	}
	for _, step := range s.Story() {
		if lines := paragraphs(step.After, 76); len(lines) > storyLines-2 {
			t.Errorf("%s: %d lines afterwards", step.Title, len(lines))
		}
		for i, act := range step.Acts {
			room := storyLines
			if i > 0 {
				room -= 3 // for the result of the last act
			}
			if lines := paragraphs(act.Text, 76); len(lines) > room {
				t.Errorf("%s: %d lines: %q", step.Title, len(lines), lines)
			}
			for _, line := range paragraphs(act.Text, 76) {
				if lipgloss.Width(line) > 78 {
					t.Errorf("%s: too wide: %q", step.Title, line)
				}
			}
		}
	}
}
