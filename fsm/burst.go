package fsm

import (
	"math"

	"redoubt/fsm/acl"
	"redoubt/fsm/command"
)

// Nobody knows the work of a command before it runs. So hundreds of endless scripts can reach the log before the first
// has ended, and all nodes would execute them for hours, also after their clients have left.
//
// So the state adds up the least time that the entries can have taken, and subtracts the time between their stamps.
// A large rest means that the next entry has waited in the log. Its writes are postponed. Their node sends them again
// with a later stamp, if their client still waits.

const (
	// fastestStepsPerUs is about fifty times the usual speed.
	fastestStepsPerUs = 500
	// New memory is filled with at most 2 GB/s. Its steps alone would allow thirty times as much. On a full node,
	// each long reply also needs a read of the disk and a garbage collection.
	filledBytesPerStep = 4
	// maxQueuedUs is about ten seconds of real work.
	maxQueuedUs = 200_000
	// maxBurstUs bounds the time for which writes are postponed on an idle node.
	maxBurstUs = 1_000_000
	// An entry with fewer than minBurstSteps does not count. Ten thousand clients can queue ten seconds of those.
	minBurstSteps = 10_000
	// A charge of advanceSteps or more pays for work that has not begun.
	advanceSteps = 1 << 20
)

// burst is a leaky bucket. Entries fill it with their least time, and stamps empty it. An empty one is the zero value.
type burst struct{ queuedUs, stampMs uint64 }

// beginEntry reports whether the writes of an entry must be postponed.
func (b *burst) beginEntry(stampMs int64) (isFull bool) {
	passedMs := min(max(stampMs-int64(b.stampMs), 0), math.MaxInt32) // a clock may go back
	if queuedUs := int64(b.queuedUs) - 1000*passedMs; queuedUs > 0 {
		*b = burst{uint64(queuedUs), uint64(stampMs)}
	} else {
		*b = burst{}
	}
	return b.queuedUs > maxQueuedUs
}

// endEntry counts the steps that an entry has really executed.
func (b *burst) endEntry(stampMs, steps int64) {
	if steps >= minBurstSteps {
		*b = burst{min(b.queuedUs+uint64(steps/fastestStepsPerUs), maxBurstUs), uint64(stampMs)}
	}
}

// countBurst is called after a logged command and the clients that it has served, also if it has failed.
func (s *executor) countBurst(c *Command, before usage, errText string) {
	if !s.followsPlan() || c.User == acl.Node || s.share.hasFailed { // an import has one stamp for all entries
		return
	}
	after := s.meters.taken()
	steps := after.steps - before.steps
	if m := &s.meters.writes; errText != "" && m.lastChargeSteps >= advanceSteps {
		steps -= m.lastChargeSteps
	}
	steps = max(steps, s.budget.stepsTaken) - s.budget.stepsForfeited
	s.share.burstSteps += max(steps, (after.filledBytes-before.filledBytes)/filledBytesPerStep)
}

// waitsForBurst reports whether a burst postpones a command. Any write may be long, whatever its flags say. But a
// client that is blocked already must be able to get its reply, or to leave.
func (s *executor) waitsForBurst(c *Command) bool {
	isBlocked := c.Gone != nil || c.Waiting != nil && (c.Waiting.Stop || s.waiters.find(c.Waiting.Since) != nil)
	return c.Class() == command.Write && !isBlocked && (c.Exec != nil || c.User != acl.Node)
}
