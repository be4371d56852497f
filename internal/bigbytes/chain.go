package bigbytes

import (
	"hash/crc32"
	"iter"
)

// Chain is a sequence of bytes that refers to long slices instead of copying them. The zero Chain is
// empty.
type Chain struct {
	// Own has all bytes except those of the long slices. An append to it appends to the chain.
	Own []byte

	links       []link
	linkedBytes int
}

// link is a long slice. Its place in the chain is before Own[at].
type link struct {
	at   int
	data []byte
}

// Append appends b. If b is long, nobody may change it until Reset.
func (c *Chain) Append(b []byte) {
	if !IsLong(b) {
		c.Own = append(Grow(c.Own, len(b)), b...)
		return
	}
	c.links = append(c.links, link{len(c.Own), b})
	c.linkedBytes += len(b)
}

// Len returns the number of bytes.
func (c *Chain) Len() int { return len(c.Own) + c.linkedBytes }

// Reset empties the chain and releases the long slices. It keeps the memory of Own.
func (c *Chain) Reset() { *c = Chain{Own: c.Own[:0]} }

// At returns the bytes from offset on, as far as they are consecutive in memory. They are read-only.
// The result is empty only at the end of the chain.
func (c *Chain) At(offset int) []byte {
	for _, l := range c.links {
		switch {
		case offset < l.at:
			return c.Own[offset:l.at]
		case offset < l.at+len(l.data):
			return l.data[offset-l.at:]
		}
		offset -= len(l.data)
	}
	return c.Own[offset:]
}

// From returns all bytes from offset on, in order, in read-only slices.
func (c *Chain) From(offset int) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for at := offset; at < c.Len(); {
			b := c.At(at)
			at += len(b)
			if !yield(b) {
				return
			}
		}
	}
}

// Checksum is crc32.Update for all bytes from offset on.
func (c *Chain) Checksum(crc uint32, table *crc32.Table, offset int) uint32 {
	for b := range c.From(offset) {
		crc = Checksum(crc, table, b)
	}
	return crc
}

// Checksum is crc32.Update in pieces. On some processors Go cannot interrupt that either.
func Checksum(crc uint32, table *crc32.Table, b []byte) uint32 {
	for ; len(b) > maxBytes; b = b[maxBytes:] {
		crc = crc32.Update(crc, table, b[:maxBytes])
	}
	return crc32.Update(crc, table, b)
}

// Joined returns all bytes in one slice. Without long slices that is Own.
func (c *Chain) Joined() []byte {
	if len(c.links) == 0 {
		return c.Own
	}
	all := Grow(nil, c.Len())
	for b := range c.From(0) {
		all = Append(all, b)
	}
	return all
}
