package fsm

import (
	"bytes"
	"cmp"
	"slices"

	"redoubt/fsm/keyspace"
)

// waiters are the waiting clients of all nodes, in the order in which they began to wait. They
// are part of the replicated state.
type waiters struct {
	all   []*waiter                 // ordered by since
	byKey map[waitedKey][]waitQueue // for each key, ordered by group
	nodes []waitingNode
	locks map[string]uint64 // reply → since, for the waiters that would release a lock

	claiming int         // the number of waiters in lines that have a claim
	due      []dueWaiter // those of them with a due time, the earliest first

	keys       int         // for which a client waits
	groupKeys  int         // those of them for which a consumer of a group waits
	bytes      int         // approximate memory
	replyBytes int         // of the stored replies
	digest     uint64      // the sum of their hashes; part of Store.Hash
	changed    []waitedKey // changed keys whose waiters were not served yet; kind is not set
	woken      []uint64    // see Store.Woken
}

// waiter is a waiting client. Views share it, so it never changes after it was added: a new
// waiter replaces it.
type waiter struct {
	since     uint64 // log index
	boot      uint64 // Origin.Boot of the client's node
	command   Command
	kind      keyspace.Kind
	keys      [][]byte // each once
	group     []byte   // consumer group of a stream, or empty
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

// waitQueue contains the clients that wait for the same kind of value at a key, ordered by since. If
// the key has nothing for the first client, it has nothing for the others, except for a claim.
type waitQueue struct {
	name    string // of the key; all records in waiters.changed share it
	group   []byte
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
	ws.replyBytes += len(w.reply)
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
	if ws.byKey == nil {
		ws.byKey = map[waitedKey][]waitQueue{}
	}
	for _, key := range w.keys {
		k := w.waitedKey(key)
		lines := ws.byKey[k]
		i, known := findQueue(lines, w)
		if !known {
			ws.countKey(k, -1)
			lines = slices.Insert(lines, i, waitQueue{name: k.name, group: w.group})
			ws.byKey[k] = lines
			ws.countKey(k, 1)
		}
		lines[i].waiters = append(lines[i].waiters, w)
	}
}

func findQueue(lines []waitQueue, w *waiter) (i int, ok bool) {
	return slices.BinarySearchFunc(lines, w.group, func(l waitQueue, group []byte) int {
		return bytes.Compare(l.group, group)
	})
}

func (ws *waiters) node(boot uint64) (i int, ok bool) {
	return slices.BinarySearchFunc(ws.nodes, boot, func(n waitingNode, boot uint64) int {
		return cmp.Compare(n.boot, boot)
	})
}

func search(list []*waiter, since uint64) (i int, ok bool) {
	return slices.BinarySearchFunc(list, since, func(w *waiter, since uint64) int {
		return cmp.Compare(w.since, since)
	})
}

// find returns nil if there is no such waiter.
func (ws *waiters) find(since uint64) *waiter {
	if i, ok := search(ws.all, since); ok {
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
	ws.replyBytes -= len(w.reply)
	i, _ := search(ws.all, w.since)
	ws.all = slices.Delete(ws.all, i, i+1)
	i, _ = ws.node(w.boot)
	ws.nodes[i].count--
	if ws.nodes[i].count == 0 {
		ws.nodes = slices.Delete(ws.nodes, i, i+1)
	}
}

// serve replaces w by served, which has a reply.
func (ws *waiters) serve(w, served *waiter) {
	ws.leaveKeys(w)
	i, _ := search(ws.all, w.since)
	ws.all[i] = served
	ws.replyBytes += len(served.reply)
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
	if i, ok := search(ws.all, ws.locks[reply]); ok {
		kept := *ws.all[i] // a copy, because views may be reading the waiter
		kept.undo, ws.all[i] = nil, &kept
		delete(ws.locks, reply)
	}
}

func (ws *waiters) leaveKeys(w *waiter) {
	for _, key := range w.keys {
		k := w.waitedKey(key)
		lines := ws.byKey[k]
		i, _ := findQueue(lines, w)
		at, _ := search(lines[i].waiters, w.since)
		lines[i].waiters = slices.Delete(lines[i].waiters, at, at+1)
		if len(lines[i].waiters) > 0 {
			continue
		}
		ws.countKey(k, -1)
		lines = slices.Delete(lines, i, i+1)
		if len(lines) == 0 {
			delete(ws.byKey, k)
		} else {
			ws.byKey[k] = lines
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
		lines := ws.byKey[k]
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
func (ws *waiters) keyChanged(db int, key []byte) {
	if len(ws.byKey) == 0 {
		return
	}
	for _, kind := range waitedKinds {
		if lines, waited := ws.byKey[waitedKey{db, kind, string(key)}]; waited {
			ws.changed = append(ws.changed, waitedKey{db: db, name: lines[0].name})
			return
		}
	}
}

// dropRepeatedChanges keeps only the first change of each key.
func (ws *waiters) dropRepeatedChanges() {
	seen := map[waitedKey]bool{}
	ws.changed = slices.DeleteFunc(ws.changed, func(key waitedKey) bool {
		was := seen[key]
		seen[key] = true
		return was
	})
}

// databaseChanged records all keys of a database that clients wait for. The order is that of
// the first waiter of each key.
func (ws *waiters) databaseChanged(db int) {
	for _, w := range ws.all {
		if w.command.DB == db && !w.isServed() {
			for _, key := range w.keys {
				if ws.byKey[w.waitedKey(key)][0].waiters[0] == w {
					ws.keyChanged(db, key)
				}
			}
		}
	}
}
