package machine

import (
	"slices"
	"strings"
	"testing"

	"redoubt/raft"
	"redoubt/replica/applier"
	"redoubt/replica/batch"
	"redoubt/replica/peer"
)

// chainScene is a follower of n2 that has got one batch of a chain for each line. The leader answers no read.
type chainScene struct {
	*Machine
	lines     map[*batch.Batch]string
	batches   []*batch.Batch
	forwarded [][]byte // in the order of their numbers
}

func newChainScene(lines ...string) *chainScene {
	s := &chainScene{lines: map[*batch.Batch]string{}}
	s.Machine = machineOf(raft.State{HardState: raft.HardState{Term: 5}, Snapshot: raft.SnapshotMeta{Config: members(3)}})
	hear(s.Machine, "n2", 6, raft.Message{Type: raft.MsgHeartbeat})
	rest(s.Machine)
	chain := new(batch.Chain)
	for _, line := range lines {
		b := batchOf(line)
		b.Chain = chain
		b.Prepare()
		s.lines[b], s.batches = line, append(s.batches, b)
		s.Submit(b)
		for _, msg := range rest(s.Machine).Sends {
			s.forwarded = append(s.forwarded, msg.Replica.Data...)
		}
	}
	return s
}

// commit commits the proposals with these numbers as the first entries. It returns the batches that the applier gets.
func (s *chainScene) commit(seqs ...int) string {
	msg := raft.Message{Type: raft.MsgAppend, Commit: uint64(len(seqs))}
	for i, seq := range seqs {
		entry := raft.Entry{Index: uint64(i + 1), Term: 6, Type: raft.EntryCommand, Data: s.forwarded[seq-1]}
		msg.Entries = append(msg.Entries, entry)
	}
	hear(s.Machine, "n2", 6, msg)
	var got []string
	for _, item := range rest(s.Machine).Apply {
		switch it := item.(type) {
		case *applier.ApplyEntry:
			got = append(got, s.lines[it.Batch])
		case applier.LocalRead:
			got = append(got, s.lines[it.Batch])
		}
	}
	return strings.Join(got, ", ")
}

func TestEmptyEntryConfirmsTheReadBeforeAWrite(t *testing.T) {
	if got := newChainScene("GET a", "INCR a").commit(1, 2); got != ", GET a, INCR a" {
		t.Errorf("the applier gets %q", got)
	}
	// Without that entry, the read could see a key that has expired. The state postpones the write.
	if got := newChainScene("GET a", "INCR a").commit(2); got != "INCR a" {
		t.Errorf("without the empty entry, the applier gets %q", got)
	}
}

func TestLostWriteReturnsOnlyAfterTheEarlierBatches(t *testing.T) {
	s := newChainScene("GET a", "INCR a", "INCR lost")
	refusal := peer.ReplicaMessage{Type: peer.MsgForwardReply, ID: s.batches[2].Proposal.Seq, Boot: s.Boot(), Reject: true}
	deliver(s.Machine, "n2", 0, peer.Message{Replica: refusal})
	s.Tick()
	if items := rest(s.Machine).Apply; slices.Contains(items, applier.Item(applier.LocalRead{Batch: s.batches[2]})) {
		t.Fatal("it cuts the chain before the read, which would then run after INCR a")
	}
	if got := s.commit(1, 2); got != ", GET a, INCR a, INCR lost" {
		t.Errorf("the applier gets %q", got)
	}
}

func TestReadFailsWithALaterWriteThatIsUncertain(t *testing.T) {
	s := newChainScene("GET a", "INCR a", "GET b")
	s.install(raft.SnapshotMeta{Index: 9, Term: 6, Config: members(3)})
	for i, want := range []string{"-TRYAGAIN", "-UNCERTAIN"} {
		if b := s.batches[i]; !b.Answered() || !strings.HasPrefix(string(b.Reply), want) {
			t.Errorf("%s gets %q, want %s", s.lines[b], b.Reply, want)
		}
	}
	if s.batches[2].Answered() {
		t.Errorf("the later read gets %q", s.batches[2].Reply)
	}
}

func TestReadWaitsAsLongAsTheWriteBeforeIt(t *testing.T) {
	s := newChainScene("INCR a", "GET a")
	hear(s.Machine, "n2", 6, raft.Message{Type: raft.MsgHeartbeat})
	s.confirmed([]raft.ReadState{{ID: s.reads.id}}, nil)
	s.batches[0].DeadlineMs += 2 * s.limits.TimeoutMs // as behind a long script
	s.UpMicros += 2 * s.limits.TimeoutMs * 1000
	s.expire()
	if s.batches[1].Answered() {
		t.Errorf("the read gets %q", s.batches[1].Reply)
	}
}
