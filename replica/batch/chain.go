package batch

import "slices"

// Chain orders the batches of one connection. The zero value is ready. The connection must not use a chain again after
// one of its batches had postponed commands. machine/chain.go has the rules.
type Chain struct {
	// Only the machine uses these.
	Queue []*Batch // in order; they have no answer, and the applier has not got them
	Seq   uint64   // of the newest proposal; 0: none

	// Only the applier uses these.
	IsCut       bool
	HeldIndex   uint64 // of its newest held read; later reads do not overtake that
	ExcessBytes int    // by which the recent replies are longer than fsm.ReservedReplyBytes each
}

// maxExcessBytes lets a chain have a long reply now and then.
const maxExcessBytes = 64 << 10

// HasLongReplies reports whether later reads get views. Their replies then take memory only when the connection wants
// them.
func (c *Chain) HasLongReplies() bool { return c.ExcessBytes > maxExcessBytes }

// Link is the place of a batch in its chain.
type Link struct {
	IsQueued bool
	// IsStagedRead: it has no writes, but an entry. So the machine treats it as a write.
	IsStagedRead bool
	IsLost       bool      // its proposal is certainly not in the log
	Group        *[]*Batch // the newest group of reads that has got it
}

// JoinChain makes a batch the last one of its chain.
func (b *Batch) JoinChain() {
	b.Chain.Queue, b.Link.IsQueued = append(b.Chain.Queue, b), true
}

// LeaveChain does nothing for a batch that is not queued in one.
func (b *Batch) LeaveChain() {
	if b.Link.IsQueued {
		i := slices.Index(b.Chain.Queue, b)
		b.Chain.Queue, b.Link.IsQueued = slices.Delete(b.Chain.Queue, i, i+1), false
	}
}

// Earlier returns the batches before b that the machine still has.
func (b *Batch) Earlier() []*Batch {
	if !b.Link.IsQueued {
		return nil
	}
	return b.Chain.Queue[:slices.Index(b.Chain.Queue, b)]
}
