package machine

import (
	"bytes"
	"slices"
	"testing"

	"redoubt/fsm"
	"redoubt/raft"
	"redoubt/replica/peer"
	"redoubt/resp"
)

// A connection reuses one batch. The batch must not keep the arguments of the last pipeline in
// memory, because they may be large.
func TestResetReleasesTheArguments(t *testing.T) {
	b := batchOf("SET a 1", "SET b 2")
	b.Reset()
	for _, c := range b.Commands[:2] {
		if c.Args != nil {
			t.Errorf("%q is kept", c.Args)
		}
	}
}

// After the reply, the batch belongs to its connection again.
func TestBatchIsAnsweredOnce(t *testing.T) {
	b := batchOf("INCR k")
	b.finish()
	defer func() {
		if recover() == nil {
			t.Error("a second answer goes unnoticed")
		}
	}()
	b.finish()
}

// The node learns of a change before the client gets the reply, so a client can rely on what the
// node knows.
func TestAnsweredComesBeforeTheReply(t *testing.T) {
	b := batchOf("INCR k")
	heard := false
	var a *Applier
	a = NewApplier(newStore(), raft.SnapshotMeta{}, 1, ApplierHooks{
		Applied: func(Applied) {},
		Answered: func(answered *Batch) {
			heard = answered == b && !b.Answered() && a.Store().MemoryBytes() > 0
		},
	})
	if err := writeAsLeader(a, b); err != nil {
		t.Fatal(err)
	}
	if !heard || !b.Answered() {
		t.Error("the batch was given back first")
	}
}

// Writes that arrive during a round are appended when it is over, also those of a follower.
func TestWritesWaitForTheRound(t *testing.T) {
	m := machineOf(raft.State{Snapshot: raft.SnapshotMeta{Config: members(3)}})
	lead(t, m)
	_, term := m.Core.Leader()
	want := func(when string, entries int) {
		t.Helper()
		got := 0
		for _, w := range rest(m).Writes {
			got += len(w.Entries)
		}
		if got != entries {
			t.Fatalf("%s, %d entries are appended, want %d", when, got, entries)
		}
	}
	m.Submit(batchOf("SET a 1"))
	want("without a round", 1)

	m.Submit(batchOf("SET b 1"))
	entry := batchOf("SET c 1").entry
	fsm.SetOrigin(entry, fsm.Origin{Boot: 7, Seq: 1})
	deliver(m, "n2", term, peer.Message{Replica: peer.ReplicaMessage{Type: peer.MsgForward, Data: [][]byte{entry}}})
	want("during the round", 0)

	hear(m, "n2", term, raft.Message{Type: raft.MsgAppendReply, Index: m.Core.LastIndex()})
	want("after the round", 2)
}

func TestTimeoutOfAWriteIgnoresTheWallClock(t *testing.T) {
	for _, jumpMs := range []int64{-900, 0, 3_600_000} {
		m := machineOf(raft.State{Snapshot: raft.SnapshotMeta{Config: members(3)}})
		m.NowMs = 1000
		lead(t, m)
		b := batchOf("SET a 1")
		m.Submit(b)
		rest(m)
		m.NowMs += jumpMs
		for _, upMs := range []int64{m.limits.TimeoutMs - 1, m.limits.TimeoutMs} {
			m.UpMicros = 1000 * upMs
			m.expire()
			if want := upMs == m.limits.TimeoutMs; b.Answered() != want {
				t.Errorf("the clock jumps by %d ms: after %d ms, answered is %v", jumpMs, upMs, b.Answered())
			}
		}
	}
}

// Parts grow again after a long command. A part that fails takes the later ones with it, so that none of
// them runs before it.
func TestBatchInParts(t *testing.T) {
	b := batchOf(slices.Repeat([]string{"INCR n"}, 20)...)
	b.postpone(18)
	for _, want := range []int{2, 4, 8} {
		if !b.Next() || len(b.Commands) != want {
			t.Fatalf("the part has %d commands, want %d", len(b.Commands), want)
		}
	}
	b.Fail(resp.ErrClusterDown)
	if refused := bytes.Count(b.Reply, []byte("-CLUSTERDOWN")); refused != 12 || b.Next() || len(b.Commands) != 20 {
		t.Errorf("%d commands are refused, and the batch has %d", refused, len(b.Commands))
	}
}

func TestABatchThatWasPostponedAsAWholeGoesOn(t *testing.T) {
	b := batchOf("INCR a", "INCR b", "INCR c")
	b.postpone(3)
	for _, want := range []int{1, 2} {
		if !b.Next() || len(b.Commands) != want {
			t.Fatalf("the part has %d commands, want %d", len(b.Commands), want)
		}
	}
}
