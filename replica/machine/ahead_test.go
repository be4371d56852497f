package machine

import (
	"errors"
	"testing"

	"redoubt/fsm"
	"redoubt/raft"
)

// The format of effects may still change, so a node without the switch must not take it for its own.
func TestOnlyTheSwitchOpensALogOfEffects(t *testing.T) {
	tick := fsm.AppendEntry(nil, nil)
	fsm.Stamp(tick, 1000, 1)
	leader := fsm.New(fsm.Config{LogsEffects: true})
	leader.BeginRound(1, fsm.RoundOptions{})
	leader.Apply(1, tick, nil)
	entry := raft.Entry{Type: raft.EntryCommand, Index: 1, Term: 1, Data: leader.EndRound()}

	for logsEffects, want := range map[bool]error{true: nil, false: errHasEffects} {
		a := NewApplier(fsm.New(fsm.Config{LogsEffects: logsEffects}), raft.SnapshotMeta{}, 1, ApplierHooks{})
		if err := a.Replay(entry); !errors.Is(err, want) {
			t.Errorf("with LogsEffects %t: got %v, want %v", logsEffects, err, want)
		}
	}
}
