package monitor

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode/utf8"

	"redoubt/internal/humanize"
)

// WriteTable writes the output of `redoubt status`: a line for each member, the errors of unreachable
// members, and a summary.
func WriteTable(w io.Writer, s *Snapshot) error {
	rows := [][]string{
		{"ID", "ADDRESS", "ROLE", "TERM", "LAST", "COMMIT", "APPLIED", "LAG", "UPTIME", "USED", "FREE", "VERSION"},
	}
	var notes []string
	for _, m := range s.Members {
		rows = append(rows, tableRow(&m))
		if len(m.SeenBy) > 0 {
			notes = append(notes, m.Name()+": "+m.Error+"; connected to "+strings.Join(m.SeenBy, " and "))
		} else if m.Figures == nil {
			notes = append(notes, m.Name()+": "+m.Error)
		} else if m.MemoryColdBytes > 0 {
			notes = append(notes, fmt.Sprintf("%s: %s of %s of data are only on its disk",
				m.Name(), humanize.Bytes(m.MemoryColdBytes), humanize.Bytes(m.MemoryUsedBytes)))
		}
	}
	for _, m := range s.Answering() {
		for _, task := range m.Tasks {
			notes = append(notes, fmt.Sprintf("%s: %v", m.Name(), task))
		}
	}
	_, summary := s.Verdict()
	if f := s.Leading(); f != nil {
		if f.MemoryMaxBytes > 0 && f.MemoryUsedBytes > f.MemoryMaxBytes/2 {
			notes = append(notes, fmt.Sprintf("the data take %d %% of their limit of %s",
				100*f.MemoryUsedBytes/f.MemoryMaxBytes, humanize.Bytes(f.MemoryMaxBytes)))
		}
		if f.ImportMode {
			notes = append(notes, "import-mode is on: no key expires or is evicted")
		}
		summary += fmt.Sprintf("; %d of %s up, leader %s, term %d, command level %d",
			s.MembersUp, humanize.Count(len(s.Members), "member"), cmp.Or(s.Leader, "none"), s.Term, f.CommandLevel)
	}
	_, err := fmt.Fprintf(w, "%s\n%s\n", align(rows), strings.Join(append(notes, summary), "\n"))
	return err
}

func tableRow(m *Member) []string {
	row := []string{cmp.Or(m.ID, "?"), m.Addr, m.Role}
	if m.Figures == nil {
		return append(row, slices.Repeat([]string{humanize.Unknown}, 9)...)
	}
	for _, n := range []uint64{m.Term, m.Last, m.Commit, m.Applied, m.Lag} {
		row = append(row, fmt.Sprint(n))
	}
	used, free := humanize.Bytes(m.DiskUsedBytes), humanize.Bytes(int64(m.DiskFreeBytes))
	return append(row, humanize.Duration(m.Uptime()), used, free, m.Version)
}

// align makes each column as wide as its widest cell. Words are on the left, figures on the right.
func align(rows [][]string) (table string) {
	for _, row := range rows {
		for i, text := range row {
			width := 0
			for _, other := range rows {
				width = max(width, utf8.RuneCountInString(other[i]))
			}
			if i < 3 || i == len(row)-1 {
				width = -width
			}
			row[i] = fmt.Sprintf("%*s", width, text)
		}
		table += strings.TrimRight(strings.Join(row, "  "), " ") + "\n"
	}
	return table
}
