package fsm

import (
	"cmp"
	"math"
	"unsafe"

	"redoubt/fsm/command"
	"redoubt/fsm/keyspace"
	luanumber "redoubt/fsm/script/number"
	"redoubt/internal/bigbytes"
	"redoubt/resp"
)

// meters bound the time and the memory of one entry.
type meters struct {
	writes  meter // the current logged command
	waiters meter // the commands of waiting clients that the entry serves
}

// taken returns numbers that grow with the work of the entry.
func (m *meters) taken() usage {
	w := &m.writes
	return usage{
		steps: w.progress() + m.waiters.progress(),
		bytes: w.longReply.bytes - w.replyBytes + w.events.long.bytes - w.events.bytes,
	}
}

const (
	// entryFreeBytes is the memory that the writes of an entry may always take. So a client can
	// delete data however full the memory is.
	entryFreeBytes = 64 << 10
	// minSpareBytes is the least memory beyond maxmemory that commands and replies may take, if the nodes have it.
	minSpareBytes = 64 << 20
	// minBoundBytes is the least of any limit that follows the memory.
	minBoundBytes = 8 << 20
	// longReadFactor is how many times more steps than an entry a batch of reads may take. It
	// runs on a view and delays no writes.
	longReadFactor = 10
)

// clientBytes returns the memory that every node has for replies, or 0 if that is not known.
func (s *state) clientBytes() int64 { return s.settings.leastPlan().MaxClientBytes() }

// capacityBytes is clientBytes, or less if the nodes have a low maxmemory.
func (s *state) capacityBytes() int64 {
	return lowerLimit(s.settings.dataCapacityBytes(), s.clientBytes())
}

// dataCapacityBytes returns how much data every node can hold, or 0 if that is not known.
func (s *Settings) dataCapacityBytes() int64 {
	return min(max(s.MaxMemoryBytes(), s.MaxMemoryOfNodes()), math.MaxInt64/2)
}

// ArgumentBytes is what a decoded argument counts besides its content.
const ArgumentBytes = 40

// leastSpareBytes returns minSpareBytes, or less for nodes with little memory for their clients.
func leastSpareBytes(clientBytes int64) int64 {
	return max(lowerLimit(minSpareBytes, clientBytes), minBoundBytes)
}

// scriptMemoryBytes returns script-max-memory. With auto it is half of maxmemory, from 64 to 512 MB, but at most half
// of the memory for clients.
func (s *state) scriptMemoryBytes() int64 { return s.settings.scriptMemoryBytes(s.clientBytes()) }

func (s *Settings) scriptMemoryBytes(clientBytes int64) int64 {
	if bytes := int64(s[scriptMaxMemory]); bytes != automatic {
		return bytes
	}
	bytes := min(max(cmp.Or(s.dataCapacityBytes(), math.MaxInt64)/2, minSpareBytes), DefaultMaxBulkBytes)
	return max(lowerLimit(bytes, clientBytes/2), minBoundBytes)
}

// scriptVariableBytes returns the limit for the variables of a script, and what it takes from the memory of its
// command.
func (s *executor) scriptVariableBytes() (limitBytes, reservedBytes int64) {
	limitBytes = s.scriptMemoryBytes()
	if !s.followsPlan() {
		return limitBytes, 0
	}
	reservedBytes = min(limitBytes, s.meter.planOf(&s.state).MaxScriptBytes())
	if int64(s.settings[scriptMaxMemory]) == automatic {
		limitBytes = min(reservedBytes, s.meter.bytesLeftForScript())
	}
	return limitBytes, reservedBytes
}

// bytesLeftForScript returns what variables may count in the memory that the commands so far have not used.
func (m *meter) bytesLeftForScript() int64 {
	if m.memoryBytes()+m.outerBytes <= entryFreeBytes || m.onlyCounts {
		return math.MaxInt64
	}
	return max(m.plannedBytes()/scriptCopies, minPartBytes/4)
}

// keptBytes returns the memory that commands have left behind, and that does not count as data.
func (s *state) keptBytes() int64 {
	return s.waitersBytes() + s.waiters.servedBytes() + s.code.Bytes() + s.requests.Bytes() + s.stalledEntryBytes()
}

// borrowedBytes returns the memory that waiters, scripts, users and the like take from the share of the keys. They were
// allowed to take that memory while there were few keys, or while the members had more memory. Nothing frees the memory
// when the keys grow or a smaller member joins. So it counts as pinned.
func (s *state) borrowedBytes() int64 {
	return s.borrowedKeptBytes() + s.borrowedUserBytes() + s.indexes.MemoryBytes()
}

func (s *state) borrowedUserBytes() int64 {
	bytes := s.users.MemoryBytes()
	if bytes <= minPartBytes/4 || !s.followsPlan() { // each plan has room for so many
		return 0
	}
	return max(0, bytes-s.settings.leastPlan().MaxUserBytes())
}

func (s *state) borrowedKeptBytes() int64 {
	keptBytes := s.keptBytes()
	if keptBytes <= minPartBytes || !s.followsPlan() {
		return 0
	}
	return max(0, keptBytes-s.settings.leastPlan().MaxCommandBytes()/2)
}

// KeptBytes estimates what a snapshot has besides the keys: blocked clients, scripts, users, replies of
// REDOUBT ONCE, and stalled long entries.
func (s *state) KeptBytes() int64 { return s.keptBytes() + s.users.MemoryBytes() }

func (s *state) waitersBytes() int64 { return int64(s.waiters.bytes + s.waiters.extraBytes) }

// bound returns the limit for one part of keptBytes. Without a plan it is a part of the capacity.
func (s *state) bound(maxBytes, divisor int64) int64 {
	if s.followsPlan() {
		return min(maxBytes, s.plan().MaxKeptBytes())
	}
	capacity := s.capacityBytes()
	if capacity == 0 {
		return maxBytes
	}
	return min(maxBytes, max(capacity/divisor, minBoundBytes))
}

// storedBound lowers a limit when the disk is short. It applies to things that each snapshot contains and that no
// deletion of keys frees, such as scripts and users. These things stay while the data grow to maxmemory. So storedBound
// counts only the room that will be left after that growth. If no room will be left, each limit is a sixteenth of
// maxmemory, between 1 and 4 MB.
func (s *state) storedBound(maxBytes int64) int64 {
	roomBytes := int64(s.settings[maxRewrite]) // about a quarter of the free space
	if roomBytes == 0 || !s.followsPlan() {
		return maxBytes
	}
	capacityBytes := s.settings.dataCapacityBytes()
	mostBytes := min(capacityBytes, cmp.Or(int64(s.settings[maxOnDisk]), capacityBytes))
	growthBytes := max(0, mostBytes-s.space.Bytes()) // the disk gets them twice
	leastBytes := max(lowerLimit(minPartBytes, capacityBytes/16), minPartBytes/4)
	return min(maxBytes, max((roomBytes-growthBytes/2)/4, leastBytes))
}

// compiledBound limits the programs that stay compiled. A command that finds no room drops them.
func (s *state) compiledBound() int64 {
	if s.settings.MaxPinnedBytes() == 0 {
		return math.MaxInt64
	}
	return s.plan().MaxScriptBytes()
}

func (s *state) waitersBound() int64   { return s.bound(s.storedBound(maxWaitersBytes), 2) }
func (s *state) requestsBound() int64  { return s.bound(s.storedBound(maxOnceBytes), 4) }
func (s *state) codeBound() int64      { return s.bound(s.storedBound(maxCodeBytes), 4) }
func (s *state) librariesBound() int64 { return s.bound(maxLibraryBytes, 4) }

// loadBound limits what a new library allocates while it loads; 0: no limit. Garbage counts too, because the gaps that
// it leaves in the heap stay as long as the library. The bound assumes that the keys are at their limit, because a
// later load of the same library must not fail.
func (s *state) loadBound() int64 {
	const maxBytes = 24 << 20
	if !s.followsPlan() {
		return maxBytes
	}
	return min(maxBytes, s.settings.leastPlan().MaxCommandBytes()/2)
}

// usersBound limits the memory of the users. It assumes that the keys are at their limit, because users stay when the
// keys grow.
func (s *state) usersBound() int64 { return s.storedBound(s.settings.leastPlan().MaxUserBytes()) }

func (s *state) maxSteps() int64 {
	return int64(max(s.settings[commandMaxSteps], 2*s.settings[scriptMaxSteps]))
}

// newMeter returns a meter with the limits of one entry. They depend only on settings in the log.
func (s *executor) newMeter() (m meter) {
	s.renew(&m)
	return m
}

// unusedMeter is a new meter, with all that its limits follow from. Each command needs one, and settings seldom change.
type unusedMeter struct {
	meter
	settings      Settings
	maxReplyBytes int
}

// renew is newMeter without a second copy.
func (s *executor) renew(m *meter) {
	u := &s.unusedMeter
	if u.maxReplyBytes != s.maxReplyBytes || u.settings != s.settings {
		*u = unusedMeter{s.meterFromSettings(), s.settings, s.maxReplyBytes}
	}
	*m = u.meter
	m.poll, m.room, m.state = s.poll, s.room, &s.state
	if m.followsPlan {
		m.entryDataBytes = s.quota.dataBytes
	}
}

func (s *executor) meterFromSettings() meter {
	m := meter{isOn: true, maxBytes: math.MaxInt64, maxPartBytes: math.MaxInt64}
	m.steps = s.maxSteps()
	m.freeBytes, m.replyBytes = entryFreeBytes, int64(s.maxReplyBytes)
	if s.settings.hasLimit() {
		s.limitMemory(&m)
	}
	m.events = eventMeter{
		isOn: true, bytes: m.replyBytes + min(s.scriptMemoryBytes(), math.MaxInt64/2),
		long: longest{maxBytes: int64(s.maxReplyBytes)},
	}
	return m
}

func (s *executor) limitMemory(m *meter) {
	dataBytes, clientBytes := s.settings.dataCapacityBytes(), s.clientBytes()
	capacity, leastSpare := lowerLimit(dataBytes, clientBytes), leastSpareBytes(clientBytes)
	spare := max(capacity/2, leastSpare)
	m.replyBytes = min(m.replyBytes, spare)
	if s.settings.MaxMemoryBytes() > 0 {
		m.maxBytes = dataBytes + spare
	}
	// A node closes a client with a longer reply.
	m.maxPartBytes = max(capacity, leastSpare)
	m.longReply.maxBytes = min(m.maxPartBytes+replyHeadBytes, int64(s.maxReplyBytes)) - m.replyBytes
	m.keyBytes, m.maxRewrittenBytes = s.settings.MaxPinnedBytes(), lowerLimit(dataBytes, int64(s.settings[maxRewrite]))
	if s.followsPlan() {
		m.followsPlan, m.maxPinnedBytes = true, m.keyBytes+keyOvershootBytes(m.keyBytes)
	}
}

// noMeter returns a meter without limits.
func noMeter() meter { return meter{meterCounts: meterCounts{steps: math.MaxInt64}} }

// resetMeters gives a new entry its limits.
func (s *executor) resetMeters() {
	s.renew(&s.meters.writes)
	s.meters.waiters = s.meters.writes
	s.meters.waiters.replyBytes -= int64(s.waiters.replyBytes)
}

// metered calls work while m counts. If work passes a limit or panics, metered returns the text of
// an error. Then the caller must undo the changes of work.
func (s *executor) metered(m *meter, work func()) (errText string) {
	outer := s.beginMetering(m)
	defer func() { errText = s.endMetering(outer, recover()) }()
	work()
	return ""
}

// outerWork is what metered work has interrupted.
type outerWork struct {
	meter       currentMeter
	within      int
	wasScripted bool
}

func (s *executor) beginMetering(m *meter) outerWork {
	outer := outerWork{s.meter, s.within, s.host.call != nil}
	s.meter = currentMeter{m}
	m.beginCommand()
	s.space.SetMeter(&s.meter)
	return outer
}

// endMetering must be deferred, and get the result of recover.
func (s *executor) endMetering(outer outerWork, cause any) (errText string) {
	m := s.meter.meter
	s.meter, s.within = outer.meter, outer.within
	switch p := cause.(type) {
	case nil:
	case overLimit:
		errText = string(p)
	case keyspace.Miss:
		m.steps, errText = -1, resp.ErrTooManySteps // it ends an attempt in the same way, see readPart
		s.host.hasMissed = outer.meter.isLocal
	case noRoom:
		if outer.meter.isOn { // only a whole command runs again
			panic(p)
		}
		errText, s.host.call, s.host.reply = errNoRoom, nil, nil
		s.compiler.reset()
	case ReadError: // to go on would make this node differ
		errText = s.interrupt(m, p, resp.ErrStopping)
	case Interruption:
		errText = s.interrupt(m, p, string(p))
	default:
		s.observer.failed(s.call.spec, p)
		errText, s.host.call = resp.ErrCommandFailed, nil
		s.compiler.reset()
	}
	if s.host.call != nil && !outer.wasScripted { // the panic has ended a script, which may have changed its library
		s.host.call = nil
		s.compiler.reset()
	}
	return errText
}

// interrupt returns errText for a read of this node. In a logged command the panic goes on.
func (s *executor) interrupt(m *meter, cause any, errText string) string {
	s.isInterrupted = !m.isLocal
	if s.isInterrupted {
		panic(cause)
	}
	s.host.call = nil
	s.compiler.reset()
	return errText
}

// withoutLimits runs work with the meter off, and undoes it if it meets a bug. Use it for work that bounds itself and
// has no client who could get an error, such as eviction.
func (s *executor) withoutLimits(work func()) {
	var before savepoint
	m := noMeter()
	s.save(&before)
	s.call.spec = nil
	s.keepUnless(&before, s.metered(&m, work) != "")
}

// meter counts the work and the memory of commands. It ends a command that passes a limit: it
// panics with an overLimit. So no loop has to check for the end.
//
// Most work is counted in a few places: arguments in invoke, keys in lookup and edit, items in
// package keyspace, and replies in call.go. A command counts only what it computes beyond that.
// The tests in cost_test.go measure all commands.
//
// Only the leader counts for writes, so any release may change the counts. The meter is off
// only for work that no client has asked for, such as expiry.
type meter struct {
	meterCounts
	isOn           bool
	isLocal        bool   // it counts a read that only this node executes
	repliesAreFree bool   // copying values into the replies takes no steps
	onlyCounts     bool   // the current command runs to its end, see Spec.Trims
	followsPlan    bool   // the memory plan limits the command
	poll           func() // lets others end a long command; it may be nil
	room           *room
	state          *state

	maxBytes          int64 // for the data and commandBytes together
	maxPartBytes      int64 // for one allocation, so that no value is longer than a reply
	maxAttemptBytes   int64 // for one allocation, see ReadLimits.Steps; 0: no limit
	keyBytes          int64 // Settings.MaxPinnedBytes
	maxPinnedBytes    int64 // keyBytes, and what commands may add to that; 0: no limit
	maxRewrittenBytes int64
	largeBytes        int64 // see countSize; 0: no limit
	entryDataBytes    int64 // of the data when the entry began; 0 without followsPlan
}

// meterCounts are the numbers of a meter that a command changes: its steps, its memory and its output.
type meterCounts struct {
	steps       int64 // that may still be taken
	lentSteps   int64 // the sum of all lendSteps
	filledBytes int64 // of all replies and copies, see executor.longestServedBytes

	commandBytes int64 // that the current command has allocated
	storedBytes  int64 // commandBytes when it last stored a key
	heldBytes    int64 // of the values that it has read, see call.allocate
	outerBytes   int64 // of its transaction, of the script that has called it, or of the write that serves it
	freeBytes    int64 // that commands may still take before maxBytes applies

	compiledBytes int64 // of compiled code, which stays until the transaction ends

	replyBytes   int64 // that may still be replied
	repliedBytes int64
	longestBytes int64 // of the replied values; it counts once, so a full node can pop all that it has taken
	longReply    longest
	events       eventMeter
	undoneScript string // the error of a script that has passed a limit, or ""
	diskCounts
}

// beginCommand is called for each command of a transaction too. What the earlier ones have kept is data now.
func (c *meterCounts) beginCommand() { c.commandBytes, c.storedBytes, c.heldBytes = 0, 0, 0 }

// replyCopies: the buffer of a reply is copied when it grows.
const replyCopies = 2

// memoryBytes returns all memory of the command. The output of a transaction or script stays until its end.
func (c *meterCounts) memoryBytes() int64 { return c.commandBytes + c.heldBytes + c.resultBytes() }

// resultBytes returns the part of memoryBytes that stays when the command has ended.
func (c *meterCounts) resultBytes() int64 {
	replyBytes := replyCopies*c.repliedBytes - c.longestBytes
	return c.compiledBytes + replyBytes + c.events.emittedBytes
}

// longest tracks the longest single value in the replies, or in the events. That one value does not count towards the
// limit for replies or events. So a command can always pop or move one value. For example, LPOP can reply an element of
// 100 MB although the limit for replies is 64 MB.
type longest struct{ bytes, maxBytes int64 }

// grow notes a value, and returns by how much the limit rises.
func (l *longest) grow(bytes int64) (more int64) {
	more = max(0, min(bytes, l.maxBytes)-l.bytes)
	l.bytes += more
	return more
}

// currentMeter is the meter that counts at the moment.
type currentMeter struct{ *meter }

// unmetered is the current meter of a new executor.
func unmetered() currentMeter { return currentMeter{new(noMeter())} }

// overLimit is the error reply for a command that has passed a limit.
type overLimit string

const (
	copiedBytes      = 256 // the bytes that one step copies or compares
	hashedBytes      = 32  // the bytes of a key for which one step computes the slot and the hash
	keySteps         = 2   // the cost of finding a key
	recordWriteSteps = 5   // the cost of writing a record and of undoing the write
	doubleSteps      = 4   // the cost of printing a floating-point number
)

// These are powers of two.
const (
	lookSteps = 1 << 13 // the work between two looks at the heap; a step may leave hundreds of bytes of garbage
	pollSteps = 1 << 16 // the work between two calls of executor.poll
)

// Count implements keyspace.Meter.
func (m *meter) Count(steps, bytes int) {
	if !m.isOn {
		return
	}
	before := m.steps
	m.steps -= int64(steps)
	if crossed := uint64(before ^ m.steps); crossed >= pollSteps {
		m.room.ask()
		if m.poll != nil {
			m.poll()
		}
	} else if crossed >= lookSteps {
		m.room.look()
	}
	if m.steps < 0 && !m.onlyCounts {
		panic(overLimit(resp.ErrTooManySteps))
	}
	if bytes > 0 && !m.onlyCounts {
		m.take(bytes)
	}
	m.countSize(int64(bytes + steps*sizeOfStep))
}

func (m *meter) take(bytes int) {
	if int64(bytes) > m.freeBytes && bytes > m.allowedBytes() {
		panic(overLimit(resp.ErrTooMuchMemory))
	}
	m.freeBytes -= int64(bytes)
	m.commandBytes += int64(bytes)
	m.announce(bytes)
}

// checkMemory ends a command that has more memory than the plan gives it.
func (m *meter) checkMemory() {
	if m.memoryBytes() > entryFreeBytes && m.followsPlan && !m.onlyCounts && m.plannedBytes() < 0 {
		panic(overLimit(resp.ErrTooMuchMemory))
	}
}

// planOf is state.plan for the current command. Deleted keys still count, because the undo may keep them.
func (m *meter) planOf(s *state) MemoryPlan {
	pinnedBytes := max(s.space.PinnedBytes(), m.savedPinnedBytes, m.firstPinnedBytes+m.addedPinnedBytes)
	return s.settings.leastPlan().WithKeys(pinnedBytes + s.borrowedBytes() + m.unspillableBytes())
}

// plannedBytes returns how much more memory the plan has for the command.
func (m *meter) plannedBytes() int64 {
	plan := m.planOf(m.state)
	maxBytes := plan.MaxCommandBytes()
	keptBytes := min(m.state.keptBytes()-m.state.borrowedKeptBytes(), maxBytes/2)
	keptBytes += min(m.state.users.MemoryBytes(), plan.MaxUserBytes())
	return maxBytes - keptBytes - m.outerBytes - m.memoryBytes()
}

// longBytes is the least buffer of a reply whose growth is planned.
const longBytes = 1 << 20

// announce is called before an allocation.
func (m *meter) announce(bytes int) {
	if m.maxAttemptBytes > 0 && int64(bytes) > m.maxAttemptBytes {
		m.steps = -1
		panic(overLimit(resp.ErrTooManySteps))
	}
	m.room.take(bytes)
}

// MakeRoom implements keyspace.Meter.
func (m *meter) MakeRoom(bytes int) { m.room.take(bytes) }

// allowedBytes returns how much more memory the current command may take.
func (m *meter) allowedBytes() int {
	if !m.isOn {
		return math.MaxInt
	}
	return int(min(max(0, m.freeBytes, m.spareBytes()), m.maxPartBytes, math.MaxInt))
}

// spareBytes returns the memory that the limits leave besides the data and the command.
func (m *meter) spareBytes() int64 {
	spare := m.maxBytes - m.state.space.Bytes() - m.commandBytes
	switch {
	case !m.followsPlan:
		return spare
	case m.state.space.PinnedBytes()+m.state.borrowedBytes()+m.unspillableBytes() > m.maxPinnedBytes:
		return 0
	}
	return min(spare, m.plannedBytes())
}

// progress returns a number that grows with the work. It counts lent steps as taken.
func (m *meter) progress() int64 { return m.lentSteps - m.steps }

// reserve is a part of each limit of a meter, which a command leaves for its end.
type reserve struct{ steps, replyBytes, eventBytes, memoryBytes int64 }

// newReserve returns an eighth of what is left. The reply also stays within an eighth of the capacity, because
// by default the replies of all clients may take no more than the whole.
func (s *executor) newReserve() reserve {
	m := s.meter
	r := reserve{m.steps / 8, m.replyBytes / 8, m.events.bytes / 8, int64(m.allowedBytes() / 8)}
	if s.settings.hasLimit() {
		r.replyBytes = max(r.replyBytes, m.replyBytes-s.capacityBytes()/8)
	}
	return r
}

// keeps reports whether the reserve is still there after a reply of this length.
func (m *meter) keeps(r reserve, replyBytes int) bool {
	if m.followsPlan && m.plannedBytes()-replyCopies*int64(replyBytes) < r.memoryBytes {
		return false
	}
	if m.followsPlan && m.maxRewrittenBytes > 0 && m.garbageBytes() > m.maxRewrittenBytes/4 && m.mayBeCold() {
		return false // the remaining streams need the rest: the command changes a page in each
	}
	return m.steps >= r.steps && m.replyBytes-int64(replyBytes) >= r.replyBytes &&
		m.events.bytes >= r.eventBytes && int64(m.allowedBytes()) >= r.memoryBytes
}

// isUsedUp reports whether a command has passed the limit of steps, of replies or of events.
func (m *meter) isUsedUp() bool {
	return m.isOn && (m.steps < 0 || m.replyBytes < 0 || m.events.bytes < 0)
}

// count counts steps that the command is about to take.
func (c *call) count(steps int) { c.store.meter.Count(steps, 0) }

// poll lets others end a command that has counted its steps in advance, see Store.OnPoll.
func (c *call) poll() {
	poll := c.store.meter.poll
	if c.isScripted() {
		poll = c.store.pollScript
	}
	if poll != nil {
		poll()
	}
}

// countBytes counts bytes that the command is about to read.
func (c *call) countBytes(n int) { c.count(n / copiedBytes) }

// countMemory counts memory that the command is about to allocate and fill.
func (c *call) countMemory(bytes int) {
	c.store.meter.Count(2*bytes/copiedBytes, bytes)
	c.store.meter.filledBytes += int64(bytes)
}

// allocate counts memory that the command keeps until its end, and asks for room. Unlike countMemory it counts only
// for the plan.
func (c *call) allocate(bytes int) {
	c.store.meter.hold(bytes)
	c.store.meter.room.take(bytes)
}

// borrow is allocate for memory that the command needs only for a moment.
func (c *call) borrow(bytes int) { c.store.meter.Borrow(bytes) }

// Borrow implements keyspace.Meter.
func (m *meter) Borrow(bytes int) {
	m.hold(bytes)
	m.room.take(bytes)
	m.hold(-bytes)
}

// copied returns text unchanged, and counts the copies that the command is about to make of it. The text is usually
// short: a number, a name, or an argument that an error quotes. Only a long text is counted.
func (c *call) copied(text []byte) []byte {
	const copies = 6
	if len(text) > entryFreeBytes {
		c.borrow(copies * len(text))
	}
	return text
}

func (m *meter) hold(bytes int) {
	m.heldBytes += int64(bytes)
	m.checkMemory()
}

// collect is append for a list that grows with the data. It counts the growth, and not the sizes of Go's allocator.
func collect[T any](c *call, list []T, item T) []T {
	if len(list) == cap(list) {
		c.store.meter.hold(growthOf(list) * collectedBytes)
	}
	return appendWithRoom(c, list, item)
}

// appendWithRoom is collect for items that the command has counted already.
func appendWithRoom[T any](c *call, list []T, item T) []T {
	return append(withRoomFor(list, 1, c.store.meter.room), item)
}

// withRoomFor returns list with a capacity for n more items. It asks for the memory of a longer one.
func withRoomFor[T any](list []T, n int, room *room) []T {
	if len(list)+n <= cap(list) {
		return list
	}
	var item T
	capacity := len(list) + max(n, growthOf(list))
	room.take(capacity * int(unsafe.Sizeof(item)))
	return append(make([]T, 0, capacity), list...)
}

func growthOf[T any](list []T) int { return max(len(list)/2, 8) }

// askForKeyLists is called before the table of commands finds the keys among args. It makes two lists of them,
// and one may grow on the way.
func (s *executor) askForKeyLists(args [][]byte) { s.room.take(3 * len(args) * sliceHeaderBytes) }

// maxBatchBytes bounds the names that work without a limit collects at a time.
const maxBatchBytes = 1 << 20

// collectedBytes is the count for an item of collect. The size of a type may differ between versions.
const collectedBytes = 24

// openedBytes is about the memory for each key that a command has open.
const openedBytes = 256

// sliceHeaderBytes is the memory of a slice without its content.
const sliceHeaderBytes = 24

// countKey counts the search for a key.
func (c *call) countKey(key []byte) { c.count(keySteps + len(key)/hashedBytes) }

// countNumber counts the parsing of a text that may be a floating-point number.
func (c *call) countNumber(text []byte) { c.count(luanumber.ParseCost(text) / stepInstructions) }

// countArguments begins the count for a command.
func (c *call) countArguments() {
	if c.watched != nil {
		return // WATCH must not fail, or the transaction would run without it
	}
	bytes := bytesOf(c.args)
	c.count(len(c.args) + bytes/copiedBytes)
	if bytes > entryFreeBytes && (c.isScripted() || !c.logged) { // a copy must fit, and only entries have a limit
		c.borrow(bytes)
	}
	if c.spec.Categories&(command.CategoryGeo|command.CategoryBlocking) != 0 {
		for _, arg := range c.args[1:] {
			c.countNumber(arg)
		}
	}
}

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
		s.meter.room.take(need)
		return out
	}
	m, leftBytes := s.meter, int64(s.maxReplyBytes-(need-base))
	if leftBytes < 0 { // only numbers and heads follow
		leftBytes = int64(need / 8)
	}
	if m.isOn && m.replyBytes >= 0 {
		leftBytes = min(leftBytes, m.replyBytes)
	}
	if m.followsPlan && !m.onlyCounts {
		leftBytes = min(leftBytes, m.plannedBytes()/replyCopies)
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

// frameBytes is about what a part of a reply takes besides its content.
const frameBytes = 8

// expectReply notes a value of this length that is about to be replied, see longest.
func (m *meter) expectReply(length int) { m.replyBytes += m.longReply.grow(int64(length)) }

func (m *meter) reply(length int) {
	if m.isOn {
		m.expectReply(length)
		m.replyBytes -= int64(length + frameBytes)
		if m.replyBytes < 0 && !m.onlyCounts {
			panic(overLimit(resp.ErrReplyTooLong))
		}
		m.repliedBytes += int64(length + frameBytes)
		m.longestBytes = max(m.longestBytes, int64(length))
		m.checkMemory()
		if !m.repliesAreFree {
			m.Count(2*length/copiedBytes, 0)
		}
		m.filledBytes += int64(length)
	}
}

// endQueued is called after each command of a transaction, with the real length of the replies. It returns dst with
// room for an error.
//
// A script that passes a limit undoes its whole transaction, like any other command. If the transaction went on, its
// journal would keep the values from before each such undo.
func (s *executor) endQueued(dst []byte, repliedBytes int64) []byte {
	if errText := s.meter.undoneScript; errText != "" {
		panic(overLimit(resp.TransactionUndone(errText)))
	}
	s.meter.catchUp(repliedBytes)
	return s.withSpare(dst)
}

// catchUp counts the bytes of the replies that the commands have not counted themselves, such as errors and the heads
// of arrays. It then also checks the limit of steps, which denied commands may have passed.
func (m *meter) catchUp(repliedBytes int64) {
	missingBytes := int(repliedBytes - m.repliedBytes)
	if missingBytes > replyHeadBytes {
		m.reply(missingBytes)
		m.Count(0, 0)
		m.room.take(replyCopies * missingBytes)
	}
}

// bytes is Record.Bytes, and counts the copy of a long string.
func (c *call) bytes(r *keyspace.Record) []byte {
	if r.Long != nil {
		c.countMemory(r.Len())
	}
	return r.Bytes()
}

// lendSteps allows more steps until takeBack is called. A script gets none, because it could
// repeat the command without end.
func (c *call) lendSteps(steps int) (takeBack func()) {
	m := c.store.meter
	before := m.steps
	if m.isOn && !c.isScripted() {
		m.steps += int64(steps)
		m.lentSteps += int64(steps)
	}
	return func() { m.steps = min(m.steps, before) }
}

// eventMeter bounds the memory that the events of an entry take on a node with a listener.
// A command that passes the limit is refused. So a listener gets all changes of the other commands.
//
// The count is the same whether or not the entry has the commands for a feed. So it is an estimate from the
// lengths of keys and values. TestEventsAreCounted compares it with the real events.
//
// Expiry and eviction between commands are not counted, because no client could get the error. A removalQuota bounds
// their events.
type eventMeter struct {
	isOn         bool
	bytes        int64 // that may still be emitted
	emittedBytes int64
	long         longest
}

func (m *meter) countEvent(bytes int64) {
	r := &m.events
	if !r.isOn {
		return
	}
	r.bytes += r.long.grow(bytes) - bytes
	if r.bytes < 0 {
		panic(overLimit(resp.ErrTooManyChanges))
	}
	r.emittedBytes += bytes
	m.checkMemory()
}

// countPropagated counts a propagated command, or a part of it, before it is built.
func (c *call) countPropagated(bytes int64) {
	c.hasPropagated = true
	c.store.meter.countEvent(bytes)
}

// countChange counts an event and its notifications. If the command has not called propagate, its own arguments are the
// propagated command. countChange counts them with the first event.
func (c *call) countChange(key []byte) {
	if !c.hasPropagated {
		c.countPropagated(wordBytes(c.args...))
	}
	c.store.meter.countEvent(c.store.changeBytes(key))
}

// changeBytes returns about the length of an event and its notifications, without the propagated command.
func (s *executor) changeBytes(key []byte) int64 {
	const headBytes = 8
	events := 1 + countPresent(s.notifies(classKeyspace), s.notifies(classKeyevent))
	return int64(events) * (headBytes + wordBytes(key))
}

// countValue counts the propagated command of propagateValue. The feed must be able to reply with it. Only a
// very large collection is serialized to check this.
func (c *call) countValue(key []byte, r *keyspace.Record) {
	c.countPropagated(propagatedBytes("RESTORE", []any{key, 0, "REPLACE", "ABSTTL"}) + r.ValueBytes())
	if extraBytes := c.extraPayloadBytes(r); extraBytes > 0 { // it reads the value, so the first count must have passed
		c.countPropagated(int64(extraBytes))
	}
	most := c.store.maxReplyBytes
	mayBeTooLong := r.Kind != keyspace.String && len(r.Short) == 0 && r.ValueBytes() > int64(most/2)
	if c.store.meter.events.isOn && mayBeTooLong && len(c.payload(r)) > most {
		panic(overLimit(resp.ErrTooManyChanges))
	}
}

// propagatedBytes returns about the length of the command that commandBuilder.of builds.
func propagatedBytes(name string, args []any) int64 {
	const numberBytes, idBytes = 12, 24
	n := int64(len(name))
	for _, arg := range args {
		switch arg := arg.(type) {
		case []byte:
			n += wordBytes(arg)
		case [][]byte:
			n += wordBytes(arg...)
		case *keyspace.Record:
			n += int64(arg.Len())
		case []streamID:
			n += idBytes * int64(len(arg))
		case streamID:
			n += idBytes
		default: // a number or the name of an option
			n += numberBytes
		}
	}
	return n
}

// wordBytes returns about the length of words in an event.
func wordBytes(words ...[]byte) (n int64) {
	for _, word := range words {
		n += 1 + int64(len(word))
	}
	return n
}
