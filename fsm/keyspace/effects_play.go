package keyspace

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"

	"redoubt/internal/bigbytes"
	"redoubt/internal/wire"
)

// MaxValueBytes is the longest string that effects may make.
const MaxValueBytes = 4 << 30

// Play repeats the effects of another Space, which had the same content before them. It keeps no reference to them.
//
// The effects are untrusted input. After an error the Space may have a part of them, and must not be used any more.
// Play checks all that later reads and changes rely on. It does not check the order of the items in a small collection:
// that would take longer than the command has taken, and the caller compares the Digest anyway.
//
// between gets the rest of the effects before each operation. It may be nil.
func (s *Space) Play(effects []byte, between func(rest []byte)) error {
	p := player{space: s, Decoder: wire.Decoder{Rest: effects}}
	for len(p.Rest) > 0 {
		at := len(effects) - len(p.Rest)
		if between != nil {
			between(p.Rest)
		}
		p.operation()
		if p.Failed {
			return fmt.Errorf("the operation at offset %d: %w", at, p.failure())
		}
		s.Sweep()
	}
	return nil
}

var (
	errShortEffects = errors.New("it is cut short")
	errUnknownStep  = errors.New("it is unknown, or not for this type of value")
	errOutOfRange   = errors.New("a number is out of range")
	errMissing      = errors.New("its key or item is missing")
	errValueForm    = errors.New("its value has a wrong type or form")
)

// player reads and executes operations. After an error, all that it reads is zero, and it changes nothing more.
type player struct {
	wire.Decoder
	space *Space
	cause error // nil: the input is too short
}

func (p *player) failure() error {
	if p.cause == nil {
		return errShortEffects
	}
	return p.cause
}

// require reports whether the player may go on.
func (p *player) require(isRight bool, otherwise error) bool {
	if !isRight && !p.Failed {
		p.cause, p.Decoder = otherwise, wire.Decoder{Failed: true}
	}
	return !p.Failed
}

// upTo reads a number from 0 to most.
func (p *player) upTo(most int) int {
	if n := p.Uvarint(); p.require(most >= 0 && n <= uint64(most), errOutOfRange) {
		return int(n)
	}
	return 0
}

func (p *player) database() int { return p.upTo(len(p.space.databases) - 1) }

func (p *player) uint64() uint64 {
	if b := p.Bytes(8); b != nil {
		return binary.LittleEndian.Uint64(b)
	}
	return 0
}

func (p *player) operation() {
	s, op, db := p.space, p.Byte(), p.database()
	switch op {
	case opFlush:
		if !p.Failed {
			s.Flush(db)
		}
	case opSwap:
		if other := p.database(); !p.Failed {
			s.Swap(db, other)
		}
	case opRemove:
		var old Record
		key := p.Sized()
		if place, found := s.Peek(db, key, &old); p.require(found, errMissing) {
			s.Remove(db, place, key)
		}
	default:
		p.put(op, db)
	}
}

// fixedHeadBytes are kind, encoding and version in the head of a record.
const fixedHeadBytes = 1 + 1 + 8

// head reads the head of a record into r.
func (p *player) head(r *Record) {
	r.Key = p.Sized()
	if b := p.Bytes(fixedHeadBytes); b != nil {
		r.Kind, r.Encoding, r.Version = Kind(b[0]), Encoding(b[1]), binary.LittleEndian.Uint64(b[2:])
	}
	r.ExpireAt = int64(p.upTo(math.MaxInt64))
}

// put executes an operation that stores a key.
func (p *player) put(op operation, db int) {
	s, head := p.space, Record{}
	p.head(&head)
	if !p.require(isValidType(head.Kind, head.Encoding, head.Version != 0), errValueForm) {
		return
	}
	place, r := s.PlaceIn(db, head.Key), head
	switch op {
	case opBytes:
		r.Short = p.Sized()
	case opPatch:
		p.require(s.Get(db, place, head.Key, &r), errMissing)
		r.Short, r.Long, r.Items = p.patched(r.patchableBytes()), nil, nil
	case opNew:
		s.makeEmpty(&r)
		p.firstScores(r.Items)
		p.steps(&r)
	case opChanged:
		p.require(s.Get(db, place, head.Key, &r), errMissing)
		p.require(r.largeValue() != nil, errValueForm)
		p.steps(&r)
	case opCopied, opMoved:
		p.takeSource(op, &r)
	default:
		p.require(false, errUnknownStep)
	}
	r.Key, r.Kind, r.Encoding, r.Version, r.ExpireAt = head.Key, head.Kind, head.Encoding, head.Version, head.ExpireAt
	if p.require(r.isInStoredForm(), errValueForm) {
		s.Put(db, place, &r)
	}
}

// makeEmpty gives r an empty large value for its kind.
func (s *Space) makeEmpty(r *Record) {
	if r.HasBytes() {
		r.Long, r.disk = newBlob(&s.generations, r.Kind, nil), s.disk
		return
	}
	f := formOf(r.Kind, r.Encoding)
	r.Items = &Items{tree: f.emptyTree(), form: f, space: s, made: s.current}
}

// isInStoredForm reports whether the value suits the kind, and Put has no form to choose for it.
func (r *Record) isInStoredForm() bool {
	switch {
	case r.Items != nil:
		return !r.HasBytes() && r.Items.form == formOf(r.Kind, r.Encoding) && r.Items.Len() > 0
	case r.Long != nil:
		return r.HasBytes() && r.Long.hasCells == r.Kind.IsRegistered()
	case r.HasBytes():
		return true
	case len(r.Key) > maxInline:
		return false
	case r.IsDense():
		return len(r.Key)+len(r.Short) <= MaxDenseBytes && r.Kind.hasDenseFields(r.Short)
	}
	return r.Kind != Pinned && checkPacked(formOf(r.Kind, r.Encoding).kind, r.Short) == nil
}

// patched reads a length, and pieces up to it. Each has new bytes, and then a range of the old ones.
func (p *player) patched(old []byte) []byte {
	length := p.upTo(2*len(old) + len(p.Rest))
	value := make([]byte, 0, length)
	for len(value) < length && !p.Failed {
		value = bigbytes.Append(value, p.Sized())
		from := p.upTo(len(old))
		value = append(value, old[from:from+p.upTo(len(old)-from)]...)
	}
	p.require(len(value) == length, errOutOfRange)
	return value
}

// takeSource gives r the large value of the key that it reads.
func (p *player) takeSource(op operation, r *Record) {
	s, db, key := p.space, p.database(), p.Sized()
	place, found := s.Find(db, key, r)
	switch {
	case !p.require(found, errMissing) || !p.require(r.largeValue() != nil, errValueForm):
	case op == opMoved:
		s.Remove(db, place, key)
	default:
		*r = s.DeepCopy(r)
	}
}

// firstScores executes the steps that fill a new sorted set. The items of other collections come in their order.
func (p *player) firstScores(it *Items) {
	batch := Batch{Into: it}
	for it != nil && it.kind == SortedSet && len(p.Rest) > 0 && p.Rest[0] == stepSetScore {
		p.Byte()
		p.setScore(batch.Add)
	}
	batch.Flush()
}

func (p *player) setScore(set func(member []byte, score float64)) {
	if member, score := p.Sized(), math.Float64frombits(p.uint64()); p.require(!math.IsNaN(score), errOutOfRange) {
		set(member, score)
	}
}

// steps changes the large value of r.
func (p *player) steps(r *Record) {
	for what := p.Byte(); what != endOfSteps; what = p.Byte() {
		if r.Long != nil {
			p.stepOfString(what, r)
		} else {
			p.space.EditItems(r, r.Kind)
			p.stepOfItems(what, r)
		}
	}
}

func (p *player) stepOfString(what step, r *Record) {
	s, at := p.space, p.upTo(MaxValueBytes)
	switch {
	case p.Failed:
	case what == stepWrite:
		if b := p.Sized(); p.require(at+len(b) <= MaxValueBytes, errOutOfRange) {
			s.Write(r, at, b)
		}
	case !p.require(what == stepResize, errUnknownStep):
	case at < r.Len():
		s.Truncate(r, at)
	default:
		s.Extend(r, at)
	}
}

func (p *player) stepOfItems(what step, r *Record) {
	it := r.Items
	hasNames := it.kind != List && it.kind != SortedSet
	switch {
	case what == stepPutItem && hasNames:
		item := Record{Kind: String, ExpireAt: int64(p.upTo(math.MaxInt64)), Key: p.Sized(), Short: p.Sized()}
		if p.require(it.kind.checkItem(item.Key) == nil, errValueForm) {
			it.Put(&item)
		}
	case what == stepRemoveItem && hasNames:
		if name := p.Sized(); p.require(it.kind.checkItem(name) == nil, errValueForm) {
			p.require(it.Remove(name), errMissing)
		}
	case what == stepInsert && it.kind == List:
		if position, element := p.upTo(it.Len()), p.Sized(); !p.Failed {
			it.Insert(position, &Record{Kind: String, Short: element})
		}
	case what == stepReplace && it.kind == List:
		if position, element := p.upTo(it.Len()-1), p.Sized(); !p.Failed {
			it.Replace(position, &Record{Kind: String, Short: element})
		}
	case what == stepRemoveBetween:
		from := p.upTo(it.Len())
		if count := p.upTo(it.Len() - from); !p.Failed {
			it.RemoveBetween(from, from+count)
		}
	case what == stepRemoveEach && it.kind != SortedSet:
		if positions := p.positions(it.Len()); !p.Failed {
			it.RemoveEach(positions)
		}
	case what == stepSetScore && it.kind == SortedSet:
		p.setScore(it.SetScore)
	case what == stepRemoveMember && it.kind == SortedSet:
		if member := p.Sized(); !p.Failed {
			p.require(it.RemoveMember(member), errMissing)
		}
	case what == stepReorder && (it.kind == Hash || it.kind == Set):
		if e := Encoding(p.Byte()); p.require(isValidType(it.kind, e, true), errValueForm) {
			r.SetEncoding(e)
		}
	default:
		p.require(false, errUnknownStep)
	}
}

// positions reads ascending positions below a length.
func (p *player) positions(length int) []int {
	positions, next := make([]int, p.upTo(min(length, len(p.Rest)))), 0
	for i := range positions {
		positions[i] = next + p.upTo(length-1-next)
		next = positions[i] + 1
	}
	return positions
}
