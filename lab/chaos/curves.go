package chaos

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"redoubt/lab/probe"
)

// curves is a workload that only measures. It writes two tables, which soak.gnuplot draws: nodes.tsv has the metrics
// of the nodes, and latency.tsv has the latency that clients have seen.
type curves struct {
	*notes
	dir     string
	now     func() int64
	samples []sample
	latency []string // rows
}

// sample has the metrics of a node at one moment.
type sample struct {
	seconds float64 // since the start of the run
	node    string
	metrics map[string]float64
}

// curve is a column of nodes.tsv.
type curve struct {
	name string
	// maxGrowth limits the ratio of the upper quartiles of the last and the middle third of the run. 0 = any.
	maxGrowth float64
	value     func(metrics map[string]float64) float64
}

func allCurves() []curve {
	const mb = 1 << 20
	metric := func(name string, unit float64) func(map[string]float64) float64 {
		return func(m map[string]float64) float64 { return m[name] / unit }
	}
	return []curve{
		{"data_mb", 0, metric("redoubt_memory_used_bytes", mb)},
		{"limit_mb", 0, metric("redoubt_memory_max_bytes", mb)},
		{"memory_mb", 0, metric("process_resident_memory_bytes", mb)},
		// The cache takes what is free, some minutes after each start. So only the rest can show a leak.
		{"heap_without_cache_mb", 1.25, func(m map[string]float64) float64 {
			return (m["go_memstats_heap_alloc_bytes"] - m["redoubt_value_cache_bytes"]) / mb
		}},
		{"disk_mb", 1.25, func(m map[string]float64) float64 {
			return (float64(soakMachine.VolumeBytes) - m["redoubt_disk_free_bytes"]) / mb
		}},
		{"open_files", 1.25, metric("process_open_fds", 1)},
		{"goroutines", 1.25, metric("go_goroutines", 1)},
	}
}

const (
	sampleEvery = 5 * time.Second
	// minTrendTime is the shortest run in which curves must be flat. Its first third fills the cluster.
	minTrendTime = time.Hour
)

func (v *curves) run(ctx context.Context, all clients) {
	all.run(ctx, len(all.nodes), func(c *client) time.Duration {
		page, _ := c.Node().Page("/metrics", sampleEvery) // the node may be down
		metrics := parseMetrics(page)
		if _, hasLoaded := metrics["redoubt_disk_free_bytes"]; hasLoaded {
			v.mu.Lock()
			defer v.mu.Unlock()
			v.samples = append(v.samples, sample{time.Duration(v.now()).Seconds(), c.Node().ID, metrics})
		}
		return sampleEvery
	})
}

// parseMetrics returns the metrics without labels.
func parseMetrics(page []byte) map[string]float64 {
	metrics := map[string]float64{}
	for line := range strings.Lines(string(page)) {
		name, text, _ := strings.Cut(strings.TrimSpace(line), " ")
		if value, err := strconv.ParseFloat(text, 64); err == nil && !strings.Contains(name, "{") {
			metrics[strings.Clone(name)] = value
		}
	}
	return metrics
}

// verify writes the tables, so that they exist also after a violation.
func (v *curves) verify(_ context.Context, _ *caller, history []probe.Operation) error {
	v.latency = append(v.latency, latencyRows(history)...)
	head := "seconds\tnode"
	for _, c := range allCurves() {
		head += "\t" + c.name
	}
	var rows []string
	for _, s := range v.samples {
		row := fmt.Sprintf("%.0f\t%s", s.seconds, strings.TrimPrefix(s.node, "n"))
		for _, c := range allCurves() {
			row += fmt.Sprintf("\t%.0f", c.value(s.metrics))
		}
		rows = append(rows, row)
	}
	return errors.Join(v.write("nodes.tsv", head, rows),
		v.write("latency.tsv", "seconds\tmedian_ms\tp99_ms", v.latency))
}

func (v *curves) write(name, head string, rows []string) error {
	return os.WriteFile(filepath.Join(v.dir, name), []byte(head+"\n"+strings.Join(rows, "\n")+"\n"), 0o666)
}

// latencyRows has a row for each interval in which writes were confirmed.
func latencyRows(history []probe.Operation) (rows []string) {
	byInterval := map[time.Duration][]time.Duration{}
	for _, op := range history {
		if op.Known && !op.Verb.Reads() {
			interval := time.Duration(op.Call).Truncate(sampleEvery)
			byInterval[interval] = append(byInterval[interval], time.Duration(op.Return-op.Call))
		}
	}
	for _, interval := range slices.Sorted(maps.Keys(byInterval)) {
		var times Times
		times.add(byInterval[interval]...)
		rows = append(rows, fmt.Sprintf("%.0f\t%.1f\t%.1f", interval.Seconds(), times.Median, times.P99))
	}
	return rows
}

// finish finds the curves that still rise.
func (v *curves) finish(context.Context, *caller) error {
	if len(v.samples) == 0 {
		return errors.New("no node has shown its metrics")
	}
	end := v.samples[len(v.samples)-1].seconds
	if end < minTrendTime.Seconds() {
		return nil
	}
	for _, c := range allCurves() {
		middle, last := v.upperQuartile(c, end/3, end*2/3), v.upperQuartile(c, end*2/3, end)
		if c.maxGrowth > 0 && last > c.maxGrowth*middle {
			v.mistake("%s has risen from %.0f in the middle third of the run to %.0f in the last", c.name, middle, last)
		}
	}
	return nil
}

// upperQuartile is used because a new process begins low. So a median would follow the number of restarts.
func (v *curves) upperQuartile(c curve, fromSeconds, toSeconds float64) float64 {
	var values []float64
	for _, s := range v.samples {
		if s.seconds > fromSeconds && s.seconds <= toSeconds {
			values = append(values, c.value(s.metrics))
		}
	}
	if len(values) == 0 {
		return 0
	}
	slices.Sort(values)
	return values[len(values)*3/4]
}
