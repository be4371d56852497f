package sim

import (
	"bytes"
	"fmt"
	"slices"

	"redoubt/fsm"
	"redoubt/raft"
	"redoubt/replica/applier"
	"redoubt/replica/batch"
	"redoubt/resp"
)

// reference is a second store beside that of a process. It applies the committed entries one by one,
// from the first one on. It never sees a disk, a snapshot or a view. The process must have the same
// state and give the same replies. The tests of package fsm check that these replies are right.
type reference struct {
	store *fsm.Store
	reads uint64 // number of batches of reads; the applier uses it as their seed
	reply []byte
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
			n.reference.applyLevel(&c.Entry)
		} else {
			o.play(n.reference.store, c, nil)
		}
		if o.w.failure != nil {
			return
		}
	}
	if len(commits) > 0 {
		o.sameState(n, index)
	}
}

// applyLevel applies an entry without effects.
func (r *reference) applyLevel(e *raft.Entry) {
	if level, ok := fsm.EntryLevel(e.Data); ok && e.Type == raft.EntryCommand {
		_ = r.store.RaiseLevel(level) // a process stops at a level that it does not have
	}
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
func (o *oracle) applied(n *node, item applier.Item, hadOpenRounds bool) {
	if o.w.failure != nil {
		return // an entry may not be committed
	}
	switch it := item.(type) {
	case *applier.ApplyEntry:
		if c := &o.commits[it.Entry.Index-1]; c.effects != nil {
			o.appliedEffects(n, c, it.Batch, hadOpenRounds)
			o.w.Marks.HashInLogCompared.reachIf(n.applier.Compared() > 0)
		} else {
			n.reference.applyLevel(&c.Entry)
			o.sameState(n, c.Index)
		}
	case applier.ExpireHeldReads:
		o.w.Marks.Rewound.reachIf(hadOpenRounds && !n.applier.HasOpenRounds())
	case applier.DiscardState:
		o.w.Marks.StateDiscarded.reach()
		n.reference.store.DropKeys()
	case applier.InstallSnapshot:
		o.w.Marks.SnapshotInstalled.reach()
		o.loaded(n, it.Meta.Index)
	}
}

// sentOf returns the commands of a batch before the node has postponed any.
func (o *oracle) sentOf(b *batch.Batch) []fsm.Command {
	if c := o.calls[b]; c != nil {
		return c.sent
	}
	if b.IsBundle() && b.HasNext() {
		return b.Unanswered()
	}
	return b.Commands
}

func (o *oracle) read(n *node, b *batch.Batch) {
	r := &n.reference
	index := r.store.Index()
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
func (o *oracle) sameReplies(n *node, b *batch.Batch, sent []fsm.Command, index uint64, execute func([]fsm.Command)) {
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
	mayDiffer := slices.ContainsFunc(batch, n.reference.mayDiffer)
	execute(batch)
	isInterrupted := b.IsAbandoned != nil && b.IsAbandoned() && bytes.Contains(b.Reply, []byte(resp.ErrStopping))
	if want := n.reference.reply; !bytes.Equal(b.Reply, want) && !isInterrupted && !mayDiffer {
		o.w.fail("nothing uncommitted is seen", "%s at index %d%s: %s",
			n.id, index, describeCommands(batch), describeDifference(b.Reply, want))
	}
	o.checkIndex(n, b.Reply)
	o.noteWatches(n, watches)
	o.placed(n, b, index)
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
		c.state = n.reference.store.Hash() | 1
	}
	if n.alteration.index == 0 && n.applier.Hash()|1 != c.state {
		o.w.fail("equal states", "%s has another state at index %d", n.id, index)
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

// raised checks that a leader raises the command level only if all members support the new one.
func (o *oracle) raised(n *node, w *raft.Write, term uint64) {
	for i := range w.Entries {
		level, ok := fsm.EntryLevel(w.Entries[i].Data)
		if !ok || w.Entries[i].Term != term {
			continue
		}
		o.known[n.index].holdsStaged = true
		o.w.Marks.LevelRaised.reachIf(level > fsm.HighestLevel)
		config := n.machine.Core.ConfigAt(w.Entries[i].Index) // nodes that join later see the level and stop
		older := slices.DeleteFunc(slices.Clone(config.Members), func(m raft.Member) bool {
			return o.w.node(m.ID).level >= level
		})
		if len(older) > 0 {
			o.w.fail("command level", "%s raises the level to %d, but %s lacks it", n.id, level, older[0].ID)
		}
	}
}

// stamp is the log time of an entry and the real time at which the leader staged it.
type stamp struct {
	term         uint64
	logMs, nowMs int64
}

// staged checks the times of the entries that a leader has staged in this turn.
func (o *oracle) staged(n *node, v *knownNode, items []applier.Item) {
	hasExecutions := false
	for _, item := range items {
		switch it := item.(type) {
		case applier.Undo:
			v.holdsStaged = true
		case *applier.Execution:
			hasExecutions = true
			if !v.holdsStaged {
				o.stamped(n, v, &it.Entry)
			}
		}
	}
	if hasExecutions && v.holdsStaged {
		v.holdsStaged, v.stamp = false, stamp{}
	}
}

// stamped checks that log time advances with at least nine tenths of the speed of real time while a
// node leads, even if its clock jumps. So keys expire approximately on time.
func (o *oracle) stamped(n *node, v *knownNode, e *raft.Entry) {
	ms, _ := fsm.EntryTime(e.Data)
	last, now := v.stamp, stamp{e.Term, ms, o.w.nowUs / 1000}
	o.rightTime(n, ms)
	setsBack := now.nowMs == last.nowMs && ms < last.logMs-fsm.ClockStepMs // the state adds the difference
	if least := last.logMs + (now.nowMs-last.nowMs)*9/10; last.term == e.Term && now.logMs < least-1 && !setsBack {
		o.w.fail("log time goes on", "%s leads term %d and moves log time by %d ms in %d ms",
			n.id, e.Term, now.logMs-last.logMs, now.nowMs-last.nowMs)
	}
	v.stamp = now
}
