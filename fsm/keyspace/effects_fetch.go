package keyspace

import (
	"iter"

	"redoubt/internal/wire"
)

// An operation that changes a cold value makes the player wait for the disk. This file finds such values in advance,
// so that they are read side by side. No result depends on it, so it passes over damaged effects in silence.

// NoteEffects is NoteKey for each key whose old value the effects need.
func (s *Space) NoteEffects(effects []byte) {
	for p := (player{space: s, Decoder: wire.Decoder{Rest: effects}}); len(p.Rest) > 0; {
		if db, key, needsValue := p.skipOperation(); needsValue && !p.Failed {
			s.NoteKey(db, key)
		}
	}
}

// KeysOfEffects returns the database and the key of each operation. The key is nil if it has none.
func (s *Space) KeysOfEffects(effects []byte) iter.Seq2[int, []byte] {
	return func(yield func(db int, key []byte) bool) {
		for p := (player{space: s, Decoder: wire.Decoder{Rest: effects}}); len(p.Rest) > 0; {
			if db, key, _ := p.skipOperation(); !yield(db, key) {
				return
			}
		}
	}
}

// PlayDry is Play within DryRun. It leaves an operation that lacks a page, and goes on with the next one. It returns
// the number of operations that it has tried, at most maxOperations.
func (s *Space) PlayDry(effects []byte, maxOperations int) (operations int) {
	p := player{space: s, Decoder: wire.Decoder{Rest: effects}}
	for ; len(p.Rest) > 0 && operations < maxOperations && !s.IsDryRunFull(); operations++ {
		tried := p
		if _, _, needsValue := p.skipOperation(); needsValue && !p.Failed {
			tried.tryOperation()
		}
	}
	return operations
}

func (p *player) tryOperation() {
	defer func() { _ = recover() }() // a Miss, or a value that an earlier one has left half changed
	p.operation()
}

// skipOperation reads an operation, and changes nothing.
func (p *player) skipOperation() (db int, key []byte, needsValue bool) {
	op, db := p.Byte(), p.database()
	switch op {
	case opFlush:
		return db, nil, false
	case opSwap:
		p.database()
		return db, nil, false
	case opRemove:
		return db, p.Sized(), false
	}
	key = p.Sized()
	p.Bytes(fixedHeadBytes)
	p.Uvarint()
	switch op {
	case opBytes:
		p.Sized()
	case opPatch:
		for left := p.upTo(MaxValueBytes); left > 0 && !p.Failed; {
			left -= len(p.Sized())
			p.Uvarint()
			left -= p.upTo(MaxValueBytes)
		}
	case opNew, opChanged:
		for what := p.Byte(); what != endOfSteps; what = p.Byte() {
			p.skipStep(what)
		}
	default:
		p.database()
		p.Sized()
	}
	return db, key, op == opPatch || op == opChanged
}

func (p *player) skipStep(what step) {
	switch what {
	case stepResize:
		p.Uvarint()
	case stepWrite, stepInsert, stepReplace:
		p.Uvarint()
		p.Sized()
	case stepPutItem:
		p.Uvarint()
		p.Sized()
		p.Sized()
	case stepRemoveItem, stepRemoveMember:
		p.Sized()
	case stepRemoveBetween:
		p.Uvarint()
		p.Uvarint()
	case stepRemoveEach:
		for range p.upTo(len(p.Rest)) {
			p.Uvarint()
		}
	case stepSetScore:
		p.Sized()
		p.uint64()
	case stepReorder:
		p.Byte()
	default:
		p.require(false, errUnknownStep)
	}
}
