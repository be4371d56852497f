package main

import (
	"fmt"
	"io"
	"strings"
	"time"

	"redoubt/bench"
	"redoubt/internal/humanize"
)

// benchProgress shows the progress of a run. On a terminal it updates one line. Otherwise it writes
// a line every second.
type benchProgress struct {
	w        io.Writer
	terminal bool
	seconds  float64 // of the run; 0 = unknown
	written  time.Time
	errors   int64
}

func newBenchProgress(w io.Writer, o *bench.Options) *benchProgress {
	p := &benchProgress{w: w, terminal: isTerminal(w)}
	if o.Requests == 0 {
		p.seconds = o.Duration.Seconds()
	}
	return p
}

// eraseLine moves the cursor of a terminal to the start of its line, and erases the line.
const eraseLine = "\r\x1b[K"

func progressBar(done, all float64) string {
	const width = 20
	full := int(min(max(width*done/all, 0), width))
	return "[" + strings.Repeat("█", full) + strings.Repeat("·", width-full) + "]"
}

func (p *benchProgress) show(at bench.Point) {
	p.errors += at.Errors + at.Uncertain
	if !p.terminal && time.Since(p.written) < time.Second {
		return
	}
	p.written = time.Now()
	p50, p99 := humanize.Unknown, humanize.Unknown
	if at.HasLatency() {
		p50, p99 = humanize.Latency(at.P50), humanize.Latency(at.P99)
	}
	line := fmt.Sprintf("%5.1f s  %10.0f/s  p50 %5s  p99 %5s", at.Seconds, at.OKPerSecond, p50, p99)
	if at.Seconds < 0 {
		line = "warming up"
	}
	if p.errors > 0 {
		line += fmt.Sprintf("  %d errors", p.errors)
	}
	if !p.terminal {
		fmt.Fprintln(p.w, line)
		return
	}
	if p.seconds > 0 {
		line = progressBar(at.Seconds, p.seconds) + " " + line
	}
	fmt.Fprint(p.w, eraseLine, line)
}

// end erases the line.
func (p *benchProgress) end() {
	if p.terminal {
		fmt.Fprint(p.w, eraseLine)
	}
}
