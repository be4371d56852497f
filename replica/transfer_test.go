package replica

import (
	"testing"

	"redoubt/fsm"
	"redoubt/raft"
)

// The end of a transfer that was replaced by a newer one does not end the newer one.
func TestEndOfAReplacedTransferIsIgnored(t *testing.T) {
	snapshot := raft.SnapshotMeta{Index: 10, Term: 1, Config: members(3)}
	m := machineOf(raft.State{HardState: raft.HardState{Term: 1, Commit: 10}, Snapshot: snapshot})
	// n2 accepts n1 as leader, but its log is empty.
	var sends []SnapshotSend
	for i := 0; i < 100 && len(sends) == 0; i++ {
		sends = tick(m)
	}
	if len(sends) != 1 || sends[0].To != "n2" {
		t.Fatalf("n2 is to be sent %v, want one snapshot", sends)
	}
	state := func() string {
		for _, p := range m.Core.Status().Peers {
			if p.ID == "n2" {
				return p.State
			}
		}
		t.Fatal("n1 does not lead")
		return ""
	}
	m.sendSnapshots([]raft.NodeID{"n2"})
	newer := m.Flush().SnapshotTo[0]
	m.SnapshotSent("n2", sends[0].Run, false)
	if state() != raft.StateSnapshot {
		t.Error("the end of the replaced transfer was taken for that of the newer one")
	}
	m.SnapshotSent("n2", newer.Run, false)
	if state() == raft.StateSnapshot {
		t.Error("the end of the newer transfer was not heard")
	}
}

// The node learns of a change before the client gets the reply, so a client can rely on what the
// node knows.
func TestAnsweredComesBeforeTheReply(t *testing.T) {
	b := batchOf("INCR k")
	heard := false
	var a *Applier
	a = NewApplier(fsm.New(fsm.Config{}), 0, 0, 1, ApplierHooks{
		Applied: func(Applied) {},
		Answered: func(answered *Batch) {
			heard = answered == b && !b.Answered() && a.Store().MemoryBytes() > 0
		},
	})
	entry := raft.Entry{Index: 1, Term: 1, Type: raft.EntryCommand, Data: b.entry}
	if err := a.Round([]ApplyItem{&ApplyEntry{Entry: entry, Batch: b}}); err != nil {
		t.Fatal(err)
	}
	if !heard || !b.Answered() {
		t.Error("the batch was given back first")
	}
}
