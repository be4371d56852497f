package machine

import (
	"slices"
	"strings"
	"testing"

	"redoubt/fsm"
	"redoubt/raft"
	"redoubt/replica/applier"
	"redoubt/replica/batch"
	"redoubt/replica/peer"
	"redoubt/resp"
)

// reportHash delivers the hash of a member at index 256. n1 has the hash 'a'.
func reportHash(m *Machine, from raft.Member, hash byte) {
	m.Receive(peer.Message{
		Message: raft.Message{From: from.ID, Incarnation: from.Incarnation},
		Replica: peer.ReplicaMessage{Type: peer.MsgHashes, Data: [][]byte{applier.EncodeReport(nil, applier.Checkpoint{Index: applier.CheckpointEntries, Hash: uint64(hash)})}},
	})
}

func reachCheckpoint(m *Machine, contradicted uint64) {
	m.appliedHashes(&applier.Applied{Index: applier.CheckpointEntries, Hash: 'a', Checkpoints: applier.Checkpoints{{Index: applier.CheckpointEntries, Hash: 'a'}}, Contradicted: contradicted})
}

func TestMajorityOfHashes(t *testing.T) {
	for _, tc := range []struct {
		hashes                string // of n1, n2, …; - is silent; a capital letter is a learner
		contradicted, suspect uint64
		want                  string
	}{
		{hashes: "aaa"},
		{hashes: "a--"},
		{hashes: "aba", want: "member_diverged"},
		{hashes: "abb", want: "ends"},
		{hashes: "ab", want: "state_diverged"},
		{hashes: "abc", want: "state_diverged"},
		{hashes: "ab-", want: "state_diverged"},
		{hashes: "abba", want: "state_diverged"},
		{hashes: "abb--", want: "state_diverged"},
		{hashes: "aabbb", want: "ends"},
		{hashes: "a-BBB", want: "member_diverged"},
		{hashes: "Ab", want: "ends"},
		{hashes: "a", contradicted: 256, want: "replay_diverged"},
		{hashes: "aa-", contradicted: 256, want: "replay_diverged"},
		{hashes: "a--", contradicted: 256, want: "replay_diverged state_diverged"},
		{hashes: "a--", suspect: 256, want: "state_unconfirmed"},
		{hashes: "aa-", suspect: 256},
	} {
		config, lower := members(len(tc.hashes)), strings.ToLower(tc.hashes)
		for i := range config.Members {
			if tc.hashes[i] != lower[i] {
				config.Members[i].Role = raft.Learner
			}
		}
		m := machineOf(raft.State{Snapshot: raft.SnapshotMeta{Config: config}})
		m.hashes.suspect = tc.suspect
		reachCheckpoint(m, tc.contradicted)
		for i, member := range config.Members {
			if i > 0 && lower[i] != '-' {
				reportHash(m, member, lower[i])
			}
		}
		m.UpMicros += disputeWaitMs * 1000
		m.tickHashes()
		var got []string
		for _, p := range m.Problems() {
			got = append(got, p.Name)
		}
		if m.Diverged() != nil {
			got = []string{"ends"}
		}
		if strings.Join(got, " ") != tc.want {
			t.Errorf("%+v: got %q", tc, got)
		}
	}
}

func TestReportsOfHashesWriteNothingIntoTheLog(t *testing.T) {
	config := members(3)
	m := machineOf(raft.State{Snapshot: raft.SnapshotMeta{Config: config}})
	lead(t, m)
	reachCheckpoint(m, 0)
	for i, hash := range []byte("baa") {
		reportHash(m, config.Members[1], hash)
		if got := len(m.staging.entries); got != 0 {
			t.Fatalf("%d entries after report %d", got, i)
		}
	}
}

func TestDisputeRefusesWritesAndEndsWithASnapshot(t *testing.T) {
	config := members(3)
	m := machineOf(raft.State{Snapshot: raft.SnapshotMeta{Config: config}})
	lead(t, m)
	reachCheckpoint(m, 0)
	reportHash(m, config.Members[1], 'b')
	before, b := m.Core.Status(), batchOf("SET a 1")
	m.Submit(b)
	rest(m)
	if b.Answered() {
		t.Fatalf("the write does not wait for the third report: %q", b.Reply)
	}
	m.UpMicros += disputeWaitMs * 1000
	forwarded := batchOf("SET b 1").Entry
	fsm.SetOrigin(forwarded, fsm.Origin{Boot: 7, Seq: 1})
	deliver(m, "n3", before.Term, peer.Message{Replica: peer.ReplicaMessage{Type: peer.MsgForward, Data: [][]byte{forwarded}}})
	refused := slices.ContainsFunc(rest(m).Sends, func(msg peer.Message) bool { return msg.Replica.Result == refusedDiverged })
	if added := m.Core.LastIndex() - before.LastIndex; !refused || b.Refusal != resp.ErrDiverged || added > 0 {
		t.Fatalf("forwarded write refused: %t; own write: %q; %d new entries", refused, b.Reply, added)
	}
	m.sendSnapshots([]raft.NodeID{"n3"})
	if len(rest(m).SnapshotTo) > 0 {
		t.Error("the disputed state is sent as a snapshot")
	}
	reportHash(m, config.Members[2], 'a')
	if m.Disputed() || !m.snapshot.wanted {
		t.Errorf("with a majority: disputed %t, snapshot wanted %t", m.Disputed(), m.snapshot.wanted)
	}
}

func TestDisputeAllowsOnlyLocalReads(t *testing.T) {
	config := members(3)
	m := machineOf(raft.State{Snapshot: raft.SnapshotMeta{Config: config}})
	lead(t, m)
	reachCheckpoint(m, 0)
	reportHash(m, config.Members[1], 'b')
	read, local := batchOf("GET a"), batchOf("GET a")
	m.Submit(read)
	rest(m)
	if read.Answered() || len(m.reads.asked) > 0 {
		t.Fatal("the read does not wait for the third report")
	}
	m.UpMicros += disputeWaitMs * 1000
	local.Reads = batch.ReadsLocal
	m.Submit(local)
	served := slices.Contains(rest(m).Apply, applier.Item(applier.LocalRead{Batch: local}))
	if read.Refusal != resp.ErrDiverged || !served {
		t.Errorf("linearizable read: %q; local read served: %t", read.Reply, served)
	}
}

func TestOlderCheckpointDoesNotEndADifference(t *testing.T) {
	m := machineOf(raft.State{Snapshot: raft.SnapshotMeta{Config: members(3)}})
	m.hashes.reports["n2"] = applier.Checkpoints{{Index: 4, Hash: 'a'}, {Index: 5, Hash: 'b'}}
	for _, index := range []uint64{5, 6} {
		m.appliedHashes(&applier.Applied{Index: index, Hash: 'a', Checkpoints: applier.Checkpoints{{Index: 4, Hash: 'a'}}})
		m.compareHashes()
		if len(m.hashes.differing) != 1 {
			t.Errorf("at index %d, n2 does not count as different", index)
		}
	}
}

func TestGoldenReport(t *testing.T) {
	const golden = "\x01\x00\x00\x00\x00\x00\x00\x00\x02\x00\x00\x00\x00\x00\x00\x00\x03\x00\x00\x00\x00\x00\x00\x00\x04\x00\x00\x00\x00\x00\x00\x00"
	want := applier.Checkpoints{{Index: 1, Hash: 2}, {Index: 3, Hash: 4}}
	if got := applier.EncodeReport(want[:1], want[1]); string(got) != golden || !slices.Equal(applier.DecodeReport(nil, got), want) {
		t.Errorf("the report is %q, and is read as %v", got, applier.DecodeReport(nil, got))
	}
}
