package fsm

import (
	"crypto/sha1"
	"math"
	"slices"

	"redoubt/fsm/keyspace"
	"redoubt/resp"
)

// The values of keys may be cold: they are on the disk of this node, see package keyspace.
//
// Invariant: no reply, no counted step and no hash depends on that. Any command may wait for a cold value. The
// methods in this file only make such waits rare.

// Types of Config.
type (
	Values  = keyspace.Values
	Address = keyspace.Address
	Budget  = keyspace.Budget
	// ReadError means that a cold value was not readable or was damaged. The node must stop.
	ReadError = keyspace.ReadError
)

// ErrNoRoom means that the Values have no room for a snapshot that is being loaded.
var ErrNoRoom = keyspace.ErrNoRoom

// useValues gives the keyspace the Values of the node.
func (s *Store) useValues() {
	s.code.UseValues(nil, codeBudget())
	if s.config.Values != nil {
		s.space.UseValues(s.config.Values, s.config.Budget)
	}
}

// SpillAfterEntry moves some values out of the memory, if there are too many. Call it after each entry, and Spill soon
// if it returns true.
func (s *Store) SpillAfterEntry() (hasMore bool) { return s.defragmentRest(s.space.SpillAfterEntry()) }

// Spill is SpillAfterEntry with a longer step.
func (s *Store) Spill() (hasMore bool) { return s.defragmentRest(s.space.Spill()) }

// defragmentRest lets the other parts of the state follow a defragmentation of the keys. Clients choose the sizes and
// the lifetimes of these objects too. It reports whether any work is left, here or in the caller.
func (s *Store) defragmentRest(hasMore bool) bool {
	hasBegun := s.space.HasBegunDefrag()
	if hasBegun {
		s.waiters = s.waiters.copied()
		s.users = s.users.Defragmented()
		if s.OpenRounds() == 0 { // the listener has the old ones
			s.deliverUsers(s.users)
		}
		s.compiler.reset() // the next use of a script or library makes new objects
	}
	for _, space := range [...]*keyspace.Space{s.code, s.requests, s.observer.readScripts} {
		if hasBegun {
			space.BeginDefrag()
		}
		hasMore = space.ContinueDefrag() || hasMore
	}
	return hasMore
}

// DefragWaits reports whether Spill needs a moment without views.
func (s *Store) DefragWaits() bool { return s.space.DefragWaits() }

// CannotSpill reports whether the Values have refused the newest Spill, and the memory has no room for another entry.
func (s *Store) CannotSpill() bool { return s.space.CannotSpill() }

// GiveWay moves about so many bytes of values out of the memory, and reports whether there were so many. Call it only
// between entries.
func (s *Store) GiveWay(bytes int64) bool { return s.space.GiveWay(bytes) }

// PinnedBytes estimates what must stay in memory. It is the same on all nodes.
func (s *state) PinnedBytes() int64 { return emptyBytes + s.space.PinnedBytes() + s.borrowedBytes() }

// ColdBytes estimates the part of MemoryBytes that this node has on its disk.
func (s *Store) ColdBytes() int64 { return s.space.ColdBytes() }

// HotBytes estimates what this node has of the keyspace in memory.
func (s *Store) HotBytes() int64 { return s.space.HotBytes() }

// HasColdValues reports whether NoteBatch and NoteEntry are worth their time.
func (s *Store) HasColdValues() bool { return s.space.ColdBytes() > 0 }

// ReadFailure returns the first ReadError of a command, or nil. After one, the Store must not be used any more.
func (s *Store) ReadFailure() error { return s.space.ReadFailure() }

// NoteBatch names the cold values that commands will probably need, for FetchMissing.
func (s *Store) NoteBatch(batch []Command) {
	for block := range slices.Chunk(batch, blockCommands) {
		s.prefetchBlock(block)
		for i := range block {
			s.useHint(i)
			s.noteCommand(&block[i])
		}
	}
}

// NeedsValues reports whether NoteBatch may name a value.
func NeedsValues(batch []Command) bool {
	for i := range batch {
		if c := &batch[i]; c.needsValue() || c.Exec != nil && NeedsValues(c.Exec.Commands) {
			return true
		}
	}
	return false
}

// NoteEntry is NoteBatch for the commands or the effects of an entry. It ignores data of any other kind.
func (s *Store) NoteEntry(entry []byte) {
	if IsEffects(entry) {
		s.eachOperations(entry[effectsHeaderLength:], s.space.NoteEffects)
		return
	}
	r, c := &s.prefetchReader, Command{}
	if r.reset(entry, s.databases()) != nil {
		return
	}
	for r.forget(); ; r.forget() {
		if more, err := r.next(&c); !more || err != nil {
			return
		}
		s.noteCommand(&c)
	}
}

func (s *Store) noteCommand(c *Command) {
	switch spec := c.Spec; {
	case c.Exec != nil:
		for i := range c.Exec.Commands {
			s.noteCommand(&c.Exec.Commands[i])
		}
	case !c.needsValue():
	case spec.FirstKey == 1 && spec.LastKey == 1 && len(spec.KeySpecs) == 1: // the usual case allocates nothing
		s.space.NoteKey(c.DB, c.Args[1])
	default:
		for _, key := range spec.AccessedKeys(c.Args) {
			s.space.NoteKey(c.DB, c.Args[key.At])
		}
	}
}

// needsValue is false for a command that uses only call.peek, call.measureString and call.editKey.
func (c *Command) needsValue() bool {
	return c.Spec != nil && c.Settled == nil && c.Spec.NeedsValue(c.Args)
}

// Missing returns how many values FetchMissing has to read.
func (s *Store) Missing() int { return s.space.Missing() }

// ForgetMissing clears the list of missing values. It reads none of them.
func (s *Store) ForgetMissing() { s.space.ForgetMissing() }

// DropKeys frees the memory of all keys, scripts, waiters and commands, because a snapshot replaces the Store. Its
// views stay valid. Later reads get -LOADING. The Store may have been interrupted.
func (s *Store) DropKeys() {
	old := s.spaces()
	s.createSpaces()
	s.waiters, s.longEntries = &waiters{}, nil
	s.forgetCommands()
	s.lacksKeys = true
	for _, space := range old {
		space.LetGo() // a view refers to it until EndView, which waits for the load
	}
}

// forgetCommands frees all that commands have left, such as their replies and events. The next snapshot may
// need the whole memory. So the function resets all fields, and then restores those that must stay.
func (s *Store) forgetCommands() {
	old, kept := *s, *s.observer
	s.init(old.config, old.state, kept.readScripts, old.room)
	s.maxBulkBytes, s.maxReplyBytes, s.old = old.maxBulkBytes, old.maxReplyBytes, old.old
	s.poll, s.pollScript, s.onKill = old.poll, old.pollScript, old.onKill
	s.settledViews, s.deliveredUsers = old.settledViews, old.deliveredUsers
	s.dryRuns = dryRuns{nextEntries: old.dryRuns.nextEntries, count: old.dryRuns.count}
	o := s.observer
	o.counters, o.accessLog, o.onFailure, o.listener = kept.counters, kept.accessLog, kept.onFailure, kept.listener
	s.room.endAttempt()
}

// LacksKeys reports whether DropKeys was called.
func (s *Store) LacksKeys() bool { return s.lacksKeys }

// FetchMissing begins to read what NoteBatch and NoteEntry have named, and what a read with ReadLimits.MayNotWait has
// lacked. It returns nil if nothing is missing. Any goroutine may call wait. For isUrgent, see Values.
func (s *Store) FetchMissing(isUrgent bool) (wait func()) { return s.space.FetchMissing(isUrgent) }

// The following counts model the member with the least memory, which must play the effects.

// mayBeCold reports whether the data are so large that values must leave the memory while a large command runs.
func (m *meter) mayBeCold() bool { return m.keyBytes > 0 && m.oldAndNewBytes() > 2*m.keyBytes/3 }

// oldAndNewBytes is the memory of the data if nothing is cold. It includes what the entry has deleted or replaced,
// because the undo may keep that.
func (m *meter) oldAndNewBytes() int64 {
	warmBytes, newStates := m.state.space.BytesWithOverhead(), int64(1)
	if m.hasInnerScripts { // the undo of the current script keeps a third version of the data
		newStates = 2
	}
	return max(warmBytes, m.entryDataBytes+min(m.writtenBytes, newStates*warmBytes))
}

// diskCounts say how much garbage a command leaves in the value files.
type diskCounts struct {
	rewrittenBytes int64 // output that replaces cold values
	// The next three fields are about values that are not cold as a whole.
	touchedBytes int64 // the size of those that it has changed
	addedBytes   int64 // their new content
	droppedBytes int64 // the part of that by which the data have not grown

	hotUndoBytes int64 // what the undo of the changes of hot values would write, if these did not stay in memory

	writtenBytes int64 // the new content of all values, also if it was replaced since
	journalBytes int64 // old values that the undo saves

	clonedBytes     int64 // by the current script
	unpaidSteps     int   // of the previous script, see cloneSteps
	hotEndBytes     int64 // for partly changed blocks, see countHotChange
	hotChangedBytes int64 // changed and new parts of large values that were hot
	// hasInnerScripts: the command is a transaction with scripts. The undo of each script may save what the earlier
	// commands have written. The part of that undo that is on the disk may stay until the transaction ends.
	hasInnerScripts bool
	// savedVersion is the newest version of a key before the current script or transaction; 0: none is running.
	savedVersion     uint64
	savedPinnedBytes int64 // the highest PinnedBytes at the beginning of a script or transaction
	savedKeptBytes   int64 // the same for KeptBytes

	firstPinnedBytes, addedPinnedBytes int64 // before and since the first change of a large value
	storedPinnedBytes                  int64 // of the large values that it has stored, see countFlush

	sizeBytes int64 // the rough size of the command, see countSize
}

// hotBytes is how much of its large values stays in memory during a command.
func (m *meter) hotBytes() int64 { return m.keyBytes / 4 }

func (m *meter) garbageBytes() int64 {
	bytes := m.rewrittenBytes + max(0, m.droppedBytes-m.hotBytes())
	if m.touchedBytes > m.hotBytes() { // the limit leaves as much again for the undo
		bytes += m.hotUndoBytes / 2
	}
	return bytes
}

// dropAdded is called after an undo. All new content is garbage then, also a value that the command had not stored yet.
func (m *meter) dropAdded() {
	if m.followsPlan {
		m.addedBytes += max(0, m.commandBytes-m.storedBytes)
		m.droppedBytes = m.addedBytes
	}
}

// searchedBytes is the part of a string in which one step looks for blocks to spill.
const searchedBytes = 64 * keyspace.MaxWholeBytes

// touchedKey identifies a key whose value is counted in meter.touchedBytes. If the key gets another value, the new
// value must count too.
type touchedKey struct {
	db   int
	name [sha1.Size]byte // a name may have megabytes, and clients can find names with the same place
}

func (e *edit) touchedKey() touchedKey { return touchedKey{e.db, sha1.Sum(e.Key)} }

// hotChanges counts the changes of an entry that left no garbage within their command. The next command may spill them.
type hotChanges struct {
	changedBytes int64
	values       map[touchedKey]int64 // their sizes
	valueBytes   int64
}

func (h *hotChanges) add(command *diskCounts, touched map[touchedKey]int64) {
	if command.hotUndoBytes == 0 || command.touchedBytes == 0 {
		return
	}
	if h.values == nil {
		h.values = map[touchedKey]int64{}
	}
	h.changedBytes += command.hotUndoBytes
	h.valueBytes += command.touchedBytes
	for key, bytes := range touched { // the order does not matter
		h.valueBytes -= min(bytes, h.values[key])
		h.values[key] = max(bytes, h.values[key])
	}
}

// garbageBytes counts each value at most once, because a sweep frees what the entry itself has written.
func (h *hotChanges) garbageBytes() int64 { return min(h.changedBytes, h.valueBytes) }

// noteSaved is called at the beginning of a script or transaction that may write.
func (s *executor) noteSaved() {
	m := s.meter
	m.savedVersion, m.savedPinnedBytes = s.version, max(m.savedPinnedBytes, s.space.PinnedBytes())
	m.savedKeptBytes, m.clonedBytes = max(m.savedKeptBytes, s.KeptBytes()), 0
}

// rewrittenPerStep is the number of rewritten bytes that count as one step. Sweeps free their room, but the writes
// still take time.
const rewrittenPerStep = 32

// countedBytes returns the size of r if r is a small value that the current script or transaction has written.
// Otherwise it returns 0. A second write of such a value takes no more room, because a sweep frees the earlier version.
// A value of up to MaxInlineBytes gives 0 too, because the journal copies each version of it.
func (m *meter) countedBytes(r *keyspace.Record) int64 {
	if r.Version <= m.savedVersion || m.savedVersion == 0 || !m.followsPlan {
		return 0
	}
	if bytes := r.ValueBytes(); bytes > keyspace.MaxInlineBytes && bytes <= keyspace.MaxWholeBytes {
		return bytes
	}
	return 0
}

// newBytes returns how much of a value the command has made since it last stored a key.
func (m *meter) newBytes(valueBytes int64) int64 {
	return min(m.commandBytes-m.storedBytes, valueBytes)
}

// countWritten counts what the store of a key may write to the disk. A large value is not the only cause: many values
// of medium size go to the disk too, and so does one value that is made again and again. wasHot is true if the data
// were hot before this store. The value may then be in memory as a whole.
func (e *edit) countWritten(valueBytes int64, wasHot bool) {
	s := e.call.store
	m := s.meter
	newBytes, allBytes := m.newBytes(valueBytes), m.commandBytes-m.storedBytes
	m.storedBytes = m.commandBytes
	m.writtenBytes += newBytes
	switch changesItems := e.existed && !e.HasBytes(); {
	case changesItems && !e.call.hasNewItems: // the undo saves each version of an item, also within one command
		m.countJournal(allBytes)
	case changesItems:
		m.countJournal(newBytes)
	case m.hasInnerScripts && valueBytes > keyspace.MaxInlineBytes:
		m.countJournal(newBytes)
	}
	if e.existed && (e.Kind == keyspace.List || e.Kind == keyspace.Stream) { // their removals count no leaves
		m.countJournal(min(max(0, e.itemsBytes-valueBytes), keyspace.MaxRemovedBytes))
	}
	if e.IsDense() {
		m.countJournal(max(0, valueBytes-e.countedBytes))
		return
	}
	if valueBytes <= keyspace.MaxWholeBytes || !m.followsPlan {
		m.countJournal(min(max(0, valueBytes-e.countedBytes), keyspace.MaxInlineBytes))
		return
	}
	if !m.mayBeCold() {
		m.countHotChange()
		return
	}
	if wasHot { // countTouched counts the rest
		m.hotChangedBytes += max(0, min(allBytes, e.withIndex(valueBytes))-m.hotBytes())
	}
	if e.HasBytes() {
		e.call.count(int(valueBytes / searchedBytes))
	}
	e.countTouched(valueBytes)
	if m.touchedBytes > m.hotBytes() {
		m.rewrittenBytes += e.endBytes(valueBytes, newBytes)
	}
	s.countAdded(newBytes)
}

func (e *edit) countTouched(valueBytes int64) {
	s := e.call.store
	if s.meter.touchedBytes > s.meter.hotBytes() {
		return
	}
	if s.touched == nil {
		s.touched = map[touchedKey]int64{}
	}
	key := e.touchedKey()
	moreBytes := max(0, e.withIndex(valueBytes)-s.touched[key])
	s.meter.touchedBytes += moreBytes
	s.touched[key] += moreBytes
}

// withIndex returns the memory of a value whose items have so many bytes.
func (e *edit) withIndex(valueBytes int64) int64 {
	if e.Kind == keyspace.SortedSet {
		return 2 * valueBytes
	}
	return valueBytes
}

// countAdded counts new content of large values.
func (s *executor) countAdded(bytes int64) {
	m, grownBytes := s.meter, s.space.Bytes()-s.quota.dataBytes-s.quota.grownBytes
	m.addedBytes += max(0, bytes)
	m.droppedBytes = m.addedBytes - max(0, grownBytes)
	m.rewrite(0)
}

// newItems makes r a collection that belongs to no key yet. It spills while it grows, also if no key ever gets it.
func (c *call) newItems(r *keyspace.Record, kind keyspace.Kind) *keyspace.Items {
	c.hasNewItems = true
	return c.store.space.EditItems(r, kind)
}

// countUnstored counts the collections of newItems that no key has got. They are garbage on the disk.
func (s *executor) countUnstored() {
	m := s.meter
	if bytes := m.commandBytes - m.storedBytes; bytes > pageBytes && m.followsPlan && m.mayBeCold() {
		m.storedBytes = m.commandBytes
		s.countAdded(bytes)
	}
}

// The undo keeps a changed large value in memory, even if the command deletes the value later. A rollback restores that
// value before it removes the new keys, so both are in memory at once. Therefore, after the first change of a large
// value, a deletion makes no room for new pinned bytes.

// putCountingPinned puts the record. After the first change of a large value, it counts the new pinned bytes.
func (e *edit) putCountingPinned(valueBytes int64) {
	m, space := e.call.store.meter, e.call.store.space
	isLarge := valueBytes > keyspace.MaxWholeBytes
	if isLarge {
		m.storedPinnedBytes += e.PinnedBytes()
	}
	if m.firstPinnedBytes == 0 {
		if e.isLargeCollection || e.existed && isLarge {
			m.beginPinnedCount()
		}
		e.call.store.putKey(e.db, e.place, &e.Record)
		return
	}
	beforeBytes := space.PinnedBytes()
	e.call.store.putKey(e.db, e.place, &e.Record)
	addedBytes := space.PinnedBytes() - beforeBytes
	switch {
	case isLarge && e.isMoved:
		addedBytes -= e.PinnedBytes()
	case isLarge: // it may replace another one
		addedBytes = max(addedBytes, m.newBytes(valueBytes)/max(1, valueBytes/e.PinnedBytes()))
	}
	m.countPinned(addedBytes)
}

// countFlush is called with what a flush frees. The journal saves all of it, also values that are new. The undo may
// build all values again, and the changed ones are still in memory then.
func (m *meter) countFlush(bytes, pinnedBytes int64) {
	m.countJournal(min(bytes, m.writtenBytes))
	if m.firstPinnedBytes > 0 {
		m.countPinned(min(pinnedBytes, m.storedPinnedBytes))
	}
}

// beginPinnedCount is called before the key of a changed large value is stored or removed.
func (m *meter) beginPinnedCount() {
	if m.followsPlan && m.firstPinnedBytes == 0 {
		m.firstPinnedBytes = m.state.space.PinnedBytes()
	}
}

func (m *meter) countPinned(bytes int64) {
	m.addedPinnedBytes += max(0, bytes)
	if m.addedPinnedBytes > max(m.maxPinnedBytes-m.firstPinnedBytes, minPartBytes) {
		panic(overLimit(resp.ErrTooMuchMemory))
	}
}

// pageBytes is about the size of a leaf of a collection.
const pageBytes = 4 << 10

// endBytes returns what a change at the ends of a large value may write again. The keyspace counts all other changes.
func (e *edit) endBytes(valueBytes, newBytes int64) int64 {
	switch {
	case e.HasBytes(): // the change may have filled the block at the old end
		return max(valueBytes%keyspace.MaxWholeBytes, (valueBytes-newBytes)%keyspace.MaxWholeBytes)
	case e.Kind == keyspace.List:
		return pageBytes
	}
	return 0
}

// CountRewrite implements keyspace.Meter.
func (m *meter) CountRewrite(r keyspace.Rewrite) {
	m.keepHot(r.ValueBytes)
	switch {
	case m.keyBytes == 0 || max(r.ValueBytes, m.touchedBytes) <= m.hotBytes():
		if r.ValueBytes > keyspace.MaxWholeBytes {
			m.hotUndoBytes += r.MostBytes
		}
	case m.touchedBytes > 0 && r.ValueBytes <= keyspace.MaxWholeBytes: // edit.put counts it
	default:
		if !m.onlyCounts { // it may be undone; the limit leaves as much again for that
			r.MostBytes = max(r.MostBytes, r.UndoBytes/2)
		}
		m.rewrite(r.MostBytes + 2*r.ItemsBytes)
	}
	if m.largeBytes > 0 && m.mayBeCold() {
		m.countSize(r.MostBytes)
	}
}

// keepHot keeps the changed values in memory if their changes count no garbage on the disk. It asks the node for that
// memory. If other values fill the memory of this node, the command is undone, the other values are spilled, and the
// command runs again.
func (m *meter) keepHot(valueBytes int64) {
	if m.keyBytes == 0 || !m.state.space.SpillsParts() {
		return
	}
	space, valueBytes := m.state.space, max(valueBytes, m.touchedBytes)
	switch {
	case !m.mayBeCold():
		valueBytes = space.Bytes()
	case valueBytes > m.hotBytes():
		space.StopKeepingParts()
		return
	}
	if space.KeepParts(valueBytes) { // first, because the undo changes the same parts
		m.room.take(int(valueBytes))
	}
}

// countHotChange estimates the changed and new parts of large values while no value may be cold.
func (m *meter) countHotChange() {
	m.hotEndBytes += 2 * keyspace.MaxWholeBytes
	changedBytes := m.writtenBytes + m.rewrittenBytes + m.hotUndoBytes + m.hotEndBytes
	if changedBytes > max(m.hotChangedBytes, longBytes) {
		valueBytes := m.oldAndNewBytes() - m.state.space.PinnedBytes()
		m.hotChangedBytes = max(m.hotChangedBytes, min(changedBytes, valueBytes))
	}
}

// unspillableBytes returns memory that takes the room of keys until the command ends. It has two parts. One is the
// values that keepHot has kept beyond hotBytes. The other is the removed code and users, which the undo still holds.
func (m *meter) unspillableBytes() int64 {
	hotBytes := m.hotChangedBytes + min(m.touchedBytes-m.hotBytes(), 0)
	hotBytes = max(0, hotBytes-m.storedBytes) // the current command counts what it has stored itself
	return hotBytes + max(0, m.savedKeptBytes-m.state.KeptBytes())
}

// keepHotForUndo keeps the changed values in memory during an undo, if the disk has no room for all that the undo would
// write. The command was allowed to make so many changes only because the values were in memory.
func (m *meter) keepHotForUndo() {
	if m.keyBytes > 0 && m.hotUndoBytes > 2*m.maxRewrittenBytes {
		m.state.space.KeepPartsForUndo(m.hotBytes())
	}
}

// rewrite counts bytes that replace cold values, and ends a command that leaves too much garbage on the disk. The
// garbage needs a limit because it stays for a while. Only a snapshot frees the values of earlier entries, and no
// snapshot can be taken within an entry. Within a single command, a sweep frees only leaves of collections.
func (m *meter) rewrite(bytes int64) {
	m.rewrittenBytes += bytes
	if m.garbageBytes() > m.maxRewrittenBytes && m.maxRewrittenBytes > 0 && m.mayBeCold() {
		panic(overLimit(resp.ErrNoRoomForRewrites))
	}
}

// countUndo counts bytes that only the undo writes, such as the name of a key. They go to the disk whether the data are
// cold or not. A later deletion may write them again; the limit of rewrite leaves room for that.
func (m *meter) countUndo(bytes int64) {
	if m.followsPlan {
		m.rewrite(bytes)
		m.countJournal(2 * bytes)
	}
}

// countJournal counts old values that the undo saves. They go to the disk as soon as the memory has no room for a
// second copy of the data. That happens long before any value is cold.
func (m *meter) countJournal(bytes int64) {
	m.journalBytes += bytes
	m.countSize(bytes)
	if m.journalBytes <= m.hotBytes() || !m.followsPlan || m.onlyCounts {
		return
	}
	roomBytes, usedBytes := int64(m.state.settings[maxRewrite]), m.journalBytes
	if m.mayBeCold() { // the garbage and the new data share that room, but leave a quarter of it
		grownBytes := max(0, m.state.space.Bytes()-m.entryDataBytes)
		usedBytes += m.garbageBytes() + min(grownBytes, roomBytes*3/2)
	}
	if roomBytes > 0 && usedBytes > 2*roomBytes {
		panic(overLimit(resp.ErrNoRoomForRewrites))
	}
}

// MaxSpilledBytes estimates the most that the next entry adds to the value files: its quota, and then one command that
// rewrites values and is undone, or that adds data up to the limit.
func (s *Store) MaxSpilledBytes() int64 {
	dataBytes := min(s.settings.dataCapacityBytes(), math.MaxInt64/4)
	rewrittenBytes := lowerLimit(dataBytes, int64(s.settings[maxRewrite]))
	newBytes := dataBytes + s.clientBytes() - s.space.Bytes()
	return quotaBytes + max(2*rewrittenBytes, newBytes)
}

// countDecoding counts the lookup of a collection that may be cold as a whole.
func (c *call) countDecoding(r *keyspace.Record) {
	const itemsPerStep = 4
	c.store.meter.CountIfCold(r.DecodedItems() / itemsPerStep)
}

// CountIfCold implements keyspace.Meter.
func (m *meter) CountIfCold(steps int) {
	if steps > keySteps && m.followsPlan && m.mayBeCold() {
		m.Count(steps, 0)
	}
}

// CountClone implements keyspace.Meter.
func (m *meter) CountClone(valueBytes int64) { m.clonedBytes += valueBytes }

// cloneSteps returns the cost of the collections that the last script has cloned for its undo. The journal may write
// large clones to the disk, once for each script of a transaction. The next script pays for that. So a single script
// costs the same as outside of a transaction.
func (m *meter) cloneSteps() int {
	const bytesPerStep = 64
	if m.clonedBytes <= m.keyBytes/32 || !m.followsPlan || m.oldAndNewBytes() < m.keyBytes/4 {
		return 0
	}
	return int(min(m.clonedBytes, m.keyBytes, m.oldAndNewBytes()) / bytesPerStep)
}

// CountSearch implements keyspace.Meter. If a value is larger than the heap, most searches in the value read the disk.
// CountSearch charges only the price of a quick disk read, because the search may also hit a hot leaf. A command that
// is not logged pays nothing, because it delays no other client.
func (m *meter) CountSearch(valueBytes int64) {
	const readSteps = 300
	if m.followsPlan && !m.isLocal && valueBytes > 2*m.keyBytes {
		m.Count(readSteps, 0)
	}
}
