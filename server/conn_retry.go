package server

import (
	"time"

	"redoubt/resp"
	"redoubt/server/netpoll"
)

// LOADING, CLUSTERDOWN and TRYAGAIN describe one command. But some libraries then send the whole pipeline again,
// and so repeat its writes. Therefore a client gets these codes only if this is harmless:
//
//  1. The pipeline has ended, so no write can follow.
//  2. No other command of the pipeline may have written.
//
// Otherwise the errors have the code NOTEXECUTED, which no library repeats. The connection decides this when the
// replies leave, wherever the errors come from.
//
// The protocol does not mark the end of a pipeline, and a node may read one in several pieces. So before a refusal
// the connection waits a moment for more. Other replies do not wait, and there the size decides: what follows a
// long pipeline counts as its part.

const (
	// packetBytes fit into one packet on every network. Libraries do not divide a pipeline of this size.
	packetBytes = 512
	// A refusal waits this long for the next piece. The longer time is enough for TCP to repeat a lost packet.
	shortPieceWait = 10 * time.Millisecond
	longPieceWait  = 250 * time.Millisecond
)

// retryUnit has what a library may repeat as a whole: all pieces of one pipeline.
type retryUnit struct {
	commands       int   // that were read so far
	unbrokenBytes  int64 // that were read since the buffer was last empty
	mayHaveWritten bool
	hasEnded       bool
	// redirect is where clients of Redis Cluster are sent, or "". It changes only when the buffer is empty,
	// because libraries also repeat a pipeline after MOVED.
	redirect string
}

func (u *retryUnit) isSafeToRepeat() bool {
	return u.hasEnded && (!u.mayHaveWritten || u.commands == 1) // a refused command has not written
}

// beginPiece is called when the connection has read commands.
func (c *conn) beginPiece(commands int) {
	if c.retry.hasEnded {
		c.retry = retryUnit{}
	}
	if c.retry.unbrokenBytes == 0 {
		c.retry.redirect = c.leaderForRedirect()
	}
	c.retry.commands += commands
}

// endPiece finds out whether the pipeline has ended.
func (c *conn) endPiece(bytes int64) {
	u := &c.retry
	u.unbrokenBytes += bytes
	isLong := u.unbrokenBytes > packetBytes
	switch {
	case len(c.sent) > 0: // they may still write
		return
	case c.isClosing():
		u.hasEnded = true
	case c.guard.Buffered() > 0:
		return
	case !c.invitesRetry():
		u.hasEnded = !isLong || u.commands == 1
	case isLong:
		u.hasEnded = !c.getsInputWithin(longPieceWait)
	default:
		u.hasEnded = !c.getsInputWithin(shortPieceWait)
	}
	u.unbrokenBytes = 0
}

func (c *conn) invitesRetry() bool { return mayHaveError(c.out) && resp.InvitesRetry(c.out) }

// getsInputWithin waits until the client sends something. The bytes stay in the buffer.
func (c *conn) getsInputWithin(wait time.Duration) bool {
	c.enter(working)
	defer c.enter(running)
	c.until = time.Now().Add(wait)
	for c.guard.ReadAhead() == netpoll.ErrWoken { // the next read meets other errors again
	}
	return c.guard.Buffered() > 0
}

// preventUnsafeRetry is called before the queued replies leave.
func (c *conn) preventUnsafeRetry() {
	if c.retry.isSafeToRepeat() || !c.invitesRetry() {
		return
	}
	if c.grow(&c.out, resp.WithoutRetryBytes(c.out)) {
		c.out = resp.WithoutRetry(c.out)
	}
}
