package machine

import (
	"math"
	"strings"
	"testing"

	"redoubt/fsm"
	"redoubt/raft"
	"redoubt/replica/peer"
)

func TestOwnLimitFollowsLastingChangesOfTheDisk(t *testing.T) {
	m := machineOf(raft.State{Snapshot: raft.SnapshotMeta{Config: members(1)}})
	m.limits.MaxMemoryBytes, m.limits.FollowsDisk = 400, true
	for _, step := range []struct {
		why                   string
		free, files, forMs    int64
		want, wantOfTheVolume uint64
	}{
		{"an empty volume", 1200, 0, 0, 400, 400},
		{"own files", 600, 600, 9000, 400, 400},
		{"others for a moment", 300, 0, 1000, 400, 400},
		{"they have left", 1200, 0, 0, 400, 400},
		{"others stay", 650, 0, 2000, 200, 400},
		{"a small change", 630, 0, 9000, 200, 400},
		{"nothing is left", 0, 0, 2000, 15, 400},
		{"a larger volume", 3000, 0, 2000, 1000, 1000},
	} {
		report := reportOf(step.free, 120)
		report.LogBytes, report.AllSnapshotsBytes = step.files/5, step.files/5
		report.ValueBytes, report.HeldBytes, report.FeedBytes = step.files/5, step.files/5, step.files/5
		for end := m.upMs() + step.forMs; m.upMs() <= end; m.UpMicros += 500_000 {
			m.Disk(report)
		}
		if m.maxDataBytes() != step.want || m.limits.MaxMemoryBytes != step.wantOfTheVolume {
			t.Errorf("%+v: %d and %d", step, m.maxDataBytes(), m.limits.MaxMemoryBytes)
		}
	}
}

func TestLimitLeavesRoomForDumps(t *testing.T) {
	for dumps, want := range map[Dumps]int64{
		{}:                     630,
		{Count: 1}:             450,
		{Count: 1, Bytes: 450}: 450,
		{Count: 1, Bytes: 450, WritingBytes: 400}: 450,
		{Count: 2, Bytes: 350}:                    350,
		{Count: 1, Bytes: 1000}:                   230, // the data were larger once
	} {
		a := DiskAccount{FreeBytes: 1700 - dumps.Bytes - dumps.WritingBytes, MinFreeBytes: 100, Dumps: dumps}
		if got := a.dataLimit(a.ownBytes()); got != want {
			t.Errorf("%+v: %d, want %d", dumps, got, want)
		}
	}
}

func TestLimitFallsUntilTheNextSnapshotFits(t *testing.T) {
	m := machineOf(raft.State{Snapshot: raft.SnapshotMeta{Config: members(1)}})
	m.limits.MaxMemoryBytes, m.limits.FollowsDisk = 1000, true
	m.memory.data.used, m.snapshot.failed = 1000, true
	report := reportOf(280, 320)
	report.LogBytes, report.AllSnapshotsBytes = 1700, 1000
	for ; m.upMs() < 3*steadyMs; m.UpMicros += 500_000 {
		m.Disk(report)
	}
	m.memory.data.used = m.maxDataBytes()
	if a := m.DiskAccount(); a.spareBytes() < 0 || a.DataBytes < 100 {
		t.Errorf("with data at the limit: %+v", a)
	}
}

func TestOnlyShortDisksOfAMajorityLowerTheLimit(t *testing.T) {
	for name, test := range map[string]struct {
		own, n2, n3 uint64
		used        uint64
		evicts      bool
		want        []byte
	}{
		"the leader is short":      {10, 2000, 2000, 900, true, nil},
		"a follower is short":      {2000, 950, 2000, 100, false, nil},
		"the others have no limit": {10, 0, 0, 900, true, nil},
		"a cache":                  {2000, 10, 500, 900, true, fsm.MaxMemoryOfDisksEntry(500)},
		"data that must stay":      {2000, 10, 500, 900, false, nil},
		"data that are still few":  {500, 10, 2000, 100, false, fsm.MaxMemoryEntry(500)},
	} {
		m := machineOf(raft.State{Snapshot: raft.SnapshotMeta{Config: members(3)}})
		lead(t, m)
		_, term := m.Core.Leader()
		for id, limit := range map[raft.NodeID]uint64{"n2": test.n2, "n3": test.n3} {
			reply := raft.Message{Type: raft.MsgHeartbeatReply}
			deliver(m, id, term, peer.Message{Message: reply, MaxMemory: 1000, MaxOnDisk: limit})
		}
		m.limits.MaxMemoryBytes, m.disk.limit.bytes = 1000, test.own
		m.applied, m.memory.data, m.memory.evicts = 1000, memoryLimit{1000, test.used}, test.evicts
		m.tickMemory()
		if got := strings.Join(takeStaged(m), ""); got != string(test.want) {
			t.Errorf("%s: the entry is %q, want %q", name, got, test.want)
		}
	}
}

// Otherwise a cache would evict keys because of a slow reader.
func TestFilesThatReadersHoldDoNotLowerTheLimit(t *testing.T) {
	free := DiskAccount{FreeBytes: 1000}
	for _, held := range []DiskAccount{{FreeBytes: 100, HeldBytes: 900}, {FreeBytes: 100, ClosingBytes: 900}} {
		if held.ownBytes() != free.ownBytes() {
			t.Errorf("%+v: the node has %d bytes", held, held.ownBytes())
		}
	}
}

func TestTheExpiryOfFieldsPausesWhileAMajorityTakesNoDeletionsOfItems(t *testing.T) {
	closed := logWindow{deletionBytes: 1 << 20, isDiskFull: true}
	for name, test := range map[string]struct {
		n2, n3   logWindow
		isPaused bool
		want     []byte
	}{
		"one is short":  {closed, openWindow, false, nil},
		"two are short": {closed, closed, false, fsm.FieldExpiryPauseEntry(1)},
		"it is paused":  {closed, closed, true, nil},
		"room is back":  {closed, openWindow, true, fsm.FieldExpiryPauseEntry(0)},
	} {
		m := leaderOf(t, members(3))
		_, term := m.Core.Leader()
		for id, window := range map[raft.NodeID]logWindow{"n2": test.n2, "n3": test.n3} {
			deliver(m, id, term, peer.Message{Message: raft.Message{Type: raft.MsgHeartbeatReply}})
			m.disk.windows.set(id, window)
		}
		rest(m)
		m.memory.pinned.inForce, m.memory.isExpiryPaused = 1<<30, test.isPaused
		m.writeExpiryPause()
		if got := strings.Join(takeStaged(m), ""); got != string(test.want) {
			t.Errorf("%s: the entry is %q, want %q", name, got, test.want)
		}
	}
}

func TestTheRoomOfAnEntryCountsOnlyMembersThatAnswer(t *testing.T) {
	for _, isThirdUp := range []bool{true, false} {
		m := leaderOf(t, members(3))
		_, term := m.Core.Leader()
		m.ticks += 1000
		reply := peer.Message{Message: raft.Message{Type: raft.MsgHeartbeatReply}}
		if isThirdUp {
			deliver(m, "n3", term, reply)
		}
		reply.Windows = [...]uint64{10 << 20, 20 << 20, 20 << 20, 20 << 20}
		deliver(m, "n2", term, reply)
		if bytes := m.spareBytesOfFollowers(); (bytes > 20<<20) != isThirdUp {
			t.Errorf("the third member is up: %t; the followers have %d bytes", isThirdUp, bytes)
		}
	}
}

func TestAnEntryAndItsUndoFitIntoTheShorterDisk(t *testing.T) {
	for freeBytes := int64(10 << 20); freeBytes < 900<<20; freeBytes += 10 << 20 {
		for _, ofMajority := range []int64{freeBytes / 2, math.MaxInt64} {
			a := DiskAccount{FreeBytes: freeBytes, MinFreeBytes: 16 << 20}
			room, spareBytes := a.RoomForEntry(ofMajority), min(a.spareBytes(), ofMajority)
			if room.WriteBytes < minWriteBytes || 3*room.WriteBytes > spareBytes || room.GrowthBytes >= room.WriteBytes {
				t.Errorf("with %d spare bytes an entry gets %+v", spareBytes, room)
			}
		}
	}
	full := DiskAccount{FreeBytes: 1 << 20, MinFreeBytes: 16 << 20}
	if room := full.RoomForEntry(math.MaxInt64); room != (fsm.DiskRoom{WriteBytes: minWriteBytes}) {
		t.Errorf("on a full disk an entry gets %+v", room)
	}
}

func TestACleaningComesFirstIfGarbageHasHalfOfTheRoom(t *testing.T) {
	const roomBytes = 900 << 20
	for garbageBytes := int64(0); garbageBytes < roomBytes; garbageBytes += 10 << 20 {
		a := DiskAccount{FreeBytes: roomBytes - garbageBytes}
		if waits := a.NeedsCleaning(garbageBytes); waits != (garbageBytes > roomBytes/2) {
			t.Errorf("with %d bytes of garbage the entry waits: %t", garbageBytes, waits)
		}
	}
}
