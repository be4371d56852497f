package screen

import (
	"slices"
	"strings"

	"charm.land/lipgloss/v2"
	"github.com/charmbracelet/x/ansi"
)

// Styles. Bold and faint also work on terminals without colour.
var (
	Faint   = lipgloss.NewStyle().Faint(true)
	Bold    = lipgloss.NewStyle().Bold(true)
	Good    = lipgloss.NewStyle().Foreground(lipgloss.Green)
	Warning = lipgloss.NewStyle().Foreground(lipgloss.Yellow)
	Bad     = lipgloss.NewStyle().Foreground(lipgloss.Red)
	Rate    = lipgloss.NewStyle().Foreground(lipgloss.Cyan)
	Latency = lipgloss.NewStyle().Foreground(lipgloss.Magenta)
)

// Frame returns exactly height lines, none of them wider than width. The footer is at the bottom.
func Frame(width, height int, body []string, footer ...string) string {
	lines := make([]string, max(0, height-len(footer)))
	copy(lines, body)
	lines = Last(slices.Concat(lines, footer), height)
	for i := range lines {
		lines[i] = ansi.Truncate(lines[i], width, "…")
	}
	return strings.Join(lines, "\n")
}

// Last returns the last n elements, or all if there are fewer.
func Last[T any](list []T, n int) []T { return list[len(list)-min(max(n, 0), len(list)):] }

// Pad pads or shortens text to exactly width columns.
func Pad(text string, width int) string { return Cell{Text: text, Width: width, Left: true}.String() }
