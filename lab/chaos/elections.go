package chaos

import (
	"maps"
	"slices"
	"strconv"
	"time"

	"redoubt/lab/cluster"
)

// Elections counts the leaders that were elected after the first one.
type Elections struct {
	Total int `json:"total"`
	// Uncaused has the terms of those that no fault explains.
	Uncaused []uint64 `json:"uncaused_terms"`
	// QuietSeconds is the time in which no fault could have explained an election.
	QuietSeconds float64 `json:"quiet_seconds"`
}

// disturbance lasts from the first fault of a round until the cluster has recovered.
type disturbance struct {
	from, to time.Time
	only     string // the only affected node; "" = any node may be affected
}

// noteDisturbance records the faults of a round that has just ended.
func (r *run) noteDisturbance(round Round, began time.Time, nodes []*cluster.Node) {
	faults := slices.DeleteFunc(slices.Clone(round.Faults), func(f Fault) bool { return f.Kind == None })
	if len(faults) == 0 {
		return
	}
	d := disturbance{from: began.Add(faults[0].At), to: time.Now()}
	if f := faults[0]; len(faults) == 1 && (f.Kind == KillOne || f.Kind == KillAgain || f.Kind == PauseOne) {
		d.only = nodes[f.Nodes[0]].ID
	}
	r.disturbances = append(r.disturbances, d)
}

// readElections returns, for each term, the first record in any log that names its leader.
func readElections(nodes []*cluster.Node) map[uint64]cluster.Record {
	first := map[uint64]cluster.Record{}
	for _, n := range nodes {
		n.ReadLog(0, func(r cluster.Record) {
			term, err := strconv.ParseUint(r.Rest["term"], 10, 64)
			if known, ok := first[term]; r.Message == "leader" && err == nil && (!ok || r.Time.Before(known.Time)) {
				first[term] = r
			}
		})
	}
	return first
}

// countElections finds the elections that no fault explains. A fault of one follower explains none.
func countElections(byTerm map[uint64]cluster.Record, disturbances []disturbance, seconds float64) Elections {
	count := Elections{Uncaused: []uint64{}, QuietSeconds: seconds}
	for _, d := range disturbances {
		count.QuietSeconds -= d.to.Sub(d.from).Seconds()
	}
	terms := slices.Sorted(maps.Keys(byTerm))
	for i := 1; i < len(terms); i++ {
		count.Total++
		at, replaced := byTerm[terms[i]].Time, byTerm[terms[i-1]].Rest["leader"]
		if !slices.ContainsFunc(disturbances, func(d disturbance) bool {
			return at.After(d.from) && at.Before(d.to) && (d.only == "" || d.only == replaced)
		}) {
			count.Uncaused = append(count.Uncaused, terms[i])
		}
	}
	return count
}
