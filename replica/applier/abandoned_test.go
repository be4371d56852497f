package applier

import (
	"testing"

	"redoubt/fsm"
	"redoubt/internal/slow"
	"redoubt/raft"
	"redoubt/replica/batch"
)

func TestAWaitIsForgottenWithTheBatchThatEndsIt(t *testing.T) {
	b := batchOf("BLPOP q 1")
	b.Commands[0].Waiting, b.IsAbandoned = &fsm.Waiting{Since: 7, Stop: true}, func() bool { return true }
	a := New(newStore(), raft.SnapshotMeta{}, 1, Hooks{
		NowMs:      func() int64 { return abandonedCheckMs },
		EditQueued: func(edit func([]Item)) { edit([]Item{&ApplyEntry{Batch: b}}) },
	})
	a.waiting[7] = func(*batch.Served) {}
	a.dropAbandoned()
	if !b.Answered() || len(a.waiting) > 0 {
		t.Errorf("the reply is %q, and %d clients wait", b.Reply, len(a.waiting))
	}
}

// The effects of setsManyKeys take so long that their player polls.
const setsManyKeys, manyKeys = "EVAL for--[[]]i=1,(20000)do(redis).call('set',i,1)end 0", 20000

func TestASlowEntryDoesNotKeepBatchesThatNobodyWants(t *testing.T) {
	slow.Test(t)
	yes := func() bool { return true }
	leader := newStore()
	long := effectsOf(leader, 1, entryOf(setsManyKeys))
	logged := forwardedWrite(leader, 2, batchOf("INCR logged")).Entry
	items := map[string]func(*batch.Batch) Item{
		"GET local":     func(b *batch.Batch) Item { return LocalRead{b} },
		"GET confirmed": func(b *batch.Batch) Item { return &ConfirmedReads{Batches: []*batch.Batch{b}} },
		"INCR new":      func(b *batch.Batch) Item { return Prefetch{b} },
		"INCR logged":   func(b *batch.Batch) Item { return &ApplyEntry{logged, b} },
	}
	for _, tt := range []struct {
		client  string
		prepare func(*batch.Batch)
		isShort bool
		fails   func(command string) bool
	}{
		{"waits", func(*batch.Batch) {}, true, func(string) bool { return false }},
		{"is closed", func(b *batch.Batch) { b.IsAbandoned = yes }, false, func(string) bool { return true }},
		{"has hung up", func(b *batch.Batch) { b.HasHungUp = yes }, false, func(c string) bool { return c != "INCR logged" }},
		{"logs in", func(b *batch.Batch) { b.OnlyLog = true }, false, func(string) bool { return false }},
		{"logs in", func(b *batch.Batch) { b.OnlyLog = true }, true, func(c string) bool { return c != "INCR logged" }},
	} {
		for command, itemOf := range items {
			for _, isQueued := range []bool{false, true} {
				b := batchOf(command)
				tt.prepare(b)
				round, queued := []Item{&ApplyEntry{Entry: long}}, []Item{itemOf(b)}
				if !isQueued {
					round, queued = append(round, queued...), nil
				}
				a := New(newStore(), raft.SnapshotMeta{}, 1, Hooks{
					Applied: func(Applied) {}, Answered: func(*batch.Batch) {},
					NowMs:            func() int64 { return batch.HungUpPatienceMs + 1 },
					NeedsViewsMemory: func(bool) bool { return tt.isShort },
					EditQueued:       func(edit func([]Item)) { edit(queued) },
				})
				for _, items := range [][]Item{round, queued} {
					if err := a.Round(items); err != nil {
						t.Fatal(err)
					}
				}
				if _, hasFailed := b.Failure(); !b.Answered() || hasFailed != tt.fails(command) {
					t.Errorf("%s, the client %s, short: %t, queued: %t: %q", command, tt.client, tt.isShort, isQueued, b.Reply)
				}
				if keys := a.Store().Stats().Keys; command == "INCR logged" && keys != manyKeys+1 {
					t.Errorf("the client %s: its committed write has left %d keys", tt.client, keys)
				}
			}
		}
	}
}
