package bench

import (
	"math"
	"slices"
)

// figure is a measured value of a run.
type figure func(SuiteRun) float64

func throughput(r SuiteRun) float64 { return r.PerSecond }
func cpu(r SuiteRun) float64        { return r.latency(r.CPU) }
func p50(r SuiteRun) float64        { return r.latency(r.P50) }
func p99(r SuiteRun) float64        { return r.latency(r.P99) }

// latency returns infinity if no request succeeded. Otherwise a system that never replies would look
// fast.
func (r SuiteRun) latency(measured float64) float64 {
	if r.PerSecond == 0 {
		return math.Inf(1)
	}
	return measured
}

// runs returns the runs of a workload on a system, one for each round.
func (s *Suite) runs(workload, system string) []SuiteRun {
	return slices.DeleteFunc(slices.Clone(s.Runs), func(r SuiteRun) bool {
		return r.Workload != workload || r.System != system
	})
}

// values returns the figure for all rounds.
func (s *Suite) values(workload, system string, f figure) (values []float64) {
	for _, r := range s.runs(workload, system) {
		values = append(values, f(r))
	}
	return values
}

// median returns 0 if there are no values.
func median(values []float64) float64 {
	sorted, n := slices.Sorted(slices.Values(values)), len(values)
	if n == 0 {
		return 0
	}
	return (sorted[(n-1)/2] + sorted[n/2]) / 2
}

// comparison has a figure of two systems, for all rounds.
type comparison struct{ ours, theirs []float64 }

func (s *Suite) compare(f figure, workload, ours, theirs string) comparison {
	return comparison{s.values(workload, ours, f), s.values(workload, theirs, f)}
}

// compareMemory compares the resident memory of redoubt with that of Redis.
func (s *Suite) compareMemory() comparison {
	known := map[string][]float64{}
	for _, m := range s.Memory {
		if m.Resident != 0 {
			known[m.System] = []float64{m.Resident}
		}
	}
	return comparison{known[redoubtOne], known[redisOne]}
}

func (c comparison) measured() bool { return len(c.ours) > 0 && len(c.theirs) > 0 }

// ratio of the medians is 0 or infinite if one of the systems had no successful request, and NaN if neither had one.
func (c comparison) ratio() float64 { return median(c.ours) / median(c.theirs) }

// pair is two systems that the report compares.
type pair struct{ ours, theirs string }

func pairs() []pair {
	return []pair{{redoubtThree, redisOne}, {redoubtThree, redisThree}, {redoubtOne, redisOne}}
}
