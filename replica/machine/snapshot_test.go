package machine

import (
	"fmt"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"testing"

	"redoubt/fsm"
	"redoubt/internal/heap"
	"redoubt/internal/slow"
	"redoubt/raft"
	"redoubt/replica/applier"
	"redoubt/replica/batch"
)

// snapshotIn returns the snapshot that is to be made, and the number of its attempt.
func snapshotIn(fx Effects) (meta *raft.SnapshotMeta, run uint64) {
	for _, item := range fx.Apply {
		if it, ok := item.(applier.BeginSnapshot); ok {
			return &it.Meta, it.Run
		}
	}
	return nil, 0
}

// A snapshot contains the configuration that is in force at its index. The log may already have a
// later one, which can still be truncated.
func TestSnapshotHasTheConfigurationAtItsIndex(t *testing.T) {
	later := members(3)
	later.Members[2].Role = raft.Learner
	m := machineOf(raft.State{
		HardState: raft.HardState{Term: 2, Commit: 11},
		Snapshot:  raft.SnapshotMeta{Index: 10, Term: 1, Config: members(3)},
		Entries: []raft.Entry{
			{Index: 11, Term: 2, Type: raft.EntryCommand, Data: fsm.AppendEntry(nil, nil)},
			{Index: 12, Term: 2, Type: raft.EntryConfig, Data: later.Append(nil)},
		},
	})
	for _, want := range []struct {
		index  uint64
		config raft.Configuration
	}{{11, members(3)}, {12, later}} {
		hear(m, "n2", 2, raft.Message{Type: raft.MsgHeartbeat, Commit: want.index, LogTerm: 2})
		rest(m)
		m.snapshot.wanted = true
		meta, run := snapshotIn(rest(m))
		if meta == nil || meta.Index != want.index || !reflect.DeepEqual(meta.Config, want.config) {
			t.Fatalf("the snapshot at %d is of %+v", want.index, meta)
		}
		m.SnapshotDone(run, *meta, true)
	}
}

// A snapshot is being written when another one is installed. The end of the first then says nothing
// about the newest snapshot.
func TestEndOfAnOvertakenSnapshotIsIgnored(t *testing.T) {
	m := machineOf(raft.State{
		HardState: raft.HardState{Term: 1, Commit: 11},
		Snapshot:  raft.SnapshotMeta{Index: 10, Term: 1, Config: members(3)},
		Entries:   []raft.Entry{{Index: 11, Term: 1, Type: raft.EntryNoOp}},
	})
	rest(m)
	m.snapshot.wanted = true
	old, oldRun := snapshotIn(rest(m))
	if old == nil || old.Index != 11 {
		t.Fatalf("the first snapshot is %+v", old)
	}
	hear(m, "n2", 1, raft.Message{Type: raft.MsgSnapshot, Snapshot: &raft.SnapshotMeta{Index: 20, Term: 1, Config: members(3)}})
	rest(m)
	hear(m, "n2", 1, raft.Message{
		Type: raft.MsgAppend, LogIndex: 20, LogTerm: 1, Commit: 21, Entries: []raft.Entry{{Index: 21, Term: 1, Type: raft.EntryNoOp}},
	})
	rest(m)
	m.snapshot.wanted = true
	next, nextRun := snapshotIn(rest(m))
	if next == nil || next.Index != 21 {
		t.Fatalf("the snapshot after the installed one is %+v", next)
	}

	m.SnapshotDone(oldRun, *old, true)
	if got := m.snapshot.meta.Index; got != 20 {
		t.Errorf("the newest snapshot is that of %d, want 20", got)
	}
	m.snapshot.wanted = true
	if another, _ := snapshotIn(rest(m)); another != nil {
		t.Errorf("a snapshot at %d begins while one is running", another.Index)
	}
	m.SnapshotDone(nextRun, *next, true)
	if got := m.snapshot.meta.Index; got != 21 {
		t.Errorf("the newest snapshot is that of %d, want 21", got)
	}
}

// The larger the last snapshot, the longer the log may grow before the next one.
func TestSnapshotIsDueByTheSizeOfTheLog(t *testing.T) {
	for fileBytes, due := range map[int64]int{0: 2000, 1500: 2000, 5000: 5000} {
		m := newAlone(t)
		m.applier.Hooks.Start = func(applier.SnapshotJob) {}
		m.limits.SnapshotBytes, m.SnapshotFileBytes = 2000, fileBytes
		written := 0
		for begun := false; !begun; {
			m.want("SET a "+strings.Repeat("x", 100), "+OK\r\n")
			written = m.Core.LogBytesAfter(0)
			begun = m.snapshot.running
		}
		if written <= due || written > due+400 {
			t.Errorf("after a snapshot of %d bytes the next one is made after %d, want %d", fileBytes, written, due)
		}
	}
}

// The end of a transfer that was replaced by a newer one does not end the newer one.
func TestEndOfAReplacedTransferIsIgnored(t *testing.T) {
	snapshot := raft.SnapshotMeta{Index: 10, Term: 1, Config: members(3)}
	m := machineOf(raft.State{HardState: raft.HardState{Term: 1, Commit: 10}, Snapshot: snapshot})
	// n2 accepts n1 as leader, but its log is empty.
	var sends []SnapshotSend
	for i := 0; i < 100 && len(sends) == 0; i++ {
		sends = tick(m)
	}
	if len(sends) != 1 || sends[0].To != "n2" {
		t.Fatalf("n2 is to be sent %v, want one snapshot", sends)
	}
	state := func() string {
		for _, p := range m.Core.Status().Peers {
			if p.ID == "n2" {
				return p.State
			}
		}
		t.Fatal("n1 does not lead")
		return ""
	}
	m.sendSnapshots([]raft.NodeID{"n2"})
	newer := m.Flush().SnapshotTo[0]
	m.SnapshotSent("n2", sends[0].Run, false)
	if state() != raft.StateSnapshot {
		t.Error("the end of the replaced transfer was taken for that of the newer one")
	}
	m.SnapshotSent("n2", newer.Run, false)
	if state() == raft.StateSnapshot {
		t.Error("the end of the newer transfer was not heard")
	}
}

func TestAgeOfASnapshotIgnoresTheWallClock(t *testing.T) {
	m := newAlone(t)
	m.limits.SnapshotAgeMs = 1000
	m.want("SET a 1", "+OK\r\n")
	m.NowMs += 1_000_000 // the wall clock is set
	if meta, _ := snapshotIn(turns(m.Machine)); meta != nil {
		t.Error("the wall clock made a snapshot due")
	}
	m.UpMicros += 1_000_000
	if meta, _ := snapshotIn(turns(m.Machine)); meta == nil {
		t.Error("a second made no snapshot due")
	}
}

func TestBatchesOutwaitAnApplierThatASnapshotSlowsDown(t *testing.T) {
	for name, test := range map[string]struct {
		hasSnapshot, isStuck bool
		waitMs               int64
		isServed             bool
	}{
		"during a snapshot":  {hasSnapshot: true, waitMs: 20_000, isServed: true},
		"not without end":    {hasSnapshot: true, waitMs: 40_000},
		"not on a full disk": {hasSnapshot: true, isStuck: true, waitMs: 2000},
		"not at other times": {waitMs: 2000},
	} {
		m := newPlayer(t)
		m.snapshot.running = test.hasSnapshot
		if test.isStuck {
			m.Raise(Problem{Name: ProblemNoRoomForValues})
		}
		var batches []*batch.Batch
		var queued []applier.Item
		long := slices.Repeat([]string{"SET k " + strings.Repeat("x", 50<<10)}, 30)
		for _, line := range append(long, "SET k v", "GET k") { // the applier gets only the first MB
			batches = append(batches, batchOf(line))
			m.Submit(batches[len(batches)-1])
			for range 2 {
				queued = append(queued, slices.DeleteFunc(turns(m.Machine).Apply, m.executeElsewhere)...)
			}
		}
		for ms := int64(0); ms < test.waitMs+500; ms += 50 {
			m.snapshot.running = test.hasSnapshot && ms < test.waitMs
			m.UpMicros += 50_000
			m.Tick()
		}
		if err := m.applier.Round(queued); err != nil {
			t.Fatal(err)
		}
		m.rest()
		for _, b := range batches[len(long):] {
			if !b.Answered() || (b.Reply[0] != '-') != test.isServed {
				t.Errorf("%s: the reply is %q", name, b.Reply)
			}
		}
	}
}

func TestAMemberGetsNoSnapshotOfDeletedData(t *testing.T) {
	for name, test := range map[string]struct {
		fileBytes         int64
		hasFailed, isSent bool
	}{
		"few data have gone":       {1 << 20, false, true},
		"most data have gone":      {100 << 20, false, false},
		"no newer one is possible": {100 << 20, true, true},
	} {
		n := newLarge(t)
		n.want("FLUSHALL", "+OK\r\n")
		n.SnapshotFileBytes, n.snapshot.failed = test.fileBytes, test.hasFailed
		n.sendSnapshots([]raft.NodeID{"n2"})
		if isSent := len(n.fx.SnapshotTo) > 0; isSent != test.isSent || n.snapshot.wanted == isSent {
			t.Errorf("%s: sent %v, a newer one is wanted %v", name, isSent, n.snapshot.wanted)
		}
	}
}

func TestAFailedTransferGetsFilesWithLessGarbage(t *testing.T) {
	for name, test := range map[string]struct {
		valueBytes               int64
		isSent, isCleaning, want bool
	}{
		"little garbage":        {valueBytes: 1 << 20},
		"much garbage":          {valueBytes: 100 << 20, want: true},
		"the member has had it": {valueBytes: 100 << 20, isSent: true},
		"a cleaning runs":       {valueBytes: 100 << 20, isCleaning: true},
	} {
		n := newLarge(t)
		n.want("FLUSHALL", "+OK\r\n")
		n.disk.report.ValueBytes, n.disk.isInCycle = test.valueBytes, test.isCleaning
		n.sendSnapshots([]raft.NodeID{"n2"})
		n.SnapshotSent("n2", n.snapshot.sends, test.isSent)
		if n.snapshot.wanted != test.want {
			t.Errorf("%s: a newer snapshot is wanted %v", name, n.snapshot.wanted)
		}
	}
}

func TestKeysHaveShrunkUntilTheNextFullSnapshot(t *testing.T) {
	slow.Test(t)
	n := newLarge(t)
	n.limits.SnapshotBytes = 1 << 30
	n.want("EVAL for--[[]]i=1,2e4--[[]]do(redis).call('set',('k'):rep(900)..i,1)end 0", "$-1\r\n")
	before := n.hasShrunk()
	n.want("FLUSHALL", "+OK\r\n")
	flushed := n.hasShrunk()
	n.RequestSnapshot()
	n.rest()
	if before || !flushed || n.hasShrunk() {
		t.Errorf("it is %v at first, %v after the flush, and %v after the snapshot", before, flushed, n.hasShrunk())
	}
}

func TestAnEndedViewKeepsNoKeysWhileItsItemWaits(t *testing.T) {
	const dataBytes = 20 << 20
	n := newAlone(t)
	for i := range dataBytes >> 20 {
		n.want(fmt.Sprintf("EVAL redis.call('set',%d,('v'):rep(2^20)) 0", i), "$-1\r\n")
	}
	runtime.GC()
	before, _ := heap.Live()
	item := applier.EndView(n.applier.Store().View())
	n.applier.Store().DropKeys()
	runtime.GC()
	if after, _ := heap.Live(); before-after < dataBytes/2 {
		t.Errorf("the heap goes from %d to %d MB", before>>20, after>>20)
	}
	runtime.KeepAlive([]any{n, item})
}

// Each write adds 10,000 bytes to the log. By its size alone, a snapshot is due after the fifth one.
func TestASnapshotWaitsWhileTheLogTakesLittleTimeAndRoom(t *testing.T) {
	const roomy = 1 << 30
	for name, test := range map[string]struct {
		stretches             bool
		msPerWrite, freeBytes int64
		wantWrites            int
	}{
		"the operator has set the size": {false, 1, roomy, 5},
		"the disk is not measured":      {true, 1, 0, 5},
		"slow writes":                   {true, 1000, roomy, 5},
		"a replay would take 2 s":       {true, 100, roomy, 20},
		"quick writes":                  {true, 1, roomy, 40},
		"a sixteenth of the room":       {true, 1, 1_900_000, 11},
		"a small disk":                  {true, 1, 500_000, 5},
	} {
		n := newLarge(t)
		n.limits.SnapshotBytes, n.limits.StretchesLog, n.SnapshotFileBytes = 50_000, test.stretches, 10_000
		for _, want := range []string{"FF", "FFF"} { // each snapshot begins the count again
			if test.freeBytes > 0 {
				n.Disk(DiskReport{FreeBytes: test.freeBytes, WriteSeq: n.persisted})
			}
			writes := 0
			for ; n.written != want && writes < 100; writes++ {
				n.ApplierBusyMs += test.msPerWrite
				n.write(1)
			}
			if writes != test.wantWrites {
				t.Errorf("%s: %s after %d writes, want %d", name, want, writes, test.wantWrites)
			}
		}
	}
}
