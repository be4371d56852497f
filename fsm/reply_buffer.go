package fsm

import "redoubt/internal/bigbytes"

// longBytes is the least buffer of a reply whose growth is planned.
const longBytes = 1 << 20

// countReply counts a part of the reply with a content of this length.
func (c *call) countReply(length int) {
	c.store.meter.reply(length)
	if len(c.out)-c.base > c.store.maxReplyBytes { // the content is omitted
		length = 0
	}
	if need := len(c.out) + length + 4*frameBytes; need > cap(c.out) {
		c.out = c.store.growReply(c.out, need, c.base)
	}
}

// growReply gives long replies a larger buffer. The whole capacity of the buffer counts for maxmemory-clients. So the
// buffer must not double beyond the limit for replies: the server would close a client whose write was executed. For
// base, see execute.
func (s *executor) growReply(out []byte, need, base int) []byte {
	if 2*need < longBytes {
		s.room.take(need)
		return out
	}
	m, leftBytes := s.meter, int64(s.maxReplyBytes-(need-base))
	if leftBytes < 0 { // only numbers and heads follow
		leftBytes = int64(need / 8)
	}
	if m.isOn && m.replyBytes >= 0 {
		leftBytes = min(leftBytes, m.replyBytes)
	}
	capacity := bigbytes.Capacity(out, need, int(leftBytes))
	m.announce(capacity)
	return bigbytes.WithCapacity(out, capacity)
}

// reserveReply prepares dst for more bytes that no call counts. A plain append would copy all replies before them, and
// the node would not know.
func (s *executor) reserveReply(dst []byte, bytes int) []byte {
	if need := len(dst) + bytes; need > cap(dst) {
		return s.growReply(dst, need, len(dst))
	}
	return dst
}

// withSpare is reserveReply for an error, a status or a help text. A copy of short replies does not matter.
func (s *executor) withSpare(dst []byte) []byte {
	const spareBytes = 16 << 10
	if bigbytes.IsLong(dst) {
		return s.reserveReply(dst, spareBytes)
	}
	return dst
}

// appendReply appends a reply that exists already.
func (s *executor) appendReply(dst, reply []byte) []byte {
	return bigbytes.Append(s.reserveReply(dst, len(reply)), reply)
}
