package replica

import (
	"bytes"
	"runtime"
	"slices"
	"strings"
	"testing"

	"redoubt/fsm"
	"redoubt/raft"
	"redoubt/replica/peer"
)

// refusedLongWrite returns a follower whose leader n2 has refused a long write, and the entry that n2 got.
func refusedLongWrite(t *testing.T, b *Batch) (m *Machine, first []byte) {
	m = machineOf(raft.State{HardState: raft.HardState{Term: 5}, Snapshot: raft.SnapshotMeta{Config: members(3)}})
	hear(m, "n2", 6, raft.Message{Type: raft.MsgHeartbeat})
	m.Submit(b)
	forwards := forwardsOf(rest(m).Sends)
	wantForward(t, forwards, "n2", 6, 1)
	deliver(m, "n2", 0, peer.Message{Replica: peer.ReplicaMessage{Type: peer.MsgForwardReply, ID: 1, Boot: 1, Reject: true}})
	m.Tick()
	return m, forwards[0].Replica.Data[0]
}

// Heartbeats wait for the turn, so the turn must not copy the entry.
func TestLongEntryIsCopiedOutsideTheTurnBeforeItIsProposedAgain(t *testing.T) {
	const size = 8 << 20
	b := batchOf("SET k " + strings.Repeat("v", size))
	m, first := refusedLongWrite(t, b)
	sent := slices.Clone(first)

	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	copies := m.Flush().Copy
	if fx := m.Flush(); len(copies) != 1 || len(fx.Copy) > 0 || len(forwardsOf(fx.Sends)) > 0 {
		t.Fatalf("it asks for %d and %d copies, want one and no proposal before it is made", len(copies), len(fx.Copy))
	}
	runtime.ReadMemStats(&after)
	if n := after.TotalAlloc - before.TotalAlloc; n > size/8 {
		t.Errorf("the turns allocated %d bytes", n)
	}

	copies[0].Run()
	m.Copied(copies[0])
	forwards := forwardsOf(rest(m).Sends)
	wantForward(t, forwards, "n2", 6, 2)
	if !bytes.Equal(first, sent) {
		t.Error("the second attempt has changed the bytes of the first")
	}
	fsm.SetOrigin(sent, b.Origin())
	if !bytes.Equal(forwards[0].Replica.Data[0], sent) {
		t.Error("the attempts differ in more than their origin")
	}
}

// The client got its error while the entry was copied. Its next write must not get that copy.
func TestLateCopyDoesNotReplaceTheNextEntryOfItsBatch(t *testing.T) {
	b := batchOf("SET old " + strings.Repeat("v", 1<<20))
	m, _ := refusedLongWrite(t, b)
	late := m.Flush().Copy[0]
	m.Stop()
	if !b.Answered() {
		t.Fatal("the batch has no answer")
	}
	b.Reset()
	b.Commands = batchOf("SET new " + strings.Repeat("v", 1<<20)).Commands
	b.Prepare()
	m, _ = refusedLongWrite(t, b)
	late.Run()
	m.Copied(late)
	if fx := m.Flush(); len(fx.Copy) != 1 || len(forwardsOf(fx.Sends)) > 0 {
		t.Errorf("it asks for %d copies and sends %d proposals, want a new copy first", len(fx.Copy), len(forwardsOf(fx.Sends)))
	}
}
