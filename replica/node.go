package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"redoubt/fsm"
	"redoubt/internal/await"
	"redoubt/internal/tlsconf"
	"redoubt/metrics"
	"redoubt/raft"
	"redoubt/replica/applier"
	"redoubt/replica/batch"
	"redoubt/replica/changes"
	"redoubt/replica/machine"
	"redoubt/replica/memory"
	"redoubt/replica/peer"
	"redoubt/resp"
	"redoubt/wal"
)

// Config has the settings of a node. All fields are required unless they say otherwise.
type Config struct {
	PeerTLS *tlsconf.Dialer // nil = plain text

	DataDir  wal.Dir
	Identity wal.Identity // of DataDir
	Version  string       // of redoubt, shown to other nodes
	Seed     uint64       // for timeouts and the seeds in entries; random in production

	// PeerListener accepts connections of the other members. The node closes it.
	PeerListener   net.Listener
	HasNoPeerPort  bool            // nobody can connect to PeerListener
	PeerAddr       string          // optional: where other nodes reach PeerListener
	PeerService    string          // optional, see peer.Config.Service
	ClusterAddr    string          // optional, see peer.Identity
	ClusterSecrets []string        // optional, see peer.Config
	Passwords      func() []string // optional, see peer.Config
	PeerThrottle   peer.Throttle   // optional
	HasFirstUsers  bool            // the start names users that restrict the clients; the log may not have them yet
	// Listed has the members in the settings. If the log has another address of a member, that one
	// is tried first, and this one afterwards.
	Listed raft.Configuration

	Tick                          time.Duration
	ElectionTicks, HeartbeatTicks int
	MaxElectionTimeout            time.Duration // optional: delays lengthen the election timeout up to this

	CommandTimeout   time.Duration // each batch gets an answer within this time
	SnapshotBytes    int           // log bytes that make a snapshot due, if they are more than the newest one
	StretchesLog     bool          // optional: the log may grow further while it takes little time and room
	SnapshotInterval time.Duration // optional: the maximum age of the newest snapshot
	MinFreeBytes     uint64        // optional: with less free space, writes are refused
	NoSync           bool          // do not sync the log: confirmed writes may be lost
	NoBallast        bool          // set no disk space aside for the time when the disk is full
	Reserve          *wal.Reserve  // optional: DataDir writes through it
	LocalReads       bool          // serve reads from the local state, however old it is
	CacheBytes       int           // optional: how much of the log stays in memory, about; default 2 MB

	LongEntryBytes, PieceBytes int // optional, see Limits

	// What the node can hold. All are optional.
	MaxMemoryBytes int64        // of data; 0 = no limit
	FollowsDisk    bool         // MaxMemoryBytes changes with the room on the disk
	Heap           *memory.Heap // nil: the memory has no limit, and no value leaves it
	// Dumps measures the files of Redis that the node writes into its directory.
	Dumps func() machine.Dumps
	// SpillsAll is for tests: nearly all values are on the disk, in small files behind a small cache.
	SpillsAll bool

	// LeaseClock turns lease reads on. It must never jump, and must count while the machine sleeps. Optional.
	LeaseClock func() time.Duration

	Store    fsm.Config
	Listener Listener      // optional
	Changes  *changes.Feed // optional: the node opens, runs and closes it
	// NewFeed makes the feed that SetRetention begins. Optional.
	NewFeed func(changes.Retention) *changes.Feed
	// Latency receives the duration of each event of the constants below. It is called by several
	// goroutines and must not block. Optional.
	Latency func(event string, took time.Duration)
	// NewLeader is called for each new leader that this node sees. It must not block. Optional.
	NewLeader func(s *Status)
	// Turned is called in each turn, with its time. It must not block. Optional.
	Turned func(now time.Time)
	// ServeRPC answers the RPCs of other nodes, see peer.Handler. Optional.
	ServeRPC func(ctx context.Context, method string, body []byte) (answer []byte, ok bool)
	Metrics  *metrics.Metrics
	Log      *slog.Logger
}

// Events that a node waits for. They have Redis's names where Redis has them.
const (
	EventWrite        = "aof-write"        // the log is written
	EventFsync        = "aof-fsync-always" // the log is synced
	EventCommit       = "commit"           // a write of a client waits for a majority
	EventLoadSnapshot = "load-snapshot"    // a snapshot of the leader is loaded
)

// Listener receives the events of the log. The goroutine that applies entries calls its methods.
// Any goroutine may call HearsChanges. Missed is also called when a snapshot of the leader has replaced
// the state.
type Listener = fsm.Listener

// Limits for data in progress. They suit a LAN and commands of up to a few megabytes.
const (
	maxAppendBytes      = 1 << 20
	maxInflightBytes    = 16 << 20
	maxUncommittedBytes = 256 << 20
	diskStallTicks      = 100
)

// Node is a running member. All methods are safe for concurrent use.
type Node struct {
	// These do not change after the start.
	config    *Config
	storage   *storage
	log       *slog.Logger
	metrics   *metrics.Metrics
	began     time.Time // start of this process, for the monotonic clock
	wal       *wal.Log  // only the log writer writes to it
	transport *peer.Transport

	// Each part says what protects its fields.
	life      lifecycle
	raft      raftLoop
	logWriter logWriter
	apply     applyLoop
	snapshots snapshotter
	disk      diskWatcher
	scrubber  scrubber

	// The callers of the methods share these. progress has its own lock, and the others are atomic.
	progress     progressWatch
	applierState atomic.Pointer[applier.Applied] // the applier's newest answer to Status
	stateQuery   atomic.Pointer[stateQuery]      // the newest one

	switchingFeed sync.Mutex // held while the feed begins or ends
}

// lifecycle ends the goroutines of a node. It is safe for concurrent use.
type lifecycle struct {
	wg      sync.WaitGroup
	quit    chan struct{} // closed to end all goroutines
	stop    sync.Once
	dead    chan struct{} // closed when no more batch gets an answer
	failure atomic.Pointer[error]
}

// Open loads the node from its data directory and starts it.
func Open(c Config) (*Node, error) { return open(c, &loading{}) }

func open(c Config, l *loading) (_ *Node, err error) {
	c.setDefaults()
	s := &storage{config: &c}
	s.useTasks(&l.tasks)
	defer func() {
		if err != nil {
			s.closeValues()
		}
	}()
	if err := c.makeRoomForStart(); err != nil {
		return nil, err
	}
	log, rec, store, err := s.load(l)
	if err != nil {
		return nil, err
	}
	runs, err := log.BeginRun(c.Identity.ClusterID, time.Now().Unix(), rand.Uint32())
	if err != nil {
		return nil, errors.Join(err, log.Close())
	}
	if c.Changes != nil {
		last, _ := rec.Last()
		// Later entries of the snapshot have no changes, and an RDB file has this index as its position.
		index := store.Index()
		if store.LacksKeys() { // the node has skipped the entries up to this snapshot
			index = rec.Snapshot.Index
		}
		if err := c.Changes.Open(index, last); err != nil {
			return nil, errors.Join(err, log.Close())
		}
	}
	n := newNode(&c, s, log)
	for i := range s.loaded {
		n.snapshots.noteSnapshot(&s.loaded[i])
	}
	if len(s.loaded) == 1 { // deltas may need values that their base does not name
		n.snapshots.cleanable.Store(s.writerOf(rec.SnapshotFile))
	}
	report, err := n.disk.measure()
	if err != nil {
		return nil, errors.Join(err, log.Close())
	}
	n.disk.measured.Store(&report.DiskAccount)
	n.apply.history.Store(store.History())
	n.snapshots.savedHead.Store(new(HeadOf(rec.Snapshot.Index, store)))
	n.raft.recovered = rec.HardState.Commit
	n.applierState.Store(&applier.Applied{Index: rec.Snapshot.Index, Hash: store.Hash(), Stats: store.Stats()})
	n.apply.recordMemory(store.Fullness())
	if n.raft.machine, err = n.newMachine(&rec, store); err != nil {
		return nil, errors.Join(err, log.Close())
	}
	n.raft.machine.BeginRun(runs)
	n.raft.publish()
	n.disk.unfinishedAfter.Store(n.Recent().LastIndex)
	n.raft.started = n.Members()
	if n.listIsUnknown() {
		if _, err := n.askListed(); err != nil {
			return nil, errors.Join(err, log.Close())
		}
	}
	n.start(&rec, store)
	return n, nil
}

func (c *Config) setDefaults() {
	c.CacheBytes = cmp.Or(c.CacheBytes, raft.DefaultCacheBytes)
	c.Store.ClusterID = c.Identity.ClusterID
	if c.Latency == nil {
		c.Latency = func(string, time.Duration) {}
	}
	if c.Turned == nil {
		c.Turned = func(time.Time) {}
	}
	if c.NewLeader == nil {
		c.NewLeader = func(*Status) {}
	}
}

// newNode gives each part what it needs. The start adds the machine, the applier and the transport.
func newNode(c *Config, s *storage, log *wal.Log) *Node {
	n := &Node{config: c, storage: s, log: c.Log, metrics: c.Metrics, began: time.Now(), wal: log}
	n.life = lifecycle{quit: make(chan struct{}), dead: make(chan struct{})}
	n.raft = raftLoop{
		config: c, log: c.Log, metrics: c.Metrics, began: n.began, wal: log, values: s.values, tasks: s.tasks,
		life: &n.life, logWriter: &n.logWriter, apply: &n.apply, snapshots: &n.snapshots, disk: &n.disk,
		scrubber: &n.scrubber, progress: &n.progress,

		inbox:         newQueue[event](),
		roundTrips:    map[raft.NodeID]*roundTrip{},
		pauses:        snapshotPauses{last: map[raft.NodeID]time.Duration{}},
		leaderReads:   c.Metrics.Raft.ReadIndexSeconds(metrics.ReadQuorum),
		followerReads: c.Metrics.Raft.ReadIndexSeconds(metrics.ReadFollower),
		leaseReads:    c.Metrics.Raft.ReadIndexSeconds(metrics.ReadLease),
		leaseBegan:    c.leaseTime(),
	}
	n.logWriter = logWriter{
		config: c, log: c.Log, metrics: c.Metrics, wal: log,
		life: &n.life, raft: &n.raft, disk: &n.disk, cleanings: &n.snapshots.cleanings,

		writes: newQueue[raft.Write](),
	}
	n.apply = applyLoop{
		config: c, log: c.Log, metrics: c.Metrics, began: n.began, storage: s,
		life: &n.life, raft: &n.raft, snapshots: &n.snapshots, disk: &n.disk,

		applies: newQueue[applier.Item](),
		fanout:  fanout{listener: c.Listener, filled: c.Changes, restrictsClients: &n.apply.restrictsClients},
	}
	n.apply.fanout.feed.Store(c.Changes)
	n.snapshots = snapshotter{
		config: c, log: c.Log, metrics: c.Metrics, values: s.values,
		life: &n.life, raft: &n.raft, apply: &n.apply, disk: &n.disk,
	}
	n.disk = diskWatcher{
		config: c, wal: log, values: s.values,
		life: &n.life, raft: &n.raft, logWriter: &n.logWriter, apply: &n.apply, snapshots: &n.snapshots,

		due: make(chan struct{}, 1),
	}
	n.disk.newestReport.Store(newReportMark())
	n.scrubber = scrubber{life: &n.life, applies: n.apply.applies}
	return n
}

func (n *Node) newMachine(rec *wal.Recovered, store *fsm.Store) (*machine.Machine, error) {
	c := n.config
	suspect, err := suspectIndex(c.DataDir, rec.Snapshot.Index)
	if err != nil {
		return nil, err
	}
	rng := newRand(c.Seed)
	uncommittedBytes := min(maxUncommittedBytes, cmp.Or(c.Heap.Plan().MaxClientBytes(), maxUncommittedBytes))
	core := raft.New(raft.Config{
		ID: c.Identity.NodeID, Incarnation: c.Identity.Incarnation,
		ElectionTicks: c.ElectionTicks, HeartbeatTicks: c.HeartbeatTicks,
		MaxAppendBytes: maxAppendBytes, MaxInflightBytes: maxInflightBytes, MaxUncommittedBytes: int(uncommittedBytes),
		CacheBytes: c.CacheBytes, DiskStallTicks: diskStallTicks, Rand: newRand(rng.Uint64()),
		PromiseMicros: uint64(c.promise()), MaxPromiseMicros: uint64(machine.MaxPromise),
	}, rec.State)
	m := machine.New(core, rec.Snapshot, rng.Uint64(), time.Now().UnixMilli(), rng, machine.Limits{
		TimeoutMs:      c.CommandTimeout.Milliseconds(),
		LocalReads:     c.LocalReads,
		Databases:      c.Store.Databases,
		HighestLevel:   cmp.Or(c.Store.HighestLevel, fsm.HighestLevel),
		SnapshotBytes:  c.SnapshotBytes,
		StretchesLog:   c.StretchesLog,
		SnapshotAgeMs:  c.SnapshotInterval.Milliseconds(),
		SampleEveryMs:  machine.SampleEveryMs,
		Tick:           machine.Micros(c.Tick.Microseconds()),
		MaxElection:    machine.Micros(c.MaxElectionTimeout.Microseconds()),
		MaxMemoryBytes: uint64(c.MaxMemoryBytes),
		FollowsDisk:    c.FollowsDisk,
		MaxPinnedBytes: uint64(c.Heap.Plan().KeyBytes),
		LongEntryBytes: c.LongEntryBytes,
		PieceBytes:     c.PieceBytes,
	})
	restart := machine.Restart{SnapshotHash: store.Hash(), SuspectIndex: suspect}
	restart.LastIndex, restart.LastTerm = rec.Last()
	if f := n.snapshots.newest.Load(); f != nil {
		restart.SnapshotAgeMs = max(0, time.Since(f.at).Milliseconds())
		m.LoadedDeltas(n.storage.loaded[0].Meta.Index, DeltasOf(n.storage.loaded))
	}
	m.Restarted(restart)
	m.Recovered(store, rec.Entries)
	if store.LacksKeys() {
		m.Discarded(n.storage.values.Files.DiscardedUpTo())
	}
	return m, nil
}

func (n *Node) start(rec *wal.Recovered, store *fsm.Store) {
	n.raft.turns.Lock() // until everything has started
	defer n.raft.turns.Unlock()
	c := n.config
	n.apply.restrictsClients.Store(store.Users().Restrict()) // for the first caller
	n.connect()
	n.raft.clock = clock{last: time.Now(), idle: 1, timer: time.NewTimer(c.Tick)}
	if c.Changes != nil {
		go c.Changes.Run() // ends with Close, after the last change
	}
	n.apply.applier = n.apply.newApplier(rec, store, n.raft.machine.Boot())
	n.storage.values.Failed = n.life.fence
	stopWatching := c.Heap.Watch(memory.Applier{
		Spill: n.apply.spillSoon, AwaitDisk: n.apply.awaitDisk,
		Asked: n.apply.guardEntry, MayRefuse: n.apply.applier.ExecutesLargeCommand,
	})
	n.life.wg.Go(func() {
		defer stopWatching()
		n.runValues()
	})
	n.life.wg.Go(n.apply.run)
	n.life.wg.Go(n.logWriter.run)
	n.life.wg.Go(n.disk.run)
	n.life.wg.Go(n.watchFiles)
	n.life.wg.Go(n.scrubber.run)
	n.life.wg.Go(n.raft.run)
}

// fence stops the node for good: it answers no client and votes no more. The process should end
// with this error.
func (l *lifecycle) fence(err error) {
	if l.failure.CompareAndSwap(nil, &err) {
		l.stop.Do(func() { close(l.quit) })
	}
}

// Err returns why the node stopped by itself. It returns nil while the node runs, and after Close.
func (n *Node) Err() error { return n.life.err() }

func (l *lifecycle) err() error {
	if p := l.failure.Load(); p != nil {
		return *p
	}
	return nil
}

// Done returns a channel that is closed when the node has stopped.
func (n *Node) Done() <-chan struct{} { return n.life.dead }

// Close stops the node. Open batches get a reply with what is known about their outcome, and the
// log is closed. It returns Err, or the error of closing the log.
func (n *Node) Close() error {
	n.life.stop.Do(func() { close(n.life.quit) })
	n.transport.Close()
	n.life.wg.Wait()
	n.raft.endReplay()
	if n.Err() == nil {
		n.raft.writeRuns(n.raft.machine.RunsToSave())
	}
	n.closeFeed()
	n.storage.closeValues()
	return errors.Join(n.Err(), n.wal.Close())
}

// Execute executes a batch in the cluster, and returns when the batch has its replies. After an
// error the node has stopped without an answer, and the batch must not be used again.
func (n *Node) Execute(b *batch.Batch) error {
	if err := n.submit(b); err != nil {
		return err
	}
	return n.Await(b)
}

// Submit begins to execute a batch of a batch.Chain, whose Reply must be empty. Await must follow.
func (n *Node) Submit(b *batch.Batch) {
	if n.submit(b) == nil && b.Waiter != nil { // Await meets the error again
		b.Waiter.Nudge()
	}
}

// Await is the rest of Execute after Submit.
func (n *Node) Await(b *batch.Batch) error {
	if err := n.awaitAnswer(b); err != nil {
		return err
	}
	n.count(b)
	return nil
}

func (n *Node) submit(b *batch.Batch) error {
	b.BeganMicros = time.Since(n.began).Microseconds()
	if b.Chain == nil { // otherwise the next batch would overtake the rest of this one
		if since := n.ViewsHeldSince(); since != 0 && duration(b.BeganMicros-since) > maxViewsAge {
			b.SeparateReads()
		}
	}
	b.Prepare()
	if err := n.prefetch(b); err != nil {
		return err
	}
	n.disk.measureBefore(len(b.Entry))
	n.raft.inbox.add((*batchEvent)(b))
	if b.Waiter == nil {
		n.raft.takeTurns()
	}
	return nil
}

// awaitAnswer returns when a batch is answered, or with errStopped.
func (n *Node) awaitAnswer(b *batch.Batch) error {
	if b.Waiter == nil {
		select {
		case <-b.Done():
			return nil
		case <-n.life.dead:
		}
	}
	for {
		stopped := await.IsClosed(n.life.dead) // first, because the node may answer just before it stops
		switch {
		case b.Answered():
			return nil
		case stopped:
			return errStopped
		}
		b.Waiter.Await()
	}
}

func (l *lifecycle) isStopping() bool { return await.IsClosed(l.quit) }
func (l *applyLoop) isLoading() bool  { return l.loading.Load() != 0 }

// Work handles the batches that have a Waiter: it takes a turn for all of them, and runs the applier if
// nobody else does. So it takes as long as their commands.
func (n *Node) Work() {
	n.raft.takeTurns()
	n.apply.applyRounds()
}

// Confirm returns when the node has applied all entries that a read with this consistency would see. It
// also works while the nodes have different states, so that an operator can repair them. The error is a
// resp.ErrorReply.
func (n *Node) Confirm(reads batch.Consistency) error {
	b := batch.New()
	b.Reads, b.OnlyLog = reads, true
	if n.Execute(b) != nil {
		return resp.ErrorReply(resp.ClusterDown("the node has stopped"))
	}
	if failure, ok := b.Failure(); ok {
		return resp.ErrorReply(failure.Refusal)
	}
	return nil
}

// Stopping reports that the process will end soon. The node then tells the leader that it is not ready.
func (n *Node) Stopping() { n.raft.inTurn(func() { n.raft.machine.IsStopping = true }) }

// GiveUp reports that the client of a blocking command has disconnected. since is its Wait.Since.
// An element that the client already got goes back.
func (n *Node) GiveUp(since uint64) { n.raft.inTurn(func() { n.raft.machine.GiveUp(since) }) }

// Replied reports that the client of a blocking command has got the reply of a Served.
func (n *Node) Replied(since uint64) { n.raft.inTurn(func() { n.raft.machine.Replied(since) }) }

// Transfer moves the leadership from this node to a voter, or to the best one if to is empty. It
// waits until another node leads or ctx ends. On a follower it does nothing.
func (n *Node) Transfer(ctx context.Context, to raft.NodeID) error {
	result := make(chan error, 1)
	n.raft.inTurn(func() { result <- n.raft.machine.Core.TransferLeadership(to) })
	select {
	case err := <-result:
		if err != nil {
			return fmt.Errorf("replica: transfer of leadership: %w", err)
		}
	case <-n.life.dead:
		return errStopped
	}
	self := n.config.Identity.NodeID
	return n.await(ctx, func(s *Status) bool { return s.Role != raft.Leader && s.Leader != "" && s.Leader != self })
}

// TakeSnapshot makes a full snapshot of everything that was applied before the call, and waits for it.
func (n *Node) TakeSnapshot(ctx context.Context) error {
	return n.awaitSnapshot(ctx, n.raft.machine.RequestSnapshot, func(s *Status) uint64 { return s.FullSnapshotIndex })
}

func (n *Node) awaitSnapshot(ctx context.Context, request func(), indexOf func(*Status) uint64) error {
	now := n.Status()
	want := max(now.Applied, now.StateHashIndex) // the applier may be ahead of the machine
	n.raft.inTurn(request)
	hasFailed := false
	err := n.await(ctx, func(s *Status) bool {
		isDone := indexOf(s) >= want
		hasFailed = !isDone && s.SnapshotFailed && !s.SnapshotRunning && s.SnapshotRun > now.SnapshotRun
		return isDone || hasFailed
	})
	if err == nil && hasFailed {
		return errSnapshotFailed
	}
	return err
}

var (
	errSnapshotFailed = errors.New("replica: the snapshot has failed; the log of the node says why")

	errStopped  = errors.New("replica: the node has stopped")
	errReplaced = fmt.Errorf("%w: it knows this node id with another data directory", machine.ErrRefused)
)

// ErrRemoved is why a node stops after an operator has removed it from the cluster.
var ErrRemoved = fmt.Errorf("%w: this node was removed from it", machine.ErrRefused)
