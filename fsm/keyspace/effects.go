package keyspace

import (
	"bytes"
	"encoding/binary"
	"math"
	"math/bits"
	"slices"

	"redoubt/internal/bigbytes"
	"redoubt/internal/wire"
)

// Effects are the changes of a Space as bytes. Play repeats them in another Space with the same content
// (effects_play.go).
//
// Invariant: each operation names its keys and needs no other operation, only the content before it. So the changes of
// a large value wait beside it, and become one operation when the value is stored. A value that no key gets leaves
// nothing.
//
// Invariant: the effects depend only on the content and on the calls, and not on what is cold.
//
// A small collection travels as its stored bytes, and not as changes of items. Its form depends on its history and on
// the release (dense.go), and the player must not have to choose one.

// An operation is one byte, a database, and the fields below. A number is an unsigned varint, and bytes follow their
// length. An operation that stores a key goes on with the head of its record: key, kind 1, encoding 1, version 8,
// expiry.
type operation = byte

const (
	opFlush  operation = 1
	opSwap   operation = 2 // the other database
	opRemove operation = 3 // key

	opBytes   operation = 4 // head, and the bytes of a string or a small collection
	opPatch   operation = 5 // head, their length, and pieces up to it: new bytes, then offset and length of old ones
	opNew     operation = 6 // head, and steps that build a large value from nothing
	opChanged operation = 7 // head, and steps that change the large value of the key
	opCopied  operation = 8 // head, and the database and key that have the large value
	opMoved   operation = 9 // the same, and that key is removed
)

// A step is one change of a large value.
type step = byte

const (
	endOfSteps step = 0

	stepWrite  step = 1 // offset, bytes
	stepResize step = 2 // length

	stepPutItem       step = 3  // expiry, name, value
	stepRemoveItem    step = 4  // name
	stepInsert        step = 5  // position, element
	stepReplace       step = 6  // position, element
	stepRemoveBetween step = 7  // position, count
	stepRemoveEach    step = 8  // count, and before each removed item the number of those that stay
	stepSetScore      step = 9  // member, score 8
	stepRemoveMember  step = 10 // member
	stepReorder       step = 11 // encoding 1
)

// Recorder collects the effects of one Space. The zero value is ready.
type Recorder struct {
	effects []byte
	open    []*steps // of the values that were not stored yet; the others are empty
	spare   []byte   // memory for the next steps
	block   []byte   // nil, or memory that has frontBytes and then long effects
	keyEnd  int      // the offset after the key of the newest operation

	// For Condense.
	fixedBytes int  // a savepoint or a caller of OffsetOf may refer to them
	condenseAt int  // the length from which on effects count as new
	mayMove    bool // those behind fixedBytes

	// What NoteCopy or NoteMove has said about the next Put.
	sourceOp  operation // 0: nothing
	sourceDB  int
	sourceKey []byte
}

// steps has the changes of a large value since it was stored. A copy of the value for a clone or the journal shares
// them. Put and RollBack empty them, so they do not matter for the old value.
type steps struct{ bytes []byte }

// maxIdleEffectsBytes bounds the memory that a Recorder keeps for the next effects.
const maxIdleEffectsBytes = 256 << 10

// Record makes c collect the effects from now on; nil: nobody does. No savepoint may be open. A clone records nothing.
func (s *Space) Record(c *Recorder) { s.recorder = c }

// Take returns the effects since its last call. They are valid until the next change. No value may have a change that
// is still to be stored. A RollBack to an earlier savepoint cannot take them back, so the caller must drop them then.
func (c *Recorder) Take() []byte {
	effects := c.effects
	c.effects, c.block, c.keyEnd = reusable(effects), nil, 0
	c.fixedBytes, c.condenseAt, c.mayMove = 0, 0, false
	if len(c.open) > 0 {
		c.dropSteps()
	}
	return effects
}

// IsEmpty reports whether Take would do nothing.
func (c *Recorder) IsEmpty() bool { return len(c.effects)+len(c.open) == 0 && c.block == nil }

// Len returns the length of what Take would return.
func (c *Recorder) Len() int { return len(c.effects) }

// reserveEffects makes room for the operation that stores r, if the effects get long. It asks for that memory, so it
// must precede the change.
func (s *Space) reserveEffects(r *Record) {
	c := s.recorder
	need := len(c.effects) + len(r.Key) + len(r.Short)
	if r.Long != nil || r.Items != nil {
		switch isNew, changes := r.history(); {
		case c.sourceOp != 0:
		case changes != nil:
			need += len(changes.bytes)
		case isNew && r.Items != nil:
			need += int(r.ValueBytes())
		case isNew:
			need += r.Long.writtenBytes(s.disk)
		}
	}
	if need > max(cap(c.effects), maxIdleEffectsBytes) && s.meter != nil {
		capacity := bigbytes.Capacity(c.effects, need, need)
		s.meter.MakeRoom(capacity)
		c.block = make([]byte, frontBytes+capacity)
		c.effects = bigbytes.Append(c.block[frontBytes:frontBytes], c.effects)
	}
}

// frontBytes is the free memory before long effects. So the caller's entry can be built around them, without a copy.
const frontBytes = 8 << 10

// HasRoomAround reports whether the effects have so much free memory before and after them.
func (c *Recorder) HasRoomAround(beforeBytes, afterBytes int) bool {
	isInBlock := c.block != nil && len(c.effects) > 0 && &c.effects[0] == &c.block[frontBytes]
	return isInBlock && beforeBytes <= frontBytes && afterBytes <= cap(c.effects)-len(c.effects)
}

// AppendTo is Take for a caller that appends the effects to dst. The result may be in their memory.
func (c *Recorder) AppendTo(dst []byte) []byte {
	if c.HasRoomAround(len(dst), 0) && cap(dst) < len(dst)+len(c.effects) {
		all := append(c.block[frontBytes-len(dst):][:0], dst...)
		return all[:len(dst)+len(c.Take())]
	}
	return bigbytes.Append(dst, c.Take())
}

// OffsetOf returns where the effects have the bytes of a key, if it is that of the newest operation and Condense
// cannot move it. Otherwise it returns 0.
func (c *Recorder) OffsetOf(key []byte) int {
	if len(key) == 0 || c.mayMove || !bytes.HasSuffix(c.effects[:c.keyEnd], key) {
		return 0
	}
	return c.keyEnd - len(key)
}

func reusable(b []byte) []byte {
	if cap(b) > maxIdleEffectsBytes {
		return nil
	}
	return b[:0]
}

// dropSteps forgets the changes of values that no key has got.
func (c *Recorder) dropSteps() {
	for _, open := range c.open {
		open.bytes = nil
	}
	c.open = truncate(c.open, 0)
}

// rollBack forgets all but the first bytes of the effects.
func (c *Recorder) rollBack(bytes int) {
	c.effects, c.keyEnd, c.sourceOp, c.sourceKey = c.effects[:min(bytes, len(c.effects))], 0, 0, nil
	c.fixedBytes, c.condenseAt = len(c.effects), len(c.effects)
	c.dropSteps()
}

// NoteCopy says that the next Put stores r, which is an unchanged copy of the value of a key. Without it, the effects
// would have the whole value.
func (s *Space) NoteCopy(db int, key []byte, r *Record) { s.noteSource(opCopied, db, key, r) }

// NoteMove must precede the Remove of a key, if the next Put stores its unchanged value r under another one.
func (s *Space) NoteMove(db int, key []byte, r *Record) { s.noteSource(opMoved, db, key, r) }

func (s *Space) noteSource(op operation, db int, key []byte, r *Record) {
	if c := s.recorder; c != nil && r.largeValue() != nil {
		c.sourceOp, c.sourceDB, c.sourceKey = op, db, outsidePage(key)
	}
}

func (c *Recorder) flush(db int) { c.effects = appendNumbers(append(c.effects, opFlush), db) }

func (c *Recorder) swap(a, b int) { c.effects = appendNumbers(append(c.effects, opSwap), a, b) }

func (c *Recorder) remove(db int, key []byte) {
	if c.sourceOp != opMoved {
		c.effects = wire.AppendSized(appendNumbers(append(c.effects, opRemove), db), key)
		c.keyEnd = len(c.effects)
	}
}

func appendNumbers(dst []byte, numbers ...int) []byte {
	for _, n := range numbers {
		dst = binary.AppendUvarint(dst, uint64(n))
	}
	return dst
}

// beginPut appends all of an operation but the value.
func (c *Recorder) beginPut(op operation, db int, r *Record) {
	b := wire.AppendSized(binary.AppendUvarint(append(c.effects, op), uint64(db)), r.Key)
	c.keyEnd = len(b)
	b = binary.LittleEndian.AppendUint64(append(b, byte(r.Kind), byte(r.Encoding)), r.Version)
	c.effects = binary.AppendUvarint(b, uint64(r.ExpireAt))
}

// recordPut records that a key gets r, whose stored form is stored. old is the encoded record that it replaces in l,
// or nil.
func (s *Space) recordPut(db int, r, stored *Record, l *leaf, old []byte) {
	c := s.recorder
	if r.Long == nil && r.Items == nil {
		s.recordBytes(db, r, l, old)
		return
	}
	isNew, changes := r.history()
	switch {
	case c.sourceOp != 0:
		c.beginPut(c.sourceOp, db, r)
		c.effects = wire.AppendSized(appendNumbers(c.effects, c.sourceDB), c.sourceKey)
		c.sourceOp, c.sourceKey = 0, nil
	case stored.largeValue() == nil:
		s.recordBytes(db, stored, l, old)
	case isNew || old == nil || old[0]&headLarge == 0 || isStub(old) && !stubOf(old).isLarge():
		c.beginPut(opNew, db, r)
		c.effects = append(s.appendContent(c.effects, stored), endOfSteps)
	default:
		c.beginPut(opChanged, db, r)
		if changes != nil {
			c.effects = bigbytes.Append(c.effects, changes.bytes)
		}
		c.effects = append(c.effects, endOfSteps)
	}
	if changes != nil && changes.bytes != nil {
		c.spare, changes.bytes = reusable(changes.bytes), nil
		if last := len(c.open) - 1; c.open[last] == changes {
			c.open = truncate(c.open, last)
		}
	}
}

// history returns whether no key has had the large value of r yet, and otherwise its changes, which may be nil.
func (r *Record) history() (isNew bool, changes *steps) {
	if r.Items != nil {
		return r.Items.isNew, r.Items.steps
	}
	return r.Long.isNew, r.Long.steps
}

// markStored is called for a record that a key gets. It writes to no value that a clone may read.
func (r *Record) markStored() {
	if it := r.Items; it != nil && (it.isNew || it.steps != nil) {
		it.isNew, it.steps = false, nil
	}
	if t := r.Long; t != nil && (t.isNew || t.steps != nil) {
		t.isNew, t.steps = false, nil
	}
}

// recordBytes is recordPut for a value in r.Short. It refers to the old value only if the command has read that.
// Otherwise the players would have to read a cold value for a plain SET.
func (s *Space) recordBytes(db int, r *Record, l *leaf, old []byte) {
	c := s.recorder
	if r.wasRead && old != nil && len(r.Short) >= minKeptBytes {
		var before Record
		l.decode(old, &before)
		s.disk.load(&before)
		start := len(c.effects)
		c.beginPut(opPatch, db, r)
		if patch, keepsBytes := appendPatch(c.effects, r.Short, before.patchableBytes()); keepsBytes {
			c.effects = patch
			return
		}
		c.effects = c.effects[:start]
	}
	c.beginPut(opBytes, db, r)
	c.effects = wire.AppendSized(c.effects, r.Short)
}

// minKeptBytes is the shortest piece of an old value that is worth its numbers, and its search on a follower.
const minKeptBytes = 16

// appendPatch appends the pieces of a value, unless it has nothing in common with the old one. It finds the common end,
// and what has stayed at its offset. So one insertion or removal and many replacements take little room.
func appendPatch(dst, value, old []byte) (_ []byte, keepsBytes bool) {
	dst = appendNumbers(dst, len(value))
	endBytes, done := commonSuffix(value, old), 0
	value = value[:len(value)-endBytes]
	for at, end := 0, min(len(value), len(old)); at+minKeptBytes <= end; at += 8 {
		if [minKeptBytes]byte(value[at:]) == [minKeptBytes]byte(old[at:]) {
			n := commonPrefix(value[at:], old[at:])
			dst = appendNumbers(wire.AppendSized(dst, value[done:at]), at, n)
			at += n
			done = at
		}
	}
	if done == 0 && endBytes < minKeptBytes {
		return nil, false
	}
	if done < len(value) || endBytes > 0 {
		dst = appendNumbers(wire.AppendSized(dst, value[done:]), len(old)-endBytes, endBytes)
	}
	return dst, true
}

// patchableBytes returns the bytes of a string of at most one block, or of a small collection, or else nil.
func (r *Record) patchableBytes() []byte {
	if r.Len() > blockBytes {
		return nil
	}
	return r.Bytes()
}

// So many bytes are compared at once, with the vector instructions of bytes.Equal.
const longStrideBytes, shortStrideBytes = 256, 64

// commonPrefix returns how many bytes at the beginnings are equal.
func commonPrefix(a, b []byte) (n int) {
	most := min(len(a), len(b))
	for _, stride := range [...]int{longStrideBytes, shortStrideBytes} {
		for n+stride <= most && bytes.Equal(a[n:n+stride], b[n:n+stride]) {
			n += stride
		}
	}
	for ; n+8 <= most; n += 8 {
		if x := binary.LittleEndian.Uint64(a[n:]) ^ binary.LittleEndian.Uint64(b[n:]); x != 0 {
			return n + bits.TrailingZeros64(x)/8
		}
	}
	for n < most && a[n] == b[n] {
		n++
	}
	return n
}

// commonSuffix returns how many bytes at the ends are equal.
func commonSuffix(a, b []byte) (n int) {
	most := min(len(a), len(b))
	for _, stride := range [...]int{longStrideBytes, shortStrideBytes} {
		for n+stride <= most && bytes.Equal(a[len(a)-n-stride:len(a)-n], b[len(b)-n-stride:len(b)-n]) {
			n += stride
		}
	}
	for ; n+8 <= most; n += 8 {
		if x := binary.LittleEndian.Uint64(a[len(a)-n-8:]) ^ binary.LittleEndian.Uint64(b[len(b)-n-8:]); x != 0 {
			return n + bits.LeadingZeros64(x)/8
		}
	}
	for n < most && a[len(a)-n-1] == b[len(b)-n-1] {
		n++
	}
	return n
}

// appendContent appends the steps that build the large value of r from nothing.
func (s *Space) appendContent(dst []byte, r *Record) []byte {
	if t := r.Long; t != nil {
		dst = appendNumbers(append(dst, stepResize), t.length)
		at := 0
		for chunk := range t.chunks(s.disk, 0, t.length) {
			if !bytes.Equal(chunk, zeros[:len(chunk)]) {
				rest := bytes.TrimLeft(chunk, "\x00")
				dst = appendWrite(dst, at+len(chunk)-len(rest), bytes.TrimRight(rest, "\x00"))
			}
			at += len(chunk)
		}
		return dst
	}
	it, position := r.Items, 0
	it.between(s.disk, 0, it.Len(), func(item *Record) bool {
		switch it.kind {
		case List:
			dst = appendElement(dst, stepInsert, position, item)
		case SortedSet:
			score, member := ScoreOf(item)
			dst = appendSetScore(dst, member, score)
		default:
			dst = appendPutItem(dst, item)
		}
		position++
		return true
	})
	return dst
}

// writtenBytes returns the length of a string without its blocks of zeros, which appendContent leaves out.
func (t *Blob) writtenBytes(d *disk) (n int) {
	for chunk := range t.chunks(d, 0, t.length) {
		if !bytes.Equal(chunk, zeros[:len(chunk)]) {
			n += len(chunk)
		}
	}
	return n
}

func appendWrite(dst []byte, at int, b []byte) []byte {
	return wire.AppendSized(appendNumbers(append(dst, stepWrite), at), b)
}

func appendPutItem(dst []byte, item *Record) []byte {
	dst = binary.AppendUvarint(append(dst, stepPutItem), uint64(item.ExpireAt))
	return appendItemValue(wire.AppendSized(dst, item.Key), item)
}

func appendElement(dst []byte, what step, position int, element *Record) []byte {
	return appendItemValue(appendNumbers(append(dst, what), position), element)
}

func appendItemValue(dst []byte, item *Record) []byte {
	if item.Long == nil {
		return wire.AppendSized(dst, item.Short)
	}
	return item.AppendTo(bigbytes.Grow(appendNumbers(dst, item.Len()), item.Len()))
}

func appendSetScore(dst, member []byte, score float64) []byte {
	dst = wire.AppendSized(append(dst, stepSetScore), member)
	return binary.LittleEndian.AppendUint64(dst, math.Float64bits(score))
}

// appendRemoveEach stores the gaps between the positions, so they cannot fail to ascend.
func appendRemoveEach(dst []byte, positions []int) []byte {
	dst = slices.Grow(appendNumbers(append(dst, stepRemoveEach), len(positions)), len(positions))
	next := 0
	for _, position := range positions {
		dst, next = appendNumbers(dst, position-next), position+1
	}
	return dst
}

// recording returns the steps to which a change of the collection must be appended, or nil. A new collection needs
// none, because Put records its content. A dense one is always new.
func (it *Items) recording() *steps {
	if it.space.recorder == nil || it.isNew {
		return nil
	}
	it.steps = it.space.recorder.opened(it.steps)
	return it.steps
}

// recordingOf is Items.recording for a string that editBlob has returned.
func (s *Space) recordingOf(t *Blob) *steps {
	if s.recorder == nil || t.isNew {
		return nil
	}
	t.steps = s.recorder.opened(t.steps)
	return t.steps
}

// opened returns the steps of a value, or new ones if those are nil or were emptied. The caller must append one.
func (c *Recorder) opened(ofValue *steps) *steps {
	if ofValue != nil && ofValue.bytes != nil {
		return ofValue
	}
	ofValue, c.spare = &steps{c.spare}, nil
	c.open = append(c.open, ofValue)
	return ofValue
}
