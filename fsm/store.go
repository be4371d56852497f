package fsm

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"redoubt/fsm/access"
	"redoubt/fsm/acl"
	"redoubt/fsm/command"
	"redoubt/fsm/keyspace"
	"redoubt/internal/bigbytes"
	"redoubt/resp"
)

// Config must be the same on every node, except for HighestLevel and what is optional.
type Config struct {
	Databases    int    // numbered from 0; 0 means DefaultDatabases
	MaxBulkBytes int    // longest string value (proto-max-bulk-len); 0 means DefaultMaxBulkBytes
	HighestLevel uint64 // the highest command level that this node supports; 0 means HighestLevel
	ClusterID    string // only for History
	// RedisVersion returns what the node reports as its version, in any goroutine. It may be nil.
	RedisVersion func() string
	Values       Values // optional: takes the values that do not fit into the Budget
	Budget       Budget
	// MakeRoom is called before commands allocate memory, see room.go. With isNeeded they do so whatever it returns.
	// Views call it too, each as another Requester. Optional.
	MakeRoom func(who *Requester, bytes int, isNeeded bool) (fits bool)
	// AwaitFree is MakeRoom with isNeeded if no allocation follows, so that nobody waits for one. It may be nil.
	AwaitFree func(bytes int) (fits bool)
	Parallel  keyspace.Parallel // optional: lets the load of a snapshot use all cores
	IdleViews IdleViews         // optional
	// CheckLoad is called before each read of a snapshot, with what is loaded so far. An error ends it. Optional.
	CheckLoad func(loaded MemoryNeed, readBytes int64) error
}

// Redis's defaults.
const (
	DefaultDatabases    = 16
	DefaultMaxBulkBytes = 512 << 20
)

// Store contains the replicated state, and connects it with this node: its reads, its listener and
// its counters. It belongs to one goroutine.
type Store struct {
	executor
	config         Config
	reads          meter       // of the commands that only this node executes
	isReplaying    bool        // nobody reads the replies
	wantedBytes    int64       // the memory that a read has lacked
	postponed      int         // commands at the end of the batch that have no replies yet
	onKill         func() bool // for SCRIPT KILL and FUNCTION KILL
	settledViews   int         // that were not released yet, see Settled
	deliveredUsers *acl.Users  // the listener knows them
	scrubbing      int         // position in spaces, see NextScrub
	dryRuns        dryRuns
	old            *oldSnapshot // nil unless it was loaded from one
	diskWaits      int          // of the reads between the writes of the current batch
	countDiskWait  func()

	// For entries of effects.
	ahead          ahead
	committedUsers *acl.Users // while there are open rounds
	idleRound      *round     // its memory is reused
	effectsReader  effectsReader
	effectsPeeker  effectsReader // see eachOperations
	player         player

	// Memory that every entry reuses.
	block          [blockCommands]Command // decoded commands that are executed next
	prefetcher     keyspace.Prefetcher
	prefetchReader entryReader                   // decodes entries before their turn
	hints          [blockCommands]*keyspace.Hint // for the commands of the block

	lacksKeys bool // DropKeys was called, so reads get -LOADING
}

// blockCommands is the number of commands that are decoded and executed together.
const blockCommands = keyspace.PrefetchKeys

// New returns an empty Store, to which no entry was applied yet.
func New(c Config) *Store {
	c.Databases = cmp.Or(c.Databases, DefaultDatabases)
	c.MaxBulkBytes = cmp.Or(c.MaxBulkBytes, DefaultMaxBulkBytes)
	c.HighestLevel = cmp.Or(c.HighestLevel, HighestLevel)
	s := newStore(c, newState(c.Databases), keyspace.New(1, keyspace.Secret{}), false)
	s.useValues()
	return s
}

func newStore(c Config, st state, readScripts *keyspace.Space, isView bool) *Store {
	s := new(Store)
	s.init(c, st, readScripts, newRoom(c.makeRoomForOne(isView), c.Budget.SpillsAll))
	return s
}

func (s *Store) init(c Config, st state, readScripts *keyspace.Space, room *room) {
	*s = Store{config: c}
	s.executor = executor{
		state: st, handlers: handlerByNumber, room: room,
		maxBulkBytes: c.MaxBulkBytes, maxReplyBytes: MaxReplyBytes, redisVersion: c.RedisVersion,
		observer: &observer{state: &s.state, readScripts: readScripts},
	}
	s.meter.meter = s.noMeter()
	s.updateLimits()
	s.room.awaitFree, s.room.asked, s.observer.room = c.AwaitFree, s.checkWrite, s.room
	s.observer.accesses, s.readAccesses = &access.Table{}, s.observer.updatedAccesses
	s.beforeLogged, s.countDiskWait = s.dryRunIfDue, s.endAfterManyWaits
	s.player.between, s.player.queue = s.betweenOperations, s.queueOperations
	s.resetReaders()
}

// Result is the outcome of an entry or of a batch of reads.
type Result struct {
	Replies []byte // dst, with the replies appended
	// Postponed is the number of commands at the end of the batch that have no replies yet. The caller must execute
	// them next, as a new batch. The first ones may be Settled. No node has executed the others.
	Postponed int
	// Wait describes the last executed command if it waits; nil: it was answered.
	Wait *Wait
	// Refusal is the error for a piece that the state has refused. Its long entry is never executed.
	Refusal string
	// StopsSuccessors: the state will postpone each entry that names this one as its predecessor.
	StopsSuccessors bool
	// WantedBytes is the memory that GiveWay should free, if ReadPart has found no room.
	WantedBytes int64

	counted []countedReply // in a round, Commit completes these replies
}

func (s *Store) resultOfEntry(replies []byte) Result {
	result := Result{
		Replies: replies, Postponed: s.postponed, Wait: s.wait, Refusal: s.refusal,
		StopsSuccessors: s.quota.stopsSuccessors,
	}
	if r := s.observer.round; r != nil {
		result.counted = r.counted
	}
	return result
}

// write executes a write of the current entry, and records its effects if there is a round.
func (s *Store) write(c *Command, seeds *seeds, dst []byte) []byte {
	r := s.observer.round
	if r != nil && r.hasReplies { // the node of the client gets the time of each write
		s.stopwatch.start()
	}
	out, isPostponed := s.applyWrite(c, seeds, dst)
	if isPostponed {
		s.postponed++
	} else if r != nil {
		s.recordWrite(r, c, out, len(dst))
	}
	return out
}

// Apply executes an entry of commands and appends their replies to dst, up to about MaxReplyBytes. The index must
// increase from round to round; gaps are allowed. Apply panics if the entry would not pass CheckEntry. The store does
// not keep references to entry.
//
// Outside of a round, the changes are final at once, and the Listener gets nothing. That is for a state without a log.
func (s *Store) Apply(index uint64, entry []byte, dst []byte) Result {
	entry = s.beginEntry(index, entry)
	s.postponed = 0
	first, seeds := len(dst), seeds{s.entry.seed}
	for block := s.nextWrites(); len(block) > 0; block = s.nextWrites() {
		s.prefetchBlock(block)
		for i := range block {
			if s.postpones(&block[i]) {
				s.postponed++
				continue
			}
			s.useHint(i)
			start := len(dst)
			dst = s.write(&block[i], &seeds, dst)
			if s.isReplaying || start-first > s.maxReplyBytes {
				dst = dst[:start] // as in ApplyBatch
			}
		}
		clear(block) // a shorter block would keep the last commands
	}
	s.endEntry(entry)
	return s.resultOfEntry(dst)
}

// Replay is Apply on a node where nobody reads the replies. It uses scratch for them, and returns it as
// Result.Replies for the next call.
func (s *Store) Replay(index uint64, entry []byte, scratch []byte) Result {
	s.isReplaying = true
	defer func() { s.isReplaying = false }()
	return s.Apply(index, entry, scratch[:0])
}

// ApplyBatch is Apply on the node that made entry from batch, so it need not decode the commands again. It appends the
// replies of the commands of batch in order, except those that are Postponed. Commands that are not in the entry run at
// their position between the writes. After a Refusal there are no replies.
func (s *Store) ApplyBatch(index uint64, entry []byte, batch []Command, dst []byte) Result {
	entry = s.beginEntry(index, entry)
	if s.refusal != "" {
		batch = nil
	}
	own := s.beginReadsOfBatch(^s.entry.seed, dst)
	head, tail := splitAfterWrites(batch)
	if hasWrites := len(head) > 0 && head[len(head)-1].Class() == command.Write; hasWrites != (len(s.entry.Rest) > 0) {
		panic(fmt.Sprintf("fsm: entry %d was not made from its batch", index))
	}
	dst = s.applyWithReads(head, &own, dst)
	dst = s.readAfterWrites(tail, &own, dst)
	s.endEntry(entry)
	return s.resultOfEntry(dst)
}

// beginReadsOfBatch is called before the first command of a batch with writes.
func (s *Store) beginReadsOfBatch(seed uint64, dst []byte) localReads {
	s.postponed, s.diskWaits = 0, 0
	// Longer reads are settled, so that they delay nobody and their replies leave in parts.
	s.reads.steps = min(s.reads.steps, quotaSteps)
	s.reads.replyBytes, s.reads.longValueBytes = min(s.reads.replyBytes, 2*quotaBytes), 0
	s.stopwatch.start()
	return localReads{seeds: seeds{seed}, first: len(dst), base: len(dst)}
}

// readAfterWrites ends a batch with the reads that follow its last write.
func (s *Store) readAfterWrites(tail []Command, own *localReads, dst []byte) []byte {
	if s.postponed > 0 || len(tail) > 0 && tail[0].NeedsView {
		s.postponed += len(tail)
	} else if len(tail) > 0 {
		dst = s.readPart(tail, own, ReadLimits{Steps: MaxReadSteps}, dst)
	}
	s.stopwatch.stop()
	return dst
}

// splitAfterWrites divides a batch after its last write. The reads of tail can be postponed if they take long.
func splitAfterWrites(batch []Command) (head, tail []Command) {
	for i := len(batch); i > 0; i-- {
		if batch[i-1].Class() == command.Write {
			return batch[:i], batch[i:]
		}
	}
	return batch, nil
}

// localReads is what the reads of one batch share.
type localReads struct {
	seeds seeds
	first int // the position of their first reply
	base  int // the position in the replies from which MaxReplyBytes counts

	lacksRoom bool // a wait for memory has failed, so later reads do not wait
}

// applyWithReads executes the writes of batch, and its reads between them.
func (s *Store) applyWithReads(batch []Command, own *localReads, dst []byte) []byte {
	logged, settled := seeds{s.entry.seed}, 0
	for block := range slices.Chunk(batch, blockCommands) {
		s.prefetchBlock(block)
		for i := range block {
			s.useHint(i)
			c, start := &block[i], len(dst)
			switch isWrite := c.Class() == command.Write; {
			case s.postponed > 0 && c.Gone != nil: // as in Apply; it may be repeated
				dst = s.write(c, &logged, dst)
				fallthrough
			case s.postponed > 0 || s.quota.lacksPredecessor || s.postpones(c):
				s.postponed++
			case isWrite && settled > 0:
				s.observer.beginOwn(c)
				if reply := s.write(c, &logged, nil); s.postponed == 0 {
					s.settleWrite(c, reply)
					settled++
				}
			case isWrite:
				s.observer.beginOwn(c)
				dst = s.write(c, &logged, dst)
				if start-own.base > s.maxReplyBytes {
					dst = dst[:start] // truncated already
				}
			default:
				var isSettled bool
				dst, isSettled = s.readBetweenWrites(c, own, settled > 0, dst)
				if isSettled {
					settled++
				}
			}
		}
	}
	s.postponed += settled
	return dst
}

// readBetweenWrites answers c, or settles it. All commands that follow a settled one are settled too.
func (s *Store) readBetweenWrites(
	c *Command, own *localReads, followsSettled bool, dst []byte,
) (_ []byte, isSettled bool) {
	start, needsView := len(dst), followsSettled || c.NeedsView
	if !needsView {
		s.space.OnWait(s.countDiskWait)
		dst = s.readOwn(c, own, dst)
		s.space.OnWait(nil)
	}
	if needsView || s.reads.isUsedUp() {
		s.settle(c, own)
		return dst[:start], true
	}
	return dst, false
}

// endAfterManyWaits counts a wait for the disk by a read between the writes of a batch. After too many waits it ends
// the read, and the remaining reads run on views, see Settled. The limit of steps cannot do this: a wait takes no
// steps, although it delays all clients.
func (s *Store) endAfterManyWaits() {
	const maxDiskWaits = 64
	s.diskWaits++
	if s.diskWaits > maxDiskWaits {
		panic(keyspace.Miss{})
	}
}

// dropBuffers frees the memory that later commands would reuse.
func (s *Store) dropBuffers() {
	s.call, s.host, s.observer.propagated = call{}, scriptHost{}, nil
	s.compiler.reset()
}

func (s *Store) beginEntry(index uint64, entry []byte) (executed []byte) {
	r := s.observer.round
	s.isInRound, s.isLate, s.guard = r != nil, r != nil && r.IsLate, guard{}
	if index <= s.index || r != nil && index != r.index {
		panic(fmt.Sprintf("fsm: entry %d applied after %d, or in the round of another one", index, s.index))
	}
	s.observer.beginEntry()
	executed = s.begin(index, entry)
	s.dryRuns.entry = executed
	s.resetReads()
	if r != nil {
		s.recordBatch(r)
	}
	return executed
}

func (s *Store) endEntry(entry []byte) {
	s.endDryRuns()
	s.end()
	if r := s.observer.round; r != nil {
		s.recordBatchEnd(r)
	}
	s.forgetEntry(entry)
}

// forgetEntry drops the references to a long entry. The buffers that all entries reuse point into the entry. They would
// keep it in memory until a later entry overwrites them.
func (s *Store) forgetEntry(entry []byte) {
	if bigbytes.IsLong(entry) {
		s.call, s.prefetcher = call{}, keyspace.Prefetcher{}
		s.observer.propagated = nil
		s.resetReaders()
	}
}

func (s *Store) resetReads() {
	s.reads = s.newMeter()
	s.reads.isLocal, s.room.quickBytes = true, 0
}

// readOwn appends the reply of a read to dst. The work and the reply concern only this node.
func (s *Store) readOwn(c *Command, own *localReads, dst []byte) (out []byte) {
	if c.Settled != nil {
		return s.readSettled(c, own, dst)
	}
	if s.lacksKeys {
		s.stopwatch.skip(1)
		return resp.AppendError(dst, resp.ErrLoading)
	}
	if c.Literal != nil {
		s.stopwatch.skip(1)
		return s.appendFinalReply(dst, c.Literal)
	}
	s.observer.beginOwn(c)
	s.stopwatch.begins(c)
	s.readScripts, s.killScript = s.observer.readScripts, s.onKill
	s.room.begin(true)
	errText := s.metered(&s.reads, func() { out = s.execute(c, &own.seeds, false, own.base, dst) })
	s.room.isOptional = false
	s.readScripts, s.killScript = nil, nil
	switch errText {
	case "":
		return out
	case errNoRoom: // it ends an attempt like too many steps
		s.wantedBytes, s.reads.steps, errText = s.room.wantedBytes(), -1, resp.ErrNoMemoryForRead
	}
	s.stopwatch.ended(c)
	return resp.AppendError(dst, errText)
}

// nextWrites decodes the next commands of the entry.
func (s *Store) nextWrites() []Command {
	s.entry.forget()
	for n := range s.block {
		hasMore, err := s.entry.next(&s.block[n])
		if err != nil {
			panic(fmt.Sprintf("fsm: entry %d: %v", s.index, err))
		}
		if !hasMore {
			return s.block[:n]
		}
	}
	return s.block[:]
}

// Command is one command from a connection. Exactly one of these is set: Args with Spec, Exec,
// Literal, or Gone.
type Command struct {
	User  uint64 // the user who runs it, see acl.User.ID
	DB    int
	Proto int // RESP version of the reply, 2 or 3
	Spec  *command.Spec
	Args  [][]byte
	// Exec holds the queued commands of an EXEC.
	Exec *Exec
	// Literal is a reply that is known already. It only keeps its position among the replies of
	// the batch.
	Literal []byte
	// Waiting allows a blocking command to wait.
	Waiting *Waiting
	Gone    *Gone
	// Watched receives the versions of the keys of a WATCH.
	Watched *[]Watch
	// Settled is set by ApplyBatch.
	Settled *Settled
	// NeedsView: ApplyBatch does not try the read, but settles or postpones it.
	NeedsView bool
	// NoTouch: the command is no access for LRU and LFU, see CLIENT NO-TOUCH. It is not in the log.
	NoTouch bool
	// RequirePass is that of the client's node, for reads that show users. It is not in the log.
	RequirePass *acl.RequirePass
}

// Exec is a transaction. It executes all of its commands or, if a watched key has changed,
// none.
type Exec struct {
	Watches  []Watch
	Commands []Command // never nested
}

// Watch is a key with its version at the time of the WATCH command.
type Watch struct {
	DB      int
	Key     []byte
	Version uint64
}

// Class returns Write if any part of the command must go through the log. A Literal is a
// Session command.
func (c *Command) Class() command.Class {
	switch {
	case c.Exec != nil:
		for i := range c.Exec.Commands {
			if c.Exec.Commands[i].Class() == command.Write {
				return command.Write
			}
		}
		return command.Read
	case c.Literal != nil:
		return command.Session
	case c.Gone != nil:
		return command.Write
	}
	return c.Spec.Class
}

// HasWholeReply reports whether an executed command adds exactly one reply. A blocking command may add none, and an
// empty Literal leaves a hole in the reply of its transaction, which the connection fills.
func (c *Command) HasWholeReply() bool {
	isLiteral := func(queued Command) bool { return queued.Literal != nil }
	if c.Exec != nil {
		return !slices.ContainsFunc(c.Exec.Commands, isLiteral)
	}
	return c.Spec != nil && c.Waiting == nil
}

// NeedsClock reports whether the reply contains a time. It is false if the reply depends on
// time only because keys expire.
func (c *Command) NeedsClock() bool {
	if c.Exec != nil {
		for i := range c.Exec.Commands {
			if c.Exec.Commands[i].NeedsClock() {
				return true
			}
		}
		return false
	}
	return c.Spec != nil && c.Spec.NeedsClock
}

// A command that reads much data must not delay the commands after it. The amount of work is
// not known before the execution. So the command starts normally and counts its steps. If it
// passes a limit, it is aborted and runs again in another goroutine, on a view.

// MaxReadSteps is the maximum number of steps of a batch of reads in the main goroutine: about
// one millisecond.
const MaxReadSteps = 10_000

// readPartBytes of replies end a part of the reads. Their copy takes less than MaxReadSteps, and the connection can use
// one buffer for all parts. Parts of 4 MB took five times the CPU time.
const readPartBytes = 768 << 10

// ReadLimits are the limits of ReadPart.
type ReadLimits struct {
	// Steps is the limit of an attempt. If the commands need more, all of them are Postponed. The same
	// happens if one allocation exceeds MemoryPlan.MaxQuickReadBytes, or finds no room. With
	// AllSteps, each command has the limit of the cluster, and gets an error beyond it.
	Steps int64
	// ReplyBytes: longer replies omit strings. 0 means MaxReplyBytes, which is also the highest value.
	ReplyBytes int
	// RepliesAreFree: copying values into the replies takes no steps.
	RepliesAreFree bool
	// MayNotWait: a cold value that is not in the cache ends the attempt, like too many steps. See FetchMissing.
	MayNotWait bool
	// NeedsRoom: with AllSteps, a lack of memory ends the attempt too, and causes no error. See Result.WantedBytes.
	NeedsRoom bool
}

// AllSteps is a value of ReadLimits.Steps.
const AllSteps = -1

// ReadPart executes commands on the current state and appends their replies to dst. None of them may
// write, and the state does not change. After the steps of an entry or long replies, the others are Postponed.
func (s *Store) ReadPart(batch []Command, seed uint64, limits ReadLimits, dst []byte) Result {
	own := localReads{seeds: seeds{seed}, first: len(dst), base: len(dst)}
	if limits.ReplyBytes > 0 {
		own.base -= s.maxReplyBytes - limits.ReplyBytes
	}
	s.stopwatch.start()
	dst = s.readPart(batch, &own, limits, dst)
	s.stopwatch.stop()
	return Result{Replies: dst, Postponed: s.postponed, Wait: s.wait, WantedBytes: s.wantedBytes}
}

// ReadBatch is ReadPart for all commands, however long they take.
func (s *Store) ReadBatch(batch []Command, seed uint64, dst []byte) []byte {
	own := localReads{seeds: seeds{seed}, first: len(dst), base: len(dst)}
	s.stopwatch.start()
	for left := len(batch); left > 0; left = s.postponed {
		own.first = len(dst)
		dst = s.readPart(batch[len(batch)-left:], &own, ReadLimits{Steps: AllSteps}, dst)
	}
	s.stopwatch.stop()
	return dst
}

func (s *Store) readPart(batch []Command, own *localReads, limits ReadLimits, dst []byte) []byte {
	attempt := readAttempt{counters: s.observer.counters}
	defer s.endAttempt(&attempt)
	given, start, steps := dst, len(dst), int64(0)
	s.wait, s.postponed, s.wantedBytes = nil, len(batch), 0
	s.limitReads(limits)
	if limits.MayNotWait {
		s.space.SetMayWait(false)
		defer s.space.SetMayWait(true)
	} else {
		s.space.OnWait(s.poll) // a wait takes no steps
		defer s.space.OnWait(nil)
	}
	for block := range slices.Chunk(batch, blockCommands) {
		s.prefetchBlock(block)
		for i := range block {
			c, before, end := &block[i], s.reads.progress(), len(dst)
			if c.Class() == command.Write && c.Settled == nil {
				panic("fsm: a write in a batch of reads")
			}
			if (steps >= quotaSteps || end-start >= readPartBytes) && c.Literal == nil {
				return dst
			}
			if c.Settled != nil && c.Settled.ownsLongReply && end > start {
				return dst
			}
			s.noteInAttempt(&attempt, c)
			s.useHint(i)
			dst = s.readOwn(c, own, dst)
			steps += s.reads.progress() - before
			switch {
			case limits.Steps == AllSteps && (s.wantedBytes == 0 || !limits.NeedsRoom):
				s.limitReads(limits)
			case s.reads.steps < 0:
				s.undoReads(&attempt, batch)
				return given
			}
			if len(dst)-own.base > s.maxReplyBytes && end > own.first && c.Watched == nil {
				return dst[:end] // the reply may fit if it is the first one
			}
			s.postponed--
		}
	}
	return dst
}

// limitReads gives the reads of a batch without writes their limits.
func (s *Store) limitReads(limits ReadLimits) {
	s.resetReads()
	s.reads.steps *= longReadFactor
	s.reads.replyBytes, s.reads.repliesAreFree = math.MaxInt64/2, limits.RepliesAreFree
	if limits.Steps == AllSteps {
		return
	}
	s.reads.steps = limits.Steps
	if s.settings.MaxPinnedBytes() > 0 {
		s.room.quickBytes = s.settings.leastPlan().MaxQuickReadBytes()
	}
}

// readAttempt saves the things that reads can change, so that undoReads can restore them.
type readAttempt struct {
	counters counters
	watched  []watchedLength
	scripts  *keyspace.Savepoint // nil until a command may store one
}

type watchedLength struct {
	list   *[]Watch
	length int
}

func (s *Store) noteInAttempt(a *readAttempt, c *Command) {
	if a.scripts == nil && (c.Exec != nil || c.Spec != nil && c.Spec.HasScript) {
		a.scripts = new(keyspace.Savepoint)
		s.observer.readScripts.Savepoint(a.scripts)
	}
	if c.Watched != nil {
		a.watched = append(a.watched, watchedLength{c.Watched, len(*c.Watched)})
	}
}

// undoReads postpones all commands of an attempt.
func (s *Store) undoReads(a *readAttempt, batch []Command) {
	s.observer.counters, s.postponed = a.counters, len(batch)
	for _, w := range slices.Backward(a.watched) {
		*w.list = (*w.list)[:w.length]
	}
	if a.scripts != nil { // or an earlier EVALSHA_RO would find them in the next attempt
		s.observer.readScripts.RollBack(a.scripts)
		a.scripts = nil
	}
}

func (s *Store) endAttempt(a *readAttempt) {
	s.room.quickBytes = 0
	s.call.args, s.call.out, s.observer.propagated = nil, nil, nil // they may be long, and the next command needs room
	if a.scripts != nil {
		s.observer.readScripts.Keep(a.scripts)
	}
}

// KeepScriptsOf stores the script of each EVAL_RO of a batch in this Store. A view that runs the batch cannot keep the
// scripts, because what a view stores is lost with the view. If the checks of rights take too many steps, KeepScriptsOf
// skips the remaining commands.
func (s *Store) KeepScriptsOf(batch []Command) { s.keepScriptsOf(batch, quotaSteps) }

func (s *Store) keepScriptsOf(batch []Command, steps int64) (leftSteps int64) {
	for i := 0; i < len(batch) && steps > 0; i++ {
		switch c := &batch[i]; {
		case c.Settled != nil: // the node stored its scripts when it executed the command
		case c.Exec != nil:
			steps = s.keepScriptsOf(c.Exec.Commands, steps)
		case c.Spec != nil && c.Spec.HasScript:
			d, checkSteps := s.checkRights(c)
			steps -= checkSteps
			keys, isNumber := resp.ParseInt(c.Args[2])
			hasKeys := isNumber && 0 <= keys && keys <= int64(len(c.Args)-3) // as in eval
			if d.Reason == acl.Allowed && hasKeys {
				s.keepReadScript(s.observer.readScripts, scriptID(c.Args[1]), c.Args[1])
			}
		}
	}
	return steps
}

// View returns a Store with the current state. It takes the same short time for any size. Use
// it for ReadBatch and Snapshot in another goroutine, and call EndView at the end.
func (s *Store) View() *Store {
	s.space.DropForecast()
	v := newStore(s.config, s.clone(), s.observer.readScripts.Clone(), true)
	v.maxReplyBytes, v.observer.onFailure, v.lacksKeys = s.maxReplyBytes, s.observer.onFailure, s.lacksKeys
	return v
}

// Interruption is a panic that ends a command from outside. Its text is an error reply.
type Interruption string

// OnPoll makes long commands call poll about every millisecond. poll may panic with an Interruption. A read of
// this node then gets it as its reply. In a logged command the panic continues, and the Store must not be used
// any more. Views do not inherit poll.
func (s *Store) OnPoll(poll func(inScript bool)) {
	pollAndObey := func(inScript bool) {
		poll(inScript)
		s.obey()
	}
	s.poll, s.pollScript = func() { pollAndObey(false) }, func() { pollAndObey(true) }
}

// WasInterrupted reports whether an Interruption has ended a logged command.
func (s *Store) WasInterrupted() bool { return s.isInterrupted }

// OnKill sets what SCRIPT KILL and FUNCTION KILL call. kill reports whether it has found a script.
func (s *Store) OnKill(kill func() bool) { s.onKill = kill }

// EndView releases a View that is not used any more.
func (s *Store) EndView(v *Store) {
	for _, space := range v.spaces() {
		space.Release()
	}
	v.observer.readScripts.Release()
	s.observer.accesses.TakeTouches(v.observer.accesses)
	s.observer.hits += v.observer.hits
	s.observer.misses += v.observer.misses
	s.observer.commands += v.observer.commands
}

// Stats contains numbers for INFO and for metrics.
type Stats struct {
	Databases   []DatabaseStats // only those with keys, by number
	Keys        int             // of all databases, including expired keys that were not removed yet
	Expires     int             // keys with an expiry
	MemoryBytes int64           // estimated size of the data, hot and cold
	PinnedBytes int64           // estimate of what must stay in memory
	Fullness    Fullness
	Settings    Settings
	Import      ImportStats
	Indexes     []IndexStats
	Scripts     int    // that EVALSHA can find
	Libraries   int    // of functions
	Functions   int    // in them
	CodeBytes   int64  // estimated memory for the text of scripts and libraries
	WaitedKeys  int    // for which a client of any node waits
	GroupKeys   int    // those of them for which a consumer of a group waits
	ExpiredKeys uint64 // removed because they had expired, since the start of the log
	EvictedKeys uint64 // removed to free memory, since the start of the log

	// Since the start of the process, on this node only.
	KeyspaceHits, KeyspaceMisses uint64
	Commands                     uint64 // executed, including those within a transaction
	Changes                      uint64 // of keys, libraries and indexes: one for each event, and for each flushed key
	ColdBytes                    int64  // the part of MemoryBytes that is on the disk
	ColdWaits                    uint64 // how often all other commands have waited for a read of the disk
	AccessTableBytes             int64  // for LRU and LFU; not a part of MemoryBytes
}

// DatabaseStats contains the numbers of one database.
type DatabaseStats struct {
	DB, Keys, Expires int
	AverageTTLMs      int64
}

// ExecutedCommands returns Stats.Commands.
func (s *Store) ExecutedCommands() uint64 { return s.observer.commands }

// Stats returns the current numbers. It visits each database and each index.
func (s *Store) Stats() Stats {
	st := Stats{
		Settings:       s.settings,
		Import:         s.Import(),
		Indexes:        s.indexStats(),
		Scripts:        s.code.Len(scriptCode),
		Libraries:      s.code.Len(libraryCode),
		Functions:      s.code.Len(functionNames),
		CodeBytes:      s.code.Bytes(),
		WaitedKeys:     s.waiters.keys,
		GroupKeys:      s.waiters.groupKeys,
		ExpiredKeys:    s.expired,
		EvictedKeys:    s.evicted,
		KeyspaceHits:   s.observer.hits,
		KeyspaceMisses: s.observer.misses,
		Commands:       s.observer.commands,
		Changes:        s.observer.changes,
		MemoryBytes:    s.MemoryBytes(),
		Fullness:       s.Fullness(),

		PinnedBytes:      s.PinnedBytes(),
		ColdBytes:        s.space.ColdBytes(),
		ColdWaits:        uint64(s.space.Waits()),
		AccessTableBytes: s.AccessTableBytes(),
	}
	for db := range s.databases() {
		keys := s.space.Len(db)
		if keys == 0 {
			continue
		}
		expires, average := s.space.Expires(db)
		if expires > 0 {
			average = max(average-s.now, 0)
		}
		st.Databases = append(st.Databases, DatabaseStats{db, keys, expires, average})
		st.Keys += keys
		st.Expires += expires
	}
	return st
}

// emptyBytes is the approximate size of an empty store. So even the lowest maxmemory refuses
// writes, as in Redis.
const emptyBytes = 1 << 10

// MemoryBytes estimates the memory of the data, as in Stats. It is the same on all nodes.
func (s *state) MemoryBytes() int64 { return emptyBytes + s.space.Bytes() }
