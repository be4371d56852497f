package fsm

import "redoubt/fsm/keyspace"

// warmBytes is the size below which the keyspace is in the processor's cache anyway.
const warmBytes = 1 << 20

// warm finds the first keys of a block of commands together (keyspace.Warmer). Without it, GETs of
// random keys among a million in batches of 16 take several times as long. It changes no result.
func (s *Store) warm(block []Command) {
	clear(s.hints[:len(block)])
	if len(block) == 1 || !s.NeedsWarming() {
		return
	}
	for i := range block {
		s.hints[i] = s.foresee(&block[i])
	}
	s.warmer.Run()
}

// foresee gives the first key of a command to the warmer.
func (s *Store) foresee(c *Command) *keyspace.Hint {
	if c.Spec == nil || c.Spec.FirstKey == 0 || c.Spec.FirstKey >= len(c.Args) {
		return nil
	}
	return s.warmer.Add(s.space, c.DB, c.Args[c.Spec.FirstKey])
}

// expect tells the keyspace where warm has found the key of command i of the block.
func (s *Store) expect(i int) { s.space.Expect(s.hints[i]) }

// Clients without pipelines send batches of one command. The following methods load the keys of several
// such batches together. Call Foresee or ForeseeEntry for at most WarmBatches batches, and then Warm.

// WarmBatches is the number of batches whose keys are loaded together.
const WarmBatches = keyspace.WarmKeys

// NeedsWarming reports whether the keyspace is too large for the processor's cache.
func (s *Store) NeedsWarming() bool { return s.space.Bytes() >= warmBytes }

// Foresee announces a batch.
func (s *Store) Foresee(batch []Command) {
	if len(batch) == 1 {
		s.foresee(&batch[0])
	}
}

// maxForeseenBytes bounds the entries that are decoded twice.
const maxForeseenBytes = 512

// ForeseeEntry announces an entry. It ignores data of any other kind.
func (s *Store) ForeseeEntry(entry []byte) {
	r, c := &s.foreseen, Command{}
	if len(entry) > maxForeseenBytes || r.reset(entry, s.databases()) != nil || r.Byte() != tagCommand {
		return
	}
	r.forget()
	r.single(&c)
	if !r.Failed && len(r.Rest) == 0 {
		s.foresee(&c)
	}
}

// Warm loads the keys of the announced batches into the processor's cache.
func (s *Store) Warm() { s.warmer.Run() }
