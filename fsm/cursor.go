package fsm

import (
	"bytes"
	"math"
	"strconv"

	"redoubt/fsm/keyspace"
	"redoubt/resp"
)

// The cursor of a scan names the place from which it goes on. A place has 32 bits. But programs keep a cursor in a
// signed number of 32 bits, because those of Redis are small. So a page ends only before an even place, and the
// highest bit of that place moves into the lowest one.

const highestPlaceBit = 1 << 31

// placeOf returns the place of a cursor that has at most 32 bits.
func placeOf(cursor uint64) uint32 {
	if cursor&1 != 0 {
		return uint32(cursor)&^1 | highestPlaceBit
	}
	return uint32(cursor)
}

// cursorOf returns the cursor for the page that begins with a record at this place.
func cursorOf(place uint32) uint64 { return uint64(place&^(highestPlaceBit|1) | place>>31) }

// scanFrom calls take for at least count records from a cursor on, in the order of walk. It returns the next
// cursor, or 0 at the end. It never splits the records of one cursor, so that is enough to continue.
func (c *call) scanFrom(
	cursor uint64, count int64,
	walk func(from uint32, visit func(uint32, *keyspace.Record) bool), take func(*keyspace.Record),
) (next uint64) {
	if cursor > math.MaxUint32 { // it was never returned
		return 0
	}
	seen, last := int64(0), cursor
	walk(placeOf(cursor), func(place uint32, r *keyspace.Record) bool {
		own := cursorOf(place)
		if seen >= count && own != last {
			next = own
			return false
		}
		seen, last = seen+1, own
		take(r)
		return true
	})
	return next
}

func (c *call) cursor(arg []byte) uint64 {
	cursor, ok := parseCursor(c.copied(arg))
	c.refuseIf(!ok, resp.ErrInvalidCursor)
	return cursor
}

// parseCursor reads a number as Redis does, with strtoul. An empty string is 0. A sign is
// allowed, and a negative number is taken modulo 2^64. Leading blanks are refused.
func parseCursor(b []byte) (cursor uint64, ok bool) {
	b, _, _ = bytes.Cut(b, []byte{0}) // Redis reads it as a C string
	if len(b) == 0 {
		return 0, true
	}
	digits, minus := b, b[0] == '-'
	if minus || b[0] == '+' {
		digits = b[1:]
	}
	cursor, err := strconv.ParseUint(string(digits), 10, 64)
	if err != nil {
		return 0, false
	}
	if minus {
		cursor = -cursor
	}
	return cursor, true
}
