package machine

import (
	"bytes"
	"math/rand/v2"
	"strings"
	"testing"

	"redoubt/fsm"
	"redoubt/raft"
	"redoubt/replica/applier"
	"redoubt/replica/batch"
	"redoubt/replica/peer"
	"redoubt/resp"
)

// A leader that restarts has forgotten what it appended in its term. If a follower sends a proposal
// again, the leader must not reply that the proposal is not in the log.
func TestRestartedLeaderRefusesNothing(t *testing.T) {
	m := machineOf(raft.State{HardState: raft.HardState{Term: 5, Vote: "n1"}, Snapshot: raft.SnapshotMeta{Config: members(3)}})
	entry := fsm.AppendEntry(nil, nil)
	fsm.SetOrigin(entry, fsm.Origin{Boot: 7, Seq: 1})
	forward := peer.Message{Replica: peer.ReplicaMessage{Type: peer.MsgForward, Data: [][]byte{entry}}}

	deliver(m, "n2", 5, forward)
	if sends := m.Flush().Sends; len(sends) > 0 {
		t.Fatalf("in the term in which it restarted it replies %+v", sends)
	}

	// In a later term, in which it is a follower from the start, it knows that it appended nothing.
	hear(m, "n3", 6, raft.Message{Type: raft.MsgHeartbeat})
	seq := m.Flush().Writes[0].Seq
	m.Wrote(seq)
	m.Flush()
	deliver(m, "n2", 6, forward)
	sends := m.Flush().Sends
	if len(sends) != 1 || sends[0].Replica.Type != peer.MsgForwardReply || !sends[0].Replica.Reject || sends[0].Replica.ID != 1 {
		t.Fatalf("it answers %+v, want one refusal", sends)
	}
}

// Proposals are numbered from 1 in each process. So a refusal that was meant for an earlier process
// on this node must not count for a proposal of the current one.
func TestRefusalForAnEarlierProcessIsIgnored(t *testing.T) {
	for boot, open := range map[uint64]int{1: 0, 7: 1} {
		m := machineOf(raft.State{HardState: raft.HardState{Term: 5}, Snapshot: raft.SnapshotMeta{Config: members(3)}})
		hear(m, "n2", 6, raft.Message{Type: raft.MsgHeartbeat})
		m.Submit(batchOf("INCR k"))
		wantForward(t, forwardsOf(rest(m).Sends), "n2", 6, 1)
		deliver(m, "n2", 0, peer.Message{Replica: peer.ReplicaMessage{Type: peer.MsgForwardReply, ID: 1, Boot: boot, Reject: true}})
		if len(m.pending) != open {
			t.Errorf("a refusal for boot number %d leaves %d proposals open, want %d", boot, len(m.pending), open)
		}
	}
}

// A refusal contains the boot number of the process that made the proposal.
func TestRefusalNamesTheProcess(t *testing.T) {
	m := machineOf(raft.State{HardState: raft.HardState{Term: 5}, Snapshot: raft.SnapshotMeta{Config: members(3)}})
	hear(m, "n3", 6, raft.Message{Type: raft.MsgHeartbeat})
	rest(m)
	entry := batchOf("INCR k").Entry
	fsm.SetOrigin(entry, fsm.Origin{Boot: 7, Seq: 1})
	deliver(m, "n2", 6, peer.Message{Replica: peer.ReplicaMessage{Type: peer.MsgForward, Data: [][]byte{entry}}})
	if sends := rest(m).Sends; len(sends) != 1 || sends[0].Replica.Type != peer.MsgForwardReply || sends[0].Replica.Boot != 7 || sends[0].Replica.ID != 1 {
		t.Errorf("it answers %+v", sends)
	}
}

func TestALeaderWithABusyApplierKeepsOnlyTheNewestForwards(t *testing.T) {
	m := machineOf(raft.State{Snapshot: raft.SnapshotMeta{Config: members(3)}})
	lead(t, m)
	_, term := m.Core.Leader()
	plan := fsm.PlanMemory(100 << 20)
	m.limits.MaxPinnedBytes, m.memory.pinned.used = uint64(plan.KeyBytes), uint64(plan.KeyBytes)
	for seq := range uint64(30) {
		entry := batchOf("SET k " + strings.Repeat("v", 1<<20-1000)).Entry
		fsm.SetOrigin(entry, fsm.Origin{Boot: 7, Seq: seq + 1})
		deliver(m, "n2", term, peer.Message{Replica: peer.ReplicaMessage{Type: peer.MsgForward, Data: [][]byte{entry}}})
		turns(m)
	}
	kept := m.round.forwarded
	newest, _ := fsm.EntryOrigin(kept[len(kept)-1].Replica.Data[0])
	if int64(len(kept)) != plan.MaxForwardedBytes()>>20 || newest.Seq != 30 {
		t.Errorf("%d MB wait, up to proposal %d", len(kept), newest.Seq)
	}
}

// forwardsOf returns the forwarded proposals among the messages.
func forwardsOf(sends []peer.Message) (list []peer.Message) {
	for _, msg := range sends {
		if msg.Replica.Type == peer.MsgForward {
			list = append(list, msg)
		}
	}
	return list
}

// A proposal is valid in one term only. A proposal of an earlier term may be a late duplicate of
// one that later entries have already settled.
func TestForwardOfAnEarlierTermIsIgnored(t *testing.T) {
	m := machineOf(raft.State{HardState: raft.HardState{Term: 5}, Snapshot: raft.SnapshotMeta{Config: members(3)}})
	hear(m, "n3", 6, raft.Message{Type: raft.MsgHeartbeat})
	rest(m)
	lead(t, m)
	_, term := m.Core.Leader()
	for seq, tc := range []struct {
		term  uint64
		taken bool
	}{{term - 1, false}, {term, true}} {
		entry := batchOf("INCR k").Entry
		fsm.SetOrigin(entry, fsm.Origin{Boot: 7, Seq: uint64(seq + 1)})
		last := m.Core.LastIndex()
		deliver(m, "n2", tc.term, peer.Message{Replica: peer.ReplicaMessage{Type: peer.MsgForward, Data: [][]byte{entry}}})
		for _, msg := range rest(m).Sends {
			if msg.Replica.Type == peer.MsgForwardReply {
				t.Errorf("term %d: answered %+v", tc.term, msg)
			}
		}
		if taken := m.Core.LastIndex() > last; taken != tc.taken {
			t.Errorf("in term %d a write that was meant for term %d is taken: %v", term, tc.term, taken)
		}
	}
}

// A proposal that was sent to a leader is sent to the next one only after an entry of the new term
// shows that it is not in the log. It is then a new attempt with its own bytes, because the
// transport may still hold the first ones. A proposal that was not sent yet goes to the next leader
// immediately.
func TestProposalBelongsToItsTerm(t *testing.T) {
	for _, sent := range []bool{false, true} {
		m := machineOf(raft.State{HardState: raft.HardState{Term: 5}, Snapshot: raft.SnapshotMeta{Config: members(3)}})
		hear(m, "n2", 6, raft.Message{Type: raft.MsgHeartbeat})
		rest(m)
		m.Submit(batchOf("INCR k"))
		attempt := uint64(1)
		var first []byte // as in the queue of the transport
		if sent {
			attempt = 2
			list := forwardsOf(rest(m).Sends)
			if len(list) != 1 || list[0].To != "n2" || list[0].Term != 6 {
				t.Fatalf("forwarded %+v, want one proposal to n2 in term 6", list)
			}
			first = list[0].Replica.Data[0]
		}
		was := bytes.Clone(first)
		hear(m, "n3", 7, raft.Message{Type: raft.MsgHeartbeat})
		list := forwardsOf(rest(m).Sends)
		if sent {
			if len(list) > 0 {
				t.Fatalf("the leader of the next term is sent %+v", list)
			}
			noOp := raft.Entry{Index: 1, Term: 7, Type: raft.EntryNoOp}
			hear(m, "n3", 7, raft.Message{Type: raft.MsgAppend, Entries: []raft.Entry{noOp}, Commit: 1})
			list = forwardsOf(rest(m).Sends)
		}
		wantForward(t, list, "n3", 7, attempt)
		if !bytes.Equal(first, was) {
			t.Error("the second attempt has changed the bytes of the first")
		}
	}
}

// wantForward checks that there is exactly one proposal, its receiver and its attempt.
func wantForward(t *testing.T, list []peer.Message, to raft.NodeID, term, seq uint64) {
	t.Helper()
	if len(list) != 1 || list[0].To != to || list[0].Term != term {
		t.Fatalf("forwarded %+v, want one proposal to %s in term %d", list, to, term)
	}
	if o, _ := fsm.EntryOrigin(list[0].Replica.Data[0]); o.Seq != seq {
		t.Errorf("attempt %d of the proposal, want %d", o.Seq, seq)
	}
}

// A proposal that never left the node must be sent again. While the leader stays, no later term
// settles it, and it would wait for its timeout.
func TestUnsentProposalIsRepeated(t *testing.T) {
	for name, lose := range map[string]func(m *Machine){
		"the link does not take it": func(m *Machine) {
			list := forwardsOf(rest(m).Sends)
			wantForward(t, list, "n2", 6, 1)
			m.Unsent(&list[0])
			if list := forwardsOf(rest(m).Sends); len(list) > 0 {
				t.Fatalf("forwarded %+v before a tick has passed", list)
			}
			m.Tick()
		},
		"the leader is out of sight": func(m *Machine) {
			m.Core.PeerDown("n2")
			if list := forwardsOf(rest(m).Sends); len(list) > 0 {
				t.Fatalf("forwarded %+v to a leader that is out of sight", list)
			}
			hear(m, "n2", 6, raft.Message{Type: raft.MsgHeartbeat})
		},
		"the next leader is proposed something else": func(m *Machine) {
			hear(m, "n3", 7, raft.Message{Type: raft.MsgHeartbeat})
			m.Submit(batchOf("INCR other"))
		},
	} {
		t.Run(name, func(t *testing.T) {
			m := machineOf(raft.State{HardState: raft.HardState{Term: 5}, Snapshot: raft.SnapshotMeta{Config: members(3)}})
			hear(m, "n2", 6, raft.Message{Type: raft.MsgHeartbeat})
			rest(m)
			m.Submit(batchOf("INCR k"))
			lose(m)
			var seqs []uint64
			for _, msg := range forwardsOf(rest(m).Sends) {
				for _, entry := range msg.Replica.Data {
					o, _ := fsm.EntryOrigin(entry)
					seqs = append(seqs, o.Seq)
				}
			}
			for _, seq := range seqs {
				if m.pending[seq] == nil {
					t.Errorf("attempt %d is forwarded, but no batch waits for it", seq)
				}
			}
			if open := len(m.pending); len(seqs) == 0 || open != len(seqs) {
				t.Errorf("%d proposals forwarded, %d open: the others wait for their timeout", len(seqs), open)
			}
		})
	}
}

// A proposal is sent only when its term is durable. If it were queued before that, it could leave
// long after its client got an error.
func TestProposalWaitsForTheTerm(t *testing.T) {
	m := machineOf(raft.State{HardState: raft.HardState{Term: 5}, Snapshot: raft.SnapshotMeta{Config: members(3)}})
	hear(m, "n2", 6, raft.Message{Type: raft.MsgHeartbeat})
	writes := m.Flush().Writes // these writes are not durable yet
	late, inTime := batchOf("INCR late"), batchOf("INCR k")
	m.Submit(late)
	m.Flush()
	m.UpMicros += 1_000_000
	for range expireEveryTicks {
		m.Tick()
	}
	if got := string(late.Reply); got != "-"+resp.ErrClusterDown+"\r\n" {
		t.Errorf("the proposal that was not sent in time got the reply %q", got)
	}
	m.Submit(inTime)
	if list := forwardsOf(m.Flush().Sends); len(list) > 0 {
		t.Errorf("forwarded before the term is durable: %+v", list)
	}
	for _, w := range writes {
		m.Wrote(w.Seq)
	}
	list := forwardsOf(rest(m).Sends)
	if len(list) != 1 || len(list[0].Replica.Data) != 1 || &list[0].Replica.Data[0][0] != &inTime.Entry[0] {
		t.Errorf("forwarded afterwards: %+v", list)
	}
}

// A proposal that was not sent is not copied for the next attempt, because nothing else refers to
// its bytes.
func TestUnsentProposalIsNotCopied(t *testing.T) {
	m := followerOf(t)
	b := batchOf("INCR k")
	first := &b.Entry[0]
	m.Submit(b)
	for range 3 {
		m.Unsent(&forwardsOf(rest(m).Sends)[0])
		m.Tick()
	}
	if list := forwardsOf(rest(m).Sends); len(list) != 1 || &list[0].Replica.Data[0][0] != first {
		t.Errorf("%+v", list)
	}
}

// When a node stops, a proposal that it never sent is certainly not in the log. The client gets
// this reply.
func TestStopRefusesUnsentProposals(t *testing.T) {
	m := followerOf(t)
	b := batchOf("INCR k")
	m.Submit(b)
	m.Stop()
	if got := string(b.Reply); got != "-"+resp.ErrClusterDown+"\r\n" {
		t.Errorf("answered %q", got)
	}
}

// Timeouts do not depend on the wall clock, which may jump.
func TestDeadlinesDoNotJump(t *testing.T) {
	for _, jumpMs := range []int64{-3_600_000, 3_600_000} {
		m := followerOf(t)
		b := batchOf("INCR k")
		m.Submit(b)
		rest(m)
		m.NowMs += jumpMs
		for range expireEveryTicks {
			m.Tick()
		}
		if b.Answered() {
			t.Errorf("the clock moved by %d ms: answered %q", jumpMs, b.Reply)
		}
		m.UpMicros += 1_000_000
		for range expireEveryTicks {
			m.Tick()
		}
		if !b.Answered() || !bytes.HasPrefix(b.Reply, []byte("-UNCERTAIN")) {
			t.Errorf("the clock moved by %d ms: after the timeout answered %q", jumpMs, b.Reply)
		}
	}
}

// twoMachines are a leader and a follower with a connection that loses messages.
type twoMachines struct {
	nodes    [2]*Machine
	lose     func() bool
	answered map[*batch.Batch]int
	writes   int // entries with writes that the follower has applied
}

// newTwoMachines returns a leader that refuses some proposals.
func newTwoMachines() *twoMachines { return newTwoMachinesWith(1) }

func newTwoMachinesWith(maxUncommittedBytes int) *twoMachines {
	p := &twoMachines{lose: func() bool { return false }, answered: map[*batch.Batch]int{}}
	disk := raft.State{Snapshot: raft.SnapshotMeta{Config: members(2)}}
	for i, member := range members(2).Members {
		rng := rand.New(rand.NewPCG(1, uint64(i)))
		core := raft.New(raft.Config{
			ID: member.ID, Incarnation: member.Incarnation, ElectionTicks: 20 + 20*i, HeartbeatTicks: 2, Rand: rng,
			MaxAppendBytes: 1 << 20, MaxInflightBytes: 1 << 20, CacheBytes: 1 << 20,
			MaxUncommittedBytes: maxUncommittedBytes,
		}, disk)
		p.nodes[i] = New(core, disk.Snapshot, uint64(i+1), 1000, rng, Limits{Databases: 1, TimeoutMs: 1000, SnapshotBytes: 64 << 20})
		p.nodes[i].levels.isLogged = true
	}
	p.run(60)
	return p
}

func (p *twoMachines) run(ticks int) {
	for step := range 8 * ticks {
		from := step % 2
		if step%8 < 2 {
			p.nodes[from].Tick()
		}
		fx := rest(p.nodes[from])
		for _, msg := range fx.Sends {
			p.send(p.nodes[1-from], msg)
		}
		for _, item := range fx.Apply {
			switch it := item.(type) {
			case *applier.ConfirmedReads:
				for _, b := range it.Batches {
					p.answered[b]++
				}
			case *applier.ApplyEntry:
				p.answered[it.Batch]++
				if _, ok := fsm.EntryOrigin(it.Entry.Data); ok && from == 1 && applier.IsWrite(it.Entry) {
					p.writes++
				}
			}
		}
	}
}

func (p *twoMachines) send(to *Machine, msg peer.Message) {
	if p.lose() {
		return
	}
	for i, data := range msg.Replica.Data {
		msg.Replica.Data[i] = bytes.Clone(data)
	}
	deliver(to, msg.From, msg.Term, msg)
}

// A connection may break after any message, and nobody learns what was lost. Each write and each
// read of the follower is still executed exactly once, without a new term.
func TestRequestsSurviveLostMessages(t *testing.T) {
	for first := range 30 {
		for count := 1; count <= 4; count++ {
			p, sent := newTwoMachines(), 0
			p.lose = func() bool { sent++; return sent > first && sent <= first+count }
			batches := []*batch.Batch{batchOf("INCR a"), batchOf("GET a"), batchOf("INCR b"), batchOf("INCR c")}
			for i, b := range batches {
				p.nodes[1].Submit(b)
				p.run(i % 2)
			}
			p.run(100)
			for i, b := range batches {
				if p.answered[b] != 1 {
					t.Errorf("%d messages lost after %d: batch %d is executed %d times", count, first, i, p.answered[b])
				}
			}
			if leader, term := p.nodes[1].Core.Leader(); p.writes != 3 || leader != "n1" || term != 1 {
				t.Fatalf("%d messages lost after %d: %d writes, %q leads term %d; want 3, n1 and 1", count, first, p.writes, leader, term)
			}
		}
	}
}

func TestRefusalOfTheLeaderIsNotedUntilTheNextAttempt(t *testing.T) {
	m := machineOf(raft.State{HardState: raft.HardState{Term: 5}, Snapshot: raft.SnapshotMeta{Config: members(3)}})
	hear(m, "n2", 6, raft.Message{Type: raft.MsgHeartbeat})
	b := batchOf("INCR k")
	m.Submit(b)
	rest(m)
	deliver(m, "n2", 0, peer.Message{Replica: peer.ReplicaMessage{Type: peer.MsgForwardReply, ID: 1, Boot: m.boot, Reject: true}})
	if !b.Proposal.WasRefused {
		t.Error("the leader's refusal is not noted")
	}
	m.Tick()
	sends := forwardsOf(rest(m).Sends)
	if len(sends) != 1 || b.Proposal.WasRefused {
		t.Errorf("the next attempt: %d messages, refused before it is answered: %v", len(sends), b.Proposal.WasRefused)
	}
}

func TestANewMemberForwardsWritesOnlyWhenItHasAState(t *testing.T) {
	m := machineOf(raft.State{HardState: raft.HardState{Term: 5}, Snapshot: raft.SnapshotMeta{Config: members(3)}})
	m.levels.isLogged = false
	hear(m, "n2", 5, raft.Message{Type: raft.MsgHeartbeat})
	m.Submit(batchOf("SET a 1"))
	if sent := forwardsOf(rest(m).Sends); len(sent) != 0 {
		t.Errorf("%d writes are forwarded before the snapshot", len(sent))
	}
	hear(m, "n2", 5, offerOf("n2", 5, 20))
	wantForward(t, forwardsOf(rest(m).Sends), "n2", 5, 1)
}
