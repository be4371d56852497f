package machine

import (
	"cmp"
	"slices"

	"redoubt/fsm"
	"redoubt/internal/bigbytes"
	"redoubt/resp"
)

// One entry of hundreds of megabytes would occupy the disks and the links for seconds. So a long entry
// goes to the leader in pieces, which its state collects (see fsm.Piece). The log gets all effects in one entry.
//
// Each piece is a batch of its own, and follows when the one before it is applied. So other writes wait
// for one piece at most. A new leader needs all pieces again. The last piece executes the commands. It becomes
// the entry of the client's batch. Until then, the batch is certainly not executed.

const (
	// longEntryBytes is the default of Limits.LongEntryBytes. With the default settings, only a transaction is longer.
	longEntryBytes = 48 << 20
	// pieceBytes is the default of Limits.PieceBytes.
	pieceBytes = 4 << 20
)

// longWrites has the batches with long entries. They take turns, so the state keeps at most one long entry
// for each process.
type longWrites struct {
	queue   []*Batch
	id      uint64     // of the long entry of queue[0]
	sent    int        // its bytes in the pieces so far
	copying *EntryCopy // makes its next piece
	piece   *Batch     // its piece that has no answer yet
	// ending is the batch whose last piece is on its way. The first piece of the next batch would drop its
	// bytes. It may have returned to its connection, so only compare the pointer.
	ending *Batch
}

// submitLong accepts a batch with a long entry.
func (m *Machine) submitLong(b *Batch) {
	if len(b.entry) > fsm.MaxLongEntryBytes {
		b.Fail(resp.ErrEntryTooLarge)
		return
	}
	m.long.queue = append(m.long.queue, b)
}

// sendPieces continues the long writes as far as it can.
func (m *Machine) sendPieces() {
	l := &m.long
	if l.ending != nil && !m.isUndecided(l.ending) {
		l.ending = nil
	}
	for len(l.queue) > 0 && l.ending == nil {
		switch {
		case l.piece != nil:
			if !l.piece.Answered() {
				return
			}
			m.pieceAnswered()
		case l.copying != nil:
			if !l.copying.isDone {
				return
			}
			l.piece = NewBatch()
			l.piece.entry, l.piece.deadlineMs, l.copying = l.copying.to, l.queue[0].deadlineMs, nil
			m.start(l.piece)
		case l.queue[0].isAbandoned():
			l.pop().Fail(resp.ErrPiecesDropped)
		default:
			m.nextPiece()
		}
	}
}

// nextPiece asks for the entry of the next piece, or submits the last one.
func (m *Machine) nextPiece() {
	l := &m.long
	whole := l.queue[0].entry
	piece := fsm.Piece{ID: l.id, Offset: l.sent, Total: len(whole)}
	head := fsm.PieceEntry(piece)
	if piece.IsLast() {
		l.ending = l.pop()
		l.ending.entry = head
		m.Submit(l.ending)
		return
	}
	data := whole[l.sent:min(l.sent+m.limits.PieceBytes, len(whole))]
	l.sent += len(data)
	l.copying = &EntryCopy{to: head, from: data}
	m.fx.Copy = append(m.fx.Copy, l.copying)
}

// pieceAnswered ends a long write whose piece has failed. After a success, all long writes get a new
// timeout. So they may take any time as long as pieces are applied.
func (m *Machine) pieceAnswered() {
	l := &m.long
	piece := l.piece
	l.piece = nil
	hasOtherLeader := piece.refused == resp.ErrPiecesDropped
	if b := l.queue[0]; hasOtherLeader && b.lostLeaders+1 < maxLostLeaders { // only the former one had the pieces
		b.lostLeaders++
		l.id, l.sent = l.id+1, 0
		return
	}
	if piece.Index == 0 {
		notExecuted, _ := m.timeoutTexts()
		l.pop().Fail(cmp.Or(piece.refused, notExecuted))
		return
	}
	for _, b := range l.queue {
		b.deadlineMs = m.upMs() + m.limits.TimeoutMs
	}
}

// pop removes the first batch from the queue.
func (l *longWrites) pop() *Batch {
	b := l.queue[0]
	l.queue, l.id, l.sent = slices.Delete(l.queue, 0, 1), l.id+1, 0
	return b
}

// pendingWrites counts the batches with writes that may still be executed. A cut-over waits until it is 0.
func (m *Machine) pendingWrites() int {
	return len(m.pending) + len(m.waiting) + len(m.refused) + len(m.long.queue) + len(m.staging.lent)
}

// isUndecided reports whether the machine still waits for the commit of a batch.
func (m *Machine) isUndecided(b *Batch) bool {
	for _, pending := range m.pending { // the order does not matter for a search
		if pending == b {
			return true
		}
	}
	return slices.Contains(m.waiting, b) || slices.Contains(m.refused, b) || m.staging.hasBatch(b)
}

// Each proposal of a batch changes the head of its entry. But a log or a message may still use the bytes
// of the attempt before. So a batch that is proposed again needs a copy of its entry.

// EntryCopy asks the node to copy a long entry outside the turn, where it would delay heartbeats. The
// node calls Run in any goroutine, and then Machine.Copied. It does not refer to the batch, which may be
// answered and reused meanwhile.
type EntryCopy struct {
	from, to []byte
	isDone   bool // only the turn uses it
}

// Run makes the copy. It follows the head of a piece, if there is one.
func (c *EntryCopy) Run() { c.to = bigbytes.Append(c.to, c.from) }

// Bytes returns the length of the copy.
func (c *EntryCopy) Bytes() int { return len(c.to) + len(c.from) }

// Copied reports that Run has returned.
func (m *Machine) Copied(c *EntryCopy) { c.isDone = true }

// renewEntry gives a batch an entry that nobody else uses. It returns false if the batch must wait for
// that.
func (m *Machine) renewEntry(b *Batch) bool {
	switch {
	case !bigbytes.IsLong(b.entry):
		b.entry = bigbytes.Append(nil, b.entry)
	case b.copying == nil:
		b.copying = &EntryCopy{from: b.entry}
		m.fx.Copy = append(m.fx.Copy, b.copying)
		return false
	case !b.copying.isDone:
		return false
	default:
		b.entry, b.copying = b.copying.to, nil
	}
	b.proposed = false
	return true
}
