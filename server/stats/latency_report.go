package stats

import (
	"bytes"
	"fmt"
	"maps"
	"slices"

	"redoubt/replica"
	"redoubt/resp"
)

const (
	graphColumns = 80
	graphRows    = 4
	graphLevels  = "_o#" // the characters of a row, from low to high
)

func lower(a, b latencySample) int { return int(a.ms - b.ms) }

// Graph is LATENCY GRAPH. It draws one column per sample, with its age below. now is in Unix seconds.
func (m *LatencyMonitor) Graph(event string, now int64) any {
	m.mu.Lock()
	defer m.mu.Unlock()
	s := m.events[event]
	if s == nil {
		return resp.ErrorReply(resp.NoLatencySamples([]byte(event)))
	}
	low, high := slices.MinFunc(s.samples, lower).ms, slices.MaxFunc(s.samples, lower).ms
	var out bytes.Buffer
	fmt.Fprintf(&out, "%s - high %d ms, low %d ms (all time high %d ms)\n", event, high, low, s.maxMs)
	out.Write(bytes.Repeat([]byte("-"), graphColumns))
	out.WriteByte('\n')
	for part := range slices.Chunk(s.samples, graphColumns) {
		for row := graphRows - 1; row >= 0; row-- {
			for _, sample := range part {
				out.WriteByte(bar(int(sample.ms-low), int(high-low), row))
			}
			out.WriteByte('\n')
		}
		out.WriteByte('\n')
		writeAges(&out, part, now)
	}
	return resp.Text(out.String())
}

// bar returns the character of a column in a row. Rows are counted from the bottom. of is the
// height of the highest column.
func bar(height, of, row int) byte {
	steps := graphRows * len(graphLevels)
	step := min(height*steps/max(of, 1), steps-1)
	switch in := step / len(graphLevels); {
	case in > row:
		return '|'
	case in == row:
		return graphLevels[step%len(graphLevels)]
	}
	return ' '
}

// writeAges writes texts such as 15s from top to bottom.
func writeAges(out *bytes.Buffer, samples []latencySample, now int64) {
	for line, more := 0, true; more; line++ {
		row := bytes.Repeat([]byte(" "), len(samples))
		more = false
		for i, sample := range samples {
			if text := age(now - sample.at); line < len(text) {
				row[i], more = text[line], true
			}
		}
		if more {
			out.Write(append(row, '\n'))
		}
	}
}

func age(seconds int64) string {
	switch {
	case seconds < 60:
		return fmt.Sprintf("%ds", max(seconds, 0))
	case seconds < 3600:
		return fmt.Sprintf("%dm", seconds/60)
	case seconds < 24*3600:
		return fmt.Sprintf("%dh", seconds/3600)
	}
	return fmt.Sprintf("%dd", seconds/(24*3600))
}

// latencyAdvice explains each event and what to do about it.
var latencyAdvice = map[string]string{
	EventCommand:       "Commands took long to execute. SLOWLOG GET shows which.",
	EventFastCommand:   "Commands that are quick by nature took long. Their values or argument lists are long, or the machine had no processor to spare.",
	replica.EventWrite: "The log took long to write. The disk is slow, or busy with something else.",
	replica.EventFsync: "The disk took long to store writes, which every write waits for. Give the data directory a faster disk, or one of its own.",
	replica.EventCommit: "Writes waited long for a majority of the nodes. Look at " +
		replica.EventFsync + " on each node, and at the network between them.",
	replica.EventLoadSnapshot: "This node was so far behind that it had to load a snapshot of the leader. It executed nothing meanwhile.",
}

// Doctor is LATENCY DOCTOR. now is in Unix seconds.
func (m *LatencyMonitor) Doctor(thresholdMs int, now int64) resp.Text {
	m.mu.Lock()
	defer m.mu.Unlock()
	switch {
	case len(m.events) == 0 && thresholdMs == 0:
		return "The latency monitor is off. CONFIG SET latency-monitor-threshold MILLISECONDS turns it on.\n"
	case len(m.events) == 0:
		return resp.Text(fmt.Sprintf("Nothing has taken %d ms or longer.\n", thresholdMs))
	}
	var out bytes.Buffer
	for i, event := range slices.Sorted(maps.Keys(m.events)) {
		s := m.events[event]
		count, sum, deviation := int64(len(s.samples)), int64(0), int64(0)
		for _, sample := range s.samples {
			sum += sample.ms
		}
		average := sum / count
		for _, sample := range s.samples {
			deviation += max(sample.ms-average, average-sample.ms)
		}
		period := float64(max(now-s.samples[0].at, 1)) / float64(count)
		fmt.Fprintf(&out,
			"%d. %s: %d samples (average %d ms, mean deviation %d ms, every %.2f s), at worst %d ms.\n   %s\n",
			i+1, event, count, average, deviation/count, period, s.maxMs, latencyAdvice[event])
	}
	return resp.Text(out.String())
}
