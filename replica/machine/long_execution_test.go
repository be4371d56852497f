package machine

import (
	"slices"
	"testing"

	"redoubt/raft"
	"redoubt/replica/batch"
	"redoubt/replica/peer"
	"redoubt/resp"
)

func TestALongExecutionCostsNoTimeoutAndNoLeadership(t *testing.T) {
	n := newExecuting(t)
	before, script := n.submit("INCR n"), n.submit(pollingScript)
	var behind *batch.Batch
	n.onExecution = func() {
		if n.upMs() > 600 && behind == nil {
			behind = n.submit("INCR n")
		}
		n.noteApplied("n2", n.handed)
		n.pass(200)
	}
	n.sends = nil
	n.rest()
	if n.upMs() < 2*stuckMs {
		t.Fatalf("the script took only %d ms", n.upMs())
	}
	n.wantReply(before, ":1\r\n")
	n.wantReply(script, ":7\r\n")
	n.wantReply(behind, ":2\r\n")
	if slices.ContainsFunc(n.sends, func(msg peer.Message) bool { return msg.Type == raft.MsgTimeoutNow }) {
		t.Error("the leader has handed over")
	}
	if !slices.ContainsFunc(n.sends, func(msg peer.Message) bool { return msg.Marks&peer.IsExecuting != 0 }) {
		t.Error("no heartbeat says that the leader works")
	}
}

func TestAFollowerWaitsWhileItsLeaderExecutes(t *testing.T) {
	for _, marks := range []uint64{0, peer.IsExecuting} {
		m, b := behindFollower(), batchOf("INCR n")
		m.Submit(b)
		for range 100 {
			deliver(m, "n2", 2, peer.Message{Message: raft.Message{Type: raft.MsgHeartbeat}, Marks: marks})
			m.UpMicros += 50_000
			m.Tick()
			rest(m)
		}
		if b.Answered() != (marks == 0) {
			t.Errorf("with the marks %d, the reply is %q", marks, b.Reply)
		}
	}
}

func TestAWriteIsSentToTwoLeadersAtMost(t *testing.T) {
	m, b := behindFollower(), batchOf("INCR n")
	m.Submit(b)
	forwards := len(forwardsOf(rest(m).Sends))
	for term := uint64(3); term < 7; term++ {
		last := m.Core.LastIndex()
		hear(m, "n3", term, raft.Message{
			Type: raft.MsgAppend, LogIndex: last, LogTerm: m.handedTerm, Commit: last + 1,
			Entries: []raft.Entry{{Index: last + 1, Term: term, Type: raft.EntryNoOp}},
		})
		forwards += len(forwardsOf(rest(m).Sends))
	}
	if forwards != maxLostLeaders || string(b.Reply) != "-"+resp.ErrLeadersLost+"\r\n" {
		t.Errorf("after %d attempts the reply is %q", forwards, b.Reply)
	}
}

func TestAnApplierThatHangsHoldsTheClientsOnlyForAWhile(t *testing.T) {
	n := newExecuting(t)
	n.isBusy = true
	n.submit("INCR n")
	n.rest()
	behind := n.submit("INCR n")
	n.pass(2 * longBacklogMs)
	for range 3 {
		n.ApplierProgress++
		n.pass(maxStallMs - 1000)
	}
	if behind.HasAnswer() {
		t.Fatalf("behind an execution that makes progress, a write gets %q", behind.Reply)
	}
	n.pass(1000 + 2*n.limits.TimeoutMs)
	if _, hasFailed := behind.Failure(); !hasFailed {
		t.Errorf("behind one that hangs, it has %q", behind.Reply)
	}
}

func TestAFollowerThatTakesNoEntriesAwaitsNoExecution(t *testing.T) {
	m, b := behindFollower(), batchOf("TTL n")
	m.Disk(reportOf(1<<20, 128<<20))
	m.Submit(b)
	for range 100 {
		deliver(m, "n2", 2, peer.Message{Message: raft.Message{Type: raft.MsgHeartbeat}, Marks: peer.IsExecuting})
		m.UpMicros += 50_000
		m.Tick()
		rest(m)
	}
	if _, hasFailed := b.Failure(); !hasFailed {
		t.Errorf("the read has %q", b.Reply)
	}
}
