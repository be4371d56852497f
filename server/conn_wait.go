package server

import (
	"bytes"
	"cmp"
	"errors"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"redoubt/fsm"
	"redoubt/replica/machine"
	"redoubt/resp"
	"redoubt/server/netpoll"
)

// A connection can wait in the middle of a command: for an element, for other members, or for the
// end of CLIENT PAUSE. Meanwhile it continues to read. So it notices when the client disconnects,
// and needs no second goroutine. What it reads is executed later.

// signal ends the wait of a connection and says why.
type signal uint8

const (
	noSignal     signal = iota
	ready               // what the connection waits for may have happened
	timeIsUp            // the timeout of the command has ended
	unblocked           // by CLIENT UNBLOCK
	unblockError        // by CLIENT UNBLOCK with ERROR
	shuttingDown        // the server shuts down
	clientGone
	bufferFull // a client without a login has sent more than the connection reads ahead
)

// beginWait enters the phase blocked or paused.
func (c *conn) beginWait(p phase) {
	c.enter(p)
	c.publish(nil)
	c.server.stats.Blocked.Add(1)
}

// endWait ends this phase, and clears its signals. endedBy is noSignal if the wait has a result.
func (c *conn) endWait(endedBy signal) {
	c.readClock() // the command's time does not include the wait
	c.enter(running)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.seen.phase, c.signal = c.phase, noSignal
	c.server.stats.Blocked.Add(-1)
	if c.unblocker != nil {
		c.unblocker <- endedBy == unblocked || endedBy == unblockError
		c.unblocker = nil
	}
}

// notify sends the connection a signal. Any goroutine may call it. It does not block.
func (c *conn) notify(s signal) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.signal = max(c.signal, s)
	if c.seen.phase.waits() {
		c.socket.Wake()
	}
}

// unblock is CLIENT UNBLOCK. It returns when the wait is over, and reports whether s has ended it. Only
// the log shows whether an element came first. This takes as long as a write.
func (c *conn) unblock(s signal) bool {
	outcome := make(chan bool, 1)
	c.mu.Lock()
	isFirst := c.seen.phase == blocked && c.unblocker == nil
	if isFirst {
		c.unblocker, c.signal = outcome, max(c.signal, s)
		c.socket.Wake()
	}
	c.mu.Unlock()
	return isFirst && <-outcome
}

// park waits for a signal or a time. The zero time means without end.
func (c *conn) park(until time.Time) signal {
	c.endWriting()
	for c.until = until; c.phase.waits(); {
		if s := c.takeSignal(); s != noSignal {
			return s
		}
		if !c.isLoggedIn() && c.guard.Buffered() >= smallLoginBytes/2 {
			return bufferFull
		}
		err := c.guard.ReadAhead()
		switch {
		case err == nil, err == netpoll.ErrWoken:
		case errors.Is(err, resp.ErrQueryTooLong):
			c.server.warnRateLimited(
				"a command cannot wait: the commands behind it are longer than client-query-buffer-limit",
				"event", "too_long", "client", c.addr())
			return clientGone
		case !errors.Is(err, os.ErrDeadlineExceeded):
			return clientGone
		default:
			return cmp.Or(c.takeSignal(), timeIsUp)
		}
	}
	return clientGone
}

func (c *conn) takeSignal() signal {
	if c.server.isClosing() {
		return shuttingDown
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	s := c.signal
	c.signal = noSignal
	return s
}

// Blocking commands wait in the state, so that all nodes serve their clients in the same order (see
// fsm.Waiting). The connection waits until the applier wakes it. Then it sends the command again to
// get its element, unless the applier has passed it a final reply.

// wake implements replica.Batch.Wake.
func (c *conn) wake(s *machine.Served) {
	c.served.Store(s)
	c.notify(ready)
}

// awaitServed waits until a blocking command has its reply.
func (c *conn) awaitServed(cmd *servedCommand, f fsm.Command, w fsm.Wait) {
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
func (c *conn) replyServed(cmd *servedCommand, since uint64) bool {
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
	c.server.count([]*servedCommand{cmd}, s.Reply, c.clocked)
	c.reply(s.Reply)
	c.checkOutput(0)
	return true
}

// readsAgain reports whether the batch repeats a read that was woken. It need not ask other nodes. The
// first attempt has seen all writes from before the command, and this node's state only gets newer.
func (c *conn) readsAgain() bool {
	return c.phase == blocked && len(c.batch.Commands) == 1 &&
		!c.batch.Commands[0].Waiting.Stop && !c.server.node.Recent().InDoubt
}

// endWaiting queues the reply to a blocking command when the wait has ended without an element.
func (c *conn) endWaiting(cmd *servedCommand, why signal) {
	reply := c.batch.Reply
	if len(reply) == 0 {
		if why == unblockError {
			reply = resp.AppendError(reply, resp.ErrUnblocked)
		} else {
			reply = resp.AppendNullArray(reply, c.proto)
		}
		c.server.count([]*servedCommand{cmd}, reply, c.clocked)
	}
	c.reply(reply)
	c.endBatch()
	c.checkOutput(0)
}

// awaitedEntries has the clients that wait in XREAD with BLOCK. Reading changes nothing, so these
// clients wait on their own node only. They read again when an entry may have arrived.
type awaitedEntries struct {
	mu      sync.Mutex
	readers map[awaitedKey]map[*fsm.AwaitedEntry]*conn
	count   atomic.Int64 // number of readers
}

type awaitedKey struct {
	db  int
	key string
}

// add wakes a connection when a change may bring one of the entries. If the connection reads after
// add, it misses nothing. done removes it.
func (a *awaitedEntries) add(c *conn, db int, entries []fsm.AwaitedEntry) (done func()) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.readers == nil {
		a.readers = map[awaitedKey]map[*fsm.AwaitedEntry]*conn{}
	}
	for i := range entries {
		k := awaitedKey{db, string(entries[i].Key)}
		if a.readers[k] == nil {
			a.readers[k] = map[*fsm.AwaitedEntry]*conn{}
		}
		a.readers[k][&entries[i]] = c
	}
	a.count.Store(int64(len(a.readers)))
	return func() { a.remove(db, entries) }
}

func (a *awaitedEntries) remove(db int, entries []fsm.AwaitedEntry) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for i := range entries {
		k := awaitedKey{db, string(entries[i].Key)}
		delete(a.readers[k], &entries[i])
		if len(a.readers[k]) == 0 {
			delete(a.readers, k)
		}
	}
	a.count.Store(int64(len(a.readers)))
}

// changed wakes the readers that may be interested in a change.
func (a *awaitedEntries) changed(change *fsm.Change) {
	switch {
	case a.count.Load() == 0:
	case change.Key == nil: // flushdb or swapdb
		a.wakeAll()
	default:
		a.mu.Lock()
		defer a.mu.Unlock()
		for entry, c := range a.readers[awaitedKey{change.DB, string(change.Key)}] {
			if entry.MayCome(change) {
				c.notify(ready)
			}
		}
	}
}

func (a *awaitedEntries) wakeAll() {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, readers := range a.readers {
		for _, c := range readers {
			c.notify(ready)
		}
	}
}
