package applier

import (
	"errors"
	"strings"
	"testing"

	"redoubt/fsm"
	"redoubt/fsm/registry"
	"redoubt/raft"
	"redoubt/replica/batch"
)

// The node learns of a change before the client gets the reply, so a client can rely on what the
// node knows.
func TestAnsweredComesBeforeTheReply(t *testing.T) {
	b := batchOf("INCR k")
	heard := false
	var a *Applier
	a = New(newStore(), raft.SnapshotMeta{}, 1, Hooks{
		Applied: func(Applied) {},
		Answered: func(answered *batch.Batch) {
			heard = answered == b && !b.Answered() && a.Store().MemoryBytes() > 0
		},
	})
	if err := writeAsLeader(a, b); err != nil {
		t.Fatal(err)
	}
	if !heard || !b.Answered() {
		t.Error("the batch was given back first")
	}
}

func TestApplierStopsAtAnEntryThatItCannotApply(t *testing.T) {
	for want, data := range map[error][]byte{
		fsm.ErrLevel:     fsm.LevelEntry(fsm.HighestLevel + 1),
		ErrCommandsInLog: entryOf("SET b 1"),
	} {
		a, leader := New(newStore(), raft.SnapshotMeta{}, 1, Hooks{}), newStore()
		err := a.Replay(
			raft.Entry{Index: 1, Type: raft.EntryCommand, Data: fsm.LevelEntry(4)}, // a converted log has these
			effectsOf(leader, 2, entryOf("SET a 1")),
			raft.Entry{Index: 3, Type: raft.EntryCommand, Data: data},
			effectsOf(leader, 4, entryOf("SET a 2")),
		)
		if !errors.Is(err, want) || a.Store().Index() != 2 {
			t.Errorf("entry %d was applied, and the error is %v, want %v", a.Store().Index(), err, want)
		}
	}
}

// forwardedWrite returns the item for a batch of the node with boot number 1 that another node has executed.
func forwardedWrite(leader *fsm.Store, index uint64, b *batch.Batch) *ApplyEntry {
	fsm.SetOrigin(b.Entry, fsm.Origin{Boot: 1, Seq: index})
	return &ApplyEntry{effectsOf(leader, index, b.Entry), b}
}

// writeAsLeader lets an applier without a machine execute a batch, and commits it.
func writeAsLeader(a *Applier, b *batch.Batch) error {
	e := raft.Entry{Index: max(a.index, a.store.Index()) + 1, Term: 1, Type: raft.EntryCommand, Data: b.Entry}
	fsm.SetOrigin(e.Data, fsm.Origin{Boot: a.boot, Seq: e.Index})
	fsm.Stamp(e.Data, 1000, e.Index)
	x := &Execution{Entry: e, Batch: b}
	a.Hooks.Executed = func([]*Execution) {}
	if err := a.Round([]Item{x}); err != nil {
		return err
	}
	e.Data = x.Effects
	return a.Round([]Item{&ApplyEntry{e, b}})
}

func newStore() *fsm.Store { return fsm.New(fsm.Config{Databases: 1}) }

// batchOf returns a batch of commands that is ready for Submit.
func batchOf(lines ...string) *batch.Batch {
	b := batch.New()
	for _, line := range lines {
		var args [][]byte
		for _, word := range strings.Fields(line) {
			args = append(args, []byte(word))
		}
		spec, text := registry.Commands.Resolve(args)
		if text != "" {
			panic(text)
		}
		b.Commands = append(b.Commands, fsm.Command{Proto: 2, Spec: spec, Args: args})
	}
	b.Prepare()
	return b
}

// effectsOf executes commands as another node does when it leads, and returns the entry for the log.
func effectsOf(leader *fsm.Store, index uint64, commands []byte) raft.Entry {
	leader.BeginRound(index, fsm.RoundOptions{})
	leader.Apply(index, commands, nil)
	effects := leader.EndRound()
	leader.Commit(index, effects, nil)
	return raft.Entry{Index: index, Term: 1, Type: raft.EntryCommand, Data: effects}
}

func entryOf(line string) []byte { return fsm.AppendEntry(nil, batchOf(line).Commands) }

// The next entry of another node may never come, and the keys need that memory.
func TestAnApplierKeepsNoLongReplyForAnotherNode(t *testing.T) {
	a := New(newStore(), raft.SnapshotMeta{}, 1, Hooks{Executed: func([]*Execution) {}})
	for i, line := range []string{"SETRANGE k 4000000 v", "GETDEL k"} {
		x := &Execution{Entry: raft.Entry{Index: uint64(i + 1), Type: raft.EntryCommand, Data: entryOf(line)}}
		if err := a.Round([]Item{x}); err != nil || x.Effects == nil {
			t.Fatalf("%s is not executed: %v", line, err)
		}
	}
	if cap(a.reply) > maxScratchBytes {
		t.Errorf("it keeps %d bytes", cap(a.reply))
	}
}

// The node saves a disputed state with such a batch. It has no client, and so no timeout.
func TestABatchWithoutATimeoutWaitsForTheCommit(t *testing.T) {
	l := newLanes(t)
	l.Hooks.Executed = func([]*Execution) {}
	l.round(&Execution{Entry: raft.Entry{Index: 1, Type: raft.EntryCommand, Data: entryOf("SET k v")}})
	b := batch.New()
	b.View = func(*fsm.Store) {}
	l.round(LocalRead{b})
	l.UpMs = 1000
	l.round(ExpireHeldReads{"late"})
	if b.Answered() {
		t.Error("it has timed out")
	}
}
