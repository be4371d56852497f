package machine

import (
	"slices"

	"redoubt/replica/batch"
)

// maxJoinAgeMs: a batch that has waited longer joins no bundle, because that has one timeout for all.
const maxJoinAgeMs = 20

// proposeAll proposes batches in their order. Those that can join each other become bundles, see batch/bundle.go.
func (m *Machine) proposeAll(batches []*batch.Batch) {
	freshMs := m.upMs() + m.limits.TimeoutMs - maxJoinAgeMs
	for len(batches) > 0 {
		n := 0
		for n < min(len(batches), batch.MaxBundled) && batches[n].CanJoin() && batches[n].DeadlineMs >= freshMs {
			n++
		}
		if n > 1 {
			newest := batch.Join(batches[:n], m.bundles[1])
			m.bundles = [2]*batch.Batch{newest, m.bundles[0]}
			m.propose(newest)
		} else {
			m.propose(batches[0])
		}
		batches = batches[max(n, 1):]
	}
}

// dissolveBundles replaces each bundle that waits by its batches.
func dissolveBundles(waiting []*batch.Batch) []*batch.Batch {
	for i := len(waiting) - 1; i >= 0; i-- {
		if b := waiting[i]; b.IsBundle() {
			waiting = slices.Replace(waiting, i, i+1, b.Dissolve()...)
		}
	}
	return waiting
}
