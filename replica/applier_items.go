package replica

import (
	"redoubt/fsm"
	"redoubt/raft"
)

// ApplyItem is one task of the applier: one of the types in this file. Those that each command causes
// are or hold only a pointer, so that the interface allocates nothing.
type ApplyItem interface{ isApplyItem() }

// ApplyEntry applies a committed entry.
type ApplyEntry struct {
	Entry raft.Entry
	Batch *Batch // the batch of this node that the entry came from, or nil
}

// ConfirmedReads answers read-only batches that have shared a read index.
type ConfirmedReads struct {
	Batches    []*Batch
	needsClock bool
	index      uint64 // the applier gets them after this entry
	byLease    bool   // the leader has asked nobody
}

// LocalRead answers a read-only batch that needs no leader.
type LocalRead struct{ Batch *Batch }

// BeginSnapshot begins a snapshot of the current state.
type BeginSnapshot struct {
	Meta raft.SnapshotMeta
	Run  uint64 // number of the attempt
}

// InstallSnapshot replaces the state by a snapshot of the leader.
type InstallSnapshot struct{ Meta raft.SnapshotMeta }

// EndView releases the view of a snapshot or a long read.
type EndView struct{ View *fsm.Store }

// askState receives the state, with its statistics.
type askState chan<- Applied

func (*ApplyEntry) isApplyItem()     {}
func (*ConfirmedReads) isApplyItem() {}
func (LocalRead) isApplyItem()       {}
func (BeginSnapshot) isApplyItem()   {}
func (InstallSnapshot) isApplyItem() {}
func (EndView) isApplyItem()         {}
func (askState) isApplyItem()        {}
