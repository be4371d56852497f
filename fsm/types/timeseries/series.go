package timeseries

import (
	"cmp"
	"encoding/binary"
	"iter"
	"math"
	"slices"

	"redoubt/fsm/datatype"
)

// The names of the items that are no chunks. The type needs no memory for them.
var descriptionItem, rulesItem, headItem = []byte{0x80}, []byte{0x81}, []byte{0x82}

func chunkName(ms int64) []byte { return binary.BigEndian.AppendUint64(nil, uint64(ms)) }

const maxMs = math.MaxInt64

// series is a value with its head.
type series struct {
	datatype.Value
	head
	decoded []sample // memory for one chunk
}

// opened takes a value that exists.
func opened(v datatype.Value) *series {
	s := &series{Value: v}
	s.read(v)
	return s
}

// editor is a series that changes. save must follow the changes.
type editor struct {
	series
	edit datatype.Edit
}

// editorOf also takes a missing value.
func editorOf(e datatype.Edit) *editor {
	s := &editor{series{Value: e}, e}
	if e.Exists() {
		s.read(e)
	}
	s.own(chunkBytes)
	return s
}

func (s *editor) save() { s.write(s.edit) }

// The chunks have positions from 0 on. That of the head is chunks().

func (s *series) chunks() int { return s.Rank(descriptionItem) }

// positionOf returns the chunk that a time belongs to.
func (s *series) positionOf(ms int64) int { return s.Rank(chunkName(ms)) }

// closedChunk must not get the position of the head.
func (s *series) closedChunk(position int) (chunk []byte) {
	for _, chunk = range s.Items(position, position+1) {
	}
	return chunk
}

// samplesOf decodes a chunk into the memory of buffer.
func (s *series) samplesOf(chunk []byte, buffer []sample) []sample {
	s.Count(1 + len(chunk)/8)
	samples := buffer[:0]
	for x := range decode(chunk) {
		samples = append(samples, x)
	}
	return samples
}

// span is the times from ≤ ms ≤ to.
type span struct{ from, to int64 }

func (p span) has(ms int64) bool { return p.from <= ms && ms <= p.to }

// between returns the samples of a span that the retention has not passed. The loop must not change the series.
func (s *series) between(p span, isReverse bool) iter.Seq[sample] {
	p.from = max(p.from, s.firstKeptMs())
	return func(yield func(sample) bool) {
		if p.from > p.to {
			return
		}
		buffer := s.decoded
		s.decoded = nil // the loop may call between
		defer func() { s.decoded = buffer }()
		for chunk := range s.chunksOf(p, isReverse) {
			buffer = s.samplesOf(chunk, buffer)
			if isReverse {
				slices.Reverse(buffer)
			}
			for _, x := range buffer {
				if p.has(x.ms) && !yield(x) {
					return
				}
			}
		}
	}
}

// stored returns the series with the samples that the retention has passed but not yet removed. Only rules see them.
func (s *series) stored() *series {
	all := &series{Value: s.Value, head: s.head}
	all.retentionMs = 0
	return all
}

func (s *series) chunksOf(p span, isReverse bool) iter.Seq[[]byte] {
	first, last, head := s.positionOf(p.from), s.positionOf(p.to), s.chunks()
	end := min(last+1, head)
	return func(yield func([]byte) bool) {
		if isReverse && last == head && !yield(s.tail) {
			return
		}
		chunks := s.Items(first, end)
		if isReverse {
			chunks = s.Backwards(first, end)
		}
		for _, chunk := range chunks {
			if !yield(chunk) {
				return
			}
		}
		if !isReverse && last == head {
			yield(s.tail)
		}
	}
}

// nearest returns the first sample of between that is a number.
func (s *series) nearest(p span, isReverse bool) (_ sample, found bool) {
	for x := range s.between(p, isReverse) {
		if !math.IsNaN(x.value) {
			return x, true
		}
	}
	return sample{}, false
}

func (s *series) before(ms int64) (_ sample, found bool) { return s.nearest(span{0, ms - 1}, true) }

func (s *series) after(ms int64) (_ sample, found bool) {
	if ms == maxMs {
		return sample{}, false
	}
	return s.nearest(span{ms + 1, maxMs}, false)
}

// length returns the number of samples that the retention has not passed.
func (s *series) length() int {
	n := s.closed + s.count
	if firstMs := s.firstKeptMs(); firstMs > 0 {
		for chunk := range s.chunksOf(span{0, firstMs}, false) {
			s.decoded = s.samplesOf(chunk, s.decoded)
			passed, _ := search(s.decoded, firstMs)
			n -= passed
		}
	}
	return n
}

func search(samples []sample, ms int64) (position int, found bool) {
	return slices.BinarySearchFunc(samples, ms, func(x sample, ms int64) int { return cmp.Compare(x.ms, ms) })
}

// Changes.

// push adds a sample that is later than all others. It reports whether it has closed a chunk.
func (s *editor) push(x sample) (hasClosed bool) {
	hasClosed = len(s.tail) >= chunkBytes
	if hasClosed {
		s.edit.SetItem(chunkName(s.last.ms), s.tail)
		s.closed += s.count
		s.coder, s.tail = coder{}, s.tail[:0]
	}
	s.tail = s.append(s.tail, x)
	return hasClosed
}

// trim removes some chunks that the retention has passed. One late sample can pass them all, and must not pay for that.
func (s *editor) trim() {
	const maxChunks = 16
	if s.retentionMs == 0 {
		return
	}
	for range min(s.positionOf(s.firstKeptMs()), maxChunks) {
		samples := s.samplesAt(0)
		s.pass(samples[len(samples)-1].ms)
		s.replace(0, samples, func([]sample) []sample { return nil })
	}
}

// put adds a sample at any time. It changes nothing and returns false if the policy refuses a duplicate.
func (s *editor) put(x sample, p policy) (ok bool) {
	if x.ms > s.last.ms || s.isEmpty() {
		if s.push(x) {
			s.trim()
		}
		return true
	}
	position := s.positionOf(x.ms)
	samples := s.samplesAt(position)
	i, found := search(samples, x.ms)
	if found {
		if x.value, ok = p.merge(samples[i].value, x.value); !ok {
			return false
		}
	}
	s.replace(position, samples, func(samples []sample) []sample {
		if !found {
			return slices.Insert(samples, i, x)
		}
		samples[i] = x
		return samples
	})
	return true
}

// samplesAt returns the samples of a chunk. They are valid until the next call.
func (s *editor) samplesAt(position int) []sample {
	chunk := s.tail
	if position < s.chunks() {
		chunk = s.closedChunk(position)
	}
	s.decoded = s.samplesOf(chunk, s.decoded)
	return s.decoded
}

func (s *editor) change(position int, changed func([]sample) []sample) {
	s.replace(position, s.samplesAt(position), changed)
}

// replace gives a chunk other samples. changed may work in the memory of the old ones.
func (s *editor) replace(position int, old []sample, changed func([]sample) []sample) {
	s.Count(len(old) / 2)
	if position < s.chunks() {
		s.edit.RemoveItem(chunkName(old[len(old)-1].ms))
		s.closed -= len(old)
		s.insertChunk(changed(old))
		return
	}
	s.coder, s.tail = coder{}, s.tail[:0]
	samples := changed(old)
	if len(samples) == 0 && position > 0 { // the last chunk opens again
		s.change(position-1, func(last []sample) []sample { samples = last; return nil })
	}
	for _, x := range samples {
		s.push(x)
	}
}

func (s *editor) insertChunk(samples []sample) {
	switch chunk := encode(samples); {
	case len(chunk) > 2*chunkBytes:
		s.insertChunk(samples[:len(samples)/2])
		s.insertChunk(samples[len(samples)/2:])
	case len(chunk) > 0:
		s.edit.SetItem(chunkName(samples[len(samples)-1].ms), chunk)
		s.closed += len(samples)
	}
}

// remove removes the samples of a span, and returns their number.
func (s *editor) remove(p span) int {
	p.from = max(p.from, s.firstKeptMs())
	if p.has(s.last.ms) {
		s.purge()
	}
	return s.cut(p)
}

// cut is remove, but it also sees the samples that the retention has passed.
func (s *editor) cut(p span) int {
	if p.from > p.to {
		return 0
	}
	before, first := s.closed+s.count, s.positionOf(p.from)
	without := func(samples []sample) []sample {
		return slices.DeleteFunc(samples, func(x sample) bool { return p.has(x.ms) })
	}
	last, head := s.positionOf(p.to), s.chunks()
	for position := min(last, head-1); position >= first; position-- { // so the lower positions stay
		s.change(position, without)
	}
	if last == head {
		s.change(s.chunks(), without)
	}
	return before - s.closed - s.count
}

// purge removes all that the retention has passed. It must precede each change that may lower firstKeptMs.
func (s *editor) purge() {
	passed := span{0, s.firstKeptMs() - 1}
	s.pass(passed.to)
	s.cut(passed)
}
