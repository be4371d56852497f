package chaos

import (
	"bufio"
	"encoding/json"
	"maps"
	"os"
	"slices"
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

// election is a line in the log of a node.
type election struct {
	Time        time.Time
	Msg, Leader string
	Term        uint64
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

// readElections returns, for each term, the first line in any log that names its leader.
func readElections(logs map[string]bool) map[uint64]election {
	first := map[uint64]election{}
	for name := range logs {
		f, err := os.Open(name)
		if err != nil {
			continue // the node was never started
		}
		for lines := bufio.NewScanner(f); lines.Scan(); {
			var e election
			if json.Unmarshal(lines.Bytes(), &e) != nil || e.Msg != "leader" {
				continue
			}
			if known, ok := first[e.Term]; !ok || e.Time.Before(known.Time) {
				first[e.Term] = e
			}
		}
		f.Close()
	}
	return first
}

// countElections finds the elections that no fault explains. A fault of one follower explains none.
func countElections(byTerm map[uint64]election, disturbances []disturbance, seconds float64) Elections {
	count := Elections{Uncaused: []uint64{}, QuietSeconds: seconds}
	for _, d := range disturbances {
		count.QuietSeconds -= d.to.Sub(d.from).Seconds()
	}
	terms := slices.Sorted(maps.Keys(byTerm))
	for i := 1; i < len(terms); i++ {
		count.Total++
		at, replaced := byTerm[terms[i]].Time, byTerm[terms[i-1]].Leader
		if !slices.ContainsFunc(disturbances, func(d disturbance) bool {
			return at.After(d.from) && at.Before(d.to) && (d.only == "" || d.only == replaced)
		}) {
			count.Uncaused = append(count.Uncaused, terms[i])
		}
	}
	return count
}
