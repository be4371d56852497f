package applier

import (
	"cmp"
	"errors"
	"fmt"

	"redoubt/fsm"
	"redoubt/raft"
	"redoubt/replica/batch"
	"redoubt/resp"
)

// Applier owns the keyspace. It applies committed entries and answers reads, in the order in which
// it gets them. On the leader it also executes the writes (ahead.go). It reports through its hooks.
// It has no clock, goroutine or file, so tests and the simulator can drive it.
type Applier struct {
	// MaxReadSteps limits the work of a batch of reads before it becomes a long read, see
	// fsm.ReadLimits.
	MaxReadSteps int
	// MaxSlowReads is how many long reads of any length run side by side. New sets it to 1.
	MaxSlowReads int
	// MaxSnapshotWaitMs is how long a snapshot waits for a commit, see rewind. New sets it to five seconds.
	MaxSnapshotWaitMs int64
	// KeepsReplies is for the simulator, which checks the replies to the batches of all nodes; see Execution.Result.
	KeepsReplies bool
	// UpMs is the time since the process began. The node sets it before each round. No state depends on it.
	UpMs int64
	// Hooks are those of New, with defaults.
	Hooks Hooks

	boot        uint64
	store       *fsm.Store
	index, term uint64             // of the newest applied entry, also if it changed no data
	reply       []byte             // scratch for the replies to an entry of another node
	snapshot    *fsm.Store         // the view that is being written to a file, or nil
	members     raft.Configuration // at index
	seed        uint64
	history     string
	slow, fast  lane                           // of long reads
	waiting     map[uint64]func(*batch.Served) // Batch.Wake of blocking commands that wait, by Waiting.Since
	unanswered  []uint64                       // waiters whose clients already got an answer, such as a timeout

	paused  []Item // see disk_pause.go
	fetches clientFetches
	ahead   ahead
	clients entryClients

	timeBudget timeBudget

	nextReportMs       int64 // of accesses
	mergedBytes        int   // of the reports of accesses from other members
	abandonedCheckedMs int64
	postponedIndex     uint64 // newest entry of this node that was postponed as a whole

	mustSpill, isSpillQueued bool
	hasMoved                 bool // in this round, see report
	current                  Item
	next                     []Item // the rest of the round
	termBefore               uint64 // of the entry before index
	isPlaying, isAbandoned   bool   // an entry is being played; AbandonEntry has ended one

	checkpoints   Checkpoints
	compared      int
	contradicted  uint64 // newest index at which the log has another hash than the state had
	contradiction error
}

// Hooks are called by the goroutine that calls the Applier.
type Hooks struct {
	// Applied is called after a round that has changed the state, or has merged many accesses.
	Applied func(Applied)
	// Answered is called for a batch of this node that was in the log, before its client gets the
	// reply.
	Answered func(*batch.Batch)
	// Confirmed is called for a batch with OnlyLog, before its client goes on.
	Confirmed func()
	// Load reads the keyspace from an installed snapshot.
	Load func(raft.SnapshotMeta) (*fsm.Store, error)
	// Discard deletes the value files, see DiscardState.
	Discard func(upTo uint64) error
	// DiskRoom returns the room for the next execution, which brings Execution.SpareBytes. It may be nil.
	DiskRoom func(majoritySpareBytes int64) fsm.DiskRoom
	// LargeCommand is called after a large command, with its error if it was undone. It may be nil.
	LargeCommand func(errText string)
	// IsScriptKilled is asked again and again during a script that may write, and ScriptEnded follows. Both may be nil.
	IsScriptKilled func() bool
	ScriptEnded    func()
	// Executed must pass its argument to Machine.Executed.
	Executed func([]*Execution)
	// Polled is called again and again during a long entry. It may be nil.
	Polled func()
	// Start begins to write a view to a snapshot file. When the
	// file is written, the view must come back in a Round as EndView. Drop cancels the attempt.
	Start func(SnapshotJob)
	Drop  func()
	// Failed is called for a panic in a command, also by the goroutine of a long read. It may be nil.
	Failed func(fsm.Failure)
	// History is called with a new history id, before any reply depends on it. It may be nil.
	History func(id string)
	// Background runs a read in another goroutine, and passes its result to a Round.
	Background func(read func() Item)
	// BeginLongRead is called before Background runs a long read or a scrub. The read or scrub calls end when it is
	// over. BeginLongRead may be nil.
	BeginLongRead func() (end func())
	// Later passes an item to a later Round. It may be nil.
	Later func(Item)
	// EditQueued passes the items of the next Round to edit, which may replace them. It may be nil.
	EditQueued func(edit func([]Item))
	// Accesses must pass its argument to Machine.ReportAccesses.
	Accesses func(report []byte)
	// LacksRoom reports whether the next write must wait for the disk. It must be false once the newest snapshot has
	// all applied entries and its cleaning has ended, because another one would free nothing. It may be nil.
	LacksRoom func() bool
	// SnapshotIndex returns the index of the newest full snapshot. It may be nil if LacksRoom is.
	SnapshotIndex func() uint64
	// IsStopping reports whether the node stops. Long commands ask it often, in any goroutine. It may be nil.
	IsStopping func() bool
	// NeedsViewsMemory reports whether a long read must end, because a load or the writes need the pages that its view
	// holds. Long reads ask as they ask IsStopping. Optional.
	NeedsViewsMemory func(isOldRead bool) bool
	// NeedsViewsFiles is the same for deleted value files. Only old reads ask. Optional.
	NeedsViewsFiles func() bool
	// NowMs is the clock for the age of long reads, in any goroutine. Optional.
	NowMs func() int64
	// NowNs is the clock for background work, and for the commands of other nodes. Optional.
	NowNs func() int64
}

// Applied describes the state after a round.
type Applied struct {
	Index       uint64
	Hash        uint64
	Level       uint64 // of commands
	DateMs      int64  // the date, which may differ from log time
	DateIndex   uint64 // the newest entry with a time
	AheadMs     int64  // how far log time is ahead of the date
	ExpiryMs    int64  // date at which the next key expires, 0 = none
	Import      fsm.ImportStats
	MemoryBytes int64
	// For these, see fsm.Store and fsm.Settings.
	PinnedBytes      int64
	ColdBytes        int64
	KeptBytes        int64
	MaxPinnedBytes   int64
	IsExpiryPaused   bool // fields neither expire nor are evicted, because the disks are short
	HasColdValues    bool
	Fullness         fsm.Fullness
	StalledIndex     string
	EvictsForDisks   bool
	HoldsViews       bool
	HasDirtySet      bool
	IsSetFilling     bool // the set of changed keys, see fsm.Store.IsDirtySetFilling
	WorkSteps        int64
	MaxMemoryOfNodes int64
	Checkpoints      Checkpoints
	PostponedIndex   uint64 // newest entry of this node that was postponed as a whole
	Contradicted     uint64 // newest index at which the log has another hash than the state had
	// WaitingNodes has the Origin.Boot of each process whose clients wait in blocking commands.
	WaitingNodes []uint64
	// Unanswered has the waiters of this node whose clients already got an answer, such as a
	// timeout. They must be removed from the state.
	Unanswered []uint64
	Stats      fsm.Stats // only for StateRequest

	HasBackgroundWork bool // see fsm.Store
}

// New returns an applier for store, which has the state of the snapshot at. boot is that of the
// machine.
func New(store *fsm.Store, at raft.SnapshotMeta, boot uint64, hooks Hooks) *Applier {
	if hooks.Failed == nil {
		hooks.Failed = func(fsm.Failure) {}
	}
	if hooks.IsStopping == nil {
		hooks.IsStopping = func() bool { return false }
	}
	if hooks.BeginLongRead == nil {
		hooks.BeginLongRead = func() func() { return func() {} }
	}
	if hooks.DiskRoom == nil {
		hooks.DiskRoom = func(int64) fsm.DiskRoom { return fsm.DiskRoom{} }
	}
	if hooks.LargeCommand == nil {
		hooks.LargeCommand = func(string) {}
	}
	if hooks.Confirmed == nil {
		hooks.Confirmed = func() {}
	}
	if hooks.Polled == nil {
		hooks.Polled = func() {}
	}
	if hooks.NowMs == nil {
		hooks.NowMs = func() int64 { return 0 }
	}
	a := &Applier{
		MaxReadSteps:      fsm.MaxReadSteps,
		MaxSlowReads:      1,
		MaxSnapshotWaitMs: 5000,
		boot:              boot,
		index:             at.Index,
		term:              at.Term,
		members:           at.Config,
		Hooks:             hooks,
		timeBudget:        timeBudget{nowNs: hooks.NowNs},
		waiting:           map[uint64]func(*batch.Served){},
	}
	a.use(store)
	return a
}

// use makes store the keyspace.
func (a *Applier) use(store *fsm.Store) {
	a.store = store
	store.OnFailure(a.Hooks.Failed)
	store.OnKill(a.killScript)
	store.OnDryRun(a.nextEntries)
	if a.timeBudget.nowNs != nil {
		store.UseTimeBudget(&a.timeBudget)
	}
	store.OnPoll(func(inScript bool) {
		if a.Hooks.IsStopping() {
			panic(fsm.Interruption(resp.ErrStopping))
		}
		if a.IsInEntry() {
			a.Hooks.Polled()
			a.returnExecuted() // they need not wait for a long one
		}
		a.endCommandIfLate()
		if inScript {
			a.endScriptIfKilled()
		}
		a.dropAbandoned()
	})
}

// ErrInterrupted means that the node stops, and that the applier has ended in the middle of an entry. Its
// state must not be used any more. The next start applies the whole entry.
var ErrInterrupted = errors.New("replica: an entry was interrupted, because the node stops")

// ErrCommandsInLog means that the log has an entry of commands, or that the leader has sent one.
var ErrCommandsInLog = errors.New("the cluster is below command level 6, and this version executes no log of " +
	"commands: run redoubt 0.4.0 on all nodes until the cluster is at level 6, or stop all nodes and start each " +
	"with this version")

// Store returns the keyspace. The caller must not change it.
func (a *Applier) Store() *fsm.Store { return a.store }

// Index returns the index of the newest applied entry.
func (a *Applier) Index() uint64 { return a.index }

// Term returns the term of that entry.
func (a *Applier) Term() uint64 { return a.term }

// Members returns the members at that entry.
func (a *Applier) Members() raft.Configuration { return a.members }

// Compared returns how many hashes in the log were compared with the state's, and are equal.
func (a *Applier) Compared() int { return a.compared }

// Round executes items in order. After an error the node must stop: a snapshot cannot be loaded,
// a value cannot be read, the log needs another version, or it is ErrInterrupted.
func (a *Applier) Round(items []Item) (err error) {
	defer a.catch(&err)
	a.store.SetUptime(a.UpMs)
	a.hasMoved = false
	items = a.resume(items)
	discardFirst(items)
	for i, item := range items {
		if a.skips(item) {
			continue
		}
		if a.mustWait(items[i:]) {
			a.paused = append(a.paused, item)
			continue
		}
		a.current, a.next = item, items[i+1:]
		a.fetchForEntries(items, i)
		err = a.run(item)
		if errors.Is(err, ErrAbandoned) {
			a.pauseRestOfRound()
			return nil
		}
		if err = cmp.Or(err, a.store.ReadFailure()); err != nil {
			return err
		}
		if (i+1)%abandonedCheckItems == 0 {
			a.dropAbandoned()
		}
	}
	a.current, a.next = nil, nil
	if err := a.runBarred(); err != nil {
		return err
	}
	a.reportAccesses()
	a.report()
	err = a.executeQueued()
	a.spillLater()
	return err
}

// run executes one item.
func (a *Applier) run(item Item) error {
	switch it := item.(type) {
	case *ApplyEntry:
		a.hasMoved = true
		return a.entryOfRound(it)
	case *ConfirmedReads:
		for i, b := range it.Batches {
			a.prefetchReads(it.Batches, i)
			if it.EarlyMs != 0 {
				a.readEarly(b, it.EarlyMs)
			} else {
				a.read(b)
			}
		}
	case LocalRead:
		a.read(it.Batch)
	case FetchedRead:
		a.tryRead(it.Batch, it.fetches)
		a.endFetch(it.values)
	case endFetch:
		a.endFetch(it.values)
	case Prefetch:
		a.prefetch(it.Batch)
	case LookAhead:
		a.lookAhead(it.Entries)
	case Spill:
		a.mustSpill, a.isSpillQueued = a.store.Spill(), false
	case endView:
		a.endView(it.view)
	case *endRead:
		a.endRead(it)
	case MergeAccesses:
		a.hasMoved = a.mergeAccesses(it.Report) || a.hasMoved
	case Scrub:
		if !a.bars(it) {
			a.scrub(it)
		}
	case StateRequest:
		if !a.bars(it) {
			st := a.state()
			st.Stats = a.store.Stats()
			it <- st
		}
	case BeginSnapshot:
		if !a.bars(it) {
			a.beginSnapshot(it)
		}
	case *Execution:
		a.ahead.queue = append(a.ahead.queue, it)
	case Undo:
		a.undo(it)
	case ExpireHeldReads:
		a.expireHeldReads(it.ErrText)
	case DiscardState:
		a.undo(Undo{})     // it may have overtaken its Undo
		a.hasMoved = false // the hash of the rest means nothing
		return a.discard(it.UpTo)
	case InstallSnapshot:
		a.hasMoved = true
		return a.install(it.Meta)
	}
	return nil
}

// report calls Hooks.Applied if the state has changed since its last call.
func (a *Applier) report() {
	if a.hasMoved {
		a.Hooks.Applied(a.state())
		a.unanswered, a.hasMoved = nil, false
	}
}

// entryOfRound applies an entry. It reports a new level or a new limit for keys before the round ends, because a later
// entry may never end. withholdsLog also needs each limit, and a later entry may replace it.
func (a *Applier) entryOfRound(it *ApplyEntry) error {
	level, keyBytes := a.store.Level(), a.store.MaxPinnedBytes()
	if err := a.entry(it.Entry, it.Batch); err != nil {
		return err
	}
	if a.store.Level() != level || a.store.MaxPinnedBytes() != keyBytes {
		a.reportInRound()
	}
	return nil
}

func (a *Applier) reportInRound() {
	if len(a.next) > 0 {
		a.report()
	}
}

// catch must be deferred. It turns the panics that end an entry on purpose into errors. Others keep their stack.
func (a *Applier) catch(err *error) {
	if a.isAbandoned {
		_ = recover()
		a.abandoned()
	}
	if failure := a.store.ReadFailure(); failure != nil || a.store.WasInterrupted() {
		_ = recover()
		*err = cmp.Or(failure, ErrInterrupted)
	}
}

// Replay applies entries for which no client waits. It calls no hook but Failed and History.
func (a *Applier) Replay(entries ...raft.Entry) error {
	return a.ReplayEach(entries, func() error { return nil })
}

// ReplayEach is Replay with a call after each entry.
func (a *Applier) ReplayEach(entries []raft.Entry, after func() error) (err error) {
	defer a.catch(&err)
	a.next = nil
	for _, e := range entries {
		a.next = append(a.next, &ApplyEntry{Entry: e})
	}
	defer func() { a.next = nil }()
	for _, e := range entries {
		a.next = a.next[1:]
		if err := a.entry(e, nil); err != nil {
			return err
		}
		if a.mustSpill { // no round follows, which would do that
			a.mustSpill = a.store.Spill()
		}
		if err := after(); err != nil {
			return err
		}
	}
	a.unanswered = nil
	return nil
}

func (a *Applier) install(meta raft.SnapshotMeta) error {
	a.DropSnapshot()
	a.store.DropKeys()
	store, err := a.Hooks.Load(meta)
	if errors.Is(err, ErrAbandoned) {
		store.InheritAccesses(a.store)
		a.use(store)
	}
	if err != nil {
		return fmt.Errorf("replica: load snapshot at index %d: %w", meta.Index, err)
	}
	store.InheritAccesses(a.store)
	a.use(store)
	a.index, a.term = meta.Index, meta.Term
	a.members, a.checkpoints, a.contradicted = meta.Config, nil, 0
	a.wakeAllAfterSnapshot()
	a.history = ""
	a.noteHistory()
	a.reportInRound()
	return nil
}

func (a *Applier) state() Applied {
	at := a.ahead.committed
	if !a.HasOpenRounds() {
		at = a.moment(a.store.Hash())
	}
	st := Applied{
		Index:            a.index,
		Hash:             at.hash,
		Level:            a.store.Level(),
		Checkpoints:      a.checkpoints,
		Contradicted:     a.contradicted,
		PostponedIndex:   a.postponedIndex,
		DateMs:           at.dateMs,
		DateIndex:        at.dateIndex,
		AheadMs:          at.aheadMs,
		ExpiryMs:         at.expiryMs,
		Import:           a.store.Import(),
		MemoryBytes:      a.store.MemoryBytes(),
		PinnedBytes:      a.store.PinnedBytes(),
		ColdBytes:        a.store.ColdBytes(),
		KeptBytes:        a.store.KeptBytes(),
		MaxPinnedBytes:   a.store.MaxPinnedBytes(),
		HasColdValues:    a.store.HasColdValues(),
		Fullness:         a.store.Fullness(),
		EvictsForDisks:   a.store.EvictsForDisks(),
		StalledIndex:     a.store.StalledIndex(),
		HoldsViews:       a.store.HoldsViews(),
		HasDirtySet:      a.store.HasDirtySet(),
		WorkSteps:        a.store.WorkSteps(),
		MaxMemoryOfNodes: a.store.MaxMemoryOfNodes(),
		WaitingNodes:     a.store.WaitingNodes(nil),
		Unanswered:       a.unanswered,
	}
	st.IsExpiryPaused, st.IsSetFilling = a.store.IsFieldExpiryPaused(), a.store.IsDirtySetFilling()
	st.HasBackgroundWork = a.store.HasBackgroundWork()
	return st
}

func (a *Applier) entry(e raft.Entry, b *batch.Batch) error {
	a.termBefore = a.term
	a.index, a.term = e.Index, e.Term
	defer func(beforeMs int64) {
		if e.Index%CheckpointEntries == 0 || a.nowMs()/checkpointMs != beforeMs/checkpointMs {
			a.checkpoints = a.checkpoints.with(Checkpoint{a.index, a.Hash()})
		}
	}(a.nowMs())
	if e.Type == raft.EntryConfig {
		var err error
		a.members, err = raft.DecodeConfiguration(e.Data)
		return err
	}
	if e.Type != raft.EntryCommand {
		return nil
	}
	if claim, ok := DecodeCheckpoint(e.Data); ok {
		a.compare(claim)
		return nil
	}
	if level, ok := fsm.EntryLevel(e.Data); ok {
		return a.store.RaiseLevel(level)
	}
	if fsm.IsCommands(e.Data) {
		return fmt.Errorf("replica: entry %d: %w", e.Index, ErrCommandsInLog)
	}
	return a.applyEffects(e, b)
}

// keepScratch takes the replies to an entry of another node.
func (a *Applier) keepScratch(replies []byte) {
	a.reply = replies
	if cap(replies) > maxScratchBytes {
		a.reply = nil
	}
}

// finishWrites gives a batch the result of its committed entry.
func (a *Applier) finishWrites(e raft.Entry, b *batch.Batch, result fsm.Result) {
	b.Reply = result.Replies
	if b.Chain != nil {
		b.Chain.IsCut = b.Chain.IsCut || result.StopsSuccessors
	}
	if result.Refusal != "" {
		b.Fail(result.Refusal)
		return
	}
	b.Index, b.AppliedMs = e.Index, a.UpMs
	if len(b.Commands) > 0 { // otherwise it is a piece
		a.Hooks.Answered(b)
	}
	b.Postpone(result.Postponed)
	switch {
	case b.Chain != nil:
		a.endInChain(b)
	case b.IsReturned():
		b.PostponedAt, a.postponedIndex = cmp.Or(b.PostponedAt, e.Index), e.Index
	default:
		b.PostponedAt = 0
	}
	if len(b.Commands) > 0 {
		a.waits(b, result.Wait)
	}
	b.Finish()
}

func (a *Applier) noteHistory() {
	if a.history == "" && a.Hooks.History != nil {
		a.history = a.store.History()
		a.Hooks.History(a.history)
	}
}

// maxScratchBytes is the largest reply buffer that is kept for the next entry.
const maxScratchBytes = 1 << 20

// DropSnapshot cancels a running snapshot. Its state was replaced, or the node stops.
func (a *Applier) DropSnapshot() {
	if a.snapshot != nil {
		a.Hooks.Drop()
		a.snapshot = nil
	}
}

func (a *Applier) scrub(s Scrub) {
	view := a.store.View()
	var run func() error
	if part, ok := a.store.NextScrub(view, s.MaxBytes); ok {
		beganMs := a.Hooks.NowMs()
		mustStop := func() bool { return a.Hooks.IsStopping() || a.reasonToEndView(a.Hooks.NowMs()-beganMs) != "" }
		run = func() error { return part.Run(mustStop) }
	}
	noteEnd := a.Hooks.BeginLongRead()
	a.Hooks.Background(func() Item {
		defer noteEnd()
		s.Run(run)
		return EndView(view)
	})
}

// endView releases a view that a snapshot, a scrub or a Batch.View has used.
func (a *Applier) endView(view *fsm.Store) {
	a.store.EndView(view)
	if view == a.snapshot {
		a.snapshot = nil
	}
}

// Item is one task of the applier: one of the types that follow, those of other files, or an
// endRead. Those that each command causes are or hold only a pointer, so that the interface allocates nothing.
type Item interface{ isItem() }

// ApplyEntry applies a committed entry.
type ApplyEntry struct {
	Entry raft.Entry
	Batch *batch.Batch // the batch of this node that the entry came from, or nil
}

// ConfirmedReads answers read-only batches that have shared a read index.
type ConfirmedReads struct {
	Batches []*batch.Batch
	EarlyMs int64 // not 0: the state may lack the time up to this date, see machine/early_read.go
	ByLease bool  // the leader has asked nobody
}

// LocalRead answers a read-only batch that needs no leader. It also returns a lost write of a Chain.
type LocalRead struct{ Batch *batch.Batch }

// BeginSnapshot begins a snapshot of the current state.
type BeginSnapshot struct {
	Meta    raft.SnapshotMeta
	Run     uint64 // number of the attempt
	IsDelta bool   // if the applier can write one
	IsBase  bool   // the next one may be a delta
	IsHead  bool   // the state is discarded, and the snapshot only replaces the old files; see machine/discard.go
}

// SnapshotJob is a BeginSnapshot with its state.
type SnapshotJob struct {
	BeginSnapshot
	View  *fsm.Store
	Dirty *fsm.DirtySet // only with IsDelta
}

// InstallSnapshot replaces the state by a snapshot of the leader.
type InstallSnapshot struct{ Meta raft.SnapshotMeta }

// EndView returns the item that releases a view. It frees the pages at once: the item may wait behind the load of a
// snapshot, which needs their memory.
func EndView(view *fsm.Store) Item {
	view.LetGo()
	return endView{view}
}

type endView struct{ view *fsm.Store }

// Scrub checks the next part of the memory, see fsm.Store.NextScrub. Run is called in another goroutine,
// and must call part. Part is nil when a pass is complete.
type Scrub struct {
	MaxBytes int64
	Run      func(part func() error)
}

// StateRequest receives the state, with its statistics.
type StateRequest chan<- Applied

func (*ApplyEntry) isItem()     {}
func (*ConfirmedReads) isItem() {}
func (LocalRead) isItem()       {}
func (BeginSnapshot) isItem()   {}
func (InstallSnapshot) isItem() {}
func (endView) isItem()         {}
func (*endRead) isItem()        {}
func (Scrub) isItem()           {}
func (StateRequest) isItem()    {}

// A round often has many batches of one command. Each would wait for the memory of its key. So the
// applier lets the store load several keys together. No result depends on that.

// prefetchReads is called before batch i.
func (a *Applier) prefetchReads(batches []*batch.Batch, i int) {
	if i%fsm.PrefetchBatches != 0 || i == len(batches)-1 || !a.store.NeedsPrefetch() {
		return
	}
	for _, b := range batches[i:min(i+fsm.PrefetchBatches, len(batches))] {
		a.store.QueuePrefetch(b.Commands)
	}
	a.store.Prefetch()
}

// IsWrite reports whether an entry has writes of clients. Other entries are small and always
// necessary.
func IsWrite(e raft.Entry) bool { return e.Type == raft.EntryCommand && fsm.HasCommands(e.Data) }
