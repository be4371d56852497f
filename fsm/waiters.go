package fsm

import (
	"cmp"
	"slices"
	"strings"

	"redoubt/fsm/keyspace"
	"redoubt/internal/shrink"
)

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
	digest     uint64       // the sum of their hashes; part of Store.Hash
	changed    []changedKey // their waiters were not served yet
	woken      []uint64     // clients that were served or removed, by Waiting.Since

	// noted has most elements of a long list of changes. So a script that changes one key for ever does not fill it.
	noted map[changedKey]bool

	round *round // gets the changes; nil: there is none
}

// waiter is a waiting client. Views share it, so it never changes after it was added: a new
// waiter replaces it.
type waiter struct {
	since     uint64 // see Waiting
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

// add adds a waiter. Only after an undo it is not the newest.
func (ws *waiters) add(w *waiter) {
	ws.round.recordAdded(w)
	ws.all = withWaiter(ws.all, w)
	ws.digest += w.hash()
	ws.bytes += w.bytes()
	ws.extraBytes += w.extraBytes()
	ws.smallBytes += w.smallBytes()
	ws.replyBytes += len(w.reply)
	ws.undoBytes += bytesOf(w.undo)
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
		lines[i].waiters = withWaiter(lines[i].waiters, w)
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

func withWaiter(list []*waiter, w *waiter) []*waiter {
	i, _ := searchWaiters(list, w.since)
	return slices.Insert(list, i, w)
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
	ws.round.recordChange(recordWaiterRemoved, w)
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
	ws.round.recordServed(w, served)
	ws.leaveKeys(w)
	i, _ := searchWaiters(ws.all, w.since)
	ws.all[i] = served
	ws.replyBytes += len(served.reply)
	ws.undoBytes += bytesOf(served.undo)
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
		ws.round.recordChange(recordLockKept, ws.all[i])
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
	ws.round.recordChange(recordWaiterDue, w, uint64(dueMs))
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
