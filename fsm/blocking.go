package fsm

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"redoubt/fsm/acl"
	"redoubt/fsm/command"
	"redoubt/fsm/keyspace"
	"redoubt/fsm/registry"
	"redoubt/internal/bigbytes"
	"redoubt/internal/shrink"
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
// final after step 1, and the node may skip step 2: see Store.FinalReply.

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
	if c.Waiting == nil || c.Waiting.Since == 0 {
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
		args[i] = append([]byte{}, arg...)
	}
	c.waiter.undo = args
}

// newUndo returns the first arguments for setUndo, with room for as many more as the limit may allow. With a plan, a
// command that cannot succeed ends here, before it has filled all the memory that the plan gives it.
func (c *call) newUndo(more int, first ...[]byte) [][]byte {
	allowed := c.store.meter.allowedBytes() / (2 * sliceHeaderBytes)
	if more > allowed && more > entryFreeBytes && c.store.meter.followsPlan {
		panic(overLimit(resp.ErrTooMuchMemory))
	}
	more = min(more, allowed)
	c.store.meter.room.take(more * sliceHeaderBytes)
	return append(make([][]byte, 0, len(first)+more), first...)
}

// checkUndo ends a pop if the return of so many items could write too many pages. No limit can refuse a return, and the
// key may have any cold value by then. The client sends its command again, and then needs no undo.
func (c *call) checkUndo(items int) {
	m := c.store.meter
	bytes := int64(c.store.waiters.undoPages+pagesOfUndo(c.waiter.kind, items)) * pageBytes
	if m.followsPlan && m.maxRewrittenBytes > 0 && bytes > m.maxRewrittenBytes {
		panic(overLimit(resp.ErrTooManyRewrites))
	}
}

// pagesOfUndo returns how many pages the return of so many items may change. A member has its place in two trees.
// Elements all go to one end of their list, and may split the page there.
func pagesOfUndo(kind keyspace.Kind, items int) int {
	if kind == keyspace.SortedSet {
		return 2 * items
	}
	return 2
}

// undoPages is pagesOfUndo for a served client. A lock counts nothing.
func (w *waiter) undoPages() int {
	if w.undo == nil || w.releasesLock() {
		return 0
	}
	const firstArguments = 3 // ZADD key NX
	return pagesOfUndo(w.kind, (len(w.undo)-firstArguments)/2)
}

// countUndo counts one of so many items for setUndo. A single short one is free, so a full node serves its queues. A
// long one is copied twice. If that does not fit, the client sends its command again, and then needs no undo.
func (c *call) countUndo(bytes, items int) {
	switch {
	case bytes > entryFreeBytes:
		c.allocate(2 * bytes)
	case items > 1:
		c.allocate(bytes)
	}
}

// needsUndo reports whether the reply will wait in the state. Level 4 also counts an undo for a command that was sent
// again.
func (c *call) needsUndo() bool {
	return c.isServed() && (c.level() < levelMemoryPlan || c.store.waiters.find(c.waiter.since) != nil)
}

// isServed reports whether the command runs again for a client that has waited.
func (c *call) isServed() bool { return c.waiter != nil && c.waiter.since != 0 }

// executeWaiting executes a blocking command that may wait. If the command was sent again, it
// replies the stored result.
func (s *executor) executeWaiting(c *Command, seeds *seeds, logged bool, base int, dst []byte) []byte {
	s.wait = nil
	if since := c.Waiting.Since; since != 0 && logged {
		w := s.waiters.find(since)
		switch {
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
		s.checkCeiling(s.quota.ceiling) // no undo would remove the waiter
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
func (s *state) hasRoomFor(w *waiter) bool {
	const smallPart = 4
	bound := s.waitersBound()
	if s.waitersBytes()+int64(w.bytes()) <= bound {
		return true
	}
	return s.followsPlan() && w.smallBytes() > 0 && int64(s.waiters.smallBytes+w.smallBytes()) <= bound/smallPart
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
	if s.followsPlan() {
		s.meters.waiters.steps -= steps
	}
	if d.Reason != acl.Allowed { // the permissions have changed
		reply = resp.AppendError(reply, NoPermission(d, served.command.Spec))
	} else {
		var errText string
		unserved, filledBytes := served, s.meters.waiters.filledBytes
		reply, errText = s.retryForRoom(&s.meters.waiters, &w.command, seeds, func(bool) []byte {
			served = unserved
			s.quota.ceiling = s.ceilingOf(&w.command, s.isFarAboveLimit(s.space.Bytes()))
			out := s.invoke(&served.command, &served, seeds, true, 0, nil)
			s.checkCeiling(s.quota.ceiling)
			if int64(len(out)+bytesOf(served.undo)) > s.storedBound(math.MaxInt64) { // no snapshot has room for it
				panic(overLimit(resp.ErrMisconf))
			}
			return out
		})
		s.longestServedBytes = max(s.longestServedBytes, s.meters.waiters.filledBytes-filledBytes)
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
	s.waiters.serve(w, &served)
	return true
}

// hasServedEnough reports whether the other waiters must send their commands again, in entries of their own. The rest
// of the memory and of the disk is for other commands, and a burst can postpone only whole entries.
func (s *executor) hasServedEnough() bool {
	const maxServingSteps = 20_000_000
	takenSteps := s.maxSteps() - s.meters.waiters.steps
	return takenSteps > maxServingSteps || s.waiters.servedBytes() > s.storedBound(s.plan().MaxCommandBytes()/2)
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
	}
	for _, w := range slices.Backward(gone) { // in reverse, so that the elements get their old order
		s.undoServed(w, seeds)
	}
}

// waiters are the waiting clients of all nodes, in the order in which they began to wait. They
// are part of the replicated state.
type waiters struct {
	all   []*waiter                          // ordered by since
	byKey shrink.Map[waitedKey, []waitQueue] // for each key, ordered by group
	nodes []waitingNode
	locks map[string]uint64 // reply → since, for the waiters that would release a lock

	claiming int         // the number of waiters in lines that have a claim
	due      []dueWaiter // those of them with a due time, the earliest first

	keys       int          // for which a client waits
	groupKeys  int          // those of them for which a consumer of a group waits
	bytes      int          // approximate memory
	extraBytes int          // what bytes leaves out
	smallBytes int          // the memory of the waiters with few keys
	replyBytes int          // of the stored replies
	undoBytes  int          // of their undo commands
	undoPages  int          // that the undo commands may write again
	digest     uint64       // the sum of their hashes; part of Store.Hash
	changed    []changedKey // their waiters were not served yet
	woken      []uint64     // clients that were served or removed, by Waiting.Since

	// noted has most elements of a long list of changes. So a script that changes one key for ever does not fill it.
	noted map[changedKey]bool
}

// waiter is a waiting client. Views share it, so it never changes after it was added: a new
// waiter replaces it.
type waiter struct {
	since     uint64 // log index
	boot      uint64 // Origin.Boot of the client's node
	command   Command
	kind      keyspace.Kind
	keys      [][]byte // each once
	group     string   // consumer group of a stream, or empty
	timeoutMs int64
	entries   []AwaitedEntry // the entries for which XREAD waits
	claim     claim

	reply []byte   // the reply that the client will get; nil: none yet
	undo  [][]byte // the command that returns the popped items; nil: there is none

	waits bool // the command has found nothing, see orWait
}

type waitedKey struct {
	db   int
	kind keyspace.Kind
	name string
}

// changedKey is a key whose change may serve the clients in some of its queues.
type changedKey struct {
	db   int
	name string
	queues
}

// queues selects among the queues of a key. The zero value selects all.
type queues struct {
	isOne bool
	group string // of that one
}

func (which queues) include(q *waitQueue) bool { return !which.isOne || q.group == which.group }

// waitQueue contains the clients that wait for the same kind of value at a key, ordered by since. If
// the key has nothing for the first client, it has nothing for the others, except for a claim.
type waitQueue struct {
	name    string // of the key; all records in waiters.changed share it
	group   string
	waiters []*waiter
}

// waitingNode counts the waiters of one process of a node.
type waitingNode struct {
	boot  uint64
	count int
}

// Woken returns the clients that need not wait any more, because they were served or removed.
// It identifies each by its Waiting.Since. The list contains all such clients since the last
// call. It is valid until the next entry.
func (s *Store) Woken() []uint64 {
	woken := s.waiters.woken
	s.waiters.woken = woken[:0]
	return woken
}

// FinalReply returns the reply of a served client if no later entry can undo its command. Otherwise
// it returns nil. The reply never changes. The waiter stays in the state until a Gone removes it,
// so a node that has missed the entry finds the reply in a snapshot.
func (s *Store) FinalReply(since uint64) []byte {
	if w := s.waiters.find(since); w != nil && w.undo == nil {
		return w.reply
	}
	return nil
}

// ExpectedReplyBytes estimates the reply of a woken client that was removed, and must execute its command again.
// One entry may wake thousands of them, and each may get the same long value. It returns 0 for a served client.
func (s *Store) ExpectedReplyBytes(since uint64) int {
	if s.waiters.find(since) != nil {
		return 0
	}
	return int(s.longestServedBytes)
}

// WaitingNodes appends the Origin.Boot of every process that has waiting clients, in a fixed
// order.
func (s *Store) WaitingNodes(dst []uint64) []uint64 {
	for _, n := range s.waiters.nodes {
		dst = append(dst, n.boot)
	}
	return dst
}

// WaitingSince returns Waiting.Since of all waiting clients of a process.
func (s *Store) WaitingSince(boot uint64) (since []uint64) {
	for _, w := range s.waiters.all {
		if w.boot == boot {
			since = append(since, w.since)
		}
	}
	return since
}

func (w *waiter) isServed() bool { return w.reply != nil }

const (
	// maxWaitersBytes bounds the memory of all waiters, on every node. This is enough for
	// 30,000 clients that wait for 50 keys each.
	maxWaitersBytes = 512 << 20
	// maxWaiterBytes bounds the memory of one waiter. This also bounds the time of an entry,
	// because each key is added to a table and removed again. It is enough for 16,000 short
	// keys.
	maxWaiterBytes = 4 << 20
	// waitedKeyBytes is the memory for one key of a waiter, without its name.
	waitedKeyBytes = 256
	// waitedKeySteps is the cost of examining the waiters of a key.
	waitedKeySteps = 16
)

// bytes estimates the memory of w while it waits.
func (w *waiter) bytes() int {
	n := len(w.keys) * waitedKeyBytes
	for _, key := range w.keys {
		n += 2 * len(key)
	}
	for _, arg := range w.command.Args {
		n += len(arg)
	}
	return n
}

// extraBytes is what bytes leaves out. It counts only with the plan.
func (w *waiter) extraBytes() int { return ArgumentBytes*len(w.command.Args) + len(w.group) }

// smallBytes returns the memory of a waiter with a few keys, and 0 for a larger one.
func (w *waiter) smallBytes() int {
	const maxBytes = 4 << 10
	if bytes := w.bytes() + w.extraBytes(); bytes <= maxBytes {
		return bytes
	}
	return 0
}

// servedBytes returns the memory that waits until the nodes of served clients fetch the replies.
func (ws *waiters) servedBytes() int64 { return int64(ws.replyBytes + ws.undoBytes) }

func (w *waiter) waitedKey(key []byte) waitedKey {
	return waitedKey{w.command.DB, w.kind, string(key)}
}

func (w *waiter) hash() uint64 {
	return mix(w.since^mix(w.boot^uint64(w.kind)<<32^uint64(len(w.reply)))) + uint64(w.claim.dueMs)
}

// add adds a waiter that is newer than all others.
func (ws *waiters) add(w *waiter) {
	ws.all = append(ws.all, w)
	ws.digest += w.hash()
	ws.bytes += w.bytes()
	ws.extraBytes += w.extraBytes()
	ws.smallBytes += w.smallBytes()
	ws.replyBytes += len(w.reply)
	ws.undoBytes += bytesOf(w.undo)
	ws.undoPages += w.undoPages()
	i, known := ws.node(w.boot)
	if !known {
		ws.nodes = slices.Insert(ws.nodes, i, waitingNode{boot: w.boot})
	}
	ws.nodes[i].count++
	if w.isServed() {
		ws.noteLock(w)
		return
	}
	if w.claim.isOn {
		ws.addClaim(w)
	}
	for _, key := range w.keys {
		k := w.waitedKey(key)
		lines := ws.byKey.Get(k)
		i, known := findQueue(lines, w.group)
		if !known {
			ws.countKey(k, -1)
			lines = slices.Insert(lines, i, waitQueue{name: k.name, group: w.group})
			ws.byKey.Set(k, lines)
			ws.countKey(k, 1)
		}
		lines[i].waiters = append(lines[i].waiters, w)
	}
}

// copied returns the same waiters in new objects. Replies stay, because their clients fetch them soon.
func (ws *waiters) copied() *waiters {
	c := &waiters{changed: ws.changed, woken: ws.woken, noted: ws.noted}
	for _, old := range ws.all {
		w := *old
		w.command.Args, w.keys, w.group = cloneAll(w.command.Args), cloneAll(w.keys), strings.Clone(w.group)
		w.entries = slices.Clone(w.entries)
		for i := range w.entries {
			w.entries[i].Key = slices.Clone(w.entries[i].Key)
		}
		c.add(&w)
	}
	return c
}

func findQueue(lines []waitQueue, group string) (i int, ok bool) {
	return slices.BinarySearchFunc(lines, group, func(l waitQueue, group string) int {
		return strings.Compare(l.group, group)
	})
}

// deleteAt removes an element, and moves the shorter part of the list. Clients mostly leave in the order
// in which they came.
func deleteAt[T any](list []T, i int) []T {
	if i >= len(list)/2 {
		return slices.Delete(list, i, i+1)
	}
	copy(list[1:], list[:i])
	clear(list[:1])
	return list[1:]
}

func (ws *waiters) node(boot uint64) (i int, ok bool) {
	return slices.BinarySearchFunc(ws.nodes, boot, func(n waitingNode, boot uint64) int {
		return cmp.Compare(n.boot, boot)
	})
}

func searchWaiters(list []*waiter, since uint64) (i int, ok bool) {
	return slices.BinarySearchFunc(list, since, func(w *waiter, since uint64) int {
		return cmp.Compare(w.since, since)
	})
}

// find returns nil if there is no such waiter.
func (ws *waiters) find(since uint64) *waiter {
	if i, ok := searchWaiters(ws.all, since); ok {
		return ws.all[i]
	}
	return nil
}

// remove removes a waiter.
func (ws *waiters) remove(w *waiter) {
	if !w.isServed() {
		ws.leaveKeys(w)
	}
	if w.releasesLock() {
		delete(ws.locks, string(w.reply))
	}
	ws.digest -= w.hash()
	ws.bytes -= w.bytes()
	ws.extraBytes -= w.extraBytes()
	ws.smallBytes -= w.smallBytes()
	ws.replyBytes -= len(w.reply)
	ws.undoBytes -= bytesOf(w.undo)
	ws.undoPages -= w.undoPages()
	i, _ := searchWaiters(ws.all, w.since)
	ws.all = deleteAt(ws.all, i)
	i, _ = ws.node(w.boot)
	ws.nodes[i].count--
	if ws.nodes[i].count == 0 {
		ws.nodes = slices.Delete(ws.nodes, i, i+1)
	}
}

// serve replaces w by served, which has a reply.
func (ws *waiters) serve(w, served *waiter) {
	ws.leaveKeys(w)
	i, _ := searchWaiters(ws.all, w.since)
	ws.all[i] = served
	ws.replyBytes += len(served.reply)
	ws.undoBytes += bytesOf(served.undo)
	ws.undoPages += served.undoPages()
	ws.digest += served.hash() - w.hash()
	ws.woken = append(ws.woken, w.since)
	ws.noteLock(served)
}

// releasesLock reports whether w got a lock, and releases it if its client is gone.
func (w *waiter) releasesLock() bool { return w.kind == keyspace.String && w.undo != nil }

func (ws *waiters) noteLock(w *waiter) {
	if !w.releasesLock() {
		return
	}
	if ws.locks == nil {
		ws.locks = map[string]uint64{}
	}
	ws.locks[string(w.reply)] = w.since
}

// keepLock ensures that the waiter with this reply does not release its lock.
func (ws *waiters) keepLock(reply string) {
	if i, ok := searchWaiters(ws.all, ws.locks[reply]); ok {
		kept := *ws.all[i] // a copy, because views may be reading the waiter
		ws.undoBytes -= bytesOf(kept.undo)
		kept.undo, ws.all[i] = nil, &kept
		delete(ws.locks, reply)
	}
}

func (ws *waiters) leaveKeys(w *waiter) {
	for _, key := range w.keys {
		k := w.waitedKey(key)
		lines := ws.byKey.Get(k)
		i, _ := findQueue(lines, w.group)
		at, _ := searchWaiters(lines[i].waiters, w.since)
		lines[i].waiters = deleteAt(lines[i].waiters, at)
		if len(lines[i].waiters) > 0 {
			continue
		}
		ws.countKey(k, -1)
		lines = deleteAt(lines, i)
		if len(lines) == 0 {
			ws.byKey.Delete(k)
		} else {
			ws.byKey.Set(k, lines)
		}
		ws.countKey(k, 1)
	}
	if w.claim.isOn {
		ws.removeClaim(w)
		ws.keysChanged(w) // another waiter may have the shortest idle time now
	}
}

// countKey adds n to each counter of keys in which this key counts now.
func (ws *waiters) countKey(k waitedKey, n int) {
	isWaited := false
	for _, k.kind = range waitedKinds {
		lines := ws.byKey.Get(k)
		isWaited = isWaited || len(lines) > 0
		if len(lines) > 0 && len(lines[len(lines)-1].group) > 0 {
			ws.groupKeys += n
		}
	}
	if isWaited {
		ws.keys += n
	}
}

// waitedKinds are the types of values that clients can wait for. Strings are locks.
var waitedKinds = [...]keyspace.Kind{keyspace.List, keyspace.SortedSet, keyspace.Stream, keyspace.String}

// keyChanged records a key for serveWaiters if a client waits for it.
func (ws *waiters) keyChanged(db int, key []byte) { ws.noteChange(db, key, queues{}) }

// groupChanged is keyChanged for a change that can serve only the clients of one consumer group.
func (ws *waiters) groupChanged(db int, key []byte, group string) {
	if _, waits := findQueue(ws.byKey.Entries()[waitedKey{db, keyspace.Stream, string(key)}], group); waits {
		ws.noteChange(db, key, queues{isOne: true, group: group})
	}
}

func (ws *waiters) noteChange(db int, key []byte, which queues) {
	if ws.byKey.Len() == 0 {
		return
	}
	for _, kind := range waitedKinds {
		if lines, waited := ws.byKey.Entries()[waitedKey{db, kind, string(key)}]; waited {
			ws.note(changedKey{db, lines[0].name, which})
			return
		}
	}
}

// fewChanges is the number of changes that note records without a check for repeats.
const fewChanges = 64

func (ws *waiters) note(change changedKey) {
	if len(ws.changed) >= fewChanges {
		if ws.noted[change] {
			return
		}
		if ws.noted == nil {
			ws.noted = map[changedKey]bool{}
		}
		ws.noted[change] = true
	}
	ws.changed = append(ws.changed, change)
}

// keepChanges forgets all changes but the first n.
func (ws *waiters) keepChanges(n int) {
	for _, change := range ws.changed[n:] {
		delete(ws.noted, change)
	}
	ws.changed = ws.changed[:n]
}

// withoutRepeats keeps only the first of equal changes. The later ones can repeat only the first few, see note.
func withoutRepeats(changed []changedKey) []changedKey {
	if len(changed) == 1 {
		return changed
	}
	seen := map[changedKey]bool{}
	return slices.DeleteFunc(changed, func(key changedKey) bool {
		was := seen[key]
		if len(seen) < fewChanges {
			seen[key] = true
		}
		return was
	})
}

// databaseChanged records all keys of a database that clients wait for. The order is that of
// the first waiter of each key.
func (ws *waiters) databaseChanged(db int) {
	for _, w := range ws.all {
		if w.command.DB == db && !w.isServed() {
			for _, key := range w.keys {
				if ws.byKey.Get(w.waitedKey(key))[0].waiters[0] == w {
					ws.keyChanged(db, key)
				}
			}
		}
	}
}

// A client that waits in XREADGROUP with CLAIM must be served when a pending entry has been idle long
// enough, although no command changes the key then. So its waiter has a due time. The leader writes an
// entry at that time, as for a key that expires, and the entry runs the command again.
//
// Invariant: in each queue, the due time of the waiter with the shortest idle time is not too late. The
// others cannot be served before it. So after a change only this waiter must look at the pending entries.
// The time is too early if its entry was acknowledged or deleted. Then the waiter only gets a new one.

// claim is the option CLAIM of XREADGROUP.
type claim struct {
	isOn      bool
	minIdleMs int64
	dueMs     int64 // the log time at which a pending entry may be claimed; 0: there is none
}

// dueWaiter is an element of waiters.due.
type dueWaiter struct {
	ms    int64
	since uint64
}

func (ws *waiters) findDue(w *waiter) (i int, ok bool) {
	return slices.BinarySearchFunc(ws.due, w, func(d dueWaiter, w *waiter) int {
		return cmp.Or(cmp.Compare(d.ms, w.claim.dueMs), cmp.Compare(d.since, w.since))
	})
}

// addClaim and removeClaim are called when a waiter enters or leaves its queues.

func (ws *waiters) addClaim(w *waiter) {
	ws.claiming++
	if w.claim.dueMs != 0 {
		i, _ := ws.findDue(w)
		ws.due = slices.Insert(ws.due, i, dueWaiter{w.claim.dueMs, w.since})
	}
}

func (ws *waiters) removeClaim(w *waiter) {
	ws.claiming--
	if i, ok := ws.findDue(w); ok {
		ws.due = deleteAt(ws.due, i)
	}
}

// setDue replaces w by a waiter with another due time.
func (ws *waiters) setDue(w *waiter, dueMs int64) {
	if dueMs == w.claim.dueMs {
		return
	}
	changed := *w // a copy, because views may be reading w
	changed.claim.dueMs = dueMs
	i, _ := searchWaiters(ws.all, w.since)
	ws.all[i] = &changed
	for _, key := range w.keys {
		lines := ws.byKey.Get(w.waitedKey(key))
		i, _ := findQueue(lines, w.group)
		at, _ := searchWaiters(lines[i].waiters, w.since)
		lines[i].waiters[at] = &changed
	}
	ws.digest += changed.hash() - w.hash()
	ws.removeClaim(w)
	ws.addClaim(&changed)
}

// nextDueMs returns the earliest due time; 0: there is none.
func (ws *waiters) nextDueMs() int64 {
	if len(ws.due) == 0 {
		return 0
	}
	return ws.due[0].ms
}

// noteDue records the keys of all waiters that are due for serveWaiters.
func (ws *waiters) noteDue(nowMs int64) {
	for len(ws.due) > 0 && ws.due[0].ms <= nowMs {
		w := ws.find(ws.due[0].since)
		ws.setDue(w, 0)
		ws.keysChanged(w)
	}
}

func (ws *waiters) keysChanged(w *waiter) {
	for _, key := range w.keys {
		ws.groupChanged(w.command.DB, key, w.group)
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
