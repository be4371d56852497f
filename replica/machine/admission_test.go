package machine

import (
	"errors"
	"testing"

	"redoubt/raft"
)

func TestTermJumps(t *testing.T) {
	m := machineOf(raft.State{Snapshot: raft.SnapshotMeta{Config: members(3)}})
	takes := func(term uint64) bool {
		hear(m, "n2", term, raft.Message{Type: raft.MsgHeartbeat})
		m.Tick()
		_, now := m.Core.Leader()
		return now == term
	}
	if !takes(1_000_000) || takes(1<<62-1) || takes(3*MaxTermJump) || !m.Problems().Has(ProblemTermJump) {
		t.Fatalf("term %d, problems %v", m.Core.Status().Term, m.Problems())
	}
	for range 100 {
		m.Tick()
	}
	if takes(1<<62-1) || !takes(3*MaxTermJump) {
		t.Errorf("without a leader: term %d", m.Core.Status().Term)
	}
}

func TestOtherClusterStopsOnlyANodeInTheWrongPlace(t *testing.T) {
	for _, tt := range []struct {
		at                    []raft.NodeID
		led, successor, stops bool
	}{
		{at: []raft.NodeID{"n3"}},
		{at: []raft.NodeID{"n3", "n9"}},
		{at: []raft.NodeID{"n2", "n3"}, led: true, successor: true},
		{at: []raft.NodeID{"n2", "n3"}, stops: true},
		{at: []raft.NodeID{"n3"}, successor: true, stops: true},
	} {
		m := machineOf(raft.State{Snapshot: raft.SnapshotMeta{Config: members(3)}})
		if tt.led {
			hear(m, "n2", 1, raft.Message{Type: raft.MsgHeartbeat})
		}
		for range 1000 {
			for _, id := range tt.at {
				m.OtherCluster(id, tt.successor)
			}
			m.UpMicros += 100_000
			m.Tick()
		}
		if errors.Is(m.Refusal(), ErrRefused) != tt.stops || !m.Problems().Has(ProblemOtherCluster) {
			t.Errorf("%+v: %v, problems %v", tt, m.Refusal(), m.Problems())
		}
		m.UpMicros += otherClusterMs * 1000
		m.Tick()
		if m.Problems().Has(ProblemOtherCluster) {
			t.Errorf("%+v: the problem does not end", tt)
		}
	}
}

func TestLeaderWithoutACommittedEntry(t *testing.T) {
	entry := func(index, term uint64) raft.Entry { return raft.Entry{Type: raft.EntryNoOp, Index: index, Term: term} }
	for _, tt := range []struct {
		term, prev, prevTerm uint64
		stops                bool
	}{{3, 1, 1, true}, {3, 2, 3, true}, {3, 2, 2, false}, {3, 3, 3, false}, {1, 1, 1, false}} {
		m := machineOf(raft.State{
			Snapshot: raft.SnapshotMeta{Config: members(3)}, HardState: raft.HardState{Term: 2, Commit: 2},
			Entries: []raft.Entry{entry(1, 1), entry(2, 2), entry(3, 2)},
		})
		hear(m, "n2", tt.term, raft.Message{Type: raft.MsgAppend, LogIndex: tt.prev, LogTerm: tt.prevTerm, Entries: []raft.Entry{entry(tt.prev+1, tt.term)}})
		if errors.Is(m.Refusal(), ErrRefused) != tt.stops {
			t.Errorf("%+v: %v", tt, m.Refusal())
		}
	}
}

// An old copy has voted twice in term 2, so the entries of both histories have that term.
func TestLeaderWithAShorterLogOfTheSameTerm(t *testing.T) {
	for readIndex, stops := range map[uint64]bool{1: true, 2: false} {
		entry := func(index uint64) raft.Entry { return raft.Entry{Type: raft.EntryNoOp, Index: index, Term: 2} }
		m := machineOf(raft.State{
			Snapshot: raft.SnapshotMeta{Config: members(3)}, HardState: raft.HardState{Term: 2, Commit: 2},
			Entries: []raft.Entry{entry(1), entry(2), entry(3)},
		})
		hear(m, "n2", 2, raft.Message{Type: raft.MsgHeartbeat})
		m.Submit(batchOf("GET a"))
		for _, msg := range rest(m).Sends {
			if msg.Type == raft.MsgReadIndex {
				hear(m, "n2", 2, raft.Message{Type: raft.MsgHeartbeat, Commit: 3, LogTerm: 2}) // after the read began
				hear(m, "n2", 2, raft.Message{Type: raft.MsgReadIndexReply, ID: msg.ID, Nonce: msg.Nonce, Index: readIndex})
			}
		}
		if errors.Is(m.Refusal(), ErrRefused) != stops {
			t.Errorf("read index %d: %v", readIndex, m.Refusal())
		}
	}
}
