package machine

import (
	"bytes"
	"slices"
	"testing"

	"redoubt/fsm"
	"redoubt/raft"
	"redoubt/replica/applier"
	"redoubt/replica/batch"
	"redoubt/replica/peer"
)

func offerOf(from raft.NodeID, term, index uint64) raft.Message {
	meta := &raft.SnapshotMeta{Index: index, Term: 1, Config: members(3)}
	return raft.Message{Type: raft.MsgSnapshot, From: from, Term: term, Snapshot: meta}
}

// behindFollower follows n2 in term 2. Its log ends at 11.
func behindFollower() *Machine {
	m := machineOf(raft.State{
		HardState: raft.HardState{Term: 2, Commit: 10},
		Snapshot:  raft.SnapshotMeta{Index: 10, Term: 1, Config: members(3)},
		Entries:   []raft.Entry{{Index: 11, Term: 1, Type: raft.EntryNoOp}},
	})
	hear(m, "n2", 2, raft.Message{Type: raft.MsgHeartbeat})
	rest(m)
	return m
}

func TestAStateIsDiscardedOnlyIfAMajorityOfOthersHasMore(t *testing.T) {
	for i, offer := range []raft.Message{offerOf("n2", 2, 12), offerOf("n2", 2, 11), offerOf("n2", 1, 12), offerOf("n3", 2, 12)} {
		m := behindFollower()
		m.LacksRoomFor(offer, true, 0)
		if discards := slices.Contains(rest(m).Apply, applier.Item(applier.DiscardState{UpTo: 11})); discards != (i == 0) {
			t.Errorf("%+v of entry %d: %v", offer, offer.Snapshot.Index, discards)
		}
	}
}

// Its replies could not ask for a snapshot, and it would take no entries either.
func TestAMemberWithAnEmptyLogDiscardsNothing(t *testing.T) {
	m := machineOf(raft.State{Snapshot: raft.SnapshotMeta{Config: members(3)}})
	hear(m, "n2", 2, raft.Message{Type: raft.MsgHeartbeat})
	rest(m)
	m.LacksRoomFor(offerOf("n2", 2, 12), true, 0)
	if items := rest(m).Apply; len(items) > 0 || m.problems.Has(ProblemNoState) {
		t.Errorf("the applier gets %v", items)
	}
}

func TestOnlyAStuckLoadIsDiscarded(t *testing.T) {
	for _, test := range []struct {
		load              uint64
		isStuck, discards bool
	}{
		{20, true, true},
		{20, false, false},
		{15, true, false},
		{0, true, false},
	} {
		m := behindFollower()
		hear(m, "n2", 2, offerOf("n2", 2, 20))
		rest(m)
		if test.isStuck {
			m.Raise(Problem{Name: ProblemNoRoomForValues})
		}
		m.LacksRoomFor(offerOf("n2", 2, 30), true, test.load)
		if slices.Contains(rest(m).Apply, applier.Item(applier.DiscardState{UpTo: 20})) != test.discards {
			t.Errorf("%+v, stuck is %t: it does the opposite", test.load, test.isStuck)
		}
	}
}

func TestANodeWithoutAStateOnlyVotes(t *testing.T) {
	m := behindFollower()
	m.Discarded(11)
	b := batchOf("GET k")
	b.Reads = batch.ReadsLocal
	m.Submit(b)
	entries := []raft.Entry{{Index: 12, Term: 2, Type: raft.EntryNoOp}}
	hear(m, "n2", 2, raft.Message{Type: raft.MsgAppend, LogIndex: 11, LogTerm: 1, Entries: entries})
	hear(m, "n2", 2, raft.Message{Type: raft.MsgHeartbeat, Commit: 11, LogTerm: 1})
	hear(m, "n2", 2, offerOf("n2", 2, 11))
	hear(m, "n2", 2, raft.Message{Type: raft.MsgTimeoutNow})
	fx := rest(m)
	head, _ := fx.Apply[0].(applier.BeginSnapshot)
	if len(fx.Apply) != 1 || !head.IsHead || head.Meta.Index != 11 {
		t.Errorf("it does more or less than to replace its files: %+v", fx.Apply)
	}
	if s := m.Status(); s.LastIndex != 11 || s.Term != 2 || !bytes.HasPrefix(b.Reply, []byte("-LOADING")) {
		t.Errorf("%+v, %+v, %q", s, fx.Apply, b.Reply)
	}
	if fx.Sends[0].DiscardedUpTo != 11 {
		t.Errorf("it does not ask for a snapshot: %+v", fx.Sends)
	}
	hear(m, "n3", 3, raft.Message{Type: raft.MsgVote, LogIndex: 20, LogTerm: 2, Force: true})
	if reply := rest(m).Sends[0]; reply.Type != raft.MsgVoteReply || reply.Reject {
		t.Errorf("it does not vote: %+v", reply)
	}
	hear(m, "n2", 2, offerOf("n2", 2, 15)) // the transfer of the old leader ends
	if fx := rest(m); len(fx.Apply) != 1 || m.LacksState() || m.problems.Has(ProblemNoState) {
		t.Errorf("it has not installed the snapshot: %+v", fx.Apply)
	}
}

// They have come before the machine has decided.
func TestReadsAfterADiscardDoNotSeeAnEmptyState(t *testing.T) {
	n := newAlone(t)
	n.want("SET k v", "+OK\r\n")
	n.applier.Hooks.Discard = func(uint64) error { return nil }
	read, view := batchOf("GET k"), batch.New()
	view.View = func(*fsm.Store) {}
	err := n.applier.Round([]applier.Item{applier.DiscardState{UpTo: 9}, applier.LocalRead{Batch: read}, applier.LocalRead{Batch: view}})
	if _, hasFailed := view.Failure(); err != nil || !hasFailed || !bytes.HasPrefix(read.Reply, []byte("-LOADING")) {
		t.Errorf("%v, %v, %q", err, hasFailed, read.Reply)
	}
}

// The leader that has committed entry 12 is gone. n1 has that entry, but its commit index was not durable.
func TestALeaderWithoutAMajorityGivesAFollowerAState(t *testing.T) {
	m := machineOf(raft.State{
		HardState: raft.HardState{Term: 1, Commit: 10},
		Snapshot:  raft.SnapshotMeta{Index: 10, Term: 1, Config: members(3)},
		Entries:   []raft.Entry{{Index: 11, Term: 1, Type: raft.EntryNoOp}, {Index: 12, Term: 1, Type: raft.EntryNoOp}},
	})
	lead(t, m)
	m.SnapshotSent("n2", m.snapshot.sends, false)
	_, term := m.Core.Leader()
	ask := func(term uint64) Effects {
		m.heardDiscarded(&peer.Message{Message: raft.Message{From: "n2", Term: term}, DiscardedUpTo: 11})
		return rest(m)
	}
	if fx := ask(term + 1); len(fx.Apply) > 0 {
		t.Fatal("a leader believes what a later one has committed")
	}
	ask(term)
	meta, run := snapshotIn(ask(term))
	if meta == nil || meta.Index != 12 {
		t.Fatalf("the snapshot is %+v", meta)
	}
	m.SnapshotDone(run, *meta, true)
	if sends := append(ask(term).SnapshotTo, ask(term).SnapshotTo...); len(sends) != 1 {
		t.Errorf("the transfers are %+v", sends)
	}
}
