package pubsub

import (
	"iter"
	"maps"
	"slices"
	"strings"
	"time"

	"redoubt/internal/glob"
)

// The applier compares the channel of each message with patterns, and all clients of the node wait
// meanwhile. An index leaves out most patterns, and a budget limits the work for the others.

// maxIndexedBytes limits the lookups for one channel.
const maxIndexedBytes = 128

// prefixOf returns the plain text before the first special character.
func prefixOf(pattern string) string {
	prefix := pattern[:min(len(pattern), maxIndexedBytes)]
	if i := strings.IndexAny(prefix, `*?[\`); i >= 0 {
		return prefix[:i]
	}
	return prefix
}

// candidates returns the patterns that may match a channel. The caller may remove patterns meanwhile.
func candidates(x *prefixIndex[string], channel []byte) iter.Seq[string] {
	return func(yield func(string) bool) {
		for n := range x.lengthsWithin(len(channel)) {
			for pattern := range x.byPrefix.Get(string(channel[:n])).All() {
				if !yield(pattern) {
					return
				}
			}
		}
	}
}

// A step is the comparison of one byte, a few nanoseconds.
const (
	// maxMatchSteps limits the comparison of a channel with one pattern. It can take as many steps as
	// the product of both lengths.
	maxMatchSteps = 1 << 18
	// maxStepsPerSecond is the default limit of a matchBudget.
	maxStepsPerSecond = 1 << 26
	// patternSteps is the work to find a pattern, or to queue a message for it.
	patternSteps = 32
)

// freeSteps is the work that each message may cause without a limit. So no publisher can use up the
// budget of a few ordinary patterns.
func freeSteps(channel []byte) int { return 1024 + 16*min(len(channel), 1024) }

// mostSteps returns the most work that a pattern can cause for a channel.
func mostSteps(pattern string, channel []byte) int {
	return 2*patternSteps + 2*len(pattern) + (1+len(pattern)-len(prefixOf(pattern)))*len(channel)
}

// matchBudget limits the steps for patterns in each second. Time that is spent on patterns does not
// count for this second. So the limit also holds on a slow machine.
type matchBudget struct {
	limit int
	steps int
	since time.Time // the beginning of the second
}

// eachMatch calls visit for the patterns that match a channel. While the budget is used up, it calls
// exceeded before each comparison that may need more than the free steps, and stops if that returns
// false. So a channel with a few ordinary patterns does not pay for the patterns of another one.
func (b *matchBudget) eachMatch(
	x *prefixIndex[string], channel []byte, visit func(pattern string), exceeded func() bool,
) {
	if x.byPrefix.Len() == 0 {
		return
	}
	began := time.Now()
	free := freeSteps(channel)
	b.steps = max(b.steps-free, 0)
	for pattern := range candidates(x, channel) {
		if b.steps > b.limit && began.Sub(b.since) >= time.Second {
			b.steps, b.since = 0, began
		}
		free -= mostSteps(pattern, channel)
		if free < 0 && b.steps > b.limit && !exceeded() {
			break
		}
		b.steps += patternSteps
		if len(pattern)*len(channel) > maxMatchSteps {
			continue
		}
		b.steps += len(channel) // a short comparison does not report its steps
		if glob.MatchCounting([]byte(pattern), channel, func(steps int) { b.steps += steps }) {
			b.steps += patternSteps
			visit(pattern)
		}
	}
	b.since = b.since.Add(time.Since(began))
}

// dropCostlyPatterns closes the clients that cause the most work for a channel: the one with the most
// steps, and all with at least half as many. Otherwise they would miss messages. Clients with a few
// ordinary patterns stay, unless all clients together need more than maxMatchSteps.
// The caller holds the lock of the hub.
func (h *Hub) dropCostlyPatterns(channel []byte) {
	h.budget.steps = h.budget.limit - h.budget.limit/16 // enough to show whether the rest is cheap
	var all []*Subscription
	steps, total := map[Receiver]int{}, 0
	for pattern := range candidates(&h.patterns, channel) {
		n := mostSteps(pattern, channel)
		total += n
		for _, sub := range h.subscribers[Pattern].Get(pattern).members {
			all = append(all, sub)
			steps[sub.Receiver] += n
		}
	}
	most := slices.Max(slices.Collect(maps.Values(steps)))
	maps.DeleteFunc(steps, func(_ Receiver, n int) bool {
		return 2*n < most || n <= freeSteps(channel) && total <= maxMatchSteps
	})
	for _, sub := range all {
		if c := sub.Receiver; steps[c] > 0 {
			c.Disconnect()
			h.remove(sub)
		}
	}
	if len(steps) > 0 {
		h.config.Log.Warn("subscribers are disconnected: their patterns take too much time",
			"event", "costly_patterns", "clients", len(steps))
	}
}
