package fsm

import "redoubt/fsm/acl"

// A command that reads much data must not delay the commands after it. The amount of work is
// not known before the execution. So the command starts normally and counts its steps. If it
// passes a limit, it is aborted and runs again in another goroutine, on a view.

// A step is about 100 ns of work: one visited key, or stepBytes of a value.
const stepBytes = 1 << 10

// MaxReadSteps is the maximum number of steps of a batch of reads in the main goroutine: about
// one millisecond.
const MaxReadSteps = 10_000

// TryReadBatch is ReadBatch for reads that must be short. If ok is false, they need more than
// maxSteps, and nothing was replied. Run them with ReadBatch on a View then.
func (s *Store) TryReadBatch(batch []Command, seed uint64, maxSteps int, dst []byte) (replies []byte, ok bool) {
	before := s.observer.counters
	replies = s.readBatch(int64(maxSteps), s.maxReplyBytes, batch, seed, dst)
	if s.reads.steps >= 0 {
		return replies, true
	}
	s.observer.counters = before
	for i := range batch {
		if c := &batch[i]; c.Watched != nil && s.denied(c).Reason == acl.Allowed { // WATCH will record its keys again
			*c.Watched = (*c.Watched)[:len(*c.Watched)-len(c.Args[1:])]
		}
	}
	s.keepScriptsOf(batch)
	return dst, false
}

// keepScriptsOf stores the scripts of all EVAL_RO. What a view stores is lost with the view.
func (s *Store) keepScriptsOf(batch []Command) {
	for i := range batch {
		switch c := &batch[i]; {
		case c.Exec != nil:
			s.keepScriptsOf(c.Exec.Commands)
		case c.Spec != nil && c.Spec.HasScript && s.denied(c).Reason == acl.Allowed:
			keepReadScript(s.observer.readScripts, scriptID(c.Args[1]), c.Args[1])
		}
	}
}

// View returns a Store with the current state. It takes the same short time for any size. Use
// it for ReadBatch and Snapshot in another goroutine, and call EndView at the end.
func (s *Store) View() *Store {
	v := newStore(s.config, s.clone(), s.observer.readScripts.Clone())
	v.maxReplyBytes, v.observer.onFailure = s.maxReplyBytes, s.observer.onFailure
	return v
}

// EndView releases a View that is not used any more.
func (s *Store) EndView(v *Store) {
	for _, space := range v.spaces() {
		space.Release()
	}
	v.observer.readScripts.Release()
	s.observer.hits += v.observer.hits
	s.observer.misses += v.observer.misses
	s.observer.commands += v.observer.commands
}
