package topk

import (
	"bytes"
	"math"

	"redoubt/fsm/datatype"
	"redoubt/fsm/murmur"
)

const fingerprintSeed = 1919 // as in RedisBloom

func hash(c datatype.Call, item []byte, seed int) uint32 {
	c.Count(1 + len(item)/128)
	return murmur.Sum32(item, uint32(seed))
}

func (s *sketch) bucketIndex(c datatype.Call, item []byte, row int) int {
	return row*s.width + int(hash(c, item, row)%uint32(s.width))
}

// find returns the position of an item in the heap.
func (s *sketch) find(item []byte, fingerprint uint32) (position int, found bool) {
	for i, e := range s.entries() {
		if e.fingerprint == fingerprint && bytes.Equal(s.nameOf(e), item) {
			return i, true
		}
	}
	return 0, false
}

// estimate returns the highest count among the buckets that an item owns.
func (s *sketch) estimate(c datatype.Call, item []byte) (count uint32) {
	fingerprint := hash(c, item, fingerprintSeed)
	for row := range s.depth {
		if b := s.bucketAt(s.bucketIndex(c, item, row)); b.fingerprint == fingerprint {
			count = max(count, b.count)
		}
	}
	if count > 0 && count < s.entryAt(0).count {
		if _, isListed := s.find(item, fingerprint); isListed {
			return 0 // RedisBloom gives no listed item a count below the least one of the list
		}
	}
	return count
}

// editor changes a sketch. Its user must call finish.
type editor struct {
	sketch
	cursor
	call datatype.Call
}

func (s *editor) finish() { writeHead(s.edit, s.settings, s.generator) }

// add counts an item. If that pushes another item out of the heap, add returns it.
func (s *editor) add(item []byte, increment uint32) (expelled []byte, hasExpelled bool) {
	counted := bucket{fingerprint: hash(s.call, item, fingerprintSeed)}
	for row := range s.depth {
		before := decodeBucket(s.seek(s.buckets(), s.bucketIndex(s.call, item, row)))
		after := s.hit(before, counted.fingerprint, increment)
		if after != before {
			s.replace(after.appendTo(nil))
		}
		if after.fingerprint == counted.fingerprint {
			counted.count = max(counted.count, after.count)
		}
	}
	least := s.entryAt(0)
	if counted.count < least.count {
		return nil, false
	}
	if i, isListed := s.find(item, counted.fingerprint); isListed {
		s.siftDown(i, entry{counted, s.entryAt(i).slot})
		return nil, false
	}
	expelled = s.nameOf(least)
	s.call.Allocate(len(expelled))
	expelled = bytes.Clone(expelled)
	s.edit.SetItem(s.slotName(least.slot), item)
	s.siftDown(0, entry{counted, least.slot})
	return expelled, len(expelled) > 0 || least.fingerprint != 0 // the fingerprint of the empty item is not 0
}

// hit returns a bucket after an item has come increment times.
func (s *editor) hit(b bucket, fingerprint, increment uint32) bucket {
	const drawsPerStep = 32
	if b.count == 0 || b.fingerprint == fingerprint {
		return bucket{fingerprint, b.count + min(increment, math.MaxUint32-b.count)}
	}
	probability := s.decayProbability(b.count)
	for left := increment; left > 0; left-- {
		if left%drawsPerStep == 0 {
			s.call.Count(1)
		}
		if s.random() >= probability {
			continue
		}
		b.count--
		if b.count == 0 {
			return bucket{fingerprint, left}
		}
		probability = s.decayProbability(b.count)
	}
	return b
}

// decayProbability returns decay^count by squaring. number.Pow is more exact, but 50 times as slow.
func (s *editor) decayProbability(count uint32) float64 {
	s.call.Count(1)
	power := 1.0
	for square := s.decay; count > 0; count /= 2 {
		if count%2 == 1 {
			power *= square
		}
		square *= square
	}
	return power
}

// random returns a number 0 ≤ x < 1 from SplitMix64 (Steele and others, 2014).
func (s *editor) random() float64 {
	s.generator += 0x9e3779b97f4a7c15
	z := s.generator
	z = (z ^ z>>30) * 0xbf58476d1ce4e5b9
	z = (z ^ z>>27) * 0x94d049bb133111eb
	z ^= z >> 31
	return float64(z>>11) / (1 << 53)
}

// siftDown replaces the entry at a position, and lets the new one sink. It passes an equal count only in its first
// move. That decides which of several equal items leaves first, and clients expect the choice of RedisBloom.
func (s *editor) siftDown(start int, e entry) {
	at := start
	for 2*at+1 < s.k {
		childAt, child := s.lesserChild(at)
		if child.count > e.count || child.count == e.count && at != start {
			break
		}
		s.setEntry(at, child)
		at = childAt
	}
	s.setEntry(at, e)
}

func (s *editor) setEntry(position int, e entry) {
	s.seek(s.heap(), position)
	s.replace(e.appendTo(nil))
}

func (s *sketch) lesserChild(parent int) (position int, child entry) {
	position = 2*parent + 1
	child = s.entryAt(position)
	if position+1 < s.k {
		if right := s.entryAt(position + 1); right.count < child.count {
			return position + 1, right
		}
	}
	return position, child
}
