package replica

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"redoubt/fsm"
	"redoubt/internal/progress"
	"redoubt/raft"
	"redoubt/replica/applier"
	"redoubt/replica/cold"
	"redoubt/replica/machine"
	"redoubt/replica/peer"
	"redoubt/wal"
)

// Status describes a node at one moment.
type Status struct {
	machine.Status
	ClusterID       string
	Incarnation     uint64
	LastSnapshot    time.Time  // when the newest snapshot was made or received; zero = none
	LastScrub       time.Time  // when the memory was last checked completely; zero = not yet
	Values          cold.Stats // only from Node.Status
	SnapshotBytes   int64      // of the newest snapshot, with its deltas
	ContactTicks    uint64     // since the last contact with the leader or, on the leader, with a majority
	MemoryPeakBytes int64      // the largest memory use of the keyspace since the start
	DiskFree        uint64
	// ClusterAddrs has the addresses for clients of Redis Cluster, of all members that are up. The
	// map never changes.
	ClusterAddrs map[raft.NodeID]string
	// Loading is nil when the node has loaded all data from before the start.
	Loading *Loading

	// The following fields are set by Status and not by Recent.
	History        string // the history id of the state
	StateHash      uint64
	StateHashIndex uint64 // index of StateHash
	Store          fsm.Stats
	WAL            wal.Stats
	Tasks          []progress.Report
	Links          []peer.PeerState
}

// Opened reports whether the node has opened its log and snapshot. Before that only ID and Loading
// are set.
func (s *Status) Opened() bool { return s.ClusterID != "" }

func (r *raftLoop) status() Status {
	s := Status{
		Status:          r.machine.Status(),
		ClusterID:       r.config.Identity.ClusterID,
		Incarnation:     r.config.Identity.Incarnation,
		MemoryPeakBytes: r.apply.memoryPeak.Load(),
		ContactTicks:    r.machine.Ticks() - r.contact,
		DiskFree:        r.diskFree.Load(),
	}
	if f := r.snapshots.newest.Load(); f != nil {
		s.LastSnapshot, s.SnapshotBytes = f.at, f.chain.Bytes()
	}
	if ms := r.scrubber.scrubbedMs.Load(); ms > 0 {
		s.LastScrub = time.UnixMilli(ms)
	}
	if r.transport != nil && r.config.ClusterAddr != "" {
		s.ClusterAddrs = r.transport.ClusterAddrs()
	}
	if r.machine.LacksState() {
		s.Loading = &Loading{Task: "waits for a snapshot of the leader", Since: r.began}
	} else if s.Applied < r.recovered {
		s.Loading = &Loading{Task: "applies its log", Since: r.began}
	}
	return s
}

// publish updates the status for other goroutines, and reacts to a change of the members.
func (r *raftLoop) publish() {
	s := r.status()
	r.recent.Store(&s)
	r.logProblems(r.logged, s.Problems)
	r.logged = s.Problems
	r.logImport(&s)
	r.logThrottle(&s)
	r.showReplay(&s)
	now := &membership{s.Config, r.machine.Core.Tombstones()}
	old := r.members.Load()
	if old != nil && slices.Equal(old.config.Members, now.config.Members) && slices.Equal(old.removed, now.removed) {
		return
	}
	r.members.Store(now)
	if old != nil {
		r.forget(old.config.Members, now.config.Members)
	}
	if r.transport != nil {
		r.transport.SetMembers(r.others())
	}
}

// fenceIfRefused stops the node if it was removed or replaced.
func (r *raftLoop) fenceIfRefused() {
	switch s := r.recent.Load(); {
	case s.Removed:
		r.life.fence(ErrRemoved)
	case s.Replaced:
		r.life.fence(errReplaced)
	case r.machine.Refusal() != nil:
		r.life.fence(r.machine.Refusal())
	}
}

// Recent returns the status as of the last tick. It costs nothing.
func (n *Node) Recent() *Status { return n.raft.recent.Load() }

// History returns the history id of the state, see fsm.Store.History.
func (n *Node) History() string { return n.apply.history.Load().(string) }

// Fullness includes every write that was answered. It does not wait for the applier.
func (n *Node) Fullness() fsm.Fullness {
	return fsm.Fullness{
		UsedBytes: n.apply.memory.Load(), LimitBytes: n.apply.memoryLimit.Load(),
		IsByPinned: n.apply.limitIsByPinned.Load(), IsFull: n.apply.memoryIsFull.Load(),
	}
}

// MemoryIsFull reports whether commands that need memory should be refused.
func (n *Node) MemoryIsFull() bool { return n.apply.memoryIsFull.Load() }

// applierTimeout is how long Status waits for the applier, which may load a snapshot or run a long
// command. Afterwards it returns older values, because operators need the status above all when a
// node is slow.
const applierTimeout = 2 * time.Second

// Status returns the current status. It includes everything that was answered before the call,
// unless the applier is busy for too long.
func (n *Node) Status() Status {
	s := *n.raft.recent.Load()
	fromTurn := make(chan Status, 1)
	n.raft.inTurn(func() { fromTurn <- n.raft.status() })
	select {
	case s = <-fromTurn:
	case <-n.life.dead:
	}
	switch {
	case s.Loading != nil: // the applier is busy
	case s.Applied < s.SnapshotIndex || s.Problems.Has(machine.ProblemBehind):
		n.askApplier(applierTimeout / 10) // or `redoubt status` would call the node unreachable
	default:
		n.askApplier(applierTimeout)
	}
	a := n.applierState.Load()
	s.StateHash, s.StateHashIndex, s.Store = a.Hash, a.Index, a.Stats
	s.History, s.WAL, s.Links = n.History(), n.wal.Stats(), n.transport.Peers()
	s.Values, s.Tasks = n.storage.values.Stats(), n.storage.tasks.Reports()
	return s
}

// askApplier updates n.applierState if the applier answers in time.
func (n *Node) askApplier(patience time.Duration) {
	q := n.queueStateQuery()
	select {
	case a := <-q.answer:
		n.applierState.Store(&a)
		close(q.stored)
	case <-q.stored:
	case <-time.After(patience):
	case <-n.life.dead:
	}
}

// stateQuery is an applier.StateRequest that several callers may share.
type stateQuery struct {
	answer chan applier.Applied
	stored chan struct{} // closed by the caller that has got the answer
}

// queueStateQuery returns the query that waits already, if there is one. A blocked applier would otherwise keep the
// queries of all callers that have given up.
func (n *Node) queueStateQuery() *stateQuery {
	if q := n.stateQuery.Load(); q != nil && n.apply.isQueued(applier.StateRequest(q.answer)) {
		return q
	}
	q := &stateQuery{make(chan applier.Applied, 1), make(chan struct{})}
	n.apply.applies.push(applier.StateRequest(q.answer))
	n.stateQuery.Store(q)
	return q
}

// await waits until ok returns true for the status.
func (n *Node) await(ctx context.Context, ok func(*Status) bool) error {
	done := make(chan struct{})
	n.raft.inTurn(func() { n.raft.waiters = append(n.raft.waiters, waiter{ctx, ok, done}) })
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	case <-n.life.dead:
		return errStopped
	}
}

// waiter is a caller of await.
type waiter struct {
	ctx  context.Context
	ok   func(*Status) bool // called in a turn
	done chan struct{}
}

func (r *raftLoop) wakeWaiters() {
	if len(r.waiters) == 0 {
		return
	}
	s := r.status()
	r.waiters = slices.DeleteFunc(r.waiters, func(w waiter) bool {
		if w.ctx.Err() != nil {
			return true
		}
		if w.ok(&s) {
			close(w.done)
			return true
		}
		return false
	})
}

func newRand(seed uint64) *rand.Rand { return rand.New(rand.NewPCG(seed, seed^0x9e3779b97f4a7c15)) }
