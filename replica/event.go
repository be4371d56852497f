package replica

import (
	"sync"

	"redoubt/raft"
	"redoubt/replica/machine"
	"redoubt/replica/peer"
)

// event is an input for the machine. A turn calls handle.
type event interface{ handle(n *Node) }

// Each command causes these events, so they must not allocate memory. An interface holds a pointer
// without an allocation. A batch is one already, and the others come from a pool.
type (
	batchEvent   machine.Batch
	messageEvent peer.Message
	wroteEvent   uint64 // the number of the newest durable write
	appliedEvent machine.Applied
)

func (e *batchEvent) handle(n *Node) { n.machine.Submit((*machine.Batch)(e)) }

func (e *messageEvent) handle(n *Node) {
	n.observeReceive(&e.Message)
	n.machine.Receive(peer.Message(*e))
	n.messageEvents.put(e)
}

func (e *wroteEvent) handle(n *Node) {
	n.machine.Wrote(uint64(*e))
	n.wroteEvents.put(e)
}

func (e *appliedEvent) handle(n *Node) {
	n.machine.AppliedTo(machine.Applied(*e))
	n.appliedEvents.put(e)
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
	copiedEvent         struct{ entry *machine.EntryCopy }
	victimsEvent        []byte // the entry
	accessesEvent       []byte // the report
	trialEndedEvent     string // the error
	lacksRoomEvent      struct {
		offer            raft.Message
		fitsWithoutState bool
		load             *machine.SnapshotLoad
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

func (e linkDownEvent) handle(n *Node) {
	n.dropRoundTrip(raft.NodeID(e))
	n.machine.Core.PeerDown(raft.NodeID(e))
}

func (stoppingEvent) handle(n *Node)       { n.machine.IsStopping = true }
func (e giveUpEvent) handle(n *Node)       { n.machine.GiveUp(uint64(e)) }
func (e repliedEvent) handle(n *Node)      { n.machine.Replied(uint64(e)) }
func (e runsSavedEvent) handle(n *Node)    { n.machine.RunsSaved(bool(e)) }
func (snapshotWantedEvent) handle(n *Node) { n.machine.RequestSnapshot() }
func (e statusEvent) handle(n *Node)       { e <- n.status() }
func (e raiseEvent) handle(n *Node)        { n.machine.Raise(machine.Problem(e)) }
func (e resolveEvent) handle(n *Node)      { n.machine.Resolve(string(e)) }
func (e lacksRoomEvent) handle(n *Node) {
	n.machine.LacksRoomFor(e.offer, e.fitsWithoutState, e.load)
}
func (e diskEvent) handle(n *Node)         { n.diskSeen(machine.DiskReport(e)) }
func (e fetchedEvent) handle(n *Node)      { n.machine.Core.Fetched(e.fetch, e.entries) }
func (e snapshotDoneEvent) handle(n *Node) { n.machine.SnapshotDone(e.run, e.meta, e.ok) }
func (quickSnapshotEvent) handle(n *Node)  { n.machine.RequestQuickSnapshot() }
func (e deltaDoneEvent) handle(n *Node)    { n.machine.DeltaDone(e.run, e.meta, e.bytes) }
func (e holdEvent) handle(n *Node)         { n.machine.HoldLog(e.reader, e.index, e.forMs) }
func (e snapshotSentEvent) handle(n *Node) { n.machine.SnapshotSent(e.To, e.Run, e.ok) }
func (e transferEvent) handle(n *Node)     { e.result <- n.machine.Core.TransferLeadership(e.to) }
func (e otherClusterEvent) handle(n *Node) { n.machine.OtherCluster(e.at, e.isSuccessor) }
func (e membershipEvent) handle(n *Node)   { n.machine.RequestMembership(e.request) }
func (e copiedEvent) handle(n *Node)       { n.machine.Copied(e.entry) }
func (e victimsEvent) handle(n *Node)      { n.machine.Evict(e) }
func (e accessesEvent) handle(n *Node)     { n.machine.ReportAccesses(e) }
func (e trialEndedEvent) handle(n *Node)   { n.machine.TrialEnded(string(e)) }
func (w waiter) handle(n *Node)            { n.waiters = append(n.waiters, w) }
