package machine

import (
	"errors"
	"slices"
	"testing"

	"redoubt/fsm"
	"redoubt/raft"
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
	m.limits.HighestLevel = 6
	deliver(m, "n3", 1, peer.Message{Message: raft.Message{Type: raft.MsgHeartbeatReply}, Level: 6}) // before the election timeout, so it does not count
	lead(t, m)
	_, term := m.Core.Leader()
	raisedTo(m)
	for _, step := range []struct {
		from       raft.NodeID
		says, want uint64
	}{
		{"n2", 6, 0},
		{"n3", 3, 0},
		{"n3", 5, 5},
		{"n3", 5, 0}, // the log already has this level
		{"n3", 6, 6},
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
	m.limits.HighestLevel = 5
	lead(t, m)
	_, term := m.Core.Leader()
	tick(m)
	deliver(m, "n3", term, peer.Message{Message: raft.Message{Type: raft.MsgHeartbeatReply}, Level: 5})
	for range 10 { // an election timeout
		tick(m)
	}
	deliver(m, "n2", term, peer.Message{Message: raft.Message{Type: raft.MsgHeartbeatReply}, Level: 5})
	if got := raisedTo(m); got != 0 {
		t.Errorf("the level is raised to %d while n3 is down", got)
	}
	deliver(m, "n3", term, peer.Message{Message: raft.Message{Type: raft.MsgHeartbeatReply}, Level: 5})
	if got := raisedTo(m); got != 5 {
		t.Errorf("the level is raised to %d when n3 is back, want 5", got)
	}
}

// A node that does not support a level applies nothing after the entry that raises it.
func TestApplierStopsAtALevelThatItLacks(t *testing.T) {
	a := NewApplier(fsm.New(fsm.Config{}), raft.SnapshotMeta{}, 1, ApplierHooks{Applied: func(Applied) {}})
	set := fsm.AppendEntry(nil, batchOf("SET a 1").Commands)
	var items []ApplyItem
	for i, data := range [][]byte{fsm.LevelEntry(fsm.LowestLevel), set, fsm.LevelEntry(fsm.HighestLevel + 1), set} {
		items = append(items, &ApplyEntry{Entry: raft.Entry{Index: uint64(i + 1), Term: 1, Type: raft.EntryCommand, Data: slices.Clone(data)}})
	}
	if err := a.Round(items); !errors.Is(err, fsm.ErrLevel) {
		t.Errorf("the error is %v", err)
	}
	if a.Store().Index() != 2 {
		t.Errorf("entry %d was applied", a.Store().Index())
	}
}

// The votes of the members report their levels. So if all have voted, no write of a client comes
// before the entry that raises the level, and no tick is needed.
func TestLevelRisesBeforeTheFirstWrite(t *testing.T) {
	for _, forwarded := range []bool{false, true} {
		m := machineOf(raft.State{Snapshot: raft.SnapshotMeta{Config: members(3)}})
		m.limits.HighestLevel, m.levels.inForce = 4, 1
		for m.Core.Status().Role == raft.Follower {
			m.Tick()
		}
		write := batchOf("SET a 1")
		if !forwarded {
			m.Submit(write)
		}
		var commands []string
		for fx := rest(m); len(fx.Sends) > 0; fx = rest(m) {
			for _, w := range fx.Writes {
				for _, e := range w.Entries {
					if _, isLevel := fsm.EntryLevel(e.Data); isLevel {
						commands = append(commands, "level")
					} else if e.Type == raft.EntryCommand {
						commands = append(commands, "write")
					}
				}
			}
			for _, msg := range fx.Sends {
				to := msg.To
				msg.To = "n2"
				if reply := emptyNode(msg.Message); reply.Type != 0 {
					if msg.Type == raft.MsgAppend {
						reply.Index, reply.Reject = msg.LogIndex+uint64(len(msg.Entries)), false
					}
					deliver(m, to, reply.Term, peer.Message{Message: reply, Level: 4})
				}
			}
			if _, term := m.Core.Leader(); forwarded && m.Leads() {
				fsm.SetOrigin(write.entry, fsm.Origin{Boot: 7, Seq: 1})
				deliver(m, "n2", term, peer.Message{Replica: peer.ReplicaMessage{Type: peer.MsgForward, Data: [][]byte{write.entry}}})
				forwarded = false
			}
		}
		if want := []string{"level", "write"}; !slices.Equal(commands, want) {
			t.Errorf("the log has %q, want %q", commands, want)
		}
	}
}

// founder returns the first leader of three members. Only n2 has voted, and has reported its highest level.
func founder(t *testing.T, disk raft.State, levelOfVoter uint64) *Machine {
	disk.Snapshot.Config = members(3)
	m := machineOf(disk)
	lead(t, m)
	m.limits.HighestLevel, m.levels.inForce = fsm.HighestLevel, fsm.FirstLevel
	_, term := m.Core.Leader()
	deliver(m, "n2", term, peer.Message{Message: raft.Message{Type: raft.MsgHeartbeatReply}, Level: levelOfVoter})
	return m
}

// A new cluster begins with all that its running members have, also if one has failed.
func TestNewClusterDoesNotWaitForAFounder(t *testing.T) {
	for _, level := range []uint64{fsm.LowestLevel, fsm.HighestLevel} {
		if got := raisedTo(founder(t, raft.State{}, level)); got != level {
			t.Errorf("the voter has level %d, and the cluster begins at %d", level, got)
		}
	}
}

// After a restart, the state is at the first level until the log is applied. That is no new cluster: the silent member
// may have the older version.
func TestRestartedLeaderIsNoFounder(t *testing.T) {
	old := raft.Entry{Index: 1, Term: 1, Type: raft.EntryCommand, Data: fsm.LevelEntry(fsm.LowestLevel)}
	for applied, want := range map[uint64]uint64{
		fsm.FirstLevel: fsm.HighestLevel, fsm.LowestLevel - 1: fsm.LowestLevel, fsm.LowestLevel: 0,
	} {
		m := founder(t, raft.State{HardState: raft.HardState{Term: 1}, Entries: []raft.Entry{old}}, fsm.HighestLevel)
		if got := raisedTo(m); got != 0 {
			t.Errorf("the level is raised to %d before the log is applied", got)
		}
		m.AppliedTo(Applied{Index: old.Index, Level: applied})
		if got := raisedTo(m); got != want {
			t.Errorf("the log leads to level %d, and it is raised to %d, want %d", applied, got, want)
		}
	}
}

// The leader may be a node of 0.2.0, which would append the write at any level.
func TestFollowerKeepsWritesUntilTheLowestLevel(t *testing.T) {
	m := machineOf(raft.State{HardState: raft.HardState{Term: 5}, Snapshot: raft.SnapshotMeta{Config: members(3)}})
	m.levels.inForce = 1
	hear(m, "n2", 5, raft.Message{Type: raft.MsgHeartbeat})
	m.Submit(batchOf("SET a 1"))
	if sent := forwardsOf(rest(m).Sends); len(sent) != 0 {
		t.Errorf("%d writes are forwarded at level 1", len(sent))
	}
	m.AppliedTo(Applied{Level: fsm.LowestLevel})
	if sent := forwardsOf(rest(m).Sends); len(sent) != 1 {
		t.Errorf("%d writes are forwarded at the lowest level, want 1", len(sent))
	}
}

// A leader of 0.2.0 may stay at level 3 and take writes, which stop this node. So a rolling upgrade must
// not go on to the next node.
func TestNodeIsNotReadyBelowTheLowestLevel(t *testing.T) {
	m := machineOf(raft.State{HardState: raft.HardState{Term: 5}, Snapshot: raft.SnapshotMeta{Config: members(3)}})
	hear(m, "n2", 5, raft.Message{Type: raft.MsgHeartbeat})
	for level := uint64(1); level <= fsm.LowestLevel; level++ {
		m.AppliedTo(Applied{Level: level})
		if m.Ready() != (level == fsm.LowestLevel) {
			t.Errorf("level %d: ready: %t", level, m.Ready())
		}
	}
}

func TestApplierStopsAtAWriteBelowTheLowestLevel(t *testing.T) {
	a := NewApplier(fsm.New(fsm.Config{}), raft.SnapshotMeta{}, 1, ApplierHooks{})
	set := raft.Entry{Index: 1, Term: 1, Type: raft.EntryCommand, Data: batchOf("SET a 1").entry}
	if err := a.Replay(set); !errors.Is(err, fsm.ErrOldLevel) || a.Store().Index() != 0 {
		t.Errorf("the error is %v, and the state has entry %d", err, a.Store().Index())
	}
}

// A node of 0.2.0 would refuse the limit for pinned data below the lowest level, and this version would take it.
func TestNoLimitIsWrittenBelowTheLowestLevel(t *testing.T) {
	m := machineOf(raft.State{Snapshot: raft.SnapshotMeta{Config: members(3)}})
	lead(t, m)
	m.limits.MaxPinnedBytes = 1 << 30
	m.tickMemory()
	for _, level := range []uint64{fsm.LowestLevel - 1, fsm.LowestLevel} {
		before := m.Core.LastIndex()
		m.AppliedTo(Applied{Index: before, Level: level})
		m.tickMemory()
		if isWritten := m.Core.LastIndex() > before; isWritten != (level == fsm.LowestLevel) {
			t.Errorf("level %d: a limit is written: %t", level, isWritten)
		}
	}
}

// A write without that limit could take any memory on all nodes, and again at each start.
func TestANewClusterHasItsLimitBeforeItsFirstWrite(t *testing.T) {
	m := machineOf(raft.State{Snapshot: raft.SnapshotMeta{Config: members(3)}})
	lead(t, m)
	m.levels, m.limits.HighestLevel, m.limits.MaxPinnedBytes = levels{inForce: fsm.FirstLevel}, fsm.LevelEffects-1, 1<<30
	s := fsm.New(fsm.Config{})
	for _, w := range rest(m).Writes {
		for _, e := range w.Entries {
			if level, isLevel := fsm.EntryLevel(e.Data); isLevel {
				_ = s.RaiseLevel(level)
			} else {
				s.Apply(e.Index, e.Data, nil)
			}
		}
	}
	if !m.takesWrites() || s.MaxPinnedBytes() != 1<<30 {
		t.Errorf("takesWrites is %t with a limit of %d bytes", m.takesWrites(), s.MaxPinnedBytes())
	}
}
