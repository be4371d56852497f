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

// eventFunc is an event that is rare enough to allocate.
type eventFunc func()

func (f eventFunc) handle(*raftLoop) { f() }

// inTurn lets a turn call f. Only there may it use the machine.
func (r *raftLoop) inTurn(f func()) { r.post(eventFunc(f)) }

// Rare events with a name.
type (
	linkDownEvent       raft.NodeID
	runsSavedEvent      bool // the file is durable
	snapshotWantedEvent struct{}
	raiseEvent          machine.Problem
	resolveEvent        string // the name of the problem
	diskEvent           machine.DiskReport
	lacksRoomEvent      struct {
		offer            raft.Message
		fitsWithoutState bool
		loading          uint64
	}
)

func (e linkDownEvent) handle(r *raftLoop) {
	r.dropRoundTrip(raft.NodeID(e))
	r.machine.Core.PeerDown(raft.NodeID(e))
}

func (e runsSavedEvent) handle(r *raftLoop)    { r.machine.RunsSaved(bool(e)) }
func (snapshotWantedEvent) handle(r *raftLoop) { r.machine.RequestSnapshot() }
func (e raiseEvent) handle(r *raftLoop)        { r.machine.Raise(machine.Problem(e)) }
func (e resolveEvent) handle(r *raftLoop)      { r.machine.Resolve(string(e)) }
func (e diskEvent) handle(r *raftLoop)         { r.diskSeen(machine.DiskReport(e)) }
func (e lacksRoomEvent) handle(r *raftLoop) {
	r.machine.LacksRoomFor(e.offer, e.fitsWithoutState, e.loading)
}
