package chaos

import (
	"context"

	"redoubt/lab/cluster"
)

// workload is a kind of clients besides those whose histories are checked. To add one, implement
// this interface and add it to newWorkloads.
type workload interface {
	name() string
	// run runs the clients until ctx ends. Faults happen during that time.
	run(ctx context.Context, round int, nodes []*cluster.Node)
	// judge compares the replies of the round with the current data. There are no faults and no other
	// clients during that time. history is that of the round.
	judge(ctx context.Context, nodes []*cluster.Node, history []Operation, violate violate)
	// figures returns the counts since the start of the run, for the report.
	figures() map[string]int
}

// violate records a violation.
type violate func(kind, format string, args ...any)

func newWorkloads(seed uint64, now func() int64) []workload {
	f := newFollower(seed)
	return []workload{newRequests(seed), newScripts(seed), newListeners(seed), newQueue(seed, now, f), f} // the queue uses the follower's results, so the follower must be last
}
