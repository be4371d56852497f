package server

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"redoubt/fsm"
	"redoubt/replica/batch"
	"redoubt/resp"
	"redoubt/server/netpoll"
)

// A connection can wait in the middle of a command. All these waits are beginWait, park and endWait, so they
// behave alike:
//
//  1. Earlier replies go out first. Messages and invalidations go out during the wait.
//  2. A timeout begins with its command, and not with the pipeline.
//  3. A broken connection, CLIENT KILL and a shutdown end the wait. The commands behind it never run then.
//
// Meanwhile the connection continues to read. So it notices when the client disconnects. What it reads is
// executed later. The end of the input counts as a disconnect, as in Redis, except in the phase working.
// Redis answers these commands also to a client that has nothing more to send, and each has an end of its own.
//
// A batch is no wait in this sense. It has an outcome within command-timeout, and its client needs that.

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
)

// beginWait enters a phase that waits.
func (c *conn) beginWait(p phase) {
	c.write()
	c.enter(p)
	c.releasePermit()
	c.hasWaited = true
	c.beginIdle()
	c.publish(nil)
	if p.isBlocked() {
		c.server.stats.Blocked.Add(1)
	}
}

// endWait ends this phase, and clears its signals. endedBy is noSignal if the wait has a result.
func (c *conn) endWait(p phase, endedBy signal) {
	c.enter(running)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.seen.phase, c.signal = c.phase, noSignal
	if p.isBlocked() {
		c.readClock() // the command's time does not include the wait
		c.server.stats.Blocked.Add(-1)
	}
	if c.unblocker != nil {
		c.unblocker <- endedBy == unblocked || endedBy == unblockError
		c.unblocker = nil
	}
}

// notify sends the connection a signal. Any goroutine may call it. It does not block.
func (c *conn) notify(s signal) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.raise(s)
}

// raise is notify for the holder of c.mu.
func (c *conn) raise(s signal) {
	c.signal = max(c.signal, s)
	if c.seen.phase.waits() {
		c.socket.Wake()
	}
	select {
	case c.signalled <- struct{}{}:
	default:
	}
}

// unblock is CLIENT UNBLOCK. It returns when the wait is over, and reports whether s has ended it. Only
// the log shows whether an element came first. This takes as long as a write.
func (c *conn) unblock(s signal) bool {
	outcome := make(chan bool, 1)
	c.mu.Lock()
	isFirst := c.seen.phase == blocked && c.unblocker == nil
	if isFirst {
		c.unblocker = outcome
		c.raise(s)
	}
	c.mu.Unlock()
	return isFirst && <-outcome
}

// park waits for a signal or a time. The zero time means without end.
func (c *conn) park(until time.Time) signal {
	if c.phase != working { // MIGRATE still writes
		c.endWriting()
	}
	c.releaseInvalidations()
	for c.phase.waits() {
		if s := c.takeSignal(); s != noSignal {
			return s
		}
		if c.hasReadEnough() {
			return c.sleep(until)
		}
		c.until = earlier(until, c.keepsUntil)
		switch err := c.guard.ReadAhead(); {
		case err == nil, err == netpoll.ErrWoken:
		case errors.Is(err, os.ErrDeadlineExceeded) && !c.until.Equal(until):
			c.releaseBuffers()
		case errors.Is(err, os.ErrDeadlineExceeded):
			return cmp.Or(c.takeSignal(), timeIsUp)
		case errors.Is(err, resp.ErrQueryTooLong):
			return c.sleepWhileFull(until)
		case c.phase == working && (errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)):
			return c.sleep(until)
		default:
			return clientGone
		}
	}
	return clientGone
}

// hasReadEnough reports whether further commands should stay in the kernel. That is so in a wait that has an end
// of its own, because nobody needs to notice that its client leaves.
func (c *conn) hasReadEnough() bool {
	if !c.isLoggedIn() {
		return c.guard.Buffered() >= smallLoginBytes/2
	}
	return c.phase == working && c.guard.Buffered() >= maxIdleBytes/2
}

// sleep is park for a connection that does not read.
func (c *conn) sleep(until time.Time) signal {
	c.socket.Detach()
	var timeout <-chan time.Time
	if !until.IsZero() {
		timeout = time.After(until.Sub(c.server.now()))
	}
	for {
		if s := c.takeSignal(); s != noSignal {
			return s
		}
		select {
		case <-c.signalled:
		case <-c.server.closing:
		case <-c.dead:
			return clientGone
		case <-timeout:
			return timeIsUp
		}
	}
}

// sleepWhileFull is sleep for a connection that has read all that it may. It would not notice the end of its
// client, so the wait must end soon.
func (c *conn) sleepWhileFull(until time.Time) signal {
	const fullTimeout = 5 * time.Second
	limit := c.server.now().Add(min(fullTimeout, c.server.settings.load().WriteTimeout))
	if !until.IsZero() && until.Before(limit) {
		return c.sleep(until)
	}
	if s := c.sleep(limit); s != timeIsUp {
		return s
	}
	c.server.warnRateLimited(
		"a command cannot wait: the commands behind it are longer than client-query-buffer-limit",
		"event", "too_long", "client", c.addr())
	return clientGone
}

func (c *conn) takeSignal() signal {
	if c.server.isClosing() || c.revoked.Load() {
		return shuttingDown
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	s := c.signal
	c.signal = noSignal
	return s
}

// task is something that a command waits for. It runs in another goroutine, so it must not use what belongs to
// the connection. It returns soon after ctx has ended, and reports whether it has its result all the same.
type task func(ctx context.Context) (hasResult bool)

// blockOn waits for a task, for at most ms milliseconds; 0 = without end. In a transaction it does not wait, so
// the context has already ended. withError is true after CLIENT UNBLOCK … ERROR.
func (c *conn) blockOn(ms int64, t task) (withError bool) {
	if c.phase != running {
		ctx, cancel := context.WithCancel(context.Background())
		cancel()
		t(ctx)
		return false
	}
	return c.parkDuring(blocked, deadline(c.server.now(), ms), t) == unblockError
}

// workOn waits for work that has an end of its own, also in a transaction. The rules of a task apply.
func (c *conn) workOn(work func(context.Context)) {
	c.parkDuring(working, time.Time{}, untilEnded(work))
}

// untilEnded returns a task that has no result if it was ended early.
func untilEnded(work func(context.Context)) task {
	return func(ctx context.Context) bool {
		work(ctx)
		return ctx.Err() == nil
	}
}

// parkDuring runs a task, and returns what has ended the wait for it. Its handler must be a barrier.
func (c *conn) parkDuring(p phase, until time.Time, t task) (why signal) {
	park := c.sleep // nothing may be written in the middle of EXEC's reply
	if c.phase == running {
		park = c.park
		c.beginWait(p)
		defer func() { c.endWait(p, why) }()
	}
	ctx, cancel := context.WithCancel(context.Background())
	var (
		goroutine sync.WaitGroup
		isOver    atomic.Bool
		hasResult bool
		failure   any
	)
	goroutine.Go(func() {
		defer func() {
			if p := recover(); p != nil {
				failure = fmt.Sprintf("%v\n%s", p, debug.Stack())
			}
			isOver.Store(true)
			c.notify(ready)
		}()
		hasResult = t(ctx)
	})
	for why = ready; why == ready && !isOver.Load(); {
		why = park(until)
	}
	c.socket.Detach() // park has returned to the event loop
	cancel()
	goroutine.Wait()
	if failure != nil {
		panic(failure) // here it ends only this connection
	}
	if why >= shuttingDown && !hasResult {
		c.enter(closing)
	}
	return why
}

// deadline returns the time ms milliseconds later, or the zero time if ms is 0.
func deadline(now time.Time, ms int64) time.Time {
	if ms == 0 {
		return time.Time{}
	}
	return now.Add(time.Duration(min(ms, maxTimeoutMs)) * time.Millisecond)
}

// Blocking commands wait in the state, so that all nodes serve their clients in the same order (see
// fsm.Waiting). The connection waits until the applier wakes it. Then it sends the command again to
// get its element, unless the applier has passed it a final reply.

// wake implements batch.Batch.Wake.
func (c *conn) wake(s *batch.Served) {
	c.served.Store(s)
	c.notify(ready)
}

// awaitServed waits until a blocking command has its reply.
func (c *conn) awaitServed(cmd *servedCommand, f fsm.Command, w fsm.Wait) {
	until := deadline(c.since.Add(c.clocked), w.TimeoutMs) // it was the last command of its batch
	c.awaitedBytes = awaitedBytes(w.Entries)
	defer func() { c.awaitedBytes = 0 }()
	c.beginWait(blocked)
	endedBy := noSignal
	defer func() { c.endWait(blocked, endedBy) }()
	defer c.served.Store(nil)
	if w.Since == 0 {
		// It has no permit any more, and the reads of a crowd end together.
		if c.admit(c.awaitedBytes) != nil || !c.makeRoom(c.awaitedBytes) || c.isDead() {
			c.enter(closing)
			return
		}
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
		served := c.takeServed(w.Since)
		if c.replyServed(cmd, served) {
			return
		}
		if served.IsRemoved {
			w.Since = fsm.NoWaiter
		}
		if !c.admitWoken(served.ExpectedBytes) {
			c.enter(closing)
			break
		}
		// In a pause the client gets a stored reply, but its command must not run again.
		isPaused := why == ready && w.Since != 0 && c.pauseOf(cmd, f.Args) != nil
		f.Waiting = &fsm.Waiting{Since: max(w.Since, 1), Stop: why != ready || isPaused}
		c.add(cmd, f)
		if !c.execute() {
			return
		}
		c.releasePermit()
		b := c.batch
		if b.Wait != nil && why == ready {
			w = *b.Wait
			c.endBatch()
			continue
		}
		if isPaused && len(b.Reply) == 0 {
			w.Since = fsm.NoWaiter
			c.endBatch()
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

// takeServed returns what the applier has passed for this wait, or the zero value.
func (c *conn) takeServed(since uint64) batch.Served {
	s := c.served.Swap(nil)
	if s == nil || s.Since != since { // perhaps for an earlier command, which has ended with an error
		return batch.Served{}
	}
	return *s
}

// replyServed queues the final reply that the applier has passed. It returns false if the command must
// be sent again.
func (c *conn) replyServed(cmd *servedCommand, s batch.Served) bool {
	switch {
	case s.Reply == nil:
		return false
	case s.Reply[0] == '-': // ACL LOG sees only the replies of batches
		return false
	case c.server.node.Recent().InDoubt:
		return false
	}
	c.server.node.Replied(s.Since)
	c.lastWrite = s.Index
	c.noteWriteReply(len(s.Reply))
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

// endWaiting queues the reply of the batch. Without one, the wait has ended without an element.
func (c *conn) endWaiting(cmd *servedCommand, why signal) {
	if b := c.batch; len(b.Reply) == 0 {
		if why == unblockError {
			b.Reply = resp.AppendError(b.Reply, resp.ErrUnblocked)
		} else {
			b.Reply = resp.AppendNullArray(b.Reply, c.proto)
		}
		c.server.count([]*servedCommand{cmd}, b.Reply, c.clocked)
	}
	c.queueReplies()
	c.endBatch()
	c.checkOutput(0)
}
