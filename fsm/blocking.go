package fsm

import (
	"math"
	"slices"
	"strings"

	"redoubt/fsm/acl"
	"redoubt/fsm/command"
	"redoubt/fsm/keyspace"
	"redoubt/fsm/registry"
	"redoubt/internal/bigbytes"
	"redoubt/resp"
)

// A blocking command that finds nothing adds a waiter to the replicated state. So clients are
// served in the order of the log, independent of the nodes to which they are connected:
//
//  1. When a later command adds what the client waits for, the client's command runs again,
//     within the same entry. The waiter stores the reply.
//  2. The client's node then sends the command again, with Waiting.Since, and gets the reply.
//  3. If the client or its node no longer exists, the popped items are returned to their key.
//
// A change that can serve nobody wakes nobody, see edit.wake.
//
// Commands such as BLMOVE leave their items in the state, so step 3 returns nothing. Their reply is
// final after step 1, and the node may skip step 2: see Woken.FinalReply. If step 2 finds no waiter, step 3 may
// have dropped such a reply. So the outcome is unknown, unless the node has seen that nobody served it: see NoWaiter.

// Waiting allows a blocking command to wait. The command must be the last one of its batch. If
// it waits, it replies nothing, and Result.Wait describes it. Without Waiting, a blocking
// command replies immediately, as in a transaction.
type Waiting struct {
	// Since is the log index at which the client began to wait; 0 means that it begins now.
	// Reads do not wait in the replicated state: for them, any other number means that the
	// client has waited.
	Since uint64
	// Stop ends the waiting. The reply is the stored one. If there is none, nothing is replied.
	Stop bool
}

// NoWaiter is Waiting.Since of a client whose waiter was removed before anything served it.
const NoWaiter = math.MaxUint64

// MayWait reports whether a command waits if it finds nothing.
func MayWait(s *command.Spec, args [][]byte) bool {
	if s.Class == command.Session || s.Flags&command.FlagBlocking == 0 {
		return false
	}
	isBlock := func(arg []byte) bool { return optionIs(arg, "BLOCK") }
	return !strings.Contains(s.Syntax, "[BLOCK") || slices.ContainsFunc(args, isBlock)
}

// MayHaveRun reports whether a command that is sent again may have an effect even if it is refused now.
// A push may have served it, and nothing undoes these commands.
func (c *Command) MayHaveRun() bool {
	if c.Waiting == nil || c.Waiting.Since == 0 || c.Waiting.Since == NoWaiter {
		return false
	}
	return c.Spec.ServedForGood
}

// Gone names clients that do not wait any more, because nobody would receive their reply.
type Gone struct {
	Since uint64 // one client, see Waiting
	Boot  uint64 // or all clients of this process, see Origin
}

// Wait describes a waiting client.
type Wait struct {
	Since     uint64         // see Waiting; 0 for a read, which does not wait in the state
	TimeoutMs int64          // from the command; 0 = none
	Entries   []AwaitedEntry // the entries for which a read waits; repeat the read when one of them may exist
	IsTimed   bool           // time alone can serve the client: an entry becomes idle, or a lock expires
}

func (w *waiter) wait(since uint64) *Wait {
	isTimed := w.claim.isOn || w.kind == keyspace.String
	return &Wait{Since: since, TimeoutMs: w.timeoutMs, Entries: w.entries, IsTimed: isTimed}
}

// AwaitedEntry means the next entry of a stream after an id.
type AwaitedEntry struct {
	Key   []byte // in the arguments of the command
	after streamID
}

// MayCome reports whether the changes of the key may have added the entry. Most changes add nothing for a client.
func (a *AwaitedEntry) MayCome(arrivals Arrivals) bool { return a.after.less(arrivals.highest) }

// Includes reports whether each change that wakes a reader of o also wakes a reader of a. Both have the same key.
func (a *AwaitedEntry) Includes(o *AwaitedEntry) bool { return !o.after.less(a.after) }

// Arrivals sums up which entries some changes of one key may have added. The zero value means none.
type Arrivals struct{ highest streamID }

// Add includes a change of the key.
func (a *Arrivals) Add(c *Change) {
	switch c.Event {
	case "xadd":
		if c.Command == nil {
			a.highest = maxStreamID
		} else if id := c.addedEntry(); a.highest.less(id) {
			a.highest = id
		}
	case "rename_to", "move_to", "copy_to", "restore": // a whole stream may appear
		a.highest = maxStreamID
	}
}

// addedEntry returns the id of the entry that XADD has added.
func (c *Change) addedEntry() streamID {
	at := 2
	if string(c.Command[at]) == "MAXLEN" {
		at = 4
	}
	id, _ := parseStreamID(c.Command[at], 0)
	return id
}

// orWait ends a blocking command that has found nothing under its keys. The client then waits
// until one of the keys has a value of this kind. If it cannot wait, orWait calls reply.
func (c *call) orWait(kind keyspace.Kind, keys [][]byte, timeoutMs int64, reply func()) {
	if c.waiter == nil {
		reply()
		return
	}
	w := c.waiter
	w.waits, w.kind, w.keys, w.timeoutMs = true, kind, keys, timeoutMs
}

// setUndo stores the command that undoes a pop. It is needed if the command runs for a
// waiting client. It keeps the list, and copies the arguments.
func (c *call) setUndo(args ...[]byte) {
	if !c.needsUndo() {
		return
	}
	for i, arg := range args {
		c.allocate(len(arg)) // only now, because the heap keeps no room for a copy that comes later
		args[i] = append([]byte{}, arg...)
	}
	c.waiter.undo = args
}

// newUndo returns the first arguments for setUndo, with room for so many more.
func (c *call) newUndo(more int, first ...[]byte) [][]byte {
	c.allocate(more * sliceHeaderBytes)
	return append(make([][]byte, 0, len(first)+more), first...)
}

// needsUndo reports whether the reply will wait in the state.
func (c *call) needsUndo() bool {
	return c.isServed() && c.store.waiters.find(c.waiter.since) != nil
}

// isServed reports whether the command runs again for a client that has waited.
func (c *call) isServed() bool { return c.waiter != nil && c.waiter.since != 0 }

// executeWaiting executes a blocking command that may wait. If the command was sent again, it
// replies the stored result.
func (s *executor) executeWaiting(c *Command, seeds *seeds, logged bool, base int, dst []byte) []byte {
	s.wait = nil
	if since := c.Waiting.Since; since != 0 && logged {
		w := s.waiters.find(since)
		s.guard.mayRefuse = s.guard.mayRefuse && w == nil // a client that was served must get its reply
		switch {
		case w == nil && c.MayHaveRun():
			return resp.AppendError(dst, resp.ErrWaiterLost)
		case w == nil && c.Waiting.Stop:
			return dst
		case w == nil: // it was removed while its node was not reachable
		case w.isServed():
			dst = s.appendReply(dst, w.reply) // first, because no undo would restore the waiter
			s.waiters.remove(w)
			return dst
		case c.Waiting.Stop:
			s.waiters.remove(w)
			return dst
		default:
			s.wait = w.wait(since)
			return dst
		}
	}
	w := &waiter{since: c.Waiting.Since}
	w.command = Command{User: c.User, DB: c.DB, Proto: c.Proto, Spec: c.Spec, Args: c.Args}
	dst = s.invoke(&w.command, w, seeds, logged, base, dst)
	if !w.waits {
		return dst
	}
	if w.bytes() > maxWaiterBytes {
		return resp.AppendError(dst, resp.ErrWaiterTooLarge)
	}
	if logged && !s.hasRoomFor(w) {
		return resp.AppendError(dst, resp.ErrWaitersMemory)
	}
	if logged {
		s.checkWrite()
		s.guard.mayRefuse = false // no undo would remove the waiter
	}
	s.wait = w.wait(0)
	if logged {
		w.since, w.boot = s.index, s.entry.origin.Boot
		w.copyArguments()
		s.waiters.add(w)
		s.wait.Since = w.since
	}
	return dst
}

// hasRoomFor reports whether one more client may wait. Small waiters always have a part of the bound. Large ones may
// wait for ever, and the bound falls below their sum when the keys grow.
func (s *executor) hasRoomFor(w *waiter) bool {
	const smallPart = 4
	bound := s.waitersBound()
	if s.waitersBytes()+int64(w.bytes()) <= bound {
		return true
	}
	return w.smallBytes() > 0 && int64(s.waiters.smallBytes+w.smallBytes()) <= bound/smallPart
}

// copyArguments copies the arguments, which are in the memory of the entry. It removes
// duplicate keys.
func (w *waiter) copyArguments() {
	w.command.Args = cloneAll(w.command.Args)
	known := make(map[string]struct{}, len(w.keys))
	var keys [][]byte
	for _, key := range w.keys {
		if _, twice := known[string(key)]; !twice {
			known[string(key)] = struct{}{}
			keys = append(keys, slices.Clone(key))
		}
	}
	w.keys = keys
}

func cloneAll(args [][]byte) [][]byte {
	clone := make([][]byte, len(args))
	for i, arg := range args {
		clone[i] = append([]byte{}, arg...)
	}
	return clone
}

// serveWaiters runs the commands of clients that wait for changed keys, in the order in which
// they began to wait. These commands can change other keys, whose waiters are served in the next round.
func (s *executor) serveWaiters(seeds *seeds) {
	if len(s.waiters.changed) > 0 && s.waiters.servedBytes() == 0 {
		s.longestServedBytes = 0
	}
	for len(s.waiters.changed) > 0 {
		changed := withoutRepeats(s.waiters.changed)
		s.waiters.changed, s.waiters.noted = nil, nil
		for _, change := range changed {
			for _, kind := range waitedKinds {
				s.serveQueues(waitedKey{change.db, kind, change.name}, change.queues, seeds)
			}
		}
	}
}

func (s *executor) serveQueues(key waitedKey, which queues, seeds *seeds) {
	i, _ := findQueue(s.waiters.byKey.Get(key), which.group)
	for i < len(s.waiters.byKey.Get(key)) && which.include(&s.waiters.byKey.Get(key)[i]) && s.mayServe(key) {
		queue := s.waiters.byKey.Get(key)[i].waiters
		if !s.serve(queue[0], key, seeds) && !s.serveClaim(queue, key, seeds) {
			i++ // there is nothing for the others in this queue either
		}
	}
}

// mayServe reports whether the clients that wait for a key must be examined. Clients of a
// consumer group also get a reply if their stream is deleted. Clients that wait for a lock wait
// until its key is deleted.
func (s *executor) mayServe(key waitedKey) bool {
	if key.kind == keyspace.Stream || key.kind == keyspace.String {
		return true
	}
	var r keyspace.Record
	_, found := s.space.Peek(key.db, []byte(key.name), &r)
	return found && !r.Expired(s.expiryCutoff()) && r.Kind == key.kind
}

// hasNews reports whether the command of a waiter must run again after a key has changed. The command
// reads all its streams. If it ran for each changed one in vain, the work would be quadratic.
func (s *executor) hasNews(w *waiter, key waitedKey) bool {
	has := true // also if the meter is used up: serve then sends the client away
	if key.kind == keyspace.Stream && len(w.keys) > 1 {
		c := call{store: s, db: key.db, now: s.now}
		s.metered(&s.meters.waiters, func() { has = c.streamHasNews([]byte(key.name), w) })
	}
	return has
}

// serve runs the command of a waiter again after a key has changed. It returns false if the client must
// continue to wait.
func (s *executor) serve(w *waiter, key waitedKey, seeds *seeds) bool {
	if !s.hasNews(w, key) {
		return false
	}
	if s.followsPlan() && s.hasServedEnough() {
		s.cancelWaiters(&Gone{Since: w.since}, seeds)
		return true
	}
	served := *w // a copy, because views may be reading w
	served.waits, served.undo = false, nil
	var reply []byte
	d, steps := s.checkRights(&served.command)
	s.meters.waiters.steps -= steps
	if d.Reason != acl.Allowed { // the permissions have changed
		reply = resp.AppendError(reply, NoPermission(d, served.command.Spec))
	} else {
		m := &s.meters.waiters
		replied := m.replied()
		errText := s.guarded(m, w.command.mayGrow(), func() {
			reply = s.invoke(&served.command, &served, seeds, true, 0, nil)
			keptBytes := int64(len(reply) + bytesOf(served.undo)) // by all members, and by each snapshot
			if keptBytes > s.storedBound(s.maxEffectsBytes()/2) {
				panic(overLimit(resp.ErrMisconf))
			}
		})
		s.longestServedBytes = max(s.longestServedBytes, m.replied()-replied)
		if errText != "" { // the client's node sends the command again, in an entry of its own
			s.cancelWaiters(&Gone{Since: w.since}, seeds)
			return true
		}
	}
	if served.waits {
		s.waiters.setDue(w, served.claim.dueMs)
		return false
	}
	served.reply = reply
	if cap(reply) > len(reply)+len(reply)/8 { // servedBytes does not count spare capacity
		s.prepareRoom(len(reply), false)
		served.reply = bigbytes.WithCapacity(reply, len(reply))
	}
	if s.isInRound {
		s.observer.growEntry(len(reply) + bytesOf(served.undo))
	}
	s.waiters.serve(w, &served)
	return true
}

// hasServedEnough reports whether the other waiters must send their commands again, in entries of their own. The rest
// of the memory and of the disk is for other commands.
func (s *executor) hasServedEnough() bool {
	const maxServingSteps = 20_000_000
	takenSteps := s.maxSteps() - s.meters.waiters.steps
	maxBytes := s.plan().MaxEntryBytes() / 2 // the entry has a copy of each reply, and all members must take it
	return takenSteps > maxServingSteps || s.waiters.servedBytes() > s.storedBound(maxBytes)
}

// undoServed returns the items that the command of a waiter has popped.
func (s *executor) undoServed(w *waiter, seeds *seeds) {
	if w.undo != nil && !s.hasLostLock(w) {
		spec, _ := registry.Commands.Resolve(w.undo)
		undo := Command{DB: w.command.DB, Proto: w.command.Proto, Spec: spec, Args: w.undo}
		s.withoutLimits(func() { s.invoke(&undo, nil, seeds, true, 0, nil) })
	}
}

// cancelWaiters removes clients that no longer exist.
func (s *executor) cancelWaiters(g *Gone, seeds *seeds) {
	var gone []*waiter
	if w := s.waiters.find(g.Since); w != nil {
		gone = append(gone, w)
	}
	if g.Boot != 0 {
		for _, w := range s.waiters.all {
			if w.boot == g.Boot {
				gone = append(gone, w)
			}
		}
	}
	for _, w := range gone {
		s.waiters.remove(w)
		s.waiters.woken = append(s.waiters.woken, w.since) // if the client still exists, it starts to wait again
		s.waiters.round.recordWoken(w.since, s.longestServedBytes)
	}
	for _, w := range slices.Backward(gone) { // in reverse, so that the elements get their old order
		s.undoServed(w, seeds)
	}
}

// serveClaim is called if the first client of a queue must continue to wait. It tries the client with
// the shortest idle time, and reports whether that one was served.
func (s *executor) serveClaim(queue []*waiter, key waitedKey, seeds *seeds) bool {
	if s.waiters.claiming == 0 {
		return false
	}
	s.meters.waiters.steps -= int64(len(queue) / 8) // the next count notices the end
	shortest := queue[0]
	for _, w := range queue {
		if w.claim.isOn && (!shortest.claim.isOn || w.claim.minIdleMs < shortest.claim.minIdleMs) {
			shortest = w
		}
	}
	return shortest != queue[0] && s.serve(shortest, key, seeds)
}
