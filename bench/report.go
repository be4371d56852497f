package bench

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"
)

// markdown is a page that is being written.
type markdown struct{ strings.Builder }

// text writes a heading or a paragraph.
func (m *markdown) text(format string, args ...any) { fmt.Fprintf(m, "\n"+format+"\n", args...) }

// table begins a table. The columns after the first texts ones have numbers.
func (m *markdown) table(texts int, names ...string) {
	m.WriteString("\n")
	m.row(names...)
	m.WriteString("|" + strings.Repeat("---|", texts) + strings.Repeat("---:|", len(names)-texts) + "\n")
}

func (m *markdown) row(cells ...string) {
	m.WriteString(strings.ReplaceAll("| "+strings.Join(cells, " | ")+" |\n", "  |", " |"))
}

// Markdown returns the report: the machine, the systems, medians, and the cases where redoubt
// is worse than Redis.
func (s *Suite) Markdown() string {
	m := &markdown{}
	s.writeCircumstances(m)
	s.writeSystems(m)
	s.writeMedians(m)
	s.writeWaiting(m)
	s.writeMemory(m)
	s.writeLosses(m)
	s.writeFailures(m)
	return m.String()
}

func (s *Suite) writeCircumstances(m *markdown) {
	on := &s.Machine
	fmt.Fprintf(m, "Measured on %s.\n", s.Began.Format(time.DateOnly))
	if s.Note != "" {
		fmt.Fprintf(m, "**%s**\n", s.Note)
	}
	if on.FileSystem == "tmpfs" || on.FileSystem == "ramfs" {
		fmt.Fprintf(m,
			"**The data was on %s, which is in memory. So fsync took no time, and no result is valid for durable writes.**\n", on.FileSystem)
	}
	m.table(2, "", "")
	m.row("Processor", fmt.Sprintf("%s, %d cores, used by the servers and the load generator", on.CPU, on.Cores))
	m.row("Memory", cmp.Or(on.Memory, "unknown"))
	m.row("System", strings.TrimSpace(on.OS+", kernel "+on.Kernel))
	m.row("Disk", fmt.Sprintf("%s; writing 256 bytes with fsync takes %s (median of 100)",
		on.FileSystem, us(on.SyncUs)))
	m.row("Load average before", cmp.Or(on.Load, "unknown"))
	m.row("Versions", strings.Join(s.Versions, "<br>"))
}

func (s *Suite) writeSystems(m *markdown) {
	m.text("### Systems")
	m.text("All systems run at the same time on the loopback interface and the same disk. Only one of them is under load at a time.")
	m.table(3, "System", "Guarantee", "Started with")
	for _, sys := range s.Systems {
		commands := "as above"
		if len(sys.Commands) > 0 {
			commands = "`" + strings.Join(sys.Commands, "`<br>`") + "`"
		}
		m.row(sys.Name, sys.Promise, commands)
	}
	if len(s.Skipped) > 0 {
		m.text("Not measured, because not installed: %s.", strings.Join(s.Skipped, "; "))
	}
	m.text("### Workloads")
	m.text("%s keys are stored before the runs. Each run takes %v.", number(suiteKeys), s.Each)
	m.table(2, "Workload", "Command")
	for _, w := range s.Loads {
		m.row(w.Name, "`"+w.Command+"`")
	}
}

func (s *Suite) writeMedians(m *markdown) {
	table := func(title string, cell func(workload, system string) string) {
		names := []string{""}
		for _, sys := range s.Systems {
			names = append(names, sys.Name)
		}
		m.text("%s:", title)
		m.table(1, names...)
		for _, w := range s.Loads {
			cells := []string{w.Name}
			for _, sys := range s.Systems {
				cells = append(cells, cell(w.Name, sys.Name))
			}
			m.row(cells...)
		}
	}
	m.text("### Medians of %d rounds", s.rounds())
	table("Successful requests per second", func(w, sys string) string {
		return number(median(s.values(w, sys, throughput)))
	})
	table("CPU time per command in µs, of the servers to which clients are connected", func(w, sys string) string {
		return ratioText(median(s.values(w, sys, cpu)))
	})
	table("Latency, median and 99th percentile", func(w, sys string) string {
		return us(median(s.values(w, sys, p50))) + " / " + us(median(s.values(w, sys, p99)))
	})
}

func (s *Suite) writeMemory(m *markdown) {
	m.text("### Memory")
	m.text("Bytes per key, for keys of 16 bytes with values of %d bytes. Each system was newly started and stored %s keys:", memoryValueBytes, number(memoryKeys))
	m.table(1, "System", "`used_memory` in INFO (redoubt: estimated size of the data; Redis: allocated memory)",
		"Resident memory of the process")
	for _, of := range s.Memory {
		m.row(of.System, number(of.Own), number(of.Resident))
	}
}

// writeLosses writes where Redis is better. Differences that two digits do not show are ignored.
func (s *Suite) writeLosses(m *markdown) {
	m.text("### Where redoubt is slower or needs more memory")
	rows := s.losses()
	if len(rows) > 0 {
		m.text("Ratio of redoubt's median to that of Redis, if redoubt is worse: throughput below 1, latency above 1.")
		m.table(3, "Workload", "System", "Compared with", "Throughput", "p50", "p99")
	}
	for _, row := range rows {
		m.row(row...)
	}
	switch memory := s.compareMemory(); {
	case memory.measured() && memory.ratio() >= 1.005:
		m.text("Memory: a small key needs %.2f times as much resident memory in %s as in %s.",
			memory.ratio(), redoubtOne, redisOne)
	case slices.Contains(s.Skipped, redisOne):
		m.text("Redis was not measured.")
	case len(rows) == 0:
		m.text("In none of the workloads.")
	}
}

// losses has a row for each workload and pair of systems in which redoubt is worse.
func (s *Suite) losses() (rows [][]string) {
	for _, p := range pairs() {
		for _, w := range s.Loads {
			least := 0.995
			if w.Name == setHalf || w.Name == getHalf {
				least = 0.95 // the rate is fixed; the throughput differs only by when the last reply came
			}
			var worse [3]string
			for i, f := range []figure{throughput, p50, p99} {
				c := s.compare(f, w.Name, p.ours, p.theirs)
				if ratio := c.ratio(); c.measured() && (i == 0 && ratio < least || i > 0 && ratio >= 1.005) {
					worse[i] = ratioText(ratio)
				}
			}
			if worse != [3]string{} {
				rows = append(rows, append([]string{w.Name, p.ours, p.theirs}, worse[:]...))
			}
		}
	}
	return rows
}

func (s *Suite) writeFailures(m *markdown) {
	failed, uncertain := map[string]int64{}, map[string]int64{}
	for _, r := range s.Runs {
		failed[r.System] += r.Failed
		uncertain[r.System] += r.Uncertain
	}
	m.table(1, "System", "Failed requests", "Requests with the reply -UNCERTAIN")
	for _, sys := range s.Systems {
		m.row(sys.Name, number(failed[sys.Name]), number(uncertain[sys.Name]))
	}
}

// ratioText formats a ratio with two digits.
func ratioText(ratio float64) string {
	switch {
	case math.IsNaN(ratio):
		return "–"
	case math.IsInf(ratio, 1):
		return "∞"
	}
	return fmt.Sprintf("%.2f", ratio)
}

func (s *Suite) rounds() (n int) {
	for _, r := range s.Runs {
		n = max(n, r.Round)
	}
	return n
}

// ReplaceReport replaces the report in page, which is between two comments. The first one has the name.
func ReplaceReport(page, name, report string) (string, error) {
	reportBegin, reportEnd := "<!-- generated: "+name+" -->\n", "<!-- end -->\n"
	head, rest, ok := strings.Cut(page, reportBegin)
	_, tail, ok2 := strings.Cut(rest, reportEnd)
	if !ok || !ok2 {
		return "", fmt.Errorf("no place for the report: the page needs the lines %q and %q",
			strings.TrimSpace(reportBegin), strings.TrimSpace(reportEnd))
	}
	return head + reportBegin + "\n" + report + "\n" + reportEnd + tail, nil
}
