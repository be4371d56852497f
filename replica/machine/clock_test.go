package machine

import (
	"fmt"
	"math"
	"strings"
	"testing"

	"redoubt/fsm"
	"redoubt/raft"
	"redoubt/replica/applier"
	"redoubt/replica/peer"
)

// A read that arrives when a key is due waits until log time has reached that moment.
func TestReadOfADueKeyWaitsForLogTime(t *testing.T) {
	n := newAlone(t)
	n.want("SET k v PX 100", "+OK\r\n")
	n.NowMs += 100
	n.want("GET k", "$1\r\nv\r\n") // as in Redis, the key is gone after that
	n.NowMs++
	n.want("GET k", "$-1\r\n")
}

// A leader without clients also advances log time when a key is due. So the key does not stay in
// memory until the next command.
func TestIdleLeaderRemovesKeys(t *testing.T) {
	n := newAlone(t)
	n.want("SET k v PX 100", "+OK\r\n")
	n.NowMs += 101
	n.Tick()
	n.rest()
	if keys := n.applier.Store().Stats().Keys; keys != 0 {
		t.Errorf("%d keys are still there", keys)
	}
}

// The reports of the leader's applier are late, so the leader does not learn when keys expire. They must expire all the
// same, with a read or without one.
func TestKeysExpireWhileTheLeadersApplierIsLate(t *testing.T) {
	for _, reads := range []bool{true, false} {
		n := newAlone(t)
		n.applier.Hooks.Applied = func(applier.Applied) {}
		n.want("SET k v PX 100", "+OK\r\n")
		n.NowMs += 101
		n.UpMicros += 101_000
		if reads {
			n.want("GET k", "$-1\r\n")
			continue
		}
		n.pass(0)
		if n.applier.Store().Stats().Keys != 0 {
			t.Error("without a read the key stays")
		}
	}
}

// If the log does not take the entry that advances log time at once, the read waits for it.
func TestRefusedTickIsTriedAgain(t *testing.T) {
	n := newAlone(t)
	n.want("SET k v PX 100", "+OK\r\n")
	large := batchOf("SET large " + strings.Repeat("x", 1<<20)) // the log accepts nothing else until this is durable
	n.Submit(large)
	n.startRound()
	n.NowMs += 101
	early := batchOf("GET k")
	n.Submit(early)
	n.rest()
	if string(large.Reply) != "+OK\r\n" || string(early.Reply) != "$-1\r\n" {
		t.Fatalf("replied %.100q and %q", large.Reply, early.Reply)
	}
	n.want("GET k", "$-1\r\n")
}

// pass advances all clocks, including the wall clock.
func (n *alone) pass(ms int64) {
	n.NowMs += ms
	n.UpMicros += 1000 * ms
	n.Tick()
	n.rest()
}

// Keys also expire while the wall clock is behind the log. They live up to a ninth longer than
// their time to live, and never shorter.
func TestKeysExpireWhileTheClockIsBehind(t *testing.T) {
	const hour = 3_600_000
	for _, tt := range []struct {
		name   string
		shifts []int64 // of the wall clock, with a write after each
	}{
		{name: "forward and back", shifts: []int64{hour, -hour}},
		{name: "back", shifts: []int64{-hour}},
		{name: "back, and back again", shifts: []int64{-hour, -hour}},
		{name: "a little back", shifts: []int64{-500}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			n := newAlone(t)
			n.NowMs += 10 * hour
			n.want("SET other v", "+OK\r\n")
			for _, ms := range tt.shifts {
				n.NowMs += ms
				n.want("SET other v", "+OK\r\n")
			}
			for range 3 {
				n.want("SET lock me NX PX 1000", "+OK\r\n")
				for range 998 { // with a write in each ms: nothing is lost by rounding
					n.pass(1)
					n.want("SET other v", "+OK\r\n")
				}
				n.want("GET lock", "$2\r\nme\r\n")
				n.pass(120)
				n.want("GET lock", "$-1\r\n")
			}
		})
	}
}

// When the wall clock has caught up with the log, log time follows it again.
func TestWallClockCatchesUpWithTheLog(t *testing.T) {
	n := newAlone(t)
	n.want("SET other v", "+OK\r\n")
	n.NowMs -= 1000
	for range 99 {
		n.pass(100)
		n.want("SET other v", "+OK\r\n")
		if log := n.applier.Store().Now(); log <= n.NowMs {
			t.Fatalf("the log's time %d is not ahead of the clock, %d", log, n.NowMs)
		} else if got := n.logAheadMs(); got != log-n.NowMs {
			t.Fatalf("the log is ahead by %d ms, the machine says %d", log-n.NowMs, got)
		}
	}
	n.pass(200)
	n.want("SET other v", "+OK\r\n")
	if log := n.applier.Store().Now(); log != n.NowMs {
		t.Errorf("the log's time is %d, the clock says %d", log, n.NowMs)
	}
}

const (
	rightMs = 1_800_000_000_000
	yearMs  = 365 * 24 * 3_600_000
)

func TestLeaderUsesTheVotersClock(t *testing.T) {
	const down = -1
	for _, tt := range []struct {
		name              string
		own, n2, n3, want int64 // errors in ms
	}{
		{"nearly right", 900, 0, 0, 900},
		{"ahead", yearMs, 0, 0, 0},
		{"behind", -yearMs, 0, 0, 0},
		{"ahead, one down", yearMs, 0, down, 0},
		{"behind, one down", -yearMs, 0, down, 0},
		{"follower ahead, one down", 0, yearMs, down, 0},
		{"follower behind, one down", 0, -yearMs, down, 0},
		{"late messages", 0, -9000, -9000, 0},
		{"all were set", yearMs, yearMs, yearMs, yearMs},
	} {
		m := machineOf(raft.State{Snapshot: raft.SnapshotMeta{Config: members(3)}})
		lead(t, m)
		_, term := m.Core.Leader()
		says := func(from raft.NodeID, off int64) {
			deliver(m, from, term, peer.Message{Message: raft.Message{Type: raft.MsgHeartbeatReply}, ClockMs: uint64(rightMs + off)})
		}
		says("n3", yearMs) // an old report does not count
		m.UpMicros += 10e6
		m.reachedTime(1, rightMs)
		m.NowMs = rightMs + tt.own
		says("n2", tt.n2)
		if tt.n3 != down {
			says("n3", tt.n3)
		}
		if got := m.clockMs() - rightMs; got != tt.want {
			t.Errorf("%s: the clock is wrong by %d ms, want %d", tt.name, got, tt.want)
		}
		m.reportClock()
		if tt.own != tt.want && !m.Problems().Has(problemClock) {
			t.Errorf("%s: no problem is shown", tt.name)
		}
	}
}

func TestMessagesFromBeforeAPauseDoNotSetTheClockBack(t *testing.T) {
	const pauseMs = 3_600_000
	m := machineOf(raft.State{Snapshot: raft.SnapshotMeta{Config: members(3)}})
	lead(t, m)
	m.reachedTime(1, rightMs)
	m.NowMs, m.UpMicros, m.limits.Tick = rightMs+pauseMs, m.UpMicros+pauseMs*1000, millisecond
	m.Stalled(pauseMs)
	for _, from := range []raft.NodeID{"n2", "n3"} {
		deliver(m, from, m.Core.Status().Term, peer.Message{Message: raft.Message{Type: raft.MsgHeartbeatReply}, ClockMs: rightMs})
	}
	if got := m.clockMs(); got != m.NowMs {
		t.Errorf("the clock is wrong by %d ms", got-m.NowMs)
	}
}

func TestAMessageThatHasWaitedForTheDiskHasThePresentTime(t *testing.T) {
	m := machineOf(raft.State{Snapshot: raft.SnapshotMeta{Config: members(3)}})
	hear(m, "n2", 1, raft.Message{Type: raft.MsgHeartbeat})
	writes := m.Flush().Writes
	m.NowMs += 2 * maxDelayMs
	m.Wrote(writes[len(writes)-1].Seq)
	if sends := m.Flush().Sends; len(sends) == 0 || sends[0].ClockMs != uint64(m.NowMs) {
		t.Errorf("at %d it sends %+v", m.NowMs, sends)
	}
}

func TestSingleNodeFollowsItsClock(t *testing.T) {
	for _, jumpMs := range []int64{8000, yearMs} {
		n := newAlone(t)
		n.NowMs = rightMs
		n.pass(0)
		n.NowMs += jumpMs
		n.want("SET before v EX 100", "+OK\r\n")
		n.pass(50_000)
		n.NowMs -= jumpMs
		date := n.NowMs + 60_000
		n.want(fmt.Sprint("SET k v PXAT ", date), "+OK\r\n")
		n.want("TTL before", ":50\r\n")
		if !n.Problems().Has(problemSetBack) || n.logAheadMs() != jumpMs {
			t.Errorf("problems %v and log time ahead by %d ms after a jump of %d", n.Problems(), n.logAheadMs(), jumpMs)
		}
		for range 600 {
			n.pass(100)
		}
		n.want("PEXPIRETIME k", fmt.Sprintf(":%d\r\n", date))
		n.pass(1)
		n.want("EXISTS k", ":0\r\n")
		n.pass(setBackShownMs)
		if n.Problems().Has(problemSetBack) {
			t.Error("the problem does not end")
		}
	}
}

func TestNewLeaderContinuesFromTheLog(t *testing.T) {
	n := newAlone(t)
	n.AppliedTo(applier.Applied{Index: n.applied, DateIndex: n.applied, DateMs: n.NowMs + 2000})
	n.UpMicros += 1e6
	if got := n.logAheadMs(); got != 2900 {
		t.Errorf("the next entry is %d ms ahead of the clock, want 2900", got)
	}
}

// The leader does not wait for a tick while keys are due, and adds no entry when none is.
func TestExpiryContinuesAtOnce(t *testing.T) {
	n := newAlone(t)
	n.want("EVAL for--[[]]i=1,(20000)do(redis).call('set',i,1,'px',5)end 0", "$-1\r\n")
	before := n.applier.Index()
	n.NowMs += 10
	n.Tick()
	n.rest()
	if keys, entries := n.applier.Store().Stats().Keys, n.applier.Index()-before; keys != 0 || entries > 100 {
		t.Errorf("after one tick and %d entries, %d keys are left", entries, keys)
	}
}

func TestAPausedExpiryAddsFewEntriesAndShowsNoExpiredKey(t *testing.T) {
	n := newAlone(t)
	if _, err := n.append(fsm.FieldExpiryPauseEntry(1)); err != nil {
		t.Fatal(err)
	}
	n.rest()
	_, n.memory.term = n.Core.Leader()
	n.memory.entry = math.MaxUint64 // so the leader does not end the pause
	n.want("HSETEX h PX 10 FIELDS 1 a 1", ":1\r\n")
	n.want("HSET h b 2", ":1\r\n")
	n.want("SET k v PX 2500", "+OK\r\n")
	before := n.applied
	for range 260 {
		n.pass(10)
	}
	if entries := n.applied - before; entries > 3 {
		t.Errorf("the leader adds %d entries", entries)
	}
	n.want("GET k", "$-1\r\n")

	n.want("SET k v PX 2500", "+OK\r\n")
	n.diskClosed, before = true, n.applied
	for range 260 {
		n.pass(10)
	}
	if entries := n.applied - before; entries > 0 {
		t.Errorf("the leader adds %d entries to a closed log", entries)
	}
	n.want("GET k", "$-1\r\n")
}

func TestReadsOfTheTimeLeaveTheLastBytesToDeletions(t *testing.T) {
	for freeBytes, wantEntries := range map[int64]uint64{100 << 20: 100, 20 << 20: 1} {
		n := newAlone(t)
		n.want("SET k v PX 1700", "+OK\r\n")
		n.Disk(reportOf(freeBytes, 128<<20))
		n.snapshot.wanted = false
		before := n.applied
		for range 100 {
			n.pass(15)
			n.Submit(batchOf("PTTL k"))
			n.rest()
		}
		if entries := n.applied - before; entries != wantEntries {
			t.Errorf("with %d MB free, the reads add %d entries", freeBytes>>20, entries)
		}
		n.NowMs += 1000
		n.UpMicros += 1000_000
		n.want("PTTL k", ":-2\r\n")
	}
}
