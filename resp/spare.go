package resp

import "redoubt/internal/bigbytes"

// A large pipeline takes the buffer of its guard along. When nothing refers to its commands any more, that buffer is
// the guard's spare, and the next large request is read into it. So a buffer has one owner at a time: the guard, or one
// pipeline. Reader.BufferBytes counts the spare, and Reader.Release frees it.

// minTakenBytes is the shortest pipeline that takes the buffer along.
const minTakenBytes = maxIdleBytes / 2

// keepSpare takes back the buffer of a pipeline. It leaves out a long one, because a log entry may be a part of that,
// see Reader.TakeLong.
func (g *Guard) keepSpare(buffer []byte) {
	if cap(buffer) > cap(g.spare) && !bigbytes.IsLong(buffer[:cap(buffer)]) {
		g.spare = buffer
	}
}

// takeSpare returns a buffer with old bytes in it, or nil if the spare does not suit.
func (g *Guard) takeSpare(bytes int) (buffer []byte) {
	if minTakenBytes <= bytes && bytes <= cap(g.spare) {
		buffer, g.spare = g.spare[:bytes], nil
	}
	return buffer
}
