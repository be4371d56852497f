package sim

import (
	"fmt"
	"math/rand/v2"
	"slices"

	"redoubt/fsm"
	"redoubt/raft"
	"redoubt/replica/machine"
)

// alteration is the effect of FaultAlterState on a process. The node executes one command that is
// not in the log. Only WATCH and locks could notice it, and the clients of these plans use neither.
// So all replies must still be right.
type alteration struct {
	wanted bool
	index  uint64 // of the entry that changed the state; 0: the state is right
}

// alteredReply is the reply to that command.
const alteredReply = ":1\r\n"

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

// altered returns the round that the applier gets for one item.
func (n *node) altered(round []machine.ApplyItem) []machine.ApplyItem {
	if _, ok := round[0].(machine.InstallSnapshot); ok {
		n.alteration.index = 0
	}
	it, ok := round[0].(*machine.ApplyEntry)
	if !ok {
		return round
	}
	e := it.Entry
	_, isPiece := fsm.EntryPiece(e.Data)
	switch {
	case !n.alteration.wanted || n.w.healed || e.Type != raft.EntryCommand || it.Batch != nil || isPiece:
		return round
	case fsm.IsEffects(e.Data) && !n.applier.HasOpenRounds():
		const recordNumber, listCompressDepth = 2, 70 // a setting without effect
		e.Data = slices.Concat(e.Data, []byte{recordNumber, listCompressDepth, byte(100 + n.index)})
	case fsm.CheckEntry(e.Data, databases) == nil:
		c := ownCommand("EVAL", fmt.Sprint("return 1 --", n.id), "0")
		e.Data = slices.Concat(e.Data, fsm.AppendEntry(nil, []fsm.Command{c})[len(fsm.AppendEntry(nil, nil)):])
	default:
		return round
	}
	n.alteration = alteration{index: e.Index}
	n.w.tracef("%s alters its state at index %d", n.id, e.Index)
	return []machine.ApplyItem{&machine.ApplyEntry{Entry: e}}
}

// checkAlteration waits for another entry if the state has postponed the altered one.
func (n *node) checkAlteration() {
	store := n.applier.Store()
	isPostponed := store.Level() < fsm.LevelEffects && store.EntrySteps() == 0
	if n.alteration.index == store.Index() && store.Index() > 0 && isPostponed {
		n.alteration = alteration{wanted: true}
	}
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
