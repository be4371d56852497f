package replica

import (
	"errors"
	"os"
	"strings"
	"testing"

	"redoubt/internal/await"
	"redoubt/raft"
	"redoubt/replica/peer"
	"redoubt/wal"
)

func version(start, random, writes uint64) wal.Version {
	return wal.Version{Run: start<<32 | random, Writes: writes}
}

func TestVersionsOfDirectories(t *testing.T) {
	known := version(2, 7, 50) // of n2
	for _, tt := range []struct {
		name         string
		says         peer.Versions
		heard, stale bool
	}{
		{"an older release", peer.Versions{}, true, false},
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
			Ended: []wal.Version{version(4, 1, 10), version(5, 1, 20)}, Seen: map[uint64]wal.Version{2: known},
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

// copyOf stops a node, copies its directory and starts it again. It returns when the others have
// seen that start.
func (g *group) copyOf(i int) wal.Dir {
	for j := range g.nodes {
		g.want(j, "+OK\r\n", "SET a 1")
	}
	g.close(i)
	old := newDir(g.t)
	if err := os.CopyFS(old.Path, os.DirFS(g.dirs[i].Path)); err != nil {
		g.t.Fatal(err)
	}
	g.open(i)
	for j, n := range g.nodes {
		await.Until(g.t, "the second start is known", func() bool {
			n.turns.Lock()
			defer n.turns.Unlock()
			return j == i || n.machine.copies.runs.Seen[uint64(i+1)].Run>>32 == 2
		})
	}
	return old
}

// n2 and the old copy of n3 are a majority that lacks a confirmed write.
func TestOldCopyIsRefusedAfterAllHaveRestarted(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 3, nil)
	old := g.copyOf(2)
	g.close(1)
	g.want(0, "+OK\r\n", "SET a 2")
	g.close(0)
	g.close(2)
	g.dirs[2] = old
	g.open(1)
	g.open(2)
	await.Until(t, "the copy stops", func() bool { return g.nodes[2].Err() != nil })
	g.stoppedWith(2, ErrStale, "n2 has seen")
	g.open(0)
	g.want(1, "$1\r\n2\r\n", "GET a")
}

// Nobody dials the clone, because the original answers at the member's address.
func TestCloneStopsAndTheOriginalContinues(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 3, nil)
	clone := g.openBeside(2, func(c *Config) { c.DataDir = g.copyOf(2) })
	await.Until(t, "the clone stops", func() bool { return errors.Is(clone.Err(), ErrStale) })
	g.close(1)
	g.want(2, "+OK\r\n", "SET a 2")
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
