package machine

import (
	"slices"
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

func TestLimitOfRewritesFollowsTheRoom(t *testing.T) {
	var limit uint64
	for _, step := range []struct{ freeMB, limitMB int64 }{{900, 225}, {700, 225}, {1200, 225}, {600, 150}, {0, 1}, {120, 30}} {
		a := DiskAccount{FreeBytes: step.freeMB << 20}
		limit = rewriteLimit(a.spareBytes(), limit)
		if int64(limit) != step.limitMB<<20 {
			t.Errorf("%+v: %d bytes", step, limit)
		}
	}
}

func TestLimitOnDiskStaysAheadOfTheDataWhileThereIsRoom(t *testing.T) {
	var limit uint64
	for _, step := range []struct{ roomKB, dataKB, limitKB uint64 }{
		{400_000, 50_000, 150_000}, {380_000, 70_000, 150_000}, {300_000, 150_000, 225_000}, // the data grow
		{40_000, 150_000, 160_000},                                          // another program takes room
		{0, 150_000, 151_024}, {0, 149_900, 151_024}, {0, 100_000, 101_024}, // deletions
		{0, 101_000, 101_024}, {0, 103_000, 101_024}, {8000, 103_000, 105_000}, // consumers, and then room
	} {
		limit = growthLimit(int64(step.roomKB<<10), memoryLimit{limit, step.dataKB << 10})
		if (limit+512)>>10 != step.limitKB {
			t.Errorf("%+v: %d bytes", step, limit)
		}
	}
}

func TestLimitOnDiskCountsOnlyMembersThatAnswer(t *testing.T) {
	for _, isThirdUp := range []bool{true, false} {
		m := leaderOf(t, members(3))
		_, term := m.Core.Leader()
		m.Disk(reportOf(100<<30, 128<<20))
		m.ticks += 1000
		reply := peer.Message{Message: raft.Message{Type: raft.MsgHeartbeatReply}}
		if isThirdUp {
			deliver(m, "n3", term, reply)
		}
		reply.MaxOnDisk = 20 << 20
		deliver(m, "n2", term, reply)
		m.memory.data = memoryLimit{inForce: 1 << 30, used: 100 << 20}
		if limit := m.limitOnDisk(); (limit == 0) != isThirdUp {
			t.Errorf("the third member is up: %t; the limit is %d", isThirdUp, limit)
		}
	}
}

func TestTheDiskAlsoBoundsAMaxmemoryOfConfigSet(t *testing.T) {
	for value, isBounded := range map[string]bool{"auto": false, "50mb": false, "10gb": true, "0": true} {
		n := newAlone(t)
		n.Disk(reportOf(400<<20, 128<<20))
		n.want("REDOUBT SET maxmemory "+value, "+OK\r\n")
		n.memory.data.inForce = 100 << 20
		if limit := n.limitOnDisk(); (limit > 0) != isBounded {
			t.Errorf("maxmemory %s: the limit is %d", value, limit)
		}
	}
}

func TestANewLeaderWritesTheLimitOfAShortDiskBeforeTheFirstWrite(t *testing.T) {
	n := newAlone(t)
	n.Disk(reportOf(400<<20, 128<<20))
	n.memory.pinned.inForce, n.memory.data = 1<<30, memoryLimit{inForce: 1 << 30, used: 100 << 20}
	rewrite := fsm.MaxRewriteEntry(int64(rewriteLimit(n.spareBytesOfMajority(), 0)))
	n.staging.bytes = loggedBytes(rewrite) // it takes room too
	onDisk := fsm.MaxOnDiskEntry(int64(n.limitOnDisk()))
	n.staging.bytes = 0
	want := []string{string(rewrite), string(onDisk), string(entryOf("SET a 1")), string(entryOf("SET b 2"))}
	for _, line := range []string{"SET a 1", "SET b 2"} {
		if err := n.appendWrite(entryOf(line), n.Core.ID()); err != nil {
			t.Fatal(err)
		}
	}
	if got := takeStaged(n.Machine); !slices.Equal(got, want) {
		t.Errorf("the log has %q, want %q", got, want)
	}
}

func TestACommandAndItsUndoFitUnlessACleaningComesFirst(t *testing.T) {
	const roomBytes = 900 << 20
	for inForce := uint64(0); inForce < roomBytes; inForce += 10 << 20 {
		clean := DiskAccount{FreeBytes: roomBytes}
		entryBytes := 2 * int64(rewriteLimit(clean.spareBytes(), inForce))
		for garbageBytes := int64(0); garbageBytes < roomBytes; garbageBytes += 10 << 20 {
			a := DiskAccount{FreeBytes: roomBytes - garbageBytes}
			if fits := entryBytes <= a.FreeBytes; fits == a.NeedsCleaning(entryBytes, garbageBytes) {
				t.Fatalf("an entry of %d bytes beside %d of garbage: fits and waits are both %t", entryBytes, garbageBytes, fits)
			}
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
