package machine

import (
	"testing"

	"redoubt/fsm"
	"redoubt/raft"
	"redoubt/replica/peer"
)

func TestCommandsAreLoggedUnlessNoMemberKeepsAFeed(t *testing.T) {
	m := machineOf(raft.State{Snapshot: raft.SnapshotMeta{Config: members(3)}})
	hashes := peer.ReplicaMessage{Type: peer.MsgHashes}
	for _, step := range []struct {
		why          string
		from         raft.NodeID
		level, marks uint64
		want         bool
	}{
		{"n3 is unknown", "n2", fsm.LevelEffects, 0, true},
		{"nobody keeps a feed", "n3", fsm.LevelEffects, peer.IsMonitored, false},
		{"n3 keeps one", "n3", fsm.LevelEffects, peer.KeepsChanges, true},
		{"n3 is silent", "n2", fsm.LevelEffects, 0, true},
		{"a message of the transport says nothing", "n3", 0, 0, true},
		{"n3 has ended its feed", "n3", fsm.LevelEffects, 0, false},
	} {
		deliver(m, step.from, 0, peer.Message{Replica: hashes, Level: step.level, Marks: step.marks})
		for range 100 {
			m.Tick()
		}
		if got := m.logsCommands(); got != step.want {
			t.Errorf("%s: logsCommands is %t", step.why, got)
		}
	}
	for _, marks := range []uint64{peer.KeepsChanges, 0} {
		deliver(m, "n3", 0, peer.Message{Level: fsm.LevelEffects, Marks: marks, Replica: hashes})
	}
	if !m.logsCommands() {
		t.Error("a message that was overtaken has ended the feed")
	}
	m.feeds.set("n3", feedReport{isOff: true})
	m.KeepsChanges = true
	if !m.logsCommands() {
		t.Error("the own feed does not count")
	}
}
