package fsm

import (
	"bytes"
	"math"
	"strconv"

	"redoubt/fsm/keyspace"
	"redoubt/resp"
)

// Commands that iterate over the keyspace. The order is that of keyspace.Place. A key has the
// same place as long as it exists, independent of other keys.

// walk calls visit for the keys from a place on, until it returns false.
func (c *call) walk(from keyspace.Place, visit func(keyspace.Place, *keyspace.Record) bool) {
	c.store.space.Walk(c.db, from, func(p keyspace.Place, r *keyspace.Record) bool {
		c.countBytes(len(r.Key))
		c.count(1)
		return visit(p, r)
	})
}

// keys iterates twice, to count the keys and to reply them. So it needs no list of all matching
// keys, which could be long.
func keys(c *call) {
	pattern := c.args[1]
	all := optionIs(pattern, "*")
	matching := func(visit func(key []byte)) {
		c.walk(0, func(_ keyspace.Place, r *keyspace.Record) bool {
			if !r.Expired(c.store.expiryCutoff()) && (all || c.match(pattern, r.Key)) {
				visit(r.Key)
			}
			return true
		})
	}
	n := 0
	matching(func([]byte) { n++ })
	c.array(n)
	matching(c.bulk)
}

// bulks replies an array of strings.
func (c *call) bulks(found [][]byte) {
	c.array(len(found))
	for _, b := range found {
		c.bulk(b)
	}
}

// scan returns keys from the place in the cursor on. COUNT is the number of examined keys. A
// key that exists during the whole scan is always returned.
func scan(c *call) {
	cursor, options := c.cursor(c.args[1]), c.scanOptions(c.from(2))
	var found [][]byte
	next := scanFrom(cursor, options.count, func(from uint32, visit func(uint32, *keyspace.Record) bool) {
		c.walk(keyspace.Place(from), func(p keyspace.Place, r *keyspace.Record) bool { return visit(uint32(p), r) })
	}, func(r *keyspace.Record) {
		if !r.Expired(c.store.expiryCutoff()) && options.takes(c, r) {
			found = append(found, r.Key)
		}
	})
	c.array(2)
	c.bulkString(strconv.FormatUint(next, 10))
	c.bulks(found)
}

// scanFrom calls take for at least count records from the place in a cursor on, in the order of
// walk. It returns the next cursor, or 0 at the end. It never splits the records of one place, so
// the place is enough to continue.
func scanFrom(
	cursor uint64, count int64,
	walk func(from uint32, visit func(uint32, *keyspace.Record) bool), take func(*keyspace.Record),
) (next uint64) {
	seen, last := int64(0), uint32(cursor)
	if cursor <= math.MaxUint32 { // larger cursors are never returned
		walk(last, func(place uint32, r *keyspace.Record) bool {
			if seen >= count && place != last {
				next = uint64(place)
				return false
			}
			seen, last = seen+1, place
			take(r)
			return true
		})
	}
	return next
}

type scanOptions struct {
	count   int64
	pattern []byte // nil: any
	kind    []byte // nil: any
}

func (s *scanOptions) takes(c *call, r *keyspace.Record) bool {
	if s.kind != nil && !optionIs(s.kind, r.Kind.String()) {
		return false
	}
	return s.pattern == nil || c.match(s.pattern, r.Key)
}

func (c *call) scanOptions(args arguments) (s scanOptions) {
	for s.count = 10; len(args) > 0; {
		switch {
		case args.option("count", 1):
			s.count = c.integer(args.next())
			c.refuseIf(s.count < 1, resp.ErrSyntax)
		case args.option("match", 1):
			s.pattern = args.next()
			if optionIs(s.pattern, "*") {
				s.pattern = nil
			}
		case args.option("type", 1):
			s.kind = args.next()
		case args.option("novalues", 0):
			c.refuseIf(c.spec.Name != "hscan", resp.ErrNoValues)
		default:
			c.refuse(resp.ErrSyntax)
		}
	}
	return s
}

func (c *call) cursor(arg []byte) uint64 {
	cursor, ok := parseCursor(arg)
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

// randomTries is how many random keys randomKey examines before it iterates over the keys.
// Expired keys are removed soon, so they are rarely a problem.
const randomTries = 100

// randomKey replies a random key. All keys have the same probability.
func randomKey(c *call) {
	space := c.store.space
	var found keyspace.Record
	if keys := uint64(space.Len(c.db)); keys > 0 {
		for try := 0; try < randomTries && !found.Exists(); try++ {
			c.count(positionSteps)
			if r := space.At(c.db, int(c.random()%keys)); !r.Expired(c.store.expiryCutoff()) {
				found = r
			}
		}
	}
	if !found.Exists() {
		c.walk(0, func(_ keyspace.Place, r *keyspace.Record) bool {
			if !r.Expired(c.store.expiryCutoff()) {
				found = *r
			}
			return !found.Exists()
		})
	}
	if !found.Exists() {
		c.null()
		return
	}
	c.bulk(found.Key)
}
