package machine

import (
	"testing"

	"redoubt/raft"
	"redoubt/replica/peer"
)

func TestALeaderGivesWayToABetterMember(t *testing.T) {
	const mb = 1 << 20
	volumes := func(m *Machine, freeMB int64, limitsMB ...uint64) {
		m.Disk(DiskReport{DiskAccount: DiskAccount{MinFreeBytes: 20 * mb, FreeBytes: freeMB * mb}})
		m.disk.limit.bytes = limitsMB[0] * mb
		m.memory.heard.set("n2", memoryReport{disk: limitsMB[1] * mb})
		m.memory.heard.set("n3", memoryReport{disk: limitsMB[2] * mb})
	}
	ahead := func(m *Machine) { m.noteApplied("n3", m.applied+1) }
	snapshot := func(m *Machine, delaysWrites bool, entriesBefore uint64) {
		m.snapshot.running, m.snapshot.askedIndex, m.disk.hasDelayed = true, m.applied+entriesBefore, delaysWrites
	}
	for name, test := range map[string]struct {
		change func(*Machine)
		want   raft.NodeID
	}{
		"a slow entry delays all":     {func(m *Machine) { m.noteApplied("n3", m.applied) }, ""},
		"only its applier stands":     {ahead, "n3"},
		"the other one is not ready":  {func(m *Machine) { ahead(m); m.peers.set("n3", peerReport{unready: true}) }, ""},
		"only its volume is short":    {func(m *Machine) { volumes(m, 30, 10, 80, 80) }, "n2"},
		"one volume is not known":     {func(m *Machine) { volumes(m, 30, 10, 0, 80) }, "n3"},
		"a majority is short":         {func(m *Machine) { volumes(m, 30, 10, 15, 80) }, ""},
		"its volume is only smallest": {func(m *Machine) { volumes(m, 500, 200, 900, 900) }, ""},
		"its snapshot hangs":          {func(m *Machine) { snapshot(m, true, 0) }, "n2"},
		"no write waits for that":     {func(m *Machine) { snapshot(m, false, 0) }, ""},
		"that has not begun":          {func(m *Machine) { snapshot(m, true, 1) }, ""},
	} {
		m := leaderOf(t, members(3))
		confirmsAll(m, "n2")
		confirmsAll(m, "n3")
		test.change(m)
		m.tickFitness()
		early := m.Core.Status().Transferee
		m.UpMicros += stuckMs * 1000
		m.tickFitness()
		if got := m.Core.Status().Transferee; got != test.want || early != "" {
			t.Errorf("%s: it transfers to %q, and at once to %q", name, got, early)
		}
		if logged := m.Flush().Transfer; logged.To != test.want {
			t.Errorf("%s: the log gets %+v", name, logged)
		}
	}
}

func TestAMemberSaysThatItIsOfNoUse(t *testing.T) {
	m := machineOf(raft.State{Snapshot: raft.SnapshotMeta{Config: members(3)}})
	deliver(m, "n2", 1, peer.Message{Message: raft.Message{Type: raft.MsgHeartbeat}})
	m.waiters.nodes = []uint64{m.Boot()}
	if m.unreadyFor(raft.MsgHeartbeatReply) != 0 || m.waitingBoot() == 0 {
		t.Fatal("it is of no use from the start")
	}
	m.IsStopping = true
	if m.unreadyFor(raft.MsgHeartbeatReply) != unreadyOther {
		t.Error("it is ready although it stops")
	}
	m.Discarded(1)
	if m.waitingBoot() != 0 {
		t.Error("it speaks for its waiters without a state")
	}
}

// The followers have quicker disks, so they have committed and applied the entry.
func TestALeaderThatWritesALongEntryDoesNotStandStill(t *testing.T) {
	m := leaderOf(t, members(3))
	confirmsAll(m, "n2")
	confirmsAll(m, "n3")
	if _, err := m.Core.Propose(make([]byte, 20<<20)); err != nil {
		t.Fatal(err)
	}
	m.Core.Flush()
	m.noteApplied("n3", m.applied+1)
	m.tickFitness()
	m.UpMicros += stuckMs * 1000
	m.tickFitness()
	if to := m.Core.Status().Transferee; to != "" {
		t.Errorf("it transfers to %s", to)
	}
}
