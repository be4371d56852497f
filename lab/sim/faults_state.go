package sim

import (
	"math/rand/v2"
	"slices"

	"redoubt/replica/applier"
)

// alteration is the effect of FaultAlterState on a process. The node plays one effect that is
// not in the log. No command notices it, so all replies must still be right.
type alteration struct {
	wanted bool
	index  uint64 // of the entry that changed the state; 0: the state is right
}

// alterState makes a plan in which the state of one node changes. A majority must keep the right
// state. So no disk is lost, and no snapshot can copy the wrong state before anybody knows of it.
func (p *Plan) alterState(rng *rand.Rand) {
	p.Knobs.SnapshotBytes = 64 << 20
	p.Faults = slices.DeleteFunc(p.Faults, func(f Fault) bool { return f.Kind > FaultPause })
	p.add(newFault(rng, p, FaultAlterState))
}

// alterState changes the state with the next entry that is not from a client of this node.
func (n *node) alterState() {
	if n.up() {
		n.alteration.wanted = true
	}
}

// altered returns the round that the applier gets for one item, or nil if the node has ended.
func (n *node) altered(round []applier.Item) []applier.Item {
	if _, ok := round[0].(applier.InstallSnapshot); ok {
		n.alteration.index = 0
	}
	it, ok := round[0].(*applier.ApplyEntry)
	if !ok {
		return round
	}
	e := it.Entry
	if !n.alteration.wanted || n.w.healed || !applier.IsEffects(e) || it.Batch != nil {
		return round
	}
	if n.applier.Store().OpenRounds() > 1 {
		return round
	}
	if n.applier.HasOpenRounds() { // a leader plays its own entry only after an undo
		undo := []applier.Item{applier.Undo{MayBeCommitted: true}}
		if !n.onDisk(func() error { return n.applier.Round(undo) }) {
			return nil
		}
		n.w.oracle.answeredReads(n) // held ones have run again, on the state before the entry
	}
	const recordNumber, listCompressDepth = 2, 70 // a setting without effect
	e.Data = slices.Concat(e.Data, []byte{recordNumber, listCompressDepth, byte(100 + n.index)})
	n.alteration = alteration{index: e.Index}
	n.w.tracef("%s alters its state at index %d", n.id, e.Index)
	return []applier.Item{&applier.ApplyEntry{Entry: e}}
}

// endIfDiverged ends the process as replica.Node does. A replay of the log makes its state right.
func (n *node) endIfDiverged() {
	if !n.up() || n.machine.Diverged() == nil {
		return
	}
	if n.alteration.index == 0 {
		n.w.fail("no unexplained stop", "%s stops, although its state is right: %v", n.id, n.machine.Diverged())
	}
	leads, _ := n.leads()
	n.w.Marks.DivergedLeaderEnds.reachIf(leads)
	n.w.Marks.DivergedFollowerEnds.reachIf(!leads)
	n.end("the state diverged")
	n.w.after(1_000_000, n.start)
}
