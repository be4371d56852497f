package keyspace

// A Space keeps its memory within a Budget in two ways. Its callers need not do anything for that.
//
//   - Between entries, Spill moves values out until the content fits into its share of the pool.
//   - Within an entry, each place that allocates counts its bytes. When the entry has used up its room, a change
//     spills what it has changed. Trees do that in makeRoom, strings in Blob.makeRoom, and keys in Space.write. An undo
//     goes through the same functions.
//
// A change spills only its own value, because the command may be in the middle of reading any other.
//
// So an entry and its undo pass the pool by the growth of the pinned data, and by at most four times
// Budget.CommandBytes: one for changed values, one for the journal of the entry, one for that of its current
// command, and one for the slices of the journal. A large value that the entry changes and then removes stays until the
// entry ends. While Values has no room, only Budget.Pool can stop an entry.

// Budget says when values leave the memory of a Space. It is private to a node.
type Budget struct {
	// PoolBytes is the memory for keys and values. Content that fits is not spilled. 0: there is no limit.
	PoolBytes int64
	// Pool lets PoolBytes follow the memory of the node. It gets the present memory of the content, and what the Space
	// has allocated since the last call, also for copies. It returns the new PoolBytes. It may wait if newBytes is not
	// 0. Optional.
	Pool func(usedBytes, newBytes int64) (poolBytes int64)
	// Collect replaces Pool for the garbage of Spill and GiveWay. It must not wait for room, because only they can
	// make room. Optional.
	Collect func()
	// WantsDefrag reports whether a pass of defrag.go should begin. Optional.
	WantsDefrag func() bool
	// SlopeBytes is a size of the content. Above this size, the pages leave a part of the pool to the cache of Values.
	// 0 means PoolBytes. SlopeBytes must not follow the changes of the pool: a spill leaves gaps in the heap, the gaps
	// make the pool smaller, and that would cause more spills.
	SlopeBytes int64
	// BufferBytes is the memory that values keep however large the content is. So many changes of one value cause
	// one write.
	BufferBytes int64
	// CommandBytes is how far one entry may pass PoolBytes and BufferBytes. 0 means defaultCommandBytes.
	CommandBytes int64
	// SpillsAll is for tests. It also spills values that are too short to gain anything, and each write spills its own.
	// BufferBytes then only lets the search for other values rest.
	SpillsAll bool
}

const defaultCommandBytes = 1 << 20

func (b *Budget) commandBytes() int64 { return b.commandBytesOr(defaultCommandBytes) }

// commandBytesOr does without cmp.Or, whose loop would be a part of each change.
func (b *Budget) commandBytesOr(otherwise int64) int64 {
	if b.CommandBytes == 0 {
		return otherwise
	}
	return b.CommandBytes
}

// journalBytes is the memory that the journal of a savepoint may always take.
func (b *Budget) journalBytes() int64 {
	if b.SpillsAll {
		return 2 * savedBytes
	}
	return b.commandBytesOr(maxJournalBytes)
}

// account counts the memory of the current entry.
type account struct {
	isSpilling  bool  // the content was larger than the pool when the entry began
	isFull      bool  // the pages had all that the budget gives them
	spillsShort bool  // the short values did not fit into it, see minShortBytes
	freeBytes   int64 // of the pool at that time
	grownBytes  int64 // that the entry has allocated, less what it has freed
	pinnedBytes int64 // by which the pinned data have grown; no spill can make up for them
	lackedBytes int64 // by which the content was above the pool at that time
	// overdrawnBytes is positive if, by the measurement of the node, the entry has taken much more than it has counted.
	overdrawnBytes int64
	// settledBytes is grownBytes after the last change of a key.
	settledBytes int64
	// spilledAtBytes is the lowest grownBytes since a tree has spilled.
	spilledAtBytes int64
	// stubbedBytes is the length of the new strings that got a stub at once.
	stubbedBytes int
}

// The memory of a child of a node, and of an element of leaf.large.
const childBytes, largeBytes = 68, 144

// take counts new memory.
func (g *generations) take(bytes int64) {
	d := g.disk
	d.grownBytes += bytes
	if d.isDry && d.space.IsDryRunFull() {
		panic(Miss{})
	}
	d.report(max(0, bytes), 0)
}

// leaveGarbage counts new memory that replaces other memory. Near its limit, the node must collect that in time.
func (g *generations) leaveGarbage(bytes int64) { g.disk.report(0, bytes) }

// report adds up allocations, and tells the node when they are worth a measurement.
func (d *disk) report(newBytes, garbageBytes int64) {
	p := &d.pool
	if p.isFreeing {
		d.reportFreeing(newBytes + garbageBytes)
		return
	}
	p.newBytes += newBytes
	p.garbageBytes += garbageBytes
	if d.budget.Pool != nil && (p.newBytes >= reportedBytes || p.garbageBytes >= reportedGarbageBytes) {
		d.resizePool(d.usedBytes(), max(1, p.newBytes))
		p.newBytes, p.garbageBytes = 0, 0
		d.overdrawnBytes = d.usedBytes() - d.budget.PoolBytes - d.lackedBytes - 2*d.budget.commandBytes()
	}
}

// beginFreeing is called before a spill. That only gives memory back, unless a clone keeps the old pages.
func (s *Space) beginFreeing() {
	s.disk.pool.isFreeing = s.disk.budget.Collect != nil && len(s.clones) == 0
}

func (s *Space) endFreeing() { s.disk.pool.isFreeing = false }

func (d *disk) reportFreeing(garbageBytes int64) {
	d.pool.freeingBytes += garbageBytes
	if d.pool.freeingBytes >= reportedGarbageBytes {
		d.pool.freeingBytes = 0
		d.budget.Collect()
	}
}

// poolUse is what Budget.Pool gets to know.
type poolUse struct {
	usedBytes              int64 // at the beginning of the entry
	newBytes, garbageBytes int64
	isLoading              bool
	keyless                []*Items // see LoadedBytes

	isFreeing    bool  // all that is allocated now replaces other memory, see beginFreeing
	freeingBytes int64 // of such allocations, since the last call
}

// A Space allocates one of these amounts between two reports.
const reportedBytes, reportedGarbageBytes = 256 << 10, 1 << 20

// resizePool never gives the entry more room, because its command may need what GiveWay has freed.
func (d *disk) resizePool(usedBytes, newBytes int64) {
	d.budget.PoolBytes = max(1, d.budget.Pool(usedBytes, newBytes))
	d.freeBytes = min(d.freeBytes, d.unusedBytes()/2)
	if d.pool.isLoading { // no command runs, and one large value may be all the content
		d.freeBytes = d.unusedBytes()
	}
}

func (d *disk) usedBytes() int64 { return d.pool.usedBytes + d.grownBytes }

// unusedBytes returns the part of the pool that the content has left to the cache of Values.
func (d *disk) unusedBytes() int64 { return max(0, d.budget.PoolBytes-d.pool.usedBytes) }

// free counts memory that the Space no longer needs. It stays in use if a clone has it.
func (g *generations) free(made uint64, bytes int64) {
	if !g.frozen(made) {
		g.disk.grownBytes -= bytes
	}
}

// hasNoRoom reports whether a change must spill.
func (d *disk) hasNoRoom() bool {
	b, aboveFreeBytes := &d.budget, d.grownBytes-max(0, d.pinnedBytes)-d.freeBytes
	return d.overdrawnBytes > 0 || b.PoolBytes > 0 && aboveFreeBytes > b.commandBytes() || b.SpillsAll
}

// roomBytes returns what is free in the pool. It is negative if the entry has taken more.
func (a *account) roomBytes() int64 { return a.freeBytes - a.grownBytes }

// hasRoomForClone reports whether the pool has room for reserveClone, and for a copy of each page.
func (d *disk) hasRoomForClone() bool {
	return d.budget.PoolBytes == 0 || !d.isSpilling && d.roomBytes() >= 2*d.usedBytes()
}

// reserveClone keeps new values from taking the room for the copies of keys.
func (d *disk) reserveClone() {
	if d.budget.PoolBytes > 0 && d.hasRoomForClone() {
		d.freeBytes -= d.usedBytes()
	}
}

// hasRoomForJournal reports whether a journal may stay in memory. size and heldBytes are the fields of a span. The
// journal needs twice its size while its slices grow. The old values that the journal holds were in memory before. So
// heldBytes counts only as far as spills cannot keep the entry within its room.
func (d *disk) hasRoomForJournal(size, heldBytes int64) bool {
	lackingBytes := max(0, -d.roomBytes()-d.budget.commandBytes())
	return size+min(heldBytes, lackingBytes) <= d.budget.journalBytes()+max(0, d.roomBytes())/2
}

// openAccount begins the count for the next entry. It returns how much more than its budget the Space has in memory.
func (s *Space) openAccount() (excessBytes int64) {
	d, all := s.disk, s.allTotals()
	d.pool.usedBytes = all.memoryBytes()
	if d.budget.Pool != nil {
		d.resizePool(d.pool.usedBytes, 0)
	}
	if d.budget.Pool == nil || d.pool.usedBytes <= d.budget.PoolBytes {
		s.hand.lackingRounds = 0
	}
	excessBytes, isSpilling := d.excessBytes(&all)
	d.account = account{isSpilling: isSpilling, freeBytes: max(0, -excessBytes)}
	if d.budget.Pool != nil { // the count is an estimate, and no change can spill the earlier ones
		d.freeBytes, d.lackedBytes = d.unusedBytes()/2, max(0, d.pool.usedBytes-d.budget.PoolBytes)
	}
	d.isFull = isSpilling && excessBytes > -2*spillStepBytes // the hand leaves so much free
	hasNoRoomForShort := d.bytesWithShortValues(&all) > d.budget.PoolBytes || s.hand.hasPassedInVain()
	d.spillsShort = isSpilling && hasNoRoomForShort
	return excessBytes
}

func (s *Space) allTotals() (all totals) {
	for _, db := range s.used {
		all.add(&s.databases[db].totals)
	}
	return all
}

// bytesWithShortValues returns the least memory with which no short value has to leave.
func (d *disk) bytesWithShortValues(all *totals) int64 {
	return all.pinnedBytes() + all.shortValues + d.budget.BufferBytes
}

// bufferShare: changed values keep this part of what the keys leave of the pool.
const bufferShare = 16

// excessBytes is negative if the pool has room. isSpilling: the content is larger than the pool.
//
// For each byte by which the content passes SlopeBytes, its values get one byte less. So the cost of a write rises
// slowly. The cache of Values gets that memory, and knows better which values are hot.
func (d *disk) excessBytes(all *totals) (n int64, isSpilling bool) {
	b := &d.budget
	beyondBytes := all.contentBytes() - b.PoolBytes
	switch {
	case b.PoolBytes == 0:
		return 0, false
	case beyondBytes <= 0:
		return beyondBytes - all.cold, false
	case b.SpillsAll:
		return all.contentBytes(), true
	}
	bufferBytes := max(b.BufferBytes, (b.PoolBytes-all.pinnedBytes())/bufferShare)
	onSlopeBytes := 2*max(b.SlopeBytes, b.PoolBytes) - all.contentBytes()
	allowedBytes := max(all.pinnedBytes()+bufferBytes, min(b.PoolBytes, onSlopeBytes))
	if !d.space.hand.hasPassedInVain() {
		allowedBytes = max(allowedBytes, min(b.PoolBytes, d.bytesWithShortValues(all)))
	}
	return all.memoryBytes() - allowedBytes, true
}

// PinnedBytes estimates what cannot leave the memory: keys, stubs and short values. It depends only on the content.
// Many small hashes with fields that expire make it larger than Bytes.
func (s *Space) PinnedBytes() (n int64) {
	for _, db := range s.used {
		n += s.databases[db].totals.pinnedBytes()
	}
	return n
}

// pinnedBytes returns PinnedBytes for the totals of keys.
func (t *totals) pinnedBytes() int64 {
	return t.pinned + t.overhead + t.structure - t.longKeys - t.shortValues
}

// HotBytes estimates what is in the memory of this Space.
func (s *Space) HotBytes() int64 {
	all := s.allTotals()
	return all.memoryBytes()
}

// ColdBytes estimates the part of Bytes that is not in the memory of this Space.
func (s *Space) ColdBytes() (n int64) {
	for _, db := range s.used {
		n += s.databases[db].totals.cold
	}
	return n
}

// spillerOfChange returns a spiller that makes room for many more changes.
func spillerOfChange(d *disk) *spiller {
	return &spiller{space: d.space, leftBytes: d.budget.commandBytes() / 2, sparesFrozen: !d.budget.SpillsAll}
}

// hasGrownSinceSpill keeps a tree from spilling the same leaf after each change, if other values have the room.
func (d *disk) hasGrownSinceSpill() bool {
	d.spilledAtBytes = min(d.spilledAtBytes, d.grownBytes)
	return d.grownBytes-d.spilledAtBytes >= d.budget.commandBytes()/4 || d.budget.SpillsAll
}

// makeRoom spills leaves of a collection if the entry has no room left. It is called after each change of a tree.
// It skips a small collection, because Space.write spills that as a whole.
func (t *tree) makeRoom(g *generations) {
	if d := g.disk; t.mustSpill(d) && d.hasGrownSinceSpill() {
		d.sweepCommand()
		spillerOfChange(d).items(t, g, 0)
		d.spilledAtBytes = d.grownBytes
	}
}

func (t *tree) mustSpill(d *disk) bool {
	return d.hasNoRoom() && !t.isDatabase && !t.neverSpills && !d.isStubSized(t)
}

// makeRoom spills blocks of a Blob if the entry has no room left. It is called after each change of the Blob.
// It skips a Blob of one block, because Space.write spills that as a whole.
func (t *Blob) makeRoom(g *generations) {
	if g.disk.hasNoRoom() && t.length > blockBytes {
		spillerOfChange(g.disk).blocks(t, g)
	}
}

// write stores the record of a key, which a search has found or not.
func (s *Space) write(db int, to route, found bool, place Place, r *Record) {
	t, g := &s.databases[db], &s.generations
	if t.root.count == 0 {
		s.use(db)
	}
	before := t.totals.sizes()
	if s.disk.hasNoRoom() {
		key := outsidePage(r.Key) // it may point into the replaced record
		t.putAt(g, to, found, uint32(place), r)
		position := t.rank(nil, uint32(place), key)
		spillerOfChange(s.disk).records(t, g, position, position+1)
	} else {
		t.putAt(g, to, found, uint32(place), r)
	}
	s.disk.settle(before, t.totals.sizes())
}

// erase removes the record of a key.
func (s *Space) erase(db int, to route) {
	t := &s.databases[db]
	before := t.totals.sizes()
	t.removeAt(&s.generations, to)
	s.disk.settle(before, t.totals.sizes())
}

// sizes are those of a database.
type sizes struct{ pinnedBytes, memoryBytes int64 }

func (t *totals) sizes() sizes { return sizes{t.pinnedBytes(), t.memoryBytes()} }

// settle corrects grownBytes after the change of a key. The change must count at least the memory that the database has
// gained, up to maxStubLength. For example, a collection that was read from a stub was never counted, so the removal of
// its items must not count as freed memory. A value above maxStubLength has counted its parts itself.
func (d *disk) settle(before, after sizes) {
	d.pinnedBytes += after.pinnedBytes - before.pinnedBytes
	gainedBytes := after.memoryBytes - before.memoryBytes
	d.grownBytes = max(d.grownBytes, d.settledBytes+min(gainedBytes, maxStubLength))
	d.settledBytes = d.grownBytes
}
