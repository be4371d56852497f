package machine

import (
	"cmp"
	"slices"

	"redoubt/fsm"
	"redoubt/internal/bigbytes"
	"redoubt/replica/batch"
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
	queue   []*batch.Batch
	id      uint64           // of the long entry of queue[0]
	sent    int              // its bytes in the pieces so far
	term    uint64           // of the leader that has them
	copying *batch.EntryCopy // makes its next piece
	piece   *batch.Batch     // its piece that has no answer yet
	// ending is the batch whose last piece is on its way. The first piece of the next batch would drop its
	// bytes. It may have returned to its connection, so only compare the pointer.
	ending *batch.Batch
}

// submitLong accepts a batch with a long entry.
func (m *Machine) submitLong(b *batch.Batch) {
	if len(b.Entry) > fsm.MaxLongEntryBytes {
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
			if !l.copying.IsDone {
				return
			}
			l.piece = batch.New()
			l.piece.Entry, l.piece.DeadlineMs, l.copying = l.copying.To, l.queue[0].DeadlineMs, nil
			m.start(l.piece)
		case l.queue[0].WasAbandoned():
			l.pop().Fail(resp.ErrPiecesDropped)
		default:
			m.nextPiece()
		}
	}
}

// nextPiece asks for the entry of the next piece, or submits the last one.
func (m *Machine) nextPiece() {
	l := &m.long
	whole := l.queue[0].Entry
	piece := fsm.Piece{ID: l.id, Offset: l.sent, Total: len(whole)}
	head := fsm.PieceEntry(piece)
	if piece.IsLast() {
		l.ending = l.pop()
		l.ending.Entry, l.ending.Proposal.PiecesTerm = head, l.term
		m.Submit(l.ending)
		return
	}
	data := whole[l.sent:min(l.sent+m.limits.PieceBytes, len(whole))]
	l.sent += len(data)
	l.copying = &batch.EntryCopy{To: head, From: data}
	m.fx.Copy = append(m.fx.Copy, l.copying)
}

// pieceAnswered ends a long write whose piece has failed. After a success, all long writes get a new
// timeout. So they may take any time as long as pieces are applied.
func (m *Machine) pieceAnswered() {
	l := &m.long
	piece := l.piece
	l.piece = nil
	hasOtherLeader := piece.Refusal == resp.ErrPiecesDropped // only the former one had the pieces
	if b := l.queue[0]; hasOtherLeader && b.Proposal.LostLeaders+1 < maxLostLeaders {
		b.Proposal.LostLeaders++
		l.id, l.sent = l.id+1, 0
		return
	}
	if piece.Index == 0 {
		notExecuted, _ := m.timeoutTexts()
		l.pop().Fail(cmp.Or(piece.Refusal, notExecuted))
		return
	}
	l.term = piece.Proposal.Term
	for _, b := range l.queue {
		b.DeadlineMs = m.upMs() + m.limits.TimeoutMs
	}
}

// returnWithoutPieces reports whether a batch has a last piece for a former leader. It then gives the batch back to its
// connection, which encodes the commands again. To keep the long entry for that would take its memory during each
// execution.
func (m *Machine) returnWithoutPieces(b *batch.Batch) bool {
	if _, term := m.Core.Leader(); b.Proposal.PiecesTerm == 0 || b.Proposal.PiecesTerm == term {
		return false
	}
	b.Postpone(len(b.Commands))
	b.Finish()
	return true
}

// pop removes the first batch from the queue.
func (l *longWrites) pop() *batch.Batch {
	b := l.queue[0]
	l.queue, l.id, l.sent = slices.Delete(l.queue, 0, 1), l.id+1, 0
	return b
}

// pendingWrites counts the batches with writes that may still be executed. A cut-over waits until it is 0.
func (m *Machine) pendingWrites() int {
	return len(m.pending) + len(m.waiting) + len(m.refused) + len(m.long.queue) + len(m.staging.lent)
}

// isUndecided reports whether the machine still waits for the commit of a batch.
func (m *Machine) isUndecided(b *batch.Batch) bool {
	for _, pending := range m.pending { // the order does not matter for a search
		if pending == b {
			return true
		}
	}
	return slices.Contains(m.waiting, b) || slices.Contains(m.refused, b) || m.staging.hasBatch(b)
}

// Copied reports that Run has returned.
func (m *Machine) Copied(c *batch.EntryCopy) { c.IsDone = true }

// renewEntry gives a batch an entry that nobody else uses. It returns false if the batch must wait for
// that.
func (m *Machine) renewEntry(b *batch.Batch) bool {
	switch {
	case !bigbytes.IsLong(b.Entry):
		b.Entry = bigbytes.Append(nil, b.Entry)
	case b.Proposal.Copy == nil:
		b.Proposal.Copy = &batch.EntryCopy{From: b.Entry}
		m.fx.Copy = append(m.fx.Copy, b.Proposal.Copy)
		return false
	case !b.Proposal.Copy.IsDone:
		return false
	default:
		b.Entry, b.Proposal.Copy = b.Proposal.Copy.To, nil
	}
	b.Proposal.IsSent = false
	return true
}
