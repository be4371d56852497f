package fsm

// warmBytes is the size below which the keyspace is in the processor's cache anyway.
const warmBytes = 1 << 20

// warm finds the first keys of a block of commands together (keyspace.Warmer). Without it, GETs of
// random keys among a million in batches of 16 take several times as long. It changes no result.
func (s *Store) warm(block []Command) {
	clear(s.hints[:len(block)])
	if len(block) == 1 || s.space.Bytes() < warmBytes {
		return
	}
	s.warmer.Begin(s.space)
	for i := range block {
		if c := &block[i]; c.Spec != nil && c.Spec.FirstKey > 0 && c.Spec.FirstKey < len(c.Args) {
			s.hints[i] = s.warmer.Add(c.DB, c.Args[c.Spec.FirstKey])
		}
	}
	s.warmer.Run()
}

// expect tells the keyspace where warm has found the key of command i of the block.
func (s *Store) expect(i int) { s.space.Expect(s.hints[i]) }
