package bench

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
)

const (
	chartHeight = 6
	chartWidth  = 60
	barWidth    = 40
)

// throughputChart shows the throughput over time.
func (r *Result) throughputChart() string {
	mean := func(group []Point) (v float64) {
		for _, p := range group {
			v += p.OKPerSecond / float64(len(group))
		}
		return v
	}
	return columns("requests per second", r.Series, mean, number[float64])
}

// latencyChart shows the 99th percentile over time. For a group of points it shows the highest
// value. A mean of percentiles has no meaning, and it would hide a pause.
func (r *Result) latencyChart() string {
	highest := func(group []Point) (v float64) {
		for _, p := range group {
			v = max(v, p.P99)
		}
		return v
	}
	return columns("99th percentile of the latency", r.Series, highest, us)
}

// percentileChart has a bar for each common percentile. The longest has barWidth characters.
func (r *Result) percentileChart() string {
	l, names := r.Latency, []string{"p50", "p90", "p99", "p99.9", "max"}
	text := "  latency\n"
	for i, v := range []float64{l.P50, l.P90, l.P99, l.P999, l.Max} {
		whole, part := math.Modf(v / cmp.Or(l.Max, 1) * barWidth)
		bar := strings.Repeat("█", int(whole)) + strings.TrimSpace(eighths(" ▏▎▍▌▋▊▉█", part))
		text += fmt.Sprintf("  %-5s  %s %s\n", names[i], bar, us(v))
	}
	return text
}

// columns draws one column per point. If there are too many points, it draws one per group of
// points.
func columns(title string, series []Point, value func(group []Point) float64, label func(float64) string) string {
	if len(series) == 0 {
		return ""
	}
	values := make([]float64, min(len(series), chartWidth))
	for i := range values {
		values[i] = value(series[i*len(series)/len(values) : (i+1)*len(series)/len(values)])
	}
	top := roundUp(slices.Max(values))
	axis := [chartHeight]string{0: "0", chartHeight - 1: label(top)}
	var b strings.Builder
	fmt.Fprintf(&b, "  %s\n", title)
	for row := chartHeight - 1; row >= 0; row-- {
		line := ""
		for _, v := range values {
			line += eighths(" ▁▂▃▄▅▆▇█", v/top*chartHeight-float64(row))
		}
		fmt.Fprintf(&b, "  %9s ┤%s\n", axis[row], strings.TrimRight(line, " "))
	}
	end := fmt.Sprintf("%.1f s", series[len(series)-1].Seconds)
	fmt.Fprintf(&b, "  %9s └%s %s\n", "", strings.Repeat("─", len(values)), end)
	return b.String()
}

// eighths returns the one of nine blocks that is filled to the given part, from 0 to 1.
func eighths(blocks string, part float64) string {
	return string([]rune(blocks)[int(math.Round(min(max(part, 0), 1)*8))])
}

// roundUp returns the next round number, for the end of an axis.
func roundUp(v float64) float64 {
	if v <= 0 {
		return 1
	}
	power := math.Pow(10, math.Floor(math.Log10(v)))
	for _, m := range []float64{1, 1.5, 2, 2.5, 3, 4, 5, 6, 8} {
		if v <= m*power {
			return m * power
		}
	}
	return 10 * power
}
