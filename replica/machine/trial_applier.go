package machine

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"redoubt/fsm"
	"redoubt/raft"
	"redoubt/resp"
)

// After a trial that has passed, the state is ahead of the log. The applier does nothing else then, until the entry is
// committed or the trial is canceled.
//
// A trial that fails or is canceled is not undone, because an undo needs memory and disk too. The applier drops the
// whole state, and loads it again from the newest snapshot and the log.

// Trial executes an entry that is not in the log yet, see trial.go. The applier reports the result to
// ApplierHooks.Tried. If the entry has passed, its ApplyEntry or a CancelTrial must follow.
type Trial struct {
	Entry  raft.Entry
	client *fsm.TrialClient
}

// CancelTrial says that the entry of the newest Trial may never be committed.
type CancelTrial struct{}

func (*Trial) isApplyItem()      {}
func (CancelTrial) isApplyItem() {}

// appliedTrial is what the applier knows about a trial.
type appliedTrial struct {
	isRunning  bool
	isRepeated bool        // the running entry is committed, and has passed a trial before
	failure    string      // the error with which FailTrial has ended the trial
	passed     *raft.Entry // not nil: the state is ahead
	hashBefore uint64
	deadlineMs int64       // by ApplierHooks.NowMs
	held       []ApplyItem // while the state is ahead
}

// IsTrying reports whether a trial runs, or the execution of a large command. Only the goroutine of the applier may
// call it.
func (a *Applier) IsTrying() bool {
	_, isLarge := a.store.LargeCommand()
	return a.trial.isRunning || a.ahead.isExecuting && isLarge
}

// IsInEntry reports whether the applier executes an entry or a trial.
func (a *Applier) IsInEntry() bool { return a.isExecuting || a.trial.isRunning || a.ahead.isExecuting }

// RepeatsTrial reports whether the applier executes a committed entry that has passed a trial elsewhere or earlier.
// That is also so if it plays effects that take much memory.
func (a *Applier) RepeatsTrial() bool {
	_, isLarge := a.store.LargeCommand()
	return a.isExecuting && (a.trial.isRepeated || isLarge && a.store.Level() >= fsm.LevelEffects)
}

// FailTrial ends the trial that runs with a panic, which the applier catches. An execution ends a moment later, and is
// undone. The client gets errText.
func (a *Applier) FailTrial(errText string) {
	if a.ahead.isExecuting {
		a.store.EndCommand(errText)
		return
	}
	a.trial.isRunning, a.trial.failure = false, errText
	panic(fsm.Interruption(errText))
}

// failTrialIfLate bounds the time for which a command stops all writes, however slow its steps are.
func (a *Applier) failTrialIfLate() {
	if (a.trial.isRunning || a.ahead.isExecuting) && a.hooks.NowMs() > a.trial.deadlineMs {
		a.FailTrial(resp.ErrTooSlowInTrial)
	}
}

// IsAhead reports whether the state has an entry that is not committed.
func (a *Applier) IsAhead() bool { return a.trial.passed != nil }

// DecidesTrial reports whether an item ends IsAhead.
func DecidesTrial(item ApplyItem) bool {
	_, isEntry := item.(*ApplyEntry)
	return isEntry || item == ApplyItem(CancelTrial{})
}

func (a *Applier) try(t *Trial) error {
	a.report() // that is not possible while the state is ahead
	if a.store.LacksKeys() || slices.ContainsFunc(a.next, DecidesTrial) {
		a.hooks.Tried("") // it is canceled, so nobody uses the result
		return nil
	}
	a.trial = appliedTrial{hashBefore: a.store.Hash(), deadlineMs: a.hooks.NowMs() + a.store.MaxTrialMs()}
	errText := a.runTrial(t)
	if failure := a.store.ReadFailure(); failure != nil {
		return failure
	}
	a.hooks.Tried(errText)
	switch {
	case errText == "":
		a.trial.passed, a.trial.held = &t.Entry, slices.Clone(a.next)
	case a.trial.failure != "" || a.store.Hash() != a.trial.hashBefore:
		return a.reload()
	default:
		a.mustSpill = a.store.SpillAfterEntry()
	}
	return nil
}

func (a *Applier) runTrial(t *Trial) (errText string) {
	defer func() {
		a.trial.isRunning = false
		if a.trial.failure != "" {
			_ = recover()
			errText = a.trial.failure
		}
	}()
	a.trial.isRunning = true
	a.hooks.Trying()
	return a.store.Try(t.Entry.Index, t.Entry.Data, t.client)
}

// decideTrial returns the items of a round while the state is ahead. These are none, until one decides the trial. The
// committed entry then overtakes those that have waited.
func (a *Applier) decideTrial(items []ApplyItem) ([]ApplyItem, error) {
	t := &a.trial
	t.held = append(t.held, items...)
	at := slices.IndexFunc(t.held, DecidesTrial)
	if at < 0 {
		return nil, nil
	}
	items, t.held = t.held, nil
	if it, isEntry := items[at].(*ApplyEntry); isEntry && isSameEntry(&it.Entry, t.passed) {
		return slices.Insert(slices.Delete(items, at, at+1), 0, ApplyItem(it)), nil
	}
	t.passed = nil
	discardFirst(items)
	a.next = items
	return items, a.reload()
}

func isSameEntry(a, b *raft.Entry) bool {
	return a.Index == b.Index && a.Term == b.Term && bytes.Equal(a.Data, b.Data)
}

// execute applies an entry with commands. batch is nil if no client waits for the replies.
func (a *Applier) execute(e raft.Entry, batch *Batch) (result fsm.Result) {
	a.isExecuting, a.trial.isRepeated = !a.IsAhead(), fsm.IsTrialEntry(e.Data)
	switch {
	case a.IsAhead() && batch != nil:
		result = a.store.CommitTrial(batch.Commands, batch.Reply)
	case a.IsAhead():
		result = a.store.CommitTrial(nil, a.reply[:0])
	case batch != nil:
		result = a.store.ApplyBatch(e.Index, e.Data, batch.Commands, batch.Reply)
	case a.KeepsReplies:
		result = a.store.Apply(e.Index, e.Data, a.reply[:0])
	default:
		result = a.store.Replay(e.Index, e.Data, a.reply)
	}
	a.isExecuting, a.trial.passed = false, nil
	return result
}

// reload replaces the state by that before the trial. It only drops the state if one of the next items ends it anyway.
func (a *Applier) reload() error {
	a.store.DropKeys()
	if a.EndsStateLater() {
		return nil
	}
	store, err := a.hooks.Reload(a.index)
	switch {
	case errors.Is(err, ErrAbandoned):
		return nil
	case err != nil:
		return fmt.Errorf("replica: load the state at index %d again: %w", a.index, err)
	case store.Hash() != a.trial.hashBefore:
		return fmt.Errorf("replica: the state at index %d had the hash %016x, but its snapshot and log give %016x",
			a.index, a.trial.hashBefore, store.Hash())
	}
	store.InheritAccesses(a.store)
	a.use(store)
	return nil
}

// ReplayUpTo is ReplayEach for the entries up to an index. read returns some of those after an index.
func (a *Applier) ReplayUpTo(index uint64, read func(after uint64) ([]raft.Entry, error), after func() error) error {
	for a.index < index {
		entries, err := read(a.index)
		if err != nil {
			return err
		}
		if len(entries) == 0 || entries[0].Index != a.index+1 {
			return fmt.Errorf("replica: entry %d is not in the log", a.index+1)
		}
		if err := a.ReplayEach(entries[:min(uint64(len(entries)), index-a.index)], after); err != nil {
			return err
		}
		if a.store.LacksKeys() { // an entry was abandoned
			return ErrAbandoned
		}
	}
	return nil
}
