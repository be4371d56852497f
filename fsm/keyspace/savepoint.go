package keyspace

import (
	"bytes"

	"redoubt/internal/bigbytes"
)

// journal records how to undo the changes since the oldest open savepoint. Every command runs under
// a savepoint, so it must be cheap: the journal saves single records. A clone would be simpler, but
// then each change would copy a page and the nodes above it. The journal takes a clone only for
// very many changes, and only if there is room for that. Otherwise it goes to Values (savepoint_cold.go).
type journal struct {
	keys   []oldKey
	values []oldValue
	clones []oldSpace
	bytes  []byte // the newest block of the memory for saved keys and short values
	span
	refs         []any // the values that runs refer to
	refPositions map[any]int
	copies       map[any]bool // large values that share their pages with a saved one, see Record.isCopy
	restoring    *Items       // the collection that RollBack has changed last
}

// span describes the changes since the newest open savepoint.
type span struct {
	isOpen     bool
	isCovered  bool // a clone makes it unnecessary to save more keys
	hasSpilled bool
	isRefused  bool // Values had no room for the journal
	// epoch is a generation. RollBack drops or replaces a value that was made or saved as a whole in a later one. So
	// the changes of that value need not be saved.
	epoch uint64
	// offsets has what was appended since the savepoint. A key gets a stub with such an offset only when it changes.
	// So the journal has saved that key already.
	offsets              offsetsSince
	firstKey, firstValue int   // the positions from which spillJournal goes on
	size                 int64 // the memory that the journal takes for the changes
	heldBytes            int64 // of large values and databases that it keeps; the account has not freed them
}

// oldKey undoes one change of the databases: a flush, a swap, or else the change of a key.
type oldKey struct {
	db, otherDB int // they differ only for a swap
	flushed     *tree
	place       Place
	isDropped   bool   // only the journal has the large value of the record
	record      Record // it may be a missing one
	run         *run   // not nil: many changes, in place of the other fields
}

// oldSpace is a clone, and the number of keys that were saved before it was made.
type oldSpace struct {
	*Space
	keys int
}

const (
	maxJournalBytes = 16 << 20
	savedBytes      = 160     // about the size of an oldKey or oldValue
	maxIdleSaved    = 1 << 10 // bounds the memory that is kept for the next savepoint
)

// Savepoint is a content of a Space to which RollBack can return.
type Savepoint struct {
	keys, values, clones, bytes int
	effectsBytes                int
	outer                       span
}

// Savepoint begins changes that end with Keep or RollBack, and stores in p what these need.
// No change of a value may be in progress, and no clone may be made or released before the end.
// An Undo or a savepoint around it gets all that it saves, so many changes that end together should share one.
func (s *Space) Savepoint(p *Savepoint) {
	j := &s.journal
	if j.isOpen {
		s.spillHeldValues()
	}
	p.keys, p.values, p.clones, p.bytes, p.outer = len(j.keys), len(j.values), len(j.clones), len(j.bytes), j.span
	if s.recorder != nil {
		p.effectsBytes = len(s.recorder.effects)
		s.recorder.fixedBytes = p.effectsBytes
	}
	j.span = span{isOpen: !s.disk.isDry, epoch: s.next(), firstKey: p.keys, firstValue: p.values}
}

// spillHeldValues is called before an inner savepoint. The outer changes cannot spill until its end, whatever memory
// the new ones need.
func (s *Space) spillHeldValues() {
	j, d := &s.journal, s.disk
	if j.heldBytes > d.budget.journalBytes() && !j.isCovered && !j.isRefused && !d.hasRoomForClone() {
		s.spillJournal()
	}
}

// Keep ends the newest savepoint and keeps the changes. An outer savepoint can still undo them.
func (s *Space) Keep(p *Savepoint) {
	j := &s.journal
	if !p.outer.isOpen || p.outer.isCovered {
		j.cut(p)
		return
	}
	if p.outer.epoch == savesAll {
		j.epoch, j.offsets = savesAll, 0
	}
	j.firstKey, j.firstValue = p.outer.firstKey, p.outer.firstValue
	j.size, j.heldBytes = j.size+p.outer.size, j.heldBytes+p.outer.heldBytes
	j.hasSpilled = j.hasSpilled || p.outer.hasSpilled
	if p.outer.size > 0 && s.fitJournal() { // the outer savepoint has got many changes at once
		s.saveAll()
	}
}

// RollBack restores the content of a savepoint, also if a change of a value is incomplete. It ends
// this savepoint and all newer ones. It calls Sweep.
func (s *Space) RollBack(p *Savepoint) {
	j := &s.journal
	if len(j.clones) > p.clones {
		first := j.clones[p.clones]
		s.databases, j.keys = first.databases, truncate(j.keys, first.keys)
	}
	j.isOpen = false
	// Values come first, because a page stores the totals of a value when its key is written.
	restoreAll(s, j.values[p.values:])
	j.restoring = nil
	// The clones must end first. Otherwise a spill would copy a restored value, and change pages that both have.
	j.releaseClones(p)
	restoreAll(s, j.keys[p.keys:])
	j.cut(p)
	j.epoch, j.offsets = max(j.epoch, s.next()), 0
	if s.recorder != nil { // last, because the undo of a swap is recorded too
		s.recorder.rollBack(p.effectsBytes)
	}
}

// Recount updates the count of cold bytes of the keys at a place. Call it after a RollBack for each large value whose
// change had begun and was not stored. The undo restores its content, but not which of its parts were in memory.
// The undo of a swap may have moved the key, so Recount looks into all databases.
func (s *Space) Recount(place Place) {
	for db := range s.databases {
		if t := &s.databases[db]; t.root.count > 0 {
			t.recount(&s.generations, place)
		}
	}
}

func (t *tree) recount(g *generations, place Place) {
	first := t.rank(nil, uint32(place), nil)
	for position := first; position < t.root.count; position++ {
		c, i := t.childAt(position)
		if c.page.place(i) != uint32(place) {
			return
		}
		b := c.page.record(i)
		if !holdsLarge(b) {
			continue
		}
		if big := c.largeOf(b, layoutOf(b)); big.totals.cold != big.coldBytes() {
			t.putRecord(spillWriter(t, g, position), uint32(place), new(c.recordAt(i)))
		}
	}
}

func (old *oldKey) restore(s *Space) {
	switch {
	case old.flushed != nil:
		s.databases[old.db] = *old.flushed
	case old.db != old.otherDB:
		s.Swap(old.db, old.otherDB)
	default:
		s.restoreKey(old)
	}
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
	to, _, found := t.search(g.disk, place, r.Key)
	if r.Exists() {
		t.putAt(g, to, found, place, r)
	} else if found {
		t.removeAt(g, to)
	}
}

// cut forgets what was saved since p.
func (j *journal) cut(p *Savepoint) {
	j.span = p.outer
	if len(j.keys)+len(j.values)+len(j.clones)+len(j.refs)+len(j.copies) == 0 {
		return
	}
	if !j.isOpen {
		j.refs, j.refPositions, j.copies = nil, nil, nil
	}
	j.releaseClones(p)
	j.keys, j.values = truncate(j.keys, p.keys), truncate(j.values, p.values)
	j.bytes = j.bytes[:min(p.bytes, len(j.bytes))] // a block that is newer than p has nothing that is needed
	if p.bytes == 0 && cap(j.bytes) > maxIdleSaved*savedBytes {
		j.bytes = nil
	}
}

func (j *journal) releaseClones(p *Savepoint) {
	for _, clone := range j.clones[p.clones:] {
		clone.Release()
	}
	j.clones = truncate(j.clones, p.clones)
}

func truncate[T any](saved []T, n int) []T {
	if n == 0 && cap(saved) > maxIdleSaved {
		return nil
	}
	clear(saved[n:]) // so that the garbage collector can free long values
	return saved[:n]
}

// fitJournal keeps the journal within the budget. It reports whether the caller should take a clone, and not save more
// single changes.
func (s *Space) fitJournal() (needsClone bool) {
	j, d := &s.journal, s.disk
	if j.size+j.heldBytes <= min(maxJournalBytes, d.budget.journalBytes()) {
		return false
	}
	if j.isCovered || j.isRefused || d.hasRoomForClone() {
		return true
	}
	if !d.hasRoomForJournal(j.size, j.heldBytes) {
		s.spillJournal()
	}
	return j.isRefused
}

// mustSave reports whether the caller must add an oldKey before it changes a database.
func (s *Space) mustSave() bool {
	j := &s.journal
	if j.isOpen && s.fitJournal() {
		s.saveAll()
	}
	return j.isOpen && !j.isCovered
}

// saveKey saves a key that is about to change. old is its encoded record in l, or nil if it is
// missing. next is its new record.
func (s *Space) saveKey(db int, place Place, key []byte, l *leaf, old []byte, next *Record) {
	j := &s.journal
	j.takeBack(next)
	if !s.mustSave() {
		return
	}
	if len(next.Short) > maxInline && old != nil && !holdsLarge(old) && j.hasRecent(db, place, key) {
		return
	}
	if old != nil && isStub(old) && j.offsets.contains(stubOf(old).address()) { // saved already
		return
	}
	var big *large
	if old != nil && holdsLarge(old) {
		big = l.largeOf(old, layoutOf(old))
		if big.made() > j.epoch { // the key was saved when it got this value
			return
		}
	}
	j.keys = append(j.keys, oldKey{})
	saved := &j.keys[len(j.keys)-1]
	saved.db, saved.otherDB, saved.place = db, db, place
	r := &saved.record
	if old != nil {
		l.decode(old, r)
	}
	j.own(r, key)
	if big == nil {
		return
	}
	if next.isCopy && s.frozen(big.made()) && !r.takesLittleMemory() {
		j.noteCopy(next.largeValue())
		return
	}
	saved.isDropped = r.largeValue() != next.largeValue() || big.fitsStub() && s.disk.hasNoRoom()
	if saved.isDropped {
		j.hold(r)
	}
}

// hasRecent reports whether a key is among the last ones that the savepoint has saved. A script may change a long dense
// value many times, and the journal needs only the first version.
func (j *journal) hasRecent(db int, place Place, key []byte) bool {
	const maxRecentKeys = 64
	for i := len(j.keys) - 1; i >= max(j.firstKey, len(j.keys)-maxRecentKeys); i-- {
		old := &j.keys[i]
		if old.run != nil || old.flushed != nil || old.db != old.otherDB { // before it, the name may mean another key
			return false
		}
		if old.place == place && old.db == db && bytes.Equal(old.record.Key, key) {
			return true
		}
	}
	return false
}

func (j *journal) noteCopy(value any) {
	if j.copies == nil {
		j.copies = map[any]bool{}
	}
	j.copies[value] = true
}

// takeBack notices a value that moves to another key.
func (j *journal) takeBack(r *Record) {
	if len(j.keys) == j.firstKey {
		return
	}
	last := &j.keys[len(j.keys)-1]
	if last.isDropped && last.record.largeValue() == r.largeValue() && !r.takesLittleMemory() {
		last.isDropped = false
		j.heldBytes -= min(j.heldBytes, r.largeMemoryBytes())
	}
}

// hold counts the large value of r, which only the journal keeps. The account frees a small one with its record.
func (j *journal) hold(r *Record) {
	if r.takesLittleMemory() {
		j.size += r.largeMemoryBytes()
	} else {
		j.heldBytes += r.largeMemoryBytes()
	}
}

// saveDatabases saves a flush or a swap.
func (s *Space) saveDatabases(old oldKey, heldBytes int64) {
	if j := &s.journal; s.mustSave() {
		j.keys = append(j.keys, old)
		j.size, j.heldBytes = j.size+2*savedBytes, j.heldBytes+heldBytes
	}
}

// saveAll saves all databases.
func (s *Space) saveAll() {
	if j := &s.journal; j.isOpen && !j.isCovered {
		j.clones, j.isCovered = append(j.clones, oldSpace{s.Clone(), len(j.keys)}), true
		s.disk.reserveClone()
	}
}

// own makes a record independent of its page. r has a key only if it is stored.
func (j *journal) own(r *Record, key []byte) {
	j.size += int64(savedBytes + len(key) + len(r.Short))
	if len(r.Key) > maxMovedBytes { // such a record has nothing in its page
		return
	}
	j.bytes = bigbytes.NextBlock(j.bytes, len(key)+len(r.Short))
	start := len(j.bytes)
	j.bytes = append(append(j.bytes, key...), r.Short...)
	r.Key, r.Short = j.bytes[start:start+len(key)], j.bytes[start+len(key):]
}

// largeValue returns Long, Items or nil.
func (r *Record) largeValue() any {
	switch {
	case r.Long != nil:
		return r.Long
	case r.Items != nil:
		return r.Items
	}
	return nil
}

// made returns the generation of the large value, or 0.
func (r *Record) made() uint64 {
	if big := (large{blob: r.Long, items: r.Items}); !big.isGap() {
		return big.made()
	}
	return 0
}

// takesLittleMemory is true at least for each value that can get a stub.
func (r *Record) takesLittleMemory() bool { return r.largeMemoryBytes() <= maxStubLength }

// largeMemoryBytes estimates what the large value has in memory now.
func (r *Record) largeMemoryBytes() int64 {
	switch it := r.Items; {
	case r.Long != nil:
		return emptyBlobBytes + r.Long.bytes() - int64(r.Long.coldBytes)
	case it == nil:
		return 0
	case it.members == nil:
		return emptyItemsBytes + it.totals.memoryBytes()
	default:
		return emptyItemsBytes + it.totals.memoryBytes() + it.members.totals.memoryBytes()
	}
}
