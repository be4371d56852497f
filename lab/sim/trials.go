package sim

import (
	"slices"

	"redoubt/fsm"
	"redoubt/fsm/command"
	"redoubt/replica"
	"redoubt/replica/machine"
	"redoubt/resp"
	"redoubt/wal"
)

// In a plan with Trials, some commands count as large. The leader executes them before it appends them, and now and
// then it runs out of memory meanwhile.

// markLarge gives some single writes the mark that a large one gets from its first attempt.
func (n *node) markLarge(b *machine.Batch) {
	if !n.w.plan.Trials || !n.up() || n.applier.Store().Level() != fsm.LevelEffects-1 {
		return
	}
	c := &b.Commands[0]
	isAlone := len(b.Commands) == 1 && !b.HasNext()
	if isAlone && c.Class() == command.Write && c.Waiting == nil && c.Settled == nil && n.rng.IntN(3) == 0 {
		c.NeedsTrial = true
	}
}

// mayFailTrial is called when a trial begins, and when it asks for memory.
func (n *node) mayFailTrial() {
	if n.up() && n.applier != nil && n.applier.IsTrying() && !n.w.healed && n.rng.IntN(10) == 0 {
		n.w.Marks.TrialFailed.reach()
		n.applier.FailTrial(resp.ErrNoMemoryInTrial)
	}
}

// tried is ApplierHooks.Tried. Some trials take so long that faults come in between.
func (n *node) tried(errText string) {
	const longUs = 200_000
	tookUs := n.exponential(pick[int64](n.rng, 1000, 1000, longUs))
	if n.w.healed { // a command that takes longer than its client waits is a fault too
		tookUs = min(tookUs, longUs)
	}
	n.after(tookUs, func() { n.post(func(m *machine.Machine) { m.TrialEnded(errText) }) })
}

// reload is ApplierHooks.Reload.
func (n *node) reload(index uint64) (*fsm.Store, error) {
	if slices.ContainsFunc(n.applied, machine.EndsState) || slices.ContainsFunc(n.applies, machine.EndsState) {
		return nil, machine.ErrAbandoned
	}
	n.snapshotDropped() // a real node waits for it
	n.w.Marks.StateReloaded.reach()
	n.w.Marks.DeltasReloaded.reachIf(len(n.chain) > 1)
	r := replica.Reload{Loader: n.loader(n.values), Newest: n.chain, Entries: n.log.Entries}
	r.Hooks.Failed = func(f fsm.Failure) { panic(f.Cause) }
	return r.Run(index)
}

// noteSnapshot records the newest own snapshot.
func (n *node) noteSnapshot(file wal.SnapshotFile) {
	if !file.IsDelta() {
		n.chain = nil
	}
	n.chain = append(n.chain, file)
}

// orderForTrial is called while the state is ahead. It puts the item that decides the trial first, as the applier does
// within a round. So the oracle still sees each item by itself. It returns false if there is no such item yet.
func (n *node) orderForTrial(items []machine.ApplyItem) (isDecided bool) {
	at := slices.IndexFunc(items, machine.DecidesTrial)
	if at < 0 {
		return false
	}
	decision := items[at]
	copy(items[1:], items[:at])
	items[0] = decision
	_, isCommitted := decision.(*machine.ApplyEntry)
	n.w.Marks.TrialCommitted.reachIf(isCommitted)
	n.w.Marks.TrialCanceled.reachIf(!isCommitted)
	return true
}
