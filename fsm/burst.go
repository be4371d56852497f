package fsm

import (
	"redoubt/fsm/acl"
	"redoubt/fsm/command"
	"redoubt/resp"
)

// Nobody knows the work of a command before it runs. So hundreds of endless scripts can reach the log before the first
// has ended, and all nodes would execute them for hours, also after their clients have left.
//
// The state therefore has a time before which no machine can have finished the commands so far. A command with a much
// earlier stamp has waited behind them. If it may be long too, it is postponed, with the rest of its entry. Its node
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

// beginEntry reports whether the long commands of an entry must be postponed.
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

// countBurst is called after a logged command. Where a failed one has stopped may differ between nodes, so that counts
// either all its steps or only those of its finished scripts.
func (s *executor) countBurst(c *Command, stepsBefore int64, errText string) {
	steps := s.budget.stepsTaken - s.budget.stepsForfeited
	switch {
	case errText == "":
		steps = max(steps, s.meters.taken().steps-stepsBefore-s.budget.stepsForfeited)
	case errText == resp.ErrTooManySteps && s.meters.writes.hasWorkedToLimit:
		steps = int64(s.settings[commandMaxSteps])
	}
	if steps >= fastestStepsPerMs && s.followsPlan() && c.User != acl.Node { // an import has one stamp for all entries
		s.burst.add(s.entry.timeMs, steps)
	}
}

// mayBeLong reports whether a burst postpones a command.
func (c *Command) mayBeLong() bool {
	if c.Class() != command.Write || c.Gone != nil || c.Waiting != nil {
		return false
	}
	return c.Exec != nil || c.User != acl.Node && c.Spec.Flags&command.FlagFast == 0
}
