package fsm

import (
	"math"

	"redoubt/fsm/command"
	"redoubt/resp"
)

// meters bound the time and the memory of one entry.
type meters struct {
	writes  meter // the logged commands
	waiters meter // the commands of waiting clients that the entry serves
}

const (
	// entryFreeBytes is the memory that the writes of an entry may always take. So a client can
	// delete data however full the memory is.
	entryFreeBytes = 64 << 10
	// minSpareBytes is the least memory beyond maxmemory that commands and replies may take.
	minSpareBytes = 64 << 20
	// longReadFactor is how many times more steps than an entry a batch of reads may take. It
	// runs on a view and delays no writes.
	longReadFactor = 10
)

// newMeter returns a meter with the limits of one entry. They depend only on settings in the log.
func (s *executor) newMeter() meter {
	m := meter{
		isOn: true, space: s.space, freeBytes: entryFreeBytes, maxBytes: math.MaxInt64,
		replyBytes: int64(s.maxReplyBytes),
		steps:      int64(max(s.settings[commandMaxSteps], 2*s.settings[scriptMaxSteps])), maxPartBytes: math.MaxInt64,
	}
	limit := s.settings.MaxMemoryBytes()
	if limit > 0 {
		limit = min(max(limit, s.settings.MaxMemoryOfNodes()), math.MaxInt64/2)
		spare := max(limit/2, minSpareBytes)
		m.maxBytes, m.replyBytes = limit+spare, min(m.replyBytes, spare)
		// A node closes a client with a longer reply.
		m.maxPartBytes = max(limit, minSpareBytes)
		m.longReply.maxBytes = min(m.maxPartBytes+replyHeadBytes, int64(s.maxReplyBytes)) - m.replyBytes
	}
	m.reports = reportMeter{
		isOn: true, bytes: m.replyBytes + int64(min(s.settings[scriptMaxMemory], math.MaxInt64/2)),
		long: longest{maxBytes: int64(s.maxReplyBytes)},
	}
	return m
}

// noMeter returns a meter without limits.
func noMeter() meter { return meter{steps: math.MaxInt64} }

// resetMeters gives a new entry its limits.
func (s *executor) resetMeters() {
	m := s.newMeter()
	s.meters = meters{m, m}
	s.meters.waiters.replyBytes -= int64(s.waiters.replyBytes)
}

// metered calls work while m counts. If work passes a limit or panics, metered returns the text of
// an error. Then the caller must undo the changes of work.
func (s *executor) metered(m *meter, work func()) (errText string) {
	outer, within := s.meter, s.within
	s.meter = currentMeter{m}
	s.meter.commandBytes = 0
	s.space.SetMeter(&s.meter)
	defer func() {
		s.meter, s.within = outer, within
		switch p := recover().(type) {
		case nil:
		case overLimit:
			errText = string(p)
		default:
			s.observer.failed(s.call.spec, p)
			errText, s.host.call = resp.ErrCommandFailed, nil
			s.compiler.reset()
		}
	}()
	work()
	return ""
}

// atomically is metered for work that changes the state. After an error, work has no effect.
func (s *executor) atomically(m *meter, work func()) (errText string) {
	var before savepoint
	s.save(&before)
	s.call.spec = nil
	errText = s.metered(m, work)
	if errText != "" {
		s.rollBack(&before)
	} else {
		s.keep(&before)
	}
	return errText
}

// withoutLimits is atomically for work that has bounds of its own, and no client who could get an
// error.
func (s *executor) withoutLimits(work func()) {
	m := noMeter()
	s.atomically(&m, work)
}

// withinLimits calls execute, which executes the logged command c and returns the replies. If c
// fails or passes a limit of m, it has no effect, and withinLimits returns the text of an error.
func (s *executor) withinLimits(m *meter, c *Command, execute func() []byte) (out []byte, errText string) {
	switch {
	case c.Gone != nil: // see undoServed
		return execute(), ""
	case m.isUsedUp():
		return nil, resp.ErrPipelineOverLimit
	}
	m.onlyCounts = c.Spec != nil && c.Spec.Trims
	errText = s.atomically(m, func() { out = execute() })
	return out, errText
}

// isLocalRead reports whether a command of a transaction has no influence on the others. A script
// that only reads has: it shares its limit with the other scripts.
func (c *Command) isLocalRead() bool { return c.Class() == command.Read && !c.RunsScripts() }
