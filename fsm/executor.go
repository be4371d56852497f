package fsm

import (
	"fmt"
	"math"
	"slices"

	"redoubt/fsm/access"
	"redoubt/fsm/acl"
	"redoubt/fsm/command"
	"redoubt/fsm/keyspace"
	"redoubt/resp"
)

// executor executes commands. It is all that the code of a command can reach.
//
// Invariant: it can read nothing that only this node knows, except the version that DUMP must suit.
// TestEntriesCannotReadLocalState checks this.
type executor struct {
	state
	// handlers is handlerByNumber. Go does not allow that handlers refer to the variable that lists them.
	handlers []handler

	maxBulkBytes  int           // DefaultMaxBulkBytes, except in tests
	maxReplyBytes int           // MaxReplyBytes, except in tests
	redisVersion  func() string // see Config

	// removed counts what expiry and eviction have removed. Only its growth within a removalQuota matters.
	removed removals
	// longestServedBytes is the length of the longest recent reply to a waiter. It restarts at 0 when no reply is
	// stored. It is for Woken.ExpectedBytes.
	longestServedBytes int64

	// These fields describe the current entry or command.
	entry       entryReader
	call        call
	registered  registeredCall
	stringCall  stringCall
	indexEngine indexEngine
	changedKeys [][]byte // that the indexes have not followed yet
	host        scriptHost
	scriptUsage scriptUsage
	touched     map[touchedKey]int64 // the sizes of the large values that the command has changed
	edited      recentPlaces
	meter       currentMeter
	meters      meters
	unusedMeter unusedMeter
	quota       quota
	within      int                     // nesting depth: the number of commands that contain the current one
	savepoints  int                     // the number of open ones
	journals    [][3]keyspace.Savepoint // of the spaces, for each open savepoint
	wait        *Wait                   // set if the last command waits
	waiterName  uint64                  // Waiting.Since for a client that begins to wait
	importStep  importStep
	refusal     string // the error for a refused piece of a long entry
	// isExpiryBehind: more keys and fields have expired than the entry has removed.
	isExpiryBehind bool
	isInRound      bool // the current entry is not in the log yet, see Store.BeginRound
	isLate         bool // see RoundOptions
	isGuarded      bool // the node may end the current write, see guard.go

	// The executor writes to these, and gets nothing back.
	observer  *observer
	stopwatch *Stopwatch // nil: no measurement

	room *room // decides only how often a command runs

	poll, pollScript func() // see Store.OnPoll; they may be nil
	beforeLogged     func() // starts a dry run before a logged command, if one is due

	compiler compiler
	// readScripts is observer.readScripts during a read of this node, and nil during a logged command.
	readScripts *keyspace.Space
	// killScript is set like readScripts, see Store.OnKill.
	killScript func() bool
	// readAccesses is for the commands that are not logged, see call.accesses.
	readAccesses  func() *access.Table
	isInterrupted bool // an Interruption has ended a logged command
}

// begin advances log time to that of an entry, and removes expired keys. It returns the entry whose
// commands follow: entry itself, or the long entry that it completes.
func (s *executor) begin(index uint64, entry []byte) []byte {
	if err := s.entry.reset(entry, s.databases()); err != nil {
		panic(fmt.Sprintf("fsm: entry %d: %v", index, err))
	}
	s.index = index
	s.space.BeginEntry()
	s.advance(s.entry.timeMs)
	if s.secret == (keyspace.Secret{}) { // the first entry
		seeds := seeds{s.entry.seed}
		s.secret = keyspace.Secret{K0: seeds.next() | 1, K1: seeds.next()}
		s.createSpaces()
		s.observer.recordSpaces()
	}
	if end, ok := s.importEnd(); ok && s.now >= end {
		s.endImportMode()
	}
	s.wait, s.quota = nil, s.newQuota(0)
	s.resetMeters()
	s.removeDue(entry)
	s.refusal = ""
	if p, ok := EntryPiece(entry); ok {
		s.entry.beginCommands(nil)
		var whole []byte
		whole, s.refusal = s.takePiece(p)
		if whole != nil {
			entry = whole
			s.entry.beginCommands(whole[headerLength:])
		}
	}
	if list, ok := entryVictims(entry); ok {
		s.withoutLimits(func() { s.evictVictims(list) })
	}
	s.quota = s.newQuota(len(entry))
	s.quota.lacksPredecessor = !s.sequences.allows(s.entry.origin, s.entry.predecessor)
	s.quota.hasEnded = s.quota.lacksPredecessor
	s.quota.movesBackfill = !HasCommands(entry) && s.entry.seed&behindBit == 0
	s.meters.writes.events.bytes += 2 * s.quota.entryBytes
	return entry
}

// removeDue removes what has expired, before the commands of an entry run.
func (s *executor) removeDue(entry []byte) {
	s.expireFirst(entry)
	s.isExpiryBehind = s.space.SoonestMs() < s.now
	if s.requests.Len(0) > 0 {
		s.forgetRequests(s.requestsBound())
	}
	s.waiters.noteDue(s.now)
	s.serveFreed()
	s.dropAbandoned()
}

// end frees memory after the commands of an entry have run.
func (s *executor) end() {
	s.endSequence()
	if s.isExpiryBehind {
		s.expireDue(s.quota.arguments)
	}
	if s.quota.movesBackfill {
		s.backfill()
	}
	if s.excessBytes() > 0 {
		s.withoutLimits(s.evictExcess)
	}
	s.serveFreed()
}

// serveFreed serves the clients that wait for a key that has expired or was evicted, such as a lock. It also serves the
// waiting clients that are due.
func (s *executor) serveFreed() {
	if len(s.waiters.changed) > 0 {
		s.serveWaiters(&seeds{^mix(s.entry.seed)})
	}
}

// applyWrite executes a write, and then serves the clients that were waiting for its
// changes.
func (s *executor) applyWrite(c *Command, seeds *seeds, dst []byte) []byte {
	if s.quota.hasReturned && c.Gone == nil {
		s.serveFreed()
	}
	s.renewLimits()
	before := s.meters.taken()
	s.stopwatch.begins(c)
	s.quota.isFarAboveLimit = s.isFarAboveLimit(s.quota.dataBytes + s.quota.grownBytes)
	if s.quota.isFarAboveLimit && s.deniesMemoryTo(c) {
		s.stopwatch.ended(c)
		return resp.AppendError(dst, s.memoryRefusal())
	}
	s.guard(c)
	s.scriptUsage.begin()
	out, a := dst, attempts{executor: s, meter: &s.meters.writes, command: c}
	if c.Gone != nil {
		s.applyGone(c, seeds)
	}
	for c.Gone == nil && a.next(seeds) {
		out, a.errText = s.attemptWrite(c, a.count > 1, seeds, dst)
	}
	errText := a.errText
	if errText != "" {
		s.meters.writes.dropAdded()
		s.stopwatch.ended(c)
		out, s.room.errText = resp.AppendError(dst, errText), errText
	}
	scriptSteps := s.scriptUsage.stepsTaken
	s.quota.hot.add(&s.meters.writes.diskCounts, s.touched) // each waiter clears touched
	s.quota.hasReturned = c.Gone != nil
	if !s.quota.hasReturned {
		s.serveAfterWrite(errText == "", seeds)
	}
	after := s.meters.taken()
	after.bytes = max(after.bytes, before.bytes+int64(len(out)-len(dst))) // the meter has not counted an error
	s.quota.add(before, after, scriptSteps)
	s.quota.repliedBytes += int64(len(out) - len(dst))
	s.quota.grownBytes = s.space.Bytes() - s.quota.dataBytes
	if m := &s.meters.writes; m.mayBeCold() {
		s.quota.rewrittenBytes += m.garbageBytes()
	}
	return out
}

// serveAfterWrite serves the waiting clients after a write. The reply and the events of the write are still in memory.
// So their bytes reduce the memory that the plan gives to the waiters.
func (s *executor) serveAfterWrite(hasPropagated bool, seeds *seeds) {
	if hasPropagated {
		s.meters.waiters.outerBytes = s.meters.writes.resultBytes() + s.meters.writes.outerBytes
	}
	s.serveWaiters(seeds)
	s.meters.waiters.outerBytes = 0
}

// applyGone has no meter and one attempt, because no limit may refuse the return of popped items.
func (s *executor) applyGone(c *Command, seeds *seeds) {
	clear(s.touched)
	s.room.beginAttempt(false)
	s.quota.ceiling = ceiling{}
	s.execute(c, seeds, true, 0, nil)
	if s.isInRound {
		s.observer.reserveEntry(s.meter.meter, 0)
	}
}

// attemptWrite executes a write within its limits, and below the ceiling for the data.
func (s *executor) attemptWrite(c *Command, isRepeated bool, seeds *seeds, dst []byte) (_ []byte, errText string) {
	outer := s.beginMetering(&s.meters.writes)
	defer func() { errText = s.endMetering(outer, recover()) }()
	if isRepeated {
		s.scriptUsage.begin()
		s.stopwatch.repeats()
	}
	if c.Exec != nil {
		s.noteSaved()
		s.meter.hasInnerScripts = c.RunsScripts()
	}
	s.quota.ceiling = s.ceilingOf(c, s.quota.isFarAboveLimit)
	s.beginImportStep()
	out := s.execute(c, seeds, true, len(dst), dst)
	s.undoWithScript()
	s.endImportStep()
	s.checkCeiling(s.quota.ceiling)
	if s.isInRound {
		s.observer.reserveEntry(s.meter.meter, len(out)-len(dst))
	}
	return out, ""
}

// ceiling is the size that a command must not leave the data above. The zero value is none.
type ceiling struct{ bytes, pinnedBytes int64 }

// ceilingOf returns the ceiling for a command. A command has a ceiling only if the disk is short, or if the data are
// far above the limits.
//
// As in Redis, a full node accepts commands such as EXPIRE and XREADGROUP, although they make keys larger. Other writes
// may have filled the data up to maxBytes already. So the ceiling is a little above maxBytes.
func (s *executor) ceilingOf(c *Command, isFarAboveLimit bool) ceiling {
	if !isFarAboveLimit || !s.followsPlan() || !s.MemoryIsFull() || c.frees() >= command.Items {
		return s.ceilingOfDisk(c)
	}
	maxBytes := min(s.meter.maxBytes, math.MaxInt64/2)
	maxBytes += maxBytes/16 + quotaBytes
	maxPinnedBytes := s.meter.maxPinnedBytes - s.borrowedBytes()
	return ceiling{max(maxBytes, s.space.Bytes()), max(maxPinnedBytes, s.space.PinnedBytes())}
}

// ceilingOfDisk keeps commands from passing maxmemory so far that no snapshot fits on the disk any more.
func (s *executor) ceilingOfDisk(c *Command) ceiling {
	roomBytes := int64(s.settings[maxRewrite])
	if roomBytes == 0 || !s.followsPlan() || s.settings.MaxMemoryBytes() == 0 {
		return ceiling{}
	}
	capacityBytes := s.settings.dataCapacityBytes()
	if roomBytes >= s.meter.maxBytes-capacityBytes {
		return ceiling{}
	}
	dataBytes := s.space.Bytes()
	if !s.MemoryIsFull() || c.frees() >= command.Items { // eviction may be late
		dataBytes += quotaBytes
	}
	return ceiling{max(capacityBytes+max(roomBytes/2, capacityBytes/8), dataBytes), math.MaxInt64}
}

// maxDataOnDiskBytes returns the largest size that the data may have after a command, see MaxOnDiskBytes. The leader
// sees only the length of an entry, and not how much data the entry adds. Hundreds of short entries can be in the log
// before the first one has run. So an entry may always add about three times its own length. Beyond that, the data may
// grow only up to the size that the leader has allowed.
func (s *executor) maxDataOnDiskBytes(c *Command) int64 {
	const entryCopies = 3
	if c.frees() >= command.Items || s.meter.onlyCounts || !s.meter.isOn { // no client could get the error
		return math.MaxInt64
	}
	ofEntry := s.quota.dataBytes + entryCopies*s.quota.entryBytes + pageBytes
	return max(int64(s.settings[maxOnDisk]), ofEntry, s.space.Bytes())
}

// growthBytes returns how much the current command may add to the data. A command that can do a part of its work uses
// this number to stay within the limits.
func (c *call) growthBytes() int64 {
	s := c.store
	bytes := c.maxDataBytes - s.space.Bytes()
	if ceiling := s.quota.ceiling; ceiling.bytes > 0 {
		bytes = min(bytes, ceiling.bytes-s.space.Bytes(), ceiling.pinnedBytes-s.space.PinnedBytes())
	}
	return bytes
}

func (s *executor) checkCeiling(c ceiling) {
	if c.bytes > 0 && (s.space.Bytes() > c.bytes || s.space.PinnedBytes() > c.pinnedBytes) {
		panic(overLimit(s.memoryRefusal()))
	}
}

// endInnerWrite is called after each write of a script or a transaction.
func (s *executor) endInnerWrite() {
	s.checkHeldData()
	s.lowerCeiling()
}

// checkHeldData ends a command whose old and new data together do not fit on a short disk. checkCeiling is not enough,
// because it runs only at the end and does not count the old data that the undo keeps. The sum of old and new data may
// pass the ceiling by twice command-max-rewrite.
func (s *executor) checkHeldData() {
	m, roomBytes := s.meter, 2*int64(s.settings[maxRewrite])
	if s.quota.ceiling.bytes == 0 || roomBytes == 0 || !m.mayBeCold() {
		return
	}
	heldBytes := s.quota.dataBytes + s.quota.grownBytes + min(m.writtenBytes, s.space.Bytes())
	if heldBytes-roomBytes > s.quota.ceiling.bytes {
		panic(overLimit(resp.ErrNoRoomForRewrites))
	}
}

// lowerCeiling runs between the writes of a script or transaction. While the pinned bytes are above their limit, a
// write must not reuse the pinned bytes that an earlier write has freed.
//
// The reason: a deletion of items can raise the pinned bytes of its key, and a deletion has no ceiling. A client could
// delete items, replace the key by a new one, and repeat both steps. The pinned bytes would grow without end.
func (s *executor) lowerCeiling() {
	c := &s.quota.ceiling
	if c.bytes == 0 || c.pinnedBytes == math.MaxInt64 {
		return
	}
	s.checkCeiling(ceiling{math.MaxInt64, c.pinnedBytes})
	c.pinnedBytes = max(s.meter.maxPinnedBytes-s.borrowedBytes(), s.space.PinnedBytes())
}

func (s *executor) isFarAboveLimit(dataBytes int64) bool {
	m := &s.meters.writes
	mayBePinned := m.maxPinnedBytes > 0 && dataBytes*keyspace.MaxPinnedFactor+s.borrowedBytes() > m.maxPinnedBytes
	return dataBytes > m.maxBytes || mayBePinned && s.PinnedBytes() > m.maxPinnedBytes
}

// deniesMemoryTo reports whether a logged command gets -OOM. applyWrite calls it when the data are far above the limit.
//
// The client's node has checked the command already, but against an older state that was not full. For a late part of a
// pipeline, that check may be long ago. Without a second check, each entry could add entryFreeBytes to the data.
func (s *executor) deniesMemoryTo(c *Command) bool {
	return c.needsMemory() && s.MemoryIsFull()
}

// needsMemory reports whether a full node refuses a command. A client that has waited must get its reply.
func (c *Command) needsMemory() bool {
	if c.Exec != nil {
		return slices.ContainsFunc(c.Exec.Commands, func(queued Command) bool { return queued.needsMemory() })
	}
	return c.Spec != nil && c.Waiting == nil && NeedsMemory(c.Spec, c.Args)
}

// NeedsMemory reports whether a full node refuses a command. For REDOUBT ONCE, the inner command decides.
// A full node refuses every inner script. Otherwise the id would store the -OOM of the script as its reply.
func NeedsMemory(spec *command.Spec, args [][]byte) bool {
	if inner, _ := spec.Inner(args); inner != nil && inner.Group != "scripting" {
		spec = inner
	}
	return spec.Flags&command.FlagDenyOOM != 0
}

// Each command of an entry has the limits that it would have alone. The entry as a whole has a small quota of the
// cluster's time and memory. When the first commands have used up the quota, the remaining commands are postponed: the
// leader skips them, and the client's node sends them again (Result.Postponed). So other clients get a turn between
// the long commands of a pipeline, and a pipeline as a whole has almost no limit.

const (
	quotaSteps = 250_000 // about 25 ms
	quotaBytes = 4 << 20 // of replies and events; and of new data, for which the end of the entry makes room
)

// quota is what the finished commands of the current entry have taken.
type quota struct {
	usage
	commands     int
	arguments    int // of the writes, also within scripts
	entryBytes   int64
	repliedBytes int64 // the real length of the replies, see renewLimits
	dataBytes    int64 // of the keyspace before the first command
	grownBytes   int64 // by which it has grown since
	pinnedBytes  int64 // of the keyspace before the first command
	// rewrittenBytes of cold values, also by commands that were undone.
	rewrittenBytes int64
	hot            hotChanges
	indexSteps     int64 // of the updates of indexes
	movesBackfill  bool  // the end of the entry advances the backfills
	hasEnded       bool  // a command was postponed, so all later ones are too
	// For these, see predecessor.go.
	lacksPredecessor, stopsSuccessors bool

	// hasReturned: the last command was a Gone, which may have put popped items back. Waiters get these items only
	// after the last Gone in a row. Otherwise each client that is about to leave would get the items and return them.
	hasReturned bool

	isFarAboveLimit bool    // before the current command
	ceiling         ceiling // of the current command
}

func (s *state) newQuota(entryBytes int) quota {
	return quota{entryBytes: int64(entryBytes), dataBytes: s.space.Bytes(), pinnedBytes: s.space.PinnedBytes()}
}

// usage is an amount of work, and of replies and events.
type usage struct{ steps, bytes int64 }

func (u usage) fillsQuota() bool { return u.steps >= quotaSteps || u.bytes >= quotaBytes }

// add counts a command. The steps of its scripts include their compilation, which no meter counts.
func (s *quota) add(before, after usage, scriptSteps int64) {
	s.commands++
	s.steps += max(after.steps-before.steps, scriptSteps)
	s.bytes += after.bytes - before.bytes
}

// postpones reports whether a command must wait for another entry. A Gone is never postponed: its client has left, so
// nobody would send the Gone again.
func (s *executor) postpones(c *Command) bool {
	if s.isLate && s.mayComeTooLate(c) {
		s.quota.hasEnded = true
	}
	return (s.quota.isFull() || s.quota.hasEnded) && c.Gone == nil && c.Literal == nil
}

// mayComeTooLate reports whether RoundOptions.IsLate postpones a command. Any write may be long, whatever its flags
// say. But a client that is blocked already must be able to get its reply, or to leave.
func (s *executor) mayComeTooLate(c *Command) bool {
	isBlocked := c.Gone != nil || c.Waiting != nil && (c.Waiting.Stop || s.waiters.find(c.Waiting.Since) != nil)
	return c.Class() == command.Write && !isBlocked && (c.Exec != nil || c.User != acl.Node)
}

func (s *quota) isFull() bool {
	rewrittenBytes := s.rewrittenBytes + s.hot.garbageBytes()
	return s.fillsQuota() || s.grownBytes >= quotaBytes || rewrittenBytes >= quotaBytes
}

// renewLimits gives a later command of the entry its own limits. The commands share two things:
//
//   - The memory beyond all limits. Otherwise each command would add entryFreeBytes to the data.
//   - The buffer of the replies. Otherwise it could pass maxmemory-clients, and the client would lose its pops.
func (s *executor) renewLimits() {
	if s.quota.commands == 0 {
		return
	}
	m := &s.meters.writes
	s.renew(m)
	m.freeBytes -= max(0, s.quota.grownBytes)
	m.events.bytes += 2 * s.quota.entryBytes
	m.replyBytes -= s.quota.repliedBytes
}

// seeds gives each command its own seed. So the random numbers of a command do not depend on
// how many numbers other commands have used.
type seeds struct{ last uint64 }

func (s *seeds) next() uint64 {
	s.last += 0x9e3779b97f4a7c15
	return mix(s.last)
}

// mix is one step of splitmix64 (Steele, Lea, Flood 2014).
func mix(z uint64) uint64 {
	z = (z ^ z>>30) * 0xbf58476d1ce4e5b9
	z = (z ^ z>>27) * 0x94d049bb133111eb
	return z ^ z>>31
}

// MaxReplyBytes bounds the reply of a logged command, and the sum of all replies of a batch.
// Beyond it, strings are omitted. A batch with longer replies is truncated at some point: the
// caller must close the connection and not send them. The longest string fits into the limit.
const MaxReplyBytes = DefaultMaxBulkBytes + replyHeadBytes

// replyHeadBytes is the room in a reply besides the longest value.
const replyHeadBytes = 1 << 10

// execute runs one command and appends its reply. logged means that the command is a part of a
// write. A command that is not logged must not change the store. base is the position in dst from
// which MaxReplyBytes counts. For logged commands this is the start of their own reply.
func (s *executor) execute(c *Command, seeds *seeds, logged bool, base int, dst []byte) []byte {
	if s.within == 0 && c.Literal == nil { // a transaction may contain a Literal
		s.scriptUsage.begin()
		s.meter.compiledBytes, s.meter.outerBytes = 0, c.queuedBytes()
	}
	switch {
	case c.Exec != nil:
		return s.executeTransaction(c, seeds, logged, base, dst)
	case c.Literal != nil:
		s.stopwatch.skip(1)
		return s.appendReply(dst, c.Literal)
	case c.Gone != nil:
		s.stopwatch.skip(1)
		s.cancelWaiters(c.Gone, seeds)
		s.unindexRemoved() // a list may have replaced a key that had expired
		return dst
	}
	if d := s.deniedInBatch(c); d.Reason != acl.Allowed {
		s.stopwatch.skip(1)
		return resp.AppendError(dst, NoPermission(d, c.Spec))
	}
	began := s.beginTimed(dst)
	if c.Waiting != nil {
		dst = s.executeWaiting(c, seeds, logged, base, dst)
	} else {
		dst = s.invoke(c, nil, seeds, logged, base, dst)
	}
	s.endTimed(c, began, dst)
	return dst
}

// queuedBytes returns the memory of the decoded commands of a transaction, on the node of its client.
func (c *Command) queuedBytes() int64 {
	if c.Exec == nil {
		return 0
	}
	return queuedCopies * QueuedBytes * int64(len(c.Exec.Commands))
}

// beginTimed and endTimed surround a single command of a client, for the stopwatch.
func (s *executor) beginTimed(dst []byte) (began usage) {
	s.meter.beginCommand()
	return usage{steps: s.meter.progress(), bytes: int64(len(dst))}
}

func (s *executor) endTimed(c *Command, began usage, dst []byte) {
	s.stopwatch.executed(s.meter.isOn && c.wasQuick(s.meter.progress()-began.steps, len(dst)-int(began.bytes)))
}

// invoke prepares the call of a command, and calls its handler. If it has a waiter, a blocking command may wait.
func (s *executor) invoke(c *Command, w *waiter, seeds *seeds, logged bool, base int, dst []byte) (out []byte) {
	if logged {
		s.space.Sweep()
		s.space.Condense()
		s.defragment()
		s.beforeLogged()
	}
	s.observer.begins(c)
	k := &s.call // set field by field: a literal would be built elsewhere and copied
	k.store, k.now, k.index = s, s.now, s.index
	k.user, k.db, k.proto, k.spec, k.args, k.watched = c.User, c.DB, c.Proto, c.Spec, c.Args, c.Watched
	k.waiter, k.logged, k.hasPropagated, k.requirePass = w, logged, false, c.RequirePass
	k.hasNewItems = false
	k.seeds.last, k.version, k.base, k.out = seeds.next(), 0, base, dst
	if s.meter.isOn {
		k.countArguments()
	}
	if logged && c.Spec.Class == command.Write {
		k.version = s.nextVersion()
		s.quota.arguments += len(c.Args)
		if s.isExpiryBehind {
			k.expireKeys()
			s.unindexRemoved() // the command may be a script, whose undo must not forget these keys
		}
	}
	k.maxDataBytes = math.MaxInt64
	if logged && s.settings[maxOnDisk] > 0 {
		k.maxDataBytes = s.maxDataOnDiskBytes(c)
	}
	defer func() {
		if k.isRefused { // other panics keep their stack, see endMetering
			k.isRefused = false
			_ = recover()
			out = s.endCall(k)
		}
	}()
	s.handlers[c.Spec.Number()](k)
	return s.endCall(k)
}

// endCall is called when a handler has replied or refused.
func (s *executor) endCall(k *call) []byte {
	if k.hasNewItems {
		s.countUnstored()
	}
	k.updateIndexes()
	if k.maxDataBytes < math.MaxInt64 && s.space.Bytes() > k.maxDataBytes {
		panic(overLimit(resp.ErrMisconf))
	}
	return k.out
}

// nested executes another command as a part of c, and appends its reply to dst. After that, c continues. The inner
// command behaves like a separate command after c: it has its own database, protocol, seed and version, and it emits
// its own events. But it does not wait, and clients that wait for its changes are served only after c.
//
// Only a Write may execute a Write. The caller must check with executor.denied whether the user
// may run the command.
func (c *call) nested(inner *Command, dst []byte) []byte {
	logged := c.logged
	if inner.Class() == command.Write && !logged {
		panic(fmt.Sprintf("fsm: %s, which does not write, executes %s", c.spec.Name, inner.Spec.Name))
	}
	outer := *c // invoke reuses the same call
	c.store.within++
	dst = c.store.invoke(inner, nil, &outer.seeds, logged, len(dst), dst)
	c.store.within--
	*c = outer
	return dst
}

// executeTransaction runs a transaction. It replies an array with the replies of all commands. If a
// watched key has changed, it replies a null array. As in Redis, the failure of one command
// does not stop the next ones.
func (s *executor) executeTransaction(c *Command, seeds *seeds, logged bool, base int, dst []byte) []byte {
	if r, ok := c.Exec.onceRequest(); ok {
		return s.executeTransactionOnce(&r, c, seeds, base, dst)
	}
	if s.haveChanged(c.Exec.Watches) {
		s.stopwatch.skip(len(c.Exec.Commands))
		return resp.AppendNullArray(dst, c.Proto)
	}
	start := int64(len(dst)) - s.meter.repliedBytes // reads share their meter
	dst = resp.AppendArray(dst, len(c.Exec.Commands))
	for i := range c.Exec.Commands {
		queued := &c.Exec.Commands[i]
		switch d := s.deniedInBatch(queued); {
		case queued.Literal != nil:
			dst = s.execute(queued, seeds, logged, base, dst)
		case d.Reason != acl.Allowed:
			s.stopwatch.skip(1)
			dst = resp.AppendError(dst, NoPermissionInExec(d))
		default:
			began := s.beginTimed(dst)
			if logged { // the earlier part of dst may have the replies of other commands
				base = len(dst)
			}
			dst = s.invoke(queued, nil, seeds, logged, base, dst)
			s.endTimed(queued, began, dst)
			if logged {
				s.endInnerWrite()
			}
		}
		dst = s.endQueued(dst, int64(len(dst))-start)
	}
	return dst
}

// haveChanged reports whether one of the keys has changed since its WATCH.
func (s *executor) haveChanged(watches []Watch) bool {
	return slices.ContainsFunc(watches, func(w Watch) bool {
		if w.Version&contentWatch != 0 {
			return s.contentVersion(w.DB, w.Key) != w.Version
		}
		return s.watchVersion(w.DB, w.Key) != w.Version
	})
}

// watchVersion returns a number that changes with every change of an existing key. It is 0 for
// a missing key: a key that was missing and is still missing has not changed. As in Redis, a
// key that expires after WATCH has changed. A key that had expired before WATCH has not.
func (s *executor) watchVersion(db int, key []byte) uint64 {
	var r keyspace.Record
	if _, found := s.space.Peek(db, key, &r); !found || r.Expired(s.expiryCutoff()) {
		return 0
	}
	return max(r.Version, s.swapped[db])
}

// contentWatch marks a result of contentVersion. No version of a key is that high.
const contentWatch = 1 << 63

// contentVersion is like watchVersion, but also changes with what WATCH ignores, such as XACK.
func (s *executor) contentVersion(db int, key []byte) uint64 {
	version := s.watchVersion(db, key)
	if version == 0 {
		return 0
	}
	return mix(version^s.space.RecordDigest(db, s.space.Place(key), key)) | contentWatch
}

// watch stores the versions of keys for the connection. The node itself watches the keys that MIGRATE
// will delete, so it must notice every change.
func watch(c *call) {
	version := c.store.watchVersion
	if c.user == acl.Node {
		version = c.store.contentVersion
	}
	if c.watched != nil {
		for _, key := range c.args[1:] {
			*c.watched = append(*c.watched, Watch{
				DB:      c.db,
				Key:     append([]byte(nil), key...),
				Version: version(c.db, key),
			})
		}
	}
	c.ok()
}

// savepoint is the state before a logged command or a script. Waiters are not saved: they are added
// and removed only when a command has ended.
type savepoint struct {
	state
	changed int // the length of waiters.changed
	depth   int // the number of outer savepoints
}

// save begins changes that end with keep or rollBack.
func (s *executor) save(p *savepoint) {
	p.state, p.changed, p.depth = s.state, len(s.waiters.changed), s.savepoints
	if p.depth == len(s.journals) {
		s.journals = append(s.journals, [3]keyspace.Savepoint{})
	}
	for i, space := range s.spaces() {
		space.Savepoint(&s.journals[p.depth][i])
	}
	s.observer.save(p.depth)
	s.savepoints++
}

// keep keeps the changes since the newest savepoint.
func (s *executor) keep(p *savepoint) {
	for i, space := range s.spaces() {
		space.Keep(&s.journals[p.depth][i])
	}
	s.savepoints = p.depth
}

// keepUnless ends the newest savepoint.
func (s *executor) keepUnless(p *savepoint, hasFailed bool) {
	if hasFailed {
		s.rollBack(p)
	} else {
		s.keep(p)
	}
}

// recentPlaces has the places of the newest edits of large values. A command has at most four open edits.
type recentPlaces struct {
	places [4]keyspace.Place
	added  int
}

func (r *recentPlaces) add(place keyspace.Place) {
	r.places[r.added%len(r.places)] = place
	r.added++
}

// take returns the places, and forgets them. They are valid until the next add.
func (r *recentPlaces) take() []keyspace.Place {
	n := min(r.added, len(r.places))
	r.added = 0
	return r.places[:n]
}

// rollBack restores the state of a savepoint. The listener gets none of the changes.
func (s *executor) rollBack(p *savepoint) {
	s.room.mayRefuse = false
	s.meters.writes.keepHotForUndo()
	for i, space := range s.spaces() {
		space.RollBack(&s.journals[p.depth][i])
	}
	s.state, s.savepoints, s.changedKeys = p.state, p.depth, nil
	for _, place := range s.edited.take() {
		s.space.Recount(place)
	}
	s.waiters.keepChanges(p.changed)
	s.observer.rollBack(p.depth)
}
