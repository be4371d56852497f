package keyspace

import (
	"errors"
	"fmt"
	"math"
)

// A scrub finds errors of the memory. It computes the hash of each record again, and compares their sum
// with the digest of the database. A clone keeps old pages in memory, so none may last for a whole
// database. Therefore each part of a database is read from a clone of its own:
//
//  1. NextScrub takes the next places, and moves the cursor behind them.
//  2. A later write before the cursor changes the digest, but not what was found. So the Space adds
//     these changes up.
//  3. After the last part, what was found plus these changes must be the digest.
//
// A write to a damaged record subtracts a wrong hash from the digest. So it hides no damage from the next
// scrub. If the sums differ, the whole database is read from the last clone, and only this decides.
// So a change that rule 2 misses, such as Flush or Swap, costs time but raises no false alarm.

// ErrDamaged means that the content does not match its digests.
var ErrDamaged = errors.New("the data in memory are damaged")

// ErrScrubStopped means that a part was not read to its end. The next scrub reads it again.
var ErrScrubStopped = errors.New("the scrub was stopped")

func damaged(db int, reason any) error {
	return fmt.Errorf("%w: database %d: %v", ErrDamaged, db, reason)
}

const (
	wrongDigest = "the records do not match their checksum"
	wrongPlace  = "a key is not at its place"
)

// scrub is the progress of a scrub. It is private to a node, and no result of a command depends on it.
type scrub struct {
	db      int
	cursor  Place     // the places before it were given to a ScrubPart
	written uint64    // see rule 2
	found   *scrubbed // only ScrubPart.Run uses it
}

// scrubbed describes the parts of one database that have run.
type scrubbed struct {
	digest uint64
	hasGap bool // one was stopped
}

// wrote records a write. before is the digest that the database had.
func (s *Space) wrote(db int, place Place, before uint64) {
	s.markDirty(db, place)
	if place < s.scrub.cursor && db == s.scrub.db {
		s.scrub.written += s.databases[db].totals.digest - before
	}
}

// ScrubPart is a range of places in one database.
type ScrubPart struct {
	scrub   // as it was before this part
	through Place
	clone   *Space
}

const lastPlace Place = math.MaxUint32

// NextScrub returns the next part, with about maxBytes. A key is never divided. clone must have the present
// content. The previous part must have run. After the last part, ok is false once, and the next scrub begins.
func (s *Space) NextScrub(clone *Space, maxBytes int64) (part ScrubPart, ok bool) {
	for s.scrub.db < len(s.databases) && s.Len(s.scrub.db) == 0 {
		s.scrub = scrub{db: s.scrub.db + 1}
	}
	if s.scrub.db == len(s.databases) {
		s.scrub = scrub{}
		return part, false
	}
	if s.scrub.cursor == 0 {
		s.scrub.found = new(scrubbed)
	}
	part = ScrubPart{s.scrub, s.databases[s.scrub.db].placeAfter(s.scrub.cursor, maxBytes), clone}
	if part.through == lastPlace {
		s.scrub = scrub{db: s.scrub.db + 1}
	} else {
		s.scrub.cursor = part.through + 1
	}
	return part, true
}

// placeAfter returns the place that is about so many bytes after from.
func (t *tree) placeAfter(from Place, bytes int64) Place {
	position := t.rank(nil, uint32(from), nil)
	position += int(bytes / max(1, t.totals.bytes/int64(t.root.count)))
	if position >= t.root.count-1 {
		return lastPlace
	}
	l, i := t.leafAt(nil, position)
	if place := Place(l.page.place(i)); place >= from {
		return place
	}
	return lastPlace // a damaged place must not lead the scrub in a circle
}

// Run reads the part. Any goroutine may call it. It also reads all cold values, which can take minutes for one key. So
// it asks mustStop before each page. The error is ErrDamaged, ErrScrubStopped or a ReadError.
func (p *ScrubPart) Run(mustStop func() bool) error {
	defer p.clone.disk.scanning()()
	defer p.clone.OnWait(nil)
	p.clone.OnWait(func() {
		if mustStop() {
			p.found.hasGap = true
			panic(Miss{})
		}
	})
	agrees, err := p.read()
	if err != nil || agrees || p.found.hasGap {
		return err
	}
	isStopped := false
	err = p.clone.Verify(p.db, func(*Record) bool {
		isStopped = mustStop()
		return !isStopped
	})
	if isStopped {
		return ErrScrubStopped
	}
	return err
}

// read reports whether the sums agree so far.
func (p *ScrubPart) read() (agrees bool, err error) {
	defer catchDamage(p.db, &err)
	var r Record
	t := &p.clone.databases[p.db]
	t.root.recordsFrom(uint32(p.cursor), func(l *leaf, i int) bool {
		if Place(l.page.place(i)) > p.through {
			return false
		}
		if i == 0 {
			p.clone.disk.readAhead(l)
		}
		var hash uint64
		hash, err = p.clone.freshHash(p.db, l, i, nil, &r)
		p.found.digest += hash
		return err == nil
	})
	return p.through < lastPlace || p.found.digest+p.written == t.totals.digest, err
}

// Verify reads a whole database, and returns ErrDamaged, a ReadError or nil. It calls visit, which may be nil, for each
// key: first those without a stub, then the others in the order of the disk. Only the result says whether these
// keys were right. If visit returns false, Verify ends without a result.
func (s *Space) Verify(db int, visit func(*Record) bool) (err error) {
	defer CatchReadError(&err)
	defer s.disk.scanning()()
	var r Record
	t, found := &s.databases[db], uint64(0)
	complete := s.inDiskOrder(t, func(l *leaf, i int, cold []byte) bool {
		var hash uint64
		if hash, err = s.freshHash(db, l, i, cold, &r); err != nil {
			return false
		}
		found += hash
		return visit == nil || visit(&r)
	})
	if complete && found != t.totals.digest {
		return damaged(db, wrongDigest)
	}
	return err
}

// freshHash reads record i into r, and computes its hash from its content. It also checks what searches rely on,
// and the hash does not cover: the place, and the index of a sorted set. cold has the bytes of its stub, or is nil.
func (s *Space) freshHash(db int, l *leaf, i int, cold []byte, r *Record) (hash uint64, err error) {
	defer catchDamage(db, &err)
	if cold == nil {
		s.disk.decode(l, i, r)
	} else {
		l.decode(l.page.record(i), r)
		s.disk.fillChecked(r, cold)
	}
	if s.Place(r.Key) != Place(l.page.place(i)) {
		return 0, damaged(db, wrongPlace)
	}
	if it := r.Items; it != nil && it.members != nil && it.members.root.contentTotals(s.disk) != it.members.totals {
		return 0, damaged(db, "the index of a sorted set does not match its checksum")
	}
	if b := l.page.record(i); isStub(b) { // decode has checked it
		return stubOf(b).digest(), nil
	}
	return l.freshTotals(s.disk, i).digest, nil
}

// catchDamage must be deferred.
func catchDamage(db int, err *error) {
	switch cause := recover().(type) {
	case nil:
	case ReadError:
		*err = cause
	case Miss:
		*err = ErrScrubStopped
	default: // a length or an offset is damaged
		*err = damaged(db, cause)
	}
}

// recordsFrom is walk without decoding.
func (c *child) recordsFrom(from uint32, visit func(l *leaf, i int) bool) bool {
	if c.node == nil {
		for i := c.page.seek(from); i < c.count; i++ {
			if !visit(&c.leaf, i) {
				return false
			}
		}
		return true
	}
	for i := range c.node.children {
		isBefore := i+1 < len(c.node.from) && c.node.from[i+1] < from
		if !isBefore && !c.node.children[i].recordsFrom(from, visit) {
			return false
		}
	}
	return true
}
