package server

import (
	"bytes"

	"redoubt/fsm"
	"redoubt/resp"
)

// Blocking commands wait in the state, so that all nodes serve their clients in the same order (see
// fsm.Waiting). The connection waits until the applier wakes it. Then it sends the command again to
// get its element.

// awaitServed waits until a blocking command has its reply.
func (c *conn) awaitServed(cmd *command, f fsm.Command, w fsm.Wait) {
	until := deadline(c.since, w.TimeoutMs)
	c.write()
	c.beginWait(blocked)
	defer c.endWait()
	if w.Since == 0 {
		defer c.server.awaited.add(c, f.DB, w.Entries)()
		c.notify(ready) // a key may have changed in between
	}
	for why := noSignal; !c.isClosing(); {
		if why = c.park(until); why >= shuttingDown {
			c.enter(closing)
			break
		}
		c.startClock()
		f.Waiting = &fsm.Waiting{Since: max(w.Since, 1), Stop: why != ready}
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
		// After an error the client may still wait in the state: the outcome is unknown, there was no
		// leader to ask, or the user has lost the permission.
		if w.Since != 0 && bytes.HasPrefix(b.Reply, []byte("-")) {
			c.server.node.GiveUp(w.Since)
		}
		c.endWaiting(cmd, why)
		return
	}
	if w.Since != 0 {
		c.server.node.GiveUp(w.Since)
	}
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
