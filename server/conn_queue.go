package server

import (
	"slices"
	"unsafe"

	"redoubt/internal/bigbytes"
	"redoubt/replica/memory"
	"redoubt/server/pubsub"
)

// sendQueue has the bytes that wait for a client, in their order, and counts their memory. The lock of the outbox
// guards it.
type sendQueue struct {
	budget *memory.Budget

	spans   []pubsub.Span // those from first on wait
	first   int
	waiting int64 // bytes that are not written yet
	added   int64 // all bytes ever added

	// Most replies are written at once. So they stay in the buffer of the connection, and count there.
	lent    *pubsub.Block // has this buffer while it is in the queue, until keep
	replies *pubsub.Block // the newest replies that the queue has kept; nobody shares them
}

const (
	// maxJoinedBytes is how many bytes of short texts are kept or written together.
	maxJoinedBytes = 64 << 10
	// maxTrimmedBytes: longer replies are not copied into a buffer that fits. One part of a pipeline is shorter.
	maxTrimmedBytes = 16 << 20
	// maxIdleSpans limits the memory that an empty queue keeps. It is not counted.
	maxIdleSpans = 64
)

// written returns how many bytes were ever written.
func (q *sendQueue) written() int64 { return q.added - q.waiting }

func (q *sendQueue) rest() []pubsub.Span { return q.spans[q.first:] }

// push adds a text. It reports whether the memory of all clients has grown.
func (q *sendQueue) push(s pubsub.Span) (hasGrown bool) {
	if s.Len() == 0 {
		return false
	}
	q.waiting += int64(s.Len())
	q.added += int64(s.Len())
	if last := q.last(); last != nil && last.Block == s.Block && last.To == s.From {
		last.To = s.To
		return false
	}
	bytes := -q.listBytes()
	q.spans = append(q.spans, s)
	bytes += q.listBytes()
	if s.Block != q.lent {
		bytes += s.Block.Hold()
	}
	q.budget.AddBuffers(int64(bytes))
	return bytes > 0
}

func (q *sendQueue) last() *pubsub.Span {
	if len(q.rest()) == 0 {
		return nil
	}
	return &q.spans[len(q.spans)-1]
}

// lend adds replies. If they are not written at once, the caller must call keep, and must not reuse the slice.
func (q *sendQueue) lend(replies []byte) {
	if len(replies) == 0 {
		return
	}
	if q.lent == nil {
		q.lent = &pubsub.Block{}
	}
	q.lent.Bytes = replies
	q.push(q.lent.Whole())
}

// lendBehind is lend for replies that will certainly wait. Their number has no limit. So it joins short ones,
// and keeps no buffer that is mostly empty.
func (q *sendQueue) lendBehind(replies []byte) {
	b, last := q.replies, q.last()
	switch {
	case b != nil && last.Block == b && len(b.Bytes)+len(replies) <= maxJoinedBytes:
		before := b.Release()
		b.Bytes = append(b.Bytes, replies...)
		q.budget.AddBuffers(int64(b.Hold() - before))
		q.push(pubsub.Span{Block: b, From: last.To, To: uint32(len(b.Bytes))})
	case len(replies) <= maxTrimmedBytes && len(replies) < cap(replies)-cap(replies)/8:
		q.lend(slices.Clone(replies))
	default:
		q.lend(replies)
	}
}

// keep takes over the buffer of lend, if it is still needed.
func (q *sendQueue) keep() {
	if q.lent != nil && q.lent.Bytes != nil {
		q.replies, q.lent = q.lent, nil
		q.budget.AddBuffers(int64(q.replies.Hold()))
	}
}

// peek returns the next bytes of a queue that is not empty. It copies short texts together, into buffer. If that is
// nil, the copy is short.
func (q *sendQueue) peek(buffer []byte) []byte {
	rest, n, size := q.rest(), 0, 0
	maxCopyBytes := max(len(buffer), maxWaitingCopyBytes)
	for n < len(rest) && (n == 0 || size+rest[n].Len() <= maxCopyBytes) {
		size += rest[n].Len()
		n++
	}
	if n == 1 {
		return rest[0].Bytes()
	}
	joined := bigbytes.Grow(buffer[:0], size)
	for _, s := range rest[:n] {
		joined = append(joined, s.Bytes()...)
	}
	return joined
}

// advance removes the first bytes.
func (q *sendQueue) advance(bytes int64) {
	q.waiting -= bytes
	freed := q.listBytes()
	for bytes > 0 {
		s := &q.spans[q.first]
		n := min(bytes, int64(s.Len()))
		s.From += uint32(n)
		bytes -= n
		if s.Len() == 0 {
			freed += q.release(s.Block)
			*s = pubsub.Span{}
			q.first++
		}
	}
	if q.first > len(q.spans)/2 {
		q.compact()
	}
	q.budget.AddBuffers(int64(q.listBytes() - freed))
}

// release returns how much memory is no longer counted.
func (q *sendQueue) release(b *pubsub.Block) (bytes int) {
	switch b {
	case q.lent:
		b.Bytes = nil
		return 0
	case q.replies:
		q.replies = nil
	}
	return b.Release()
}

// compact moves the spans to the beginning of the list, or to a shorter list.
func (q *sendQueue) compact() {
	if rest := q.rest(); q.listBytes() > 0 && len(rest) < cap(q.spans)/4 {
		q.spans = append([]pubsub.Span(nil), rest...)
	} else {
		q.spans = slices.Delete(q.spans, 0, q.first)
	}
	q.first = 0
}

// listBytes returns the counted memory of the list of spans.
func (q *sendQueue) listBytes() int {
	if cap(q.spans) <= maxIdleSpans {
		return 0
	}
	return cap(q.spans) * int(unsafe.Sizeof(pubsub.Span{}))
}

// heldBytes returns about how much memory the queue would need if it shared nothing.
func (q *sendQueue) heldBytes() int64 {
	if q.waiting == 0 {
		return 0
	}
	sent := max(int64(q.spans[q.first].From)-maxJoinedBytes, 0) // a long text is free only at its end
	return q.waiting + sent + int64(q.listBytes())
}

// shareBytes returns the part of the counted memory that belongs to this queue. That may be far more than its texts,
// because a short one keeps its whole block. For a long queue it is an estimate.
func (q *sendQueue) shareBytes() int64 {
	const maxSamples = 256
	rest := q.rest()
	step, bytes := len(rest)/maxSamples+1, int64(q.listBytes())
	for i := 0; i < len(rest); i += step {
		bytes += int64(min(step, len(rest)-i)) * int64(rest[i].Block.ShareBytes())
	}
	return bytes
}
