package replica

import (
	"fmt"
	"testing"

	"redoubt/fsm"
	"redoubt/raft"
	"redoubt/replica/peer"
)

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

func TestSingleNodeFollowsItsClock(t *testing.T) {
	for _, jumpMs := range []int64{8000, yearMs} {
		n := newAlone(t)
		n.NowMs, n.limits.HighestLevel = rightMs, fsm.Level2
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
	for _, level := range []uint64{1, fsm.Level2} {
		n := newAlone(t)
		n.AppliedTo(Applied{Index: n.applied, Level: level, DateIndex: n.applied, DateMs: n.NowMs + 2000})
		n.UpMicros += 1e6
		if got := n.logAheadMs(); got != 2900 {
			t.Errorf("level %d: the next entry is %d ms ahead of the clock, want 2900", level, got)
		}
	}
}
