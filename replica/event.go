package replica

import (
	"sync"

	"redoubt/raft"
	"redoubt/replica/applier"
	"redoubt/replica/batch"
	"redoubt/replica/machine"
	"redoubt/replica/peer"
)

// event is an input for the machine. A turn calls handle.
type event interface{ handle(r *raftLoop) }

// Each command causes these events, so they must not allocate memory. An interface holds a pointer
// without an allocation. A batch is one already, and the others come from a pool.
type (
	batchEvent   batch.Batch
	messageEvent peer.Message
	wroteEvent   uint64 // the number of the newest durable write
	appliedEvent applier.Applied
)

func (e *batchEvent) handle(r *raftLoop) { r.machine.Submit((*batch.Batch)(e)) }

func (e *messageEvent) handle(r *raftLoop) {
	r.observeReceive(&e.Message)
	r.machine.Receive(peer.Message(*e))
	r.messageEvents.put(e)
}

func (e *wroteEvent) handle(r *raftLoop) {
	r.machine.Wrote(uint64(*e))
	r.wroteEvents.put(e)
}

func (e *appliedEvent) handle(r *raftLoop) {
	r.machine.AppliedTo(applier.Applied(*e))
	r.appliedEvents.put(e)
}

// pool reuses the memory of events.
type pool[T any] struct{ free sync.Pool }

// of returns a pointer to a copy of value.
func (p *pool[T]) of(value T) *T {
	e, ok := p.free.Get().(*T)
	if !ok {
		e = new(T)
	}
	*e = value
	return e
}

func (p *pool[T]) put(e *T) {
	*e = *new(T) // release the entries of a message
	p.free.Put(e)
}

// The other events are rare.
type (
	linkDownEvent       raft.NodeID
	stoppingEvent       struct{}
	giveUpEvent         uint64 // Wait.Since of the client
	repliedEvent        uint64 // the same
	runsSavedEvent      bool   // the file is durable
	snapshotWantedEvent struct{}
	quickSnapshotEvent  struct{}
	statusEvent         chan<- Status
	raiseEvent          machine.Problem
	resolveEvent        string // the name of the problem
	membershipEvent     struct{ request *machine.Membership }
	copiedEvent         struct{ entry *batch.EntryCopy }
	victimsEvent        []byte // the entry
	accessesEvent       []byte // the report
	executedEvent       []*applier.Execution
	lacksRoomEvent      struct {
		offer            raft.Message
		fitsWithoutState bool
		loading          uint64
	}
	diskEvent machine.DiskReport

	fetchedEvent struct {
		fetch   raft.Fetch
		entries []raft.Entry
	}
	snapshotDoneEvent struct {
		run  uint64
		meta raft.SnapshotMeta
		ok   bool
	}
	deltaDoneEvent struct {
		run   uint64
		meta  raft.SnapshotMeta
		bytes int64
	}
	holdEvent struct {
		reader, index uint64
		forMs         int64
	}
	snapshotSentEvent struct {
		machine.SnapshotSend
		ok bool
	}
	transferEvent struct {
		to     raft.NodeID
		result chan<- error
	}
	otherClusterEvent struct {
		at          raft.NodeID
		isSuccessor bool
	}
)

func (e linkDownEvent) handle(r *raftLoop) {
	r.dropRoundTrip(raft.NodeID(e))
	r.machine.Core.PeerDown(raft.NodeID(e))
}

func (stoppingEvent) handle(r *raftLoop)       { r.machine.IsStopping = true }
func (e giveUpEvent) handle(r *raftLoop)       { r.machine.GiveUp(uint64(e)) }
func (e repliedEvent) handle(r *raftLoop)      { r.machine.Replied(uint64(e)) }
func (e runsSavedEvent) handle(r *raftLoop)    { r.machine.RunsSaved(bool(e)) }
func (snapshotWantedEvent) handle(r *raftLoop) { r.machine.RequestSnapshot() }
func (e statusEvent) handle(r *raftLoop)       { e <- r.status() }
func (e raiseEvent) handle(r *raftLoop)        { r.machine.Raise(machine.Problem(e)) }
func (e resolveEvent) handle(r *raftLoop)      { r.machine.Resolve(string(e)) }
func (e lacksRoomEvent) handle(r *raftLoop) {
	r.machine.LacksRoomFor(e.offer, e.fitsWithoutState, e.loading)
}
func (e diskEvent) handle(r *raftLoop)         { r.diskSeen(machine.DiskReport(e)) }
func (e fetchedEvent) handle(r *raftLoop)      { r.machine.Core.Fetched(e.fetch, e.entries) }
func (e snapshotDoneEvent) handle(r *raftLoop) { r.machine.SnapshotDone(e.run, e.meta, e.ok) }
func (quickSnapshotEvent) handle(r *raftLoop)  { r.machine.RequestQuickSnapshot() }
func (e deltaDoneEvent) handle(r *raftLoop)    { r.machine.DeltaDone(e.run, e.meta, e.bytes) }
func (e holdEvent) handle(r *raftLoop)         { r.machine.HoldLog(e.reader, e.index, e.forMs) }
func (e snapshotSentEvent) handle(r *raftLoop) { r.machine.SnapshotSent(e.To, e.Run, e.ok) }
func (e transferEvent) handle(r *raftLoop)     { e.result <- r.machine.Core.TransferLeadership(e.to) }
func (e otherClusterEvent) handle(r *raftLoop) { r.machine.OtherCluster(e.at, e.isSuccessor) }
func (e membershipEvent) handle(r *raftLoop)   { r.machine.RequestMembership(e.request) }
func (e copiedEvent) handle(r *raftLoop)       { r.machine.Copied(e.entry) }
func (e executedEvent) handle(r *raftLoop)     { r.machine.Executed(e) }
func (e victimsEvent) handle(r *raftLoop)      { r.machine.Evict(e) }
func (e accessesEvent) handle(r *raftLoop)     { r.machine.ReportAccesses(e) }
func (w waiter) handle(r *raftLoop)            { r.waiters = append(r.waiters, w) }
