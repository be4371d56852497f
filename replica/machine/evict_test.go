package machine

import (
	"fmt"
	"testing"

	"redoubt/raft"
	"redoubt/replica/applier"
	"redoubt/replica/peer"
)

// countItems returns how many items of type T the machine hands to its applier now.
func countItems[T any](m *Machine) (n int) {
	for _, item := range rest(m).Apply {
		if _, ok := item.(T); ok {
			n++
		}
	}
	return n
}

// The leader adds entries for victims by itself, and reads do not wait for them.
func TestAnIdleLeaderEvictsDownToTheLimit(t *testing.T) {
	for _, policy := range []string{"allkeys-lru", "allkeys-random"} {
		n := newAlone(t)
		n.want("EVAL for--[[]]i=1,(5000)do(redis).call('set',i,1)end 0", "$-1\r\n")
		limit := n.applier.Store().MemoryBytes() / 2
		n.want(fmt.Sprint("REDOUBT SET maxmemory-policy ", policy, " maxmemory ", limit), "+OK\r\n")
		if n.hasWork && n.clockIndex(false) != 0 {
			t.Errorf("%s: a read waits for an entry", policy)
		}
		n.pass(10)
		if bytes := n.applier.Store().MemoryBytes(); bytes > limit || bytes < limit-limit/16 || n.hasWork {
			t.Errorf("%s: the data take %d bytes of %d; there is more work: %t", policy, bytes, limit, n.hasWork)
		}
	}
}

func TestReportsForABusyApplierAreBounded(t *testing.T) {
	m := machineOf(raft.State{Snapshot: raft.SnapshotMeta{Config: members(3)}})
	report := peer.Message{Replica: peer.ReplicaMessage{Type: peer.MsgAccesses, Data: [][]byte{make([]byte, applier.MaxUnmergedBytes/4)}}}
	for range 10 {
		m.heardAccesses(&report)
	}
	if got := countItems[applier.MergeAccesses](m); got != 4 {
		t.Errorf("a busy applier gets %d reports, want 4", got)
	}
	a := applier.New(newStore(), raft.SnapshotMeta{}, 1, applier.Hooks{Applied: m.AppliedTo})
	if err := a.Round([]applier.Item{applier.MergeAccesses{Report: report.Replica.Data[0]}}); err != nil {
		t.Fatal(err)
	}
	m.heardAccesses(&report)
	if got := countItems[applier.MergeAccesses](m); got != 1 {
		t.Errorf("an applier that has caught up gets %d reports, want 1", got)
	}
}
