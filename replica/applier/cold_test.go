package applier

import (
	"fmt"
	"strings"
	"testing"

	"redoubt/fsm"
	"redoubt/fsm/keyspace"
	"redoubt/raft"
	"redoubt/replica/batch"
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
	var own, others, played []Item
	newColdStore := func() *fsm.Store {
		store := fsm.New(fsm.Config{Values: &fetchedValues{cache: map[fsm.Address][]byte{}}, Budget: fsm.Budget{PoolBytes: 1}})
		for i := range uint64(50) {
			store.Apply(1+i, batchOf(fmt.Sprintf("SET %d %0200d", 1+i, 0)).Entry, nil)
			store.Spill()
		}
		return store
	}
	leader := newColdStore()
	for i := range uint64(50) {
		b := batchOf("EVAL redis.call('getdel',redis.call('incr','n')) 0")
		e := raft.Entry{Index: 100 + i, Type: raft.EntryCommand, Data: b.Entry}
		own, others = append(own, &Execution{Entry: e, Batch: b}), append(others, &Execution{Entry: e})
		e = effectsOf(leader, e.Index, entryOf(fmt.Sprint("SETRANGE ", 1+i, " 0 x")))
		entries, played = append(entries, e), append(played, &ApplyEntry{Entry: e})
	}
	for name, apply := range map[string]func(*Applier) error{
		"own batches":       func(a *Applier) error { return a.Round(own) },
		"batches of others": func(a *Applier) error { return a.Round(others) },
		"effects":           func(a *Applier) error { return a.Round(played) },
		"a replay":          func(a *Applier) error { return a.Replay(entries...) },
	} {
		store := newColdStore()
		err := apply(New(store, raft.SnapshotMeta{}, 1, Hooks{
			Applied: func(Applied) {}, Executed: func([]*Execution) {},
		}))
		if waits := store.Stats().ColdWaits; err != nil || waits > 2 {
			t.Errorf("%s: %d waits, want at most one for the first value and one for all others; %v", name, waits, err)
		}
	}
}

// coldApplier has the cold keys 0 to keys-1. Its work beside waits in a list.
func coldApplier(t *testing.T, keys uint64) (a *Applier, background *[]func() Item) {
	values := &fetchedValues{cache: map[fsm.Address][]byte{}}
	store := fsm.New(fsm.Config{Values: values, Budget: fsm.Budget{PoolBytes: 1, SpillsAll: true}})
	for i := range keys {
		store.Apply(1+i, batchOf(fmt.Sprintf("SET %d %0200d", i, 0)).Entry, nil)
	}
	background = new([]func() Item)
	hooks := Hooks{Background: func(f func() Item) { *background = append(*background, f) }}
	return New(store, raft.SnapshotMeta{}, 1, hooks), background
}

func (v *fetchedValues) Hold() fsm.Values { return v }

func TestBatchesWaitForTheirFetchAndLeaveIfTheirClientsDo(t *testing.T) {
	const clients = 2 * maxFetchedValues
	a, background := coldApplier(t, clients)
	var batches []*batch.Batch
	var items []Item
	for i := range clients {
		b := batchOf(fmt.Sprint([]string{"GET ", "GETDEL "}[i%2], i))
		b.HasHungUp = func() bool { return i%3 == 0 }
		batches, items = append(batches, b), append(items, []Item{LocalRead{b}, Prefetch{b}}[i%2])
	}
	if err := a.Round(items); err != nil || len(*background) != maxFetchedValues {
		t.Fatalf("%d fetches, %v", len(*background), err)
	}
	a.UpMs = batch.HungUpPatienceMs + 1
	for i := 0; i < len(*background); i++ {
		if err := a.Round([]Item{(*background)[i]()}); err != nil {
			t.Fatal(err)
		}
	}
	for i, b := range batches {
		if _, hasFailed := b.Failure(); !b.Answered() || hasFailed != (i >= maxFetchedValues && i%3 == 0) {
			t.Fatalf("client %d has the reply %q", i, b.Reply)
		}
	}
	if a.fetches.values != 0 {
		t.Errorf("%d values still count", a.fetches.values)
	}
}

func TestALongReadCanEndAtEachWaitForTheDisk(t *testing.T) {
	a, background := coldApplier(t, 1)
	a.Hooks.NeedsViewsMemory = func(bool) bool { return true }
	b := batchOf("GET 0")
	a.enter(&a.slow, b)
	(*background)[0]()
	if !strings.HasPrefix(string(b.Reply), "-OOM") {
		t.Errorf("the reply is %q", b.Reply)
	}
}

func TestExpiredReadsGiveBackTheirPlacesAmongTheFetches(t *testing.T) {
	a, background := coldApplier(t, maxFetchedValues+1)
	var items, fetched []Item
	for i := range maxFetchedValues + 1 {
		b := batchOf(fmt.Sprint("GET ", i))
		b.DeadlineMs = 1
		items = append(items, LocalRead{b})
	}
	if err := a.Round(items); err != nil {
		t.Fatal(err)
	}
	for _, fetch := range *background {
		fetched = append(fetched, fetch())
	}
	a.ExpireBatches(fetched, 1)
	if err := a.Round(fetched); err != nil || a.fetches.values != 0 || len(a.fetches.waiting) > 0 {
		t.Errorf("%d values count, and %d batches wait: %v", a.fetches.values, len(a.fetches.waiting), err)
	}
}
