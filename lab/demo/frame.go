package demo

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"charm.land/lipgloss/v2"

	"redoubt/admin/monitor"
	"redoubt/admin/screen"
	"redoubt/admin/watch"
	"redoubt/internal/humanize"
	"redoubt/server/status"
)

// scene is the content of a screen.
type scene struct {
	look     Look
	events   []monitor.Event // oldest first
	selected string          // ID of a node

	story      []Step
	step, act  int    // the next act of Enter
	over       bool   // the last act has succeeded once
	result     string // of the last act
	failed     bool   // the last act failed; result is the error
	running    string // name of the current act; "" = none
	runningFor time.Duration
}

const (
	// storyLines are reserved for the text, so that the lines below do not move.
	storyLines     = 6
	wideStoryLines = 5
	wideScreen     = 100
	maxTextWidth   = 110
	minEvents      = 2
	// lagToSee is the largest lag that is not highlighted. Small values are normal, because the nodes
	// are not asked at the same moment.
	lagToSee = 50
)

// keyLines explains the keys. It is always visible.
var keyLines = [...]string{
	" select a node with 1-9 or ↑↓, then   k kill/start   r restart   t make leader",
	" z freeze/thaw   p cut off/heal   enter continues   q ends the demo",
}

// next returns what happens next and what to watch, and what Enter does.
func (s *scene) next() (text, button string) {
	step := s.story[s.step]
	switch {
	case s.over:
		return farewell, "prove it again"
	case s.act == len(step.Acts):
		return step.After, "go on: " + s.story[s.step+1].Title
	}
	return step.Acts[s.act].Text, step.Acts[s.act].Button
}

// frame draws the scene in height lines, none of them wider than width.
func (s *scene) frame(width, height int) string {
	lines := []string{s.heading(width)}
	if height >= 24 {
		lines = append(lines, "")
	}
	lines = append(lines, " "+screen.Bold.Render(s.story[s.step].Title))
	lines = slices.Concat(lines, s.text(width), s.look.table(width, s.selected), []string{s.look.writes(width)})
	footer := []string{s.prompt(), screen.Faint.Render(keyLines[0]), screen.Faint.Render(keyLines[1])}
	free := height - len(lines) - len(footer)
	if rows := min(free-minEvents, max(1, free/3), 8); rows > 0 {
		// A zero is a dot, so that gaps are easy to see.
		for _, line := range screen.Bars(s.look.Curve, screen.Highest(width-3, s.look.Curve), width-3, rows, '·') {
			lines = append(lines, "  "+screen.Rate.Render(line))
		}
		free -= rows
	}
	if roomy := free > minEvents+2; roomy {
		lines = append(lines, "")
		free--
	}
	for _, e := range screen.Last(s.events, free) {
		text := "  " + e.Text
		if e.Level != monitor.LevelInfo {
			text = screen.Warning.Render("▲ " + e.Text)
		}
		lines = append(lines, " "+screen.Faint.Render(e.At.Format(eventTime))+" "+text)
	}
	return screen.Frame(width, height, lines, footer...)
}

// heading has the state of the cluster and the current step.
func (s *scene) heading(width int) string {
	number, steps := s.step+1, len(s.story)
	left := " redoubt demo   "
	dots := strings.Repeat("●", number) + strings.Repeat("○", steps-number)
	right := fmt.Sprintf("  %s  %d of %d ", dots, number, steps)
	level, verdict := s.look.Verdict()
	style, mark := watch.Style(level, "●")
	room := max(1, width-lipgloss.Width(left+right))
	return screen.Faint.Render(left) + style.Render(screen.Pad(mark+" "+verdict, room)) + screen.Faint.Render(right)
}

// text has the result of the last act, and the text of the next one.
func (s *scene) text(width int) (lines []string) {
	room := storyLines
	if width >= wideScreen {
		room = wideStoryLines
	}
	width = min(width-4, maxTextWidth)
	if s.result != "" {
		sign, style := "✓ ", screen.Good
		if s.failed {
			sign, style = "✖ ", screen.Bad
		}
		for _, line := range paragraphs(s.result, width-2) {
			lines = append(lines, " "+style.Render(sign+line))
			sign = "  "
		}
	}
	text, _ := s.next()
	for _, line := range paragraphs(text, width) {
		lines = append(lines, " "+line)
	}
	return append(lines, make([]string, room)...)[:room]
}

func (s *scene) prompt() string {
	if s.running != "" {
		spinner := []rune("⠋⠙⠹⠸⠼⠴⠦⠧⠇⠏")
		spin := spinner[int(s.runningFor/spinLength)%len(spinner)]
		return " " + screen.Warning.Render(fmt.Sprintf("%c %s …", spin, s.running))
	}
	_, button := s.next()
	return " " + lipgloss.NewStyle().Reverse(true).Render(" enter ") + " " + screen.Bold.Render(button)
}

// table returns a header and a line for each node.
func (l *Look) table(width int, selected string) []string {
	lines := []string{screen.Faint.Render(" " + l.cells(NodeLook{}).On(width).Header())}
	for _, n := range l.Nodes {
		sign, row := " ", l.cells(n).On(width)
		if n.ID == selected {
			sign, row[0].Style = "▸", screen.Bold
		}
		lines = append(lines, sign+row.Line())
	}
	return lines
}

// cells returns the row of a node. The narrowest row needs 77 columns.
func (l *Look) cells(n NodeLook) screen.Row {
	m := l.Member(n.ID)
	answers := m != nil && m.Figures != nil
	if !answers {
		m = &monitor.Member{Role: humanize.Unknown, Figures: &monitor.Figures{Page: &status.Page{}}}
	}
	figure := func(value uint64) string {
		if !answers {
			return humanize.Unknown
		}
		return humanize.Digits(value, 7)
	}
	var state, role, lag lipgloss.Style
	if n.State != Up {
		state = screen.Bad
	}
	switch m.Role {
	case monitor.RoleLeader:
		role = screen.Good.Bold(true)
	case monitor.RoleCandidate:
		role = screen.Warning
	}
	if m.Lag > lagToSee {
		lag = screen.Warning
	}
	return screen.Row{
		{Title: "node", Width: 4, Left: true, Text: n.ID},
		{Title: "address", Width: 15, From: wideScreen, Left: true, Text: n.Addr},
		{Title: "state", Width: 7, Left: true, Text: string(n.State), Style: state},
		{Title: "role", Width: 9, Left: true, Text: m.Role, Style: role},
		{Title: "term", Width: 4, Text: figure(m.Term)},
		{Title: "first", Width: 7, Text: figure(m.First)},
		{Title: "last", Width: 7, Text: figure(m.Last)},
		{Title: "commit", Width: 7, Text: figure(m.Commit)},
		{Title: "applied", Width: 7, Text: figure(m.Applied)},
		{Title: "lag", Width: 6, Text: figure(m.Lag), Style: lag},
		{Title: "snapshot", Width: 8, From: wideScreen, Text: figure(m.Snapshot)},
		{Title: "writes/s", Width: 8, Text: fmt.Sprint(l.PerSecond[n.ID])},
	}
}

// writes has the counts of the clients.
func (l *Look) writes(width int) string {
	total := 0
	for _, n := range l.PerSecond {
		total += n
	}
	return "  " + screen.Row{
		{Title: "confirmed", Width: 10, Text: humanize.Comma(l.Confirmed), Style: screen.Good},
		{Title: "refused", Width: 6, Text: humanize.Comma(l.Refused)},
		{Title: "unknown", Width: 5, Text: humanize.Comma(l.Unknown)},
		{Title: "longest gap", Width: 8, Text: short(l.LongestGap)},
		{Title: "a second", Width: 6, From: wideScreen, Text: fmt.Sprint(total)},
	}.On(width).Facts()
}
