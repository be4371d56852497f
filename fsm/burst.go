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
	// fastestStepsPerMs is about fifty times the usual speed.
	fastestStepsPerMs = 500_000
	// maxQueuedMs is about ten seconds of real work.
	maxQueuedMs = 200
	// maxCommandMs is the most that one command counts.
	maxCommandMs = 1000
	// A charge of advanceSteps or more pays for work that has not begun.
	advanceSteps = 1 << 20
)

// burst has the earliest time at which the commands so far can have ended. It is 0 once an entry has a later stamp.
type burst struct{ endMs uint64 }

// beginEntry reports whether the writes of an entry must be postponed.
func (b *burst) beginEntry(stampMs int64) (isFull bool) {
	queuedMs := int64(b.endMs) - stampMs
	if queuedMs < 0 || queuedMs > 2*maxCommandMs { // the latter comes from a clock that went back
		b.endMs = 0
	}
	return b.endMs != 0 && queuedMs > maxQueuedMs
}

// add counts the steps that one command has really executed.
func (b *burst) add(stampMs, steps int64) {
	b.endMs = uint64(max(int64(b.endMs), stampMs) + min(steps/fastestStepsPerMs, maxCommandMs))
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
	steps = max(steps, s.budget.stepsTaken) - s.budget.stepsForfeited
	if steps >= fastestStepsPerMs {
		s.burst.add(s.entry.timeMs, steps)
	}
}

// waitsForBurst reports whether a burst postpones a command. Any write may be long, whatever its flags say. But a
// client that is blocked already must be able to get its reply, or to leave.
func (c *Command) waitsForBurst() bool {
	isBlocked := c.Gone != nil || c.Waiting != nil && c.Waiting.Since != 0
	return c.Class() == command.Write && !isBlocked && (c.Exec != nil || c.User != acl.Node)
}
