package machine

import (
	"strconv"
	"strings"
	"testing"

	"redoubt/raft"
	"redoubt/replica/applier"
)

// large is a node whose full snapshot takes 80,000 bytes. Its snapshots end at once.
type large struct {
	*alone
	deltaBytes int64
	written    string // F for a full snapshot, d for a delta
}

func newLarge(t *testing.T) *large {
	n := &large{alone: newAlone(t), deltaBytes: 18_000}
	n.limits.SnapshotBytes, n.SnapshotFileBytes = 2000, 80_000
	n.applier.Hooks.Drop = func() {}
	n.applier.Hooks.Start = func(job applier.SnapshotJob) {
		if job.IsDelta {
			n.written += "d"
			n.DeltaDone(job.Run, job.Meta, n.deltaBytes)
		} else {
			n.written += "F"
			n.SnapshotDone(job.Run, job.Meta, true)
		}
	}
	n.write(1)
	n.RequestSnapshot()
	n.rest()
	return n
}

// write adds times 10,000 bytes to the log.
func (n *large) write(times int) {
	for range times {
		n.want("SET k "+strings.Repeat("v", 10_000), "+OK\r\n")
	}
}

func TestWhichSnapshotsAreDeltas(t *testing.T) {
	for name, test := range map[string]struct {
		prepare func(n *large)
		want    string
	}{
		"until they equal their base": {func(*large) {}, "FddddFddddF"},
		"large ones are rare":         {func(n *large) { n.deltaBytes = 80_000 }, "FdFd"},
		"none after a flush":          {func(n *large) { n.want("FLUSHALL", "+OK\r\n") }, "FFddddFd"},
		"none after a failure":        {func(n *large) { n.snapshot.failed = true }, "FFddddFd"},
	} {
		n := newLarge(t)
		test.prepare(n)
		n.write(19)
		if n.written != test.want {
			t.Errorf("%s: got %s, want %s", name, n.written, test.want)
		}
	}
}

func TestDeltasWriteNoMoreThanTheLog(t *testing.T) {
	for _, deltaBytes := range []int64{1000, 18_000, 50_000, 80_000} {
		n := newLarge(t)
		n.deltaBytes = deltaBytes
		n.write(100)
		if later := int64(len(n.written) - len("Fd")); later*deltaBytes > 100*10_000 {
			t.Errorf("deltas of %d bytes: %s", deltaBytes, n.written)
		}
	}
}

// A cleaning, a backup and a transfer need one, also if nothing was written since the delta.
func TestAFullSnapshotReplacesADeltaOfTheSameEntry(t *testing.T) {
	n := newLarge(t)
	n.want("SET a 1", "+OK\r\n")
	n.RequestQuickSnapshot()
	n.rest()
	n.sendSnapshots([]raft.NodeID{"n2"})
	if len(n.fx.SnapshotTo) > 0 {
		t.Error("the base travels without its delta")
	}
	n.rest()
	if s := n.Status(); n.written != "FdF" || s.FullSnapshotIndex != s.Applied {
		t.Errorf("%s, and the full one is of %d of %d entries", n.written, s.FullSnapshotIndex, s.Applied)
	}
}

func TestSnapshotIsDueByTheWorkOfTheLog(t *testing.T) {
	n := newLarge(t)
	n.want("EVAL for--[[]]i=1,(1e7)do--[[]]end 0", "$-1\r\n")
	if n.written != "F" {
		t.Errorf("a script that no replay repeats: %s", n.written)
	}
	n.AppliedTo(applier.Applied{Index: n.applied, WorkSteps: 1e7})
	n.rest()
	if n.written != "FF" {
		t.Error(n.written)
	}
}

func TestABackupHoldsItsPlaceInTheLog(t *testing.T) {
	for name, test := range map[string]struct {
		then   func(n *large)
		isHeld bool
	}{
		"while it reads":               {func(n *large) { n.UpMicros += (HoldMs - 1) * 1000 }, true},
		"beside another one":           {func(n *large) { n.HoldLog(2, n.handed, HoldMs) }, true},
		"until it has gone on":         {func(n *large) { n.HoldLog(1, n.handed, HoldMs) }, false},
		"not if it is silent":          {func(n *large) { n.UpMicros += HoldMs * 1000 }, false},
		"not if a snapshot lacks room": {func(n *large) { n.LacksRoomFor(raft.Message{}, false, 0) }, false},
		"not if the disk is short":     {func(n *large) { n.dropKeptLog() }, false},
	} {
		n := newLarge(t)
		place := n.handed
		n.HoldLog(1, place, HoldMs)
		n.write(100)
		test.then(n)
		n.compactLog()
		if first := n.Core.Status().FirstIndex; (first == place+1) != test.isHeld {
			t.Errorf("%s: the place is %d, and the log begins at %d", name, place, first)
		}
	}
}

// A follower does not know the places of the others. If it becomes the leader just after its snapshot, a member that
// lacks a few entries must not need all data.
func TestTheLogSinceTheSnapshotBeforeStaysIfTheDataAreLarge(t *testing.T) {
	for name, test := range map[string]struct {
		isAlone   bool
		dataBytes int
		isKept    bool
	}{
		"large data":    {false, 1_000_000, true},
		"small data":    {false, 1_000, false},
		"a single node": {true, 1_000_000, false},
	} {
		n := newLarge(t)
		n.want("SETRANGE data "+strconv.Itoa(test.dataBytes)+" x", ":"+strconv.Itoa(test.dataBytes+1)+"\r\n")
		n.RequestSnapshot()
		n.rest()
		before := n.snapshot.meta.Index
		n.write(1)
		if !test.isAlone {
			learner := raft.MemberChange{Kind: raft.AddLearner, ID: "n2", Addr: "a:1", PeerAddr: "a:2"}
			if _, err := n.Core.ChangeMembers(learner); err != nil {
				t.Fatal(err)
			}
			n.rest()
			n.limits.Tick, n.ticks = 10*millisecond, n.ticks+61_000 // it is silent, so it holds nothing itself
		}
		n.RequestSnapshot()
		n.rest()
		if first := n.Core.Status().FirstIndex; (first == before+1) != test.isKept {
			t.Errorf("%s: the snapshot before is of entry %d, and the log begins at %d", name, before, first)
		}
	}
}

func TestManyChangesOfMembersCompactTheLog(t *testing.T) {
	n := newLarge(t)
	n.limits.SnapshotBytes = 1 << 30
	n.HoldLog(1, n.handed, HoldMs)
	for i := range 200 {
		change := raft.MemberChange{Kind: raft.Readdress, ID: "n1", Addr: strings.Repeat("a", 100_000+i)}
		if _, err := n.Core.ChangeMembers(change); err != nil {
			t.Fatal(err)
		}
		n.rest()
		if status := n.Core.Status(); status.LastIndex-status.FirstIndex > maxOldConfigBytes/100_000+1 {
			t.Fatalf("the log has the entries %d to %d", status.FirstIndex, status.LastIndex)
		}
	}
	if len(n.written) > 20 {
		t.Errorf("too many snapshots: %s", n.written)
	}
}

func TestAReceiverHoldsItsPlaceUntilItHasCaughtUp(t *testing.T) {
	n := newLarge(t)
	n.limits.Tick = 10 * millisecond
	n.HoldLog(1, n.handed, HoldMs)
	n.write(100)
	for _, test := range []struct {
		peer        raft.PeerStatus
		silentTicks uint64
		holds       bool
	}{
		{raft.PeerStatus{State: raft.StateSnapshot, Active: true}, 0, true},
		{raft.PeerStatus{State: raft.StateProbe}, 6000, true},
		{raft.PeerStatus{State: raft.StateReplicate, Active: true, Match: 5}, 0, true},
		{raft.PeerStatus{State: raft.StateReplicate, Active: true, Match: n.handed}, 0, false},
		{raft.PeerStatus{State: raft.StateSnapshot}, 61_000, false},
	} {
		test.peer.ID, n.snapshot.receiving["n2"] = "n2", 2
		n.heard.set("n2", n.ticks)
		n.ticks += test.silentTicks
		n.forgetReceivers([]raft.PeerStatus{test.peer})
		if index, holds := n.placeOf(&test.peer); (holds && index < n.handed) != test.holds {
			t.Errorf("%+v", test)
		}
	}
}

func TestWritesAreThrottledForAMemberThatGainsTooSlowly(t *testing.T) {
	for name, test := range map[string]struct {
		perSecond, seconds uint64 // the leader applies 100 entries a second
		wantsPause         bool
	}{
		"it is hardly faster": {110, 10, true},
		"it is slower":        {90, 10, true},
		"it is much faster":   {200, 10, false},
		"it stands still":     {0, 10, false},
		"it has caught up":    {140, 300, false},
		"it never will":       {90, 700, false},
	} {
		n := newAlone(t)
		n.peers.set("n2", peerReport{unready: true})
		n.beginCatchUp("n2")
		applied := n.applied
		for second := range test.seconds {
			n.UpMicros, n.applied = n.UpMicros+1e6, 10_000+100*second
			n.heardApplied("n2", 1+test.perSecond*second)
		}
		n.applied = applied
		b := batchOf("SET k v")
		n.Submit(b)
		n.rest()
		isPaused := !b.Answered()
		n.UpMicros += throttlePauseMs * 1000
		n.rest()
		if isPaused != test.wantsPause || isPaused && !b.Answered() {
			t.Errorf("%s: paused %v, reply %q", name, isPaused, b.Reply)
		}
	}
}

// Each key is written once, so the set of changed keys grows as fast as it can. By the size of the log alone, a delta
// would be due after a quarter of the keys.
func TestADeltaComesBeforeTheSetOfChangedKeysIsLost(t *testing.T) {
	const keys = 4000
	for name, test := range map[string]struct {
		valueBytes int
		stretches  bool
		msPerWrite int64
		want       string
	}{
		"short values":                       {100, false, 0, "dddd"},
		"long values":                        {3000, false, 0, "dddd"},
		"the whole log would be slow":        {100, true, 10, "dddd"},
		"the whole log would be long":        {3000, true, 0, "dddd"},
		"the whole log would still be cheap": {100, true, 1, ""},
	} {
		n, value := newLarge(t), strings.Repeat("v", test.valueBytes)
		overwrite := func(keys int) {
			for first := 0; first < keys; first += 10 {
				command := "MSET"
				for key := first; key < first+10; key++ {
					command += " " + strconv.Itoa(key) + " " + value
				}
				n.ApplierBusyMs += test.msPerWrite
				n.want(command, "+OK\r\n")
			}
		}
		overwrite(keys)
		n.limits.SnapshotBytes, n.limits.StretchesLog = 110_000, test.stretches
		n.SnapshotFileBytes = int64(2 * keys * test.valueBytes)
		n.RequestSnapshot()
		n.rest()
		n.Disk(DiskReport{FreeBytes: 1 << 30})
		n.written = ""
		overwrite(keys / 2)
		if n.written != test.want {
			t.Errorf("%s: got %q, want %q", name, n.written, test.want)
		}
	}
}

// A state may be large although it has few keys. Each 32 deltas would cost a full snapshot of it.
func TestAFewChangesOfFewKeysMakeNoDeltaDue(t *testing.T) {
	n := newLarge(t)
	n.SnapshotFileBytes = 80_000_000
	for i := range 1000 {
		n.want("SET "+strconv.Itoa(i%100)+" v", "+OK\r\n")
	}
	if n.written != "F" {
		t.Error(n.written)
	}
}
