package keyspace

import (
	"cmp"
	"slices"

	"redoubt/internal/bigbytes"
)

// journal records how to undo the changes since the oldest open savepoint. Every command runs under
// a savepoint, so it must be cheap: the journal saves single records. A clone would be simpler, but
// then each change would copy a page and the nodes above it. The journal takes a clone only for
// very many changes, and if a whole database changes.
type journal struct {
	keys   []oldKey
	values []oldValue
	clones []oldSpace
	bytes  []byte // the newest block of the memory for saved keys and short values
	span
	epoch uint64 // changes with every savepoint, see Items.savedIn
}

// span describes the changes since the newest open savepoint.
type span struct {
	isOpen    bool
	size      int  // the memory that the journal keeps for them
	isCovered bool // a clone makes it unnecessary to save more keys
}

// oldKey is a key before a change. Its record may be a missing one.
type oldKey struct {
	db     int
	place  Place
	record Record
	block  *keyBlock // not nil: many keys, in place of the other fields
}

// oldSpace is a clone, and the number of keys that were saved before it was made.
type oldSpace struct {
	*Space
	keys int
}

const (
	maxJournalBytes = 16 << 20
	savedBytes      = 128     // about the size of an oldKey or oldValue
	maxIdleSaved    = 1 << 10 // bounds the memory that is kept for the next savepoint
)

// Savepoint is a content of a Space to which RollBack can return.
type Savepoint struct {
	keys, values, clones, bytes int
	outer                       span
}

// Savepoint begins changes that end with Keep or RollBack, and stores in p what these need.
// Savepoints may be nested. No change of a value may be in progress, and no clone may be made or
// released before the end.
func (s *Space) Savepoint(p *Savepoint) {
	j := &s.journal
	p.keys, p.values, p.clones, p.bytes, p.outer = len(j.keys), len(j.values), len(j.clones), len(j.bytes), j.span
	j.span = span{isOpen: true}
	j.epoch++
}

// Keep ends the newest savepoint and keeps the changes. An outer savepoint can still undo them.
func (s *Space) Keep(p *Savepoint) {
	j := &s.journal
	if !p.outer.isOpen || p.outer.isCovered {
		j.cut(p)
	} else {
		j.size += p.outer.size
		if s.isJournalFull() {
			s.saveAll()
		}
	}
}

// RollBack restores the content of a savepoint, also if a change of a value is incomplete. It ends
// this savepoint and all newer ones.
func (s *Space) RollBack(p *Savepoint) {
	j := &s.journal
	keys := j.keys[p.keys:]
	if len(j.clones) > p.clones {
		first := j.clones[p.clones]
		s.databases, keys = first.databases, j.keys[p.keys:first.keys]
	}
	// Values come first, because a page stores the totals of a value when its key is written.
	for _, old := range slices.Backward(j.values[p.values:]) {
		old.restore(s)
	}
	for _, old := range slices.Backward(keys) {
		if old.block != nil {
			s.restoreBlock(old.block)
		} else {
			s.restoreKey(&old)
		}
	}
	j.cut(p)
	j.epoch++
}

func (s *Space) restoreKey(old *oldKey) {
	t, r := &s.databases[old.db], &old.record
	before := t.totals.digest
	to, _, found := t.search(nil, uint32(old.place), r.Key)
	if r.Exists() {
		s.write(old.db, to, found, old.place, r)
	} else if found {
		s.erase(old.db, to)
	}
	s.wrote(old.db, old.place, before)
}

// restore puts an item, or removes its key if it is a missing record.
func (t *tree) restore(g *generations, place uint32, r *Record) {
	if r.Exists() {
		t.put(g, place, r)
	} else if to, _, found := t.search(g.disk, place, r.Key); found {
		t.removeAt(g, to)
	}
}

// cut forgets what was saved since p.
func (j *journal) cut(p *Savepoint) {
	j.span = p.outer
	if len(j.keys)+len(j.values)+len(j.clones) == 0 {
		return
	}
	for _, clone := range j.clones[p.clones:] {
		clone.Release()
	}
	j.keys, j.values, j.clones = truncate(j.keys, p.keys), truncate(j.values, p.values), truncate(j.clones, p.clones)
	j.bytes = j.bytes[:min(p.bytes, len(j.bytes))] // a block that is newer than p has nothing that is needed
	if p.bytes == 0 && cap(j.bytes) > maxIdleSaved*savedBytes {
		j.bytes = nil
	}
}

func truncate[T any](saved []T, n int) []T {
	if n == 0 && cap(saved) > maxIdleSaved {
		return nil
	}
	clear(saved[n:]) // so that the garbage collector can free long values
	return saved[:n]
}

func (s *Space) isJournalFull() bool { return s.journal.size > s.journalLimitBytes() }

func (s *Space) journalLimitBytes() int {
	return min(maxJournalBytes, cmp.Or(int(2*s.disk.budget.CommandBytes), maxJournalBytes))
}

// saveKey saves a key that is about to change. old is its encoded record in l, or nil if it is
// missing. next is its new record.
func (s *Space) saveKey(db int, place Place, key []byte, l *leaf, old []byte, next *Record) {
	switch j := &s.journal; {
	case !j.isOpen || j.isCovered:
	case s.isJournalFull():
		s.saveAll()
	case s.savesInBlocks(key, old):
		s.saveInBlock(db, place, key, old)
	default:
		j.keys = append(j.keys, oldKey{})
		saved := &j.keys[len(j.keys)-1]
		saved.db, saved.place = db, place
		r := &saved.record
		if old != nil {
			l.decode(old, r)
		}
		j.own(r, key)
		if r.Items != nil && r.Items != next.Items { // only the journal keeps it in memory now
			j.size += int(r.Items.totals.bytes)
		} else if r.Long != nil && r.Long == next.Long { // the key still has it
			j.size -= r.Len()
		}
	}
}

// saveAll saves all databases.
func (s *Space) saveAll() {
	if j := &s.journal; j.isOpen && !j.isCovered {
		j.clones, j.isCovered = append(j.clones, oldSpace{s.Clone(), len(j.keys)}), true
	}
}

// own makes a record independent of its page.
func (j *journal) own(r *Record, key []byte) {
	j.bytes = bigbytes.NextBlock(j.bytes, len(key)+len(r.Short))
	start := len(j.bytes)
	j.bytes = append(append(j.bytes, key...), r.Short...)
	r.Key, r.Short = j.bytes[start:start+len(key)], j.bytes[start+len(key):]
	j.size += savedBytes + r.size()
}
