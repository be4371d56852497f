package machine

import (
	"slices"
	"testing"

	"redoubt/fsm"
	"redoubt/raft"
	"redoubt/replica/peer"
)

func TestAFollowerReportsOnlyALastingLackOfRoom(t *testing.T) {
	m := behindFollower()
	m.Raise(Problem{Name: ProblemNoRoomForValues})
	for _, step := range []struct {
		upMs    int64
		hasRoom bool
		want    uint64
	}{{stuckMs - 1, false, 0}, {stuckMs, false, 11}, {stuckMs + 1, true, 0}} {
		if step.hasRoom {
			m.Resolve(ProblemNoRoomForValues)
		}
		m.UpMicros = step.upMs * 1000
		hear(m, "n2", 2, raft.Message{Type: raft.MsgHeartbeat})
		if got := rest(m).Sends[0].StuckAt; got != step.want {
			t.Errorf("%+v: it reports %d", step, got)
		}
	}
}

// leaderOf returns a leader with 100 bytes of data. Only n2 answers it.
func leaderOf(t *testing.T, config raft.Configuration) *Machine {
	m := machineOf(raft.State{Snapshot: raft.SnapshotMeta{Config: config}})
	lead(t, m)
	m.memory.data.used = 100
	return m
}

func TestAStuckFollowerSkipsItsLogOnlyIfThatHelpsAndHarmsNobody(t *testing.T) {
	for name, test := range map[string]struct {
		members        int
		isThirdUnready bool
		maxOnDisk      uint64
		skips          bool
	}{
		"the data fit":         {3, false, 100, true},
		"they do not fit":      {3, false, 99, false},
		"the third is unready": {3, true, 100, false},
		"there is no third":    {2, false, 100, false},
	} {
		m := leaderOf(t, members(test.members))
		m.peers.set("n3", peerReport{unready: test.isThirdUnready})
		before := m.Core.Status()
		reply := peer.Message{StuckAt: before.LastIndex, MaxAfterDiscard: test.maxOnDisk}
		reply.Type, reply.From, reply.Term = raft.MsgHeartbeatReply, "n2", before.Term
		m.heardStuck(&reply)
		m.heardStuck(&reply)
		rest(m)
		entries := &peer.Message{Message: raft.Message{Type: raft.MsgAppend, To: "n2", Entries: make([]raft.Entry, 1)}}
		hasOneMore := m.Core.LastIndex() == before.LastIndex+1 // for a snapshot beyond the follower's log
		if m.isForSkippedLog(entries) != test.skips || hasOneMore != test.skips {
			t.Errorf("%s: it skips is %t, and a new entry %t", name, m.isForSkippedLog(entries), hasOneMore)
		}
		reply.StuckAt = 0
		m.heardStuck(&reply)
		if m.isForSkippedLog(entries) {
			t.Errorf("%s: it gets no entries, although it has room again", name)
		}
	}
}

func TestANewMemberWithoutRoomGetsNoVote(t *testing.T) {
	for _, test := range []struct {
		maxOnDisk, maxData, ofLeader uint64
		isFull, isLeaderFull, want   bool
	}{
		{maxOnDisk: 100, ofLeader: 1000},
		{maxOnDisk: 50, ofLeader: 1000, want: true},
		{maxOnDisk: 100, maxData: 50, ofLeader: 1000, want: true},
		{maxOnDisk: 50, ofLeader: 50},
		{isFull: true, want: true},
		{isFull: true, isLeaderFull: true},
	} {
		config := members(2)
		config.Members[1].Role = raft.Joining
		m := leaderOf(t, config)
		m.disk.limit.bytes, m.diskFull = test.ofLeader, test.isLeaderFull
		reply := peer.Message{MaxOnDisk: test.maxOnDisk, MaxMemory: test.maxData}
		reply.Type, reply.From, reply.LowDisk = raft.MsgHeartbeatReply, "n2", test.isFull
		m.heardMaxMemory(&reply)
		m.reportMemory()
		if m.lacksRoomToVote("n2") != test.want || m.Problems().Has(ProblemMemory) != test.want {
			t.Errorf("%+v: the problems are %v", test, m.Problems())
		}
	}
}

func TestAStuckEntryGetsTheRoomOfReadersAlsoIfASnapshotWaitsBehindIt(t *testing.T) {
	n := newAlone(t)
	n.Disk(reportOf(900<<20, 100<<20))
	n.want("SET k 1", "+OK\r\n")
	n.RequestSnapshot()
	n.Flush()
	n.Raise(Problem{Name: ProblemNoRoomForValues})
	full := reportOf(1<<20, 100<<20)
	full.HeldBytes = 500 << 20
	n.Disk(full)
	if !n.Flush().EndReaders {
		t.Error("the readers go on")
	}
}

// confirmsAll lets a follower confirm the whole log of its leader.
func confirmsAll(m *Machine, follower raft.NodeID) {
	status := m.Core.Status()
	hear(m, follower, status.Term, raft.Message{Type: raft.MsgAppendReply, Index: status.LastIndex})
}

func TestFollowersThatAreStuckTogetherTakeTurns(t *testing.T) {
	m := leaderOf(t, members(3))
	followers := []raft.NodeID{"n2", "n3"}
	for _, id := range followers {
		confirmsAll(m, id)
		m.peers.set(id, peerReport{unready: true})
	}
	status := m.Core.Status()
	for _, id := range followers {
		reply := peer.Message{StuckAt: status.LastIndex, MaxAfterDiscard: 100}
		reply.Type, reply.From, reply.Term = raft.MsgHeartbeatReply, id, status.Term
		m.heardStuck(&reply)
	}
	if first, second := m.stuck.skipsLog.get("n2"), m.stuck.skipsLog.get("n3"); !first || second {
		t.Errorf("n2 skips is %t, and n3 %t", first, second)
	}
}

func TestAStuckFollowerSkipsCommittedEntriesWhileTheThirdMemberIsDown(t *testing.T) {
	for behind, want := range []bool{false, true} {
		m := leaderOf(t, members(3))
		confirmsAll(m, "n3")
		stuckAt := m.Core.LastIndex()
		for range behind {
			_, _ = m.append(fsm.AppendEntry(nil, nil))
			rest(m)
			confirmsAll(m, "n3")
		}
		m.peers.set("n3", peerReport{unready: true})
		m.disk.windows.set("n3", logWindow{deletionBytes: -1})
		reply := peer.Message{StuckAt: stuckAt, MaxAfterDiscard: 100}
		reply.Type, reply.From, reply.Term = raft.MsgHeartbeatReply, "n2", m.Core.Status().Term
		m.heardStuck(&reply)
		if got := m.stuck.skipsLog.get("n2"); got != want {
			t.Errorf("%d committed entries behind: it skips is %t", behind, got)
		}
	}
}

func TestAStuckLeaderGivesWayToTheOnlyMemberWithRoom(t *testing.T) {
	for isFull, want := range map[bool]raft.NodeID{false: "n3", true: ""} {
		m := leaderOf(t, members(3))
		confirmsAll(m, "n2")
		confirmsAll(m, "n3")
		m.disk.windows.set("n2", logWindow{isDiskFull: true})
		m.disk.windows.set("n3", logWindow{isDiskFull: isFull})
		m.Raise(Problem{Name: ProblemNoRoomForValues})
		m.tickStuck()
		early := m.Core.Status().Transferee
		m.UpMicros += stuckMs * 1000
		m.tickStuck()
		if got := m.Core.Status().Transferee; got != want || early != "" {
			t.Errorf("n3 is full is %t: it transfers to %q, and at once to %q", isFull, got, early)
		}
	}
}

func TestALeaderAbandonsEntriesThatNoMajorityHasRoomFor(t *testing.T) {
	for _, test := range []struct {
		windowBytes, waitMs int64
		isAbandoned         bool
	}{{10, stuckMs, true}, {10, stuckMs - 1, false}, {1 << 20, stuckMs, false}} {
		m := leaderOf(t, members(3))
		confirmsAll(m, "n2")
		confirmsAll(m, "n3")
		if err := m.appendWrite(entryOf("SET k v"), m.Core.ID()); err != nil {
			t.Fatal(err)
		}
		rest(m)
		m.tickStuck()
		for _, id := range []raft.NodeID{"n2", "n3"} {
			m.disk.windows.set(id, logWindow{deletionBytes: test.windowBytes})
		}
		m.UpMicros += test.waitMs * 1000
		m.tickStuck()
		isTimeoutNow := func(msg peer.Message) bool { return msg.Type == raft.MsgTimeoutNow }
		if got := slices.ContainsFunc(rest(m).Sends, isTimeoutNow); got != test.isAbandoned {
			t.Errorf("%+v: %t", test, got)
		}
	}
}
