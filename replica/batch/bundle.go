package batch

import (
	"fmt"
	"slices"

	"redoubt/fsm"
	"redoubt/resp"
)

// An entry costs more than a short write: on the leader, in the log and on each follower. So the batches of writes that
// wait together at a node are proposed as one batch, a bundle. To the leader and to the log it is one pipeline. Its
// outcome is right for each batch in it:
//
//   - A command that fails does so alone, and has the limits that it would have alone, as in any pipeline.
//   - If the leader postpones commands, each batch gets back its own ones.
//   - A bundle is proposed only once. After a refusal or a loss it is dissolved, and each batch goes on alone. So none
//     is refused for the size or the kind of another one.
//
// A batch with a read stays alone: its replies have the limit of its client, and it may need a view. So does one that
// may block or has a session command, because the replies of a bundle are divided by counting them.

const (
	// MaxBundled bounds the closed connections that one open connection keeps waiting, see WasAbandoned.
	MaxBundled = 64
	// A longer batch gains less than its copy costs. Together with MaxBundled, they bound the memory of a bundle.
	maxJoinCommands, maxJoinBytes = 64, 8 << 10
	// maxCopiedReplyBytes: longer replies stay in the memory of their bundle.
	maxCopiedReplyBytes = 64 << 10
)

// CanJoin reports whether a batch may go into a bundle. It is valid after Prepare.
func (b *Batch) CanJoin() bool { return b.canJoin && b.Proposal == Proposal{} }

// Join makes a bundle of a batch that is new, or for which Reclaim is true. It is prepared as its batches are, and they
// are answered when it is.
func (b *Batch) Join(batches []*Batch) {
	b.isIdle, b.Bundled, b.BeganMicros = false, append(b.Bundled, batches...), batches[0].BeganMicros
	b.Entry = fsm.AppendEntry(b.takeSpare(), nil)
	headerBytes := len(b.Entry) // only the commands follow it
	for _, inner := range batches {
		inner.Bundle, inner.canJoin = b, false
		b.Commands = append(b.Commands, inner.Commands...)
		b.Entry = append(b.Entry, inner.Entry[headerBytes:]...)
		b.NeedsClock, b.DeadlineMs = b.NeedsClock || inner.NeedsClock, max(b.DeadlineMs, inner.DeadlineMs)
		if b.Waiter == nil {
			b.Waiter = inner.Waiter
		}
		if w := inner.Stopwatch; w != nil && (b.Stopwatch == nil || w.LeastNs < b.Stopwatch.LeastNs) {
			b.Stopwatch = &fsm.Stopwatch{NowNs: w.NowNs, LeastNs: w.LeastNs}
		}
	}
}

// Reclaim reports whether a bundle is answered, so that Join may use it again. It then refers to no connection.
func (b *Batch) Reclaim() (isIdle bool) {
	if b.Answered() {
		b.Reset()
		clear(b.Bundled)
		b.Bundled, b.DeadlineMs, b.Waiter, b.Stopwatch, b.isIdle = b.Bundled[:0], 0, nil, nil, true
	}
	return b.isIdle
}

// IsBundle reports whether a batch comes from Join.
func (b *Batch) IsBundle() bool { return b.Bundled != nil }

// Dissolve returns the batches of a bundle that is certainly never executed. They join no other one.
func (b *Batch) Dissolve() []*Batch {
	for _, inner := range b.Bundled {
		inner.Bundle, inner.DeadlineMs, inner.Proposal.LostLeaders = nil, b.DeadlineMs, b.Proposal.LostLeaders
	}
	return b.Bundled
}

// finishBundled is Finish for a bundle.
func (b *Batch) finishBundled() {
	first := 0
	for i, replies := range b.dividedReplies(make([][]byte, 0, MaxBundled)) {
		inner := b.Bundled[i]
		end := min(first+len(inner.Commands), len(b.Commands))
		inner.addReplies(replies)
		inner.Postpone(len(inner.Commands) - (end - first))
		if inner.IsReturned() {
			inner.PostponedAt = b.Index
		}
		if inner.Stopwatch != nil {
			b.Stopwatch.CopySlow(inner.Stopwatch, b.Commands[:first], b.Commands[first:end])
		}
		inner.Index, inner.Proposal, inner.Refusal, inner.unknown = b.Index, b.Proposal, b.Refusal, b.unknown
		first = end
		inner.Finish()
	}
	if cap(b.Reply) > maxCopiedReplyBytes { // see addReplies
		b.Reply = nil
	}
	b.done <- struct{}{}
}

// dividedReplies appends the replies of each batch to parts. It checks their number first, so that no client can get
// those of another one.
func (b *Batch) dividedReplies(parts [][]byte) [][]byte {
	rest, left, isWhole := b.Reply, len(b.Commands), true
	for _, inner := range b.Bundled {
		replies, count := rest, min(len(inner.Commands), left)
		for i := 0; i < count && isWhole; i++ {
			_, rest, isWhole = resp.CutReply(rest)
		}
		parts, left = append(parts, replies[:len(replies)-len(rest)]), left-count
	}
	if !isWhole || len(rest) > 0 {
		panic(fmt.Sprintf("replica: a bundle of %d commands has another number of replies", len(b.Commands)))
	}
	return parts
}

func (b *Batch) addReplies(replies []byte) {
	if len(b.Reply) == 0 && len(replies) > maxCopiedReplyBytes {
		b.Reply = slices.Clip(replies)
		return
	}
	b.Reply = append(b.Reply, replies...)
}

// allBundled reports whether something is true for each batch of a bundle.
func (b *Batch) allBundled(is func(*Batch) bool) bool {
	return !slices.ContainsFunc(b.Bundled, func(inner *Batch) bool { return !is(inner) })
}
