package fsm

import (
	"strconv"

	"redoubt/fsm/keyspace"
	"redoubt/resp"
)

// A lock is a string key. Its value is the owner, its expiry ends the lock, and its version is
// the fencing token. Versions increase with every command. So a later owner always has a higher
// token.

// lock gives the lock to an owner. If the owner has the lock already, the token stays the same.
// So a client can repeat a request whose reply was lost.
func lock(c *call) {
	key, owner, forMs := c.args[2], c.args[3], c.lockTime()
	timeoutMs, blocks := int64(0), len(c.args) == 7 && optionIs(c.args[5], "BLOCK")
	c.refuseIf(!blocks && len(c.args) != 5, resp.ErrSyntax)
	if blocks {
		timeoutMs = c.parseBlock(c.args[6])
	}
	switch e := c.editString(key); {
	case e.existed && !e.isOwnedBy(owner):
		if blocks {
			c.orWait(keyspace.String, c.args[2:3], timeoutMs, c.null)
		} else {
			c.null()
		}
	case e.existed:
		if c.isServed() { // an old request must not end the lock earlier
			forMs = max(forMs, e.ExpireAt-c.now)
		}
		e.lastUntil(c.now + forMs)
		c.token(&e)
	default:
		c.setUndo([]byte("REDOUBT"), []byte("UNLOCK"), key, owner)
		e.ExpireAt = c.now + forMs
		e.setString(owner, keyspace.EncodingAuto)
		e.doneSet("set")
		e.report("expire")
		c.token(&e)
	}
}

// lockTime reads the duration of a lock in ms.
func (c *call) lockTime() int64 { return c.expiry(c.args[4], inMs) - c.now }

// token replies the fencing token of a lock. It is a string because some languages have no
// integers of 64 bits.
func (c *call) token(e *edit) { c.bulk(strconv.AppendUint(nil, e.Version, 10)) }

// tokenReply returns what token replies for a lock.
func tokenReply(r *keyspace.Record) string {
	return string(resp.AppendBulk(nil, strconv.AppendUint(nil, r.Version, 10)))
}

// hasLostLock reports whether the lock that a waiter got has ended. Its owner may have acquired
// the lock again since then, with another token.
func (s *executor) hasLostLock(w *waiter) bool {
	if !w.releasesLock() {
		return false
	}
	var r keyspace.Record
	return !s.space.Get(w.command.DB, s.space.Place(w.keys[0]), w.keys[0], &r) || tokenReply(&r) != string(w.reply)
}

// extendLock sets a new duration of the lock, which starts now.
func extendLock(c *call) {
	forMs := c.lockTime()
	if e, ok := c.editLock(); ok {
		e.lastUntil(c.now + forMs)
	}
}

func unlock(c *call) {
	if e, ok := c.editLock(); ok {
		e.remove()
	}
}

// editLock is edit for an operation that only the owner may do. It replies whether the client owns
// the lock.
func (c *call) editLock() (e edit, isOwner bool) {
	e = c.editString(c.args[2])
	isOwner = e.existed && e.isOwnedBy(c.args[3])
	c.bool(isOwner)
	return e, isOwner
}

func (e *edit) isOwnedBy(owner []byte) bool { return e.Equals(owner) }

// lastUntil changes the end of the lock. The token stays the same. The owner now knows that it has
// the lock. So a waiter that got the lock for this owner must not release it any more.
func (e *edit) lastUntil(ms int64) {
	if ws := e.call.store.waiters; len(ws.locks) > 0 {
		ws.keepLock(tokenReply(&e.Record))
	}
	e.ExpireAt = ms
	e.call.outcome("PEXPIREAT", e.Key, e.call.store.dateOf(ms))
	e.doneUnwatched("expire")
}
