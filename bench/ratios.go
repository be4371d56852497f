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

// tail is the ratio of the 99th percentile to the median within a run.
func tail(r SuiteRun) float64 { return r.latency(r.P99 / max(r.P50, 1)) }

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

// compareMemory compares redoubt with Redis.
func (s *Suite) compareMemory(of func(MemoryReport) float64) comparison {
	known := map[string][]float64{}
	for _, m := range s.Memory {
		if of(m) != 0 {
			known[m.System] = []float64{of(m)}
		}
	}
	return comparison{known[redoubtOne], known[redisOne]}
}

func ownMemory(m MemoryReport) float64      { return m.Own }
func residentMemory(m MemoryReport) float64 { return m.Resident }

func (c comparison) measured() bool { return len(c.ours) > 0 && len(c.theirs) > 0 }

// ratio is 0 or infinite if one of the systems had no successful request, and NaN if neither had one.
func (c comparison) ratio(summary func([]float64) float64) float64 {
	return summary(c.ours) / summary(c.theirs)
}

// aim is a ratio that redoubt should reach.
type aim struct {
	what string
	comparison
	value  float64
	atMost bool // lower is better
}

// best returns the value of the best round, in which other processes disturbed the system least.
func (a aim) best(values []float64) float64 {
	if a.atMost {
		return slices.Min(values)
	}
	return slices.Max(values)
}

// met compares the ratio of the medians with the aim, both rounded to two digits, as printed.
func (a aim) met() bool {
	if a.atMost {
		return a.ratio(median) < a.value+0.005
	}
	return a.ratio(median) > a.value-0.005
}

// pair is two systems that the report compares, with the aims for set1, set16, get1 and get16.
type pair struct {
	ours, theirs string
	aims         [4]float64
}

// pairs have the aims for throughput, in the order of the report. For the same guarantee, a replicated system needs an
// additional round trip. On one machine it also does the work of three nodes. So a ratio says how
// much of a single Redis's performance remains.
func pairs() []pair {
	return []pair{
		{redoubtThree, redisOne, [4]float64{0.8, 0.8, 1, 0.9}},
		{redoubtThree, redisThree, [4]float64{1, 1, 0.95, 0.75}},
		{redoubtOne, redisOne, [4]float64{0.9, 0.9, 0.9, 0.9}},
	}
}

func (s *Suite) aims() (all []aim) {
	for _, p := range pairs() {
		for i, w := range []string{set1, set16, get1, get16} {
			all = append(all, aim{
				w + ": throughput of " + p.ours + " to " + p.theirs,
				s.compare(throughput, w, p.ours, p.theirs), p.aims[i], false,
			})
		}
	}
	atMost := func(value float64, what string, c comparison) { all = append(all, aim{what, c, value, true}) }
	for _, p := range []pair{
		{redoubtThree, redisOne, [4]float64{2, 1.4, 1.5, 1.5}}, {redoubtOne, redisOne, [4]float64{1.6, 1.1, 1.2, 1.1}},
	} {
		for i, w := range []string{set1, set16, get1, get16} {
			atMost(p.aims[i], w+": CPU per command of "+p.ours+" to "+p.theirs, s.compare(cpu, w, p.ours, p.theirs))
		}
	}
	atMost(1.6, setAlone+": median latency of "+redoubtThree+" to "+redisOne,
		s.compare(p50, setAlone, redoubtThree, redisOne))
	for _, w := range []string{setHalf, getHalf} {
		atMost(3, w+": p99 to p50 of "+redoubtThree, comparison{s.values(w, redoubtThree, tail), []float64{1}})
	}
	// There are two memory aims, because neither measure is exact. The servers' own numbers count
	// different things, and the memory of the processes includes garbage.
	atMost(1.3, "memory per small key: estimate of "+redoubtOne+" to allocated memory of "+redisOne,
		s.compareMemory(ownMemory))
	atMost(1.3, "resident memory per small key: "+redoubtOne+" to "+redisOne, s.compareMemory(residentMemory))
	return all
}
