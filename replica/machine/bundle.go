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
			bundle := m.idleBundle()
			bundle.Join(batches[:n])
			m.propose(bundle)
		} else {
			m.propose(batches[0])
		}
		batches = batches[max(n, 1):]
	}
}

// idleBundle returns a batch for Join. That of an earlier bundle has the memory already.
func (m *Machine) idleBundle() *batch.Batch {
	if i := slices.IndexFunc(m.bundles, (*batch.Batch).Reclaim); i >= 0 {
		return m.bundles[i]
	}
	m.bundles = append(m.bundles, batch.New())
	return m.bundles[len(m.bundles)-1]
}

// tickBundles frees the memory of connections that may be closed, and now and then that of the bundles.
func (m *Machine) tickBundles() {
	const keptTicks = 100
	for _, b := range m.bundles {
		b.Reclaim()
	}
	if m.ticks%keptTicks == 0 {
		m.bundles = nil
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
