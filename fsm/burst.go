package fsm

import (
	"redoubt/fsm/acl"
	"redoubt/fsm/command"
)

// Nobody knows the work of a command before it runs. So hundreds of endless scripts can reach the log before the first
// has ended, and all nodes would execute them for hours, also after their clients have left.
//
// The state therefore has a time before which no machine can have finished the commands so far. A command with a much
// earlier stamp has waited behind them. If it is a write, it is postponed, with the rest of its entry. Its node
// sends it again if the client still waits, and that stamp is late enough.

const (
	// fastestStepsPerUs is about fifty times the usual speed.
	fastestStepsPerUs = 500
	// maxQueuedUs is about ten seconds of real work.
	maxQueuedUs = 200_000
	// maxEntryUs is the most that one entry counts.
	maxEntryUs = 1_000_000
	// An entry with fewer than minBurstSteps does not count. Ten thousand clients can queue ten seconds of those.
	minBurstSteps = 10_000
	// A charge of advanceSteps or more pays for work that has not begun.
	advanceSteps = 1 << 20
)

// burst has the earliest time at which the entries so far can have ended. It is 0 once an entry has a later stamp.
type burst struct{ endUs uint64 }

// beginEntry reports whether the writes of an entry must be postponed.
func (b *burst) beginEntry(stampMs int64) (isFull bool) {
	queuedUs := int64(b.endUs) - 1000*stampMs
	if queuedUs < 0 || queuedUs > 2*maxEntryUs { // the latter comes from a clock that went back
		b.endUs = 0
	}
	return b.endUs != 0 && queuedUs > maxQueuedUs
}

// endEntry counts the steps that an entry has really executed.
func (b *burst) endEntry(stampMs, steps int64) {
	if steps >= minBurstSteps {
		b.endUs = uint64(max(int64(b.endUs), 1000*stampMs) + min(steps/fastestStepsPerUs, maxEntryUs))
	}
}

// countBurst is called after a logged command, also after one that has failed.
func (s *executor) countBurst(c *Command, stepsBefore int64, errText string) {
	if !s.followsPlan() || c.User == acl.Node || s.share.hasFailed { // an import has one stamp for all entries
		return
	}
	steps := s.meters.taken().steps - stepsBefore
	if m := &s.meters.writes; errText != "" && m.lastChargeSteps >= advanceSteps {
		steps -= m.lastChargeSteps
	}
	s.share.burstSteps += max(steps, s.budget.stepsTaken) - s.budget.stepsForfeited
}

// waitsForBurst reports whether a burst postpones a command. Any write may be long, whatever its flags say. But a
// client that is blocked already must be able to get its reply, or to leave.
func (c *Command) waitsForBurst() bool {
	isBlocked := c.Gone != nil || c.Waiting != nil && c.Waiting.Since != 0
	return c.Class() == command.Write && !isBlocked && (c.Exec != nil || c.User != acl.Node)
}
