package machine

import (
	"bytes"
	"testing"

	"redoubt/fsm"
	"redoubt/fsm/registry"
	"redoubt/raft"
	"redoubt/replica/applier"
)

func TestImportModeWithoutRenewalIsAProblem(t *testing.T) {
	m := machineOf(raft.State{Snapshot: raft.SnapshotMeta{Config: members(3)}})
	for i, step := range []struct {
		state  fsm.ImportStats
		waitMs int64
		want   bool
	}{
		{fsm.ImportStats{}, importPatienceMs, false},
		{fsm.ImportStats{IsOn: true}, importPatienceMs - 1, false}, // level 1 has no time of renewal
		{fsm.ImportStats{IsOn: true}, 1, true},
		{fsm.ImportStats{IsOn: true, RenewedMs: 1}, importPatienceMs - 1, false},
		{fsm.ImportStats{IsOn: true, RenewedMs: 2, OwnsData: true}, importPatienceMs - 1, false},
		{fsm.ImportStats{IsOn: true, RenewedMs: 2}, 1, true},
		{fsm.ImportStats{}, 0, false},
	} {
		m.AppliedTo(applier.Applied{Import: step.state})
		m.UpMicros += step.waitMs * 1000
		m.Tick()
		if m.Problems().Has(ProblemImportStalled) != step.want {
			t.Errorf("step %d: the problems are %v", i, m.Problems())
		}
	}
}

// A node may start from a snapshot and then get no entry for a long time.
func TestImportModeOfASnapshotIsKnown(t *testing.T) {
	store, args := newStore(), bytes.Fields([]byte("REDOUBT SET import-mode yes"))
	spec, _ := registry.Commands.Resolve(args)
	store.Apply(1, fsm.AppendEntry(nil, []fsm.Command{{Proto: 2, Spec: spec, Args: args}}), nil)
	m := machineOf(raft.State{Snapshot: raft.SnapshotMeta{Config: members(3)}})
	m.Recovered(store, nil)
	m.UpMicros += importPatienceMs * 1000
	m.Tick()
	if !m.Problems().Has(ProblemImportStalled) {
		t.Errorf("the problems are %v", m.Problems())
	}
}
