package machine

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"redoubt/fsm"
	"redoubt/raft"
	"redoubt/replica/peer"
)

func TestAFollowerWithAClosedDiskTakesAFlushWithTheEntriesBeforeIt(t *testing.T) {
	long := "SET k " + strings.Repeat("v", 1<<20)
	for _, test := range []struct {
		lines   []string
		isTaken bool
	}{
		{[]string{"DEL k"}, false},
		{[]string{"SET k v", "FLUSHALL"}, true},
		{[]string{long, "FLUSHALL"}, false},
	} {
		m := behindFollower()
		m.Disk(reportOf(2<<20, 128<<20))
		msg := raft.Message{Type: raft.MsgAppend, LogIndex: 11, LogTerm: 1}
		for i, line := range test.lines {
			data := entryOf(line)
			msg.Entries = append(msg.Entries, raft.Entry{Index: uint64(12 + i), Term: 2, Type: raft.EntryCommand, Data: data})
		}
		hear(m, "n2", 2, msg)
		if isTaken := m.Core.LastIndex() > 11; isTaken != test.isTaken {
			t.Errorf("%.20q: it takes them is %t", test.lines, isTaken)
		}
	}
}

// leaderWith returns a leader that needs n2 for each write. n2 has so many free bytes, and min-free-bytes is 8 MB.
func leaderWith(t *testing.T, freeBytes int64) *Machine {
	follower, leader := behindFollower(), leaderOf(t, members(3))
	for range 30 { // until n3 counts as silent
		tick(leader)
	}
	leader.Disk(reportOf(1<<30, 8<<20))
	follower.Disk(reportOf(freeBytes, 8<<20))
	hear(follower, "n2", 2, raft.Message{Type: raft.MsgHeartbeat})
	reply := rest(follower).Sends[0]
	reply.From = "n2"
	leader.heardWindow(&reply)
	return leader
}

func entryOf(line string) []byte { return fsm.AppendEntry(nil, batchOf(line).Commands) }

func TestALeaderAppendsOnlyWhatAFollowerThatItNeedsCanTake(t *testing.T) {
	long := strings.Repeat("v", 600<<10)
	for _, test := range []struct {
		freeKB int64
		line   string
		want   error
	}{
		{3300, "SET k " + long, nil},
		{3200, "SET k " + long, raft.ErrNoRoom},
		{3200, "SET k v", nil},
		{2700, "EXPIRE " + long + " 1", nil},
		{2600, "EXPIRE " + long + " 1", raft.ErrNoRoom},
		{2000, "SET k v", raft.ErrNoRoom},
		{1200, "DEL " + long, nil},
		{1100, "DEL " + long, raft.ErrNoRoom},
		{1100, "DEL k", nil},
		{500, "DEL k", raft.ErrNoRoom},
		{500, "FLUSHALL", nil},
		{9000, "SET k " + strings.Repeat(long, 6), errAwaitsRoom},
	} {
		if _, err := leaderWith(t, test.freeKB<<10).roomFor(entryOf(test.line)); !errors.Is(err, test.want) {
			t.Errorf("%d KB, %.20q with %d bytes: %v", test.freeKB, test.line, len(test.line), err)
		}
	}
}

func TestALateFollowerDoesNotCountWithItsWindow(t *testing.T) {
	leader := leaderWith(t, 1<<20)
	last := leader.Core.Status().LastIndex
	for _, reply := range []raft.Message{{Type: raft.MsgHeartbeatReply}, {Type: raft.MsgAppendReply, Index: last}} {
		hear(leader, "n3", leader.Core.Status().Term, reply)
		if _, err := leader.roomFor(entryOf("SET k v")); (err == nil) != (reply.Index == last) {
			t.Errorf("%v: %v", reply.Type, err)
		}
	}
}

// No report comes between the writes of a burst.
func TestABurstLeavesTheBytesThatAreReservedForOtherWrites(t *testing.T) {
	name := strings.Repeat("k", 100<<10)
	for _, test := range []struct {
		freeKB                int64
		line                  string
		onFollower, onOwnDisk int
	}{
		{3100, "SET k " + name, 5, 0},
		{2600, "EXPIRE " + name + " 1", 5, 3},
		{1100, "DEL " + name, 5, 3},
	} {
		alone := newAlone(t)
		alone.Disk(reportOf(test.freeKB<<10, 8<<20))
		for m, want := range map[*Machine]int{leaderWith(t, test.freeKB<<10): test.onFollower, alone.Machine: test.onOwnDisk} {
			taken := 0
			for m.appendWrite(entryOf(test.line), m.Core.ID()) == nil {
				taken++
			}
			if flush := m.appendWrite(entryOf("FLUSHALL"), m.Core.ID()); taken != want || flush != nil {
				t.Errorf("%.10q with %d members: %d are taken, want %d; FLUSHALL: %v",
					test.line, len(m.Core.Members()), taken, want, flush)
			}
		}
	}
}

func TestAFollowerTakesNoEntryThatWouldFillItsDisk(t *testing.T) {
	data := entryOf("SET k " + strings.Repeat("v", 8<<20))
	entries := []raft.Entry{{Index: 12, Term: 2, Type: raft.EntryCommand, Data: data}}
	m := behindFollower()
	for _, step := range []struct {
		free    int64
		isTaken bool
	}{{10 << 20, false}, {13 << 20, true}} {
		m.Disk(reportOf(step.free, 128<<20))
		hear(m, "n2", 2, raft.Message{Type: raft.MsgAppend, LogIndex: 11, LogTerm: 1, Entries: entries})
		if isTaken := m.Core.LastIndex() > 11; isTaken != step.isTaken || m.hasNoRoom() == isTaken {
			t.Errorf("%+v: it takes the entry is %t, and has no room %t", step, isTaken, m.hasNoRoom())
		}
	}
}

func TestAFollowerTakesItsSnapshotBeforeEntriesThatWouldCrowdItOut(t *testing.T) {
	data := entryOf("SET k " + strings.Repeat("v", 8<<20))
	entries := []raft.Entry{{Index: 12, Term: 2, Type: raft.EntryCommand, Data: data}}
	for _, test := range []struct {
		free               int64
		hasFailed, isTaken bool
	}{{50 << 20, false, true}, {36 << 20, false, false}, {36 << 20, true, true}} {
		m := behindFollower()
		m.Disk(reportOf(test.free, 128<<20))
		m.handed, m.disk.handedBytes = 11, 20<<20
		m.snapshot.wanted, m.snapshot.failed, m.disk.isInCycle = false, test.hasFailed, false
		if isTaken := m.takesEntries(entries); isTaken != test.isTaken || m.snapshot.wanted == isTaken {
			t.Errorf("%+v: it takes them is %t, and wants a snapshot %t", test, isTaken, m.snapshot.wanted)
		}
	}
}

func TestTheRoomForOneCommandIsThatOfTheLeaderAndOfAMajority(t *testing.T) {
	for _, test := range []struct {
		ownMB, secondMB, thirdMB int64
		running                  []raft.NodeID
		wantMB                   int64
	}{
		{102, 1000, 1000, []raft.NodeID{"n2", "n3"}, 100},
		{1002, 30, 1000, []raft.NodeID{"n2", "n3"}, 1000},
		{1002, 30, 60, []raft.NodeID{"n2", "n3"}, 60},
		{1002, 30, 1000, []raft.NodeID{"n2"}, 30},
		{1002, 30, 60, nil, 1000},
	} {
		m := leaderOf(t, members(3))
		m.ticks += 100
		for _, id := range test.running {
			m.heard.set(id, m.ticks)
		}
		m.Disk(reportOf(test.ownMB<<20, 8<<20))
		for id, megabytes := range map[raft.NodeID]int64{"n2": test.secondMB, "n3": test.thirdMB} {
			m.disk.windows.set(id, logWindow{writeBytes: megabytes << 19, consumerBytes: megabytes << 20})
		}
		a := m.DiskAccount()
		if got := (min(a.spareBytes(), m.spareBytesOfFollowers()) + 1<<19) >> 20; got != test.wantMB {
			t.Errorf("%+v: %d MB", test, got)
		}
	}
}

func TestAFollowerDoesNotAskAtOnceForALongEntryThatItHasDropped(t *testing.T) {
	data := entryOf("SET k " + strings.Repeat("v", longEntryBytes))
	entries := []raft.Entry{{Index: 12, Term: 2, Type: raft.EntryCommand, Data: data}}
	for name, test := range map[string]struct {
		change    func(*Machine)
		term      uint64
		isRefused bool
	}{
		"it still has no room": {func(*Machine) {}, 2, false},
		"it has room":          {func(m *Machine) { m.Disk(reportOf(500<<20, 1<<30)) }, 2, true},
		"it is stuck":          {func(m *Machine) { m.UpMicros += stuckMs * 1000 }, 2, true},
		"a new leader asks":    {func(*Machine) {}, 3, true},
	} {
		m := behindFollower()
		m.Disk(reportOf(20<<20, 1<<30))
		hear(m, "n2", 2, raft.Message{Type: raft.MsgAppend, LogIndex: 11, LogTerm: 1, Entries: entries})
		test.change(m)
		question := raft.Message{Type: raft.MsgAppend, From: "n2", To: "n1", Term: test.term, LogIndex: 12, LogTerm: 2}
		member, _ := m.Core.Member("n2")
		question.Incarnation = member.Incarnation
		m.Receive(peer.Message{Message: question})
		isRefusal := func(s raft.Send) bool { return s.Msg.Reject }
		if isRefused := slices.ContainsFunc(m.Core.Flush().Sends, isRefusal); isRefused != test.isRefused {
			t.Errorf("%s: it refuses the question is %t", name, isRefused)
		}
	}
}
