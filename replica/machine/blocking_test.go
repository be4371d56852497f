package machine

import (
	"strings"
	"testing"

	"redoubt/fsm"
	"redoubt/raft"
	"redoubt/replica/peer"
)

// gone returns the processes that the newest entries declare gone.
func gone(t *testing.T, m *Machine) (boots []uint64) {
	m.startRound()
	for _, entry := range takeStaged(m) {
		_, commands, err := fsm.DecodeEntry([]byte(entry), 1)
		if err != nil {
			t.Fatal(err)
		}
		for _, c := range commands {
			if c.Gone != nil {
				boots = append(boots, c.Gone.Boot)
			}
		}
	}
	rest(m)
	return boots
}

// The leader gives up the waiting clients of a node when it has not heard from the node for the
// command timeout. Its own clients may wait without limit.
func TestLeaderGivesUpTheClientsOfSilentNodes(t *testing.T) {
	m := machineOf(raft.State{Snapshot: raft.SnapshotMeta{Config: members(3)}})
	lead(t, m)
	_, term := m.Core.Leader()
	own, other := m.Boot(), uint64(77)
	m.waiters.nodes = []uint64{own, other}
	for ms := 0; ms <= 5000; ms += 10 {
		m.UpMicros = int64(ms) * 1000
		says := uint64(0)
		if ms < 3000 {
			says = other
		}
		deliver(m, "n2", term, peer.Message{Message: raft.Message{Type: raft.MsgHeartbeatReply}, Waiting: says})
		m.Tick()
		boots := gone(t, m)
		if due := ms == 2990+1000+10; due != (len(boots) == 1) && ms <= 4000 {
			t.Fatalf("after %d ms: %v is gone; it was silent since 3000 ms", ms, boots)
		}
	}
}

// Only silence while clients wait counts, and not the time before.
func TestNodesWithoutWaitingClientsMayBeSilent(t *testing.T) {
	m := machineOf(raft.State{Snapshot: raft.SnapshotMeta{Config: members(3)}})
	lead(t, m)
	_, term := m.Core.Leader()
	for ms := 0; ms <= 8000; ms += 10 {
		m.UpMicros = int64(ms) * 1000
		m.waiters.nodes = []uint64{88}
		says := uint64(0)
		if ms%4000 < 1000 { // n2 has waiting clients, and then none for three seconds
			m.waiters.nodes, says = []uint64{77, 88}, 77
		}
		deliver(m, "n3", term, peer.Message{Message: raft.Message{Type: raft.MsgHeartbeatReply}, Waiting: 88})
		m.Tick()
		if boots := gone(t, m); len(boots) > 0 {
			t.Fatalf("after %d ms: %v is gone", ms, boots)
		}
		deliver(m, "n2", term, peer.Message{Message: raft.Message{Type: raft.MsgHeartbeatReply}, Waiting: says})
	}
}

func TestLeaderGivesUpTheClientsOfAMemberThatStandsStill(t *testing.T) {
	for name, test := range map[string]struct {
		applied, ofMember func(ms uint64) uint64
		isGivenUp         bool
	}{
		"all are idle":       {func(uint64) uint64 { return 9 }, func(uint64) uint64 { return 9 }, false},
		"it is slower":       {func(ms uint64) uint64 { return 9 + ms }, func(ms uint64) uint64 { return 1 + ms/3000 }, false},
		"it applies nothing": {func(uint64) uint64 { return 9 }, func(uint64) uint64 { return 8 }, true},
	} {
		m := leaderOf(t, members(3))
		_, term := m.Core.Leader()
		m.waiters.nodes = []uint64{77}
		var boots []uint64
		for ms := uint64(0); ms <= 2*stuckMs; ms += 10 {
			m.UpMicros, m.applied = int64(ms)*1000, test.applied(ms)
			m.noteApplied("n2", test.ofMember(ms))
			deliver(m, "n2", term, peer.Message{Message: raft.Message{Type: raft.MsgHeartbeatReply}, Waiting: 77})
			m.tickFitness()
			m.tickWaiters()
			boots = append(boots, gone(t, m)...)
		}
		if len(boots) > 0 != test.isGivenUp {
			t.Errorf("%s: %v is gone", name, boots)
		}
	}
}

// A node repeats the entry that gives up a client until the state contains it.
func TestGiveUpIsRepeated(t *testing.T) {
	m := machineOf(raft.State{Snapshot: raft.SnapshotMeta{Config: members(3)}})
	m.GiveUp(5)
	m.UpMicros = 2_000_000 // there is no leader, and the batch times out
	for range expireEveryTicks {
		m.Tick()
	}
	lead(t, m)
	for _, b := range m.pending {
		if gone := b.Commands[0].Gone; gone != nil && gone.Since == 5 {
			return
		}
	}
	t.Error("the new leader's log does not say that the client is gone")
}

func TestClientsThatLeaveTogetherShareAnEntry(t *testing.T) {
	m := machineOf(raft.State{Snapshot: raft.SnapshotMeta{Config: members(3)}})
	lead(t, m)
	for since := range uint64(100) {
		m.GiveUp(1 + since)
	}
	if sent, later := len(m.waiters.sent.Commands), len(m.waiters.later); sent != 1 || later != 99 {
		t.Errorf("%d clients are in the first batch, and %d wait for the next one", sent, later)
	}
}

// The waiters of clients that have their replies are removed together, and not before the next tick.
func TestRepliedClientsShareAnEntry(t *testing.T) {
	m := machineOf(raft.State{Snapshot: raft.SnapshotMeta{Config: members(1)}})
	lead(t, m)
	m.Replied(5)
	m.Replied(6)
	if writes := rest(m).Writes; len(writes) > 0 {
		t.Fatalf("before the tick: %+v", writes)
	}
	m.Tick()
	if waiters := gone(t, m); len(waiters) != 2 || len(m.waiters.sent.Commands) != 2 {
		t.Errorf("%d waiters are removed, %d of them by one batch", len(waiters), len(m.waiters.sent.Commands))
	}
}

// A follower whose clients wait learns of a commit at once, and only once. Others learn of it with the
// next append or heartbeat.
func TestFollowerWithWaitingClientsLearnsOfCommits(t *testing.T) {
	m := machineOf(raft.State{Snapshot: raft.SnapshotMeta{Config: members(3)}})
	lead(t, m)
	_, term := m.Core.Leader()
	for _, waiting := range []uint64{0, 77, 77, 0} {
		m.Submit(batchOf("RPUSH q x"))
		rest(m)
		push := m.Core.LastIndex()
		deliver(m, "n2", term, peer.Message{Message: raft.Message{Type: raft.MsgAppendReply, Index: push}, Waiting: waiting})
		sends := rest(m).Sends
		if learns := len(sends) == 1 && sends[0].To == "n2" && sends[0].Commit == push; waiting != 0 && !learns || waiting == 0 && len(sends) > 0 {
			t.Errorf("Waiting is %d, and entry %d is committed: %+v", waiting, push, sends)
		}
		deliver(m, "n2", term, peer.Message{Message: raft.Message{Type: raft.MsgHeartbeatReply}, Waiting: waiting})
		if sends := rest(m).Sends; len(sends) > 0 {
			t.Errorf("Waiting is %d, and nothing is new: %+v", waiting, sends)
		}
	}
}

// A follower confirms a push that follows a blocking command before it has applied that command. It
// must say already then that a client may wait.
func TestWhenANodeSaysThatClientsWait(t *testing.T) {
	blocking := func(m *Machine) {
		b := batchOf("BLPOP q 0")
		b.Commands[0].Waiting = &fsm.Waiting{}
		m.Submit(b)
	}
	for name, tt := range map[string]struct {
		do   func(*Machine)
		says bool
	}{
		"after a write":            {func(m *Machine) { m.Submit(batchOf("LPOP q")) }, false},
		"after a blocking command": {blocking, true},
		"after its deadline":       {func(m *Machine) { blocking(m); m.UpMicros += 1000 * m.limits.TimeoutMs }, false},
		"with a waiter":            {func(m *Machine) { m.waiters.nodes = []uint64{m.Boot()} }, true},
		"with a client in XREAD":   {func(m *Machine) { m.HearsChanges = true }, true},
	} {
		m := machineOf(raft.State{Snapshot: raft.SnapshotMeta{Config: members(3)}})
		tt.do(m)
		if (m.waitingBoot() != 0) != tt.says {
			t.Errorf("%s: Waiting is %d", name, m.waitingBoot())
		}
	}
}

// A node without a leader cannot end a wait. Meanwhile the others may have served the client. The reply
// says "surely not executed" only if the element then goes back.
func TestWaitThatCannotBeEnded(t *testing.T) {
	for line, want := range map[string]string{
		"BLPOP q 1":                                "-CLUSTERDOWN",
		"BLMPOP 1 1 q LEFT":                        "-CLUSTERDOWN",
		"BZPOPMIN z 1":                             "-CLUSTERDOWN",
		"REDOUBT LOCK l me 1000 BLOCK 1":           "-CLUSTERDOWN",
		"XREAD BLOCK 1 STREAMS s 0":                "-CLUSTERDOWN",
		"BLMOVE q d LEFT LEFT 1":                   "-UNCERTAIN",
		"BRPOPLPUSH q d 1":                         "-UNCERTAIN",
		"XREADGROUP GROUP g c BLOCK 1 STREAMS s >": "-UNCERTAIN",
	} {
		m := machineOf(raft.State{Snapshot: raft.SnapshotMeta{Config: members(3)}})
		first, again := batchOf(line), batchOf(line)
		first.Commands[0].Waiting, again.Commands[0].Waiting = &fsm.Waiting{}, &fsm.Waiting{Since: 5, Stop: true}
		m.Submit(first)
		m.Submit(again)
		m.UpMicros = 2_000_000
		for range expireEveryTicks {
			m.Tick()
		}
		if !strings.HasPrefix(string(first.Reply), "-CLUSTERDOWN") || !strings.HasPrefix(string(again.Reply), want) {
			t.Errorf("%s: %q before the wait, %q after it, want %s", line, first.Reply, again.Reply, want)
		}
	}
}
