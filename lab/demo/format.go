package demo

import (
	"fmt"
	"strings"
	"time"

	"github.com/charmbracelet/x/ansi"

	"redoubt/lab/cluster"
)

// eventTime is the layout of the time of an event.
const eventTime = "15:04:05.000"

// short formats a duration with about three digits: 3.4 ms, 187 ms, 1.25 s.
func short(d time.Duration) string {
	switch ms := float64(d) / float64(time.Millisecond); {
	case ms < 9.95:
		return fmt.Sprintf("%.1f ms", ms)
	case ms < 999.5:
		return fmt.Sprintf("%.0f ms", ms)
	case ms < 9995:
		return fmt.Sprintf("%.2f s", ms/1000)
	default:
		return fmt.Sprintf("%.0f s", ms/1000)
	}
}

// ids lists nodes, such as "n1, n2 and n3".
func ids(nodes []*cluster.Node) string {
	var list []string
	for _, n := range nodes {
		list = append(list, n.ID)
	}
	if last := len(list) - 1; last > 0 {
		return strings.Join(list[:last], ", ") + " and " + list[last]
	}
	return strings.Join(list, "")
}

// paragraphs wraps text to width. Lines that begin with a space are not changed.
func paragraphs(text string, width int) (lines []string) {
	for line := range strings.SplitSeq(text, "\n") {
		if strings.HasPrefix(line, " ") {
			lines = append(lines, line)
			continue
		}
		lines = append(lines, strings.Split(ansi.Wordwrap(line, max(width, 1), ""), "\n")...)
	}
	return lines
}
