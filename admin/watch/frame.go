package watch

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"charm.land/lipgloss/v2"

	"redoubt/admin/monitor"
	"redoubt/admin/screen"
	"redoubt/internal/humanize"
)

// history draws what it remembers.
type history struct{ monitor.History }

// viewport has the size and the settings for a frame.
type viewport struct {
	Width    int
	Height   int // 0 = as many lines as necessary
	At       time.Time
	Interval time.Duration
	Paused   bool
	Help     bool
}

const (
	minEvents      = 8 // lines that are reserved for events; charts only use the rest
	maxChartHeight = 8
	zeroBar        = '▁' // unlike an unknown point, a zero is visible
)

// Frame draws the history with Height lines that are at most Width columns wide.
func (h *history) Frame(s viewport) string {
	lines := slices.Concat(h.overview(s), []string{""}, h.memberLines(s), h.taskLines(), []string{""})
	free := s.Height - len(lines) - 3 // blank, heading, keys
	lines = append(append(lines, h.charts(s.Width, free-minEvents)...), "")
	if s.Help {
		lines = append(lines, help()...)
	} else {
		lines = append(lines, h.eventLines(s.Height-len(lines)-2)...)
	}
	if s.Height == 0 {
		return screen.Frame(s.Width, len(lines), lines)
	}
	return screen.Frame(s.Width, s.Height, lines, screen.Faint.Render(" q quit   p pause   ? help"))
}

// taskLines has a line for each load, transfer and backup that runs.
func (h *history) taskLines() (lines []string) {
	for _, m := range h.Last.Answering() {
		for _, task := range m.Tasks {
			lines = append(lines, fmt.Sprintf(" %s  %v", m.ID, task))
		}
	}
	return lines
}

// overview returns the lines about the whole cluster.
func (h *history) overview(s viewport) []string {
	last := &h.Last
	title := " redoubt   cluster " + screen.Pad(cmp.Or(last.ClusterID, "unknown"), min(32, max(8, s.Width-48)))
	right := fmt.Sprintf("every %s   %s ", s.Interval, s.At.Format(time.TimeOnly))
	if s.Paused {
		right = "PAUSED   " + right
	}
	title += strings.Repeat(" ", max(1, s.Width-lipgloss.Width(title)-lipgloss.Width(right))) + right

	level, verdict := last.Verdict()
	if !h.SilentSince.IsZero() {
		verdict = fmt.Sprintf("no member answers since %s (%s); trying again",
			h.SilentSince.Format(time.TimeOnly), humanize.Duration(s.At.Sub(h.SilentSince)))
	}
	style, mark := Style(level, "●")

	quorum, term := "unknown", humanize.Unknown
	keys, data, clients := humanize.Unknown, humanize.Unknown, humanize.Unknown
	if f := last.Leading(); f != nil {
		quorum, term = "no", humanize.Fit(last.Term, 8)
		keys, data = humanize.Fit(uint64(f.Keys), 9), humanize.Bytes(f.MemoryUsedBytes)
		if last.Quorum {
			quorum = "yes"
		}
		if f.MemoryMaxBytes > 0 {
			data += " of " + humanize.Bytes(f.MemoryMaxBytes)
		}
		total := 0
		for _, m := range last.Answering() {
			total += m.ConnectedClients
		}
		clients = humanize.Fit(uint64(total), 5)
	}
	raft := screen.Row{
		{Title: "members", Width: 11, Text: fmt.Sprintf("%d of %d up", last.MembersUp, len(last.Members))},
		{Title: "quorum", Width: 7, Text: quorum},
		{Title: "leader", Width: 12, Text: cmp.Or(last.Leader, "none")},
		{Title: "term", Width: 8, Text: term},
	}
	load := screen.Row{
		{Title: "ops/s", Width: 9, Text: humanize.Rate(newest(h.Ops))},
		{Title: "p99", Width: 5, Text: humanize.Latency(newest(h.LatencyUs))},
		{Title: "keys", Width: 9, Text: keys},
		{Title: "data", Width: 14, Text: data},
		{Title: "clients", Width: 5, Text: clients},
	}
	return []string{
		screen.Bold.Render(title),
		style.Bold(true).Render(" " + mark + " " + verdict),
		" " + raft.Facts() + " ",
		" " + load.Facts() + " ",
	}
}

// charts draws operations and latency side by side on a wide screen, otherwise one above the other. free
// is the number of lines for charts.
func (h *history) charts(width, free int) []string {
	ops := chart{name: "ops/s", points: h.Ops, heights: h.Ops, format: humanize.Rate, style: screen.Rate}
	p99 := chart{name: "p99 (log)", points: h.LatencyUs, format: humanize.Latency, style: screen.Latency}
	// The scale is logarithmic, so that one slow second does not flatten all others. It starts at the
	// shortest latency that a node can measure.
	for _, us := range h.LatencyUs {
		p99.heights = append(p99.heights, math.Log(max(us/50, 1)))
	}
	switch {
	case width < 40:
		return nil
	case width >= 100 && free >= 3:
		left, right := ops.draw((width-3)/2, free-1), p99.draw((width-3)/2, free-1)
		for i := range left {
			left[i] += " " + right[i]
		}
		return left
	case free >= 6:
		return append(ops.draw(width-2, free/2-1), p99.draw(width-2, free/2-1)...)
	}
	return []string{ops.line(width - 2), p99.line(width - 2)}
}

// chart is a curve with its name and scale.
type chart struct {
	name    string
	points  []float64
	heights []float64 // of the bars, one for each point
	format  func(float64) string
	style   lipgloss.Style
}

// bars draws the newest width points, and describes the highest of them.
func (c *chart) bars(width, height int) (lines []string, highest string) {
	lines = screen.Bars(c.heights, screen.Highest(width, c.heights), width, height, zeroBar)
	return lines, "highest " + c.format(screen.Highest(width, c.points))
}

// draw returns a title and at most height lines, all width columns wide.
func (c *chart) draw(width, height int) []string {
	bars, highest := c.bars(width-1, min(height, maxChartHeight))
	lines := []string{screen.Faint.Render(screen.Pad(" "+c.name+", "+highest, width))}
	for _, line := range bars {
		lines = append(lines, " "+c.style.Render(line))
	}
	return lines
}

// line draws the chart in one line: name, curve, highest value.
func (c *chart) line(width int) string {
	const name, scale = 10, 19
	bars, highest := c.bars(width-name-scale, 1)
	return " " + screen.Faint.Render(screen.Pad(c.name, name)) + c.style.Render(bars[0]) +
		screen.Faint.Render(screen.Pad("  "+highest, scale))
}

// eventLines returns a heading and the newest events, newest first.
func (h *history) eventLines(room int) []string {
	lines := []string{screen.Faint.Render(" what happened")}
	if room <= 0 {
		room = minEvents
	}
	for _, e := range slices.Backward(screen.Last(h.Events, room)) {
		style, mark := Style(e.Level, " ")
		lines = append(lines, " "+e.At.Format(time.TimeOnly)+" "+style.Render(mark+" "+e.Text))
	}
	return lines
}

func help() []string {
	return []string{
		screen.Faint.Render(" what it means"),
		" term     newest election the node knows     last    newest entry in its log",
		" commit   newest entry a majority has on disk     applied    … in its keyspace",
		" lag      committed entries that it has not applied yet",
		" ops/s    commands per second, without the requests of this program",
		" p99      99 of 100 reads and writes took at most this long",
		" up       time since its start                free    free space on its disk",
		" A dash means unknown.                        ● healthy   ▲ warning   ✖ error",
	}
}

// Style returns the colour of a level, and its mark for terminals without colour. The caller chooses
// the mark of LevelInfo.
func Style(l monitor.Level, infoMark string) (style lipgloss.Style, mark string) {
	switch l {
	case monitor.LevelWarn:
		return screen.Warning, "▲"
	case monitor.LevelError:
		return screen.Bad, "✖"
	default:
		return screen.Good, infoMark
	}
}

// newest returns the last point of a curve.
func newest(curve []float64) float64 { return screen.Highest(1, curve) }
