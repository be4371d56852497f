package fsm

import (
	"math"
	"slices"
)

// A command that reads much data must not delay the commands after it. The amount of work is
// not known before the execution. So the command starts normally and counts its steps. If it
// passes a limit, it is aborted and runs again in another goroutine, on a view.

// A step is about 100 ns of work: one visited key, or stepBytes of a value.
const stepBytes = 1 << 10

// MaxReadSteps is the maximum number of steps of a batch of reads in the main goroutine: about
// one millisecond.
const MaxReadSteps = 10_000

// spend is count for work that also counts at level 1. There it returns false if a script has no
// steps left, and the command should end soon.
func (c *call) spend(steps int) bool {
	if c.store.meter.isOn {
		c.count(steps)
		return true
	}
	c.store.meter.steps -= int64(steps)
	return c.store.meter.steps >= 0
}

// TryReadBatch is ReadBatch for reads that must be short. If ok is false, they need more than
// maxSteps, and nothing was replied. Run them with ReadBatch on a View then.
func (s *Store) TryReadBatch(batch []Command, seed uint64, maxSteps int, dst []byte) (replies []byte, ok bool) {
	hits, misses, commands := s.hits, s.misses, s.commands
	replies = s.readBatch(int64(maxSteps), s.maxReplyBytes, batch, seed, dst)
	if s.meters.reads.steps >= 0 {
		return replies, true
	}
	s.hits, s.misses, s.commands = hits, misses, commands
	for i := range batch {
		if c := &batch[i]; c.Watched != nil { // WATCH will record its keys again
			*c.Watched = (*c.Watched)[:len(*c.Watched)-len(c.Args[1:])]
		}
	}
	return dst, false
}

// View returns a Store with the current state. It takes the same short time for any size. Use
// it for ReadBatch and Snapshot in another goroutine, and call EndView at the end.
func (s *Store) View() *Store {
	return &Store{
		config: s.config, maxReplyBytes: s.maxReplyBytes, meter: meter{steps: math.MaxInt64}, undo: new(undo),
		index: s.index, now: s.now, level: s.level, version: s.version, expired: s.expired, evicted: s.evicted, settings: s.settings,
		users: s.users, checksDefault: s.checksDefault,
		space: s.space.Clone(), secret: s.secret, swapped: slices.Clone(s.swapped), code: s.code.Clone(), scripts: s.scripts,
		aheadMs: s.aheadMs, forgottenAhead: s.forgottenAhead,
		requests: s.requests.Clone(), forgotten: s.forgotten, waiters: waiters{all: slices.Clone(s.waiters.all), digest: s.waiters.digest},
	}
}

// EndView releases a View that is not used any more.
func (s *Store) EndView(v *Store) {
	v.space.Release()
	v.code.Release()
	v.requests.Release()
	s.hits += v.hits
	s.misses += v.misses
	s.commands += v.commands
}
