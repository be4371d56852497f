package server

import (
	"bytes"

	"redoubt/fsm"
	"redoubt/replica/machine"
	"redoubt/resp"
)

// Blocking commands wait in the state, so that all nodes serve their clients in the same order (see
// fsm.Waiting). The connection waits until the applier wakes it. Then it sends the command again to
// get its element, unless the applier has passed it a final reply.

// wake implements replica.Batch.Wake.
func (c *conn) wake(s *machine.Served) {
	c.served.Store(s)
	c.notify(ready)
}

// awaitServed waits until a blocking command has its reply.
func (c *conn) awaitServed(cmd *command, f fsm.Command, w fsm.Wait) {
	until := deadline(c.since, w.TimeoutMs)
	c.write()
	c.beginWait(blocked)
	endedBy := noSignal
	defer func() { c.endWait(endedBy) }()
	defer c.served.Store(nil)
	if w.Since == 0 {
		defer c.server.awaited.add(c, f.DB, w.Entries)()
		c.notify(ready) // a key may have changed in between
	}
	if w.IsTimed {
		c.beginTimedWait()
		defer c.endTimedWait()
	}
	for why := noSignal; !c.isClosing(); {
		why = c.park(until)
		if why >= shuttingDown {
			c.enter(closing)
			break
		}
		c.startClock()
		if c.replyServed(cmd, w.Since) {
			return
		}
		// In a pause the client gets a stored reply, but its command must not run again.
		isPaused := why == ready && w.Since != 0 && c.pauseOf(cmd, f.Args) != nil
		f.Waiting = &fsm.Waiting{Since: max(w.Since, 1), Stop: why != ready || isPaused}
		c.add(cmd, f)
		if !c.execute() {
			return
		}
		b := c.batch
		if b.Wait != nil && why == ready {
			w = *b.Wait
			c.endBatch()
			c.releaseInvalidations()
			continue
		}
		if isPaused && len(b.Reply) == 0 {
			c.endBatch()
			c.releaseInvalidations()
			c.notify(c.awaitEndOfPause(cmd, f.Args, until))
			continue
		}
		// After an error the client may still wait in the state: the outcome is unknown, there was no
		// leader to ask, or the user has lost the permission.
		failed := bytes.HasPrefix(b.Reply, []byte("-"))
		if w.Since != 0 && failed {
			c.server.node.GiveUp(w.Since)
		}
		if failed || len(b.Reply) == 0 {
			endedBy = why
		}
		c.endWaiting(cmd, why)
		return
	}
	if w.Since != 0 {
		c.server.node.GiveUp(w.Since)
	}
}

// replyServed queues the final reply that the applier has passed. It returns false if the command must
// be sent again.
func (c *conn) replyServed(cmd *command, since uint64) bool {
	s := c.served.Swap(nil)
	switch {
	case s == nil:
		return false
	case s.Since != since: // for an earlier command, which has ended with an error
		return false
	case s.Reply[0] == '-': // ACL LOG sees only the replies of batches
		return false
	case c.server.node.Recent().InDoubt:
		return false
	}
	c.server.node.Replied(since)
	c.lastWrite = s.Index
	c.server.count([]*command{cmd}, s.Reply, c.clocked)
	c.reply(s.Reply)
	c.checkOutput(0)
	return true
}

// readsAgain reports whether the batch repeats a read that was woken. It need not ask other nodes. The
// first attempt has seen all writes from before the command, and this node's state only gets newer.
func (c *conn) readsAgain() bool {
	return c.phase == blocked && len(c.batch.Commands) == 1 && !c.batch.Commands[0].Waiting.Stop && !c.server.node.Recent().InDoubt
}

// endWaiting queues the reply to a blocking command when the wait has ended without an element.
func (c *conn) endWaiting(cmd *command, why signal) {
	reply := c.batch.Reply
	if len(reply) == 0 {
		if why == unblockError {
			reply = resp.AppendError(reply, resp.ErrUnblocked)
		} else {
			reply = resp.AppendNullArray(reply, c.proto)
		}
		c.server.count([]*command{cmd}, reply, c.clocked)
	}
	c.reply(reply)
	c.endBatch()
	c.checkOutput(0)
}
