package keyspace

import "redoubt/internal/wire"

// A script may change one key a million times, or make and remove large temporary ones. Other nodes need only the
// result. So between two commands, the many operations on a key give way to one that stores its present value.
//
// Recording only at the end of a write would need no second step. But each write would then pay for a set of its keys.

const (
	// minCondensedBytes: shorter effects are not worth a look.
	minCondensedBytes = 256 << 10
	// maxCondensedKeys bounds the memory of a look. The operations on so many keys are left as they are afterwards.
	maxCondensedKeys = 8 << 10
)

// keyOperations is what the effects have about one key.
type keyOperations struct {
	db           int
	key          string
	count, bytes int
	isReplaced   bool
}

// Condense shortens long effects, and takes about as long as their recording has taken. No value may have a change that
// is still to be stored.
func (s *Space) Condense() {
	if c := s.recorder; c != nil && len(c.effects) >= c.condenseAt+minCondensedBytes {
		s.condense()
	}
}

func (s *Space) condense() {
	c := s.recorder
	if !c.mayMove { // callers of OffsetOf refer to what is there
		c.mayMove, c.fixedBytes = true, len(c.effects)
	}
	if meter := s.meter; meter != nil { // the limits of a command do not depend on its effects
		s.meter = withoutCounts{meter}
		defer func() { s.meter = meter }()
	}
	keys, positions := s.tally()
	for i := range keys {
		k := &keys[i]
		const maxHeadBytes = 64 // for two operations
		var r Record
		k.isReplaced = k.count > 1 && s.Measure(k.db, []byte(k.key), &r)+int64(2*len(k.key)+maxHeadBytes) < int64(k.bytes)
	}
	kept := c.effects[:c.fixedBytes]
	for p := (player{space: s, Decoder: wire.Decoder{Rest: c.effects[c.fixedBytes:]}}); len(p.Rest) > 0; {
		rest := p.Rest
		db, key, _ := p.skipOperation()
		if i, ok := positions[db][string(key)]; !ok || !keys[i].isReplaced {
			kept = append(kept, rest[:len(rest)-len(p.Rest)]...)
		}
	}
	c.effects = kept
	for _, k := range keys {
		if k.isReplaced {
			s.recordPresent(k.db, []byte(k.key))
		}
	}
	if len(keys) == maxCondensedKeys {
		c.fixedBytes = len(c.effects)
	}
	c.keyEnd, c.condenseAt = 0, 2*len(c.effects)-c.fixedBytes
}

// tally adds up the operations after fixedBytes. It moves that behind each one that concerns more than one key.
// positions has the place in keys by database and key.
func (s *Space) tally() (keys []keyOperations, positions []map[string]int) {
	c := s.recorder
	positions = make([]map[string]int, len(s.databases))
	for p := (player{space: s, Decoder: wire.Decoder{Rest: c.effects[c.fixedBytes:]}}); len(p.Rest) > 0; {
		rest := p.Rest
		db, key, _ := p.skipOperation()
		if op := rest[0]; op == opFlush || op == opSwap || op == opCopied || op == opMoved {
			c.fixedBytes, keys = len(c.effects)-len(p.Rest), keys[:0]
			clear(positions)
			continue
		}
		i, ok := positions[db][string(key)]
		if !ok {
			if len(keys) == maxCondensedKeys {
				continue
			}
			if positions[db] == nil {
				positions[db] = map[string]int{}
			}
			i, keys = len(keys), append(keys, keyOperations{db: db, key: string(key)})
			positions[db][keys[i].key] = i
		}
		keys[i].count++
		keys[i].bytes += len(rest) - len(p.Rest)
	}
	return keys, positions
}

// recordPresent records a key as it is, whatever it was before.
func (s *Space) recordPresent(db int, key []byte) {
	c := s.recorder
	r := Record{Kind: String}
	_, found := s.find(s.disk, db, key, &r)
	r.Key = key
	if r.largeValue() != nil {
		c.beginPut(opNew, db, &r)
		c.effects = append(s.appendContent(c.effects, &r), endOfSteps)
		return
	}
	c.beginPut(opBytes, db, &r)
	c.effects = wire.AppendSized(c.effects, r.Short)
	if !found { // a player removes only a key that exists, so it has got an empty one
		c.remove(db, key)
	}
}
