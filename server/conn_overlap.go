package server

import (
	"fmt"
	"os"
	"slices"

	"redoubt/fsm"
	"redoubt/fsm/command"
	"redoubt/replica/batch"
)

// Some libraries send the commands of all their threads over one connection, and do not wait for replies. If the other
// nodes are far away, each command would first wait for the batch before it. So such a connection submits its batch,
// and reads on. The batches form a batch.Chain, which keeps their order.
//
// To all other code, the sent batches and the current one are one long batch: flush finishes all of them. Whatever is
// unusual about an answer ends the overlap. The connection then waits for all answers, and does the rest one batch
// after the other.
//
// Nobody can stop a batch that is sent. So the memory of its replies counts for the client from then on, and no batch
// overlaps while the clients together use much memory.

// maxSentBytes limits the sent batches of a connection. It is enough for about 450 commands.
const maxSentBytes = 4 << 20

// overlap has the batches that a connection has submitted, and whose replies it has not queued yet.
type overlap struct {
	chain      *batch.Chain // nil: the connection submits no batch without waiting for it
	sent       []sentBatch  // the oldest first
	sentBytes  int
	openWrites int // sent batches with writes that are not awaited
}

type sentBatch struct {
	work
	bytes     int
	hasWrites bool

	isAwaited bool
	err       error // of Node.Await
}

// errHasAnswer ends a read, so that the connection takes the replies of its oldest batch.
var errHasAnswer = fmt.Errorf("server: a batch has its answer: %w", os.ErrDeadlineExceeded)

// hasAnswer reports whether the oldest sent batch has its answer, or will never get one.
func (c *conn) hasAnswer() bool {
	if len(c.sent) == 0 {
		return false
	}
	return c.sent[0].batch.HasAnswer() || c.server.hasStopped.Load()
}

// submitOrFlush is called after the commands that were read together.
func (c *conn) submitOrFlush() {
	if c.chain != nil && c.submit() {
		return
	}
	c.flush()
	c.chain = nil
	// A client that waits for its replies has sent nothing by now.
	if c.server.node.Recent().IsFar && c.mayOverlap() && (c.guard.Buffered() > 0 || c.socket.Unread() > 0) {
		c.chain = new(batch.Chain)
	}
}

// mayOverlap is false for sessions whose state depends on the moment at which a batch runs, and if memory is short.
func (c *conn) mayOverlap() bool {
	status := c.server.node.Recent()
	if !status.IsFar || status.Loading != nil {
		return false
	}
	if c.isClosing() || c.hasHole || c.getsMessages() || c.watch.pending || c.server.isMonitored() {
		return false
	}
	return !c.behind && !c.server.isCrowded()
}

// submit passes the current batch to the node, and begins a new one. It returns false if the batch must not overlap.
func (c *conn) submit() bool {
	b := c.batch
	if len(b.Commands) == 0 {
		return true
	}
	next := sentBatch{bytes: c.bytesOfWork(), hasWrites: hasClass(b.Commands, command.Write)}
	if b.Long != nil || next.bytes > maxSentBytes/2 {
		return false
	}
	for c.sentBytes+next.bytes > maxSentBytes {
		c.await(&c.sent[0])
		c.takeOldest()
	}
	if c.chain == nil || !c.mayOverlap() {
		return false
	}
	c.prepareBatch()
	b.Chain, b.Notify = c.chain, c.socket.Wake
	next.work, c.work = c.work, work{batch: c.newBatch(), lit: newLiterals(), since: c.since}
	c.sent = append(c.sent, next)
	c.sentBytes += next.bytes
	if next.hasWrites {
		c.openWrites++
	}
	c.mayKeep++
	c.server.node.Submit(b)
	return true
}

// bytesOfWork estimates the memory that the current batch keeps until its answer: arguments, entry and replies.
func (c *conn) bytesOfWork() int {
	const batchBytes = 1 << 10
	bytes := batchBytes + c.reader.PipelineBytes() + cap(c.lit) + cap(c.batch.Reply)
	return bytes + commandBytes(c.batch.Commands) + len(c.batch.Commands)*fsm.ReservedReplyBytes
}

func commandBytes(commands []fsm.Command) (bytes int) {
	for i := range commands {
		bytes += fsm.QueuedBytes + argumentBytes(commands[i].Args)
		if exec := commands[i].Exec; exec != nil {
			bytes += 2 * commandBytes(exec.Commands) // its arguments are from earlier pipelines
		}
	}
	return bytes
}

// await returns when a sent batch belongs to the connection again.
func (c *conn) await(s *sentBatch) {
	if s.isAwaited {
		return
	}
	s.isAwaited, s.err = true, c.server.node.Await(s.batch)
	if s.hasWrites {
		c.openWrites--
	}
	if s.err == nil {
		s.batch.Chain, s.batch.Notify = nil, nil
	}
}

// takeAnswers is called between two pipelines. It writes the replies that have come, or waits for all.
func (c *conn) takeAnswers(waits bool) {
	if waits {
		c.finishSent()
	}
	for c.hasAnswer() {
		c.await(&c.sent[0])
		c.takeOldest()
	}
	c.endWriting()
	c.endPiece(0)
	c.write()
	c.beginIdle()
	if c.guard.Buffered() == 0 { // a batch that was repeated may have needed a permit
		c.endAdmission(0)
	}
}

// takeOldest queues the replies of the oldest batch, which is awaited. If they are unusual, it finishes all batches.
func (c *conn) takeOldest() {
	if c.sent[0].isUsual() {
		c.finishOldest()
	} else {
		c.finishSent()
	}
}

func (s *sentBatch) isUsual() bool {
	if s.err != nil {
		return false
	}
	_, hasFailed := s.batch.Failure()
	return !hasFailed && !s.batch.HasNext() && len(s.batch.Reply) <= s.bytes+maxIdleBytes
}

// finishSent queues the replies of all sent batches, and ends their chain.
func (c *conn) finishSent() {
	if len(c.sent) == 0 {
		return
	}
	c.chain = nil
	for i := range c.sent {
		c.await(&c.sent[i])
	}
	if slices.ContainsFunc(c.sent, func(s sentBatch) bool { return s.err == nil && s.batch.IsNextSettled() }) {
		defer c.server.node.LeaseView(c.kill)() // as in nextPart
	}
	for len(c.sent) > 0 {
		c.finishOldest()
	}
}

// dropSent is called at the end of a connection. It releases what the sent batches hold, and executes nothing more.
func (c *conn) dropSent() {
	c.hasHole = true
	c.finishSent()
}

// finishOldest is flush for the oldest batch, which is awaited.
func (c *conn) finishOldest() {
	oldest := c.popOldest()
	defer func(current work) { c.work = current }(c.work)
	c.work = oldest.work
	if c.hasHole {
		c.replies = repliesOff // the batch may have views, which only their replies release
	}
	switch {
	case oldest.err != nil:
		c.failBatch()
	case oldest.batch.IsReturned():
		c.repeatReturned()
	default:
		c.noteAnswer()
		c.finishParts()
	}
}

func (c *conn) popOldest() sentBatch {
	oldest := c.sent[0]
	c.sent[0], c.sent = sentBatch{}, c.sent[1:]
	c.sentBytes -= oldest.bytes
	return oldest
}

// repeatReturned executes a batch that has come back unexecuted. It adds those that follow, or each would take a round
// trip.
func (c *conn) repeatReturned() {
	b := c.batch
	b.Restore()
	for len(c.sent) > 0 && c.sent[0].err == nil && c.sent[0].batch.IsReturned() {
		next := c.popOldest()
		b.Commands = append(b.Commands, next.batch.Unanswered()...)
		c.inBatch = append(c.inBatch, next.inBatch...)
	}
	b.QueuedMs += c.server.now().Sub(c.since).Milliseconds()
	c.hasHole = c.hasHole || c.isDead() || !c.waitWhilePartIsPaused()
	c.checkOutput(0)
	if !c.hasHole {
		c.executeAll()
	}
}
