package fsm

import (
	"fmt"
	"slices"

	"redoubt/fsm/access"
	"redoubt/fsm/acl"
	"redoubt/fsm/command"
	"redoubt/fsm/keyspace"
	"redoubt/resp"
)

// executor executes commands. It is all that the code of a command can reach.
//
// Invariant: apart from guard.go, it cannot find out who listens. TestEntriesCannotReadLocalState checks this.
type executor struct {
	state
	// handlers is handlerByNumber. Go does not allow that handlers refer to the variable that lists them.
	handlers []handler

	maxBulkBytes  int           // DefaultMaxBulkBytes, except in tests
	maxReplyBytes int           // MaxReplyBytes, except in tests
	redisVersion  func() string // see Config

	timeBudget TimeBudget // it may be nil
	pieces     int        // of background work in the current entry, if there is no timeBudget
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
	relabeled   []relabeledKey
	host        scriptHost
	// scriptSteps were taken by all scripts of the command or transaction. Together they get as many as a single one.
	scriptSteps  int64
	undoneScript string // the error of a script that has passed a limit, or ""
	edited       recentPlaces
	meter        currentMeter
	meters       meters
	limits       limits
	guard        guard
	disk         DiskRoom // of the newest round
	quota        quota
	within       int                     // nesting depth: the number of commands that contain the current one
	savepoints   int                     // the number of open ones
	journals     [][3]keyspace.Savepoint // of the spaces, for each open savepoint
	savesAll     int                     // so many of the open ones have one of each space, see saveAllSpaces
	sequences    sequences               // only the leader has them
	wait         *Wait                   // set if the last command waits
	importStep   importStep
	refusal      string // the error for a refused piece of a long entry
	// isExpiryBehind: more keys and fields have expired than the entry has removed.
	isExpiryBehind bool
	isInRound      bool // the current entry is not in the log yet, see Store.BeginRound
	isLate         bool // see RoundOptions
	isPlaying      bool // the effects of an entry
	// hadMemoryAtExec: the current transaction began below maxmemory. So none of its scripts gets -OOM, which would
	// leave it half done.
	hadMemoryAtExec bool

	argumentPrefetcher keyspace.Prefetcher // see call.prefetched

	// The executor writes to these, and gets nothing back.
	observer  *observer
	stopwatch *Stopwatch // nil: no measurement

	room *room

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
	s.wait = nil
	s.room.begin(false)
	s.resetMeters()
	s.beginQuota(0)
	s.pieces = 0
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
	// No page can give way during a command. One more copy is the room for its undo.
	s.prepareRoom((heapCopies+1)*len(entry), false)
	s.beginQuota(len(entry))
	s.quota.lacksPredecessor = !s.sequences.allows(s.entry.origin, s.entry.predecessor)
	s.quota.hasEnded = s.quota.lacksPredecessor
	s.quota.movesBackfill = !HasCommands(entry)
	return entry
}

// removeDue removes what has expired, before the commands of an entry run.
func (s *executor) removeDue(entry []byte) {
	s.expireFirst(entry)
	s.isExpiryBehind = s.space.SoonestMs() < s.now
	if s.requests.Len(0) > 0 {
		s.forgetOldRequests()
		s.forgetRequests(s.requestsBound())
	}
	s.waiters.noteDue(s.now)
	s.serveFreed()
	s.dropAbandoned()
}

// end frees memory after the commands of an entry have run.
func (s *executor) end() {
	s.endSequence()
	if s.isExpiryBehind && s.hasGrown() {
		s.expireForWrites()
	}
	if s.quota.movesBackfill && s.hasIndexWork() {
		s.workOnIndexes()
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

// applyWrite executes a write, and then serves the clients that were waiting for its changes. A write that is postponed
// has no effect and no reply.
func (s *executor) applyWrite(c *Command, seeds *seeds, dst []byte) (_ []byte, isPostponed bool) {
	q := &s.quota
	if q.hasReturned && c.Gone == nil {
		s.serveFreed()
	}
	s.renewLimits()
	before := s.progress()
	s.stopwatch.begins(c)
	q.isFarAboveLimit = q.isFarAboveLimit && s.exceedsLimits(s.space.Bytes(), s.space.PinnedBytes())
	if q.isFarAboveLimit && s.deniesMemoryTo(c) {
		s.stopwatch.ended(c)
		return resp.AppendError(dst, s.memoryRefusal()), false
	}
	s.room.begin(false)
	out, errText := dst, ""
	switch {
	case c.Gone != nil:
		s.applyGone(c, seeds)
	case s.meters.writes.isUsedUp():
		errText = resp.ErrPipelineOverLimit
	default:
		var saved savepoint
		s.beginWrite(&saved, c.Exec != nil || c.User != acl.Node, c.mayGrow())
		out, errText = s.executeWrite(c, seeds, dst)
		s.endWrite(&saved, errText)
	}
	if errText == resp.ErrReplyTooLong && q.repliedBytes > 0 { // it may fit alone, see renewLimits
		q.hasEnded = true
		return dst, true
	}
	if errText != "" {
		s.stopwatch.ended(c)
		out, s.guard.errText = resp.AppendError(dst, errText), errText
	}
	q.hasReturned = c.Gone != nil
	if !q.hasReturned {
		s.serveWaiters(seeds)
	}
	s.countInQuota(s.progress()-before, len(out)-len(dst))
	return out, false
}

// progress returns a number that grows with the work of the entry.
func (s *executor) progress() int64 { return s.meters.writes.progress() + s.meters.waiters.progress() }

// applyGone has no meter, because no limit may refuse the return of popped items.
func (s *executor) applyGone(c *Command, seeds *seeds) {
	s.execute(c, seeds, true, 0, nil)
	if s.isInRound {
		s.reserveEntry(0)
	}
}

// executeWrite executes a write within its limits. After an error the caller must undo it.
func (s *executor) executeWrite(c *Command, seeds *seeds, dst []byte) (_ []byte, errText string) {
	s.meters.writes.onlyCounts = c.Spec != nil && c.Spec.Trims
	outer := s.beginMetering(&s.meters.writes)
	defer func() { errText = s.endMetering(outer, recover()) }()
	s.beginImportStep()
	out := s.execute(c, seeds, true, len(dst), dst)
	if s.undoneScript != "" { // otherwise EVAL would store its code, and REDOUBT ONCE its error
		panic(overLimit(s.undoneScript))
	}
	if len(out)-len(dst) > s.maxReplyBytes { // it is cut, because the meter counts heads only roughly
		panic(overLimit(resp.ErrReplyTooLong))
	}
	s.endImportStep()
	if s.room.takenBytes > 0 || s.quota.isTight { // other writes are too small to pass a limit
		s.checkWrite()
	}
	if s.isInRound {
		s.reserveEntry(len(out) - len(dst))
	}
	return out, ""
}

// deniesMemoryTo reports whether a logged command gets -OOM. applyWrite calls it when the data are far above the limit.
//
// The client's node has checked the command already, but against an older state that was not full. For a late part of a
// pipeline, that check may be long ago.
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
		s.scriptSteps, s.undoneScript = 0, ""
		s.hadMemoryAtExec = c.Exec != nil && !s.MemoryIsFull()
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
	began, start := s.meter.progress(), len(dst)
	if c.Waiting != nil {
		dst = s.executeWaiting(c, seeds, logged, base, dst)
	} else {
		dst = s.invoke(c, nil, seeds, logged, base, dst)
	}
	s.endTimed(c, began, len(dst)-start)
	return dst
}

// endTimed is called after a single command of a client, for the stopwatch. began is meter.progress before it.
func (s *executor) endTimed(c *Command, began int64, replyBytes int) {
	s.stopwatch.executed(s.meter.isOn && c.wasQuick(s.meter.progress()-began, replyBytes))
}

// invoke prepares the call of a command, and calls its handler. If it has a waiter, a blocking command may wait.
func (s *executor) invoke(c *Command, w *waiter, seeds *seeds, logged bool, base int, dst []byte) (out []byte) {
	if logged {
		s.space.Sweep()
		s.space.Condense()
		s.beforeLogged()
	}
	s.observer.begins(c)
	k := &s.call // set field by field: a literal would be built elsewhere and copied
	k.store, k.now = s, s.now
	k.user, k.db, k.proto, k.spec, k.args, k.watched = c.User, c.DB, c.Proto, c.Spec, c.Args, c.Watched
	k.waiter, k.logged, k.requirePass = w, logged, nil
	if !logged { // the reply of a write must not depend on the node of its client
		k.requirePass = c.RequirePass
	}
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
	defer func() {
		if k.isRefused { // other panics keep their stack, see endMetering
			k.isRefused = false
			_ = recover()
			k.updateIndexes()
			out = k.out
		}
	}()
	s.handlers[c.Spec.Number()](k)
	k.updateIndexes()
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
	start := int64(len(dst)) - s.meter.replied() // reads share their meter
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
			began, first := s.meter.progress(), len(dst)
			if logged { // the earlier part of dst may have the replies of other commands
				base = len(dst)
			}
			dst = s.invoke(queued, nil, seeds, logged, base, dst)
			s.endTimed(queued, began, len(dst)-first)
		}
		dst = s.endQueued(dst, start)
	}
	return dst
}

// endQueued is called after each command of a transaction. start is len(dst) less meter.replied before the first one.
// It returns dst with room for an error.
//
// A script that passes a limit undoes its whole transaction, like any other command. If the transaction went on, its
// journal would keep the values from before each such undo.
func (s *executor) endQueued(dst []byte, start int64) []byte {
	if s.undoneScript != "" {
		panic(overLimit(resp.TransactionUndone(s.undoneScript)))
	}
	s.meter.catchUp(int64(len(dst)) - start)
	return s.withSpare(dst)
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

// savepoint is the state before a write. Waiters are not saved: they are added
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
	s.space.Savepoint(&s.journals[p.depth][keysSpace])
	s.observer.save(p.depth)
	s.savepoints++
}

// saveAllSpaces must precede a change of state.code or state.requests. Few commands make one, so the open savepoints
// cover these spaces only from then on.
func (s *executor) saveAllSpaces() {
	for ; s.savesAll < s.savepoints; s.savesAll++ {
		for i, space := range s.spaces() {
			if i != keysSpace {
				space.Savepoint(&s.journals[s.savesAll][i])
			}
		}
	}
}

// endSavepoints ends p and all newer ones. end is called for each space that p covers.
func (s *executor) endSavepoints(p *savepoint, end func(*keyspace.Space, *keyspace.Savepoint)) {
	for i, space := range s.spaces() {
		if i == keysSpace || p.depth < s.savesAll {
			end(space, &s.journals[p.depth][i])
		}
	}
	s.savepoints, s.savesAll = p.depth, min(s.savesAll, p.depth)
}

// keep keeps the changes since the newest savepoint.
func (s *executor) keep(p *savepoint) { s.endSavepoints(p, (*keyspace.Space).Keep) }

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
	s.guard.mayRefuse = false
	s.endSavepoints(p, (*keyspace.Space).RollBack)
	s.state, s.changedKeys, s.relabeled = p.state, nil, nil
	for _, place := range s.edited.take() {
		s.space.Recount(place)
	}
	s.waiters.keepChanges(p.changed)
	s.observer.rollBack(p.depth)
}
