package keyspace

import (
	"math/bits"
	"slices"
)

// Space contains the numbered databases. It is not safe for concurrent use, but another
// goroutine may use a Clone.
type Space struct {
	databases []tree
	used      []int // the databases that have ever had a key; sums need not visit the others
	secret    Secret
	generations
	origin      *Space // the Space that a clone was made from
	meter       Meter
	journal     journal
	openUndos   int
	hint        *Hint // for the key that is used next; may be nil
	keyRoute    route // of the last key that was found, see noRecord
	itemRoute   route // the same for an item with a hashed place
	denseMemory denseMemory
	scrub       scrub
	hand        hand
	defrag      defrag

	hasBegunDefrag bool      // since the last call of HasBegunDefrag
	dirty          *DirtySet // nil: the changes are not known
	recorder       *Recorder // nil: no effects are recorded

	earlier []*oldKey // see ShowEarlier

	parallel Parallel // nil: a load has only one goroutine
}

// New returns a Space with empty databases.
func New(databases int, secret Secret) *Space {
	s := &Space{databases: make([]tree, databases), secret: secret}
	for db := range s.databases {
		s.databases[db] = newDatabase()
	}
	s.current, s.changes, s.disk = firstGeneration, new(int64), &disk{space: s}
	return s
}

// Empty returns a Space with empty databases and another secret. It takes over the Values of s.
func (s *Space) Empty(secret Secret) *Space {
	e := New(len(s.databases), secret)
	e.UseValues(s.disk.values, s.disk.budget)
	return e
}

// Place is the position of a key in the order of a database: the hash slot in the high bits, a
// secret hash in the low bits. Keys with the same place are ordered by their bytes.
type Place uint32

const hashBits = 18 // the low bits of a Place

// Place returns the place of a key.
func (s *Space) Place(key []byte) Place {
	return Place(uint32(Slot(key))<<hashBits | uint32(s.secret.hash(key)>>(64-hashBits)))
}

// Hash returns a hash of a key that is the same on all nodes, and that clients cannot predict.
func (s *Space) Hash(key []byte) uint64 { return s.secret.hash(key) }

// FirstPlace returns the lowest place of a hash slot.
func FirstPlace(slot int) Place { return Place(slot << hashBits) }

// Slot returns the hash slot of a place.
func (p Place) Slot() int { return int(p >> hashBits) }

// Get reads the record of a key into r and reports whether it exists. It returns expired keys,
// too. Slices in r are valid until the next Put. If the key does not exist, r does not change.
func (s *Space) Get(db int, place Place, key []byte, r *Record) bool {
	if len(s.earlier) > 0 {
		_, found := s.find(s.disk, db, key, r)
		return found
	}
	found := s.findAt(s.disk, db, place, key, r)
	r.wasRead = r.wasRead || found
	return found
}

func (s *Space) findAt(d *disk, db int, place Place, key []byte, r *Record) bool {
	to, l, found := s.search(db, place, key)
	if found {
		d.decode(l, to.record, r)
	}
	return found
}

// Find is Get for a caller that does not know the place. It returns the place, too.
func (s *Space) Find(db int, key []byte, r *Record) (place Place, found bool) {
	if s.disk.isDry && s.NoteKey(db, key) {
		return s.Place(key), false
	}
	place, found = s.find(s.disk, db, key, r)
	r.wasRead = r.wasRead || found
	return place, found
}

// Peek is Find for a caller that does not need the value, so it never waits for the disk. r may lack the value, and
// must get a new one before it is passed to Put. A collection with an item that expires is always there.
func (s *Space) Peek(db int, key []byte, r *Record) (_ Place, found bool) {
	return s.find(nil, db, key, r)
}

// Measure is Find for a caller that needs only Record.ValueBytes, which it returns. A cold string is not read, and r
// has no value then.
func (s *Space) Measure(db int, key []byte, r *Record) (valueBytes int64) {
	if isShown, _ := s.findEarlier(db, key, r); isShown {
		return r.ValueBytes()
	}
	_, found := s.databases[db].locate(nil, uint32(s.PlaceIn(db, key)), key, r)
	if !found {
		return 0
	}
	if r.isStub && r.Kind == String {
		valueBytes = int64(stub(r.Short).address().Length)
		r.Short, r.isStub = nil, false
		return valueBytes
	}
	s.disk.load(r)
	return r.ValueBytes()
}

func (s *Space) find(d *disk, db int, key []byte, r *Record) (_ Place, found bool) {
	if len(s.earlier) > 0 {
		if isShown, found := s.findEarlier(db, key, r); isShown {
			return s.Place(key), found
		}
	}
	if l := s.hinted(db, key); l != nil {
		d.decode(l, s.hint.record, r)
		return Place(l.page.place(s.hint.record)), true
	}
	place := s.Place(key)
	return place, s.findAt(d, db, place, key, r)
}

// PlaceIn is Place for a key that may exist in a database. With a hint it needs no hash.
func (s *Space) PlaceIn(db int, key []byte) Place {
	if l := s.hinted(db, key); l != nil {
		return Place(l.page.place(s.hint.record))
	}
	return s.Place(key)
}

// hinted returns the leaf of a key if the hint leads to that key, and otherwise nil. It begins the use of a new key.
func (s *Space) hinted(db int, key []byte) *leaf {
	if s.hint != nil {
		if l := s.databases[db].follow(s.hint.route, key); l != nil {
			s.keyRoute = s.hint.route
			return l
		}
	}
	s.keyRoute.record = noRecord
	return nil
}

// search is tree.search, but tries the route of the last key first.
func (s *Space) search(db int, place Place, key []byte) (to route, l *leaf, found bool) {
	t := &s.databases[db]
	if l := t.follow(s.keyRoute, key); l != nil {
		return s.keyRoute, l, true
	}
	to, l, found = t.search(nil, uint32(place), key)
	s.keyRoute = to
	return to, l, found
}

// Put adds a record or replaces the one with the same key. It copies Key and Short, which may
// point into the replaced record. It takes ownership of Long and Items. These must be new, from Copy or
// DeepCopy, or from this key. For those of another key, see NoteMove. It returns the kind of the replaced record.
func (s *Space) Put(db int, place Place, r *Record) (replaced Kind) {
	if !r.HasBytes() && r.Items == nil && len(r.Key) > maxInline { // it was packed under a short key
		r = r.with(r.Short, nil)
		s.EditItems(r, r.Kind)
	}
	if r.IsDense() {
		r = new(s.storedDense(r))
	}
	if s.recorder != nil {
		s.reserveEffects(r)
	}
	given := r
	if r.Items != nil {
		r = s.shrunk(r)
	} else if len(r.Short) > maxInline {
		r = s.overwritten(db, r)
	}
	to, l, found := s.search(db, place, r.Key)
	var old []byte
	if found {
		old = l.page.record(to.record)
		replaced = kindOf(old)
	}
	s.saveKey(db, place, r.Key, l, old, r)
	before, stored := s.databases[db].totals.digest, r
	if r.isLarge() || len(r.Short) > maxInline || s.disk.isFull { // any other record is stored as it is
		stored = new(s.toStore(r))
	}
	if s.recorder != nil {
		s.recordPut(db, given, stored, l, old)
	}
	stored.markStored()
	s.write(db, to, found, place, stored)
	s.wrote(db, place, before)
	return replaced
}

// KindAt returns the kind of a key. The change that follows needs no second search.
func (s *Space) KindAt(db int, place Place, key []byte) Kind {
	if to, l, found := s.search(db, place, key); found {
		return kindOf(l.page.record(to.record))
	}
	return Missing
}

// kindOf takes an encoded record.
func kindOf(b []byte) Kind {
	if kind := Kind(b[0] & headKind); kind != 0 {
		return kind
	}
	return Kind(b[layoutOf(b).fixed-1])
}

// shrunk returns a collection without what only a larger one has: an index, cold parts and a large page.
// It changes a copy, because the journal may still need these.
func (s *Space) shrunk(r *Record) *Record {
	it := r.Items
	switch {
	case it.totals.cold > 0 && s.disk.isStubSized(&it.tree) && !it.needsIndex():
		it = it.inMemory(s)
	case it.hasOversizedPage():
		it = it.inMemory(s)
	case it.members != nil && !it.needsIndex():
		it = it.clone(s)
		it.members = nil
	default:
		return r
	}
	r = r.with(nil, nil)
	r.Items = it
	return r
}

// canonical returns r in a form that depends only on its content, not on its history: values
// that fit are stored in the page.
func canonical(g *generations, r *Record) (c Record) {
	c = *r
	longKey := len(r.Key) > maxInline
	if !r.HasBytes() {
		if r.Items != nil && !longKey {
			if small, ok := r.Items.packed(g.disk); ok {
				c.Short, c.Items = small, nil
			}
		}
		return c
	}
	if r.Long.isBorrowed() {
		r.Long.writableBlock(g, 0)
	}
	switch inline := r.Len() <= maxInline && !longKey; {
	case inline == (r.Long == nil):
	case inline:
		c.Short, c.Long = r.Bytes(), nil
	default:
		c.Short, c.Long = nil, newBlob(g, r.Kind, r.Short)
	}
	return c
}

// with returns a copy of r with another value.
func (r *Record) with(short []byte, long *Blob) *Record {
	c := *r
	c.Short, c.Long, c.Items = short, long, nil
	return &c
}

// Remove removes a key, which must exist.
func (s *Space) Remove(db int, place Place, key []byte) {
	to, l, found := s.search(db, place, key)
	if !found {
		panic(errNoRecord)
	}
	if s.recorder != nil {
		s.recorder.remove(db, key)
	}
	s.saveKey(db, place, key, l, l.page.record(to.record), &Record{})
	before := s.databases[db].totals.digest
	s.erase(db, to)
	s.wrote(db, place, before)
}

// Flush removes all keys of a database. The garbage collector frees the memory later.
func (s *Space) Flush(db int) {
	if s.recorder != nil {
		s.recorder.flush(db)
	}
	old := s.databases[db]
	s.saveDatabases(oldKey{db: db, otherDB: db, flushed: &old}, old.totals.memoryBytes())
	s.databases[db] = newDatabase()
	if old.root.count > 0 {
		s.dirty = nil
	}
}

// use is called when a database may get its first key.
func (s *Space) use(db int) {
	if !slices.Contains(s.used, db) {
		s.used = append(slices.Clip(s.used), db) // clones share it
	}
}

// Swap exchanges two databases.
func (s *Space) Swap(a, b int) {
	if a == b {
		return
	}
	if s.recorder != nil {
		s.recorder.swap(a, b)
	}
	s.saveDatabases(oldKey{db: a, otherDB: b}, 0)
	s.databases[a], s.databases[b] = s.databases[b], s.databases[a]
	s.use(a)
	s.use(b)
	s.dirty = nil
}

// Clone returns a Space with the same content in constant time. Both may change; a write copies
// shared pages first. Release ends this copying.
func (s *Space) Clone() *Space {
	held := s.hold()
	c := &Space{databases: slices.Clone(s.databases), used: s.used, secret: s.secret, origin: s}
	c.current, c.newest, c.clones, c.changes = s.current, held, []uint64{held}, new(int64)
	c.disk = &disk{space: c}
	if s.disk.values != nil {
		c.disk.values = s.disk.values.Hold()
	}
	return c
}

// LetGo frees the pages and the value files that only this Space has, also for the undo of an interrupted change.
// Afterwards it can only be released.
func (s *Space) LetGo() {
	for _, clone := range s.journal.clones {
		clone.LetGo()
	}
	s.databases, s.used, s.journal = nil, nil, journal{}
	s.releaseValues()
}

func (s *Space) releaseValues() {
	if s.origin != nil && s.disk.values != nil {
		s.disk.values.Release()
		s.disk.values = nil
	}
}

// Release ends the use of a clone. The original Space must not be in use at the same time.
func (s *Space) Release() {
	s.origin.release(s.clones[0])
	s.releaseValues()
}

// Changes returns the number of records written or removed so far, including items of
// collections. The number depends on pages and indexes, which differ between nodes. Use a Meter
// to measure work.
func (s *Space) Changes() int64 { return *s.changes }

// Databases returns how many databases there are.
func (s *Space) Databases() int { return len(s.databases) }

// Len returns the number of keys of a database, including expired keys.
func (s *Space) Len(db int) int { return s.databases[db].root.count }

// Expires returns the number of keys that have an expiry, and the average of these expiries.
func (s *Space) Expires(db int) (keys int, averageMs int64) {
	t := &s.databases[db].totals
	n := t.expires % oneLock
	if n == 0 {
		return 0, 0
	}
	// The sum overflows only with absurd expiries, and the figure is an estimate in Redis, too.
	return int(n), int64(t.expirySum / uint64(n))
}

// Locks returns the number of keys for which Record.IsLock is true.
func (s *Space) Locks(db int) int { return int(s.databases[db].totals.expires / oneLock) }

// Bytes estimates the memory of all keys and values. It depends only on the content, so it is
// the same on all nodes.
func (s *Space) Bytes() int64 {
	n := int64(0)
	for _, db := range s.used {
		n += s.databases[db].totals.bytes
	}
	return n
}

// RecordBytes returns the part of Bytes that belongs to one key, which must exist.
func (s *Space) RecordBytes(db int, place Place, key []byte) int64 {
	return s.recordTotals(db, place, key).bytes
}

// RecordDigest returns the part of Digest that belongs to one key, which must exist.
func (s *Space) RecordDigest(db int, place Place, key []byte) uint64 {
	return s.recordTotals(db, place, key).digest
}

func (s *Space) recordTotals(db int, place Place, key []byte) totals {
	if len(s.earlier) > 0 {
		var r Record
		if isShown, _ := s.findEarlier(db, key, &r); isShown {
			return r.totals()
		}
	}
	to, l, _ := s.databases[db].search(nil, uint32(place), key)
	return l.totalsOf(l.page.record(to.record))
}

// Digest returns a hash of the content, including versions and expiries. It is cheap, because
// every write updates it.
func (s *Space) Digest() uint64 {
	sum := uint64(0)
	for _, db := range s.used {
		sum += bits.RotateLeft64(s.databases[db].totals.digest*digestFactor, db)
	}
	return sum
}

// Soonest returns the key with the earliest expiry, its own or that of one of its items. If
// there are several, it returns the first one in the order of databases and places. ok is false
// if nothing expires. The record is as from Peek.
func (s *Space) Soonest() (db int, place Place, r Record, ok bool) {
	ms := s.SoonestMs()
	if ms == never {
		return 0, 0, Record{}, false
	}
	for s.databases[db].root.soonest != ms {
		db++
	}
	at, r := s.databases[db].soonest(nil)
	return db, Place(at), r, true
}

// SoonestMs returns the earliest expiry of all keys and items; math.MaxInt64: nothing expires.
func (s *Space) SoonestMs() int64 {
	at := int64(never)
	for _, db := range s.used {
		at = min(at, s.databases[db].root.soonest)
	}
	return at
}

// WalkExpired calls visit for the keys that have expired or have an item that has, in order. The Space must not change
// during the walk. The records are as from Peek.
func (s *Space) WalkExpired(db int, nowMs int64, visit func(Place, *Record)) {
	t := &s.databases[db]
	if t.root.soonest >= nowMs {
		return
	}
	t.root.expired(s.disk, nowMs, 0, func(position int) {
		place, r := t.at(nil, position)
		visit(Place(place), &r)
	})
}

// At returns the record at a position in the order of a database, as from Peek.
func (s *Space) At(db, position int) Record {
	_, r := s.databases[db].at(nil, position)
	return r
}

// PlaceAt returns the place of the key at a position. It does not hash the key, which may be long.
func (s *Space) PlaceAt(db, position int) Place {
	l, i := s.databases[db].leafAt(nil, position)
	return Place(l.page.place(i))
}

// Walk calls visit for the keys whose place is at least from, in order, until visit returns
// false. The Space must not change during the walk. The records are as from Peek.
func (s *Space) Walk(db int, from Place, visit func(Place, *Record) bool) {
	s.databases[db].walk(nil, uint32(from), func(place uint32, r *Record) bool { return visit(Place(place), r) })
}
