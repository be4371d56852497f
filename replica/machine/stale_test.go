package machine

import (
	"slices"
	"strings"
	"testing"

	"redoubt/raft"
	"redoubt/replica/peer"
	"redoubt/wal"
)

func version(start, random, writes uint64) wal.Version {
	return wal.Version{Run: start<<32 | random, Writes: writes}
}

func TestVersionsOfDirectories(t *testing.T) {
	known := version(2, 7, 50)                                                              // of n2
	ended := append(slices.Repeat([]wal.Version{version(4, 1, 10)}, 99), version(5, 1, 20)) // the list is full
	for _, tt := range []struct {
		name         string
		says         peer.Versions
		heard, stale bool
	}{
		{"a message without versions", peer.Versions{}, true, false},
		{"a late message", peer.Versions{Own: version(2, 7, 40)}, true, false},
		{"a restart", peer.Versions{Own: version(3, 1, 50), Base: known}, true, false},
		{"a copy of the stopped node", peer.Versions{Own: version(2, 8, 60), Base: version(1, 1, 9)}, false, false},
		{"a copy of the running node", peer.Versions{Own: version(9, 1, 99), Base: version(2, 7, 49)}, false, false},
		{"a copy that knows a copy of n1", peer.Versions{Own: version(2, 8, 60), Seen: version(6, 2, 1)}, false, false},
		{"n2 knows this run", peer.Versions{Own: known, Seen: version(6, 1, 30)}, true, false},
		{"n2 knows an earlier run", peer.Versions{Own: known, Seen: version(4, 1, 10)}, true, false},
		{"n2 knows a run that is no longer listed", peer.Versions{Own: known, Seen: version(3, 1, 5)}, true, false},
		{"n2 knows more of an earlier run", peer.Versions{Own: known, Seen: version(5, 1, 21)}, false, true},
		{"n2 knows more of this run", peer.Versions{Own: known, Seen: version(6, 1, 31)}, false, true},
		{"n2 knows another run", peer.Versions{Own: known, Seen: version(5, 2, 1)}, false, true},
	} {
		m := machineOf(raft.State{Snapshot: raft.SnapshotMeta{Config: members(3)}})
		m.BeginRun(wal.Runs{
			Current: version(6, 1, 0).Run, Saves: 30,
			Ended: ended, Seen: map[uint64]wal.Version{2: known},
		})
		deliver(m, "n2", 1, peer.Message{Message: raft.Message{Type: raft.MsgHeartbeat}, Versions: tt.says})
		if leader, _ := m.Core.Leader(); (leader == "n2") != tt.heard || m.Stale() != tt.stale {
			t.Errorf("%s: leader %q, stale %t", tt.name, leader, m.Stale())
		}
		m.Tick()
		again := machineOf(raft.State{})
		again.BeginRun(*m.Flush().SaveRuns)
		if again.Stale() != tt.stale {
			t.Errorf("%s: stale after a restart: %t", tt.name, again.Stale())
		}
	}
}

func TestStaleCopyIsShownUntilItsMemberWorks(t *testing.T) {
	m := machineOf(raft.State{Snapshot: raft.SnapshotMeta{Config: members(3)}})
	m.BeginRun(wal.Runs{Current: 1 << 32, Seen: map[uint64]wal.Version{}})
	for _, stale := range []bool{true, false} {
		deliver(m, "n2", 0, peer.Message{
			Replica: peer.ReplicaMessage{Type: peer.MsgVersions, Reject: stale}, Versions: peer.Versions{Own: version(1, 1, 1)},
		})
		m.UpMicros += staleShownMs * 1000
		m.Tick()
		if m.Problems().Has(ProblemStaleCopy) != stale {
			t.Errorf("stale %t: the problems are %v", stale, m.Problems())
		}
	}
}

func TestCopyThatTookPartWarnsOfLostWrites(t *testing.T) {
	for seen, warns := range map[wal.Version]bool{version(2, 7, 1): true, version(2, 8, 1): false} {
		m := machineOf(raft.State{Snapshot: raft.SnapshotMeta{Config: members(3)}})
		m.BeginRun(wal.Runs{Current: 1 << 32, Seen: map[uint64]wal.Version{2: seen}})
		deliver(m, "n2", 0, peer.Message{
			Replica: peer.ReplicaMessage{Type: peer.MsgVersions, Reject: true}, Versions: peer.Versions{Own: version(2, 7, 5)},
		})
		m.Tick()
		if strings.Contains(m.Problems()[0].Text, "may be lost") != warns {
			t.Errorf("seen %v: %v", seen, m.Problems())
		}
	}
}

// Such a node also remembers versions of the earlier directories. If somebody adds it as a member, it
// must not make the others stale. Only a node that its own log does not record yet believes it.
func TestVersionsThatAnUnrecordedMemberRemembers(t *testing.T) {
	for own, stale := range map[uint64]bool{1: false, 0: true} {
		config := members(3)
		config.Members[0].Incarnation, config.Members[1].Incarnation = own, 0
		m := machineOf(raft.State{Snapshot: raft.SnapshotMeta{Config: config}})
		m.BeginRun(wal.Runs{Current: version(1, 1, 0).Run})
		deliver(m, "n2", 1, peer.Message{
			Replica:  peer.ReplicaMessage{Type: peer.MsgVersions},
			Versions: peer.Versions{Own: version(2, 7, 50), Seen: version(5, 2, 1)},
		})
		if m.Stale() != stale {
			t.Errorf("with the recorded incarnation %d: stale %t", own, m.Stale())
		}
	}
}

func TestSingleNodeNotesTheEndOfItsLog(t *testing.T) {
	m := machineOf(raft.State{Snapshot: raft.SnapshotMeta{Config: members(1)}})
	m.BeginRun(wal.Runs{Current: 1 << 32})
	for i, step := range []struct{ durable, noted uint64 }{{5, 5}, {5, 0}, {6, 6}} {
		m.DurableFrames = step.durable
		m.UpMicros += saveRunsMs * 1000
		m.Tick()
		noted := uint64(0)
		if runs := m.Flush().SaveRuns; runs != nil {
			noted = runs.Frames
			m.RunsSaved(true)
		}
		if noted != step.noted {
			t.Errorf("second %d: frame %d is noted, want %d", i, noted, step.noted)
		}
	}
}
