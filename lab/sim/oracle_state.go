package sim

import (
	"bytes"
	"fmt"
	"slices"

	"redoubt/fsm"
	"redoubt/raft"
	"redoubt/replica/machine"
	"redoubt/resp"
)

// reference is a second store beside that of a process. It applies the committed entries one by one,
// from the first one on. It never sees a disk, a snapshot or a view. The process must have the same
// state and give the same replies. The tests of package fsm check that these replies are right.
type reference struct {
	refusal string // of the newest entry
	store   *fsm.Store
	reads   uint64 // number of batches of reads; the applier uses it as their seed
	reply   []byte
	// settled has its own outcome for each one of the process.
	settled map[*fsm.Settled]*fsm.Settled
}

// watchID identifies the result of a WATCH in package fsm.
type watchID struct {
	db      int
	key     string
	version uint64
}

func idOf(w fsm.Watch) watchID { return watchID{w.DB, string(w.Key), w.Version} }

// loaded is called when a process has got the state at index from a snapshot, or begins with none.
func (o *oracle) loaded(n *node, index uint64) {
	n.reference.store = fsm.New(n.storeConfig())
	o.watchEvictions(n.reference.store)
	commits := o.commitsUpTo(index)
	for i := range commits {
		if c := &commits[i]; c.effects == nil {
			n.reference.apply(&c.Entry, nil)
		} else {
			o.play(n.reference.store, c, nil)
		}
		if o.w.failure != nil {
			return
		}
	}
	if len(commits) > 0 {
		o.w.Marks.LongEntryInSnapshot.reachIf(n.reference.store.LongEntryBytes() > 0)
		o.sameState(n, index)
	}
}

// apply applies an entry. batch is not nil on the node whose client has sent it.
func (r *reference) apply(e *raft.Entry, batch []fsm.Command) (hasCommands bool) {
	if e.Type != raft.EntryCommand {
		return false
	}
	if level, ok := fsm.EntryLevel(e.Data); ok {
		_ = r.store.RaiseLevel(level) // a process stops at a level that it does not have
		return false
	}
	if _, ok := fsm.EntryTime(e.Data); !ok {
		return false // a checkpoint
	}
	var result fsm.Result
	if batch == nil {
		result = r.store.Apply(e.Index, e.Data, r.reply[:0])
	} else {
		result = r.store.ApplyBatch(e.Index, e.Data, batch, r.reply[:0])
	}
	r.reply, r.refusal = result.Replies, result.Refusal
	return true
}

// served returns the clients that the newest entry of commands has woken.
func (r *reference) served() (all []machine.Served) {
	for _, since := range r.store.Woken() {
		all = append(all, machine.Served{Since: since, Reply: r.store.FinalReply(since)})
	}
	return all
}

// applyBatch applies an entry with all commands that the session has submitted. batch is a copy of sent.
func (r *reference) applyBatch(sent, batch []fsm.Command, apply func([]fsm.Command)) {
	for i := range batch {
		batch[i].Settled = nil
	}
	apply(batch)
	for i := range batch {
		if batch[i].Settled != nil {
			r.settled[sent[i].Settled] = batch[i].Settled
		}
	}
}

// read executes a copy of a batch that needs no entry. Settled commands get the outcomes of the reference.
func (r *reference) read(batch []fsm.Command) {
	for i := range batch {
		if own := r.settled[batch[i].Settled]; own != nil {
			batch[i].Settled = own
			defer own.Release()
		} else if batch[i].Settled != nil { // see mayDiffer
			batch[i] = fsm.Command{Literal: []byte("+unknown\r\n")}
		}
	}
	r.reads++
	r.reply = r.store.ReadBatch(batch, r.reads, r.reply[:0])
}

// applied compares the work of the applier with that of the reference.
func (o *oracle) applied(n *node, item machine.ApplyItem, hadOpenRounds bool) {
	if o.w.failure != nil {
		return // an entry may not be committed
	}
	switch it := item.(type) {
	case *machine.ApplyEntry:
		if c := &o.commits[it.Entry.Index-1]; c.effects != nil {
			o.appliedEffects(n, c, it.Batch, hadOpenRounds)
		} else {
			o.appliedEntry(n, &c.Entry, it.Batch)
		}
	case *machine.ConfirmedReads:
		o.readAtOnce(n, it.Batches...)
	case machine.LocalRead:
		o.readAtOnce(n, it.Batch)
	case machine.FetchedRead:
		o.readAtOnce(n, it.Batch)
	case machine.ExpireHeldReads:
		o.w.Marks.Rewound.reachIf(hadOpenRounds && !n.applier.HasOpenRounds())
	case *machine.Trial, machine.CancelTrial:
		if n.applier.Store().LacksKeys() {
			n.reference.store.DropKeys()
		}
	case machine.DiscardState:
		o.w.Marks.StateDiscarded.reach()
		n.reference.store.DropKeys()
	case machine.InstallSnapshot:
		o.w.Marks.SnapshotInstalled.reach()
		o.loaded(n, it.Meta.Index)
	}
}

// readAtOnce leaves the reads of a plan with Effects to answeredReads.
func (o *oracle) readAtOnce(n *node, batches ...*machine.Batch) {
	for i := 0; i < len(batches) && !o.w.mayHaveEffects(); i++ {
		o.read(n, batches[i])
	}
}

// sentOf returns the commands of a batch before the node has postponed any.
func (o *oracle) sentOf(b *machine.Batch) []fsm.Command {
	if c := o.calls[b]; c != nil {
		return c.sent
	}
	return b.Commands
}

func (o *oracle) appliedEntry(n *node, e *raft.Entry, b *machine.Batch) {
	r := &n.reference
	if o.commits[e.Index-1].isIdlePiece() {
		r.apply(e, nil)
		o.queues.applied(o.w, e.Index, nil, r.served())
	} else if b != nil {
		sent, apply := o.sentOf(b), func(batch []fsm.Command) { r.apply(e, batch) }
		o.sameReplies(n, b, sent, e.Index, func(batch []fsm.Command) { r.applyBatch(sent, batch, apply) })
		r.settleLikeProcess(sent)
		o.w.Marks.EntryCut.reachIf(hasPostponedWrite(sent[len(b.Commands):]))
		o.w.Marks.BatchPostponed.reachIf(len(b.Commands) == 0)
		o.queues.applied(o.w, e.Index, b.Reply, r.served())
		o.sameSteps(n, e.Index)
	} else if r.apply(e, nil) {
		reply := n.applier.Reply()
		if e.Index == n.alteration.index {
			reply = bytes.TrimSuffix(reply, []byte(alteredReply))
		}
		if !bytes.Equal(reply, r.reply) {
			o.w.fail("equal states", "%s entry %d%s: %s",
				n.id, e.Index, describeCommands(o.commandsAt(e.Index)), describeDifference(reply, r.reply))
		}
		o.queues.applied(o.w, e.Index, reply, r.served())
		o.sameSteps(n, e.Index)
	} else {
		_, isLevel := fsm.EntryLevel(e.Data)
		o.w.Marks.CheckpointCompared.reachIf(e.Type == raft.EntryCommand && !isLevel)
	}
	o.markVictims(n, e)
	o.sameState(n, e.Index)
}

func (o *oracle) read(n *node, b *machine.Batch) {
	r := &n.reference
	index := r.store.Index()
	if b.View != nil { // the server only looks at the command level, so there is no reply
		if c := o.calls[b]; c != nil {
			c.point = index
		}
		return
	}
	_, hasFailed := b.Failure()
	isDropped := hasFailed && b.IsAbandoned != nil && b.IsAbandoned() // its client is closed, and it has not begun
	if n.values.fetching[b] || isDropped {
		r.reads++
		return
	}
	if o.w.tracing() {
		o.w.tracef("%s reads at index %d:%s -> %.100q", n.id, index, describeCommands(b.Commands), b.Reply)
	}
	o.sameReplies(n, b, b.Commands, index, r.read)
	if c := o.calls[b]; c != nil && c.isChained {
		r.settleLikeProcess(c.sent)
	}
}

// describeDifference shows two replies from a little before the first byte that differs.
func describeDifference(got, want []byte) string {
	same := 0
	for same < min(len(got), len(want)) && got[same] == want[same] {
		same++
	}
	from := max(0, same-100)
	return fmt.Sprintf("from byte %d on, replies %.200q, the reference %.200q", from, got[from:], want[from:])
}

// sameReplies lets the reference execute a copy of sent, and compares the replies with those of b.
// index is the position of the batch in the log.
func (o *oracle) sameReplies(n *node, b *machine.Batch, sent []fsm.Command, index uint64, execute func([]fsm.Command)) {
	var watches []fsm.Watch
	batch := slices.Clone(sent)
	for i := range batch {
		if batch[i].Watched != nil {
			batch[i].Watched = &watches // the original list belongs to the connection
		}
		if exec := batch[i].Exec; exec != nil &&
			slices.ContainsFunc(exec.Watches, func(w fsm.Watch) bool { return !o.isWatched(w) }) {
			o.w.fail("equal states", "%s executes an EXEC with watches that no WATCH has given: %v", n.id, exec.Watches)
		}
	}
	mayDiffer := o.w.mayHaveEffects() && slices.ContainsFunc(batch, n.reference.mayDiffer)
	execute(batch)
	isInterrupted := b.IsAbandoned != nil && b.IsAbandoned() && bytes.Contains(b.Reply, []byte(resp.ErrStopping))
	if want := n.reference.reply; !bytes.Equal(b.Reply, want) && !isInterrupted && !mayDiffer {
		text := fmt.Sprintf("%s at index %d%s: %s",
			n.id, index, describeCommands(batch), describeDifference(b.Reply, want))
		if o.w.mayHaveEffects() {
			o.w.fail("nothing uncommitted is seen", "%s", text)
		} else {
			o.w.fail("equal states", "%s", text)
		}
	}
	o.checkIndex(n, b.Reply)
	o.noteWatches(n, watches)
	if c := o.calls[b]; c != nil {
		c.point = index
	}
}

func (o *oracle) noteWatches(n *node, watches []fsm.Watch) {
	for _, w := range watches {
		if !o.isWatched(w) {
			_, o.watchTerms[idOf(w)] = n.machine.Core.Leader()
		}
	}
}

func (o *oracle) isWatched(w fsm.Watch) bool {
	_, ok := o.watchTerms[idOf(w)]
	return ok
}

// sameState compares the state of a node with that of the first reference that has reached index.
func (o *oracle) sameState(n *node, index uint64) {
	c := &o.commits[index-1]
	if c.state == 0 {
		c.state, c.level = n.reference.store.Hash()|1, n.reference.store.Level()
	}
	if n.alteration.index == 0 && n.applier.Hash()|1 != c.state {
		o.w.fail("equal states", "%s has another state at index %d", n.id, index)
	}
}

// sameSteps checks that an entry counts the same work on each node. The state shows a difference only near a limit.
func (o *oracle) sameSteps(n *node, index uint64) {
	if n.alteration.index != 0 {
		return
	}
	c, steps := &o.commits[index-1], n.applier.Store().EntrySteps()
	if c.steps == 0 {
		c.steps = n.reference.store.EntrySteps()
	}
	if steps != c.steps {
		o.w.fail("equal states", "%s counts %d steps for entry %d%s, another store %d",
			n.id, steps, index, describeCommands(o.commandsAt(index)), c.steps)
	}
}

// commandsAt returns the commands that a committed entry executes; nil: it is of another kind.
func (o *oracle) commandsAt(index uint64) []fsm.Command {
	entry := o.commits[index-1].whole
	if entry == nil {
		entry = o.commits[index-1].Data
	}
	_, commands, _ := fsm.DecodeEntry(entry, databases)
	return commands
}

// raised checks that a leader raises the command level only if all members support the new one. For a new cluster
// a majority is enough.
func (o *oracle) raised(n *node, w *raft.Write, term uint64) {
	for i := range w.Entries {
		level, ok := fsm.EntryLevel(w.Entries[i].Data)
		if !ok || w.Entries[i].Term != term {
			continue
		}
		o.w.Marks.LevelRaised.reach()
		config := n.machine.Core.ConfigAt(w.Entries[i].Index) // nodes that join later see the level and stop
		older := slices.DeleteFunc(slices.Clone(config.Members), func(m raft.Member) bool {
			return o.w.node(m.ID).level >= level
		})
		isNew := !slices.ContainsFunc(o.commits, func(c commit) bool {
			_, isLevel := fsm.EntryLevel(c.Data)
			return isLevel
		})
		olderVoters := slices.DeleteFunc(slices.Clone(older), func(m raft.Member) bool { return m.Role != raft.Voter })
		if len(older) > 0 && (!isNew || 2*len(olderVoters) >= len(config.Members)) {
			o.w.fail("command level", "%s raises the level to %d, but %s lacks it", n.id, level, older[0].ID)
		}
	}
}

// stamp is the log time of an entry and the real time at which the leader appended it.
type stamp struct {
	term         uint64
	logMs, nowMs int64
}

// stamped checks that log time advances with at least nine tenths of the speed of real time while a
// node leads, even if its clock jumps. So keys expire approximately on time.
func (o *oracle) stamped(n *node, v *knownNode, w *raft.Write, term uint64) {
	for i := range w.Entries {
		e := &w.Entries[i]
		ms, ok := fsm.EntryTime(e.Data)
		if e.Term != term || e.Type != raft.EntryCommand || !ok {
			continue
		}
		if ms == v.stamp.logMs && v.isAnnounced { // the entry of a trial, or the one in its place
			v.isAnnounced = false
			continue
		}
		origin, _ := fsm.EntryOrigin(e.Data)
		v.isAnnounced = origin.Boot == 0 && origin.Seq > 0
		last, now := v.stamp, stamp{term, ms, o.w.nowUs / 1000}
		o.rightTime(n, ms)
		setsBack := now.nowMs == last.nowMs && ms < last.logMs-fsm.ClockStepMs // the state adds the difference
		if least := last.logMs + (now.nowMs-last.nowMs)*9/10; last.term == term && now.logMs < least-1 && !setsBack {
			o.w.fail("log time goes on", "%s leads term %d and moves log time by %d ms in %d ms",
				n.id, term, now.logMs-last.logMs, now.nowMs-last.nowMs)
		}
		v.stamp = now
	}
}
