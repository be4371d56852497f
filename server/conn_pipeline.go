package server

import (
	"bytes"
	"iter"
	"slices"
	"time"

	"redoubt/fsm"
	"redoubt/fsm/command"
	"redoubt/internal/bigbytes"
	"redoubt/replica/batch"
	"redoubt/resp"
	"redoubt/server/netpoll"
)

const (
	// maxBatchCommands and maxBatchBytes limit one batch. A single larger command forms a batch of
	// its own.
	maxBatchCommands = 1024
	maxBatchBytes    = 1 << 20
	// maxIdleBytes is the largest buffer that a connection keeps for the next pipeline, besides one for replies.
	maxIdleBytes = 64 << 10
)

// work is a batch, with what the connection needs for its answer.
type work struct {
	batch     *batch.Batch
	inBatch   []*servedCommand // the commands of batch, in the same order; nil for a refused or a queued one
	lit       []byte           // memory for the literals in the batch
	hashBytes int              // that the commands of batch have got for their passwords

	since     time.Time      // when the commands were read
	clocked   time.Duration  // from since to the end of the newest finished command
	stopwatch *fsm.Stopwatch // nil before the first batch
}

// pipeline has the commands that a connection has read together, and their replies.
type pipeline struct {
	work
	long   *bigbytes.Padded // the argument that has memory of its own, or nil
	out    []byte           // replies that are not written yet
	behind bool             // the last write has left replies in the outbox
	retry  retryUnit        // conn_retry.go

	keepsUntil    time.Time // when the connection gives its large buffers back; zero = it has none
	executedBytes int       // of the transaction whose session commands run
	awaitedBytes  int       // the memory of the entries that it waits for, or of the reply that it will build

	isWriter bool // Server.writers counts the connection
	// hasHole: a part of a batch was dropped. No later command may run, and no later reply may take its place.
	hasHole bool

	// mayKeep is the number of commands whose arguments may be in use after the pipeline: all but
	// those that only a batch has got.
	mayKeep int

	// The same for all commands of the pipeline:
	oom            bool // maxmemory was reached, see isMemoryFull
	isOOMConfirmed bool
	loading        bool // the node is not open yet
	maxOutput      int  // how many bytes of replies may wait
}

func (c *conn) newBatch() *batch.Batch {
	b := batch.New()
	b.Wake, b.IsAbandoned = c.wake, c.isDead
	b.HasHungUp, b.CloseIfGone = c.mayHaveHungUp, c.closeIfGone
	if waiter, ok := c.socket.(*netpoll.PolledConn); ok {
		b.Waiter = waiter
	}
	return b
}

// newLiterals never returns nil, because nil means "no literal".
func newLiterals() []byte { return make([]byte, 0, 128) }

func (c *conn) beginPipeline() {
	c.awaitStart()
	c.useCertificate()
	c.long = c.reader.TakeLong()
	c.batch.Long = c.long
	if c.long == nil {
		c.makeRoom(c.reader.PipelineBytes())
	}
	c.startClock()
	if c.tracker != nil {
		c.server.tracking.CatchUp() // earlier invalidations come before the replies
	}
	c.oom, c.isOOMConfirmed = c.server.node.MemoryIsFull(), false
	c.maxOutput = c.maxOutputBytes()
	c.loading = c.server.node.Recent().Loading != nil || c.server.isStarting()
}

// isMemoryFull reports whether commands that need memory are refused. Earlier writes of the pipeline may
// free memory, so they run first.
func (c *conn) isMemoryFull() bool {
	if !c.oom {
		return false
	}
	c.flushIfAny(command.Write)
	c.oom = c.server.node.MemoryIsFull()
	if c.oom && !c.isOOMConfirmed {
		c.socket.Detach()
		c.oom, c.isOOMConfirmed = c.server.isSurelyFull(), true
		c.readClock()
	}
	return c.oom
}

// isSurelyFull waits as a read does, because this node may not have applied a deletion that is confirmed. If it cannot
// find out, the write goes to the log, where the state machine decides.
func (s *Server) isSurelyFull() bool {
	return s.node.MemoryIsFull() && s.confirmsNow() && s.node.MemoryIsFull()
}

// endPipeline writes the replies. last is the last command.
func (c *conn) endPipeline(last [][]byte) {
	c.endWriting()
	pieceBytes := c.guard.BytesRead() - int64(c.guard.Buffered()) - c.answeredBytes
	c.answeredBytes += pieceBytes
	c.long, c.batch.Long = nil, nil
	c.publish(last) // after its reply, a client sees itself in CLIENT LIST
	// A node that has stopped keeps the batch.
	c.reader.Done(c.mayKeep == 0 && !c.isClosing())
	c.mayKeep = 0
	c.endPiece(pieceBytes)
	c.write()
	if c.owesWrites.Load() {
		c.noteWritesRead()
	}
	c.reserved.Idle()
	c.beginIdle()
}

// flush executes the batch and queues its replies, after those of the batches that are sent already.
func (c *conn) flush() {
	c.finishSent()
	switch {
	case len(c.batch.Commands) == 0:
	case c.hasHole:
		c.endBatch()
	default:
		c.executeAll()
	}
}

// executeAll executes all parts of the batch.
func (c *conn) executeAll() {
	if bytes := c.batch.ViewBytes(); bytes > handlerBytes {
		c.raisePermit(bytes, true)
	}
	c.lendReplyBuffer(c.batch)
	if c.execute() {
		c.finishParts()
	}
}

// finishParts does the rest, after the first part of the batch was executed.
func (c *conn) finishParts() {
	b := c.batch
	c.queueReplies()
	for c.nextPart() {
		if !c.execute() {
			return
		}
		c.queueReplies()
	}
	wait, last := b.Wait, len(b.Commands)-1
	cmd, f := c.inBatch[last], b.Commands[last]
	c.endBatch()
	c.checkOutput(0)
	if wait != nil {
		c.awaitServed(cmd, f, *wait)
	}
}

// flushIfAny executes the batch if it has a command of this class.
func (c *conn) flushIfAny(class command.Class) {
	c.finishSent()
	if hasClass(c.batch.Commands, class) {
		c.flush()
	}
}

func hasClass(commands []fsm.Command, class command.Class) bool {
	return slices.ContainsFunc(commands, func(f fsm.Command) bool { return f.Class() == class })
}

// nextPart prepares the commands that the node has postponed. It returns false if there are none, or if the
// connection was closed. Long replies leave first, so that those of a whole pipeline need not fit into memory.
// Replies also leave if the pipeline is slow. Only a write shows for certain whether its client is gone.
func (c *conn) nextPart() bool {
	b := c.batch
	if !b.HasNext() {
		return false
	}
	b.Reply = b.Reply[:0]
	c.checkOutput(0)
	isSlow := c.server.now().Sub(c.since).Milliseconds() > batch.HungUpPatienceMs
	if len(c.out) > maxIdleBytes || isSlow {
		if b.IsNextSettled() { // its views keep old pages and files while the client reads
			defer c.server.node.LeaseView(c.kill)()
		}
		// The next part may be as long as this one, and a buffer is free only when all of it is written.
		c.writeUntil(max(c.maxOutput/2-2*len(c.out), 1))
	}
	if (c.isDead() || c.hasHole) && !b.IsNextSettled() {
		c.hasHole = true
		return false
	}
	c.inBatch = slices.Delete(c.inBatch, 0, len(b.Commands))
	b.Next()
	goesOn := c.waitWhilePartIsPaused()
	c.hasHole = c.hasHole || !goesOn
	return goesOn
}

// queueReplies takes the replies of the batch.
func (c *conn) queueReplies() {
	b := c.batch
	if !c.replies.mutes() && len(c.out) > 0 && len(b.Reply) > maxIdleBytes {
		// Do not copy a long reply: write what is queued, then the reply.
		c.checkOutput(len(b.Reply))
		if !c.isClosing() {
			c.write()
		}
	}
	switch {
	case c.replies.mutes(): // CLIENT REPLY OFF: the next batch reuses the buffer
	case len(c.out) == 0:
		c.out, b.Reply = b.Reply, c.out
	default:
		c.reply(b.Reply)
		if cap(b.Reply) > maxIdleBytes {
			b.Reply = nil
		}
	}
}

// execute runs the batch. It returns false if the node has stopped; then the connection ends.
func (c *conn) execute() bool {
	if len(c.subs.New) > 0 {
		c.write() // the confirmation of a subscription must come first
	}
	c.handOverReplies()
	c.prepareBatch()
	b := c.batch
	if c.server.isMonitored() && slices.ContainsFunc(b.Commands, func(f fsm.Command) bool { return f.RunsScripts() }) {
		c.raisePermit(longRequestBytes, true) // the stopwatch copies so much of what the scripts call
	}
	if c.permit.IsRequested() {
		c.permit.SetBusy(true)
		defer c.permit.SetBusy(false)
	}
	if c.permit.IsLong() && c.multi == nil {
		c.awaitsLongEntry.Store(true)
		defer c.awaitsLongEntry.Store(false)
	}
	if c.executeSome() != nil {
		c.failBatch()
		return false
	}
	c.noteAnswer()
	return true
}

func (c *conn) prepareBatch() {
	b := c.batch
	b.MaxReplyBytes, b.Stopwatch, b.Reads = c.maxOutput, c.timed(), c.consistency()
	// NOLOOP knows the client's own changes by their index.
	b.MayShareEntry = c.tracker == nil && !c.server.isMonitored()
}

// noteAnswer updates the session and the statistics after a part of the batch was executed.
func (c *conn) noteAnswer() {
	b := c.batch
	failure, _ := b.Failure()
	if failure.Refusal == resp.ErrClosedInQueue { // its later commands would queue again
		c.enter(closing)
	}
	if b.Index > 0 || failure.IsUncertain {
		c.retry.mayHaveWritten = true
	}
	if b.Index > 0 {
		c.lastWrite = b.Index
		c.noteWriteReply(len(b.Reply))
		if c.tracker != nil && c.tracker.NoLoop {
			c.server.tracking.DropOwn(c.tracker, b.Index)
		}
	}
	if !b.HasNext() {
		c.watch.settle()
	}
	c.readClock()
	c.noteSlow()
	answered := c.inBatch[:len(b.Commands)]
	if b.Wait != nil || len(b.Reply) == 0 && len(answered) > 0 { // a blocking command without an element yet
		answered = answered[:len(answered)-1]
	}
	c.server.account(b, answered, c.clocked)
	c.noteDeniedInBatch()
	if c.server.isMonitored() {
		c.showBatch()
	}
}

// executeSome repeats a batch that was postponed as a whole, as long as its client waits.
func (c *conn) executeSome() error {
	b, began := c.batch, c.since.Add(c.clocked)
	defer c.resentSince.Store(nil)
	for {
		if err := c.server.node.Execute(b); err != nil || len(b.Commands) > 0 || b.IsNextSettled() {
			return err
		}
		c.resentSince.Store(new(began))
		b.Next()
		if c.isDead() || c.hasGivenUp(began) {
			b.Fail(resp.ErrClosedInQueue)
			<-b.Done()
			return nil
		}
	}
}

// handOverReplies moves earlier replies to the outbox if clients use much memory. The server can free an outbox at
// any time. It cannot free the buffers of a connection that waits for the node, and each command may do that.
func (c *conn) handOverReplies() {
	if cap(c.out)+cap(c.batch.Reply)+cap(c.lit) < smallClientBytes || !c.server.isCrowded() {
		return
	}
	if len(c.out) > 0 {
		c.write()
	}
	if len(c.lit) == 0 {
		c.lit = newLiterals()
	}
	c.out, c.batch.Reply = nil, nil
	c.countMemory()
}

// failBatch replies for a node that has stopped. The node keeps the batch and its memory.
func (c *conn) failBatch() {
	for i := range c.batch.Commands {
		switch cmd := &c.batch.Commands[i]; cmd.Class() {
		case command.Session:
			c.reply(cmd.Literal)
		case command.Read:
			c.reply(resp.AppendError(nil, resp.ClusterDown("the node has stopped")))
		default:
			c.retry.mayHaveWritten = true
			c.reply(resp.AppendError(nil, resp.Uncertain("the node has stopped")))
		}
	}
	c.batch, c.stopwatch, c.inBatch, c.lit = batch.New(), nil, nil, nil // nobody will call Wake
	c.hasHole = true
	c.enter(closing)
}

func (c *conn) endBatch() {
	c.batch.Reset()
	if cap(c.batch.Reply) > maxIdleBytes { // or a short reply would keep it while it waits for the client
		c.batch.Reply = nil
	}
	clear(c.inBatch)
	c.inBatch = c.inBatch[:0]
	c.lit, c.hashBytes = c.lit[:0], 0
}

// shrink releases large buffers after a large pipeline.
func (c *conn) shrink() {
	if cap(c.out) > maxKeptReplyBytes {
		c.out = nil
	}
	if c.stopwatch != nil {
		c.stopwatch.Scripts = nil
	}
	if cap(c.lit) > maxIdleBytes {
		c.lit = newLiterals()
	}
}

// withReplies returns the commands of an executed batch with their replies.
func withReplies(b *batch.Batch) iter.Seq2[*fsm.Command, []byte] {
	return func(yield func(*fsm.Command, []byte) bool) {
		replies := b.Reply
		for i := range b.Commands {
			if !yield(&b.Commands[i], nextReply(&replies)) {
				return
			}
		}
	}
}

// executedIn returns the commands that a transaction has executed with their replies, without
// session commands. There are none if f is no transaction, or has failed.
func executedIn(f *fsm.Command, reply []byte) iter.Seq2[*fsm.Command, []byte] {
	return func(yield func(*fsm.Command, []byte) bool) {
		_, replies, ok := splitExec(reply)
		if f.Exec == nil || !ok {
			return
		}
		for i := range f.Exec.Commands {
			if queued := &f.Exec.Commands[i]; queued.Spec != nil && !yield(queued, nextReply(&replies)) {
				return
			}
		}
	}
}

// mayHaveError is false if some replies certainly have no error. A search for its first byte costs far less than a walk
// through all elements, unless these are long.
func mayHaveError(replies []byte) bool {
	const maxSearchedBytes = 32 << 10
	return len(replies) > maxSearchedBytes || bytes.IndexByte(replies, '-') >= 0
}

// nextReply removes the first reply and returns it.
func nextReply(replies *[]byte) (first []byte) {
	first, *replies, _ = resp.CutReply(*replies)
	return first
}

// splitExec divides the reply of EXEC into its head and the replies of the commands. ok is false if
// nothing was executed.
func splitExec(reply []byte) (head, replies []byte, ok bool) {
	if len(reply) < 2 || reply[0] != '*' || reply[1] == '-' {
		return nil, nil, false
	}
	n := bytes.IndexByte(reply, '\n') + 1
	return reply[:n], reply[n:], true
}
