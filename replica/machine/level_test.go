package machine

import (
	"slices"
	"testing"

	"redoubt/fsm"
	"redoubt/raft"
	"redoubt/replica/applier"
	"redoubt/replica/peer"
)

// raisedTo returns the level that the machine writes into the log in its next tick, or 0.
func raisedTo(m *Machine) (level uint64) {
	m.Tick()
	for _, w := range rest(m).Writes {
		for _, e := range w.Entries {
			if l, ok := fsm.EntryLevel(e.Data); ok {
				level = l
			}
		}
	}
	return level
}

// The leader raises the level when all members, including learners, have recently reported
// theirs. The new level is the lowest of them.
func TestLevelRisesWhenAllMembersHaveIt(t *testing.T) {
	config := members(3)
	config.Members[2].Role = raft.Learner
	m := machineOf(raft.State{Snapshot: raft.SnapshotMeta{Config: config}})
	m.limits.HighestLevel = 8
	deliver(m, "n3", 1, peer.Message{Message: raft.Message{Type: raft.MsgHeartbeatReply}, Level: 8}) // before the election timeout, so it does not count
	lead(t, m)
	_, term := m.Core.Leader()
	raisedTo(m)
	for _, step := range []struct {
		from       raft.NodeID
		says, want uint64
	}{
		{"n2", 8, 0},
		{"n3", 6, 0},
		{"n3", 7, 7},
		{"n3", 7, 0}, // the log already has this level
		{"n3", 8, 8},
	} {
		deliver(m, step.from, term, peer.Message{Message: raft.Message{Type: raft.MsgHeartbeatReply}, Level: step.says})
		if got := raisedTo(m); got != step.want {
			t.Errorf("%s says %d: the level is raised to %d, want %d", step.from, step.says, got, step.want)
		}
	}
}

// The level is not raised while a member is down, because it may return with an older version.
func TestLevelWaitsForMembersThatAreDown(t *testing.T) {
	m := machineOf(raft.State{Snapshot: raft.SnapshotMeta{Config: members(3)}})
	m.limits.HighestLevel = 7
	lead(t, m)
	_, term := m.Core.Leader()
	tick(m)
	deliver(m, "n3", term, peer.Message{Message: raft.Message{Type: raft.MsgHeartbeatReply}, Level: 7})
	for range 10 { // an election timeout
		tick(m)
	}
	deliver(m, "n2", term, peer.Message{Message: raft.Message{Type: raft.MsgHeartbeatReply}, Level: 7})
	if got := raisedTo(m); got != 0 {
		t.Errorf("the level is raised to %d while n3 is down", got)
	}
	deliver(m, "n3", term, peer.Message{Message: raft.Message{Type: raft.MsgHeartbeatReply}, Level: 7})
	if got := raisedTo(m); got != 7 {
		t.Errorf("the level is raised to %d when n3 is back, want 7", got)
	}
}

func TestOnlyANewClusterDoesNotWaitForASilentMember(t *testing.T) {
	for snapshotIndex, want := range []uint64{fsm.HighestLevel, fsm.LevelEffects} {
		m := machineOf(raft.State{Snapshot: raft.SnapshotMeta{Config: members(3)}})
		m.levels.isLogged, m.limits.HighestLevel, m.snapshot.meta.Index = false, fsm.HighestLevel, uint64(snapshotIndex)
		lead(t, m)
		if got := max(raisedTo(m), m.levels.raised); got != want {
			t.Errorf("with a snapshot at %d, the first level is %d, want %d", snapshotIndex, got, want)
		}
	}
}

// A member with 0.4.0 needs the level. A write without the limit could take any memory.
func TestALogWithoutEffectsGetsLevelAndLimitBeforeItsFirstWrite(t *testing.T) {
	for name, test := range map[string]struct {
		earlier []byte
		want    []string
	}{
		"a new log":       {nil, []string{"level", "limit", "write"}},
		"an old level":    {fsm.LevelEntry(5), []string{"level", "limit", "write"}},
		"the first level": {fsm.LevelEntry(fsm.LevelEffects), []string{"write"}},
		"effects":         {effectsOf(newStore(), 1, entryOf("SET a 0")).Data, []string{"write"}},
	} {
		disk := raft.State{HardState: raft.HardState{Term: 1}, Snapshot: raft.SnapshotMeta{Config: members(1)}}
		if test.earlier != nil {
			disk.Entries = []raft.Entry{{Index: 1, Term: 1, Type: raft.EntryCommand, Data: test.earlier}}
		}
		m := machineOf(disk)
		m.levels.isLogged, m.limits.HighestLevel, m.limits.MaxPinnedBytes = false, fsm.LevelEffects, 1<<30
		m.Submit(batchOf("SET a 1"))
		var writes []raft.Write
		for !m.Leads() {
			m.Tick()
			writes = append(writes, rest(m).Writes...)
		}
		m.applied = m.handed
		var got []string
		for _, w := range append(writes, rest(m).Writes...) {
			for _, e := range w.Entries {
				origin, _ := fsm.EntryOrigin(e.Data)
				switch level, _ := fsm.EntryLevel(e.Data); {
				case level == fsm.LevelEffects:
					got = append(got, "level")
				case applier.IsCommands(e) && origin.Boot == 0:
					got = append(got, "limit")
				case applier.IsCommands(e):
					got = append(got, "write")
				}
			}
		}
		if !slices.Equal(got, test.want) {
			t.Errorf("%s: the log gets %q, want %q", name, got, test.want)
		}
	}
}

func TestNoMemberGetsTheCommandsBeforeTheSnapshot(t *testing.T) {
	m := machineOf(raft.State{
		HardState: raft.HardState{Term: 1}, Snapshot: raft.SnapshotMeta{Config: members(3)},
		Entries: []raft.Entry{{Index: 1, Term: 1, Type: raft.EntryCommand, Data: entryOf("INCR n")}},
	})
	m.snapshot.meta = raft.SnapshotMeta{Index: 1, Term: 1, Config: members(3)} // as if the log before it were kept
	lead(t, m)
	confirmsAll(m, "n3")
	rest(m)
	m.AppliedTo(applier.Applied{Index: m.handed})
	_, term := m.Core.Leader()
	for range 5 {
		hear(m, "n2", term, raft.Message{Type: raft.MsgHeartbeatReply})
		hear(m, "n2", term, raft.Message{Type: raft.MsgAppendReply, Reject: true, LogIndex: 1})
		m.Tick()
		for _, msg := range rest(m).Sends {
			if slices.ContainsFunc(msg.Entries, applier.IsCommands) {
				t.Fatalf("%s gets commands", msg.To)
			}
		}
	}
	if m.snapshot.sending["n2"] == 0 {
		t.Error("n2 gets no snapshot")
	}
}
