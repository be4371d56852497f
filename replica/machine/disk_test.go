package machine

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"

	"redoubt/internal/slow"
	"redoubt/raft"
	"redoubt/replica/applier"
	"redoubt/replica/batch"
	"redoubt/replica/peer"
	"redoubt/resp"
)

func reportOf(freeBytes, minFreeBytes int64) DiskReport {
	return DiskReport{DiskAccount: DiskAccount{FreeBytes: freeBytes, MinFreeBytes: minFreeBytes}}
}

func TestFollowerForwardsWritesWhileItsLogHasRoom(t *testing.T) {
	for _, test := range []struct {
		free, ballast, minFree int64
		reply                  string
	}{
		{100 << 20, 0, 100 << 30, ""},
		{0, 16 << 20, 128 << 20, ""},
		{1 << 20, 0, 128 << 20, "-" + resp.ErrMisconfHere + "\r\n"},
	} {
		f, b := newTimedFollower(), batchOf("SET k 1")
		f.run(100)
		report := reportOf(test.free, test.minFree)
		report.BallastBytes = test.ballast
		f.Disk(report)
		f.Submit(b)
		f.run(10)
		if string(b.Reply) != test.reply || b.Proposal.IsSent != (test.reply == "") || f.Ready() {
			t.Errorf("%+v: reply %q, forwarded %v, ready %v", test, b.Reply, b.Proposal.IsSent, f.Ready())
		}
	}
}

func TestOnlyWritesThatFreeRoomGoOnWhileTheDiskIsAlmostFull(t *testing.T) {
	long := strings.Repeat("k", 2<<20)
	for _, test := range []struct {
		free    int64
		lines   []string
		isTaken bool
	}{
		{20 << 20, []string{"DEL k"}, true},
		{20 << 20, []string{"GET k", "XTRIM s MAXLEN 0", "FLUSHALL"}, true},
		{20 << 20, []string{"DEL k", "SET k 1"}, false},
		{20 << 20, []string{"LMOVE a b LEFT LEFT"}, false},
		{40 << 20, []string{"LMOVE a b LEFT LEFT", "XACK s g 1-1", "EXPIRE k 1"}, true},
		{40 << 20, []string{"SET k 1"}, false},
		{40 << 20, []string{"DEL " + long}, true},
		{33 << 20, []string{"DEL " + long}, false},
		{40 << 20, []string{"PUBLISH c " + long}, false},
		{20 << 20, []string{"REDOUBT SET maxmemory 1mb maxmemory-policy allkeys-lru"}, true},
		{1 << 20, []string{"DEL k"}, false},
		{2 << 20, []string{"FLUSHALL"}, true},
		{2 << 20, []string{"FLUSHALL", "DEL k"}, false},
		{1 << 20, []string{"FLUSHALL"}, false},
	} {
		n, b := newAlone(t), batchOf(test.lines...)
		n.Disk(reportOf(test.free, 128<<20))
		n.Submit(b)
		n.Flush()
		if b.Proposal.IsSent != test.isTaken || (b.Refusal == resp.ErrMisconf) == test.isTaken {
			t.Errorf("%d bytes, %.20q: reply %q, proposed %v", test.free, test.lines, b.Reply, b.Proposal.IsSent)
		}
	}
}

// No other program uses this disk. So a snapshot must always fit, whatever clients delete in vain.
func TestUselessDeletionsLeaveRoomForTheNextSnapshot(t *testing.T) {
	slow.Test(t)
	const dataBytes, minFreeBytes = 80 << 20, 22 << 20
	for _, spareMB := range []int64{1, 4, 10, 40} {
		for _, nameBytes := range []int{100 << 10, maxDeletionBytes - 100, 3 << 20, 45 << 20} {
			n, report := aloneWith(t, 1<<30), reportOf(0, minFreeBytes)
			report.FreeBytes = dataBytes + report.lastBytes() + spareMB<<20
			n.memory.data.used = dataBytes
			n.Disk(report)
			n.snapshot.wanted = false
			entry, taken := entryOf("DEL "+strings.Repeat("k", nameBytes)), 0
			for n.appendWrite(entry, n.Core.ID()) == nil { // the log measures at once, and nothing is applied
				taken++
				report.FreeBytes -= loggedBytes(entry)
				takeStaged(n.Machine)
				_, _ = n.Core.Propose(entry)
				n.Disk(report)
				n.snapshot.wanted = false
			}
			if leftBytes := report.FreeBytes - dataBytes; leftBytes < report.lastBytes()/2 {
				t.Errorf("%d MB to spare: %d names of %d bytes leave %d bytes", spareMB, taken, nameBytes, leftBytes)
			}
			if taken == 0 && nameBytes < maxDeletionBytes {
				t.Errorf("%d MB to spare: no name of %d bytes is deleted", spareMB, nameBytes)
			}
		}
	}
}

func TestDeletionsLeaveRoomDuringTheWholeCycle(t *testing.T) {
	for _, test := range []struct {
		spareMB, unmeasuredMB int64 // at the beginning
		isWritten             bool
	}{{-2, 0, false}, {2, 10, false}, {2, 10, true}, {-20, 0, true}} {
		n, report := newAlone(t), reportOf(0, 22<<20)
		n.memory.data.used = 80 << 20
		report.FreeBytes = 80<<20 + report.lastBytes() + test.spareMB<<20
		n.Disk(report)
		n.disk.unmeasuredBytes = test.unmeasuredMB << 20
		n.beginSnapshot(false)
		n.snapshot.running = !test.isWritten
		if _, err := n.roomFor(entryOf("DEL missing")); !errors.Is(err, errAwaitsRoom) {
			t.Errorf("%+v: %v", test, err)
		}
	}
}

func TestDeletionsGoOnAfterTheSnapshotThatTheyAwait(t *testing.T) {
	n, report := newAlone(t), reportOf(0, 22<<20)
	var begun []applier.BeginSnapshot
	n.applier.Hooks.Start = func(job applier.SnapshotJob) { begun = append(begun, job.BeginSnapshot) }
	n.applier.Hooks.Drop = func() {}
	report.FreeBytes = report.lastBytes() + 6<<20
	for range 20 {
		b := batchOf("DEL " + strings.Repeat("k", 900<<10))
		n.Submit(b)
		for round := 0; !b.Answered(); round++ {
			if round == 10 {
				t.Fatalf("the deletion still waits: %+v", n.DiskAccount())
			}
			n.rest()
			for _, job := range begun {
				n.SnapshotDone(job.Run, job.Meta, true)
			}
			begun, report.WriteSeq = nil, n.persisted
			n.rest()
			n.Disk(report)
			n.pass(10)
		}
		if string(b.Reply) != ":0\r\n" {
			t.Fatalf("the deletion gets %q", b.Reply)
		}
	}
}

func TestUselessDeletionsLeaveRoomForWhatFLUSHALLKeeps(t *testing.T) {
	for keptBytes, isTaken := range map[int64]bool{1 << 20: true, 10 << 20: false} {
		n := newAlone(t)
		n.Disk(reportOf(40<<20, 128<<20))
		n.snapshot.failed, n.disk.handedBytes, n.disk.keptBytes = true, 20<<20, keptBytes
		if _, err := n.roomFor(entryOf("DEL missing")); (err == nil) != isTaken {
			t.Errorf("%d bytes are kept: %v", keptBytes, err)
		}
	}
}

func TestWithoutASnapshotRewrittenPagesLeaveRoomForTheDeletionOfKeys(t *testing.T) {
	for _, test := range []struct {
		spilledMB, coldMB int64 // since snapshots fail
		line              string
		isTaken           bool
	}{
		{10, 0, "SREM s m", true},
		{30, 0, "SREM s m", false},
		{30, 0, "LMOVE a b LEFT LEFT", false},
		{30, 20, "SREM s m", true}, // most of it was in memory before
		{30, 0, "DEL s", true},
		{30, 0, "REDOUBT SET maxmemory 1mb", true},
	} {
		n, report := newAlone(t), reportOf(40<<20, 128<<20)
		n.memory.data.used = 200 << 20
		n.Disk(report)
		n.beginCycle()
		n.snapshot.failed, n.disk.coldBytes, report.SpilledBytes = true, test.coldMB<<20, test.spilledMB<<20
		n.Disk(report)
		if _, err := n.roomFor(entryOf(test.line)); (err == nil) != test.isTaken {
			t.Errorf("%+v: %v", test, err)
		}
		leader, msg := leaderWith(t, 1<<30), peer.Message{}
		n.reportWindow(&msg)
		msg.Type = raft.MsgAppendReply
		for _, msg.From = range []raft.NodeID{"n2", "n3"} {
			leader.heardWindow(&msg)
		}
		if _, err := leader.roomFor(entryOf(test.line)); (err == nil) != test.isTaken {
			t.Errorf("%+v, on the leader of such followers: %v", test, err)
		}
	}
}

// The first snapshot fails in the middle of a replay, which adds data and writes cold pages again.
func TestAfterARestartWithoutRoomOnlyDeletionsOfKeysPass(t *testing.T) {
	for line, isTaken := range map[string]bool{"DEL k": true, "SREM s m": false} {
		n, report := newAlone(t), reportOf(30<<20, 128<<20)
		n.Restarted(Restart{LastIndex: n.applied + 1})
		n.memory.data.used, report.SpilledBytes = 100<<20, 20<<20
		n.Disk(report)
		n.beginCycle()
		n.snapshot.failed = true
		n.AppliedTo(applier.Applied{Index: n.applied, MemoryBytes: 120 << 20})
		n.Disk(report)
		if _, err := n.roomFor(entryOf(line)); (err == nil) != isTaken {
			t.Errorf("%s: %v", line, err)
		}
	}
}

func TestWithoutRoomForASnapshotColdPagesChangeInOneEntryAtATime(t *testing.T) {
	for _, test := range []struct {
		freeMB, coldMB int64
		line           string
		want           error
	}{
		{60, 100, "HDEL h f", errAwaitsRoom},
		{140, 100, "HDEL h f", errAwaitsRoom}, // the snapshot just fits
		{60, 100, "DEL h", nil},
		{60, 0, "HDEL h f", nil},
		{200, 100, "HDEL h f", nil},
	} {
		n := newAlone(t)
		n.memory.data.used, n.disk.coldBytes = 200<<20, test.coldMB<<20
		n.Disk(reportOf(test.freeMB<<20, 128<<20))
		if err := n.appendWrite(entryOf(test.line), n.Core.ID()); err != nil {
			t.Fatalf("%+v: the first one: %v", test, err)
		}
		if err := n.appendWrite(entryOf(test.line), n.Core.ID()); !errors.Is(err, test.want) {
			t.Errorf("%+v: the second one: %v", test, err)
		}
	}
}

func TestValuesLeaveRoomForTheDeletionOfKeys(t *testing.T) {
	report := reportOf(0, 128<<20)
	report.FreeBytes = report.LogReserveBytes()
	for line, isTaken := range map[string]bool{"DEL k": true, "SREM s m": false} {
		n := newAlone(t)
		n.disk.coldBytes = 1 << 20
		n.Disk(report)
		if _, err := n.roomFor(entryOf(line)); (err == nil) != isTaken {
			t.Errorf("%s: %v", line, err)
		}
	}
}

func TestUselessDeletionsWaitUntilTheFirstSnapshotHasFailed(t *testing.T) {
	for keptBytes, want := range map[int64]error{1 << 20: nil, 10 << 20: errAwaitsRoom} {
		n := newAlone(t)
		n.memory.data.used, n.disk.keptBytes = 200<<20, keptBytes
		n.Disk(reportOf(40<<20, 128<<20))
		n.beginSnapshot(false)
		n.disk.handedBytes += 20 << 20
		if _, err := n.roomFor(entryOf("DEL missing")); !errors.Is(err, want) {
			t.Errorf("%d bytes are kept: %v", keptBytes, err)
		}
	}
}

func TestScriptsAreFlushedWithTheLastBytesOnlyAfterTheKeys(t *testing.T) {
	for dataBytes, isTaken := range map[uint64]bool{1000: true, 10 << 20: false} {
		n := newAlone(t)
		n.Disk(reportOf(2<<20, 128<<20))
		n.memory.data.used = dataBytes
		if _, err := n.roomFor(entryOf("SCRIPT FLUSH")); (err == nil) != isTaken {
			t.Errorf("with %d bytes of data: %v", dataBytes, err)
		}
	}
}

func TestWritesAreRefusedWhileTheLogWaitsForRoom(t *testing.T) {
	n, b := newAlone(t), batchOf("SET k 2")
	n.Submit(batchOf("SET k 1"))
	flush(n.Machine)
	n.Flush() // this write never ends
	n.Disk(reportOf(0, 1<<20))
	n.Submit(b)
	n.Flush()
	if string(b.Reply) != "-"+resp.ErrMisconf+"\r\n" {
		t.Errorf("SET replied %q", b.Reply)
	}
}

func TestSlowReadersEndBeforeWritesAreRefused(t *testing.T) {
	for _, test := range []struct {
		free, held      int64
		isEnded, isFull bool
	}{
		{200, 500, false, false},
		{120, 500, true, false},
		{50, 500, true, false},
		{50, 0, false, true},
	} {
		n, report := newAlone(t), reportOf(test.free<<20, 100<<20)
		report.HeldBytes = test.held << 20
		n.Disk(report)
		if isEnded := n.Flush().EndReaders; isEnded != test.isEnded || n.DiskFull() != test.isFull {
			t.Errorf("%+v: ended %v, full %v", test, isEnded, n.DiskFull())
		}
	}
}

func TestAReplacedSnapshotDoesNotMakeTheDiskFull(t *testing.T) {
	n, report := newAlone(t), reportOf(50<<20, 100<<20)
	n.RequestSnapshot()
	n.Flush()
	report.SnapshotBytes, report.AllSnapshotsBytes = 70<<20, 140<<20
	n.Disk(report)
	if n.DiskFull() {
		t.Errorf("the disk is full: %+v", n.DiskAccount())
	}
}

// The cleaning after a snapshot frees the room for the next one. Before its end, that one would fail.
func TestADiskThatGetsFullDuringASnapshotAwaitsItsCleaning(t *testing.T) {
	n := newAlone(t)
	var begun []applier.BeginSnapshot
	n.applier.Hooks.Start = func(job applier.SnapshotJob) { begun = append(begun, job.BeginSnapshot) }
	n.applier.Hooks.Drop = func() {}
	n.want("SET k 1", "+OK\r\n")
	n.RequestSnapshot()
	n.rest()
	n.want("SET k 2", "+OK\r\n")
	n.Disk(reportOf(50<<20, 100<<20))
	n.SnapshotDone(begun[0].Run, begun[0].Meta, true)
	n.rest()
	if !n.DiskFull() || len(begun) != 1 {
		t.Errorf("the disk is full: %v; snapshots: %+v", n.DiskFull(), begun)
	}
}

func TestASnapshotPassesPausedEntries(t *testing.T) {
	n, lacksRoom := newPlayer(t), true
	n.want("SET k 1", "+OK\r\n")
	applied := n.applier.Index()
	var begun []applier.BeginSnapshot
	hooks := &n.applier.Hooks
	hooks.LacksRoom, hooks.Drop = func() bool { return lacksRoom }, func() {}
	hooks.SnapshotIndex = func() uint64 { return n.snapshot.meta.Index }
	hooks.Start = func(job applier.SnapshotJob) {
		begun = append(begun, job.BeginSnapshot)
	}
	write, read := batchOf("SET k 2"), batchOf("GET k")
	for _, b := range []*batch.Batch{write, read} {
		n.Submit(b)
		n.rest()
	}
	n.RequestSnapshot()
	n.rest()
	if write.Answered() || read.Answered() || len(begun) != 1 || begun[0].Meta.Index != applied {
		t.Fatalf("in the pause after entry %d: replies %q and %q, snapshots %+v", applied, write.Reply, read.Reply, begun)
	}
	n.SnapshotDone(begun[0].Run, begun[0].Meta, true)
	n.rest() // the pause goes on during the cleaning
	lacksRoom = false
	n.fx.Apply = append(n.fx.Apply, applier.Spill{})
	n.rest()
	if string(read.Reply) != "$1\r\n2\r\n" || len(begun) != 2 || begun[1].Meta.Index != n.applier.Index() {
		t.Errorf("after the pause: reply %q, snapshots %+v", read.Reply, begun)
	}
}

func TestClientsOfAStuckApplierTimeOut(t *testing.T) {
	n, lacksRoom := newPlayer(t), true
	n.applier.Hooks.LacksRoom = func() bool { return lacksRoom }
	write, read := batchOf("SET k 1"), batchOf("GET k")
	for _, b := range []*batch.Batch{write, read} {
		n.Submit(b)
		n.rest()
	}
	n.applier.ExpireBatches(nil, write.DeadlineMs-1)
	if write.Answered() || read.Answered() {
		t.Fatalf("before the timeout: replies %q and %q", write.Reply, read.Reply)
	}
	n.applier.ExpireBatches(nil, read.DeadlineMs)
	if !isUncertain(write) || read.Refusal == "" {
		t.Fatalf("after the timeout: replies %q and %q", write.Reply, read.Reply)
	}
	lacksRoom = false
	n.want("GET k", "$1\r\n1\r\n")
}

func TestAnExecutionWaitsForRoomAndReadsPassIt(t *testing.T) {
	n, lacksRoom := newAlone(t), true
	n.applier.Hooks.LacksRoom = func() bool { return lacksRoom }
	write := batchOf("SET k 1")
	n.Submit(write)
	n.want("GET k", "$-1\r\n")
	if write.HasAnswer() || !n.applier.AwaitsRoom() {
		t.Fatalf("without room, the write has %q", write.Reply)
	}
	lacksRoom = false
	n.fx.Apply = append(n.fx.Apply, applier.Spill{})
	n.rest()
	n.want("GET k", "$1\r\n1\r\n")
}

func TestRoomIsReservedForEachPartOfASnapshot(t *testing.T) {
	slow.Test(t)
	const headBytes = 1 << 10
	for _, line := range []string{
		"SET NAME v EX 100", "SET ID NAME", "HSET k NAME v", "HSET ID f v", "RPUSH k NAME", "SADD k NAME", "ZADD k 1 NAME",
		"XADD k * f NAME", "XGROUP CREATE k NAME 0 MKSTREAM",
		"SCRIPT LOAD --NAME", "BLPOP NAME 0", "ACL SETUSER ID ~NAME", "REDOUBT ONCE ID GETSET k NAME",
	} {
		for _, length := range []int{1, 500, 5000} {
			n := newAlone(t)
			for i := range 200 {
				id := fmt.Sprint(n.applier.Store().Now()+1, "-", i)
				b := batchOf(strings.NewReplacer("ID", id, "NAME", id+strings.Repeat("n", length)).Replace(line))
				n.Submit(b)
				n.rest()
				if bytes.HasPrefix(b.Reply, []byte("-")) {
					t.Fatalf("%s: %s", line, b.Reply)
				}
			}
			var file []byte
			for snapshot, isLast := n.applier.Store().View().Snapshot(), false; !isLast; {
				file, isLast, _ = snapshot.Next(file, 1<<20)
			}
			if reserved := n.DiskAccount().NextSnapshotBytes; int64(len(file)) > reserved+reserved/16+headBytes {
				t.Errorf("%s with %d bytes: the snapshot has %d bytes, and %d are reserved", line, length, len(file), reserved)
			}
		}
	}
}

// The expiry of a field may write a cold leaf again.
func TestAnEntryWithoutCommandsPausesIfSomethingExpires(t *testing.T) {
	n := newPlayer(t)
	n.want("HSETEX k PX 1000 FIELDS 1 f v", ":1\r\n")
	n.applier.Hooks.LacksRoom = func() bool { return true }
	for _, isDue := range []bool{false, true} {
		n.NowMs, n.UpMicros = n.NowMs+600, n.UpMicros+600_000
		n.tickClock()
		n.rest()
		if n.applier.IsPaused() != isDue {
			t.Errorf("due %v, paused %v", isDue, n.applier.IsPaused())
		}
	}
}

func TestASlowMemberLeavesRoomToApplyItsLog(t *testing.T) {
	const freeBytes, entryBytes = 100 << 20, 1 << 19
	line := "SET k " + strings.Repeat("v", entryBytes)
	follower, leader := newTimedFollower().Machine, newAlone(t).Machine
	for m, offer := range map[*Machine]func(last uint64){
		leader: func(uint64) { leader.Submit(batchOf(line)) },
		follower: func(last uint64) {
			entries := []raft.Entry{{Index: last + 1, Term: 1, Type: raft.EntryCommand, Data: batchOf(line).Entry}}
			hear(follower, "n2", 1, raft.Message{
				Type: raft.MsgAppend, LogIndex: last, LogTerm: min(last, 1), Commit: last + 1, Entries: entries,
			})
		},
	} {
		var logBytes int64
		for range 100 {
			report := reportOf(freeBytes-logBytes, 10<<20)
			report.LogBytes, report.WriteSeq = logBytes, m.persisted
			m.Disk(report)
			offer(m.Core.LastIndex())
			rest(m)
			logBytes = int64(m.Core.LastIndex()) * entryBytes
		}
		if logBytes < freeBytes/8 || logBytes > freeBytes/3 {
			t.Errorf("leader %v: %d MB wait for the applier", m.Leads(), logBytes>>20)
		}
		m.AppliedTo(applier.Applied{Index: m.handed})
		m.Disk(reportOf(freeBytes, 10<<20))
		if !m.takesEntries(nil) {
			t.Errorf("leader %v: entries are refused although there is room again", m.Leads())
		}
	}
}

func TestOwnEntriesOfALeaderLeaveTheLastBytes(t *testing.T) {
	expire := func(n *alone) {
		for range 150 {
			n.pass(10)
			n.Submit(batchOf("EXISTS other"))
			n.rest()
		}
	}
	evict := func(n *alone) {
		n.hasWork = true
		n.continueExpiry(&applier.Applied{Index: n.applied})
		n.rest()
	}
	for name, test := range map[string]struct {
		freeMB      int64
		work        func(*alone)
		wantEntries uint64
	}{
		"expiry on a full disk":      {100, expire, 100},
		"expiry in the last bytes":   {20, expire, 1},
		"expiry in a closed log":     {6, expire, 1},
		"expiry instead of a flush":  {3, expire, 0},
		"eviction in the last bytes": {20, evict, 1},
		"eviction in a closed log":   {6, evict, 0},
	} {
		n := newAlone(t)
		for i := range 100 {
			n.want(fmt.Sprint("SET k", i, " v PX ", 5+10*i), "+OK\r\n")
		}
		n.Disk(reportOf(test.freeMB<<20, 128<<20))
		n.snapshot.wanted = false
		before := n.applied
		test.work(n)
		if entries := n.applied - before; entries != test.wantEntries {
			t.Errorf("%s: %d entries", name, entries)
		}
	}
}

func TestWithoutRoomForTheTimeAReadShowsNoExpiredKey(t *testing.T) {
	n := newAlone(t)
	n.want("SET k v PX 100", "+OK\r\n")
	n.Disk(reportOf(3<<20, 128<<20))
	n.snapshot.wanted = false
	n.want("GET k", "$1\r\nv\r\n")
	n.pass(101)
	read := n.read("GET k")
	if read.Answered() {
		t.Errorf("the read gets %q", read.Reply)
	}
	n.want("FLUSHALL", "+OK\r\n")
	if got := string(read.Reply); got != "$-1\r\n" {
		t.Errorf("after the flush the read gets %q", got)
	}
}
