package machine

import (
	"fmt"
	"strings"
	"testing"

	"redoubt/fsm"
	"redoubt/fsm/keyspace"
	"redoubt/raft"
)

// fetchedValues caches only what Prefetch has read.
type fetchedValues struct {
	keyspace.MemoryValues
	cache map[fsm.Address][]byte
}

func (v *fetchedValues) Cached(a fsm.Address) []byte { return v.cache[a] }
func (v *fetchedValues) IsCached(a fsm.Address) bool { return v.cache[a] != nil }

func (v *fetchedValues) Prefetch(addresses []fsm.Address, _ bool) func() {
	for _, a := range addresses {
		v.cache[a] = v.MemoryValues.Cached(a)
	}
	return func() {}
}

func TestScriptsOfManyEntriesShareTheirWaits(t *testing.T) {
	var entries []raft.Entry
	var own, others []ApplyItem
	for i := range uint64(50) {
		b := batchOf("EVAL redis.call('getdel',redis.call('incr','n')) 0")
		e := raft.Entry{Index: 100 + i, Type: raft.EntryCommand, Data: b.entry}
		entries, own, others = append(entries, e), append(own, &ApplyEntry{e, b}), append(others, &ApplyEntry{Entry: e})
	}
	for name, apply := range map[string]func(*Applier) error{
		"own entries":       func(a *Applier) error { return a.Round(own) },
		"entries of others": func(a *Applier) error { return a.Round(others) },
		"a replay":          func(a *Applier) error { return a.Replay(entries...) },
	} {
		store := fsm.New(fsm.Config{Values: &fetchedValues{cache: map[fsm.Address][]byte{}}, Budget: fsm.Budget{PoolBytes: 1}})
		if err := store.RaiseLevel(fsm.LowestLevel); err != nil {
			t.Fatal(err)
		}
		for i := range uint64(50) {
			store.Apply(1+i, batchOf(fmt.Sprintf("SET %d %0200d", 1+i, 0)).entry, nil)
			store.Spill()
		}
		err := apply(NewApplier(store, raft.SnapshotMeta{}, 1, ApplierHooks{Applied: func(Applied) {}, Answered: func(*Batch) {}}))
		if waits := store.Stats().ColdWaits; err != nil || waits != 2 {
			t.Errorf("%s: %d waits, want one for the first value and one for all others; %v", name, waits, err)
		}
	}
}

// A follower confirms entries also while its applier loads a snapshot, or waits for the disk.
func TestEntriesForABusyApplierStayOnTheDisk(t *testing.T) {
	m := machineOf(raft.State{Snapshot: raft.SnapshotMeta{Config: members(3)}})
	m.memory.hasColdValues = true
	data, queued := batchOf("SET k "+strings.Repeat("v", 100_000)).entry, 0
	fsm.SetOrigin(data, fsm.Origin{Boot: 7, Seq: 1})
	for last := range uint64(300) {
		entries := []raft.Entry{{Index: last + 1, Term: 1, Type: raft.EntryCommand, Data: data}}
		hear(m, "n2", 1, raft.Message{Type: raft.MsgAppend, LogIndex: last, LogTerm: min(last, 1), Entries: entries, Commit: last})
		queued += len(rest(m).Apply)
	}
	if queued < 20 || queued > 40 {
		t.Errorf("the queue of the applier has %d entries of 100 KB", queued)
	}
}
