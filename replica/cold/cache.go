package cold

import (
	"encoding/binary"
	"sync"

	"redoubt/internal/shrink"
)

// cache is a FIFO queue with reinsertion, like the main queue of S3-FIFO (Yang and others 2023). A value that has
// reached the end goes back to the beginning if it was used, and is dropped otherwise. While replaced
// values leave enough gaps, only new values are dropped: the gaps make the room, and the others do not age.
//
// The queue consists of large segments without pointers, so the garbage collector has little to do. The bytes of a
// value never change, and no segment is used twice. So a reader needs no copy and no lock for them.
type cache struct {
	segmentBytes int
	allocated    func() // called after about a segment of garbage

	mu        sync.Mutex
	maxBytes  int64
	positions shrink.Map[uint64, position] // by the offset of a value
	segments  [][]byte                     // the oldest first
	first     uint32                       // the number of the oldest segment
	hits      uint64
	gapBytes  int64 // of forgotten values in the segments
}

type position struct{ segment, at uint32 }

// A value in a segment begins with its offset 8, its length 2, its uses 1, and 1 if it has reached the end before.
const (
	lengthAt  = 8
	usesAt    = 10
	isOldAt   = 11
	headBytes = 12

	// positionBytes is about the memory of one entry of the map.
	positionBytes = 32

	// A value stays if it has keptUses. So the read that has fetched it is not enough.
	keptUses = 2
	maxUses  = 15

	// maxGapPercent of the cache may be gaps. With fewer, each write would move more values.
	maxGapPercent = 5

	// For a lower limit, the cache copies used values up to this part of its size. The copies take new memory just when
	// the node needs it, and a cache of hot values would be copied maxUses times.
	copiedFraction = 32

	defaultSegmentBytes = 256 << 10
)

func (c *cache) entry(p position) []byte { return c.segments[p.segment-c.first][p.at:] }

func valueOf(entry []byte) []byte {
	end := headBytes + int(binary.LittleEndian.Uint16(entry[lengthAt:]))
	return entry[headBytes:end:end]
}

// get returns a value or nil, and counts a use if isUse is set.
func (c *cache) get(offset uint64, isUse bool) []byte {
	c.mu.Lock()
	defer c.mu.Unlock()
	p, ok := c.positions.Lookup(offset)
	if !ok {
		return nil
	}
	entry := c.entry(p)
	if isUse {
		entry[usesAt] = min(entry[usesAt]+1, maxUses)
		c.hits++
	}
	return valueOf(entry)
}

// inherit gives a value the uses of the one that it replaces, and one for the write. Otherwise each write would make a
// hot key look new.
func (c *cache) inherit(heir, offset uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	from, hasOld := c.positions.Lookup(offset)
	to, hasHeir := c.positions.Lookup(heir)
	if hasOld && hasHeir {
		c.entry(to)[usesAt] = min(c.entry(from)[usesAt]+1, maxUses)
	}
}

func (c *cache) forget(offset uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if p, ok := c.positions.Lookup(offset); ok {
		c.gapBytes += int64(headBytes + len(valueOf(c.entry(p))))
		c.positions.Delete(offset)
	}
}

// put adds a copy of a value. The cache may pass its limit a little, so that no put takes long.
func (c *cache) put(offset uint64, value []byte, uses byte) {
	hasDropped := c.insert(offset, value, uses)
	if hasDropped && c.allocated != nil {
		c.allocated()
	}
}

func (c *cache) insert(offset uint64, value []byte, uses byte) (hasDropped bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if _, ok := c.positions.Lookup(offset); ok {
		return false
	}
	for i := 0; i < 2 && c.isOverLimit(); i++ {
		c.dropOldest(true)
		hasDropped = true
	}
	c.append(offset, value, uses, 0)
	return hasDropped
}

func (c *cache) bytes() int64 {
	return int64(len(c.segments))*int64(c.segmentBytes) + int64(c.positions.Len())*positionBytes
}

// isOverLimit leaves the cache the segment that it fills.
func (c *cache) isOverLimit() bool { return len(c.segments) > 1 && c.bytes() > c.maxBytes }

func (c *cache) append(offset uint64, value []byte, uses, isOld byte) {
	last := len(c.segments) - 1
	if need := headBytes + len(value); last < 0 || len(c.segments[last])+need > cap(c.segments[last]) {
		c.segments = append(c.segments, make([]byte, 0, max(need, c.segmentBytes)))
		last++
	}
	b := c.segments[last]
	c.positions.Set(offset, position{c.first + uint32(last), uint32(len(b))})
	b = binary.LittleEndian.AppendUint16(binary.LittleEndian.AppendUint64(b, offset), uint16(len(value)))
	c.segments[last] = append(append(b, uses, isOld), value...)
}

// dropOldest removes the oldest segment. With keepsUsed, it adds its used values again.
func (c *cache) dropOldest(keepsUsed bool) {
	oldest, number := c.segments[0], c.first
	c.segments[0], c.segments, c.first = nil, c.segments[1:], c.first+1
	for at := 0; at < len(oldest); {
		entry := oldest[at:]
		offset, value := binary.LittleEndian.Uint64(entry), valueOf(entry)
		uses, hasGaps := entry[usesAt], c.gapBytes > c.maxBytes/100*maxGapPercent
		switch p, ok := c.positions.Lookup(offset); {
		case !ok || p != position{number, uint32(at)}:
			c.gapBytes -= int64(headBytes + len(value))
		case !keepsUsed:
			c.positions.Delete(offset)
		case hasGaps && (uses >= keptUses || entry[isOldAt] == 1):
			c.append(offset, value, uses, 1)
		case uses >= keptUses:
			c.append(offset, value, uses-1, 1)
		default:
			c.positions.Delete(offset)
		}
		at += headBytes + len(value)
	}
}

func (c *cache) limit() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.maxBytes
}

// setLimit returns when the cache is within the limit. Others can use it meanwhile.
func (c *cache) setLimit(maxBytes int64) {
	for isOver, copied := true, 0; isOver; {
		c.mu.Lock()
		c.maxBytes = maxBytes
		isOver = c.isOverLimit()
		if isOver {
			left := len(c.segments) - 1
			c.dropOldest(copied <= left/copiedFraction)
			copied += len(c.segments) - left
		}
		c.mu.Unlock()
	}
}

// clear drops all values.
func (c *cache) clear() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.positions, c.segments, c.gapBytes = shrink.Map[uint64, position]{}, nil, 0
}
