package watch

import (
	"maps"
	"slices"
	"strings"
	"time"

	"charm.land/lipgloss/v2"

	"redoubt/admin/monitor"
	"redoubt/admin/screen"
	"redoubt/internal/humanize"
	"redoubt/server/status"
)

const (
	wideColumns = 100 // room for all digits of indexes
	curveFrom   = 138 // room for the curves of the members
)

// names returns the cells that also a member without an answer has.
func names(m *monitor.Member, width int) screen.Row {
	return screen.Row{
		{Title: "node", Width: 8, Left: true, Text: m.Name()},
		{Title: "address", Width: 21, From: 118, Left: true, Text: m.Addr},
	}.On(width)
}

// cells returns the row of a member that answers. The narrowest row needs 79 columns.
func cells(m *monitor.Member, width int) screen.Row {
	number := func(title string, n uint64, narrow, wide int) screen.Cell {
		if width < wideColumns {
			wide = narrow
		}
		return screen.Cell{Title: title, Width: wide, Text: humanize.Fit(n, wide)}
	}
	role := screen.Cell{Title: "role", Width: 9, Left: true, Text: m.Role}
	switch {
	case m.Role == monitor.RoleLeader:
		role.Style = screen.Good.Bold(true)
	case m.Role == monitor.RoleCandidate || !m.Ready || len(m.Problems) > 0:
		role.Style = screen.Warning.Bold(true)
	}
	return append(names(m, width),
		role,
		number("term", m.Term, 4, 6),
		number("last", m.Last, 7, 11),
		number("commit", m.Commit, 7, 11),
		number("applied", m.Applied, 7, 11),
		number("lag", m.Lag, 4, 7),
		number("ops/s", uint64(m.OpsPerSecond+0.5), 6, 6),
		screen.Cell{Title: "p50", Width: 6, From: 160, Text: humanize.Latency(float64(m.LatencyP50Us))},
		screen.Cell{Title: "p99", Width: 6, Text: humanize.Latency(float64(m.LatencyP99Us))},
		screen.Cell{Title: "clients", Width: 7, From: 168, Text: humanize.Fit(uint64(m.ConnectedClients), 7)},
		screen.Cell{Title: "up", Width: 6, Text: humanize.Duration(m.Uptime())},
		screen.Cell{Title: "used", Width: 5, From: 128, Text: humanize.Bytes(m.DiskUsedBytes)},
		screen.Cell{Title: "free", Width: 4, Text: humanize.Bytes(int64(m.DiskFreeBytes))},
	).On(width)
}

// header returns the line with the titles, and the width that remains for the curve of a member.
func header(width int) (line string, curveWidth int) {
	line = cells(&monitor.Member{Figures: &monitor.Figures{Page: &status.Page{}}}, width).Header()
	if width < curveFrom {
		return line, 0
	}
	curveWidth = width - lipgloss.Width(line) - 3 // two spaces before the curve, one after it
	return line + "  " + screen.Pad("ops/s", curveWidth), curveWidth
}

// memberLines returns the table of the members. Their curves have the same scale.
func (h *history) memberLines(s viewport) []string {
	titles, curveWidth := header(s.Width)
	busiest := screen.Highest(curveWidth, slices.Collect(maps.Values(h.MemberOps))...)
	lines := []string{screen.Faint.Render(titles)}
	for _, m := range h.Last.Members {
		switch {
		case m.ID == "": // the cluster has not answered yet
			lines = append(lines, " "+m.Addr+" "+silence(&m, s.At))
		case m.Figures == nil:
			lines = append(lines, names(&m, s.Width).Line()+" "+silence(&m, s.At))
		case curveWidth > 0:
			curve := screen.Bars(h.MemberOps[m.ID], busiest, curveWidth, 1, zeroBar)
			lines = append(lines, cells(&m, s.Width).Line()+"  "+curve[0])
		default:
			lines = append(lines, cells(&m, s.Width).Line())
		}
	}
	return lines
}

// silence describes a member that does not answer.
func silence(m *monitor.Member, at time.Time) string {
	text := "no answer for " + humanize.Duration(at.Sub(*m.Since)) + ": " + m.Error
	if len(m.SeenBy) > 0 {
		text += " (connected to " + strings.Join(m.SeenBy, ", ") + ")"
	}
	return screen.Bad.Render(text)
}
