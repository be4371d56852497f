package screen

import (
	"slices"
	"strings"

	"charm.land/lipgloss/v2"
)

// Cell is a value with its title. Its width does not depend on the value, so that nothing moves from one
// frame to the next.
type Cell struct {
	Title string
	Text  string
	Width int
	From  int  // the cell is only shown on terminals of at least this width
	Left  bool // the text is aligned to the left
	Style lipgloss.Style
}

// String returns the text in exactly Width columns.
func (c Cell) String() string {
	switch space := c.Width - len([]rune(c.Text)); {
	case space < 0:
		return c.Style.Render(string([]rune(c.Text)[:max(c.Width-1, 0)]) + "…")
	case c.Left:
		return c.Style.Render(c.Text + strings.Repeat(" ", space))
	default:
		return c.Style.Render(strings.Repeat(" ", space) + c.Text)
	}
}

// Row is the cells of one line.
type Row []Cell

// On returns the cells that a terminal of this width shows.
func (r Row) On(width int) Row {
	return slices.DeleteFunc(slices.Clone(r), func(c Cell) bool { return c.From > width })
}

// Line returns the row as a line of a table. There is a space before each cell.
func (r Row) Line() (line string) {
	for _, c := range r {
		line += " " + c.String()
	}
	return line
}

// Header returns the line with the titles of such rows.
func (r Row) Header() (line string) {
	for _, c := range r {
		line += " " + Cell{Text: c.Title, Width: c.Width, Left: c.Left}.String()
	}
	return line
}

// Facts returns a line in which each value follows its title.
func (r Row) Facts() string {
	var facts []string
	for _, c := range r {
		facts = append(facts, Faint.Render(c.Title)+" "+c.Style.Render(Pad(c.Text, c.Width)))
	}
	return strings.Join(facts, "  ")
}
