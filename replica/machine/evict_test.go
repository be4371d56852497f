package machine

import (
	"testing"

	"redoubt/fsm"
	"redoubt/raft"
	"redoubt/replica/applier"
	"redoubt/replica/peer"
)

// countItems returns how many items of type T the machine hands to its applier now.
func countItems[T any](m *Machine) (n int) {
	for _, item := range rest(m).Apply {
		if _, ok := item.(T); ok {
			n++
		}
	}
	return n
}

func TestOneChoiceOfVictimsAtATime(t *testing.T) {
	m := machineOf(raft.State{Snapshot: raft.SnapshotMeta{Config: members(3)}})
	wantChoices := func(when string, want int) {
		t.Helper()
		m.askForVictims()
		if got := countItems[applier.ChooseVictims](m); got != want {
			t.Errorf("%s: the applier is asked %d times, want %d", when, got, want)
		}
	}
	m.eviction.isDue = true
	wantChoices("as a follower", 0)
	m.eviction.isDue = false
	lead(t, m)
	wantChoices("below the limit", 0)
	m.eviction.isDue = true
	wantChoices("above the limit", 1)
	wantChoices("while the applier chooses", 0)
	m.Evict(nil)
	wantChoices("after a choice without victims", 1)
	m.Evict(fsm.MaxMemoryEntry(1)) // the machine does not look into the entry
	wantChoices("while the victims are still there", 0)
	m.applied = m.eviction.entry
	wantChoices("after the entry is applied", 1)
}

func TestReportsForABusyApplierAreBounded(t *testing.T) {
	m := machineOf(raft.State{Snapshot: raft.SnapshotMeta{Config: members(3)}})
	report := peer.Message{Replica: peer.ReplicaMessage{Type: peer.MsgAccesses, Data: [][]byte{make([]byte, applier.MaxUnmergedBytes/4)}}}
	for range 10 {
		m.heardAccesses(&report)
	}
	if got := countItems[applier.MergeAccesses](m); got != 4 {
		t.Errorf("a busy applier gets %d reports, want 4", got)
	}
	a := applier.New(newStore(), raft.SnapshotMeta{}, 1, applier.Hooks{Applied: m.AppliedTo})
	if err := a.Round([]applier.Item{applier.MergeAccesses{Report: report.Replica.Data[0]}}); err != nil {
		t.Fatal(err)
	}
	m.heardAccesses(&report)
	if got := countItems[applier.MergeAccesses](m); got != 1 {
		t.Errorf("an applier that has caught up gets %d reports, want 1", got)
	}
}
