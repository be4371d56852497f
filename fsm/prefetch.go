package fsm

import (
	"iter"

	"redoubt/fsm/keyspace"
)

// minPrefetchBytes is the size below which the keyspace is in the processor's cache anyway.
const minPrefetchBytes = 1 << 20

// prefetchBlock finds the first keys of a block of commands together (keyspace.Prefetcher). Without it, GETs of
// random keys among a million in batches of 16 take several times as long. It changes no result.
func (s *Store) prefetchBlock(block []Command) {
	clear(s.hints[:len(block)])
	if len(block) == 1 || !s.NeedsPrefetch() {
		return
	}
	for i := range block {
		s.hints[i] = s.queueKey(&block[i])
	}
	s.prefetcher.Run()
}

// queueKey gives the first key of a command to the prefetcher.
func (s *Store) queueKey(c *Command) *keyspace.Hint {
	if c.Spec == nil || c.Spec.FirstKey == 0 || c.Spec.FirstKey >= len(c.Args) {
		return nil
	}
	return s.prefetcher.Add(s.space, c.DB, c.Args[c.Spec.FirstKey])
}

// useHint tells the keyspace where prefetchBlock has found the key of command i of the block.
func (s *Store) useHint(i int) { s.space.UseHint(s.hints[i]) }

// hintOperation is prefetchBlock and useHint for a node that plays effects. rest begins with the next operation.
func (s *Store) hintOperation(rest []byte) {
	p := &s.player
	if len(p.hints) == 0 && s.NeedsPrefetch() {
		p.hints = s.hints[:0]
		if s.queueOperations(rest) {
			s.eachOperations(s.effectsReader.Rest, p.queue)
		}
		s.prefetcher.Run()
	}
	if len(p.hints) > 0 {
		s.space.UseHint(p.hints[0])
		p.hints = p.hints[1:]
	}
}

// queueOperations gives their keys to the prefetcher, as long as it has room.
func (s *Store) queueOperations(operations []byte) (hasRoom bool) {
	p := &s.player
	for db, key := range s.space.KeysOfEffects(operations) {
		p.hints = append(p.hints, s.prefetcher.Add(s.space, db, key))
		if len(p.hints) == blockCommands {
			return false
		}
	}
	return true
}

// prefetched returns the positions of the keys of a command whose arguments are groups of a size, each with a key at
// its beginning. It finds the keys together, like prefetchBlock.
func (c *call) prefetched(groupSize int) iter.Seq[int] {
	return func(yield func(at int) bool) {
		s := c.store
		const minKeys = 4
		isWorthIt := len(c.args) > minKeys*groupSize && s.NeedsPrefetch()
		for first := 1; first < len(c.args); first += groupSize * keyspace.PrefetchKeys {
			var hints [keyspace.PrefetchKeys]*keyspace.Hint
			n := min(len(hints), (len(c.args)-first)/groupSize)
			if isWorthIt {
				for i := range n {
					hints[i] = s.argumentPrefetcher.Add(s.space, c.db, c.args[first+i*groupSize])
				}
				s.argumentPrefetcher.Run()
			}
			for i, hint := range hints[:n] {
				s.space.UseHint(hint)
				if !yield(first + i*groupSize) {
					return
				}
			}
		}
	}
}

// Clients without pipelines send batches of one command. Their writes come in bundles. The following methods load the
// keys of several such reads together. Call QueuePrefetch for at most PrefetchBatches batches, and then Prefetch.

// PrefetchBatches is the number of batches whose keys are loaded together.
const PrefetchBatches = keyspace.PrefetchKeys

// NeedsPrefetch reports whether the keyspace is too large for the processor's cache.
func (s *executor) NeedsPrefetch() bool { return s.space.Bytes() >= minPrefetchBytes }

// QueuePrefetch announces a batch.
func (s *Store) QueuePrefetch(batch []Command) {
	if len(batch) == 1 {
		s.queueKey(&batch[0])
	}
}

// Prefetch loads the keys of the announced batches into the processor's cache.
func (s *Store) Prefetch() { s.prefetcher.Run() }
