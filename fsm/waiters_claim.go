package fsm

import (
	"cmp"
	"slices"
)

// A client that waits in XREADGROUP with CLAIM must be served when a pending entry has been idle long
// enough, although no command changes the key then. So its waiter has a due time. The leader writes an
// entry at that time, as for a key that expires, and the entry runs the command again.
//
// Invariant: in each line, the waiter with the shortest idle time has the right due time. The others
// cannot be served before it. So after a change only this waiter must look at the pending entries.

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

// addClaim and removeClaim are called when a waiter enters or leaves its lines.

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
		ws.due = slices.Delete(ws.due, i, i+1)
	}
}

// setDue replaces w by a waiter with another due time.
func (ws *waiters) setDue(w *waiter, dueMs int64) {
	if dueMs == w.claim.dueMs {
		return
	}
	changed := *w // a copy, because views may be reading w
	changed.claim.dueMs = dueMs
	i, _ := search(ws.all, w.since)
	ws.all[i] = &changed
	for _, key := range w.keys {
		lines := ws.byKey[w.waitedKey(key)]
		i, _ := findQueue(lines, w)
		at, _ := search(lines[i].waiters, w.since)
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
		ws.keyChanged(w.command.DB, key)
	}
}

// serveClaim is called if the first client of a line must continue to wait. It tries the client with
// the shortest idle time, and reports whether that one was served.
func (s *executor) serveClaim(line []*waiter, seeds *seeds) bool {
	if s.waiters.claiming == 0 {
		return false
	}
	s.meters.waiters.steps -= int64(len(line) / 8) // the next count notices the end
	shortest := line[0]
	for _, w := range line {
		if w.claim.isOn && (!shortest.claim.isOn || w.claim.minIdleMs < shortest.claim.minIdleMs) {
			shortest = w
		}
	}
	return shortest != line[0] && s.serve(shortest, seeds)
}
