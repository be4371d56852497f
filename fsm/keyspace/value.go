package keyspace

import (
	"bytes"
	"iter"
	"math"
	"slices"
)

// The value of a string is in Short or Long. The following functions work for both.

// Chunks returns the bytes from ≤ i < to of a string, in order, in several slices. The slices
// are read-only and valid until the next change of the Space.
func (r *Record) Chunks(from, to int) iter.Seq[[]byte] {
	if r.Long != nil {
		return r.Long.chunks(r.disk, from, to)
	}
	return func(yield func([]byte) bool) {
		if from < to {
			yield(r.Short[from:to])
		}
	}
}

// Bytes returns the whole string, without a copy if it is stored in one piece.
func (r *Record) Bytes() []byte {
	switch {
	case r.Long == nil:
		return r.Short
	case r.Long.length == 0:
		return nil
	case len(r.Long.blocks) == 1 && r.Long.blocks[0].data != nil:
		return r.Long.blocks[0].data
	}
	return r.AppendTo(make([]byte, 0, r.Long.length))
}

// AppendTo appends the whole string.
func (r *Record) AppendTo(b []byte) []byte {
	for chunk := range r.Chunks(0, r.Len()) {
		b = append(b, chunk...)
	}
	return b
}

// Equals reports whether the string equals b.
func (r *Record) Equals(b []byte) bool {
	if r.Long == nil {
		return bytes.Equal(r.Short, b)
	}
	return r.Long.length == len(b) && r.beginsWith(b)
}

// beginsWith is a function of its own, because its loop makes the whole function allocate.
func (r *Record) beginsWith(b []byte) bool {
	for chunk := range r.Chunks(0, len(b)) {
		if !bytes.Equal(chunk, b[:len(chunk)]) {
			return false
		}
		b = b[len(chunk):]
	}
	return true
}

// ReadAt fills b with the bytes of the string from offset at on, and with zeros after its end.
func (r *Record) ReadAt(b []byte, at int) {
	if r.Long == nil {
		n := copy(b, r.Short[min(at, len(r.Short)):])
		clear(b[n:])
		return
	}
	if in := at % blockBytes; len(b) > 0 && at+len(b) <= r.Long.length && in+len(b) <= blockBytes {
		if i := at / blockBytes; r.Long.blocks[i].offset == 0 { // the usual case needs no iterator
			copy(b, r.Long.blockData(nil, i)[in:])
			return
		}
	}
	n := 0
	for chunk := range r.Long.chunks(r.disk, min(at, r.Len()), min(at+len(b), r.Len())) {
		n += copy(b[n:], chunk)
	}
	clear(b[n:])
}

// Write writes b to the string of r at offset at. If necessary the string grows, with zeros
// before at. The change takes effect when r is passed to Put.
func (s *Space) Write(r *Record, at int, b []byte) {
	length := max(r.Len(), at+len(b))
	if r.Long == nil && length <= maxInline && len(r.Key) <= maxInline {
		short := make([]byte, length)
		copy(short, r.Short)
		copy(short[at:], b)
		r.Short = short
		return
	}
	if grown := length - r.Len(); s.meter != nil {
		hashed := min(length, blockBytes) / 8 // hashing is faster than copying
		s.meter.Count((len(b)+hashed+grown/tableShare)/hashedBytesPerStep, recordBytes+max(grown, len(b)))
	}
	t := s.editBlob(r, at, len(b))
	if c := s.recordingOf(t); c != nil {
		c.bytes = appendWrite(c.bytes, at, b)
	}
	t.write(&s.generations, at, b)
}

// overwritten returns r in the block of the string that it replaces, if that has its length and is in memory. So a SET
// leaves no garbage. The effects still have the whole value, because the string may be cold on a follower.
func (s *Space) overwritten(db int, r *Record) *Record {
	if r.Kind != String || len(r.Short) > blockBytes || r.wasRead || s.disk.isFull { // a patch needs the old bytes
		return r
	}
	var old Record
	s.Peek(db, r.Key, &old)
	if old.Kind != String || old.Long == nil || old.Len() != len(r.Short) || old.Long.coldBytes > 0 {
		return r
	}
	s.editBlob(&old, 0, old.Len()).write(&s.generations, 0, r.Short)
	r = r.with(nil, old.Long)
	r.isCopy = old.isCopy
	return r
}

// editBlob returns r.Long for a change of n bytes from offset at on.
func (s *Space) editBlob(r *Record, at, n int) *Blob {
	r.disk = s.disk
	if r.Long == nil {
		r.Short, r.Long = nil, newBlob(&s.generations, r.Kind, r.Short)
		r.Long.isNew = true
		return r.Long
	}
	r.wasRead = false // the change may be in place, and then no patch can refer to the old bytes
	r.isCopy = r.isCopy || s.frozen(r.Long.made)
	r.Long = r.Long.writable(&s.generations)
	if s.editsCopy(r) || s.needsCloneOf(r.Long) {
		r.Long = r.Long.clone(&s.generations)
	}
	s.saveBytes(r.Long, at, n)
	return r.Long
}

// Extend adds zeros up to a length, like Write. But it counts only the memory that it takes now: that of the table of
// blocks.
func (s *Space) Extend(r *Record, length int) {
	if s.meter != nil {
		tableBytes := length / tableShare
		s.meter.Count((blockBytes+tableBytes)/hashedBytesPerStep, blockBytes+tableBytes)
	}
	t := s.editBlob(r, length, 0)
	t.grow(&s.generations, length)
	s.recordLength(t)
}

// Truncate shortens the string of r. The change takes effect when r is passed to Put.
func (s *Space) Truncate(r *Record, length int) {
	if r.Long == nil {
		r.Short = r.Short[:length:length]
		return
	}
	removed := r.Len() - length
	s.count(0, removed+blockBytes)
	t := s.editBlob(r, length, removed)
	t.truncate(&s.generations, length)
	s.recordLength(t)
}

func (s *Space) recordLength(t *Blob) {
	if c := s.recordingOf(t); c != nil {
		c.bytes = appendNumbers(append(c.bytes, stepResize), t.length)
	}
}

// Copy returns a record with the content of r, for another key. Long values are shared until
// one of the two changes.
func (s *Space) Copy(r *Record) Record {
	c := *r
	switch {
	case r.Long != nil:
		c.Long = r.Long.clone(&s.generations)
		c.Long.isNew = true
	case r.Items != nil:
		c.Items = r.Items.clone(s)
		c.Items.isNew = true
	default:
		c.Short = slices.Clone(r.Short)
	}
	return c
}

// DeepCopy is Copy, but the two share only what is cold. The pool counts shared memory for each key, and no spill of
// one key frees it. So a few megabytes could count as gigabytes, and a defragmentation would make these real.
func (s *Space) DeepCopy(r *Record) Record {
	if r.largeValue() == nil || s.disk.isDry {
		return s.Copy(r)
	}
	roomBytes := s.disk.roomBytes() + s.disk.budget.commandBytes()
	if s.disk.budget.PoolBytes > 0 && r.ValueBytes() > max(MaxWholeBytes, roomBytes) {
		r = new(s.Copy(r)) // it spills first, because the memory may not hold it twice even for a moment
		(&spiller{space: s, leftBytes: math.MaxInt64}).parts(r, &s.generations)
	}
	c, d := *r, copier{takesAll: true}
	if r.Long != nil {
		r.Long.digest()
		c.Long = d.copyBlob(r.Long)
		c.Long.made, c.Long.shared, c.Long.isNew = s.current, 0, true
	} else {
		c.Items = r.Items.copied(s)
		c.Items.shared, c.Items.isNew = 0, true
		s.disk.appended.command.reset() // no generation says that the cold leaves are shared
		d.copyTree(&c.Items.tree)
		d.copyTree(c.Items.members)
	}
	if c.ValueBytes() <= MaxWholeBytes { // Put counts and spills it
		return c
	}
	s.take(-d.leftBytes)
	if s.disk.hasNoRoom() {
		(&spiller{space: s, leftBytes: math.MaxInt64}).parts(&c, &s.generations)
	}
	return c
}
