package applier

import (
	"bytes"
	"testing"

	"redoubt/fsm"
	"redoubt/raft"
	"redoubt/replica/batch"
)

func isUncertain(b *batch.Batch) bool {
	f, _ := b.Failure()
	return f.IsUncertain
}

func TestADiscardEndsAllWorkOnTheOldState(t *testing.T) {
	for _, isInEntry := range []bool{false, true} {
		a, discards := newLanes(t).Applier, 0
		a.Hooks.Discard = func(uint64) error { discards++; return nil }
		a.Hooks.Start = func(SnapshotJob) { t.Error("the discarded state is saved") }
		a.Hooks.SnapshotIndex = a.Index
		a.Hooks.LacksRoom = func() bool { return !isInEntry }
		a.store.OnPoll(func(bool) { a.AbandonEntry() })
		leader, long, short := newStore(), batchOf(setsManyKeys), batchOf("SET k v")
		first, second := forwardedWrite(leader, a.index+1, long), forwardedWrite(leader, a.index+2, short)
		read := batchOf("GET n")
		for _, items := range [][]Item{{first, second, BeginSnapshot{}, LocalRead{read}}, {DiscardState{9}}} {
			if err := a.Round(items); err != nil {
				t.Fatal(err)
			}
		}
		for b, want := range map[*batch.Batch]string{long: "-UNCERTAIN", short: "-UNCERTAIN", read: "-LOADING"} {
			if !b.Answered() || !bytes.HasPrefix(b.Reply, []byte(want)) {
				t.Errorf("in an entry is %t: got %q, want %s", isInEntry, b.Reply, want)
			}
		}
		if discards != 1 || a.IsPaused() {
			t.Errorf("in an entry is %t: %d discards, and paused is %t", isInEntry, discards, a.IsPaused())
		}
	}
}

func TestASnapshotOfTheLeaderEndsAStuckEntry(t *testing.T) {
	for _, isInSameRound := range []bool{false, true} {
		a, isStuck := newLanes(t).Applier, false
		a.Hooks.Load = func(raft.SnapshotMeta) (*fsm.Store, error) { return newStore(), nil }
		a.Hooks.LacksRoom = func() bool { return isStuck }
		a.Hooks.Applied = func(Applied) {}
		a.store.OnPoll(func(bool) {
			isStuck = true
			if a.EndsStateLater() != isInSameRound {
				t.Errorf("in the same round is %t, but the applier does not see that", isInSameRound)
			}
			a.AbandonEntry()
		})
		long := batchOf(setsManyKeys)
		entry := forwardedWrite(newStore(), a.index+1, long)
		install := InstallSnapshot{raft.SnapshotMeta{Index: 99, Term: 1}}
		rounds := [][]Item{{entry}, {install}}
		if isInSameRound {
			rounds = [][]Item{{entry, install}, {Spill{}}}
		}
		for _, items := range rounds {
			if err := a.Round(items); err != nil {
				t.Fatal(err)
			}
		}
		if a.Index() != 99 || a.IsPaused() || a.store.LacksKeys() || !isUncertain(long) {
			t.Errorf("in the same round is %t: at entry %d, paused %t, reply %q", isInSameRound, a.Index(), a.IsPaused(), long.Reply)
		}
	}
}

func TestALaterSnapshotEndsAStuckLoad(t *testing.T) {
	a := newLanes(t).Applier
	a.Hooks.Load = func(meta raft.SnapshotMeta) (*fsm.Store, error) {
		if meta.Index < 99 {
			head := newStore()
			head.DropKeys()
			return head, ErrAbandoned
		}
		return newStore(), nil
	}
	a.Hooks.Applied = func(st Applied) {
		if st.Index != 99 {
			t.Errorf("it reports the state at %d", st.Index)
		}
	}
	write := batchOf("SET k v")
	entry := forwardedWrite(newStore(), 51, write)
	for _, items := range [][]Item{
		{InstallSnapshot{raft.SnapshotMeta{Index: 50}}, entry}, {InstallSnapshot{raft.SnapshotMeta{Index: 99}}},
	} {
		if err := a.Round(items); err != nil {
			t.Fatal(err)
		}
	}
	if a.Index() != 99 || a.IsPaused() || a.store.LacksKeys() || !isUncertain(write) {
		t.Errorf("at entry %d, paused %t, reply %q", a.Index(), a.IsPaused(), write.Reply)
	}
}
